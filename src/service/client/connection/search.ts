/**
 * The search for a server. It dials the targets one after the other, but does not give up an
 * attempt because it takes long: the server may be busy with thousands of other clients, and a new
 * attempt would go to the end of its queue. The next target is dialled in addition. The first
 * server that answers is used, and all other attempts end.
 *
 * The invariant: there is at most one attempt for each address.
 */

import { afterEvents, type Clock, type Timer } from '../../../core/base/clock.ts';
import { hostOf, isNumericHost } from '../../../core/base/encoding/addresses.ts';
import { hasCode, QuorateError } from '../../../core/base/errors.ts';
import type { ClientDialer } from '../../../core/transport/transport.ts';
import type { ClientSettings } from '../options.ts';
import type { Targets } from './targets.ts';

/**
 * The pauses between dials are this many times longer once the client's cluster seems to be gone,
 * or to have no leader: five seconds at most. That spares the servers of the other cluster, which
 * have their own clients to accept, and servers that must hold an election.
 */
const patientSlowness = 5;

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
  /** The numeric addresses that a name stands for. @default each name leads to one server */
  readonly resolve?: ClientDialer['resolve'];
  /** Called when a dial has failed or is late. A late server may still answer. */
  failed(address: string, error: unknown): void;
  /** Called when every given server has failed, and one has rejected the secret or certificate. */
  rejected?(error: QuorateError): void;
  isNeeded(): boolean;
  /** Whether this address leads to the server that the client still uses, and is not dialled. */
  isInUse(address: string): boolean;
  /** Whether the search may last as long as an outage. @default false */
  isPatient?(): boolean;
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
    const slowness = this.lostCluster !== null || this.#deps.isPatient?.() ? patientSlowness : 1;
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
      const { resolve, targets } = this.#deps;
      if (resolve !== undefined && !isNumericHost(hostOf(address))) {
        targets.resolved(address, await resolve(address, dial.signal));
        if (dial.signal.aborted) return;
      }
      if (!targets.isOfSeveral(address))
        return await this.#deps.reach(address, dial.signal, accepted);
    } catch (error) {
      if (dial.signal.aborted) return;
      this.#failed(address, error);
    }
    this.#dials.delete(address);
    if (this.#pause === null) this.#goOn();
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
