/**
 * What one run of a server has to do with strangers: it greets them, looks for its secret among
 * their greetings while it has no cluster, and reports other clusters of its name, and the servers
 * that wait to be let in.
 *
 * Invariant: a server greets as a member from the moment at which it decides to create a cluster.
 */

import {
  canConnect,
  type Greeting,
  type Greetings,
  type Neighbour,
} from '../../transport/network/greeting.ts';
import type { OpenDirectory } from '../data-directory/data-directory.ts';
import { SecretSearch, type SecretSearchDeps, type SecretSearchOptions } from './secret-search.ts';
import { isUndecided, type ServerSecret } from './server-secret.ts';

/** The most clusters of the same name that are reported. Anyone on the network can announce some. */
const reportedMax = 8;

/** The most waiting servers that are remembered, and for how long after their last sign,
 * milliseconds. mDNS asks again every ten seconds. */
const waitingMax = 16;
const waitingMillis = 25_000;

export interface GreeterDeps extends Omit<SecretSearchDeps, 'own' | 'awaits' | 'make' | 'isOver'> {
  readonly secret: ServerSecret;
  readonly directory: OpenDirectory;
}

/** Greets for one run of a server, and runs its search for a secret. */
export class Greeter implements Greetings {
  readonly #options: SecretSearchOptions;
  readonly #deps: GreeterDeps;
  /** Null: the server was given its secret, is open, or has a cluster. */
  readonly #search: SecretSearch | null = null;
  /** The first key of each other cluster that was reported. */
  readonly #reported = new Set<string>();
  /** The servers that wait for this cluster's secret, by address, the longest silent first. */
  readonly #waiting = new Map<string, { readonly name: string; readonly atMillis: number }>();
  #isCreating = false;

  constructor(options: SecretSearchOptions, deps: GreeterDeps) {
    this.#options = options;
    this.#deps = deps;
    const { secret, directory } = deps;
    if (!secret.isAutomatic || !isUndecided(directory)) return;
    this.#search = new SecretSearch(options, {
      ...deps,
      own: () => secret.greeting,
      awaits: (file) => secret.awaits(file),
      make: () => secret.make(options.clusterName),
      isOver: () => this.#hasCluster,
    });
  }

  get #hasCluster(): boolean {
    return this.#isCreating || !isUndecided(this.#deps.directory);
  }

  /** What the operator must do before this server can get in, in one line; null: nothing. */
  get step(): string | null {
    return this.#search?.step ?? null;
  }

  /** Why this server must not create a cluster now, in one line; null: it may. */
  get objection(): string | null {
    return this.#search?.objection ?? null;
  }

  get hasSecret(): Promise<void> {
    return this.#deps.secret.isThere;
  }

  readonly own = (): Greeting => {
    const { name, way } = this.#options;
    const usual = way === 'alone' ? 'searching' : 'waiting';
    const state = this.#hasCluster ? 'member' : (this.#search?.state ?? usual);
    return { name, state, ...this.#deps.secret.greeting };
  };

  heard(neighbour: Neighbour): void {
    if (!this.#hasCluster) return this.#search?.heard(neighbour);
    const { address, greeting } = neighbour;
    const own = this.own();
    if (greeting.state !== 'waiting' || canConnect(own, greeting)) this.#waiting.delete(address);
    else this.knocked(greeting.name, address);
    // Clusters that can connect find each other by gossip (other-clusters.ts).
    if (own.isOpen || greeting.state !== 'member' || canConnect(own, greeting)) return;
    const [key = 'open'] = greeting.keys;
    if (this.#reported.has(key) || this.#reported.size >= reportedMax) return;
    this.#reported.add(key);
    const todo =
      'if you meant one cluster, keep the one with the data; give each server of the other an ' +
      'empty data directory, an unused --id, and --peers (make: SERVER_ID, PEERS)';
    const event = 'a cluster with another secret has the name of this one; they stay apart';
    this.#deps.log.warn({ address, todo }, event);
  }

  knocked(name: string, address: string): void {
    if (!this.#hasCluster) return;
    this.#waiting.delete(address);
    this.#waiting.set(address, { name, atMillis: this.#deps.clock.monotonicMillis() });
    if (this.#waiting.size > waitingMax)
      this.#waiting.delete(this.#waiting.keys().next().value ?? '');
  }

  /** The servers that have lately said that they lack this cluster's secret, by address. */
  get waiting(): readonly { readonly name: string; readonly address: string }[] {
    const sinceMillis = this.#deps.clock.monotonicMillis() - waitingMillis;
    return [...this.#waiting]
      .flatMap(([address, { name, atMillis }]) => (atMillis > sinceMillis ? { name, address } : []))
      .sort((one, other) => one.address.localeCompare(other.address));
  }

  start(): void {
    this.#search?.start();
  }

  stop(): void {
    this.#search?.stop();
  }

  /** Called when the server begins to create an empty cluster alone.
   * @throws QuorateError if the secret of that cluster cannot be kept */
  creates(): void {
    this.stop();
    this.#deps.secret.beforeCreating(this.#options.clusterName);
    this.#isCreating = true;
  }
}
