/**
 * The keys of a set of entities. Each begins with `entities/NAME//`:
 *
 *     data/ID/KEY                        a value of the storage; without KEY: the alarm
 *     alarm/SHARD/TIME/ID                the index by which a shard's owner finds due alarms
 *     inbox/SHARD/TIME/ID/SENDER/ORDER   a send that has not run yet; TIME 0: it has no delay
 *     result/ID/CALL                     a remembered result, under a lease
 *     results/KIND/LEASE                 the bytes of the results under that lease
 *     guard/SHARD                        written when a held entity gives up its transaction
 *     running/ID/CALL                    marks a run that may have crashed its last host
 *
 * Programs of different releases share these keys, so the layout must not change.
 */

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
  const prefix = `entities/${name}//`;
  const alarms = timeIndex(`${prefix}alarm/`, (key, rest) => ({ id: rest, key, next: `${key}\0` }));
  const inbox = timeIndex(`${prefix}inbox/`, (key, rest) => {
    const sends = key.slice(0, key.lastIndexOf('/') + 1);
    const id = decodeURIComponent(rest.slice(0, rest.indexOf('/')));
    return { id, key: sends, next: endOfPrefix(sends) };
  });
  return {
    name,
    shards: `entities/${name}`,
    topic: prefix,
    alarms,
    inbox,
    subject: (id: string) => `"${id}" of "${name}"`,
    data: (id: string) => `${prefix}data/${encodeURIComponent(id)}/`,
    result: (id: string, call: string) => `${prefix}result/${encodeURIComponent(id)}/${call}`,
    results: (kind: string) => `${prefix}results/${kind}/`,
    guard: (shard: number) => `${prefix}guard/${shard}`,
    running: (id: string, call: string) => `${prefix}running/${encodeURIComponent(id)}/${call}`,
  };
}

/** The first key behind all keys with a prefix that ends in a slash. "0" follows "/". */
export function endOfPrefix(prefix: string): string {
  return `${prefix.slice(0, -1)}0`;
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
