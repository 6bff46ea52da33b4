/**
 * Limits what each client may have open at a time, so that one client cannot block a server for the
 * others.
 */

import type { Usage } from '../../../core/base/metrics/usage.ts';

export class ClientLimit {
  readonly most: number;
  readonly #name: string;
  #overflows = 0;

  /** @param name the name of the limit in the metrics
   * @param most how many each client may have open */
  constructor(name: string, most: number) {
    this.#name = name;
    this.most = most;
  }

  /** Whether a client that has `open` calls may open one more. If not, counts an overflow for the
   * metrics. */
  admits(open: number): boolean {
    if (open < this.most) return true;
    this.#overflows += 1;
    return false;
  }

  /** The use of this limit for the metrics, which is that of the client with the most open calls.
   * @param open the number of open calls of each client */
  usage(open: Iterable<number>): Usage {
    let used = 0;
    for (const each of open) used = Math.max(used, each);
    return { name: this.#name, unit: 'items', used, limit: this.most, overflows: this.#overflows };
  }
}
