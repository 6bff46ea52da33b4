/**
 * Chooses which server a follower asks for its snapshot. The leader names some servers, and the
 * follower tries them in turn. A snapshot is committed state, so its sender need not lead.
 *
 * Invariant: a sender is replaced only when it fails or falls silent, never because another server
 * leads. Otherwise a transfer that takes longer than a Raft term would never end.
 */

import type { Index, MemberId } from '../../raft/types.ts';
import type { PartDeps } from '../part-deps.ts';

/** How long the chosen sender may take to offer its snapshot, or to reconnect, milliseconds. */
const answerMillisMax = 2000;

/** How long a sender may be silent after its offer, milliseconds. A sender repeats its offer twice
 * in that time (snapshot-sender.ts). */
const silenceMillisMax = 12_000;

/** The pause after a failed transfer before the next sender is asked, milliseconds. */
const restMillis = 1000;

/** A server that was asked for a snapshot, which must reach at least to `index`. */
export interface Asked {
  readonly sender: MemberId;
  readonly index: Index;
}

export class SenderChoice {
  readonly #deps: PartDeps<'clock'>;
  #asked: Asked | null = null;
  readonly #tried = new Set<MemberId>();
  /** When the next server may be asked, monotonic milliseconds. */
  #nextAt = 0;

  constructor(deps: PartDeps<'clock'>) {
    this.#deps = deps;
  }

  /** The only server from which this follower accepts a snapshot now; null if there is none. */
  get sender(): MemberId | null {
    return this.#asked?.sender ?? null;
  }

  /**
   * Chooses among the senders that the leader has named. The current sender stays until its time is
   * up.
   * @returns whom to ask now; null if nobody
   */
  choose(index: Index, senders: readonly MemberId[]): Asked | null {
    if (this.#now < this.#nextAt) return this.#asked;
    if (senders.every((id) => this.#tried.has(id))) this.#tried.clear();
    const sender = senders.find((id) => !this.#tried.has(id));
    if (sender === undefined) return null;
    this.#tried.add(sender);
    this.#asked = { sender, index };
    this.#nextAt = this.#now + answerMillisMax;
    return this.#asked;
  }

  /** Gives the sender more time, because it has sent a frame or has nothing more to send. */
  extendDeadline(): void {
    this.#nextAt = this.#now + silenceMillisMax;
  }

  /** Shortens the wait for a sender whose link broke. If the link is back soon, the transfer
   * continues where it was. */
  linkDown(): void {
    this.#nextAt = Math.min(this.#nextAt, this.#now + answerMillisMax);
  }

  /** The transfer has ended. If a snapshot is still needed, the next server is asked. */
  ended(): void {
    this.#asked = null;
    this.#nextAt = this.#now + restMillis;
  }

  get #now(): number {
    return this.#deps.clock.monotonicMillis();
  }
}
