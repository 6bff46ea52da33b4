/**
 * Closes connections that flood the server, and slows down hosts that do so again and again.
 * Otherwise an attacker would just connect anew. The code that serves a client protocol reports a
 * flood that it has found by emitting `flood` on the socket.
 *
 * Invariant: no host is delayed because of another one, and open connections are never delayed.
 */

import type { Socket } from 'node:net';
import type { Clock } from '../../base/clock.ts';
import type { Usage } from '../../base/metrics/usage.ts';
import { KeyedTokenBucket } from '../../base/token-bucket.ts';

/** A connection is closed when its tiny reads (shorter than any valid message) outnumber its other
 * reads by this many. Each read costs about as much as a request. */
const tinyReadsMax = 256;

/** A host is slowed down after `floodsMax` floods, until it has caused none for `periodMillis`. */
const floodsMax = 8;
const periodMillis = 40_000;

/** The new connections of a host that keeps flooding are read at this rate. A connection that would
 * wait longer than `waitMillisMax` is never read. */
const slowRate = { burst: 0, perSecond: 5 };
const waitMillisMax = 25_000;

interface Host {
  readonly floods: number;
  /** When the host last caused a flood, monotonic milliseconds. */
  readonly lastAt: number;
}

/** Most hosts that are remembered. */
const hostsMax = 10_000;

/** Closes flooding connections, and delays the hosts that repeat it. */
export class Floods {
  readonly #clock: Pick<Clock, 'monotonicMillis'>;
  /** The hosts that have flooded, by IP address. The host whose last flood is oldest comes
   * first. */
  readonly #hosts = new Map<string, Host>();
  readonly #turns = new KeyedTokenBucket(() => this.#clock.monotonicMillis());
  #closed = 0;

  constructor(clock: Pick<Clock, 'monotonicMillis'>) {
    this.#clock = clock;
  }

  /** How long a new connection must wait before it is read, milliseconds. It is 0 unless its host
   * has flooded repeatedly; Infinity: never read it. */
  delayOf(socket: Socket): number {
    if (this.#hosts.size === 0) return 0;
    const address = socket.remoteAddress ?? '';
    if (this.#floodsOf(address) < floodsMax) return 0;
    const millis = this.#turns.take(address, slowRate, 1, waitMillisMax);
    return millis > waitMillisMax ? Number.POSITIVE_INFINITY : millis;
  }

  /**
   * Watches a connection for floods of tiny reads. Unlike a normal `data` listener, this does not
   * resume a paused socket.
   * @param bytesMin the size of the shortest message of the connection's protocol
   * @returns a function that stops counting the reads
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

  /** How many flooding hosts are remembered, and how many floods there were in all. */
  usage(): Usage {
    const { size: used } = this.#hosts;
    return { name: 'floods', unit: 'items', used, limit: hostsMax, overflows: this.#closed };
  }

  #floodsOf(address: string): number {
    const host = this.#hosts.get(address);
    return host && this.#clock.monotonicMillis() - host.lastAt < periodMillis ? host.floods : 0;
  }

  #flooded(address: string): void {
    const floods = this.#floodsOf(address) + 1;
    this.#closed += 1;
    this.#hosts.delete(address);
    this.#hosts.set(address, { floods, lastAt: this.#clock.monotonicMillis() });
    if (this.#hosts.size > hostsMax) this.#hosts.delete(this.#hosts.keys().next().value ?? '');
  }
}
