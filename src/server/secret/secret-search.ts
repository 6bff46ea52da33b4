/**
 * Looks for the secret of a server that is in no cluster, and was given none. It collects the
 * greetings of the servers in PEERS, or without PEERS of those that mDNS finds, and carries out
 * what neighbours.ts decides. If the operator has to bring a secret, it says how.
 *
 * Invariant: a cluster that mDNS has announced is never forgotten, so a cluster that restarts is no
 * reason to create a second one.
 */

import { existsSync } from 'node:fs';
import type { Clock, Timer } from '../../base/clock.js';
import { invalidInput } from '../../base/errors.js';
import type { Log } from '../../base/log.js';
import { createInsteadAdvice, listenMillis } from '../../cluster/discovery/cluster-discovery.js';
import type { Seeds } from '../../cluster/discovery/seeds.js';
import { type Greeting, greetAll, type Neighbour } from '../../transport/network/greeting.js';
import {
  freeSecretFile,
  type KeptSecret,
  keepSecret,
  keptSecrets,
  withKey,
} from '../../transport/network/kept-secrets.js';
import {
  type NetworkSecret,
  newSecret,
  parseSecret,
} from '../../transport/network/network-secret.js';
import { readSecretFile } from '../../transport/network/secret-file.js';
import type { Ask } from '../process/terminal.js';
import { keysOf, type SecretView, type Verdict, verdictOn } from './neighbours.js';

/** The pause between two rounds of greetings, milliseconds. mDNS asks twice in this time. */
const roundMillis = 400;

/** The rounds for which a server listens before it starts a cluster. */
const listenRounds = listenMillis / roundMillis;

/** The rounds before `quorate secret new` is named. Servers that start together on one machine
 * need no step, and have met by then. */
const gatherRounds = 8;

/** How long an mDNS announcement of a server without a cluster counts, milliseconds. mDNS asks
 * again every ten seconds. */
const announcedMillis = 12_000;

/** The most announced servers that are remembered. Anyone on the network can announce servers. */
const announcedMax = 256;

/** How a server gets into a cluster, by its settings. */
export interface SecretSearchOptions {
  readonly name: string;
  readonly clusterName: string;
  /** `alone`, `restored`: it may start a cluster alone. `together`: with `expect` servers in all,
   * or if that is null, with all of its peers. `join`: it starts none. */
  readonly way: 'alone' | 'restored' | 'together' | 'join';
  readonly expect: number | 'srv' | null;
}

export interface SecretSearchDeps {
  readonly clock: Clock;
  readonly log: Log;
  /** The addresses in PEERS, which may come from DNS or a command. */
  readonly seeds: () => Pick<Seeds, 'areGiven' | 'addresses'>;
  /** The server's present secret, as its greeting describes it. */
  readonly own: () => Pick<Greeting, 'keys' | 'isOpen'>;
  /** Called with the file in which the operator is to save the secret of a new cluster. */
  readonly awaits: (file: string) => void;
  /** Whether the server has got into a cluster. */
  readonly isOver: () => boolean;
  /** Called at most once: the server must open its network again, with this secret. */
  readonly found: (secret: KeptSecret) => void;
  readonly fatal: (reason: string) => void;
  /** @default the secret can only arrive as a file */
  readonly ask?: Ask | undefined;
}

/** Looks for a server's secret, during one run of that server. */
export class SecretSearch {
  readonly #options: SecretSearchOptions;
  readonly #deps: SecretSearchDeps;
  readonly #announced = new Map<string, Neighbour & { readonly atMillis: number }>();
  #peers: readonly Neighbour[] = [];
  #kept: readonly KeptSecret[] = keptSecrets().kept;
  #rounds = 0;
  /** The round from which the server has listened without greeting as `waiting`. Others pass a
   * waiting server, so it must listen anew before it creates a cluster. */
  #listensSince = 0;
  #timer: Timer | null = null;
  /** The file in which the operator is asked to save the secret; null: nobody was asked yet. */
  #awaited: string | null = null;
  /** Withdraws the question at the terminal; null: none is open. */
  #asking: AbortController | null = null;
  readonly #logged = new Set<string>();
  #isStopped = false;
  /** What the operator must do before this server can get in, in one line; null: nothing. */
  step: string | null = null;

  constructor(options: SecretSearchOptions, deps: SecretSearchDeps) {
    this.#options = options;
    this.#deps = deps;
  }

  start(): void {
    this.#round().catch((error: Error) => this.#deps.fatal(error.message));
  }

  stop(): void {
    this.#isStopped = true;
    this.step = null;
    this.#timer?.cancel();
    this.#asking?.abort();
  }

  /** Notes a server that mDNS has announced. */
  heard(neighbour: Neighbour): void {
    if (this.#announced.size >= announcedMax && !this.#announced.has(neighbour.address)) return;
    const atMillis = this.#deps.clock.monotonicMillis();
    this.#announced.set(neighbour.address, { ...neighbour, atMillis });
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
    if (greeting?.state !== 'member') return `the cluster that ${server} is about to start`;
    return `a connection to ${server}, whose cluster it has heard of; ${createInsteadAdvice}`;
  }

  get #hasListened(): boolean {
    return this.#rounds - this.#listensSince >= listenRounds;
  }

