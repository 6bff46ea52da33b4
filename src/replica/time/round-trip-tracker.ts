/**
 * Reports to the core how far away the voters are. Its time limits follow the round trip to the
 * most distant voter that has a link to this server (raft/timeouts.ts).
 */

import type { PeerId, Transport } from '../../network/transport.js';
import type { Configuration } from '../../raft/types.js';
import type { PartDeps } from '../part-deps.js';

export interface RoundTripTrackerDeps extends PartDeps<'driver'> {
  readonly transport: Pick<Transport, 'self' | 'roundTripMillis'>;
}

export class RoundTripTracker {
  readonly #tickMillis: number;
  readonly #deps: RoundTripTrackerDeps;
  #voters: readonly PeerId[] = [];
  #ticks = 0;

  constructor(tickMillis: number, deps: RoundTripTrackerDeps) {
    this.#tickMillis = tickMillis;
    this.#deps = deps;
  }

  configured({ members, voters, votersOutgoing }: Configuration): void {
    this.#voters = members
      .filter(({ id }) => voters.includes(id) || votersOutgoing.includes(id))
      .map(({ peerId }) => peerId)
      .filter((peer) => peer !== this.#deps.transport.self);
  }

  /** Once a tick. */
  ticked(): void {
    const { driver, transport } = this.#deps;
    let millis = 0;
    for (const peer of this.#voters) millis = Math.max(millis, transport.roundTripMillis(peer));
    const ticks = Math.floor(millis / this.#tickMillis);
    if (ticks === this.#ticks) return;
    this.#ticks = ticks;
    driver.input({ type: 'roundTrip', ticks });
  }
}
