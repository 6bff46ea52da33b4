/**
 * A TCP socket in the simulated network, for protocols that frame their own bytes. It has the part
 * of Node's `Socket` that front ends use. Node's streams cannot be used, because they run on the
 * real event loop.
 *
 * Invariants: bytes arrive in order, and in other chunks than they were written. Bytes that the
 * other end has not read count as `writableLength`, so a slow reader causes back-pressure.
 */

import { EventEmitter } from 'node:events';
import type { ConnectionEnd, EndEvents, Packet } from './connection.ts';
import type { Network } from './network.ts';

/** Most bytes in one `data` event. It is small, so that many messages arrive in parts. */
const chunkBytesMax = 499;

/** From this number of unread bytes on, `write` returns false, and `drain` follows. */
const highWaterBytes = 16 * 1024;

/** One end of a TCP connection. It emits `data`, `drain` and `close`. */
export class SimSocket extends EventEmitter implements EndEvents {
  destroyed = false;
  /** Bytes that were written and that the other end has not read yet. */
  writableLength = 0;
  readonly #end: ConnectionEnd;
  readonly #network: Network;
  #unsent: Uint8Array[] = [];
  readonly #unread: Uint8Array[] = [];
  #isPaused = false;
  #needsDrain = false;

  constructor(end: ConnectionEnd, network: Network) {
    super();
    this.#end = end;
    this.#network = network;
    end.events = this;
  }

  /** Sends the bytes at the end of the turn. They must not change afterwards. */
  write(bytes: Uint8Array): boolean {
    if (this.destroyed) return false;
    if (this.#unsent.push(bytes) === 1) this.#end.process.afterTurn(() => this.#flush());
    this.writableLength += bytes.length;
    if (this.writableLength >= highWaterBytes) this.#needsDrain = true;
    return !this.#needsDrain;
  }

  setNoDelay(): void {}

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    if (this.#unread.length > 0) this.#end.process.afterTurn(() => this.#read());
  }

  /** Closes after the bytes that were written. */
  destroySoon(): void {
    this.#flush();
    this.destroy();
  }

  /** Closes. What was written in this turn is lost. */
  destroy(): void {
    if (this.destroyed) return;
    this.destroyed = true;
    this.#network.close(this.#end, 'the other side closed the socket');
    this.#end.process.afterTurn(() => this.emit('close'));
  }

  packet(packet: Packet): void {
    if (packet.kind !== 'frames') return;
    const bytes = Buffer.concat(packet.frames);
    for (let at = 0; at < bytes.length; at += chunkBytesMax) {
      this.#unread.push(bytes.subarray(at, at + chunkBytesMax));
    }
    this.#read();
  }

  closed(): void {
    this.destroy();
  }

  #flush(): void {
    const frames = this.#unsent;
    this.#unsent = [];
    if (frames.length === 0) return;
    const bytes = frames.reduce((sum, { length }) => sum + length, 0);
    this.#network.transmit(this.#end, { kind: 'frames', channel: 'client', frames, bytes });
  }

  #read(): void {
    while (this.#unread.length > 0 && !this.#isPaused && !this.destroyed) {
      const bytes = this.#unread.shift() as Uint8Array;
      const sender = this.#end.other.events;
      if (sender instanceof SimSocket) sender.#wasRead(bytes.length);
      this.emit('data', bytes);
    }
  }

  #wasRead(bytes: number): void {
    this.writableLength -= bytes;
    if (!this.#needsDrain || this.writableLength > 0) return;
    this.#needsDrain = false;
    this.#end.process.after(this.#network.latency(), () => {
      if (!this.destroyed) this.emit('drain');
    });
  }
}
