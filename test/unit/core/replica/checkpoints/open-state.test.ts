/**
 * The store that is built from a snapshot, on a disk that does not return what was just written.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  openState,
  type StoreDirectory,
} from '../../../../../src/core/replica/checkpoints/open-state.ts';
import { machineFactory } from '../../../../../src/service/state/restoring.ts';
import { MemoryStore } from '../../../../sim/env/memory-store.ts';
import { FailingStore } from '../../../../support/storage/failing-store.ts';
import { SnapshotFixture } from '../../../../support/storage/snapshot-fixture.ts';
import { emptyLog, withSnapshot } from '../with-snapshot.ts';

/** Builds the state of a snapshot in `store`. @returns `opened`, or the error */
function buildIn(store: MemoryStore): string {
  const { header, disk } = withSnapshot(130);
  const { log, files: snapshots } = new SnapshotFixture(disk);
  const recovered = { ...emptyLog, base: header.base, lastIndex: header.base.index };
  let present = new MemoryStore();
  let outcome = 'it never ended';
  const directory: StoreDirectory = {
    open: (done) => done(null, present),
    remove: (done) => {
      present = store;
      done(null);
    },
  };
  const sources = { clusterId: 'cluster-1', newestVersion: 1, recovered, snapshots, log };
  openState({ ...sources, directory, machines: machineFactory }, (error) => {
    outcome = error === null ? 'opened' : `${error.code}: ${error.message}`;
  });
  disk.drain();
  return outcome;
}

test('damage at any read of the new store ends the opening with an error', () => {
  const plenty = 1000;
  const sound = new FailingStore(plenty);
  assert.is(buildIn(sound), 'opened');
  assert.ok(sound.readsLeft < plenty, 'the store is read while it is built');
  for (let reads = 0; reads < plenty - sound.readsLeft; reads++) {
    const store = new FailingStore(reads);
    assert.match(buildIn(store), /^DAMAGED: the new store is damaged: a page is unreadable;/);
    assert.not(store.isOpen, `the store stays open after ${reads} reads`);
  }
});

test('damage at any write of the new store ends the opening with an error', () => {
  const failingAt = (number: number): MemoryStore => {
    const store = new MemoryStore();
    const write = store.write.bind(store);
    let writes = 0;
    store.write = (changes, done) => {
      if (++writes === number) done({ code: 'DAMAGED', message: 'a page is unreadable' });
      else write(changes, done);
    };
    return store;
  };
  // The first write has the rows, and the second one the checkpoint.
  for (const number of [1, 2]) {
    const outcome = buildIn(failingAt(number));
    assert.match(outcome, /^DAMAGED: the new store is damaged: a page is unreadable;/);
  }
  assert.is(buildIn(failingAt(3)), 'opened');
});

test.run();
