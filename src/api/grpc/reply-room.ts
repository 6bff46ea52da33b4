/**
 * Decides when a call may produce its replies, by gRPC or as JSON. Source: docs/adr/0030.
 *
 * The size of a reply is known only when it is there, and thousands of reads may be under way by
 * then (CVE-2019-9517). So a reply without room is dropped, and its read is repeated when there is
 * room for that size.
 */

import { catchFailure, type GrpcError } from '../../proto/grpc/grpc-status.js';
import { type Account, Reservation, smallMessageBytes } from '../admission/client-memory.js';
import { replyDropped } from './methods.js';

/** The room for the replies of one call. */
export class ReplyRoom {
  /** Serves the request again; null: that is not possible. It may throw GrpcFailure. */
  repeat: (() => void) | null = null;
  readonly #account: Account;
  readonly #fail: (error: GrpcError) => void;
  readonly #reserved: Reservation;
  #stopWaiting: (() => void) | null = null;

  constructor(account: Account, fail: (error: GrpcError) => void) {
    this.#account = account;
    this.#fail = fail;
    this.#reserved = new Reservation(account, 'transit');
  }

  /** See `Call.mustWait`. */
  mustWait(drained: () => void): boolean {
    if (this.#account.hasRoom()) return false;
    this.#stopWaiting ??= this.#account.wait(undefined, () => {
      this.#stopWaiting = null;
      drained();
    });
    return true;
  }

  /** Whether the only reply may be sent now. If not, the call is repeated later, or has failed. */
  admits(bytes: number): boolean {
    const account = this.#account;
    // Small replies, such as those of writes, are limited by the number of calls.
    const isCovered = bytes <= this.#reserved.bytes + smallMessageBytes;
    this.close();
    if (isCovered || account.hasRoom(bytes)) return true;
    if (this.repeat === null) {
      if (account.hasUrgentRoom(bytes)) return true;
      this.#fail(replyDropped);
    } else this.reserve(bytes, () => this.retry());
    return false;
  }

  /** Holds memory until the reply is there, as soon as there is room. */
  reserve(bytes: number, reserved: () => void): void {
    const hold = (): void => {
      this.#stopWaiting = null;
      this.#reserved.resize(bytes);
      reserved();
    };
    if (this.#account.hasRoom(bytes)) hold();
    else this.#stopWaiting = this.#account.wait(bytes, hold);
  }

  /** Ends its wait, and frees its memory. */
  close(): void {
    this.#stopWaiting?.();
    this.#stopWaiting = null;
    this.#reserved.resize(0);
  }

  /** Serves the request again. */
  retry(): void {
    catchFailure(() => this.repeat?.(), this.#fail);
  }
}
