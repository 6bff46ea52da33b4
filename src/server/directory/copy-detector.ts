/**
 * Detects processes that run on copies of this server's data directory, where no other member can:
 * in a cluster of one, and before a server is in a cluster. (Members detect copies of each other:
 * p2p/peers/clone-detector.ts.) Machines created from one image have such copies.
 *
 * A server that answers with this server's own key may be this server itself, under another name or
 * behind a port mapping. So the detector requests its status, as a client, and compares run ids.
 */

import type { Clock } from '../../base/clock.js';
import type { Log } from '../../base/log.js';
import type { ClusterStatus } from '../../wire/client/client-messages.js';

/** Time limit for an answer, milliseconds. */
const answerMillisMax = 2000;

/** Time until an address with a copy, or without an answer, is asked again, milliseconds. */
const againMillis = 10_000;

export interface CopyDetectorDeps {
  readonly clock: Clock;
  readonly log: Log;
  /** The status of this process. */
  readonly status: () => ClusterStatus;
  /** The status of the server at an address. Rejects when it does not answer. */
  readonly ask: (address: string, giveUp: AbortSignal) => Promise<ClusterStatus>;
  /** Must end the process at once, and prevent further use of the directory. */
  readonly ranTwice: (reason: string) => void;
}

export class CopyDetector {
  readonly #deps: CopyDetectorDeps;
  /** When each address may be asked again, monotonic milliseconds. */
  readonly #notBefore = new Map<string, number>();

  constructor(deps: CopyDetectorDeps) {
    this.#deps = deps;
  }

  /** Called when a server with this server's own key answers at an address. */
  ownKeyAt(address: string): void {
    const { clock } = this.#deps;
    if (clock.monotonicMillis() < (this.#notBefore.get(address) ?? 0)) return;
    this.#notBefore.set(address, Number.POSITIVE_INFINITY);
    const giveUp = new AbortController();
    const timer = clock.after(answerMillisMax, () => giveUp.abort());
    const askAgain = (): void => {
      this.#notBefore.set(address, clock.monotonicMillis() + againMillis);
    };
    this.#deps
      .ask(address, giveUp.signal)
      .then((other) => {
        if (this.#isCopy(other)) {
          askAgain();
          this.#found(address, other);
        }
      }, askAgain)
      .finally(() => timer.cancel());
  }

  #isCopy({ self: { peerId, run } }: ClusterStatus): boolean {
    const { self } = this.#deps.status();
    return peerId === self.peerId && run !== undefined && run.id !== self.run?.id;
  }

  #found(address: string, other: ClusterStatus): void {
    const { log, status, ranTwice } = this.#deps;
    const { self, members } = status();
    const whose = `the data directory of ${self.name}`;
    const reason = `another process runs on a copy of ${whose}, at ${address}`;
    // A process that has served no client can end without harm. If both have served clients, it is
    // unknown whose writes count.
    const mayGoOn = self.run?.hasServed === true && other.self.run?.hasServed !== true;
    // Other members can decide better: they are connected to both.
    const isValidated = members.length > 1;
    if (self.memberId === null || isValidated || mayGoOn) {
      const todo = 'stop that one, and start it with an empty data directory';
      log.error({ address, todo }, reason);
    } else ranTwice(reason);
  }
}
