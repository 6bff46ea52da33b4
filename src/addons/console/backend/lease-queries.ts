/**
 * Answers the console's queries about leases, locks and elections.
 *
 * Invariant: a queue has the same keys in the same order as for the clients that wait in it. That
 * includes a key without a lease, which holds the lock until it is deleted.
 */

import { unlessThrown } from '../../../core/base/errors.ts';
import { byteText, fromUtf8Text, textBytes } from '../../../core/base/text/byte-text.ts';
import { excerpt, finderOf } from '../../../core/base/text/excerpts.ts';
import type {
  Leases_Lease,
  Locks_Queue,
  NamesRequest,
} from '../../../proto/generated/quorate/console/v1/console.ts';
import {
  etcdQueueOf,
  etcdSuffixOf,
  type LockQueue,
} from '../../../service/api/common/lock-turn.ts';
import {
  browsing,
  nameOf,
  rowsMax,
  type View,
} from '../../../service/api/quorate/methods/browsing.ts';
import { queueOf } from '../../../service/api/quorate/methods/lock-methods.ts';
import { Slices } from '../../../service/api/quorate/methods/slices.ts';
import { formatLeaseId, type LeaseId, leaseIdOf64 } from '../../../service/model/lease-id.ts';
import { parseShardKey } from '../../../service/proto/client/shard-keys.ts';
import type { ConsoleMethods, QueryDeps } from './console-methods.ts';

/** The most leases in one page of the list. `keysListedMax` is the most keys that are named for
 * each lease. */
const leasesListedMax = 100;
const keysListedMax = 3;

/** The most leases and keys that are searched for the queues of locks and elections. Long keys
 * count as several. */
export const searchedMax = 100_000;

/** The waiters that are shown for each queue. A page with few queues shows up to `waitersMax` in
 * all, so that a search reaches every holder of a semaphore. */
const waitersMin = 20;
const waitersMax = 2000;

/** The most bytes that are shown of the value by which a client describes itself. */
const valueBytesMax = 200;

/** Matches a key in the queue of one of Quorate's own locks and elections. The groups are the kind,
 * the name, and the number of holders. */
const ownWaiter = /^(lock|election)\/(.+?)\/\/(?:of-(\d+)\/)?/s;

/** The handlers of the console's queries about leases and locks, by method name. */
export function leaseQueries(deps: QueryDeps) {
  return {
    getLeases: browsing(deps, 'root', ({ lease: after }, view) => {
      const ids = view.state.leases.list(leaseIdOf64(after), leasesListedMax + 1);
      const leases = ids.slice(0, leasesListedMax).map((id) => leaseRow(view, id));
      return { leases, more: ids.length > leasesListedMax, count: view.state.leases.size };
    }),

    getLocks: browsing(deps, 'root', (request, view) => locksOf(deps, request, view)),
  } satisfies ConsoleMethods;
}

function leaseRow(view: View, lease: LeaseId): Leases_Lease {
  const { ttlMillis = 0, keys: all = [] } = view.state.leases.state(lease) ?? {};
  const first: string[] = [];
  for (const key of all) if (first.push(key) > keysListedMax) break;
  let remainingMillis = 0;
  // A stale read calls back synchronously, so `remainingMillis` is set before it is used.
  view.replica.lease({ lease, withKeys: false }, 'stale', (outcome) => {
    if (outcome.ok) remainingMillis = Math.ceil(outcome.value.remainingMillis / 1000) * 1000;
  });
  const keys = first.slice(0, keysListedMax).map((key) => view.copy(key));
  const more = first.length > keysListedMax;
  return { lease: String(lease), state: { ttlMillis, remainingMillis, keys, more } };
}

/** A key with the start of its value. */
interface Found {
  readonly key: string;
  readonly value: string;
  readonly lease: LeaseId;
  readonly createRevision: number;
}

function headOf(value: Uint8Array): string {
  return excerpt(byteText(value.subarray(0, valueBytesMax + 1)), 0, valueBytesMax);
}

/** Yields the keys of a range, and lets the server work between. */
export async function* keysIn(view: View, slices: Slices, from: string, end: string | null) {
  for (let next: string | null = from; next !== null;) {
    const { reader } = view.state.keyChanges;
    const start: string = next;
    const part: Found[] = [];
    next = null;
    for (const version of reader.list({ from: start, end })) {
      if (version === null) continue;
      const { key, lease, createRevision } = version;
      part.push({ key, lease, createRevision, value: headOf(reader.valueOf(version)) });
      if (!slices.did(key.length)) continue;
      next = `${key}\0`;
      break;
    }
    yield* part;
    if (next !== null) await slices.pause();
  }
}

