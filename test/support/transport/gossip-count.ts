/**
 * Counts the gossip that a transport of the tests sends (see `GossipSent`).
 *
 * Invariant: the counts never decrease, so the difference of two readings is the traffic in
 * between.
 */

import type { GossipSent } from '../../../src/core/transport/transport.ts';

/** Gossip that one server has sent so far. */
export class GossipCount {
  #frames = 0;
  #bytes = 0;

  /** Counts sent messages, one frame each. */
  add(frames: readonly { readonly byteLength: number }[]): void {
    this.#frames += frames.length;
    for (const { byteLength } of frames) this.#bytes += byteLength;
  }

  get sent(): GossipSent {
    return { frames: this.#frames, bytes: this.#bytes };
  }
}
