/**
 * Counts the shards of programs, for the metrics. Shards are keys, so this reads the server's own
 * state. Each set costs two short reads, however many shards it has.
 */

import { utf8Bytes } from '../../../core/base/text/utf8.ts';
import type { RangeResult } from '../../model/data.ts';
import { parseShardKey, shardKeysOf, shardsPrefix } from '../../proto/client/shard-keys.ts';
import type { ReplicaApi } from '../../serving/api.ts';
import { prefixEnd, wholeRange } from '../../state/commands/built-commands.ts';
import type { RangeOp } from '../../state/commands/key-commands.ts';

/** The most sets of shards that are counted. A scrape must stay cheap. */
const setsMax = 100;

/** The sums over all sets of shards. */
export interface ShardCounts {
  owned: number;
  unowned: number;
}

/** Counts the shards of all sets that have participants. */
export async function countShards(replica: Pick<ReplicaApi, 'readKeys'>): Promise<ShardCounts> {
  const read = (op: RangeOp) =>
    new Promise<RangeResult | null>((resolve) => {
      replica.readKeys(op, 'stale', (outcome) => {
        resolve(outcome.ok && outcome.value.result.kind === 'range' ? outcome.value.result : null);
      });
    });
  const rangeOf = (prefix: string) =>
    wholeRange({ key: utf8Bytes(prefix), end: prefixEnd(utf8Bytes(prefix)) });
  const counts = { owned: 0, unowned: 0 };
  let rest = { ...rangeOf(shardsPrefix), keysOnly: true, limit: 1 };
  for (let sets = 0; sets < setsMax; sets++) {
    // The keys of participants come first in a set.
    const [first] = (await read(rest))?.keys ?? [];
    if (first === undefined) break;
    const found = parseShardKey(new TextDecoder().decode(first.key));
    rest = { ...rest, key: prefixEnd(first.key) };
    if (found === null || found.kind === 'shard') continue;
    const keys = shardKeysOf(found.name);
    const owned = (await read({ ...rangeOf(keys.shards), countOnly: true }))?.count ?? 0;
    counts.owned += owned;
    counts.unowned += Math.max(0, found.count - owned);
    rest = { ...rest, key: prefixEnd(utf8Bytes(keys.prefix)) };
  }
  return counts;
}
