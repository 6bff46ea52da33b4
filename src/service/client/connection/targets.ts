/**
 * The addresses that a client dials, and their order: those that its program has named, those that
 * such a name stands for, and those that servers have told. search.ts does the dials.
 */

import { Backoff, withJitter } from '../../../core/base/backoff.ts';
import { hostOf } from '../../../core/base/encoding/addresses.ts';
import type { Rng } from '../../../core/base/rng.ts';

/** The pauses after rounds of dials that have all failed, milliseconds. */
const roundBackoff = new Backoff(50, 1000);
/**
 * The pauses after rounds of dials in which a server had too many clients. The pauses are long,
 * because that server must do a TLS handshake for each client that it rejects.
 */
const fullBackoff = new Backoff(2000, 30_000);
/** Maximum number of learned addresses. Seven members with several interfaces each have fewer. */
const learnedMax = 64;
/** An address that has led to another cluster is tried again only once in this many rounds. */
const foreignRounds = 5;

/**
 * The server addresses that a client dials. In one round, each address is tried once. Invariant: a
 * client that has to leave one server after the other tries every address, whatever else these
 * servers have answered (docs/adr/0024).
 */
export class Targets {
  /** The addresses that the program named. Each has the addresses of its servers, if it is a name
   * that stands for several. */
  readonly #named: Map<string, readonly string[]>;
  readonly #inOrder: boolean;
  readonly #rng: Rng;
  #learned: string[] = [];
  /** The log index of the membership configuration from which the addresses in `#learned` come. */
  #learnedIndex = 0;
  #recommended: string[] = [];
  #avoided: ReadonlySet<string> = new Set();
  readonly #foreign = new Set<string>();
  readonly #triedThisRound = new Set<string>();
  /**
   * Servers that the client had to leave. A success does not clear this set, because a server that
   * is cut off still answers watches and stale reads.
   */
  readonly #left = new Set<string>();
  #failedRounds = 0;
  /**
   * True if a server has refused this client in the current round, because it has too many clients.
   */
  #isFull = false;
  #fullRounds = 0;

  /** @param inOrder whether to try the addresses of each list in its order, and not at random */
  constructor(given: readonly string[], inOrder: boolean, rng: Rng) {
    this.#named = new Map(given.map((address) => [address, []]));
    this.#inOrder = inOrder;
    this.#rng = rng;
  }

  /** The addresses of the servers that the program named. */
  get given(): readonly string[] {
    const all = [...this.#named].flatMap(([named, several]) => (several[0] ? several : named));
    return [...new Set(all)];
  }

  /** Notes what a name stands for now. A name with one address of each IP version is one server,
   * and its socket chooses between the two. */
  resolved(name: string, addresses: readonly string[]): void {
    if (!this.#named.has(name)) return;
    const distinct = [...new Set(addresses)];
    const versions = new Set(distinct.map((address) => hostOf(address).includes(':')));
    this.#named.set(name, distinct.length > versions.size ? distinct.slice(0, learnedMax) : []);
  }

  /** Whether this is a name that stands for several servers. Such a name is looked up in each
   * round, but only its addresses are dialled. */
  isOfSeveral(address: string): boolean {
    return (this.#named.get(address)?.length ?? 0) > 0;
  }

  /**
   * The next address to dial, and how long to wait before. The address then counts as tried in this
   * round.
   */
  next(): { readonly address: string; readonly delayMillis: number } {
    let delayMillis = 0;
    if (this.#untried().length === 0) this.#left.clear();
    let choice = this.#untried();
    if (choice.length === 0) {
      this.#triedThisRound.clear();
      this.#failedRounds += 1;
      if (this.#failedRounds % foreignRounds === 0) this.#foreign.clear();
      choice = this.#untried();
      delayMillis = this.#pause();
    }
    const position = this.#inOrder ? 0 : this.#rng.below(choice.length);
    const address = choice[position] as string;
    this.#triedThisRound.add(address);
    return { address, delayMillis };
  }

  /**
   * Sets the addresses to dial first, such as the leader's. Addresses that were already tried wait
   * for the next round: two servers that each name the other as leader must not make the client
   * spin.
   */
  recommend(addresses: readonly string[]): void {
    this.#recommended = addresses.slice(0, learnedMax);
  }

  /**
   * Replaces the learned addresses by those of the members of a configuration. An older
   * configuration than the last is ignored: a server that joins, or was away, may name former
   * members.
   */
  learn(addresses: readonly string[], configurationIndex: number): void {
    this.#foreign.clear();
    if (addresses.length === 0 || configurationIndex < this.#learnedIndex) return;
    this.#learned = [...new Set(addresses)].slice(0, learnedMax);
    this.#learnedIndex = configurationIndex;
  }

  /** Sets the addresses to try only after all others. They belong to drained servers. */
  avoid(addresses: readonly string[]): void {
    this.#avoided = new Set(addresses);
  }

  /**
   * Called when the client has moved to another cluster, whose configuration indexes start anew.
   */
  moved(): void {
    this.#learnedIndex = 0;
  }

  /**
   * Notes that a learned address leads to another cluster. The address is left out for some rounds,
   * or until a server names the members again. It is not dropped: its member may return, and be the
   * only one that is left.
   */
  foreign(address: string): void {
    this.#foreign.add(address);
  }

  /** Notes that the server in use accepts no more clients, which lengthens the next pause. */
  full(): void {
    this.#isFull = true;
  }

  /** The server in use has served a request: the next search starts a new round with the others. */
  succeeded(current: string): void {
    this.#failedRounds = 0;
    this.#isFull = false;
    this.#fullRounds = 0;
    this.#triedThisRound.clear();
    this.#triedThisRound.add(current);
  }

  /**
   * Notes that the client had to leave this server, which is dialled again only after all others.
   */
  left(address: string): void {
    this.#left.add(address);
  }

  /**
   * Lets a server be dialled again at once, because another server has just had an answer from it.
   */
  recovered(addresses: readonly string[]): void {
    for (const address of addresses) {
      this.#left.delete(address);
      this.#triedThisRound.delete(address);
    }
  }

  /**
   * Forgets which servers the client had to leave. Called after a long stay at one server, because
   * the others may have recovered.
   */
  stayed(): void {
    this.#left.clear();
  }

  /** Whether this address was tried since the last success. */
  isTried(address: string): boolean {
    return this.#triedThisRound.has(address);
  }

  /**
   * The untried addresses of the first list that has any: recommended, given, or learned; drained
   * servers come last. Never empty at the start of a round, because a program names at least one.
   */
  #untried(): readonly string[] {
    const isDue = (address: string): boolean =>
      !this.isTried(address) && !this.#left.has(address) && !this.#foreign.has(address);
    const given = [...this.#named].flatMap(([named, several]) => [named, ...several]);
    const kinds = [this.#recommended, given, this.#learned].map((list) => list.filter(isDue));
    const preferred = kinds.map((list) => list.filter((address) => !this.#avoided.has(address)));
    return [...preferred, ...kinds].find(({ length }) => length > 0) ?? [];
  }

  /** The pause between two rounds, milliseconds. */
  #pause(): number {
    if (!this.#isFull) return withJitter(roundBackoff.after(this.#failedRounds), this.#rng);
    this.#isFull = false;
    this.#fullRounds += 1;
    return withJitter(fullBackoff.after(this.#fullRounds), this.#rng);
  }
}
