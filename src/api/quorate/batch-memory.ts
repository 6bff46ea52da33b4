/**
 * Counts the calls of a batch in the account of its connection, and holds those that have not
 * begun. Source: docs/adr/0030.
 *
 * Invariant: follows and watches leave room for the requests of their client.
 */

import { Queue } from '../../base/collections/queue.js';
import { trimBuffer } from '../../base/encoding/join-bytes.js';
import { commandBytesMax, queueShareMax } from '../../base/limits.js';
import type { BatchCall } from '../../proto/generated/quorate/v1/quorate.js';
import { type Account, Reservation } from '../admission/client-memory.js';
import type { CallKind } from './batched-call.js';

/** The estimated memory of a call without its request, bytes: before it begins, and afterwards. */
const callBytes = { waiting: 200, open: 2000 };

/** What follows and watches leave free, so that their client can still renew its leases, bytes. */
export const spareBytes = 1024 * 1024;

/**
 * Reserves the kept memory of a call that begins.
 * @param bytes the estimated memory of its request
 * @param isAlone no other request of its stream is open
 * @returns the bytes that were reserved; null: there is no room
 */
export function reserveCall(account: Account, kind: CallKind, bytes: number, isAlone: boolean) {
  // With its full estimate, the largest transaction would never fit into a small budget.
  const mayBeShort = isAlone && kind === 'requests';
  const counted = callBytes.open + (mayBeShort ? Math.min(bytes, commandBytesMax) : bytes);
  if (kind !== 'requests' && !account.hasKeptRoom(counted + spareBytes)) return null;
  return account.tryReserveKept(counted) ? counted : null;
}

/** A call that has not begun. */
export interface WaitingCall extends BatchCall {
  /** Later, its caller would give up before the answer arrives; monotonic milliseconds. */
  readonly beginByMillis: number;
}

/** The calls of one stream that have not begun, the oldest first. */
export class WaitingCalls {
  /** Their estimated memory. */
  bytes = 0;
  readonly #memory: Reservation;
  readonly #calls = new Queue<WaitingCall>();

  constructor(account: Account) {
    this.#memory = new Reservation(account, 'kept');
  }

  get length(): number {
    return this.#calls.length;
  }

  /** Adds a call, without counting it yet: usually it begins at once. */
  push(call: BatchCall, nowMillis: number): void {
    const queueMillis = queueShareMax * (call.timeoutMillis || Number.POSITIVE_INFINITY);
    // A small call that waits must not keep a large message, which no limit would count.
    const request = trimBuffer(call.request);
    this.#calls.push({ ...call, request, beginByMillis: nowMillis + queueMillis });
    this.bytes += waitingCostOf(call);
  }

  /** Reserves the memory of all calls. @returns false: there is no room */
  tryReserve(): boolean {
    return this.#memory.resize(this.bytes);
  }

  /** Removes and returns the first call; there must be one. */
  shift(): WaitingCall {
    const call = this.#calls.shift() as WaitingCall;
    this.#release(call);
    return call;
  }

  /** Removes and returns these calls. @param isWanted @default all are */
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
