/**
 * Why a leader does not count on a member that is not dead. Gossip, the status and the metrics use
 * the same words.
 */

/** Its disk has been `full` for some time, it stays `behind` the others, or it keeps `crashing`. */
export const problems = ['full', 'behind', 'crashing'] as const;

/** One of `problems`. */
export type Problem = (typeof problems)[number];
