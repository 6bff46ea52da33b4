/**
 * Answers the console's queries about the programs of the fleet, the shards that they own, and the
 * sets of entities.
 *
 * Invariant: a set of shards is never divided between two pages.
 */

import { hash } from 'node:crypto';
import { utf8Text } from '../../../core/base/text/byte-text.ts';
import { finderOf } from '../../../core/base/text/excerpts.ts';
import type { Writable } from '../../../core/wire/protobuf.ts';
import { tagsText } from '../../../core/wire/status/tags.ts';
import type {
  NamesRequest,
  Shards_Set,
} from '../../../proto/generated/quorate/console/v1/console.ts';
import type { Authorizer } from '../../../service/api/auth/authorizer.ts';
import { principalOf } from '../../../service/api/auth/guarded-calls.ts';
import { visibleMembers, withPermissions } from '../../../service/api/auth/program-access.ts';
import type { Call } from '../../../service/api/grpc/methods.ts';
import { failure } from '../../../service/api/quorate/calls.ts';
import {
  browsing,
  nameOf,
  rowsMax,
  type View,
} from '../../../service/api/quorate/methods/browsing.ts';
import { Slices } from '../../../service/api/quorate/methods/slices.ts';
import { parseShardKey, shardsPrefix } from '../../../service/proto/client/shard-keys.ts';
import type { ConsoleMethods, QueryDeps } from './console-methods.ts';
import { keysIn, searchedMax } from './lease-queries.ts';
import { withClient } from './library.ts';

/** A page of shards ends with the set in which it has listed this many keys. */
const shardKeysMax = 10_000;

/** The handlers of the console's queries about the fleet, by method name. */
export function fleetQueries(deps: QueryDeps) {
  return {
    getFleet: browsing(deps, 'user', async (request: NamesRequest, view, call) =>
      pageOf(await membersOf(request, view, call, deps.authorizer), request, view),
    ),
    getShards: browsing(deps, 'root', async (request: NamesRequest, view, call) => {
      const isSearch = request.text.length > 0;
      const members = isSearch ? await membersOf(request, view, call, deps.authorizer) : [];
      return await shardsOf(request, view, members);
    }),
    getEntitySets: browsing(deps, 'root', async (request: NamesRequest, view, call) => {
      const all = await withClient(deps.library, (client) => client.entitySets());
      const isSearch = request.text.length > 0;
      const members = isSearch ? await membersOf(request, view, call, deps.authorizer) : [];
      const matching = new Set(members.flatMap(({ name, isMatch }) => (isMatch ? name : [])));
      const find = finderOf(nameOf(request.text));
      const sets = all
        .map((set) => ({ ...set, hosts: set.hosts.map(({ name }) => name) }))
        .filter(({ name, hosts }) => {
          const words = [name, ...hosts].join('\n');
          return find(utf8Text(words)) >= 0 || hosts.some((host) => matching.has(host));
        });
      return { sets, others: all.length - sets.length };
    }),
  } satisfies ConsoleMethods;
}

type Member = Awaited<ReturnType<typeof membersOf>>[number];

/** The servers and the running programs, and whether each matches the text of the request. */
async function membersOf(
  request: NamesRequest,
  view: View,
  call: Call<never>,
  authorizer: Authorizer,
) {
  const principal = principalOf(call);
  await new Promise<void>((then) => withPermissions(authorizer, principal, then));
  const find = finderOf(nameOf(request.text));
  const { members } = view.replica.roster;
  if (!members.ok) throw failure(members.error);
  const feed = visibleMembers(authorizer, principal, () => {});
  const { members: servers = [], programs = [] } = feed.take() ?? {};
  feed.stop();
  return [
    ...servers.map((one) => ({ ...one, server: '', user: null })),
    ...programs.filter(({ health }) => health !== 'left'),
  ].map((member) => {
    const tags = tagsText(member.tags, ', ');
    const words = [member.name, member.server, member.user, tags].join('\n');
    return { ...member, tags, isMatch: find(utf8Text(words)) >= 0 };
  });
}

