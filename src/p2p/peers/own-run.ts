/**
 * What this process reports about its own run (wire/peer/handshake.ts): a random word, and whether
 * it has ever had a link. Frames are sent only on links that are up. So a process that never had
 * one has not voted or acknowledged anything.
 */

import type { Handshake } from '../../wire/peer/handshake.js';

export class OwnRun {
  readonly #word: string | null;
  #wasHeard = false;

  /** @param word null: the handshake contains no run. */
  constructor(word: string | null) {
    this.#word = word;
  }

  /** Adds the run to the owner's handshake. */
  peerHandshake(handshake: Handshake): Handshake {
    return this.#word === null
      ? handshake
      : { ...handshake, run: { word: this.#word, heard: this.#wasHeard } };
  }

  /** A link is up. @returns whether this changes the handshake */
  linked(): boolean {
    const isNews = this.#word !== null && !this.#wasHeard;
    this.#wasHeard = true;
    return isNews;
  }
}
