/**
 * The client's calls about entities. `entities` hosts and calls them. By the others, an operator or
 * a test sees and controls them: these need none of the program's code, and ./view does their work.
 */

import { remainingLimits } from '../../service/client/calls/caller.ts';
import type { LibraryPartDeps } from '../../service/client/library-part.ts';
import type { CallOptions } from '../../service/client/types/calls.ts';
import { takes } from './arguments.ts';
import { EntitySet } from './entity-set.ts';
import type { Entities, EntitiesOptions, EntityMethods } from './entity-shapes.ts';
import type {
  EntityPage,
  EntityRun,
  EntitySetSummary,
  EntityView,
  ListEntitiesOptions,
  RingEntityOptions,
  Rung,
} from './entity-view-shapes.ts';
import { namesOf } from './names.ts';
import { SharedSets } from './shared-sets.ts';
import { readView } from './view/entity-view.ts';
import { askOwner, type Look } from './view/hosts.ts';
import { storedPage, stuckPage } from './view/pages.ts';
import type { Order } from './view/requests.ts';
import { readSets } from './view/sets.ts';

/** Calls that host and call entities, look into them, and control them. */
export class EntityCalls {
  readonly #deps: LibraryPartDeps;
  readonly #sharedSets: SharedSets;

  /** @internal */
  constructor(deps: LibraryPartDeps) {
    this.#deps = deps;
    const open = (name: string) => deps.keep(new EntitySet(name, undefined, deps));
    this.#sharedSets = new SharedSets(deps.core.clock, open);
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
    this.#deps.caller.begin();
    const set =
      hosted === undefined
        ? this.#sharedSets.use(checked)
        : this.#deps.keep(new EntitySet(checked, hosted, this.#deps));
    return set as Entities<unknown> as Entities<Methods>;
  }

  /**
   * Lists the sets of entities, sorted by name, also those whose hosts are all down.
   * @example
   * for (const { name, hosts } of await client.entitySets()) console.log(name, hosts.length);
   */
  async entitySets(options?: CallOptions): Promise<EntitySetSummary[]> {
    return readSets(this.#look(takes.entitySets.options(options)));
  }

  /**
   * Lists a page of the entities that have a stored value or an alarm, or of those that are stuck.
   * It needs no host.
   * @param set the name of the set
   * @param options a `prefix` of the ids, the page, and whether only `stuck` entities are wanted
   * @throws NOT_FOUND if the set has neither a host nor a key. So do the calls about one entity.
   * @example
   * const { entities } = await client.listEntities('orders', { stuck: true });
   * for (const { id, problems } of entities) console.log(id, problems);
   */
  async listEntities(set: string, options?: ListEntitiesOptions): Promise<EntityPage> {
    const names = namesOf(takes.listEntities.set(set));
    const wanted = takes.listEntities.options(options);
    return (wanted.stuck ? stuckPage : storedPage)(this.#look(wanted), names, wanted);
  }

  /**
   * Shows an entity: its storage, its alarm, the sends to it, what it runs, and its last error. It
   * does not load the entity, and what is stored needs no host.
   * @param set the name of the set
   * @param id the id of the entity
   * @example
   * const { storage, activity, lastError } = await client.showEntity('orders', '17');
   * console.log(storage.get('status'), activity?.running, lastError?.stack);
   */
  async showEntity(set: string, id: string, options?: CallOptions): Promise<EntityView> {
    const place = placeOf(set, id);
    return readView(this.#look(takes.showEntity.options(options)), place.names, place.id);
  }

  /**
   * Ends the method or the alarm that an entity runs, as its time limit would: the run stores
   * nothing, and its `signal` is aborted. A caller gets HANDLER_FAILED, and an alarm or a send runs
   * again after a pause.
   * @param set the name of the set
   * @param id the id of the entity
   * @returns the run that has ended; null: there was none
   * @throws UNREACHABLE if no program hosts the set; UPGRADE_PENDING if the owner takes no requests
   *   of operators. So do the other calls that control an entity. CONFLICT if it runs nothing, but
   *   is held: the message names the entity to cancel.
   * @example
   * console.log((await client.cancelEntity('orders', '17'))?.method);
   */
  async cancelEntity(set: string, id: string, options?: CallOptions): Promise<EntityRun | null> {
    return this.#ask(placeOf(set, id), { op: 'cancel' }, options);
  }

  /**
   * Runs the alarm of an entity and all sends that wait for it now, in the order of their times,
   * also those that are due much later. Resolves when they are stored. What they set or send in
   * turn keeps its time.
   * @param set the name of the set
   * @param id the id of the entity
   * @param options with `due`, only what is due or has failed runs. Use that outside tests
   * @throws HANDLER_FAILED if one has failed, after the others have run; CONFLICT if the entity
   *   stays busy for most of the time limit.
   * @example
   * const { alarm, sends } = await client.ringEntity('carts', 'ann');
   * console.log(alarm, sends);
   */
  async ringEntity(set: string, id: string, options?: RingEntityOptions): Promise<Rung> {
    const place = placeOf(set, id);
    const { due, ...limits } = takes.ringEntity.options(options);
    return this.#ask(place, { op: due ? 'ringDue' : 'ring' }, limits);
  }

  /**
   * Unloads an entity after its present tasks. Its next call reads the storage, and runs `load`.
   * @param set the name of the set
   * @param id the id of the entity
   * @throws CONFLICT if the entity stays busy for most of the time limit.
   * @example
   * await client.reloadEntity('carts', 'ann');
   */
  async reloadEntity(set: string, id: string, options?: CallOptions): Promise<void> {
    await this.#ask(placeOf(set, id), { op: 'reload' }, options);
  }

  /**
   * Deletes the storage of an entity, its alarm and the sends to it, after its present tasks. The
   * results that it remembers stay, so that no repeated call runs twice.
   * @param set the name of the set
   * @param id the id of the entity
   * @returns whether the entity had anything
   * @throws CONFLICT if the entity stays busy for most of the time limit.
   * @example
   * await client.deleteEntity('carts', 'ann');
   */
  async deleteEntity(set: string, id: string, options?: CallOptions): Promise<boolean> {
    return this.#ask(placeOf(set, id), { op: 'delete' }, options);
  }

  /**
   * Deletes the sends of one method that wait for an entity, such as those that can never succeed.
   * The later sends of their senders go on.
   * @param set the name of the set
   * @param id the id of the entity that the sends are for
   * @param method the method that they name
   * @returns how many were deleted
   * @throws CONFLICT if the entity stays busy for most of the time limit.
   * @example
   * console.log(await client.dropSends('accounts', 'shop', 'deposti'));
   */
  async dropSends(set: string, id: string, method: string, options?: CallOptions): Promise<number> {
    const place = placeOf(set, id);
    return this.#ask(place, { op: 'drop', method: takes.dropSends.method(method) }, options);
  }

  #ask<Result>({ names, id }: Place, order: Order, options?: CallOptions): Promise<Result> {
    return askOwner(this.#look(takes.showEntity.options(options)), names, { ...order, id });
  }

  #look(limits: CallOptions): Look {
    const { caller, core, keys } = this.#deps;
    caller.begin();
    return { core, keys, limits: remainingLimits(core, limits) };
  }
}

type Place = ReturnType<typeof placeOf>;

/** Checks the arguments that name an entity. All calls have the same rules for them. */
function placeOf(set: string, id: string) {
  return { names: namesOf(takes.showEntity.set(set)), id: takes.showEntity.id(id) };
}
