/**
 * The results that a batch sends in its next message. Calls that get the same response, as many
 * watches of one key do, share one result.
 */

import type * as v1 from '../../proto/generated/quorate/v1/quorate.js';
import type { Writable } from '../../proto/protobuf.js';

/** What a result takes besides its response, bytes. */
const resultBytes = 64;

/** A result of a call. */
export type Result = Writable<v1.BatchResult>;

/** The results that are not sent yet. */
export class BatchResults {
  /** About the size of their message. */
  bytes = 0;
  #results: Result[] = [];
  /** The response in the last result, and the further calls that get it. */
  #last: { readonly message: object; readonly otherIds: number[] } | null = null;

  /** @param message the response before it was encoded, if later calls may share it */
  add(result: Result, message?: object): void {
    const otherIds: number[] = [];
    this.#last = message === undefined ? null : { message, otherIds };
    this.#results.push(message === undefined ? result : Object.assign(result, { otherIds }));
    this.bytes += resultBytes + (result.response?.length ?? 0);
  }

  /** Adds a call to the last result, if that has this response.
   * @returns the length of the response; null: it has another one */
  share(id: number, message: object): number | null {
    if (this.#last?.message !== message) return null;
    this.#last.otherIds.push(id);
    return this.#results.at(-1)?.response?.length ?? 0;
  }

  /** Removes and returns all. */
  take(): Result[] {
    const results = this.#results;
    this.#results = [];
    this.#last = null;
    this.bytes = 0;
    return results;
  }
}
