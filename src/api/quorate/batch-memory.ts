/**
 * Counts the calls of a batch in the account of its connection. The limits of a stream alone do not
 * protect a server, because a client may open thousands of streams. Source: docs/adr/0030.
 *
 * Invariant: follows and watches leave room for the requests of their client.
 */

import { type Account, smallMessageBytes } from '../../base/client-memory.js';
import { commandBytesMax } from '../../base/limits.js';
import type { BatchCall } from '../../generated/quorate/v1/quorate.js';
import type { CallKind } from './batched-call.js';

/** The estimated memory of a call without its request, bytes: before it begins, and afterwards. */
const callBytes = { waiting: 200, open: 2000 };

/** What follows and watches leave free, so that their client can still renew its leases, bytes. */
export const spareBytes = 1024 * 1024;

/** The memory of one stream. Without an account, there is always room. */
export class BatchMemory {
  readonly #account: Account | undefined;
  #waitingBytes = 0;

  constructor(account: Account | undefined) {
    this.#account = account;
  }

  /** Counts a call that begins. @returns false: there is no room, and nothing was counted */
  keep(kind: CallKind, bytes: number): boolean {
    const account = this.#account;
    if (account === undefined) return true;
    if (kind !== 'requests' && !account.mayKeep(costOf(bytes) + spareBytes)) return false;
    return account.keep(costOf(bytes));
  }

  /** Whether there is memory for a response that cannot wait. */
  maySend(bytes: number): boolean {
    return bytes <= smallMessageBytes || this.#account?.mayExceed(bytes) !== false;
  }

  /** A call has ended. */
  release(bytes: number): void {
    this.#account?.keep(-costOf(bytes));
  }

  /** A call was cancelled, but its work may go on. */
  abandon(bytes: number): void {
    this.#account?.abandon({ transit: 0, kept: costOf(bytes) });
  }

  /** Counts all calls that cannot begin yet. @returns false: there is no room */
  keepWaiting(calls: Iterable<BatchCall>): boolean {
    let bytes = 0;
    for (const { method, request } of calls) {
      bytes += callBytes.waiting + method.length + request.length;
    }
    if (this.#account?.keep(bytes - this.#waitingBytes) === false) return false;
    this.#waitingBytes = bytes;
    return true;
  }

  /** No call waits any more. */
  releaseWaiting(): void {
    this.keepWaiting([]);
  }
}

/** With its full estimate, the largest transaction would never fit into a small budget. */
function costOf(bytes: number): number {
  return callBytes.open + Math.min(bytes, commandBytesMax);
}
