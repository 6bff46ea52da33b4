/**
 * Reads and writes keys and znodes in the same way.
 *
 * Invariant: a write changes a key only if the key is still as the operator saw it.
 */

import { textBytes } from '../../base/text/byte-text.js';
import { call, type RequestOf } from './server.js';

/** The two namespaces of a cluster: the key-value store, and ZooKeeper's znodes. */
export type Space = 'keys' | 'znodes';

/** A key or a znode with its value. `revision` is the revision or zxid of its last write; 0: the
 * key does not exist. */
export interface Pair {
  readonly key: string;
  readonly value: string;
  readonly revision: number;
}

/** Sets or deletes a key or a znode. */
export interface Change {
  readonly key: string;
  /** The new value; null: delete the key. */
  readonly value: string | null;
  /** The revision or zxid that the key must have for the change to succeed. 0: the key must not
   * exist. Null: any. */
  readonly expected: number | null;
}

/** Reads one key or znode; null: it does not exist. */
export async function read(space: Space, key: string, signal: AbortSignal): Promise<Pair | null> {
  if (space === 'znodes') {
    const { exists, data, zxid } = await call('getZnode', { path: textBytes(key) }, signal);
    return exists ? { key, value: data, revision: zxid } : null;
  }
  const [found] = (await call('get', { key: textBytes(key) }, signal)).keys;
  return found ? { key, value: found.value, revision: found.modRevision } : null;
}

/** Searches keys or znodes, and yields the results page by page. */
export async function* search(space: Space, request: RequestOf<'search'>, signal: AbortSignal) {
  for (let from = ''; ; ) {
    const own = { ...request, znodes: space === 'znodes', from: textBytes(from) };
    const part = await call('search', own, signal);
    yield part;
    if (part.next === null) return;
    from = part.next;
  }
}

/** Makes all changes atomically, or none. Resolves with a line for the operator. */
export async function write(space: Space, ...changes: readonly Change[]): Promise<string> {
  if (space === 'znodes') {
    const edits = changes.map(({ key, value, expected: expectZxid }) => {
      return {
        path: textBytes(key),
        data: textBytes(value ?? ''),
        delete: value === null,
        expectZxid,
      };
    });
    return `saved with zxid 0x${(await call('editZnodes', { edits })).zxid.toString(16)}`;
  }
  const compares = changes.flatMap(({ key, expected }) => {
    if (expected === null) return [];
    return { key: textBytes(key), target: { $case: 'modRevision', value: expected } as const };
  });
  const { succeeded, revision } = await call('txn', { compares, success: changes.map(opOf) });
  if (succeeded) return `saved in revision ${revision}`;
  throw new Error('a key exists already, or someone has changed it meanwhile');
}

function opOf({ key: name, value, expected }: Change) {
  const key = textBytes(name);
  if (value === null) return { op: { $case: 'delete', value: { key } } } as const;
  // An edited key keeps its lease.
  const put = { key, value: textBytes(value), keepLease: Boolean(expected) };
  return { op: { $case: 'put', value: put } } as const;
}