interface Queue extends LockQueue {
  readonly kind: string;
  readonly name: string;
  /** The values by which its clients describe themselves, as far as they were read. */
  readonly clients: string[];
}

/** The queues that were found, by an id that sorts as their names do. */
type Queues = Map<string, Queue>;

/** Finds Quorate's own queues by the prefixes of their keys. @returns whether it has found all */
async function findOwnQueues(view: View, slices: Slices, queues: Queues): Promise<boolean> {
  let left = searchedMax;
  for (const kind of ['lock', 'election'] as const) {
    for await (const { key, value } of keysIn(view, slices, `${kind}/`, `${kind}0`)) {
      left -= 1 + (key.length >>> 8);
      if (left <= 0) return false;
      const [, , name, holders = '1'] = ownWaiter.exec(key) ?? [];
      const id = `${name}\0${kind} ${holders}`;
      queues.get(id)?.clients.push(value);
      if (name === undefined || queues.has(id)) continue;
      const queue = unlessThrown(() => queueOf(kind, fromUtf8Text(name), Number(holders)));
      if (queue) queues.set(id, { ...queue, kind, name, clients: [value] });
    }
  }
  return true;
}

/** Finds the queues of etcd's clients, which may have any name, by the keys of all leases.
 * @returns whether it has found all */
async function findEtcdQueues(view: View, slices: Slices, queues: Queues): Promise<boolean> {
  let left = searchedMax;
  for (let after: LeaseId = 0; ;) {
    const ids: readonly LeaseId[] = view.state.leases.list(after, 128);
    if (ids.length === 0 || left <= 0) return left > 0;
    for (const lease of ids) {
      after = lease;
      left -= 1;
      for (const key of view.state.leases.state(lease)?.keys ?? []) {
        addEtcdQueue(view, queues, key, lease);
        left -= 1 + (key.length >>> 8);
        if (left <= 0) break;
        if (slices.did()) await slices.pause();
      }
      if (slices.did()) await slices.pause();
    }
  }
}

/** Adds the queue of a key, if the key ends as etcd's clients end that of a waiter with this
 * lease. */
function addEtcdQueue(view: View, queues: Queues, key: string, lease: LeaseId): void {
  const suffix = etcdSuffixOf(lease);
  if (!key.endsWith(suffix) || parseShardKey(key) !== null) return;
  const name = key.slice(0, -suffix.length);
  const queue = { ...etcdQueueOf(textBytes(name)), kind: 'etcd', name, clients: [] };
  const { clients } = queues.getOrInsert(`${name}\0etcd`, queue);
  const { reader } = view.state.keyChanges;
  for (const version of reader.list({ from: key, end: `${key}\0` })) {
    // The page describes a client without a value by its lease.
    if (version) clients.push(headOf(reader.valueOf(version)) || formatLeaseId(lease));
  }
}

async function locksOf({ load }: QueryDeps, request: NamesRequest, view: View) {
  const slices = new Slices(view.clock);
  const [find, from] = [finderOf(nameOf(request.text)), nameOf(request.from)];
  const queues: Queues = new Map();
  const hasOwn = await findOwnQueues(view, slices, queues);
  const isComplete = (await findEtcdQueues(view, slices, queues)) && hasOwn;
  const matches = ({ name, clients }: Queue) => [name, ...clients].some((one) => find(one) >= 0);
  const ids = [...queues].flatMap(([id, queue]) => (id >= from && matches(queue) ? id : []));
  const [rows, next] = [[] as Locks_Queue[], ids.sort()[rowsMax]];
  let left = searchedMax;
  for (const id of ids.slice(0, rowsMax)) {
    if (left <= 0) return { queues: rows, isComplete, next: view.copy(id) };
    const { kind, name, holders, keys, isSequential } = queues.get(id) as Queue;
    const all: Found[] = [];
    const range = [byteText(keys.key), keys.end && byteText(keys.end)] as const;
    for await (const one of keysIn(view, slices, ...range)) {
      if (all.push(one) >= searchedMax) break;
    }
    left -= all.length;
    if (!isSequential) all.sort((a, b) => a.createRevision - b.createRevision);
    const waiters = all.slice(0, Math.max(waitersMin, waitersMax / ids.length)).map((one) => ({
      key: view.copy(one.key),
      value: view.copy(one.value),
      lease: String(one.lease),
      token: one.createRevision,
      since: load.timeOf(one.createRevision, view.clock.wallMillis()),
    }));
    if (all.length > 0)
      rows.push({ kind, name: view.copy(name), holders, length: all.length, waiters });
  }
  return { queues: rows, isComplete, next: next === undefined ? null : view.copy(next) };
}
