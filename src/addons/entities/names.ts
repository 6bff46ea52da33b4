/**
 * The keys of a set of entities. Each begins with `entities/NAME//`:
 *
 *     data/ID/KEY                        a value of the storage; without KEY: the alarm
 *     alarm/SHARD/TIME/ID                the index by which a shard's owner finds due alarms; its
 *                                        value is empty, unless the alarm has failed
 *     inbox/SHARD/TIME/ID/SENDER/SEND    a send that has not run yet; TIME 0: it has no delay
 *     result/ID/CALL                     a remembered result, under a lease
 *     results/KIND/LEASE                 the bytes of the results under that lease
 *     guard/SHARD                        written when a held entity gives up its transaction
 *     running/ID/CALL/ROUND              marks a run that may have crashed its last host
 *
 * Programs of different releases share these keys, so the layout must not change.
 */

import { entitiesPrefix, operatorMark, prefixOfSet } from '../../service/model/entity-names.ts';

/** The number of shards of every set. It is fixed, because the indexes depend on it. Up to 25
 * programs get shares that differ by a tenth at most. */
export const shardCount = 256;

/** An alarm, or all sends of one sender that are due at one time. */
export interface Due {
  readonly shard: number;
  /** Wall clock, milliseconds since 1970. */
  readonly at: number;
  readonly id: string;
  /** The key of the alarm in its index, or the prefix of the sends. */
  readonly key: string;
  /** The first key behind those of this item. */
  readonly next: string;
}

/** Keys that are sorted by shard and time. */
export interface TimeIndex {
  readonly prefix: string;
  key(shard: number, at: number, rest: string): string;
  /** The first key behind those of a shard. */
  end(shard: number): string;
  parse(key: string): Due;
}

/** The names that one set uses. */
export type Names = ReturnType<typeof namesOf>;

/** Builds the names that the set with this name uses. */
export function namesOf(name: string) {
  const prefix = prefixOfSet(name);
  const alarms = timeIndex(`${prefix}alarm/`, (key, rest) => ({ id: rest, key, next: `${key}\0` }));
  const inbox = timeIndex(`${prefix}inbox/`, (key, rest) => {
    const sends = key.slice(0, key.lastIndexOf('/') + 1);
    const id = idOf(rest.slice(0, rest.indexOf('/'))) ?? '';
    return { id, key: sends, next: endOfPrefix(sends) };
  });
  return {
    name,
    shards: entitiesPrefix + name,
    topic: prefix,
    /** It does not begin as `topic` does, so no permission for the prefix of calls includes it. */
    operatorTopic: operatorMark + prefix,
    alarms,
    inbox,
    subject: (id: string) => `"${id}" of "${name}"`,
    allData: `${prefix}data/`,
    data: (id: string) => `${prefix}data/${encodeURIComponent(id)}/`,
    result: (id: string, call: string) => `${prefix}result/${encodeURIComponent(id)}/${call}`,
    results: (kind: string) => `${prefix}results/${kind}/`,
    guard: (shard: number) => `${prefix}guard/${shard}`,
    running: (id: string, call: string, round: number) =>
      `${prefix}running/${encodeURIComponent(id)}/${call}/${round}`,
  };
}

/** The id that a part of a key stands for; null: the library has not written that key. */
export function idOf(part: string): string | null {
  try {
    return decodeURIComponent(part);
  } catch {
    return null;
  }
}

/** The first key behind all keys with a prefix that ends in a printable character of ASCII. */
export function endOfPrefix(prefix: string): string {
  return prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1);
}

/** Writes a whole number so that texts sort as their numbers do. */
export function sortable(number: number): string {
  return String(number).padStart(16, '0');
}

function timeIndex(
  prefix: string,
  itemOf: (key: string, rest: string) => Pick<Due, 'id' | 'key' | 'next'>,
): TimeIndex {
  return {
    prefix,
    key: (shard, at, rest) => `${prefix}${shard}/${sortable(at)}/${rest}`,
    end: (shard) => endOfPrefix(`${prefix}${shard}/`),
    parse(key) {
      const [shard, at, ...rest] = key.slice(prefix.length).split('/');
      return { shard: Number(shard), at: Number(at), ...itemOf(key, rest.join('/')) };
    },
  };
}