function pageOf(members: readonly Member[], request: NamesRequest, view: View) {
  const from = nameOf(request.from);
  const all = members.filter(({ isMatch }) => isMatch);
  const rest = all
    .map((member) => ({ ...member, id: utf8Text(member.name) }))
    .filter(({ id }) => id >= from)
    .sort((a, b) => (a.id < b.id ? -1 : 1));
  const next = rest[rowsMax]?.id;
  return {
    members: rest.slice(0, rowsMax),
    next: next ? view.copy(next) : null,
    count: all.length,
  };
}

/** A participant of a set, with its first key. */
interface Owner {
  readonly key: string;
  readonly value: string;
  readonly lease: string;
  readonly shards: number[];
  isLeaving: boolean;
}

interface ShardSet {
  readonly name: string;
  readonly firstKey: string;
  /** The participants, by their leases. */
  readonly owners: Map<string, Owner>;
  count: number;
  keys: number;
}

/** Yields the sets of shards from a key on. */
async function* setsFrom(view: View, from: string): AsyncGenerator<ShardSet> {
  let set: ShardSet | undefined;
  const range = [from || shardsPrefix, `${shardsPrefix.slice(0, -1)}0`] as const;
  for await (const { key, value, ...found } of keysIn(view, new Slices(view.clock), ...range)) {
    const [part, lease] = [parseShardKey(key), String(found.lease)];
    if (part === null) continue;
    if (set?.name !== part.name) {
      if (set) yield set;
      set = { name: part.name, firstKey: key, owners: new Map(), count: 0, keys: 0 };
    }
    // The keys of participants sort before those of shards, so the first key of a lease names it.
    const owner = set.owners.getOrInsert(lease, {
      key,
      value,
      lease,
      shards: [],
      isLeaving: false,
    });
    owner.isLeaving ||= part.kind === 'leaving';
    if (part.kind === 'shard') owner.shards.push(part.shard);
    else set.count = part.count;
    set.keys += 1;
  }
  if (set) yield set;
}

/**
 * Returns a function that keeps the owners which a search means: those whose value has the text,
 * and the members that match. Nothing ties an owner to a program unless its value is the program's
 * name. So while any member matches, all other owners are kept too, as guesses.
 */
function ownerFilter(text: string, members: readonly Member[]) {
  const find = finderOf(text);
  const matches = new Map(members.map(({ name, isMatch }) => [utf8Text(name), isMatch]));
  const isAnyMatch = members.some(({ isMatch }) => isMatch);
  return (owner: Owner): (Owner & { isGuess?: true })[] => {
    if (find(owner.value) >= 0 || matches.get(owner.value)) return [owner];
    return isAnyMatch && !matches.has(owner.value) ? [{ ...owner, isGuess: true }] : [];
  };
}

async function shardsOf(request: NamesRequest, view: View, members: readonly Member[]) {
  const find = finderOf(nameOf(request.text));
  const ifMeant = ownerFilter(nameOf(request.text), members);
  // This must be the hash of `shardOf` in the library: docs/reference/shards.md.
  const keyHash = hash('sha256', request.key, 'buffer').readUInt32BE();
  const copied = (one: Owner) => ({ ...one, key: view.copy(one.key), value: view.copy(one.value) });
  const sets: Writable<Shards_Set>[] = [];
  let [searched, listed, others] = [0, 0, 0];
  for await (const { name, firstKey, count, keys, ...set } of setsFrom(
    view,
    nameOf(request.from),
  )) {
    if (searched >= searchedMax || listed >= shardKeysMax || sets.length >= rowsMax) {
      return { sets, others, next: view.copy(firstKey) };
    }
    searched += keys;
    const all = [...set.owners.values()];
    const owners = find(name) >= 0 ? all : all.flatMap(ifMeant);
    if (owners.length === 0) {
      others += 1;
      continue;
    }
    listed += keys;
    const keyShard = request.key.length > 0 && count > 0 ? keyHash % count : null;
    const keyOwner = all.find(({ shards }) => shards.includes(keyShard ?? -1));
    sets.push({
      name: view.copy(name),
      count,
      owners: owners.map(copied),
      free: count - all.reduce((sum, { shards }) => sum + shards.length, 0),
      keyShard,
      keyOwner: keyOwner && copied(keyOwner),
    });
  }
  return { sets, others };
}
