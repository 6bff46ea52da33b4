/**
 * Builds a machine from the users, the leases and the changes of keys of another store, such as
 * etcd, or from ZooKeeper's tree. Every version keeps its numbers. The oldest history is compacted
 * while the changes arrive, so the space that this takes is that of the result.
 *
 * Invariant: whatever it is given, the result can be frozen and restored, or it throws
 * StateRowError.
 */

import type { KeyValue } from '../base/data.js';
import { formatLeaseId, type LeaseId } from '../base/lease-id.js';
import { leasesMax, leaseTtlMillisMax, leaseTtlMillisMin } from '../base/limits.js';
import { byteText } from '../base/text/byte-text.js';
import type { LogBase } from '../raft/types.js';
import { Machine, MachineParts } from './machine.js';
import { numbersBehind } from './new-cluster.js';
import type { Rows } from './rows/rows.js';
import { type RowsOf, StateRowError } from './snapshots/state-rows.js';
import { ZnodeImporting } from './zookeeper/znode-importing.js';

const noMembers = { voters: [], votersOutgoing: [], learners: [], learnersNext: [], members: [] };

/** The state belongs to no cluster yet (new-cluster.ts). */
const base: LogBase = {
  index: 0,
  term: 1,
  configurationIndex: 0,
  configuration: { ...noMembers, reason: 'imported' },
};

/** Builds a machine from the data of etcd or ZooKeeper, with their revisions and versions. */
export class MachineImporting {
  readonly #parts: MachineParts;
  /** The history is complete from this revision on. */
  #completeFrom = 0;
  /** Leases that live keys have, and that were not added. */
  readonly #missingLeases = new Set<LeaseId>();

  /** @param rows their tables must be empty. @default they stay in memory */
  constructor(rows?: Rows) {
    this.#parts = MachineParts.of(base, rows);
    this.#parts.lifecycle.markUsed();
  }

  /** Begins to add ZooKeeper's tree. A session needs its lease first. */
  znodes(
    tree: { readonly zxid: number; readonly nodes: number },
    passwords: ReadonlyMap<LeaseId, Uint8Array>,
  ): ZnodeImporting {
    return new ZnodeImporting(this.#parts, tree, passwords);
  }

  /** Adds all users and roles. */
  auth(rows: Iterable<RowsOf<'auth'>>): void {
    for (const row of rows) this.#parts.auth.restore(row);
    this.#parts.auth.restored();
  }

  /** Adds a lease, with its full duration. */
  lease(id: LeaseId, ttlMillis: number): void {
    const { leases } = this.#parts;
    if (id === 0 || leases.exists(id))
      throw new StateRowError(`lease ${formatLeaseId(id)} cannot be`);
    if (leases.size >= leasesMax) throw new StateRowError(`more than ${leasesMax} leases`);
    leases.grant(id, Math.min(Math.max(ttlMillis, leaseTtlMillisMin), leaseTtlMillisMax), 0);
  }

  /** Adds the next change. A deletion has version 0. */
  change(pair: KeyValue & { readonly subRevision: number }): void {
    const { store, leases } = this.#parts;
    const key = byteText(pair.key);
    const former = store.get(key)?.lease ?? 0;
    const from = store.replay(key, pair, pair.value);
    if (pair.lease !== 0 && !leases.exists(pair.lease)) this.#missingLeases.add(pair.lease);
    const isUnused = this.#missingLeases.has(former) && store.leaseKeys.of(former).next().done;
    if (isUnused) this.#missingLeases.delete(former);
    while (store.sweep());
    this.#completeFrom = Math.max(this.#completeFrom, from);
  }

  /**
   * The other store may have gone on after this state, so revisions continue far above.
   * @param revision that of the other store, at least that of the last change and `compacted`
   * @param compacted the revision of its last compaction; 0: there was none
   * @param floor see `numbersBehind`
   */
  finish(revision: number, compacted: number, timeMillis: number, floor: number): Machine {
    const { store, leases, znodes } = this.#parts;
    for (const lease of this.#missingLeases) {
      // etcd keeps a key for ever if it has lost the lease.
      if (!leases.exists(lease)) this.lease(lease, leaseTtlMillisMax);
    }
    const gap = { after: revision, before: numbersBehind(revision, floor) };
    store.replayed(gap, Math.max(compacted, this.#completeFrom));
    znodes.restored();
    // Without an imported tree, clients may still remember zxids of an earlier cluster.
    if (znodes.zxid === 0) znodes.beginAnew(floor);
    this.#parts.timeMillis = timeMillis;
    return new Machine(base, this.#parts);
  }
}
