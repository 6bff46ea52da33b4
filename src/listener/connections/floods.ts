/**
 * Closes connections that flood the server, and slows down hosts that do so again and again.
 * Otherwise an attacker would just connect anew. A front end reports a flood that it has found by
 * emitting `flood` on the socket.
 *
 * Invariant: no host is delayed because of another one, and open connections are never delayed.
 */

import type { Socket } from 'node:net';
import type { Clock } from '../../base/clock.js';
import type { Usage } from '../../base/usage.js';

/** A connection is closed when it has this many more tiny reads than others. Each read costs about
 * as much as a request. */
const tinyReadsMax = 256;

/** A host is slowed down after this many floods, until a whole period has none, milliseconds. */
const floodsMax = 8;
const periodMillis = 40_000;

/** The new connections of such a host are read one after the other, with this pause between them.
 * One that would wait longer than the second time is never read. Milliseconds. */
const pauseMillis = 200;
const waitMillisMax = 25_000;

interface Host {
  floods: number;
  /** Its last flood, and when its next connection may be read; monotonic milliseconds. */
  lastAt: number;
  nextAt: number;
}

/** Most hosts that are remembered. */
const hostsMax = 10_000;

/** Closes flooding connections, and delays the hosts that repeat it. */
export class Floods {
  readonly #clock: Pick<Clock, 'monotonicMillis'>;
  /** The least recent one is first. */
  readonly #hosts = new Map<string, Host>();
  #closed = 0;

  constructor(clock: Pick<Clock, 'monotonicMillis'>) {
    this.#clock = clock;
  }

  /** How long a new connection must wait, milliseconds. */
  delayOf(socket: Socket): number {
    const host = this.#hosts.size === 0 ? undefined : this.#known(socket.remoteAddress ?? '');
    if (host === undefined || host.floods < floodsMax) return 0;
    const now = this.#clock.monotonicMillis();
    const millis = Math.max(0, host.nextAt - now) + pauseMillis;
    if (millis > waitMillisMax) return Number.POSITIVE_INFINITY;
    host.nextAt = now + millis;
    return millis;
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
    socket.prependListener('data', read);
    socket.once('flood', () => this.#flooded(socket.remoteAddress ?? ''));
    return () => socket.off('data', read);
  }

  /** The remembered hosts, and all floods. */
  usage(): Usage {
    const { size: used } = this.#hosts;
    return { name: 'floods', unit: 'items', used, limit: hostsMax, overflows: this.#closed };
  }

  #known(address: string): Host | undefined {
    const host = this.#hosts.get(address);
    if (host === undefined) return undefined;
    if (this.#clock.monotonicMillis() - host.lastAt < periodMillis) return host;
    this.#hosts.delete(address);
    return undefined;
  }

  #flooded(address: string): void {
    const now = this.#clock.monotonicMillis();
    const host = this.#known(address) ?? { floods: 0, lastAt: now, nextAt: now };
    host.floods += 1;
    host.lastAt = now;
    this.#closed += 1;
    this.#hosts.delete(address);
    this.#hosts.set(address, host);
    if (this.#hosts.size > hostsMax) this.#hosts.delete(this.#hosts.keys().next().value ?? '');
  }
}
