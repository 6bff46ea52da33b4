/**
 * One end of a client stream within one process: it connects a client to a server over a
 * MessagePort, usually across threads. The frames of one turn of the event loop are copied once,
 * into a buffer that then moves to the other end.
 *
 * Invariant: a port has no limit of its own, so `send` refuses frames while the other end has not
 * taken `unreadBytesMax`. An end gets no events after its close event.
 */

import type { MessagePort } from 'node:worker_threads';
import { type Payload, partsOf } from '../../base/encoding/byte-parts.ts';
import { nodeClock } from '../../base/node-clock.ts';
import type { ClientStream } from '../transport.ts';

/** The most bytes that wait for a blocked thread, besides one call of `send`. A thread takes this
 * much in a few milliseconds. */
const unreadBytesMax = 4 * 1024 * 1024;

/** Frames that lie one behind the other, or the number of bytes that the other end has taken. */
type Message = { readonly bytes: ArrayBuffer; readonly lengths: readonly number[] } | number;

/** Wraps each handler of a stream. */
type Guard = <A extends unknown[]>(handler: (...given: A) => void) => (...given: A) => void;

/** A client stream on one port of a MessageChannel. It does not keep the process alive. */
export class LocalStream implements ClientStream {
  readonly clientId: string;
  readonly isPrivate = true;
  readonly silentMillis = 0;
  /** Always 0. The count only shows that a slow frame is making progress, and frames on an
   * in-process stream arrive whole. */
  readonly receivedBytes = 0;
  readonly #port: MessagePort;
  readonly #guard: Guard;
  #queued: Payload[] = [];
  /** The bytes that `send` has accepted, and the other end has not confirmed. */
  #unreadBytes = 0;
  /** The bytes that this end has taken, and not confirmed. */
  #takenBytes = 0;
  #onDrain = (): void => {};
  /** Why the stream has closed; null: it is open. */
  #reason: string | null = null;

  constructor(port: MessagePort, clientId: string, guard: Guard = (handler) => handler) {
    this.#port = port;
    this.clientId = clientId;
    this.#guard = guard;
    port.once('close', () => {
      this.#reason ??= 'the other side closed the stream';
    });
  }

  send(frames: readonly Payload[]): boolean {
    if (this.#reason !== null || this.#unreadBytes > unreadBytesMax) return false;
    if (this.#queued.length === 0) nodeClock.atTurnEnd(() => this.#flush());
    for (const frame of frames) {
      this.#queued.push(frame);
      this.#unreadBytes += frame.length;
    }
    return true;
  }

  onFrames(handler: (frames: readonly Uint8Array[]) => void): void {
    const deliver = this.#guard(handler);
    // The port keeps the messages that arrive before it has a listener.
    this.#port.on('message', (message: Message) => {
      if (typeof message === 'number') this.#confirmed(message);
      else deliver(this.#take(message.bytes, message.lengths));
    });
    this.#port.unref();
  }

  onDrain(handler: () => void): void {
    this.#onDrain = this.#guard(handler);
  }

  onClose(handler: (reason: string) => void): void {
    this.#port.once('close', () => this.#guard(handler)(this.#reason as string));
  }

  close(): void {
    this.#reason ??= 'the stream was closed here';
    this.#flush();
    this.#port.close();
  }

  #flush(): void {
    const frames = this.#queued;
    if (frames.length === 0) return;
    this.#queued = [];
    const lengths = frames.map(({ length }) => length);
    // A frame may be a view of a pool, or of memory that its sender still uses. So it cannot move.
    const packed = Buffer.allocUnsafeSlow(lengths.reduce((sum, length) => sum + length));
    let at = 0;
    for (const part of frames.flatMap(partsOf)) {
      packed.set(part, at);
      at += part.length;
    }
    this.#port.postMessage({ bytes: packed.buffer, lengths } satisfies Message, [packed.buffer]);
  }

  /** The frames are Buffers, like those of the network: a program's values are views of them. */
  #take(bytes: ArrayBuffer, lengths: readonly number[]): readonly Uint8Array[] {
    this.#takenBytes += bytes.byteLength;
    if (this.#takenBytes >= unreadBytesMax / 4) {
      this.#port.postMessage(this.#takenBytes);
      this.#takenBytes = 0;
    }
    let end = 0;
    return lengths.map((length) => {
      end += length;
      return Buffer.from(bytes, end - length, length);
    });
  }

  #confirmed(bytes: number): void {
    const wasFull = this.#unreadBytes > unreadBytesMax;
    this.#unreadBytes -= bytes;
    if (wasFull && this.#unreadBytes <= unreadBytesMax) this.#onDrain();
  }
}
