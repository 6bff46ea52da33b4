/**
 * The search for a server. It dials the targets one after the other, but does not give up an
 * attempt because it takes long: the server may be busy with thousands of other clients, and a new
 * attempt would go to the end of its queue. The next target is dialled in addition. The first
 * server that answers is used, and all other attempts end.
 *
 * The invariant: there is at most one attempt for each address.
 */

import { afterEvents, type Clock, type Timer } from '../../base/clock.js';
import { hasCode, QuorateError } from '../../base/errors.js';
import type { Rng } from '../../base/rng.js';
import type { ClientSettings } from '../options.js';
import { withJitter } from './routing.js';

/** The pauses between dials are this many times longer once the client's cluster seems to be gone:
 * five seconds at most. Servers of another cluster have clients of their own to accept. */
const lostSlowness = 5;

/** A cluster counts as gone after this share of a request's time limit: the search begins a moment
 * after the request, and its reason must be known when the request fails. */
const lostShare = 0.9;

/** If a server does not accept the connection, the next one is dialled after this, milliseconds. */
const acceptMillis = 500;

/** `dialTimeoutMillis`: if a server accepts the connection but does not answer, the next one is
 * dialled after this. */
type SearchSettings = Pick<ClientSettings, 'dialTimeoutMillis' | 'timeoutMillis'>;

/** What a search works with. */
export interface SearchDeps {
  readonly clock: Clock;
  readonly targets: Targets;
  /** Connects to a server, begins to use it and ends the search. Rejects if that fails.
   * @param accepted as in `ClientDialer.dial` */
  reach(address: string, signal: AbortSignal, accepted: () => void): Promise<void>;
  /** Called with what went wrong. After a timeout the server may still answer. */
  failed(address: string, error: unknown): void;
  /** Every given server has failed, and this one has rejected the client's secret or
   * certificate. */
  rejected?(error: QuorateError): void;
  isNeeded(): boolean;
  /** Whether this address leads to a slow server that the client still uses. It is left out. */
  isInUse(address: string): boolean;
}

export class Search {
  readonly #settings: SearchSettings;
  readonly #deps: SearchDeps;
  /** Attempts in progress, by address. */
  readonly #dials = new Map<string, AbortController>();
  /** Waits before the next target is dialled, because all have failed. */
  #pause: Timer | null = null;
  /** Waits for the last target; then the next one is dialled in addition. */
  #waitLimit: Timer | null = null;

  /** Since when the search is without success; null: a server is in use, or none is needed. */
  #sinceMillis: number | null = null;
  /** Servers named by the program whose last answer, in this search, was from another cluster. */
  readonly #wrongClusterErrors = new Map<string, QuorateError>();
  /** The servers that have failed in this search, and the error of one that rejected the client. */
  readonly #failures = new Set<string>();
  #rejection: QuorateError | null = null;

  constructor(settings: SearchSettings, deps: SearchDeps) {
    this.#settings = settings;
    this.#deps = deps;
  }

  /** The error that shows that the client's cluster is gone, or null. It counts as gone if none of
   * its servers was found for as long as a request may take, and a server that the program named is
   * in another cluster. If a cluster is only down, the client waits for it. */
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
      // If another target was dialled meanwhile, the search waits for that one.
      if (this.#waitLimit !== waitLimit) return;
      waitLimit.cancel();
      // The more servers do not answer, the more likely all are busy.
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

  /** One rejection is not final: while a secret is changed, other servers may still accept it. */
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

  /** Waits for this target, then dials the next one in addition. */
  #waitFor(address: string, millis: number): Timer {
    const waitLimit = afterEvents(this.#deps.clock, millis, () => {
      // Its WRONG_CLUSTER error stays, if it had one: a busy server does not change its cluster.
      this.#deps.failed(address, new Error(`no answer within ${millis} ms`));
      this.#goOn();
    });
    this.#waitLimit = waitLimit;
    return waitLimit;
  }
}

const pauseMillisFirst = 50;
const pauseMillisMax = 1000;
/** After a round in which a server was full: it does a handshake with each client that asks. */
const fullPauseMillisFirst = 2000;
const fullPauseMillisMax = 30_000;
/** Maximum number of learned addresses. Seven members with several interfaces each have fewer. */
const learnedMax = 64;
/** An address that has led to another cluster is tried in one of so many rounds. */
const foreignRounds = 5;

