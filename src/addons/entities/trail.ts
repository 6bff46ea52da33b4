/**
 * The attempts of one call that have got no answer in time. Their answers still count: a repeat
 * would run a method that wrote nothing once more, and might send its large argument again.
 *
 * Invariant: such an answer is used only if its caller has sent nothing but questions to the entity
 * since. Any other request could run a method again, after the caller has got an error.
 */

import type { SentCall } from '../../service/client/fleet/sends.ts';
import type { Outcome } from './protocol.ts';

/** The earlier attempts of one call. */
export class Trail {
  /** Whether any attempt has been sent. */
  hasBegun = false;
  /** What such an attempt has brought; null: nothing that ends the call. */
  outcome: Outcome | null = null;
  /** The attempts whose answers still count; null: there is none. */
  #open: Set<SentCall<Outcome | undefined>> | null = null;

  /** Whether such an attempt has brought an outcome, or still may. */
  get isAlive(): boolean {
    return this.outcome !== null || Boolean(this.#open?.size);
  }

  /** Keeps listening to an attempt that was given up. */
  keep(attempt: SentCall<Outcome | undefined>): void {
    const ended = (outcome?: Outcome): void => {
      if (this.#open?.delete(attempt) && outcome !== undefined) this.outcome = outcome;
    };
    this.#open ??= new Set();
    this.#open.add(attempt);
    void attempt.answer.then(ended, () => ended());
  }

  /** Stops listening to the attempts so far, and drops what they have brought. */
  cancel(): void {
    for (const attempt of this.#open ?? []) attempt.cancel();
    this.#open = null;
    this.outcome = null;
  }
}
