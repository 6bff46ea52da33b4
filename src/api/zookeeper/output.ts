/**
 * The bytes that wait for one client. A long list of children is read in slices, from the state at
 * the time of its request, while it is being sent.
 *
 * Invariants: bytes leave in the order in which they were added, so events never overtake a list.
 * The memory for a list does not depend on its length.
 */

import type { ChildListing } from '../../state/zookeeper/znode-tree.js';
import { JuteWriter, WriterFull } from './jute.js';
import type { ByteSocket } from './zookeeper-ports.js';

/** No more requests are read while this many bytes wait for the client. */
const unsentBytesPause = 256 * 1024;

/** Events cannot wait, and neither can reads between two writes. If this many bytes of them wait
 * for the client, the connection ends. */
const unsentBytesMax = 64 * 1024 * 1024;

/** A slice of a list, bytes. That is at most 3,000 names. */
const sliceBytes = 16 * 1024;

/** A list is read this far ahead of a slow client, bytes. So most lists end at once. */
const aheadBytesMax = 4 * 1024 * 1024;

/** Most long lists of one server at a time. Each keeps an old state in memory. */
const listsMax = 4;

/** The long lists of all connections. */
export class LongLists {
  #open = 0;
  readonly #waiting = new Set<() => void>();

  /** Whether a list can begin now. If not, `wake` is called when one has ended. */
  mayBegin(wake: () => void): boolean {
    if (this.#open === listsMax) this.#waiting.add(wake);
    return this.#open < listsMax;
  }

  /** @throws WriterFull if there are too many */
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

/** The output of one connection. */
export class Output {
  /** Takes the frames. */
  readonly writer = new JuteWriter(unsentBytesMax);
  /** The client has left, and what is written is dropped. */
  isDiscarded = false;
  readonly #socket: ByteSocket;
  readonly #all: LongLists;
  /** What comes before the bytes of `writer`. */
  readonly #parts: (Uint8Array | ChildListing)[] = [];
  #partBytes = 0;
  /** What the socket has got since it is full; 0: it is not. */
  #drainingBytes = 0;

  constructor(socket: ByteSocket, all: LongLists) {
    this.#socket = socket;
    this.#all = all;
  }

  /** Whether further replies should wait. */
  get isBusy(): boolean {
    return this.hasList || this.writer.length >= unsentBytesPause;
  }

  /** Whether a long list is being sent. */
  get hasList(): boolean {
    return this.#parts.length > 0;
  }

  /** Whether the socket has got everything. */
  get isEmpty(): boolean {
    return this.#parts.length === 0 && this.writer.length === 0;
  }

  /** Whether the client has not taken what the socket has got. */
  get isBlocked(): boolean {
    return this.#drainingBytes > 0;
  }

  /** What waits for the client, bytes. */
  get heldBytes(): number {
    return this.writer.length + this.#partBytes + this.#drainingBytes;
  }

  /** Adds the names of a list, after what `writer` has.
   * @throws WriterFull if the server has too many */
  addList(open: () => ChildListing): void {
    this.#all.begin();
    this.#partBytes += this.writer.length;
    this.#parts.push(this.writer.take(), open());
  }

  /** The socket can take more. @returns how many bytes have left */
  drained(): number {
    const bytes = this.#drainingBytes;
    this.#drainingBytes = 0;
    return bytes;
  }

  /** Sends what it can in a short time. @returns whether the connection has more to do at once */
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

  /** Gives up all that waits, and all that follows. */
  discard(): void {
    this.close();
    this.isDiscarded = true;
    this.#partBytes = 0;
    this.#drainingBytes = 0;
  }

  /** Gives up all that waits. */
  close(): void {
    this.writer.take();
    for (const part of this.#parts.splice(0)) if (!(part instanceof Uint8Array)) this.#end(part);
  }

  #sendSlice(listing: ChildListing): void {
    const slice = new JuteWriter(unsentBytesMax);
    while (slice.length < sliceBytes) {
      const { done, value: name } = listing.names.next();
      if (done) {
        this.#parts.shift();
        this.#end(listing);
        break;
      }
      slice.string(name);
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
