/**
 * A host name among the peers of a server, with the addresses that it stood for last. Kubernetes
 * and Swarm give one name the addresses of all servers, and add each when its container starts.
 *
 * Invariants: a name is not looked up twice at the same time. A failed lookup keeps the addresses.
 */

import type { Clock } from '../../base/clock.ts';

/** The pause between two lookups, milliseconds. It is that between two dials of an address, so a
 * server is found as soon by its name as by its address. */
const pauseMillis = 500;

/** How long decisions wait for the first lookup, milliseconds: as long as for a dial. */
const firstAnswerMillisMax = 3000;

export interface ResolvedNameDeps {
  readonly clock: Pick<Clock, 'monotonicMillis'>;
  /** The numeric addresses that `host:port` stands for. Rejects with one line if there are none. */
  readonly resolve: (address: string) => Promise<readonly string[]>;
}

/** Looks one name up, again and again. */
export class ResolvedName {
  readonly named: string;
  addresses: readonly string[] = [];
  readonly #addressesMax: number;
  readonly #deps: ResolvedNameDeps;
  #failure: string | null = null;
  /** When the pending lookup began, monotonic milliseconds; null: none is pending. */
  #askedAtMillis: number | null = null;
  #notBeforeMillis = Number.NEGATIVE_INFINITY;

  constructor(named: string, addressesMax: number, deps: ResolvedNameDeps) {
    this.named = named;
    this.#addressesMax = addressesMax;
    this.#deps = deps;
  }

  /** Why the name has no address; null: it has some, or the first lookup may still answer. */
  get problem(): string | null {
    if (this.addresses.length > 0) return null;
    const nowMillis = this.#deps.clock.monotonicMillis();
    const isLate = nowMillis - (this.#askedAtMillis ?? nowMillis) >= firstAnswerMillisMax;
    return this.#failure ?? (isLate ? 'the lookup of the name gets no answer' : null);
  }

  /** Looks the name up, if its pause is over. @param changed called if its addresses differ */
  async refresh(changed: () => void): Promise<void> {
    const { clock, resolve } = this.#deps;
    if (this.#askedAtMillis !== null || clock.monotonicMillis() < this.#notBeforeMillis) return;
    this.#askedAtMillis = clock.monotonicMillis();
    const answer = await resolve(this.named).catch((error: Error) => error);
    this.#askedAtMillis = null;
    this.#notBeforeMillis = clock.monotonicMillis() + pauseMillis;
    if (answer instanceof Error) {
      this.#failure = answer.message;
      return;
    }
    const before = this.addresses;
    // DNS rotates its answers. Sorted, all servers keep the same part of a long list.
    this.addresses = answer.toSorted().slice(0, this.#addressesMax);
    if (this.addresses.join() !== before.join()) changed();
  }
}
