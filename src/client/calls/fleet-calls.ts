/**
 * The client's calls for a fleet of identical programs. What they start runs in the background
 * (../entities, ../shards, ../machine), until it or the client is closed.
 */

import { EntitySet } from '../../addons/entities/entity-set.ts';
import type {
  Entities,
  EntitiesOptions,
  EntityMethods,
} from '../../addons/entities/entity-shapes.ts';
import { SharedSets } from '../../addons/entities/shared-sets.ts';
import type { MachineOptions, StateMachine } from '../../addons/machines/machine-shapes.ts';
import { ReplicatedState } from '../../addons/machines/replicated-state.ts';
import { ShardSet } from '../../addons/shards/shard-set.ts';
import type { ShardHandler, Shards, ShardsOptions } from '../../addons/shards/shard-shapes.ts';
import { takes } from '../arguments.ts';
import type { FleetDeps } from '../support/fleet.ts';
import type { Caller } from './caller.ts';

/** Something that runs in the background. @internal */
export interface Running {
  readonly ended: Promise<void>;
  /** Resolves when the program's own code has ended, so that the client may close. */
  stop(): Promise<void>;
}

/** The calls on which a fleet is built. @internal */
type Parts = Omit<FleetDeps, 'core'>;

/** Calls about entities, shards and state machines. */
export class FleetCalls {
  readonly #caller: Caller;
  readonly #deps: FleetDeps & Parts;
  readonly #running: Set<Running>;
  readonly #sharedSets: SharedSets;

  /** @param running what the client stops before it closes @internal */
  constructor(caller: Caller, parts: Parts, running: Set<Running>) {
    this.#caller = caller;
    this.#deps = { ...parts, core: caller.core };
    this.#running = running;
    const open = (name: string) => this.#keep(new EntitySet(name, undefined, this.#deps));
    this.#sharedSets = new SharedSets(caller.core.clock, open);
  }

  /**
   * Hosts and calls entities, such as carts or documents. Each lives in one of the programs that
   * make this call with the same name, and runs its methods one at a time. A call and the
   * calls that it awaits are stored together, exactly once, also through crashes and deploys.
   * @typeParam State what `load` returns
   * @typeParam Methods the type of `methods`
   * @param name 1 to 200 bytes, without `//` and without `/` at the end
   * @param options how to `load` an entity, and its `methods`. Without options, the program only
   *   calls. `entities<State, typeof methods>(name)` then gives it the types
   * @throws BAD_REQUEST if a client that hosts has neither joined nor a server; CONFLICT if it
   *   hosts this name already.
   * @example
   * const counters = client.entities('counters', {
   *   load: ({ storage }) => ({ sum: storage.get<number>('sum') ?? 0 }),
   *   methods: {
   *     add(counter, amount: number, { storage }) {
   *       counter.sum += amount;
   *       storage.put('sum', counter.sum);
   *       return counter.sum;
   *     },
   *   },
   * });
   * const sum: number = await counters.get('visits').add(1);
   */
  entities<State, Methods extends EntityMethods<State>>(
    name: string,
    options?: EntitiesOptions<State, Methods>,
  ): Entities<Methods> {
    const [checked, hosted] = [takes.entities.name(name), takes.entities.options(options as never)];
    this.#caller.begin();
    const set =
      hosted === undefined
        ? this.#sharedSets.use(checked)
        : this.#keep(new EntitySet(checked, hosted, this.#deps));
    return set as Entities<unknown> as Entities<Methods>;
  }

  /**
   * Shares a fixed number of shards with all programs that make this call with the same name. Each
   * shard has at most one owner, and the numbers of shards of the participants differ by at most
   * one. It continues through outages, until it or the client is closed.
   * @param name with the rules for the name of a lock
   * @param options the `count` of shards, and the `value` by which others know this participant
   * @param handler runs for each shard that this participant gets. Without a handler, the program
   *   owns no shards, and only learns who does
   * @example
   * const rooms = client.shards('rooms', { count: 64, value: 'web-3' }, async (shard, lock) => {
   *   await client.put(`loaded/${shard}`, 'web-3', { fence: lock });
   * });
   * await rooms.ready();
   * console.log(rooms.ownerOf('lobby')?.value);
   */
  shards(name: string, options: ShardsOptions, handler?: ShardHandler): Shards {
    const named = { name: takes.shards.name(name), ...takes.shards.options(options) };
    const settings = { ...named, handler: takes.shards.handler(handler) };
    this.#caller.begin();
    return this.#keep(new ShardSet(settings, this.#deps));
  }

  /**
   * Opens a state that all programs with this name share. Each applies every command once, in the
   * same order. Resolves when this program has caught up. It continues through outages, until it or
   * the client is closed.
   * @param name 1 to 200 bytes, without `//` and without `/` at the end
   * @param options the `initial` state, and the function that applies a command to the state
   * @throws UPGRADE_PENDING if this program is too old; NOT_FOUND if records of the machine were
   *   deleted; DAMAGED if its old commands give another state than they did before.
   * @example
   * const counter = await client.machine('counter', {
   *   initial: { sum: 0 },
   *   apply: (state, amount: number) => (state.sum += amount),
   * });
   * console.log(await counter.submit(5), await counter.read());
   */
  async machine<State extends object, Command, Result>(
    name: string,
    options: MachineOptions<State, Command, Result>,
  ): Promise<StateMachine<State, Command, Result>> {
    const settings = { name: takes.machine.name(name), ...takes.machine.options(options as never) };
    this.#caller.begin();
    const machine = this.#keep(new ReplicatedState(settings, this.#deps));
    await machine.opened;
    return machine as StateMachine<object, unknown, unknown> as StateMachine<
      State,
      Command,
      Result
    >;
  }

  #keep<Part extends Running>(part: Part): Part {
    this.#running.add(part);
    void part.ended.then(() => this.#running.delete(part));
    return part;
  }
}
