/**
 * Looks for the secret of a server that is in no cluster, and was given none. It collects the
 * greetings of the servers in PEERS, or without PEERS of those that mDNS finds, and carries out
 * what neighbours.ts decides. secret-request.ts speaks to the operator.
 *
 * Invariant: a cluster that has greeted is never forgotten, so a cluster that restarts is no reason
 * to create a second one.
 */

import type { Clock, Timer } from '../../base/clock.ts';
import { invalidInput } from '../../base/errors.ts';
import { createInsteadAdvice, listenMillis } from '../../cluster/discovery/cluster-discovery.ts';
import type { Seeds } from '../../cluster/discovery/seeds.ts';
import { type Greeting, greetAll, type Neighbour } from '../../transport/network/greeting.ts';
import {
  type KeptSecret,
  keepSecret,
  keptSecrets,
  withKey,
} from '../../transport/network/kept-secrets.ts';
import type { NetworkSecret } from '../../transport/network/network-secret.ts';
import { keysOf, type SecretView, type Verdict, verdictOn } from './neighbours.ts';
import { type Need, SecretRequest, type SecretRequestDeps } from './secret-request.ts';

/** The pause between two rounds of greetings, milliseconds. mDNS asks twice in this time. */
const roundMillis = 400;

/** The rounds for which a server listens before it starts a cluster. */
const listenRounds = listenMillis / roundMillis;

/** The time before `quorate secret new` is named, milliseconds. Servers that start together on one
 * machine need no step, and have met by then. */
const gatherMillis = 3000;

/** How long the greeting of a server without a cluster counts, milliseconds. mDNS asks again every
 * ten seconds, and a server is silent for a moment when it takes a secret. */
const greetingMillis = 12_000;

/** The most servers that are remembered. Anyone on the network can announce servers. */
const neighboursMax = 256;

/** How a server gets into a cluster, by its settings. */
export interface SecretSearchOptions {
  readonly name: string;
  readonly clusterName: string;
  /** `alone`, `restored`: it may start a cluster alone. `together`: with `expect` servers in all,
   * or if that is null, with all of its peers. `join`: it starts none. */
  readonly way: 'alone' | 'restored' | 'together' | 'join';
  readonly expect: number | 'srv' | null;
}

export interface SecretSearchDeps extends Omit<SecretRequestDeps, 'offer'> {
  readonly clock: Clock;
  /** The addresses in PEERS, which may come from DNS or a command. */
  readonly seeds: () => Pick<Seeds, 'areGiven' | 'addresses'>;
  /** The port at which this server listens. */
  readonly ownPort: () => number;
  /** The server's present secret, as its greeting describes it. */
  readonly own: () => Pick<Greeting, 'keys' | 'isOpen'>;
  /** Makes a new secret, and keeps it for the account. */
  readonly make: () => KeptSecret;
  /** Whether the server has got into a cluster. */
  readonly isOver: () => boolean;
  /** Called at most once: the server must open its network again, with this secret. */
  readonly found: (secret: KeptSecret) => void;
  readonly fatal: (reason: string) => void;
}

/** Looks for a server's secret, during one run of that server. */
export class SecretSearch {
  readonly #options: SecretSearchOptions;
  readonly #deps: SecretSearchDeps;
  readonly #request: SecretRequest;
  readonly #startMillis: number;
  readonly #neighbours = new Map<string, Neighbour & { readonly atMillis: number }>();
  #kept: readonly KeptSecret[] = keptSecrets().kept;
  #rounds = 0;
  /** The round from which the server has listened without greeting as `waiting`. Others pass a
   * waiting server, so it must listen anew before it creates a cluster. */
  #listensSince = 0;
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(options: SecretSearchOptions, deps: SecretSearchDeps) {
    this.#options = options;
    this.#deps = deps;
    const offer = (secret: NetworkSecret): void => this.#offered(secret);
    this.#request = new SecretRequest(options.clusterName, { ...deps, offer });
    this.#startMillis = deps.clock.monotonicMillis();
  }

  /** What the operator must do before this server can get in, in one line; null: nothing. */
  get step(): string | null {
    return this.#request.step;
  }

  start(): void {
    this.#round().catch((error: Error) => this.#deps.fatal(error.message));
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#request.withdraw();
  }

