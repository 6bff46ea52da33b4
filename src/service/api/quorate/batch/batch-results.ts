/**
 * The results that a Batch stream sends in its next message. Calls that get the same response, as
 * many watches of one key do, share one result.
 */

import type { Writable } from '../../../../core/wire/protobuf.ts';
import type * as v1 from '../../../../proto/generated/quorate/v1/quorate.ts';

/** The estimated size of a result without its response, bytes. */
const resultBytes = 64;

/** The result of one call in a Batch stream, before it is encoded. */
export type Result = Writable<v1.BatchResult>;

/** The results of a Batch stream that are not sent yet. */
export class BatchResults {
  /** The approximate size of the message that would carry all these results, bytes. */
  bytes = 0;
  #results: Result[] = [];
  /** The unencoded response of the last result, and the ids of further calls that get the same
   * response. Null: the last result cannot be shared. */
  #last: { readonly message: object; readonly otherIds: number[] } | null = null;

  /** Adds a result to the next message.
   * @param message the response before it was encoded, if later calls may share it */
  add(result: Result, message?: object): void {
    const otherIds: number[] = [];
    this.#last = message === undefined ? null : { message, otherIds };
    this.#results.push(message === undefined ? result : Object.assign(result, { otherIds }));
    this.bytes += resultBytes + (result.response?.length ?? 0);
  }

  /** Lets call `id` share the last result, if that result has the same response object.
   * @returns the length of the encoded response; null: the last result has another response */
  share(id: number, message: object): number | null {
    if (this.#last?.message !== message) return null;
    this.#last.otherIds.push(id);
    return this.#results.at(-1)?.response?.length ?? 0;
  }

  /** Removes and returns all results. */
  take(): Result[] {
    const results = this.#results;
    this.#results = [];
    this.#last = null;
    this.bytes = 0;
    return results;
  }
}
