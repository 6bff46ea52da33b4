/**
 * Why a leader does not count on a member that is not dead. Gossip, the status and the metrics use
 * the same words.
 */

/** Its disk has been `full` for some time, it stays `behind` the others, or it keeps `crashing`. */
export type Problem = 'full' | 'behind' | 'crashing';

/** All values of `Problem`. */
export const problems: readonly Problem[] = ['full', 'behind', 'crashing'];
