/**
 * Closes connections that flood the server, and slows down hosts that do so again and again.
 * Otherwise an attacker would just connect anew. A front end reports a flood that it has found by
 * emitting `flood` on the socket.
 *
 * Invariant: a host is only delayed, never refused. Good clients may share its address.
 */

import type { Socket } from 'node:net';
import type { Clock } from '../../base/clock.js';
import type { Usage } from '../../base/usage.js';

/** A connection is closed when it has this many more tiny reads than others. Each read costs about
 * as much as a request. */
const tinyReadsMax = 256;

/** A host with this many floods in one period is delayed, until a whole period has none. */
const floodsMax = 8;
const periodMillis = 10_000;

/** Nothing is read from a new connection of such a host for this time, milliseconds. Peers allow
 * five seconds for a handshake. */
const delayMillis = 2000;

/** Most hosts that are remembered. */
const hostsMax = 10_000;

/** See the head of the file. */
export class Floods {
  readonly #clock: Pick<Clock, 'monotonicMillis'>;
  /** The least recent one is first. */
  readonly #hosts = new Map<string, { readonly floods: number; readonly lastAt: number }>();
  #closed = 0;

  constructor(clock: Pick<Clock, 'monotonicMillis'>) {
    this.#clock = clock;
  }

  /** How long a new connection must wait, milliseconds. */
  delayOf(socket: Socket): number {
    if (this.#hosts.size === 0) return 0;
    return this.#floodsOf(socket.remoteAddress ?? '') >= floodsMax ? delayMillis : 0;
  }

  /**
   * Watches a connection. Unlike a reader, this does not resume its socket.
   * @param bytesMin the size of the shortest message of its protocol
   * @returns a function that ends this
   */
  watch(socket: Socket, bytesMin: number): () => void {
    let tiny = 0;
    const read = ({ length }: Uint8Array): void => {
      if (length >= bytesMin) tiny = Math.max(0, tiny - 1);
      else if (++tiny === tinyReadsMax) {
        socket.emit('flood');
        socket.destroy();
      }
    };
    socket
      .prependListener('data', read)
      .once('flood', () => this.#flooded(socket.remoteAddress ?? ''));
    return () => socket.off('data', read);
  }

  /** The remembered hosts, and all floods. */
  usage(): Usage {
    const { size: used } = this.#hosts;
    return { name: 'floods', unit: 'items', used, limit: hostsMax, overflows: this.#closed };
  }

  #floodsOf(host: string): number {
    const known = this.#hosts.get(host);
    if (known === undefined) return 0;
    if (this.#clock.monotonicMillis() - known.lastAt < periodMillis) return known.floods;
    this.#hosts.delete(host);
    return 0;
  }

  #flooded(host: string): void {
    const floods = this.#floodsOf(host) + 1;
    this.#closed += 1;
    this.#hosts.delete(host);
    this.#hosts.set(host, { floods, lastAt: this.#clock.monotonicMillis() });
    if (this.#hosts.size > hostsMax) this.#hosts.delete(this.#hosts.keys().next().value ?? '');
  }
}
