/**
 * The output buffer of one ZooKeeper connection. A long list of children is read in slices while it
 * is being sent, from the state at the time of its request.
 *
 * Invariants: bytes leave in the order in which they were added, so events never overtake a list.
 * The memory for a list does not depend on its length.
 */

import type { ChildListing } from '../../../service/state/zookeeper/child-listings.ts';
import { JuteWriter, WriterFull } from './jute.ts';
import type { ByteSocket } from './zookeeper-ports.ts';

/** No more requests are read while this many bytes wait for the client. */
const unsentBytesPause = 256 * 1024;

/** The connection is closed if this many bytes wait for the client. Pausing is not enough, because
 * watch events and reads between two writes cannot wait. */
const unsentBytesMax = 64 * 1024 * 1024;

/** A slice of a long list of children gets no further piece at this size, bytes. A slice has at
 * most about 3,500 names. */
const sliceBytes = 16 * 1024;

/** A long list of children is read this far ahead of a slow client, bytes. So most lists are read
 * to their end without waiting for the client. */
const aheadBytesMax = 4 * 1024 * 1024;

/** The maximum number of long lists of children that one server sends at a time. Each list keeps an
 * old state in memory. */
const listsMax = 4;

/** Limits the number of long lists of children that all connections send at one time. */
export class LongLists {
  #open = 0;
  readonly #waiting = new Set<() => void>();

  /** Whether another long list can begin now. If not, `wake` is called when a list has ended. */
  mayBegin(wake: () => void): boolean {
    if (this.#open === listsMax) this.#waiting.add(wake);
    return this.#open < listsMax;
  }

  /** Counts a long list that begins. @throws WriterFull if too many lists are being sent */
  begin(): void {
    if (this.#open === listsMax) throw new WriterFull(`more than ${listsMax} long lists`);
    this.#open += 1;
  }

  end(): void {
    this.#open -= 1;
    for (const wake of this.#waiting) wake();
    this.#waiting.clear();
  }
}

/** Buffers the replies and events of one connection, and writes them to its socket. */
export class Output {
  /** The writer into which the connection encodes its replies and events. */
  readonly writer = new JuteWriter(unsentBytesMax);
  /** True once the client has left. All further output is dropped. */
  isDiscarded = false;
  readonly #socket: ByteSocket;
  readonly #all: LongLists;
  /** The output that must be sent before the bytes in `writer`: long lists of children, and the
   * bytes before each list. */
  readonly #parts: (Uint8Array | ChildListing)[] = [];
  #partBytes = 0;
  /** The bytes written to the socket since its buffer became full; 0 if the buffer is not full. */
  #drainingBytes = 0;

  constructor(socket: ByteSocket, all: LongLists) {
    this.#socket = socket;
    this.#all = all;
  }

  /** Whether further replies should wait, because a long list of children is being sent or many
   * bytes are unsent. */
  get isBusy(): boolean {
    return this.hasList || this.writer.length >= unsentBytesPause;
  }

  /** Whether a long list of children is being sent. */
  get hasList(): boolean {
    return this.#parts.length > 0;
  }

  /** Whether all output has been written to the socket. */
  get isEmpty(): boolean {
    return this.#parts.length === 0 && this.writer.length === 0;
  }

  /** Whether the socket's buffer is full, because the client has not read it yet. */
  get isBlocked(): boolean {
    return this.#drainingBytes > 0;
  }

  /** The bytes that wait for the client, here and in the socket's full buffer. */
  get heldBytes(): number {
    return this.writer.length + this.#partBytes + this.#drainingBytes;
  }

  /** Queues the names of a long list of children, after the bytes in `writer`.
   * @throws WriterFull if the server is sending too many such lists */
  addList(open: () => ChildListing): void {
    this.#all.begin();
    this.#partBytes += this.writer.length;
    this.#parts.push(this.writer.take(), open());
  }

  /** Called when the socket's buffer has drained. @returns how many bytes have left the buffer */
  drained(): number {
    const bytes = this.#drainingBytes;
    this.#drainingBytes = 0;
    return bytes;
  }

  /** Writes the buffered bytes, or one slice of a long list, to the socket.
   * @returns whether the connection has more to do at once */
  flush(): boolean {
    const [part] = this.#parts;
    if (part === undefined) {
      if (this.#drainingBytes > 0 || this.writer.length === 0) return false;
      const { isBusy } = this;
      this.#send(this.writer.take());
      return isBusy;
    }
    if (this.#drainingBytes >= aheadBytesMax) return false;
    if (part instanceof Uint8Array) {
      this.#parts.shift();
      this.#partBytes -= part.length;
      this.#send(part);
    } else this.#sendSlice(part);
    return true;
  }

  /** Drops the waiting output and all later output, because the client has left. */
  discard(): void {
    this.close();
    this.isDiscarded = true;
    this.#partBytes = 0;
    this.#drainingBytes = 0;
  }

  /** Drops the waiting output, and releases its long lists of children. */
  close(): void {
    this.writer.take();
    for (const part of this.#parts.splice(0)) if (!(part instanceof Uint8Array)) this.#end(part);
  }

  #sendSlice(listing: ChildListing): void {
    const slice = new JuteWriter(unsentBytesMax);
    while (slice.length < sliceBytes) {
      const { done, value: piece } = listing.pieces.next();
      if (done) {
        this.#parts.shift();
        this.#end(listing);
        break;
      }
      slice.raw(piece);
    }
    this.#send(slice.take());
  }

  #send(bytes: Uint8Array): void {
    if (this.isDiscarded) return;
    if (bytes.length > 0 && !this.#socket.write(bytes)) this.#drainingBytes += bytes.length;
  }

  #end(listing: ChildListing): void {
    listing.release();
    this.#all.end();
  }
}
