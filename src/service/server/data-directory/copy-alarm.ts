/**
 * Ends this server when another process runs on a copy of its data directory, as on machines that
 * were created from one image. Each of the two may have voted or acknowledged entries without the
 * other. There are two ways to find out:
 *
 *  - Other members are linked with both, and report it
 *    (transport/libp2p/connections/copy-detector.ts).
 *  - A cluster of one has no other member. But a server may answer a dial with this server's own
 *    key. That may be this server itself, under another name or behind a port mapping. So the alarm
 *    requests its status, as a client, and compares run ids.
 *
 * Invariant: only reports from members of the configuration in this server's own log count. Any
 * other server could send false ones.
 */

import type { BaseDeps } from '../../../core/base/base-deps.ts';
import type { CopyNotice, PeerId } from '../../../core/transport/transport.ts';
import type { ClusterStatus } from '../../proto/client/client-messages.ts';

/** Time until an address with a copy, or without an answer, is asked again, milliseconds. */
const againMillis = 10_000;

/** How often the same warning is logged at most, milliseconds. All members report a copy, and again
 * each time it starts. */
const warnEveryMillis = 60_000;

export interface CopyAlarmDeps extends BaseDeps {
  /** Returns the cluster's status as this process sees it. */
  readonly status: () => ClusterStatus;
  /** Requests the status of the server at an address. Rejects if that does not answer in time. */
  readonly ask: (address: string) => Promise<ClusterStatus>;
  /** Must end the process at once, and prevent further use of the directory (copy-mark.ts). */
  readonly stop: (reason: string) => void;
}

export class CopyAlarm {
  readonly #deps: CopyAlarmDeps;
  /** When each address may be asked again, monotonic milliseconds. */
  readonly #notBefore = new Map<string, number>();
  #warnedAtMillis = Number.NEGATIVE_INFINITY;
  #isStopped = false;

  constructor(deps: CopyAlarmDeps) {
    this.#deps = deps;
  }

  /** `peer` reports another process with this server's key and incarnation. */
  reported(peer: PeerId, { isRejected, reason }: CopyNotice): void {
    const { clock, log, status, stop } = this.#deps;
    const server = status().members.find(({ peerId }) => peerId === peer)?.name;
    if (server === undefined || this.#isStopped) return;
    const fields = { server, reason };
    if (isRejected) {
      this.#isStopped = true;
      log.error(fields, 'a copy of the data directory of this server is in use: stopping');
      stop(`${server} rejects it: ${reason}`);
    } else if (clock.monotonicMillis() - this.#warnedAtMillis >= warnEveryMillis) {
      this.#warnedAtMillis = clock.monotonicMillis();
      log.error(fields, 'a copy of the data directory of this server was rejected');
    }
  }

  /** Called when a server with this server's own key answers at an address. Compares run ids to
   * find out whether that is this process itself, or one on a copy of its data directory. */
  ownKeyAt(address: string): void {
    const { clock } = this.#deps;
    if (clock.monotonicMillis() < (this.#notBefore.get(address) ?? 0)) return;
    this.#notBefore.set(address, Number.POSITIVE_INFINITY);
    const askAgain = (): void => {
      this.#notBefore.set(address, clock.monotonicMillis() + againMillis);
    };
    this.#deps.ask(address).then((other) => {
      if (this.#isCopy(other)) {
        askAgain();
        this.#found(address, other);
      }
    }, askAgain);
  }

  #isCopy({ self: { peerId, run } }: ClusterStatus): boolean {
    const { self } = this.#deps.status();
    return peerId === self.peerId && run !== undefined && run.id !== self.run?.id;
  }

  #found(address: string, other: ClusterStatus): void {
    const { log, status, stop } = this.#deps;
    const { self, members } = status();
    const whose = `the data directory of ${self.name}`;
    const reason = `another process runs on a copy of ${whose}, at ${address}`;
    // A process that has served no client can end without harm. If both have served clients, it is
    // unknown whose writes count.
    const mayGoOn = self.run?.hasServed === true && other.self.run?.hasServed !== true;
    // In a cluster with other members, this server only reports the copy. Those members can decide
    // better which process must end, because they are connected to both.
    const hasOtherMembers = members.length > 1;
    if (self.memberId === null || hasOtherMembers || mayGoOn) {
      const todo = 'stop that one, and start it with an empty data directory';
      log.error({ address, todo }, reason);
    } else stop(reason);
  }
}
