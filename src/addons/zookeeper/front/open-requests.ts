/**
 * The unanswered ("open") requests of one ZooKeeper connection: writes that wait for the log, and
 * the requests behind them.
 */

import { Queue } from '../../../core/base/collections/queue.ts';
import type { Begun, RequestMeter } from '../../../core/base/metrics/meters.ts';
import type { Read, readRequest, Write } from './requests.ts';

/** A connection reads no more requests while it has this many unanswered requests, this many bytes
 * of such requests, or this many bytes reserved for the answers to reads. */
const openMax = 2048;
const openBytesMax = 2 * 1024 * 1024;
const reservedBytesMax = 1024 * 1024;

/** The estimated memory of an unanswered request in V8, without its frame, bytes. */
export const requestCost = 300;

/** A request that has no reply yet. */
export interface Open {
  readonly xid: number;
  readonly code: number;
  readonly request: Read | Write;
  /** The estimated memory of the request, and the memory that is reserved for its answer, bytes. */
  readonly bytes: number;
  readonly reservedBytes: number;
  readonly arrivedAt: number;
  readonly meter: RequestMeter;
  readonly begun: Begun;
  /** Writes the result to the audit log; undefined if the request is not audited. See
   * `ZooKeeperAccess.audited`. */
  readonly audited: ((result: string) => void) | undefined;
}

/** A request as it was decoded, before authentication and permissions are checked. */
export interface Arrived extends Pick<Open, 'xid' | 'code' | 'bytes' | 'arrivedAt'> {
  readonly operation: string;
  readonly read: ReturnType<typeof readRequest>;
}

/** The queue of a connection's unanswered requests, oldest first, with totals of their memory. */
export class OpenRequests extends Queue<Open> {
  writes = 0;
  /** The size of the largest write since the queue last had no write, bytes. A queued read may
   * return that much data. */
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
