/**
 * Answers the console's queries about leases, locks and elections. A lock or an election is a
 * queue of keys with leases, so it is found by the names of the keys of all leases.
 */

import { QuorateError } from '../../base/errors.js';
import { formatLeaseId, type LeaseId, leaseIdsMeantBy } from '../../base/lease-id.js';
import { type Answers, type Context, charsOf, storedOf } from './context.js';
import type { LeaseRow, LockRow } from './messages.js';
import { Slices } from './slices.js';

/** Most leases in one part of the list, and most keys that are named for each. */
const leasesListedMax = 100;
const keysListedMax = 3;

/** Most leases and keys that are searched for queues. Long keys count as several. */
const searchedMax = 100_000;

/** Most queues in an answer, and most places that are shown of each. */
const queuesMax = 200;
const placesMax = 20;

/** The keys of api/quorate/lock-methods.ts. */
const ownPlace = /^(lock|election)\/(.*)\/\/(?:of-(\d+)\/)?\d{16}$/s;

/** A lease for the console; null: it does not exist. */
export function leaseRow(context: Context, lease: LeaseId): LeaseRow | null {
  const state = storedOf(context).leases.state(lease);
  if (state === null) return null;
  const keys: string[] = [];
  for (const key of state.keys) if (keys.push(key) > keysListedMax) break;
  let remainingMillis = 0;
  // A stale read is answered within the call.
  context.replica.lease({ lease, withKeys: false }, 'stale', (outcome) => {
    if (outcome.ok) remainingMillis = Math.ceil(outcome.value.remainingMillis / 1000) * 1000;
  });
  const hasMoreKeys = keys.length > keysListedMax;
  const { ttlMillis } = state;
  const shown = keys.slice(0, keysListedMax);
  return { id: formatLeaseId(lease), ttlMillis, remainingMillis, keys: shown, hasMoreKeys };
}

/** By their names. */
export const leaseQueries: Answers<'leases' | 'locks'> = {
  leases: {
    answer: (args, context) => {
      const [after, other] = leaseIdsMeantBy(args.text('from', 20) || '0');
      if (after === undefined || other !== undefined) {
        throw new QuorateError('BAD_REQUEST', 'from must be a lease');
      }
      const { leases } = storedOf(context);
      const ids = leases.list(after, leasesListedMax + 1);
      const rows = ids.slice(0, leasesListedMax).flatMap((id) => leaseRow(context, id) ?? []);
      const next = ids.length > leasesListedMax ? formatLeaseId(ids.at(-2) as LeaseId) : null;
      return { rows, next, count: leases.size };
    },
  },
  locks: {
    restFactor: 100,
    stamp: ({ replica, load }) => `${replica.revision} ${load.stamp}`,
    answer: async (_, context) => {
      const slices = new Slices(context.clock);
      const { queues, isComplete } = await findQueues(context, slices);
      const rows: LockRow[] = [];
      for (const id of [...queues.keys()].sort().slice(0, queuesMax)) {
        const queue = queues.get(id) as Queue;
        const row = lockRow(context, queue);
        if (row.length > 0) rows.push(row);
        if (slices.did(256 * queue.keys.length)) await slices.pause();
      }
      return { rows, isComplete: isComplete && queues.size <= queuesMax };
    },
  },
};

interface Queue extends Pick<LockRow, 'kind' | 'name' | 'holders'> {
  readonly keys: string[];
}

async function findQueues(context: Context, slices: Slices) {
  const queues = new Map<string, Queue>();
  let left = searchedMax;
  let after: LeaseId = 0;
  for (;;) {
    const ids: readonly LeaseId[] = storedOf(context).leases.list(after, 128);
    if (ids.length === 0 || left <= 0) return { queues, isComplete: left > 0 };
    for (const lease of ids) {
      after = lease;
      left -= 1;
      const suffix = `/${lease.toString(16)}`;
      for (const key of storedOf(context).leases.state(lease)?.keys ?? []) {
        addPlace(queues, key, suffix);
        left -= 1 + (key.length >>> 8);
        if (left <= 0) break;
        if (slices.did()) await slices.pause();
      }
      if (slices.did()) await slices.pause();
    }
  }
}

/** @param suffix etcd's clients end the key of a place with it */
function addPlace(queues: Map<string, Queue>, key: string, suffix: string): void {
  const own = ownPlace.exec(key);
  if (own === null && !key.endsWith(suffix)) return;
  const kind = (own?.[1] ?? 'etcd') as Queue['kind'];
  const name = own?.[2] ?? key.slice(0, -suffix.length);
  const id = `${name}\0${kind}`;
  const queue = queues.get(id) ?? { kind, name, holders: Number(own?.[3] ?? 1), keys: [] };
  queues.set(id, queue);
  queue.keys.push(key);
}

function lockRow(context: Context, { keys, ...queue }: Queue): LockRow {
  const { reader } = storedOf(context).keyChanges;
  const now = context.clock.wallMillis();
  const all = keys
    .flatMap((key) => reader.get(key) ?? [])
    .sort((a, b) => a.createRevision - b.createRevision);
  const places = all.slice(0, placesMax).map((version) => ({
    key: version.key,
    value: charsOf(reader.valueOf(version).subarray(0, 200)),
    lease: formatLeaseId(version.lease),
    since: context.load.timeOf(version.createRevision, now),
  }));
  return { ...queue, length: all.length, places };
}
