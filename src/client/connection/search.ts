/**
 * The search for a server. It dials the targets one after the other, but does not give up an
 * attempt because it takes long: the server may be busy with thousands of other clients, and a new
 * attempt would go to the end of its queue. The next target is dialled in addition. The first
 * server that answers is used, and all other attempts end.
 *
 * The invariant: there is at most one attempt for each address.
 */

import { Backoff, withJitter } from '../../base/backoff.ts';
import { afterEvents, type Clock, type Timer } from '../../base/clock.ts';
import { hasCode, QuorateError } from '../../base/errors.ts';
import type { Rng } from '../../base/rng.ts';
import type { ClientSettings } from '../options.ts';

/**
 * The pauses between dials are this many times longer once the client's cluster seems to be gone:
 * five seconds at most. That spares the servers of the other cluster, which have their own clients
 * to accept.
 */
const lostSlowness = 5;

/** A cluster counts as gone after this share of a request's time limit: the search begins a moment
 * after the request, and its reason must be known when the request fails. */
const lostShare = 0.9;

/** If a server does not accept the connection, the next one is dialled after this, milliseconds. */
const acceptMillis = 500;

/**
 * The settings of a search. If a server accepts the connection but does not answer, the next server
 * is dialled after `dialTimeoutMillis`.
 */
type SearchSettings = Pick<ClientSettings, 'dialTimeoutMillis' | 'timeoutMillis'>;

/** What a search works with. */
export interface SearchDeps {
  readonly clock: Clock;
  readonly targets: Targets;
  /**
   * Connects to a server, begins to use it and ends the search. Rejects if the server cannot be
   * used.
   * @param accepted called when the server has accepted the TCP connection
   */
  reach(address: string, signal: AbortSignal, accepted: () => void): Promise<void>;
  /** Called when a dial has failed or is late. A late server may still answer. */
  failed(address: string, error: unknown): void;
  /** Called when every given server has failed, and one has rejected the secret or certificate. */
  rejected?(error: QuorateError): void;
  isNeeded(): boolean;
  /**
   * Whether this address leads to the stalled server that the client still uses, and is not
   * dialled.
   */
  isInUse(address: string): boolean;
}

export class Search {
  readonly #settings: SearchSettings;
  readonly #deps: SearchDeps;
  /** Attempts in progress, by address. */
  readonly #dials = new Map<string, AbortController>();
  /** The timer of the pause before the next round of dials, after all addresses have failed. */
  #pause: Timer | null = null;
  /**
   * The timer that gives the latest dial time to succeed, before the next address is dialled too.
   */
  #waitLimit: Timer | null = null;

  /** When the search began, monotonic milliseconds; null: a server is in use, or none is needed. */
  #sinceMillis: number | null = null;
  /**
   * The WRONG_CLUSTER errors of the servers that the program named, by address, from their last
   * answers in this search.
   */
  readonly #wrongClusterErrors = new Map<string, QuorateError>();
  /**
   * The addresses that have failed in this search. `#rejection` is the last UNAUTHENTICATED error.
   */
  readonly #failures = new Set<string>();
  #rejection: QuorateError | null = null;

  constructor(settings: SearchSettings, deps: SearchDeps) {
    this.#settings = settings;
    this.#deps = deps;
  }

