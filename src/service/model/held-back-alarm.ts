/**
 * The words by which the alarm about held streams is recognised.
 */

/** Begins the alarm about streams that exceed their retention. The names of the streams and their
 * groups follow, up to the end of the alarm. */
export const heldBackAlarm = 'a consumer group holds a stream back beyond its retention';
