/**
 * Decides when one ZooKeeper connection may read and answer its requests, according to its share
 * (`Account`) of the server's memory for clients. Source: docs/adr/0030.
 *
 * Invariant: a large request is read only after a login, and when its memory is reserved.
 */

import { WireError } from '../../../core/base/encoding/wire-error.ts';
import {
  type Account,
  Reservation,
  smallMessageBytes,
} from '../../../service/api/admission/client-memory.ts';
import type { ZooKeeperAccess } from './access.ts';
import type { JuteReader } from './jute.ts';
import { opCode } from './requests.ts';

/** The largest `setWatches` request that is accepted before a login, bytes. Java's client restores
 * its watches in frames of 128 KiB and one more path. */
const setWatchesBytesMax = 256 * 1024;

/** While a client reads its replies too slowly, its socket is still read up to this many bytes of
 * waiting requests, so that its pings are noticed. */
const readAheadBytesMax = 1024 * 1024;

/** The size of a ping request with its length prefix, bytes. */
const pingBytes = 12;

/** Accounts for the memory of one connection. After `hasRoom` or `mayRead` has returned false,
 * `wake` is called when memory is free again. */
export class Admission {
  readonly account: Account;
  readonly #access: ZooKeeperAccess;
  readonly #wake: () => void;
  /** The length of the partly received request for which memory is reserved, bytes; 0 if there is
   * no such request. */
  #reservedBytes = 0;
  readonly #held: Reservation;
  #awaitsTurn = false;
  #stopWaiting: (() => void) | null = null;

  constructor(account: Account, access: ZooKeeperAccess, wake: () => void) {
    this.account = account;
    this.#held = new Reservation(account, 'transit');
    this.#access = access;
    this.#wake = wake;
  }

  /** True while requests of the connection wait for those of other clients. */
  get awaitsTurn(): boolean {
    return this.#awaitsTurn;
  }

  /** Calls `work` now, with whether the connection may read requests. If other clients come first,
   * `work` is called again with true when it is this connection's turn. A ping never waits.
   * Source: docs/adr/0039. */
  inTurn(input: JuteReader, work: (hasTurn: boolean) => void): void {
    if (input.waiting <= pingBytes) return work(true);
    if (!this.#awaitsTurn) {
      this.#awaitsTurn = true;
      this.account.pace(() => {
        this.#awaitsTurn = false;
        work(true);
      });
    }
    if (this.#awaitsTurn) work(false);
  }

  /** Whether the connection may hold this many more bytes. */
  hasRoom(bytes: number): boolean {
    const { account } = this;
    if (!account.isAuthenticated && this.#access.isLoggedIn) account.authenticate();
    if (account.hasRoom(bytes)) return true;
    this.#stopWaiting?.();
    this.#stopWaiting = account.wait(bytes, this.#wake);
    return false;
  }

  /** Like `hasRoom`, for an answer that cannot wait. The node may have grown since memory was
   * reserved for the answer.
   * @throws WireError if the memory for all clients is used up */
  requireRoom(bytes: number): true {
    if (bytes <= smallMessageBytes || this.account.hasUrgentRoom(bytes)) return true;
    throw new WireError('there is no memory for its replies');
  }

  /** Whether the next request may be read, or must wait for memory.
   * @throws WireError if the request is longer than `bytesMax`, or too large before a login */
  mayRead(input: JuteReader, bytesMax: number): boolean {
    const length = input.nextLength ?? 0;
    if (length > bytesMax) throw new WireError(`a request of ${length} bytes`);
    const missing = 4 + length - input.waiting;
    if (this.#reservedBytes > 0) {
      if (missing <= 0) this.#reservedBytes = 0;
      return true;
    }
    if (length <= smallMessageBytes) return input.waiting === 0 || this.hasRoom(0);
    if (!this.#access.isLoggedIn) {
      const code = input.nextCode;
      if (code === null) return true;
      const restores = code === opCode.setWatches || code === opCode.setWatches2;
      if (!restores || length > setWatchesBytesMax) {
        throw new WireError(`a request of ${length} bytes without a login`);
      }
    }
    if (!this.hasRoom(Math.max(0, missing))) return false;
    if (missing > 0) this.#reservedBytes = length;
    return true;
  }

  /** Whether to take more bytes from the socket, although the requests in `input` must wait. */
  mayReadAhead({ waiting }: JuteReader, isSlowReader: boolean): boolean {
    if (waiting < smallMessageBytes) return true;
    const { account } = this;
    const isWanted = isSlowReader && waiting < readAheadBytesMax;
    return isWanted && account.isAuthenticated && account.hasRoom(readAheadBytesMax);
  }

  /** Updates the memory that is counted for the connection: its unread input, and `otherBytes`.
   * Also frees the input that has been read. */
  holds(input: JuteReader, otherBytes: number): void {
    input.trim();
    this.#held.resize(Math.max(input.waiting, this.#reservedBytes) + otherBytes);
  }
}
