/**
 * The large arguments of the calls that a host works on. A caller repeats such a call as a question
 * without the argument (attempts.ts), which is completed here.
 *
 * Invariant: the request that has brought an argument is answered only when the argument is let go.
 * Until then it counts against the memory for messages.
 */

import { largeArgumentBytes, type Outcome, type Request, unknownCall } from './protocol.ts';

type Outcomes = Promise<readonly Outcome[]>;

interface Held {
  readonly argument: Uint8Array;
  /** The outcomes of the call's latest attempt. */
  latest: Outcomes;
}

/** The large arguments at one host. */
export class HeldArguments {
  /** By caller and number of the call. */
  readonly #held = new Map<string, Held>();

  /** Serves a request or a question. @param run gets a request with its argument */
  serve(request: Request, run: (whole: Request) => Outcomes): Outcomes {
    const { caller, call, argument, isQuestion } = request;
    const isLeftOut = isQuestion && argument.length === 0;
    if (!isLeftOut && argument.length < largeArgumentBytes) return run(request);
    const key = `${caller} ${call}`;
    if (!isLeftOut) return this.#hold(key, { argument, latest: run(request) });
    const held = this.#held.get(key);
    if (held === undefined) return Promise.resolve([unknownCall]);
    held.latest = run({ ...request, argument: held.argument });
    return held.latest;
  }

  async #hold(key: string, held: Held): Outcomes {
    const first = held.latest;
    this.#held.set(key, held);
    for (let awaited: unknown = null; awaited !== held.latest;) {
      awaited = held.latest;
      await awaited;
    }
    if (this.#held.get(key) === held) this.#held.delete(key);
    return await first;
  }
}