  /** Notes a server that mDNS has announced. */
  heard(neighbour: Neighbour): void {
    if (!this.#deps.seeds().areGiven) this.#note(neighbour);
  }

  #note(neighbour: Neighbour): void {
    if (!this.#neighbours.has(neighbour.address) && this.#neighbours.size >= neighboursMax) return;
    const atMillis = this.#deps.clock.monotonicMillis();
    this.#neighbours.set(neighbour.address, { ...neighbour, atMillis });
  }

  /** The state that this server's greeting reports. */
  get state(): Greeting['state'] {
    const { state } = this.#view.self;
    const isAlone = state === 'searching' || state === 'restored';
    return isAlone && this.step !== null ? 'waiting' : state;
  }

  /** Why this server must not create a cluster now, in one line; null: it may. */
  get objection(): string | null {
    const verdict = verdictOn(this.#view);
    // The servers of a common start must be able to look for a cluster, and create none alone.
    if (this.#options.way === 'together') return null;
    if (!('neighbour' in verdict)) {
      const isEarly = this.#listensSince > 0 && !this.#hasListened;
      return isEarly ? 'a cluster to join; if there is none, it creates one' : null;
    }
    const { address, greeting } = verdict.neighbour;
    const server = `the server at ${address}`;
    if (greeting.state !== 'member') return `the cluster that ${server} is about to start`;
    return `a connection to ${server}, whose cluster it has heard of; ${createInsteadAdvice}`;
  }

  get #hasListened(): boolean {
    return this.#rounds - this.#listensSince >= listenRounds;
  }

  get #view(): SecretView {
    const { name, way, expect } = this.#options;
    const { own, clock } = this.#deps;
    const seeds = this.#deps.seeds();
    const sinceMillis = clock.monotonicMillis() - greetingMillis;
    for (const [address, { greeting, atMillis }] of this.#neighbours) {
      const isCluster = greeting.state === 'member';
      const isUnlisted = seeds.areGiven && !seeds.addresses.includes(address);
      if (isUnlisted || (!isCluster && atMillis < sinceMillis)) this.#neighbours.delete(address);
    }
    const all = [...this.#neighbours.values()];
    // PEERS may name this server too.
    const peers = all.filter((peer) => !peer.isOnThisHost || peer.greeting.name !== name);
    const hasAllPeers =
      peers.length > 0 &&
      all.length === seeds.addresses.length &&
      peers.every(({ greeting }) => greeting.state === 'waiting' || isGathering(greeting));
    const count = expect === 'srv' ? seeds.addresses.length : peers.length + 1;
    const states = {
      alone: 'searching',
      restored: own().keys.length > 0 || own().isOpen ? 'member' : 'restored',
      together: expect !== null || hasAllPeers ? 'gathering' : 'waiting',
      join: 'waiting',
    } as const;
    return {
      self: { name, state: states[way], ...own() },
      hasPeers: seeds.areGiven,
      othersNeeded: Math.max(1, (typeof expect === 'number' ? expect : count) - 1),
      neighbours: seeds.areGiven ? peers : all,
      keptKeys: this.#kept.flatMap(({ secret }) => secret.ids),
    };
  }

  async #round(): Promise<void> {
    const { clock, isOver } = this.#deps;
    const seeds = this.#deps.seeds();
    const knock = { name: this.#options.name, port: this.#deps.ownPort() };
    const peers = await greetAll(seeds.addresses, clock, this.step === null ? undefined : knock);
    for (const peer of peers) this.#note(peer);
    if (this.#isStopped || isOver()) return this.stop();
    // Before mDNS has answered, the first of several clusters would look like the only one.
    if (seeds.areGiven || this.#rounds > 0) this.#decide();
    this.#rounds += 1;
    if (!this.#isStopped) this.#timer = clock.after(roundMillis, () => this.start());
  }

  #decide(): void {
    this.#kept = keptSecrets().kept;
    const view = this.#view;
    const verdict = verdictOn(view);
    const isRestoredAlone = view.self.state === 'restored' && verdict.kind === 'free';
    if (verdict.kind === 'use') {
      this.#take(withKey(this.#kept, keysOf(verdict.neighbour)) as KeptSecret);
    } else if (verdict.kind === 'make' || (isRestoredAlone && this.#hasListened)) {
      this.#take(this.#deps.make());
    } else if (this.#needsOperator(verdict)) {
      // The request may be withdrawn in the next round, and the server listens from the one after.
      this.#listensSince = this.#rounds + 2;
      const { way } = this.#options;
      this.#request.make(verdict, (way === 'alone' || way === 'restored') && !view.hasPeers);
    } else this.#request.withdraw();
  }

  #take(secret: KeptSecret): void {
    this.stop();
    this.#deps.found(secret);
  }

  #needsOperator(verdict: Verdict): verdict is Need {
    if (verdict.kind !== 'share') return ['ask', 'open', 'choose'].includes(verdict.kind);
    // Without `expect`, a peer that is not gathering waits for a cluster that exists elsewhere.
    const isGathered =
      this.#options.expect !== null ||
      this.#view.neighbours.every(({ greeting }) => isGathering(greeting));
    return isGathered && this.#deps.clock.monotonicMillis() - this.#startMillis >= gatherMillis;
  }

  /** Keeps and uses a secret from the operator. @throws QuorateError if it opens no neighbour */
  #offered(secret: NetworkSecret): void {
    const view = this.#view;
    const verdict = verdictOn(view);
    const wanted = view.neighbours.flatMap(keysOf);
    if (verdict.kind === 'ask' && !secret.ids.some((id) => wanted.includes(id))) {
      throw invalidInput(`this is not the secret of the server at ${verdict.neighbour.address}`);
    }
    this.#take(keepSecret(secret, this.#options.clusterName));
  }
}

function isGathering(greeting: Greeting): boolean {
  return greeting.state === 'gathering';
}