  get #view(): SecretView {
    const { name, way, expect } = this.#options;
    const { own, clock } = this.#deps;
    const seeds = this.#deps.seeds();
    const sinceMillis = clock.monotonicMillis() - announcedMillis;
    for (const [address, { greeting, atMillis }] of this.#announced) {
      const isCluster = greeting === null || greeting.state === 'member';
      if (!isCluster && atMillis < sinceMillis) this.#announced.delete(address);
    }
    // PEERS may name this server too.
    const peers = this.#peers.filter((peer) => !peer.isOnThisHost || peer.greeting?.name !== name);
    const hasAllPeers =
      peers.length > 0 &&
      this.#peers.length === seeds.addresses.length &&
      peers.every(({ greeting }) => greeting?.state === 'waiting' || isGathering(greeting));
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
      neighbours: seeds.areGiven ? peers : [...this.#announced.values()],
      keptKeys: this.#kept.flatMap(({ secret }) => secret.ids),
    };
  }

  async #round(): Promise<void> {
    const { clock, isOver } = this.#deps;
    const seeds = this.#deps.seeds();
    this.#peers = await greetAll(seeds.addresses, clock);
    if (this.#isStopped || isOver()) return this.stop();
    // Before mDNS has answered, the first of several clusters would look like the only one.
    if (seeds.areGiven || this.#rounds > 0) this.#decide();
    this.#rounds += 1;
    if (!this.#isStopped) this.#timer = clock.after(roundMillis, () => this.start());
  }

  #decide(): void {
    this.#kept = keptSecrets().kept;
    this.#readAwaited();
    if (this.#isStopped) return;
    const view = this.#view;
    const verdict = verdictOn(view);
    const isRestoredAlone = view.self.state === 'restored' && verdict.kind === 'free';
    if (verdict.kind === 'use') {
      this.#take(withKey(this.#kept, keysOf(verdict.neighbour)) as KeptSecret);
    } else if (verdict.kind === 'make' || (isRestoredAlone && this.#hasListened)) {
      this.#take(keepSecret(newSecret(), this.#options.clusterName));
    } else this.#report(verdict);
  }

  #take(secret: KeptSecret): void {
    this.stop();
    this.#deps.found(secret);
  }

  /** Tells the operator what to do, if anything, and asks for the secret where that helps. */
  #report(verdict: Verdict): void {
    // Without `expect`, a peer that is not gathering waits for a cluster that exists elsewhere.
    const isGathered =
      this.#options.expect !== null || this.#peers.every(({ greeting }) => isGathering(greeting));
    const isDue = verdict.kind === 'share' && isGathered && this.#rounds >= gatherRounds;
    const wantsSecret = verdict.kind === 'ask' || isDue;
    if (wantsSecret) this.#awaited ??= freeSecretFile(this.#options.clusterName);
    if (isDue) this.#deps.awaits(this.#awaited as string);
    this.step = verdict.kind === 'share' && !isDue ? null : this.#stepFor(verdict);
    if (this.step !== null) {
      this.#listensSince = this.#rounds + 2;
      this.#warnOnce(this.step);
    }
    if (wantsSecret && this.#asking === null) {
      this.#asking = new AbortController();
      if (this.#deps.ask !== undefined) void this.#ask(this.#deps.ask, this.#asking.signal);
    } else if (!wantsSecret) {
      this.#asking?.abort();
      this.#asking = null;
    }
  }

  #stepFor(verdict: Verdict): string | null {
    const { way } = this.#options;
    const mayCreate = (way === 'alone' || way === 'restored') && !this.#deps.seeds().areGiven;
    const orCreate = mayCreate ? `; ${createInsteadAdvice}` : '';
    if (verdict.kind === 'share') {
      return (
        'the other servers. If they run on other machines, all need one secret: run "quorate ' +
        `secret new" once, and on each machine save that file as ${this.#awaited}`
      );
    }
    if (!('neighbour' in verdict) || verdict.kind === 'wait' || verdict.kind === 'use') return null;
    const { address, greeting } = verdict.neighbour;
    if (verdict.kind === 'ask') {
      return (
        `the secret of the server at ${address}: on that machine, run "npx quorate secret show ` +
        `${greeting?.keys[0]}" (if Quorate is installed, without npx), and save the result ` +
        `here as ${this.#awaited}${orCreate}`
      );
    }
    if (verdict.kind === 'choose') {
      const example = `--peers ${address} (make: PEERS)`;
      return `a decision: it may join several clusters; name one, as in ${example}${orCreate}`;
    }
    const open = 'add --open (make: OPEN=1), which lets anyone in';
    return greeting === null
      ? `a decision: the server at ${address} is of version 0.1.0, or is another program. Give ` +
          `its secret with --secret-file (make: SECRET); if it has none, ${open}${orCreate}`
      : `a decision: the server at ${address} has no secret. To join it, listen only on ` +
          `127.0.0.1 (make: HOST), or ${open}${orCreate}`;
  }

  /** Asks at the terminal, without echo, until an answer is the secret. */
  async #ask(ask: Ask, signal: AbortSignal): Promise<void> {
    let problem = '';
    while (!signal.aborted) {
      const question = `${problem}Or paste the secret here, and press Enter (it is not shown): `;
      const answer = await ask(question, { isHidden: true, signal });
      if (answer === null) return;
      try {
        problem = '';
        if (answer.trim() !== '') this.#offered(parseSecret(answer));
      } catch (error) {
        problem = `${(error as Error).message}\n`;
      }
    }
  }

  /** Takes the secret from the awaited file, once the operator has saved it. */
  #readAwaited(): void {
    const file = this.#awaited;
    if (file === null || this.#asking === null || !existsSync(file)) return;
    try {
      this.#offered(parseSecret(readSecretFile(file)));
    } catch (error) {
      this.#warnOnce(`the right secret in ${file}: ${(error as Error).message}`);
    }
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

  #warnOnce(waitingFor: string): void {
    if (this.#logged.has(waitingFor) || this.#logged.size >= announcedMax) return;
    this.#logged.add(waitingFor);
    this.#deps.log.warn({ waitingFor }, 'this server is not let in yet');
  }
}

function isGathering(greeting: Greeting | null): boolean {
  return greeting?.state === 'gathering';
}
