/**
 * Limits what each client may have open at a time, so that one client cannot block a server for the
 * others.
 */

import type { Usage } from '../../base/metrics/usage.js';

export class ClientLimit {
  readonly most: number;
  readonly #name: string;
  #overflows = 0;

  /** @param name as in the metrics. */
  constructor(name: string, most: number) {
    this.#name = name;
    this.most = most;
  }

  /** Whether a client with this many open may have one more. If not, counts an overflow. */
  admits(open: number): boolean {
    if (open < this.most) return true;
    this.#overflows += 1;
    return false;
  }

  /** @param open how many each client has open. The result has the highest number. */
  usage(open: Iterable<number>): Usage {
    let used = 0;
    for (const each of open) used = Math.max(used, each);
    return { name: this.#name, unit: 'items', used, limit: this.most, overflows: this.#overflows };
  }
}
