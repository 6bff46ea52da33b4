/**
 * What `client.entities` returns. It joins the parts: a set of shards says who owns each entity, a
 * router makes this program's calls, and a host serves those of all programs.
 */

import { hasCode, invalidInput } from '../../base/errors.ts';
import { entityTakes, isMethodName, takes } from '../arguments.ts';
import { ShardSet } from '../shards/shard-set.ts';
import { type FleetDeps, reporter } from '../support/fleet.ts';
import type { CallOptions } from '../types/calls.ts';
import type {
  Entities,
  EntitiesMetrics,
  Entity,
  EntityCallOptions,
  EntityMethods,
} from '../types/entity-shapes.ts';
import type { Definition } from './activation.ts';
import { Host } from './host.ts';
import { namesOf, shardCount } from './protocol.ts';
import { ResultLeases } from './result-leases.ts';
import { Router } from './router.ts';

/** A program's part in a set of entities. */
export class EntitySet implements Entities<EntityMethods> {
  readonly signal: AbortSignal;
  /** Resolves when this part has ended, and its lease is revoked. */
  readonly ended: Promise<void>;
  readonly #shards: ShardSet;
  readonly #router: Router;
  readonly #host: Host | undefined;
  readonly #totals = { callsTotal: 0, repeatsTotal: 0, errorsTotal: 0 };

  /** @param definition undefined: the program only calls */
  constructor(name: string, definition: Definition | undefined, deps: FleetDeps) {
    const { program, clock, name: self } = deps.core;
    const [names, totals] = [namesOf(name), this.#totals];
    const subject = () => `entities "${name}"`;
    const fail = (thrown: unknown) => this.#shards.fail(thrown);
    const tell = reporter({ onError: definition?.onError, subject, totals, fail });
    // A host that may not use its keys or its topic must not keep shards that others could serve.
    const report = (error: unknown) => (hasCode(error, 'PERMISSION_DENIED') ? fail : tell)(error);
    let stopHandling = (): void => {};
    if (definition !== undefined) {
      if (self === null) {
        throw invalidInput('to host entities, connect with the option join, or with a server');
      }
      const results = new ResultLeases(names, definition.resultBytesMax, deps);
      const shared = { ...deps, names, definition, results, report };
      this.#host = new Host(shared, (id) => this.#shards.shardOf(id));
      stopHandling = program.handle(names.topic, this.#host.receive, report);
    }
    const options = takes.shards.options({
      count: shardCount,
      value: self ?? '',
      ttlMillis: definition?.ttlMillis,
      onError: (error) => report(error),
    });
    const shards = new ShardSet({ ...options, name: names.shards, handler: this.#host?.own }, deps);
    const hasMethod = (method: string) => definition?.methods.has(method) === true;
    this.#shards = shards;
    this.#router = new Router({ names, clock, shards, program, hasMethod, totals });
    this.signal = shards.signal;
    this.ended = shards.ended.then(stopHandling);
  }

  get(id: string): Entity<EntityMethods> {
    const checked = entityTakes.id(id);
    const get = (plain: object, name: string | symbol) =>
      typeof name === 'symbol' || !isMethodName(name)
        ? Reflect.get(plain, name)
        : (argument: unknown, options?: EntityCallOptions) =>
            this.#router.call(checked, name, argument, options);
    return new Proxy({}, { get });
  }

  ready(options?: CallOptions): Promise<void> {
    return this.#shards.ready(options);
  }

  metrics(): EntitiesMetrics {
    return { loaded: this.#host?.loaded ?? 0, ...this.#totals };
  }

  close(): Promise<void> {
    void this.#shards.close();
    return this.ended;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Begins to close, and resolves when the running methods have ended. */
  stop(): Promise<void> {
    return this.#shards.stop();
  }
}
