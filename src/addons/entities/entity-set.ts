/**
 * A program's part in a set of entities. It joins the parts: a set of shards says who owns each
 * entity, a router makes this program's calls, and a host serves those of all programs.
 */

import { hasCode, invalidInput } from '../../core/base/errors.ts';
import { FirstAbort } from '../../service/client/support/abort.ts';
import { type FleetDeps, reporter } from '../../service/client/support/fleet.ts';
import type { CallOptions } from '../../service/client/types/calls.ts';
import { takes } from '../shards/arguments.ts';
import { ShardSet } from '../shards/shard-set.ts';
import { entityTakes } from './arguments.ts';
import { callEntity } from './calls.ts';
import type { Entities, EntitiesMetrics, Entity, EntityMethods } from './entity-shapes.ts';
import { Host } from './host.ts';
import type { Definition, HostDeps } from './host-deps.ts';
import { LastErrors } from './last-errors.ts';
import { MethodMeters } from './method-meters.ts';
import { type Names, namesOf, shardCount } from './names.ts';
import { Notifier } from './notifier.ts';
import { depthOf, encoded } from './protocol.ts';
import { ResultLeases } from './result-leases.ts';
import { Router } from './router.ts';
import { methodsOf } from './sends.ts';
import { Suspects } from './suspects.ts';
import { activeCarrier } from './traces.ts';

/** What `client.entities` returns to a host. Programs that only call share one (shared-sets.ts). */
export class EntitySet implements Entities<EntityMethods> {
  readonly signal: AbortSignal;
  /** Resolves when this part has ended, and its lease is revoked. */
  readonly ended: Promise<void>;
  readonly #names: Names;
  readonly #shards: ShardSet;
  readonly #router: Router;
  readonly #host: Host | undefined;
  readonly #totals = { callsTotal: 0, repeatsTotal: 0, errorsTotal: 0 };
  readonly #shardOf = (id: string) => this.#shards.shardOf(id);

  /** @param definition undefined: the program only calls */
  constructor(name: string, definition: Definition | undefined, deps: FleetDeps) {
    const { core } = deps;
    const [names, totals] = [namesOf(name), this.#totals];
    const subject = () => `entities "${name}"`;
    const fail = (thrown: unknown) => this.#shards.fail(thrown);
    const warn = reporter({ onError: definition?.onError, subject, totals, fail });
    // A host that may not use its keys or its topic must not keep shards that others could serve.
    const report = (error: unknown) => (hasCode(error, 'PERMISSION_DENIED') ? fail : warn)(error);
    let stopHandling = (): void => {};
    if (definition !== undefined) {
      if (core.name === null) {
        throw invalidInput('to host entities, connect with the option join, or with a server');
      }
      const shardOf = this.#shardOf;
      const host = new Host(hostDepsOf({ ...deps, names, definition, shardOf, report, warn }));
      this.#host = host;
      const stopCalls = core.program.handle(
        names.topic,
        (data, _, user) => host.receive(data, user),
        {
          refused: report,
          isUntimed: true,
          depthOf,
          below: (...message) => host.receiveBelow(...message),
        },
      );
      // A host that may not read this topic serves all the same. An operator learns why it is deaf.
      const stopRequests = core.program.handle(names.operatorTopic, host.operate, {
        refused: () => {},
        isUntimed: true,
      });
      stopHandling = () => {
        stopCalls();
        stopRequests();
      };
    }
    const options = takes.shards.options({
      count: shardCount,
      value: core.name ?? '',
      ttlMillis: definition?.ttlMillis,
      // The error that ends the shards comes here. A caller learns of a refusal by its calls, but
      // a host may never make one.
      onError: (error) => (definition === undefined ? report : warn)(error),
    });
    const unreachableMillis = () => core.program.unreachableMillis;
    const hosting = { handler: this.#host?.own, unreachableMillis };
    const shards = new ShardSet({ ...options, ...hosting, name: names.shards }, deps);
    const hasMethod = (method: string) => definition?.methods.has(method) === true;
    this.#names = names;
    this.#shards = shards;
    this.#router = new Router({ names, core, shards, hasMethod, totals });
    this.signal = shards.signal;
    const following = new FirstAbort([shards.signal, deps.closing]);
    void this.#host?.followInbox(following.signal).finally(() => following.stop());
    this.ended = shards.ended.then(stopHandling);
  }

  get(id: string): Entity<EntityMethods> {
    return this.entity(id);
  }

  /** Like `get`. @param alsoClosed ends the entity's calls, as the end of the set does */
  entity(given: string, alsoClosed?: AbortSignal): Entity<EntityMethods> {
    const closed = [this.signal, alsoClosed];
    const id = entityTakes.id(given);
    const call = (method: string, value: unknown, unchecked: undefined) =>
      callEntity(this.#router, () => {
        const options = entityTakes.options(unchecked);
        const argument = encoded(value, 'the argument');
        return { id, method, argument, options, closed, trace: activeCarrier() };
      });
    const receiver = { names: this.#names, id, shardOf: this.#shardOf };
    return methodsOf(call, receiver) as Entity<EntityMethods>;
  }

  ready(options?: CallOptions): Promise<void> {
    return this.#shards.ready(options);
  }

  metrics(): EntitiesMetrics {
    const methods = this.#host?.meters.totals() ?? {};
    return { loaded: this.#host?.loaded ?? 0, ...this.#totals, methods };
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

function hostDepsOf(
  given: Omit<HostDeps, 'results' | 'notifier' | 'suspects' | 'errors' | 'newId' | 'meters'>,
): HostDeps {
  const { core, names, definition } = given;
  const own = core.uniqueId();
  let count = 0;
  return {
    ...given,
    results: new ResultLeases(names, definition.resultBytesMax, given),
    notifier: new Notifier(core),
    errors: new LastErrors(core.clock, given.warn),
    meters: new MethodMeters(core, names.name, definition.methods.keys()),
    suspects: new Suspects(given),
    newId: () => `${own}${(count++).toString(36)}`,
  };
}
