/**
 * Finds the rows in the inbox of one entity. The inbox is sorted by shard and time, so this reads
 * the keys of all sends of the entity's shard, which are a 256th of the set's.
 */

import type { KeyCalls } from '../../../service/client/calls/key-calls.ts';
import type { CallOptions } from '../../../service/client/types/calls.ts';
import type { Due, Names } from '../names.ts';
import { hasFailed } from '../sends.ts';

const decoder = new TextDecoder();

/** The key of a send. */
export interface RowKey {
  readonly key: string;
  readonly due: Due;
  readonly hasFailed: boolean;
}

/** The sends to an entity. Those of one sender are in the order in which they would run. */
export async function rowsOf(
  keys: KeyCalls,
  { names, shard, id }: { readonly names: Names; readonly shard: number; readonly id: string },
  limits: CallOptions,
): Promise<RowKey[]> {
  const { inbox } = names;
  const ofShard = { from: inbox.key(shard, 0, ''), to: inbox.end(shard) };
  const rows: RowKey[] = [];
  for await (const row of keys.rangeAll(ofShard, { ...limits, keysOnly: true })) {
    const key = decoder.decode(row.key);
    const due = inbox.parse(key);
    if (due.id === id) rows.push({ key, due, hasFailed: hasFailed(row) });
  }
  return rows;
}