/** The addresses to try, in rounds. Invariant: a client that has to leave one server after the
 * other tries every address, whatever else these servers have answered (docs/adr/0024). */
export class Targets {
  /** The addresses that the program named. */
  readonly given: readonly string[];
  readonly #inOrder: boolean;
  readonly #rng: Rng;
  #learned: string[] = [];
  /** The configuration that contained them. */
  #learnedIndex = 0;
  #recommended: string[] = [];
  #avoided: ReadonlySet<string> = new Set();
  readonly #foreign = new Set<string>();
  readonly #triedThisRound = new Set<string>();
  /** Servers that the client had to leave. A success does not clear this, because a server that is
   * cut off still answers watches and stale reads. */
  readonly #left = new Set<string>();
  #failedRounds = 0;
  /** A server of this round was full. */
  #isFull = false;
  #fullRounds = 0;

  /** @param inOrder whether to try the addresses of each kind in the given order */
  constructor(given: readonly string[], inOrder: boolean, rng: Rng) {
    this.given = [...new Set(given)];
    this.#inOrder = inOrder;
    this.#rng = rng;
  }

  /** The next address to dial, and how long to wait before. It counts as tried. */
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

  /** Addresses of a server to ask next. Those already tried wait for the next round: two servers
   * that each name the other as leader must not make the client spin. */
  recommend(addresses: readonly string[]): void {
    this.#recommended = addresses.slice(0, learnedMax);
  }

  /** Addresses of the members of a configuration. They replace those learned before, except those
   * of a later configuration: a server that joins, or was away, may name former members. */
  learn(addresses: readonly string[], configurationIndex: number): void {
    this.#foreign.clear();
    if (addresses.length === 0 || configurationIndex < this.#learnedIndex) return;
    this.#learned = [...new Set(addresses)].slice(0, learnedMax);
    this.#learnedIndex = configurationIndex;
  }

  /** Addresses to try only after all others: those of drained servers. */
  avoid(addresses: readonly string[]): void {
    this.#avoided = new Set(addresses);
  }

  /** The client uses another cluster, whose configurations have numbers of their own. */
  moved(): void {
    this.#learnedIndex = 0;
  }

  /** A learned address leads to another cluster: it is left out for some rounds, or until a
   * server names the members again. Its member may return, and be the only one that is left. */
  foreign(address: string): void {
    this.#foreign.add(address);
  }

  /** The server in use accepts no more clients. */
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

  /** The client had to leave this server: it is dialled again only after all others. */
  left(address: string): void {
    this.#left.add(address);
  }

  /** Another server has just had an answer from this one: it may be dialled again at once. */
  recovered(addresses: readonly string[]): void {
    for (const address of addresses) {
      this.#left.delete(address);
      this.#triedThisRound.delete(address);
    }
  }

  /** The client has used one server for long: those that it left before may have recovered. */
  stayed(): void {
    this.#left.clear();
  }

  /** Whether this address was tried since the last success. */
  isTried(address: string): boolean {
    return this.#triedThisRound.has(address);
  }

  /** The addresses to try next: all untried ones of the first kind that has any. Never empty at the
   * beginning of a round, because a program names at least one. */
  #untried(): readonly string[] {
    const isDue = (address: string): boolean =>
      !this.isTried(address) && !this.#left.has(address) && !this.#foreign.has(address);
    const kinds = [this.#recommended, this.given, this.#learned].map((list) => list.filter(isDue));
    const preferred = kinds.map((list) => list.filter((address) => !this.#avoided.has(address)));
    return [...preferred, ...kinds].find(({ length }) => length > 0) ?? [];
  }

  /** At least half of a limit that doubles from 50 ms to 1 s; after a full server, to 30 s. */
  #pause(): number {
    if (this.#isFull) {
      this.#isFull = false;
      const full = Math.min(fullPauseMillisFirst * 2 ** this.#fullRounds, fullPauseMillisMax);
      this.#fullRounds = Math.min(this.#fullRounds + 1, 16);
      return withJitter(full, this.#rng);
    }
    const exponent = Math.min(this.#failedRounds - 1, 16);
    const full = Math.min(pauseMillisFirst * 2 ** exponent, pauseMillisMax);
    return withJitter(full, this.#rng);
  }
}
