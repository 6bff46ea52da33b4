/**
 * A snapshot and a log, for the tests that restore a state.
 */

import * as assert from 'uvu/assert';
import type { RecoveredLog } from '../../../../src/core/storage/log/log-store.ts';
import { Machine } from '../../../../src/service/state/machine.ts';
import { StateChunks } from '../../../../src/service/state/snapshots/state-codec.ts';
import { MemoryDisk } from '../../../support/storage/memory-disk.ts';
import { SnapshotFixture } from '../../../support/storage/snapshot-fixture.ts';
import { base } from '../../../support/storage/wal-fixture.ts';
import { applyPuts } from './puts.ts';

/** The log of a new cluster. */
export const emptyLog: RecoveredLog = {
  hardState: { term: 1, vote: 0 },
  origin: base,
  base,
  termRuns: [],
  configurations: [],
  lastIndex: base.index,
  tail: [],
  tornBytes: 0,
};

/** A disk with a snapshot of a machine that has applied some entries. */
export function withSnapshot(entries: number) {
  const machine = new Machine(base);
  applyPuts(machine, entries);
  const { base: at, timeMillis, version, rows } = machine.freeze();
  const header = { clusterId: 'cluster-1', base: at, timeMillis, version };
  const { disk, files } = new SnapshotFixture(new MemoryDisk());
  files.write(header, new StateChunks(rows), (error) => assert.is(error, null));
  disk.drain();
  return { machine, header, disk };
}
