/**
 * The keys of a set of shards. The library writes them, and whoever lists shards reads them:
 *
 *     shards/NAME//participant/COUNT/LEASE           its value describes the participant
 *     shards/NAME//participant/COUNT/LEASE/leaving   the participant takes no more shards
 *     shards/NAME//shard/NUMBER                      its create revision is the fencing token
 *     shards/NAME//waiting-LEASE                     a newcomer asks whether it may join
 *
 * Every key has the lease of its participant, and so ends with it. The owner of a shard is the
 * participant with the same lease. Programs of different releases share these keys, so the layout
 * must not change.
 */

/** The prefix of the keys of all sets. */
export const shardsPrefix = 'shards/';

/** What a key of a set stands for. */
export type ShardKey = { readonly name: string } & (
  | { readonly kind: 'participant' | 'leaving'; readonly count: number }
  | { readonly kind: 'shard'; readonly shard: number }
);

const layout = /^shards\/(.+?)\/\/(?:participant\/(\d+)\/\d+(\/leaving)?|shard\/(0|[1-9]\d*))$/;

/** Builds the keys of the set with this name. */
export function shardKeysOf(name: string) {
  const prefix = `${shardsPrefix}${name}//`;
  const participants = `${prefix}participant/`;
  return {
    prefix,
    participants,
    shards: `${prefix}shard/`,
    participant: (count: number, lease: number) => `${participants}${count}/${lease}`,
    leaving: (count: number, lease: number) => `${participants}${count}/${lease}/leaving`,
    waiting: (lease: number) => `${prefix}waiting-${lease}`,
    shard: (shard: number) => `${prefix}shard/${shard}`,
    /** The two ranges with the participants of any other count. "0" is the character after "/". */
    otherCounts: (count: number) => [
      { from: participants, to: `${participants}${count}/` },
      { from: `${participants}${count}0`, to: `${prefix}participant0` },
    ],
  };
}

/** Whether a key of a set is that of a newcomer, who is no participant yet. */
export function isWaitingKey(key: string): boolean {
  return key.includes('//waiting-');
}

/** Reads a key. Null: it is no key of a participant or a shard. */
export function parseShardKey(key: string): ShardKey | null {
  const [, name, count, leaving, shard] = layout.exec(key) ?? [];
  if (name === undefined) return null;
  if (shard !== undefined) return { name, kind: 'shard', shard: Number(shard) };
  return { name, kind: leaving === undefined ? 'participant' : 'leaving', count: Number(count) };
}