  /**
   * The error that shows that the client's cluster is gone, or null. The cluster counts as gone if
   * none of its servers was found for as long as a request may take, and a server that the program
   * named is in another cluster. If a cluster is only down, the client waits for it.
   */
  get lostCluster(): QuorateError | null {
    const [wrongCluster = null] = this.#wrongClusterErrors.values();
    if (wrongCluster === null || this.#sinceMillis === null) return null;
    const searchedMillis = this.#deps.clock.monotonicMillis() - this.#sinceMillis;
    return searchedMillis < lostShare * this.#settings.timeoutMillis ? null : wrongCluster;
  }

  /** Starts the search, unless it is in progress. */
  begin(): void {
    this.#sinceMillis ??= this.#deps.clock.monotonicMillis();
    if (this.#pause === null && this.#waitLimit === null) this.#next();
  }

  /** Ends the search and all attempts. */
  end(): void {
    this.#stop();
    for (const dial of this.#dials.values()) dial.abort();
    this.#dials.clear();
  }

  /** Dials no more servers. Attempts in progress may still succeed. */
  #stop(): void {
    this.#stopWaiting();
    this.#sinceMillis = null;
    this.#wrongClusterErrors.clear();
    this.#failures.clear();
    this.#rejection = null;
  }

  #stopWaiting(): void {
    this.#pause?.cancel();
    this.#pause = null;
    this.#waitLimit?.cancel();
    this.#waitLimit = null;
  }

  #next(): void {
    this.#stopWaiting();
    const { address, delayMillis } = this.#deps.targets.next();
    if (delayMillis === 0) {
      void this.#dial(address);
      return;
    }
    const slowness = this.lostCluster === null ? 1 : lostSlowness;
    this.#pause = this.#deps.clock.after(delayMillis * slowness, () => {
      this.#pause = null;
      void this.#dial(address);
    });
  }

  async #dial(address: string): Promise<void> {
    if (this.#dials.has(address) || this.#deps.isInUse(address)) {
      this.#next();
      return;
    }
    const dial = new AbortController();
    this.#dials.set(address, dial);
    const waitLimit = this.#waitFor(address, acceptMillis);
    const accepted = (): void => {
      // If another address was dialled meanwhile, the timer belongs to that dial and must stay.
      if (this.#waitLimit !== waitLimit) return;
      waitLimit.cancel();
      // The limit grows with the number of pending dials: if several servers do not answer,
      // probably all are busy, and more dials would not help.
      this.#waitFor(address, this.#settings.dialTimeoutMillis * this.#dials.size);
    };
    try {
      await this.#deps.reach(address, dial.signal, accepted);
    } catch (error) {
      if (dial.signal.aborted) return;
      this.#dials.delete(address);
      this.#failed(address, error);
      if (this.#pause === null) this.#goOn();
    }
  }

  #failed(address: string, error: unknown): void {
    const { targets, failed } = this.#deps;
    failed(address, error);
    this.#checkRejection(address, error);
    this.#wrongClusterErrors.delete(address);
    if (!(error instanceof QuorateError) || error.code !== 'WRONG_CLUSTER') return;
    if (targets.given.includes(address)) this.#wrongClusterErrors.set(address, error);
    else targets.foreign(address);
  }

  /**
   * Reports a rejected secret or certificate once all given servers have failed. One rejection is
   * not final: while a secret is being changed, other servers may still accept the old one.
   */
  #checkRejection(address: string, error: unknown): void {
    this.#failures.add(address);
    if (hasCode(error, 'UNAUTHENTICATED')) this.#rejection = error;
    const haveAllFailed = this.#deps.targets.given.every((given) => this.#failures.has(given));
    if (haveAllFailed && this.#rejection !== null) this.#deps.rejected?.(this.#rejection);
  }

  #goOn(): void {
    if (this.#deps.isNeeded()) this.#next();
    else this.#stop();
  }

  /** Gives the dial of this address `millis` to succeed, and then dials the next address too. */
  #waitFor(address: string, millis: number): Timer {
    const waitLimit = afterEvents(this.#deps.clock, millis, () => {
      // An earlier WRONG_CLUSTER error of this address is kept: a busy server does not change its
      // cluster.
      this.#deps.failed(address, new Error(`no answer within ${millis} ms`));
      this.#goOn();
    });
    this.#waitLimit = waitLimit;
    return waitLimit;
  }
}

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
  /** The addresses that the program named. */
  readonly given: readonly string[];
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
    this.given = [...new Set(given)];
    this.#inOrder = inOrder;
    this.#rng = rng;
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
    const kinds = [this.#recommended, this.given, this.#learned].map((list) => list.filter(isDue));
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
