/**
 * Decides when one connection may read and answer its requests, by its account in the memory for
 * clients. Source: docs/adr/0030.
 *
 * Invariant: a large request is read only after a login, and when its memory is reserved.
 */

import { WireError } from '../../base/encoding/wire-error.js';
import { type Account, Reservation, smallMessageBytes } from '../admission/client-memory.js';
import type { ZooKeeperAccess } from './access.js';
import type { JuteReader } from './jute.js';
import { opCode } from './requests.js';

/** Java's client restores its watches in frames of 128 KiB and one more path. */
const setWatchesBytesMax = 256 * 1024;

/** Pings are noticed behind this many bytes of requests that wait for a slow reader. */
const readAheadBytesMax = 1024 * 1024;

/** A ping with its length, bytes. */
const pingBytes = 12;

/** The memory of one connection. After a false `hasRoom` or `mayRead`, `wake` reports room. */
export class Admission {
  readonly account: Account;
  readonly #access: ZooKeeperAccess;
  readonly #wake: () => void;
  /** The length of the incomplete request that has its memory. */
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

  /** Calls `work` now. If it may not read requests yet, because other clients came first, it is
   * called again in its turn. A ping needs no turn. Source: docs/adr/0039. */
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

  /** The same for an answer that cannot wait. Its node may have grown since memory was reserved.
   * @throws WireError if the memory for all clients is used up */
  requireRoom(bytes: number): true {
    if (bytes <= smallMessageBytes || this.account.hasUrgentRoom(bytes)) return true;
    throw new WireError('there is no memory for its replies');
  }

  /** Whether the next request may be read.
   * @throws WireError if it has more than `bytesMax`, or is too large before a login */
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

  /** Reports what the connection holds: its unread input, and all else. Frees the read input. */
  holds(input: JuteReader, otherBytes: number): void {
    input.trim();
    this.#held.resize(Math.max(input.waiting, this.#reservedBytes) + otherBytes);
  }
}
