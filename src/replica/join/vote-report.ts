/**
 * Logs whether this server votes, and how many failures its cluster tolerates. A new member serves
 * clients seconds before it votes. Until then it adds no safety, and an operator must not count on
 * it.
 */

import type { Log } from '../../base/log.js';
import type { ClusterStatus } from '../../wire/client/client-messages.js';

/** What the report reads of the status. */
type Votes = Pick<ClusterStatus, 'members' | 'joint' | 'faultTolerance'> & {
  readonly self: Pick<ClusterStatus['self'], 'memberId'>;
};

/** The report of one server. */
export class VoteReport {
  readonly #log: Log;
  readonly #status: () => Votes;
  #isDue = true;
  #hasCaughtUp = false;
  /** The vote and the number of voters that were logged last. */
  #logged = '';

  constructor(log: Log, status: () => Votes) {
    this.#log = log;
    this.#status = status;
  }

  /** A configuration is committed. */
  configured(): void {
    this.#isDue = true;
  }

  /** Once a tick, while the server has a leader. @param isCurrent false until it has caught up: it
   * may have lost its vote while it was down. */
  ticked(isCurrent: boolean): void {
    this.#hasCaughtUp ||= isCurrent;
    if (!this.#isDue || !this.#hasCaughtUp) return;
    const { members, joint, faultTolerance, self } = this.#status();
    const voters = members.filter(({ role }) => role === 'voter');
    // Just after a start, the tolerance would be too low.
    if (joint || voters.some(({ health }) => health === 'unknown')) return;
    this.#isDue = false;
    const votes = voters.some(({ memberId }) => memberId === self.memberId);
    const state = `${votes} ${voters.length}`;
    if (state === this.#logged) return;
    this.#logged = state;
    const fields = { voters: voters.length, faultTolerance };
    const failures = faultTolerance === 1 ? '1 failure' : `${faultTolerance} failures`;
    const isReplica = members.some(
      (one) => one.memberId === self.memberId && one.role === 'replica',
    );
    const without = isReplica ? 'this server is a read replica' : 'this server does not vote yet';
    const vote = votes ? 'this server votes' : without;
    this.#log.info(fields, `${vote}; the cluster now tolerates ${failures}`);
  }
}
