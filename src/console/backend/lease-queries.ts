/**
 * Answers the console's queries about leases, locks and elections. A lock or an election is a
 * queue of keys with leases, so it is found by the names of the keys of all leases.
 */

import { etcdSuffixOf } from '../../api/common/lock-turn.js';
import { browsing, type View } from '../../api/quorate/browsing.js';
import { Slices } from '../../api/quorate/slices.js';
import { type LeaseId, leaseIdOf64 } from '../../base/lease-id.js';
import type {
  Leases_Lease,
  Locks_Queue,
} from '../../proto/generated/quorate/console/v1/console.js';
import type { ConsoleMethods, QueryDeps } from './console-methods.js';
import type { LoadHistory } from './load-history.js';

/** The most leases in one page of the list. `keysListedMax` is the most keys that are named for
 * each lease. */
const leasesListedMax = 100;
const keysListedMax = 3;

/** The most leases and keys that are searched for the queues of locks and elections. Long keys
 * count as several. */
const searchedMax = 100_000;

/** The most locks and elections in an answer. `waitersMax` is the most waiters that are shown for
 * each. */
const queuesMax = 200;
const waitersMax = 20;

/**
 * Matches the key of a holder or a waiter of Quorate's own locks and elections, as
 * api/quorate/lock-methods.ts writes it. The groups are the kind, the name, and the number of
 * holders.
 */
const ownWaiter = /^(lock|election)\/(.*)\/\/(?:of-(\d+)\/)?\d{16}$/s;

/** The handlers of the console's queries about leases and locks, by method name. */
export function leaseQueries(deps: QueryDeps) {
  return {
    getLeases: browsing(deps, 'root', ({ lease: after }, view) => {
      const ids = view.state.leases.list(leaseIdOf64(after), leasesListedMax + 1);
      const leases = ids.slice(0, leasesListedMax).map((id) => leaseRow(view, id));
      return { leases, more: ids.length > leasesListedMax, count: view.state.leases.size };
    }),

    getLocks: browsing(deps, 'root', async (_, view) => {
      const slices = new Slices(view.clock);
      const { queues, isComplete } = await findQueues(view, slices);
      const rows: Locks_Queue[] = [];
      for (const id of [...queues.keys()].sort().slice(0, queuesMax)) {
        const queue = queues.get(id) as Queue;
        const row = queueRow(view, deps.load, queue);
        if (row.length > 0) rows.push(row);
        if (slices.did(256 * queue.keys.length)) await slices.pause();
      }
      return { queues: rows, isComplete: isComplete && queues.size <= queuesMax };
    }),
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

interface Queue extends Pick<Locks_Queue, 'kind' | 'holders'> {
  readonly name: string;
  readonly keys: string[];
}

async function findQueues(view: View, slices: Slices) {
  const queues = new Map<string, Queue>();
  let left = searchedMax;
  let after: LeaseId = 0;
  for (;;) {
    const ids: readonly LeaseId[] = view.state.leases.list(after, 128);
    if (ids.length === 0 || left <= 0) return { queues, isComplete: left > 0 };
    for (const lease of ids) {
      after = lease;
      left -= 1;
      const suffix = etcdSuffixOf(lease);
      for (const key of view.state.leases.state(lease)?.keys ?? []) {
        addWaiter(queues, key, suffix);
        left -= 1 + (key.length >>> 8);
        if (left <= 0) break;
        if (slices.did()) await slices.pause();
      }
      if (slices.did()) await slices.pause();
    }
  }
}

/**
 * Adds a key to the queue of its lock or election, if the key has the form of a waiter's key.
 * @param suffix the ending that etcd's clients give a waiter's key, derived from its lease
 */
function addWaiter(queues: Map<string, Queue>, key: string, suffix: string): void {
  const own = ownWaiter.exec(key);
  if (own === null && !key.endsWith(suffix)) return;
  const kind = own?.[1] ?? 'etcd';
  const name = own?.[2] ?? key.slice(0, -suffix.length);
  const id = `${name}\0${kind}`;
  const queue = queues.get(id) ?? { kind, name, holders: Number(own?.[3] ?? 1), keys: [] };
  queues.set(id, queue);
  queue.keys.push(key);
}

function queueRow(view: View, load: LoadHistory, { keys, ...queue }: Queue): Locks_Queue {
  const { reader } = view.state.keyChanges;
  const all = keys
    .flatMap((key) => reader.get(key) ?? [])
    .sort((a, b) => a.createRevision - b.createRevision);
  const waiters = all.slice(0, waitersMax).map((version) => ({
    key: view.copy(version.key),
    value: view.copy(reader.valueOf(version).subarray(0, 200)),
    lease: String(version.lease),
    token: version.createRevision,
    since: load.timeOf(version.createRevision, view.clock.wallMillis()),
  }));
  return { ...queue, name: view.copy(queue.name), length: all.length, waiters };
}
