/**
 * Builds a state machine from the users, the leases and the changes of keys of another store, such
 * as etcd, or from ZooKeeper's tree. Every version of a key keeps its revisions and its version
 * number. The oldest history is compacted while the changes arrive, so the import needs no more
 * space than its result.
 *
 * Invariant: whatever the input, either the result can be written to a snapshot and restored, or
 * the import throws StateRowError.
 */

import { byteText } from '../../core/base/text/byte-text.ts';
import { StateRowError } from '../../core/machine/row-chunks.ts';
import type { LogBase } from '../../core/raft/types.ts';
import type { KeyValue } from '../model/data.ts';
import { formatLeaseId, type LeaseId } from '../model/lease-id.ts';
import { leasesMax, leaseTtlMillisMax, leaseTtlMillisMin } from '../model/limits.ts';
import { Machine, MachineParts } from './machine.ts';
import { numbersBehind } from './new-cluster.ts';
import type { Rows } from './rows/rows.ts';
import type { RowsOf } from './snapshots/state-rows.ts';
import { machineVersions } from './versions.ts';
import { ZnodeImporting } from './zookeeper/znode-importing.ts';

const noMembers = { voters: [], votersOutgoing: [], learners: [], learnersNext: [], members: [] };

/** The log position of an imported state: index 0 and no members, because the state belongs to no
 * cluster yet (new-cluster.ts). */
const base: LogBase = {
  index: 0,
  term: 1,
  configurationIndex: 0,
  configuration: { ...noMembers, reason: 'imported' },
};

/** Builds a machine from the data of etcd or ZooKeeper, with their revisions and versions. */
export class MachineImporting {
  readonly #parts: MachineParts;
  /** The revision from which the imported history of keys has no missing changes. */
  #completeFrom = 0;
  /** The leases that imported keys are attached to, but that the import has not received, with the
   * number of these keys. Looking for a lease's keys would pass all that were deleted before. */
  readonly #missingLeases = new Map<LeaseId, number>();

  /** @param rows where the state machine stores its data; must be empty. @default in memory */
  constructor(rows?: Rows) {
    this.#parts = MachineParts.of(base, rows);
    this.#parts.lifecycle.markUsed();
    // With an older version, the users of an etcd without authentication would pass for those of
    // 0.2.0, and the first start would turn it on.
    this.#parts.version.version = machineVersions.common;
  }

  /** Begins to import ZooKeeper's tree. The lease of each ZooKeeper session in `passwords` must
   * have been added before. */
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

  /** Adds a lease. Its whole time to live begins again. */
  lease(id: LeaseId, ttlMillis: number): void {
    const { leases } = this.#parts;
    if (id === 0 || leases.exists(id))
      throw new StateRowError(`lease ${formatLeaseId(id)} cannot be`);
    if (leases.size >= leasesMax) throw new StateRowError(`more than ${leasesMax} leases`);
    leases.grant(id, Math.min(Math.max(ttlMillis, leaseTtlMillisMin), leaseTtlMillisMax), 0);
  }

  /** Adds the next change of a key, in the order of revisions. A deletion has version 0. */
  change(pair: KeyValue & { readonly subRevision: number }): void {
    const { store, leases } = this.#parts;
    const key = byteText(pair.key);
    const former = store.get(key)?.lease ?? 0;
    const from = store.replay(key, pair, pair.value);
    if (pair.lease !== 0 && !leases.exists(pair.lease)) this.#countKeyOf(pair.lease, 1);
    if (this.#missingLeases.has(former)) this.#countKeyOf(former, -1);
    if (store.sweptRevision < store.historyFrom) while (store.sweep());
    this.#completeFrom = Math.max(this.#completeFrom, from);
  }

  /** Steps that divide the keys into sections, after the last change. These steps are the first to
   * scan the keys. `finish` runs the steps that are left. */
  divideKeys(): Iterable<void> {
    return this.#parts.store.divide();
  }

  /**
   * Completes the import. The source store may have gone on after the exported state, so new
   * revisions continue far above the imported ones.
   * @param revision the source's revision: at least that of the last change, and at least
   * `compacted`
   * @param compacted the revision of the source's last compaction; 0: there was none
   * @param floor where new revisions and zxids should begin (`floorAt` in new-cluster.ts)
   */
  finish(revision: number, compacted: number, timeMillis: number, floor: number): Machine {
    const { store, leases, znodes } = this.#parts;
    for (const lease of this.#missingLeases.keys()) {
      // etcd keeps a key for ever if the key's lease is missing. The longest lease imitates that.
      if (!leases.exists(lease)) this.lease(lease, leaseTtlMillisMax);
    }
    for (const _ of this.divideKeys());
    const gap = { after: revision, before: numbersBehind(revision, floor) };
    store.replayed(gap, Math.max(compacted, this.#completeFrom));
    znodes.restored();
    // Clients may still remember zxids of an earlier cluster, and would be refused if zxids began
    // at 0 again. So zxids also jump ahead when no tree was imported.
    if (znodes.zxid === 0) znodes.beginAnew(floor);
    this.#parts.timeMillis = timeMillis;
    return new Machine(base, this.#parts);
  }

  #countKeyOf(missingLease: LeaseId, change: 1 | -1): void {
    const count = (this.#missingLeases.get(missingLease) ?? 0) + change;
    if (count > 0) this.#missingLeases.set(missingLease, count);
    else this.#missingLeases.delete(missingLease);
  }
}
