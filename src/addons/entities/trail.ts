/**
 * The attempts of one call that have got no answer in time. Their answers still count: a repeat
 * would run a method that wrote nothing once more, and might send its large argument again.
 *
 * Invariant: such an answer is used only if no request with the argument was sent after its own.
 * That request could run the method again, after the caller has got an error.
 */

import type { SentCall } from '../../service/client/fleet/sends.ts';
import type { Reply } from './protocol.ts';

/** The earlier attempts of one call. */
export class Trail {
  /** Whether any attempt has been sent. */
  hasBegun = false;
  /** The attempts whose answers still count; null: there is none. */
  #open: Set<SentCall<Reply>> | null = null;
  #reply: Reply | null = null;

  get hasReply(): boolean {
    return this.#reply !== null;
  }

  /** Keeps listening to an attempt that was given up. */
  keep(attempt: SentCall<Reply>): void {
    const ended = (reply: Reply | null): void => {
      if (this.#open?.delete(attempt) && reply !== null && !('again' in reply)) this.#reply = reply;
    };
    this.#open ??= new Set();
    this.#open.add(attempt);
    void attempt.answer.then(ended, () => ended(null));
  }

  /** Returns the outcome that such an attempt has brought, once. */
  takeReply(): Reply | null {
    const reply = this.#reply;
    this.#reply = null;
    return reply;
  }

  /** Stops listening to the attempts so far, and drops what they have brought. */
  cancel(): void {
    for (const attempt of this.#open ?? []) attempt.cancel();
    this.#open = null;
    this.#reply = null;
  }
}
