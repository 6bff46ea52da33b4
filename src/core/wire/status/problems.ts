/**
 * The words for what can be wrong with a member that is not dead. Gossip, the status and the
 * metrics all use them.
 */

/** What is wrong with a member that is alive: its disk has been `full` for some time, it stays
 * `behind` the other members, or it keeps `crashing`. */
export type Problem = 'full' | 'behind' | 'crashing';

/** All values of `Problem`. */
export const problems: readonly Problem[] = ['full', 'behind', 'crashing'];

/** The state of a server's disk, as the server reports it. `failed`: written data does not read
 * back. */
export type DiskFitness = 'well' | 'slow' | 'full' | 'failed';

/** All values of `DiskFitness`. */
export const diskFitnesses: readonly DiskFitness[] = ['well', 'slow', 'full', 'failed'];
