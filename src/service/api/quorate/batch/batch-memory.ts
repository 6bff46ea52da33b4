/**
 * Counts the calls of a Batch stream in the memory account of its connection, and queues the calls
 * that have not begun. Source: docs/adr/0030.
 *
 * Invariant: follows and watches leave room for the other requests of their client.
 */

import { Queue } from '../../../../core/base/collections/queue.ts';
import { trimBuffer } from '../../../../core/base/encoding/join-bytes.ts';
import { commandBytesMax } from '../../../../core/base/limits.ts';
import type { BatchCall } from '../../../../proto/generated/quorate/v1/quorate.ts';
import { queueShareMax } from '../../../model/limits.ts';
import { type Account, Reservation } from '../../admission/client-memory.ts';
import type { CallKind } from './batched-call.ts';

/** The estimated memory of a call without its request, bytes: while the call waits to begin, and
 * while it is open. */
const callBytes = { waiting: 200, open: 2000 };

/** The memory that a client's follows and watches must leave free, bytes, so that the client can
 * still renew its leases. */
export const spareBytes = 1024 * 1024;

/**
 * Reserves the memory that a call keeps while it is open.
 * @param bytes the estimated memory of its request
 * @param isAlone no other request of its stream is open
 * @returns the bytes that were reserved; null: there is no room
 */
export function reserveCall(account: Account, kind: CallKind, bytes: number, isAlone: boolean) {
  // The estimate of a stream's only request is capped. Otherwise the largest transaction would
  // never fit into a small budget.
  const mayBeShort = isAlone && kind === 'requests';
  const counted = callBytes.open + (mayBeShort ? Math.min(bytes, commandBytesMax) : bytes);
  if (kind !== 'requests' && !account.hasKeptRoom(counted + spareBytes)) return null;
  return account.tryReserveKept(counted) ? counted : null;
}

/** A call of a Batch stream that has arrived, and has not begun yet. */
export interface WaitingCall extends BatchCall {
  /** The latest time at which the call may begin, monotonic milliseconds. After that, its client
   * would give up before the answer arrives. */
  readonly beginByMillis: number;
}

/** The calls of one Batch stream that have not begun, the oldest first. */
export class WaitingCalls {
  /** The estimated memory of all waiting calls, bytes. */
  bytes = 0;
  readonly #memory: Reservation;
  readonly #calls = new Queue<WaitingCall>();

  constructor(account: Account) {
    this.#memory = new Reservation(account, 'kept');
  }

  get length(): number {
    return this.#calls.length;
  }

  /** Adds a call without reserving its memory yet, because most calls begin at once. See
   * `tryReserve`. */
  push(call: BatchCall, nowMillis: number): void {
    const queueMillis = queueShareMax * (call.timeoutMillis || Number.POSITIVE_INFINITY);
    // The request is a view of a whole Batch message. Untrimmed, a small waiting call would keep
    // that message in memory, where no limit counts it.
    const request = trimBuffer(call.request);
    // The call is changed in place, because a spread with further fields takes V8's slow path.
    this.#calls.push(Object.assign(call, { request, beginByMillis: nowMillis + queueMillis }));
    this.bytes += waitingCostOf(call);
  }

  /** Reserves the memory of all waiting calls. @returns false: there is no room */
  tryReserve(): boolean {
    return this.#memory.resize(this.bytes);
  }

  /** Removes and returns the oldest call. The queue must not be empty. */
  shift(): WaitingCall {
    const call = this.#calls.shift() as WaitingCall;
    this.#release(call);
    return call;
  }

  /** Removes and returns the calls that `isWanted` selects.
   * @param isWanted @default selects all calls */
  take(isWanted = (_call: WaitingCall): boolean => true): readonly WaitingCall[] {
    const taken: WaitingCall[] = [];
    this.#calls.filter((call) => !(isWanted(call) && taken.push(call)));
    for (const call of taken) this.#release(call);
    return taken;
  }

  #release(call: BatchCall): void {
    this.bytes -= waitingCostOf(call);
    if (this.bytes < this.#memory.bytes) this.#memory.resize(this.bytes);
  }
}

function waitingCostOf({ method, request }: BatchCall): number {
  return callBytes.waiting + method.length + request.length;
}
