/**
 * A client's connection on simulated time, in place of its TLS socket. It is a stream of Node, so
 * the library and the server use the code that they use for a real socket.
 */

import { Duplex } from 'node:stream';
import type { Clock } from '../../src/core/base/clock.ts';
import { batchProtocol } from '../../src/core/transport/port/client-path.ts';

/** One end of the connection. Each write arrives in one piece, and no buffer is ever full. */
export class MemorySocket extends Duplex {
  readonly alpnProtocol = batchProtocol;
  bytesRead = 0;
  readonly #clock: Clock;
  readonly #latencyMillis: number;
  /** The other end, which `pair` sets. */
  peer: MemorySocket = this;

  /** Connects two processes, which are given by their clocks. */
  static pair(near: Clock, far: Clock, latencyMillis: number): [MemorySocket, MemorySocket] {
    const one = new MemorySocket(near, latencyMillis);
    const other = new MemorySocket(far, latencyMillis);
    one.peer = other;
    other.peer = one;
    return [one, other];
  }

  private constructor(clock: Clock, latencyMillis: number) {
    super();
    this.#clock = clock;
    this.#latencyMillis = latencyMillis;
  }

  setKeepAlive(): void {}

  override _read(): void {}

  override _writev(writes: { readonly chunk: Buffer }[], done: () => void): void {
    const bytes = Buffer.concat(writes.map(({ chunk }) => chunk));
    const { peer } = this;
    peer.#clock.after(this.#latencyMillis, () => {
      peer.bytesRead += bytes.length;
      peer.push(bytes);
    });
    done();
  }
}
