/**
 * The leases of a client. It keeps some for a time and revokes them, never renews others, and
 * sometimes dies while it has leases. If locks are enabled, it uses one, too.
 */

import { Rng } from '../../../src/core/base/rng.ts';
import type { Lease } from '../../../src/service/client/calls/lease.ts';
import type { WorkloadKnobs } from '../swarm.ts';
import { LockWork, type LockWorkParts } from './lock-work.ts';

/** Maximum number of leases of one client. */
const heldMax = 3;

/** Dependencies of the work. */
export type LeaseWorkParts = LockWorkParts;

/** The leases of a client. */
export class LeaseWork {
  readonly #isOn: boolean;
  readonly #rng: Rng;
  readonly #parts: LeaseWorkParts;
  readonly #held = new Set<Lease>();
  readonly #locks: LockWork | null;
  #isResting = false;

  constructor(knobs: WorkloadKnobs, rng: Rng, parts: LeaseWorkParts) {
    this.#isOn = knobs.hasLeases;
    this.#rng = rng;
    this.#parts = parts;
    this.#locks = knobs.hasLocks ? new LockWork(new Rng(rng.uint32()), parts) : null;
  }

  /** Starts a random operation, or none. */
  ask(): void {
    this.#locks?.ask();
    if (!this.#isOn || this.#rng.below(6) > 0) return;
    const { client, calls } = this.#parts;
    const ttlMillis = this.#rng.between(500, 6000);
    const kind = this.#rng.below(5);
    if (kind === 0) calls.when(client.grantLease({ ttlMillis }), () => {});
    else if (kind < 3 && this.#held.size < heldMax) {
      calls.when(client.lease({ ttlMillis }), (lease) => this.#hold(lease));
    } else {
      const [first] = this.#held;
      if (first !== undefined) this.#giveBack(first);
    }
  }

  /** Leases that the client considers valid. */
  get held(): readonly number[] {
    return [...this.#held].map(({ id }) => id);
  }

  /** How long the client still considers a lease valid, milliseconds. */
  believedMillis(lease: number): number {
    for (const one of this.#held) if (one.id === lease) return one.remainingMillis;
    return 0;
  }

  /** Revokes all leases and takes no more. */
  rest(): void {
    this.#isResting = true;
    this.#locks?.rest();
    for (const lease of this.#held) this.#giveBack(lease);
  }

  /** Drops all leases without revoking them. */
  die(): void {
    this.#locks?.die();
    this.#held.clear();
  }

  #hold(lease: Lease): void {
    this.#held.add(lease);
    lease.signal.addEventListener('abort', () => this.#held.delete(lease));
    if (this.#isResting) this.#giveBack(lease);
  }

  #giveBack(lease: Lease): void {
    this.#held.delete(lease);
    this.#parts.calls.when(lease.revoke(), () => {});
  }
}
