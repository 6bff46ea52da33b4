/**
 * The requests that no leader can take now, as during an election. They are certainly not in the
 * log, so they may be sent to any leader later.
 *
 * Invariant: requests leave in the order in which they began, also if a leader has sent an earlier
 * one back after a later one was held. Otherwise a session would reject the later one.
 */

import type { Usage } from '../../base/metrics/usage.ts';

/** The most bytes of held commands. */
const bytesMax = 16 * 1024 * 1024;

/** What `HeldRequests` needs of a request. */
export interface Holdable {
  readonly command: Uint8Array;
  /** Rises with each request that begins at this server. */
  readonly order: number;
  /** Until when the request may be held, monotonic milliseconds; 0: not at all. */
  readonly holdUntil: number;
}

/** The held requests of one replica. */
export class HeldRequests<Request extends Holdable> {
  #requests: Request[] = [];
  #bytes = 0;
  #overflows = 0;

  get length(): number {
    return this.#requests.length;
  }

  get usage(): Usage {
    const [used, overflows] = [this.#bytes, this.#overflows];
    return { name: 'leaderless-requests', unit: 'bytes', used, limit: bytesMax, overflows };
  }

  /** Holds a request. Returns false if its time is over, or if there is no room. */
  add(request: Request, nowMillis: number): boolean {
    if (request.holdUntil <= nowMillis) return false;
    if (this.#bytes + request.command.length > bytesMax) {
      this.#overflows += 1;
      return false;
    }
    this.#bytes += request.command.length;
    this.#requests.push(request);
    return true;
  }

  /** Removes and returns all requests, in the order in which they began. */
  takeAll(): readonly Request[] {
    this.#bytes = 0;
    return this.#requests.splice(0).sort((one, other) => one.order - other.order);
  }

  /** Removes and returns the requests whose time is over. */
  takeExpired(nowMillis: number): readonly Request[] {
    const expired = this.#requests.filter(({ holdUntil }) => holdUntil <= nowMillis);
    if (expired.length === 0) return expired;
    this.#requests = this.#requests.filter(({ holdUntil }) => holdUntil > nowMillis);
    for (const { command } of expired) this.#bytes -= command.length;
    return expired;
  }
}
