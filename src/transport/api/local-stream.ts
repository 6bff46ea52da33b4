/**
 * A client stream within one process: it connects a client to a server without a socket. Frames
 * arrive in the next turn of the event loop, in order, so the queue is never full.
 *
 * Invariants: an end gets no events after its close event. The client gets copies of the frames,
 * because a program may change its values, and the originals may be part of the server's log.
 */

import type { Clock } from '../../base/clock.js';
import type { ClientStream } from './transport.js';

/** Makes both ends of a stream, the client's first. @param address of the server */
export function localStreams(
  clock: Clock,
  clientId: string,
  address: string,
): readonly [ClientStream, ClientStream] {
  const client = new LocalStream(clock, clientId, address);
  const server = new LocalStream(clock, clientId, address);
  client.other = server;
  server.other = client;
  client.has = copiesOf;
  return [client, server];
}

class LocalStream implements ClientStream {
  readonly clientId: string;
  readonly remoteAddress: string;
  readonly isOnThisHost = true;
  readonly isInProcess = true;
  readonly silentMillis = 0;
  other: LocalStream | null = null;
  /** Converts arriving frames: the client's end copies them. */
  has = (frames: readonly Uint8Array[]): readonly Uint8Array[] => frames;
  readonly #clock: Clock;
  #onFrames: ((frames: readonly Uint8Array[]) => void) | null = null;
  #onClose: (reason: string) => void = () => {};
  /** Frames from before `onFrames`. */
  #early: Uint8Array[] = [];
  #isClosing = false;
  #isOver = false;

  constructor(clock: Clock, clientId: string, address: string) {
    this.#clock = clock;
    this.clientId = clientId;
    this.remoteAddress = address;
  }

  send(frames: readonly Uint8Array[]): boolean {
    if (this.#isClosing || this.#isOver) return false;
    this.#clock.afterTurn(() => this.other?.take(frames));
    return true;
  }

  onFrames(handler: (frames: readonly Uint8Array[]) => void): void {
    this.#onFrames = handler;
    this.#clock.afterTurn(() => {
      const early = this.#early;
      this.#early = [];
      if (early.length > 0 && !this.#isOver) handler(early);
    });
  }

  onDrain(): void {}

  onClose(handler: (reason: string) => void): void {
    this.#onClose = handler;
  }

  close(): void {
    if (this.#isClosing) return;
    this.#isClosing = true;
    // After all sent frames.
    this.#clock.afterTurn(() => {
      this.end('the stream was closed here');
      this.other?.end('the other side closed the stream');
    });
  }

  take(sent: readonly Uint8Array[]): void {
    if (this.#isOver) return;
    const frames = this.has(sent);
    // After the early frames, if they still wait.
    if (this.#onFrames === null || this.#early.length > 0) this.#early.push(...frames);
    else this.#onFrames(frames);
  }

  end(reason: string): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#onClose(reason);
  }
}

/** Copies frames into new memory. */
function copiesOf(frames: readonly Uint8Array[]): readonly Uint8Array[] {
  const all = Buffer.alloc(frames.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  return frames.map((frame) => {
    all.set(frame, at);
    at += frame.length;
    return all.subarray(at - frame.length, at);
  });
}
