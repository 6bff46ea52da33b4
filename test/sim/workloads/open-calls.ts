/**
 * The pending calls of one client: their number, and what to do when they fail. All of them fail
 * when the client dies.
 */

import { QuorateError } from '../../../src/core/base/errors.ts';
import { isError } from '../checkers/outcome.ts';
import type { Trace } from '../trace.ts';

/** Handles a failed call: whether it was certainly not done, and why. */
export type Failed = (isSure: boolean, error: QuorateError) => void;

/** The pending calls of one client. */
export class OpenCalls {
  /** Number of pending calls. */
  count = 0;
  /** False after a session has expired. The order of its writes is then not guaranteed. */
  isOrdered = true;
  readonly #name: string;
  readonly #trace: Trace;
  readonly #check: (work: () => void) => void;
  readonly #answered: (answer: unknown) => void;
  readonly #failed = new Set<Failed>();

  /** @param answered called with each answer, before the callback of the call. */
  constructor(
    name: string,
    { trace, check }: { readonly trace: Trace; readonly check: (work: () => void) => void },
    answered: (answer: unknown) => void,
  ) {
    this.#name = name;
    this.#trace = trace;
    this.#check = check;
    this.#answered = answered;
  }

  /** Waits for the answer of a call. A violation found in it ends the world. */
  when<T>(call: Promise<T>, done: (result: T) => void, failed: Failed = () => {}): void {
    this.count += 1;
    this.#failed.add(failed);
    call.then(
      (result) => {
        this.count -= 1;
        this.#failed.delete(failed);
        this.#check(() => {
          this.#answered(result);
          done(result);
        });
      },
      (error: unknown) => {
        this.count -= 1;
        this.#failed.delete(failed);
        this.#check(() => {
          if (!(error instanceof QuorateError)) throw error;
          if (error.code === 'SESSION_EXPIRED') this.isOrdered = false;
          this.#trace.event(`${this.#name}: ${error.code}`);
          failed(isError(error), error);
        });
      },
    );
  }

  /** Fails all pending calls. Their outcome stays unknown. */
  lose(): void {
    const gone = new QuorateError('DISCONNECTED', 'the client died');
    for (const failed of this.#failed) failed(false, gone);
    this.count = 0;
  }
}
