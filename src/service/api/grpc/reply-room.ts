/**
 * Decides when a call may produce its replies, by gRPC or as JSON. Source: docs/adr/0030.
 *
 * The size of a reply is known only when it has been built, and thousands of reads may be under way
 * by then (CVE-2019-9517). So a reply for which there is no memory is dropped, and its read is
 * repeated when that much memory is free.
 */

import { catchFailure, type GrpcError } from '../../proto/grpc/grpc-status.ts';
import { type Account, Reservation, smallMessageBytes } from '../admission/client-memory.ts';
import { replyDropped } from './methods.ts';

/** Finds memory for the replies of one call, in the account of its connection. */
export class ReplyRoom {
  /** Runs the call's handler again, and may throw GrpcFailure. Null: the call cannot be repeated,
   * such as after a write. */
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

  /** Whether the call should send nothing now, because the memory for clients is used up. If so,
   * `drained` is called when there is memory again. */
  mustWait(drained: () => void): boolean {
    if (this.#account.hasRoom()) return false;
    this.#stopWaiting ??= this.#account.wait(undefined, () => {
      this.#stopWaiting = null;
      drained();
    });
    return true;
  }

  /** Whether the call's only reply, of `bytes`, may be sent now. If not, the call is repeated
   * later, or has been failed. */
  admits(bytes: number): boolean {
    const account = this.#account;
    // Small replies, such as those of writes, are always sent. The limit on open calls bounds their
    // memory.
    const isCovered = bytes <= this.#reserved.bytes + smallMessageBytes;
    this.close();
    if (isCovered || account.hasRoom(bytes)) return true;
    if (this.repeat === null) {
      if (account.hasUrgentRoom(bytes)) return true;
      this.#fail(replyDropped);
    } else this.reserve(bytes, () => this.retry());
    return false;
  }

  /** Reserves `bytes` as soon as there is room, and then calls `reserved`. The memory is held until
   * `admits` or `close`. */
  reserve(bytes: number, reserved: () => void): void {
    const hold = (): void => {
      this.#stopWaiting = null;
      this.#reserved.resize(bytes);
      reserved();
    };
    if (this.#account.hasRoom(bytes)) hold();
    else this.#stopWaiting = this.#account.wait(bytes, hold);
  }

  /** Cancels any wait for memory, and frees the reserved memory. */
  close(): void {
    this.#stopWaiting?.();
    this.#stopWaiting = null;
    this.#reserved.resize(0);
  }

  /** Runs the call's handler again, and fails the call if the handler throws GrpcFailure. */
  retry(): void {
    catchFailure(() => this.repeat?.(), this.#fail);
  }
}
