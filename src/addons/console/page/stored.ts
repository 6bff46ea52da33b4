/**
 * Reads and writes keys and znodes in the same way.
 *
 * Invariant: a write changes a key only if the key is still as the operator saw it, or as their own
 * write has left it since. No write takes a key's lease away.
 */

import { textBytes } from '../../../core/base/text/byte-text.ts';
import { call, type Failure, type RequestOf } from './server.ts';
import { nounOf, shownName } from './text.ts';

/** The two namespaces of a cluster: the key-value store, and ZooKeeper's znodes. */
export type Space = 'keys' | 'znodes';

/** A key or a znode with its value. `revision` is the revision or zxid of its last write; 0: the
 * key does not exist. */
export interface Pair {
  readonly key: string;
  readonly value: string;
  readonly revision: number;
  /** The id of the key's lease, or of an ephemeral znode's session, in decimal; `0`: none. */
  readonly lease: string;
  /** The line of the file from which the key is imported. */
  readonly line?: number;
}

/** Sets or deletes a key or a znode. */
export interface Change {
  readonly key: string;
  /** The new value; null: delete the key. */
  readonly value: string | null;
  /** The revision or zxid that the key must have for the change to succeed. 0: the key must not
   * exist. */
  readonly expected: number;
}

/** Reads one key or znode; null: it does not exist. */
export async function read(space: Space, key: string, signal?: AbortSignal): Promise<Pair | null> {
  if (space === 'znodes') {
    const { exists, data, zxid, lease } = await call('getZnode', { path: textBytes(key) }, signal);
    return exists ? { key, value: data, revision: zxid, lease } : null;
  }
  const [found] = (await call('get', { key: textBytes(key) }, signal)).keys;
  return found
    ? { key, value: found.value, revision: found.modRevision, lease: found.lease }
    : null;
}

/** Searches keys or znodes, and yields the results page by page. */
export async function* search(space: Space, request: RequestOf<'search'>, signal: AbortSignal) {
  for (let from = ''; ;) {
    const own = { ...request, znodes: space === 'znodes', from: textBytes(from) };
    const part = await call('search', own, signal);
    yield part;
    if (part.next === null) return;
    from = part.next;
  }
}

/** Whether a key or a znode exists, or any with a prefix. */
export async function exists(space: Space, name: string, isPrefix: boolean): Promise<boolean> {
  if (!isPrefix) return (await read(space, name)) !== null;
  const request = { prefix: textBytes(name), znodes: space === 'znodes' };
  const { hits, next } = await call('search', request);
  return hits.length > 0 || next !== null;
}

/** Reads many keys or znodes, a few at a time. */
export async function* readAll(space: Space, keys: readonly string[], signal?: AbortSignal) {
  for (let at = 0; at < keys.length; at += readsMax) {
    const part = keys.slice(at, at + readsMax).map((key) => read(space, key, signal));
    yield (await Promise.all(part)).filter((pair) => pair !== null);
  }
}

const readsMax = 16;

/** The newest changes of single keys that this page has sent. Each is noted before it is sent,
 * because its effect may be seen before its answer, and also after a time-out. */
let sent: readonly (Change & { readonly space: Space })[] = [];
const sentMax = 20;

/** Forgets the values that this page has written. */
export function forgetWrites(): void {
  sent = [];
}

/** Whether a write of this page has brought a key from the revision `seen` to what it is `now`. */
export function isOwnWrite(space: Space, seen: number, now: Pair): boolean {
  if (seen === 0 || now.revision <= seen) return false;
  return sent.some(({ space: its, key, value, expected }) => {
    return its === space && key === now.key && value === now.value && expected >= seen;
  });
}

/** Makes all changes atomically, or none. Resolves with a line for the operator. */
export async function write(
  space: Space,
  changes: readonly Change[],
  signal?: AbortSignal,
): Promise<string> {
  const [one, other] = changes;
  if (one === undefined || other !== undefined) return await writeOnce(space, changes, signal);
  sent = [...sent.slice(1 - sentMax), { ...one, space }];
  try {
    return await writeOnce(space, changes, signal);
  } catch (error) {
    if (((error as Failure).code ?? 'CONFLICT') !== 'CONFLICT') throw error;
    // The other write may be the operator's own, whose answer was late or lost.
    const now = await read(space, one.key, signal);
    if (now?.value === one.value)
      return `nothing was changed: the ${nounOf(space)} is like this already`;
    if (now === null || !isOwnWrite(space, one.expected, now)) throw error;
    return await write(space, [{ ...one, expected: now.revision }], signal);
  }
}

