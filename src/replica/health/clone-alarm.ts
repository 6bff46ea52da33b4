/**
 * Ends this server when a copy of its data directory is in use by another process. Each of the two
 * may have voted or acknowledged entries without the other, so the one that the members reject must
 * end. Only other servers see both processes and can report it (p2p/peers/clone-detector.ts).
 *
 * Invariant: only reports from members of the configuration in this server's own log count. Any
 * other server could send false ones.
 */

import type { Clock } from '../../base/clock.js';
import type { Log } from '../../base/log.js';
import type { CloneNotice, PeerId } from '../../network/transport.js';
import type { MemberInfo } from '../../raft/types.js';

/** How often the same warning is logged at most, milliseconds. All members report a copy, and again
 * each time it starts. */
const againMillis = 60_000;

export interface CloneAlarmDeps {
  readonly clock: Clock;
  readonly log: Log;
  /** The members in this server's log; empty while it is in no cluster. */
  readonly members: () => readonly MemberInfo[];
  /** A server that is not a member rejected this one. */
  readonly rejected: (peer: PeerId, reason: string) => void;
  /** The process must end at once, and its data directory must not be used again as it is. */
  readonly ranTwice: (reason: string) => void;
}

export class CloneAlarm {
  readonly #deps: CloneAlarmDeps;
  #saidAtMillis = Number.NEGATIVE_INFINITY;
  #isClosed = false;

  constructor(deps: CloneAlarmDeps) {
    this.#deps = deps;
  }

  /** `peer` reports another process with this server's key and incarnation. */
  cloned(peer: PeerId, { isRejected, reason }: CloneNotice): void {
    if (this.#isClosed) return;
    const { log, members, rejected, ranTwice } = this.#deps;
    const member = members().find(({ peerId }) => peerId === peer);
    if (member === undefined) {
      if (isRejected) rejected(peer, reason);
      return;
    }
    const server = member.name;
    if (!isRejected) return this.#warn(server, reason);
    this.#isClosed = true;
    log.error(
      { server, reason },
      'a copy of the data directory of this server is in use: stopping',
    );
    ranTwice(`${server} rejects it: ${reason}`);
  }

  #warn(server: string, reason: string): void {
    const { clock, log } = this.#deps;
    const now = clock.monotonicMillis();
    if (now - this.#saidAtMillis < againMillis) return;
    this.#saidAtMillis = now;
    log.error({ server, reason }, 'a copy of the data directory of this server was rejected');
  }
}
