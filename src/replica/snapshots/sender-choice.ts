/**
 * Whom a follower asks for its snapshot. The leader names some servers, and the follower tries them
 * in turn. A snapshot is committed state, so its sender need not lead.
 *
 * Invariant: a sender is replaced only when it fails or falls silent, never because another server
 * leads. Otherwise a transfer that takes longer than a term would never end.
 */

import type { Index, MemberId } from '../../raft/types.js';
import type { PartDeps } from '../part-deps.js';

/** How long a server may take to make its offer, or to get its link back, milliseconds. */
const answerMillisMax = 2000;

/** How long it may be silent afterwards, milliseconds. A sender repeats its offer twice in that
 * time (snapshot-sender.ts). */
const silenceMillisMax = 12_000;

/** The pause after a failure, milliseconds. */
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

  /** The only server whose snapshot this one accepts; null: none. */
  get sender(): MemberId | null {
    return this.#asked?.sender ?? null;
  }

  /** The leader has repeated its order. @returns whom to ask now; null: nobody */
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

  /** The sender has sent a frame, or has nothing more to send. */
  extendDeadline(): void {
    this.#nextAt = this.#now + silenceMillisMax;
  }

  /** The link to the sender broke. If it is back soon, the transfer continues where it was. */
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
