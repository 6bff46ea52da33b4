/**
 * A page of the entities of a set: of all that have stored something, or of those that are stuck.
 * Both kinds have the order of the entities' keys.
 */

import type { takes } from '../arguments.ts';
import type { EntityPage } from '../entity-view-shapes.ts';
import { endOfPrefix, idOf, type Names } from '../names.ts';
import { hasFailed } from '../sends.ts';
import { groupsOfKeys } from './groups.ts';
import { askForView, assertSetExists, Hosts, type Look } from './hosts.ts';
import type { Problem } from './requests.ts';

type Wanted = ReturnType<typeof takes.listEntities.options>;

const decoder = new TextDecoder();

/** A page of the entities that have a value or an alarm. */
export async function storedPage(look: Look, names: Names, wanted: Wanted): Promise<EntityPage> {
  const { after, limit } = wanted;
  const base = names.allData;
  const prefix = base + encodeURIComponent(wanted.prefix);
  const from = after === undefined ? prefix : endOfPrefix(names.data(after));
  const entities: EntityPage['entities'][number][] = [];
  for await (const part of groupsOfKeys(look, { base, separator: '/', prefix, from })) {
    const id = idOf(part);
    if (id !== null && entities.push({ id, problems: [] }) > limit) break;
  }
  if (entities.length === 0) await assertSetExists(look, names);
  return pageOf(entities, limit, []);
}

/** A page of the entities with an old or failing call, alarm or send. */
export async function stuckPage(look: Look, names: Names, wanted: Wanted): Promise<EntityPage> {
  const { oldMillis, limit } = wanted;
  const hosts = await Hosts.read(look, names);
  if (hosts.all.length === 0) await assertSetExists(look, names);
  const first = new FirstStuck(names, wanted);
  const warnings: string[] = [];
  const ask = async ({ name: host }: { readonly name: string }) => {
    const told = await askForView<Problem[]>(look, { names, host }, { op: 'stuck', oldMillis });
    if ('warning' in told) warnings.push(told.warning);
    else for (const problem of told.result) first.add(problem);
  };
  await Promise.all(hosts.all.map(ask));
  const alarms = { prefix: names.alarms.prefix };
  const lateBefore = look.core.clock.wallMillis() - oldMillis;
  for await (const { key, value } of look.keys.rangeAll(alarms, look.limits())) {
    const { id, at } = names.alarms.parse(decoder.decode(key));
    if (value.length > 0) first.add([id, 'its alarm fails']);
    else if (at < lateBefore) first.add([id, 'its alarm is overdue']);
  }
  const options = { ...look.limits(), keysOnly: true };
  for await (const row of look.keys.rangeAll({ prefix: names.inbox.prefix }, options)) {
    const { id, at, shard } = names.inbox.parse(decoder.decode(row.key));
    // A send without a delay has no time. An owner tells what keeps it from running that send.
    const isLate = at === 0 ? hosts.ownerOf(shard) === null : at < lateBefore;
    if (hasFailed(row)) first.add([id, 'a send to it fails']);
    else if (isLate) first.add([id, 'a send to it is overdue']);
  }
  return pageOf(first.sorted(), limit, warnings);
}

/** Keeps the stuck entities of one page, and the one after it. After an outage, all may be stuck. */
class FirstStuck {
  readonly #names: Names;
  readonly #wanted: Wanted;
  #problems = new Map<string, Set<string>>();

  constructor(names: Names, wanted: Wanted) {
    this.#names = names;
    this.#wanted = wanted;
  }

  add([id, words]: Problem): void {
    const { prefix, after, limit } = this.#wanted;
    if (!id.startsWith(prefix)) return;
    if (after !== undefined && this.#names.data(id) <= this.#names.data(after)) return;
    this.#problems.getOrInsertComputed(id, () => new Set()).add(words);
    if (this.#problems.size <= 2 * (limit + 1)) return;
    this.#problems = new Map(this.sorted().map(({ id, problems }) => [id, new Set(problems)]));
  }

  sorted(): EntityPage['entities'] {
    const keyOf = this.#names.data;
    return Array.from(this.#problems, ([id, problems]) => ({ id, problems, key: keyOf(id) }))
      .sort((a, b) => (a.key < b.key ? -1 : 1))
      .slice(0, this.#wanted.limit + 1)
      .map(({ id, problems }) => ({ id, problems: [...problems] }));
  }
}

/** @param found one more than the limit, if there is a next page */
function pageOf(found: EntityPage['entities'], limit: number, warnings: string[]): EntityPage {
  const entities = found.slice(0, limit);
  return { entities, next: found.length > limit ? (entities.at(-1)?.id ?? null) : null, warnings };
}