async function writeOnce(space: Space, changes: readonly Change[], signal?: AbortSignal) {
  if (space === 'znodes') return await editZnodes(changes, signal);
  // A key that is gone has the revision 0. It stops no deletion, which can so be repeated.
  const compares = changes.map(({ key, value, expected }) =>
    value === null ? { ...isAt(key, expected + 1), relation: '<' } : isAt(key, expected),
  );
  const success = changes.map(({ key, value, expected }) => opOf(key, value, expected > 0));
  const { succeeded, revision } = await transact({ compares, success }, signal);
  if (succeeded) return `saved in revision ${revision}`;
  const [one, other] = changes;
  if (one === undefined || other !== undefined) {
    const seen = new Map(changes.map(({ key, expected }) => [key, expected]));
    const all = (await Array.fromAsync(readAll(space, [...seen.keys()], signal))).flat();
    const changed = all.find(({ key, revision }) => revision !== seen.get(key));
    const which = changed ? `the key ${shownName(changed.key)}` : 'a key';
    throw new Error(`someone has changed ${which} meanwhile`);
  }
  if (one.expected === 0) throw new Error('this key exists already');
  throw new Error('this key has expired, or someone has changed it meanwhile');
}

/**
 * Writes keys or znodes in one step, as `quorate import` does.
 * @param replaces whether existing keys get the new values. They keep their leases
 * @returns the keys that were skipped because they exist
 */
export async function writeNew(space: Space, pairs: readonly Pair[], replaces: boolean) {
  if (space === 'znodes') {
    const existing = new Set<string>();
    const asked = replaces ? [] : pairs.map(({ key }) => key);
    for await (const part of readAll(space, asked)) {
      for (const { key } of part) existing.add(key);
    }
    const wanted = pairs.filter(({ key }) => !existing.has(key));
    const expected = replaces ? null : 0;
    if (wanted.length > 0) await editZnodes(wanted.map((pair) => ({ ...pair, expected })));
    return [...existing];
  }
  const success = pairs.map(({ key, value }) => {
    const failure = replaces ? [opOf(key, value, true)] : [];
    const txn = { compares: [isAt(key, 0)], success: [opOf(key, value, false)], failure };
    return { op: { $case: 'txn', value: txn } } as const;
  });
  const { results } = await transact({ success });
  return pairs.flatMap(({ key }, at) => {
    const result = results[at]?.result;
    return !replaces && result?.$case === 'txn' && !result.value.succeeded ? key : [];
  });
}

type Edit = Omit<Change, 'expected'> & { readonly expected: number | null };

async function editZnodes(changes: readonly Edit[], signal?: AbortSignal): Promise<string> {
  const edits = changes.map(({ key, value, expected: expectZxid }) => {
    return {
      path: textBytes(key),
      data: textBytes(value ?? ''),
      delete: value === null,
      expectZxid,
    };
  });
  return `saved with zxid 0x${(await call('editZnodes', { edits }, signal)).zxid.toString(16)}`;
}

/** How long the cluster remembers a transaction of the console, milliseconds. That is longer than
 * two calls take. */
const idempotencyMillis = 120_000;

/** Runs a transaction, and asks once more if its answer is lost. The idempotency key makes the
 * cluster answer the second call with the result of the first. Deletions need no such key, and a
 * cluster whose quota is used up would reject it. */
async function transact(txn: RequestOf<'txn'>, signal?: AbortSignal) {
  const idempotencyKey = `console-${crypto.getRandomValues(new Uint8Array(12)).toHex()}`;
  const isDeletion = txn.success?.every(({ op }) => op?.$case === 'delete');
  const request = isDeletion ? txn : { ...txn, idempotencyKey, idempotencyMillis };
  const send = () => call('txn', request, signal);
  return await send().catch((first: Failure) => {
    if (first.code !== 'DISCONNECTED' && first.code !== 'LEADER_CHANGED') throw first;
    // Only the first error says that the outcome is unknown.
    return send().catch(() => Promise.reject(first));
  });
}

function isAt(key: string, revision: number) {
  return { key: textBytes(key), target: { $case: 'modRevision', value: revision } as const };
}

function opOf(name: string, value: string | null, keepLease: boolean) {
  const key = textBytes(name);
  if (value === null) return { op: { $case: 'delete', value: { key } } } as const;
  return { op: { $case: 'put', value: { key, value: textBytes(value), keepLease } } } as const;
}
