/**
 * Samples the round-trip times to the other members for the metrics, a few times a minute. Also
 * sums up the bytes of connections, which their sockets count anyway.
 */

import type { Socket } from 'node:net';
import type { Clock, Timer } from '../../base/clock.js';
import { Histogram } from '../../base/metrics/meters.js';
import type { ReplicaDetails } from '../../replica/api.js';

/** The time between two samples of the round-trip times, milliseconds. */
const sampleMillis = 5000;

export class Sampler {
  readonly #clock: Clock;
  readonly #details: () => ReplicaDetails;
  #roundTrips = new Map<string, Histogram>();
  readonly #sockets = new Set<Socket>();
  readonly #closed = { received: 0, sent: 0 };
  #timer: Timer | null = null;

  constructor(clock: Clock, details: () => ReplicaDetails) {
    this.#clock = clock;
    this.#details = details;
  }

  /** The sampled round-trip times to each other member, by the name of the member. */
  get roundTrips(): ReadonlyMap<string, Histogram> {
    return this.#roundTrips;
  }

  /** The bytes of all sockets that were given to `count`. */
  get traffic(): { readonly received: number; readonly sent: number } {
    let { received, sent } = this.#closed;
    for (const { bytesRead, bytesWritten } of this.#sockets) {
      received += bytesRead;
      sent += bytesWritten;
    }
    return { received, sent };
  }

  count(socket: Socket): void {
    this.#sockets.add(socket);
    socket.once('close', () => {
      this.#sockets.delete(socket);
      this.#closed.received += socket.bytesRead;
      this.#closed.sent += socket.bytesWritten;
    });
  }

  /** Starts to take samples periodically. No effect if sampling has started already. */
  start(): void {
    this.#timer ??= this.#clock.after(sampleMillis, () => {
      this.#timer = null;
      this.#sample();
      this.start();
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #sample(): void {
    const before = this.#roundTrips;
    this.#roundTrips = new Map();
    for (const { name, roundTripMillis } of this.#details().peers) {
      const times = before.get(name) ?? new Histogram();
      if (roundTripMillis !== null) times.add(roundTripMillis);
      this.#roundTrips.set(name, times);
    }
  }
}
