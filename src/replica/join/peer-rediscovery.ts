/**
 * Looks for the cluster while a member has no leader. It dials the addresses it was started with
 * (PEERS) and all that it remembers. Servers that answer send their handshake, which contains
 * addresses. So the members find one another even if all addresses have changed, and a new member
 * finds members that its log does not name yet.
 *
 * It makes no server a member. It only opens links, on which the rules of the log apply.
 */

import type { Clock } from '../../base/clock.js';
import { QuorateError } from '../../base/errors.js';
import type { Log } from '../../base/log.js';
import type { Transport } from '../../network/transport.js';
import type { Peers } from '../peers.js';

/** How long the leader must be unknown before the search begins, milliseconds. An election alone is
 * no reason to search. */
const waitLimitMillis = 1500;

/** The pause between two dials, milliseconds. */
const pauseMillis = 250;

/** How long one address may take, milliseconds. */
const probeMillisMax = 2000;

export interface PeerRediscoveryDeps {
  readonly transport: Transport;
  readonly peers: Peers;
  readonly clock: Clock;
  readonly log: Log;
  /** A server with this server's own key answers there. */
  readonly ownKeyAt: (address: string) => void;
}

/** The search of one member. */
export class PeerRediscovery {
  readonly #seeds: readonly string[];
  readonly #deps: PeerRediscoveryDeps;
  #leaderlessSince: number | null = null;
  #askedAt = Number.NEGATIVE_INFINITY;
  #next = 0;
  /** Addresses to dial once, all at the same time, with or without a leader: first the seeds, later
   * others where members may be. So an operator soon learns of a server in another cluster, or of
   * one that runs on a copy of this server's directory. */
  readonly #unasked: string[];
  /** The number of dials in progress. */
  #asking = 0;
  #isReported = false;
  #isStopped = false;

  /** @param seeds addresses given by the operator, `host:port`. */
  constructor(seeds: readonly string[], deps: PeerRediscoveryDeps) {
    this.#seeds = seeds;
    this.#unasked = [...seeds];
    this.#deps = deps;
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Dials an address once, soon, with or without a leader. */
  askOnce(address: string): void {
    if (!this.#unasked.includes(address)) this.#unasked.push(address);
  }

  /** Once a tick. */
  ticked(hasLeader: boolean): void {
    const now = this.#deps.clock.monotonicMillis();
    if (this.#asking > 0 || this.#isStopped || now - this.#askedAt < pauseMillis) return;
    const own = new Set(this.#deps.transport.addresses());
    for (const address of this.#unasked.splice(0)) if (!own.has(address)) this.#ask(address, now);
    if (hasLeader) {
      this.#leaderlessSince = null;
      this.#isReported = false;
      return;
    }
    this.#leaderlessSince ??= now;
    if (now - this.#leaderlessSince >= waitLimitMillis) this.#askNext(now);
  }

  #askNext(now: number): void {
    const { peers, log } = this.#deps;
    const addresses = [...new Set([...this.#seeds, ...peers.unlinkedAddresses()])];
    const address = addresses[this.#next % Math.max(1, addresses.length)];
    if (address === undefined) return;
    this.#next += 1;
    if (!this.#isReported) log.info({ addresses }, 'no leader; looking for the other members');
    this.#isReported = true;
    this.#ask(address, now);
  }

  #ask(address: string, now: number): void {
    const { transport, clock } = this.#deps;
    this.#askedAt = now;
    this.#asking += 1;
    const giveUp = new AbortController();
    const timer = clock.after(probeMillisMax, () => giveUp.abort());
    const ended = (): void => {
      timer.cancel();
      this.#asking -= 1;
    };
    // A peer that answered has completed the handshake, which is all that is needed. Others are
    // dialled again.
    transport.probe(address, giveUp.signal).then(ended, (error: unknown) => {
      ended();
      if (isOwnKey(error)) this.#deps.ownKeyAt(address);
    });
  }
}

/** Whether a probe failed because a server with this server's own key answered. */
export function isOwnKey(error: unknown): boolean {
  return error instanceof QuorateError && error.code === 'BAD_REQUEST';
}
