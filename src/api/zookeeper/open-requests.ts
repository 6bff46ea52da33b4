/**
 * The requests of one connection that wait for the log, or for an earlier one that does.
 */

import { Queue } from '../../base/collections/queue.js';
import type { Begun, RequestMeter } from '../../base/metrics/meters.js';
import type { Read, readRequest, Write } from './requests.js';

/** No more requests are read while this many are open, or this many bytes of them, or of the
 * answers to the reads among them. */
const openMax = 2048;
const openBytesMax = 2 * 1024 * 1024;
const reservedBytesMax = 1024 * 1024;

/** Estimated bytes of an open request in V8, without its frame. */
export const requestCost = 300;

/** One request. */
export interface Open {
  readonly xid: number;
  readonly code: number;
  readonly request: Read | Write;
  /** Its memory, and that which is reserved for its answer. */
  readonly bytes: number;
  readonly reservedBytes: number;
  readonly arrivedAt: number;
  readonly meter: RequestMeter;
  readonly begun: Begun;
  /** See `ZooKeeperAccess.audited`. */
  readonly audited: ((result: string) => void) | undefined;
}

/** A request as it was read. */
export interface Arrived extends Pick<Open, 'xid' | 'code' | 'bytes' | 'arrivedAt'> {
  readonly operation: string;
  readonly read: ReturnType<typeof readRequest>;
}

/** The oldest is first. */
export class OpenRequests extends Queue<Open> {
  writes = 0;
  /** The longest write since none was open, bytes. */
  writtenBytes = 0;
  #bytes = 0;
  #reservedBytes = 0;

  get heldBytes(): number {
    return this.#bytes + this.#reservedBytes;
  }

  get isFull(): boolean {
    if (this.#reservedBytes >= reservedBytesMax) return true;
    return this.length >= openMax || this.#bytes >= openBytesMax;
  }

  override push(open: Open): void {
    super.push(open);
    this.#count(open, 1);
    if (open.request.kind === 'write') this.writtenBytes = Math.max(this.writtenBytes, open.bytes);
  }

  override shift(): Open {
    const open = super.shift() as Open;
    this.#count(open, -1);
    if (this.writes === 0) this.writtenBytes = 0;
    return open;
  }

  #count({ request, bytes, reservedBytes }: Open, sign: number): void {
    this.#bytes += sign * bytes;
    this.#reservedBytes += sign * reservedBytes;
    if (request.kind === 'write') this.writes += sign;
  }
}
