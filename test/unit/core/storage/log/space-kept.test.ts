/**
 * What a log can still do on a full disk so that there may be space again: let go of its beginning,
 * and say how much it could write.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { LogStore } from '../../../../../src/core/storage/log/log-store.ts';
import { base, command, commands } from '../../../../support/storage/wal-fixture.ts';
import { FullDiskFixture as Fixture, none, reserve, segmentBytesMax } from './full-disk-fixture.ts';

const spares = [1, 2].map((number) => `data/wal/manifest.spare-${number}`);

/** A log that has its reserve. */
function withReserve(): { fixture: Fixture; store: LogStore } {
  const fixture = new Fixture();
  const store = fixture.begin('create');
  const hardState = { term: 1, vote: 1 };
  fixture.append(store, [{ ...none, hardState, entries: commands(4, 6, 1, 100) }]);
  fixture.look();
  return { fixture, store };
}

test('a log lets go of its beginning though the disk has not a byte of space', () => {
  for (const source of ['a spare', 'the reserve', 'nothing']) {
    const { fixture, store } = withReserve();
    let index = 7;
    while (index < 90) {
      fixture.append(store, [{ ...none, entries: [command(index++, 1, 700)] }]);
    }
    const { disk } = fixture;
    // Whatever else is on the disk grows until there is nothing left.
    disk.spaceBytes = 0;
    while (fixture.reported.length === 0) {
      fixture.append(store, [{ ...none, entries: [command(index++, 1, 700)] }]);
      fixture.look();
    }
    if (source !== 'a spare') for (const spare of spares) disk.remove(spare, () => {});
    if (source === 'nothing') disk.remove(reserve, () => {});
    fixture.settle();
    disk.spaceBytes = 0;
    let freed = -1;
    const at = { ...base, index: 60, term: 1 };
    store.compact(
      at,
      () => false,
      (bytes) => {
        freed = bytes;
      },
    );
    fixture.settle();
    if (source === 'nothing') {
      assert.is(freed, 0, 'nothing is deleted that the manifest names');
      continue;
    }
    assert.ok(freed > 4 * segmentBytesMax, `${freed} bytes`);
    for (let i = 0; i < 4; i++) fixture.look();
    assert.equal(fixture.reported, ['ENOSPC', null]);
    assert.is(disk.peek(reserve).length, segmentBytesMax, 'it is made again');
    const again = new Fixture(disk.afterCrash(() => 'old'));
    assert.is(again.open().recovered.base.index, 60);
  }
});

test('it is told how much can be written on a full disk', () => {
  const { fixture, store } = withReserve();
  const left = (entries = 0, bytes = 0): number => store.segmentLeft({ entries, bytes });
  const before = left();
  assert.ok(before > 1.5 && before < 2, `${before}: the next segment counts too`);
  assert.ok(left(30) < before - 0.3, 'entries that come first take their part');
  assert.is(left(0, segmentBytesMax / 4), before - 0.25);
  for (const index of [7, 8])
    store.append({ ...none, entries: [command(index, 1, 700)] }, () => {});
  const unwritten = left();
  fixture.settle();
  assert.ok(unwritten <= before - 2048 / segmentBytesMax, 'one is in flight, and one waits');
  assert.ok(unwritten > left() - 1024 / segmentBytesMax, 'each is counted once');
  fixture.disk.spaceBytes = 0;
  for (let index = 9; index < 42; index++) {
    fixture.append(store, [{ ...none, entries: [command(index, 1, 700)] }]);
  }
  assert.is(left(), 0, 'the last of them waits for space');
  assert.ok(fixture.done.length < 34);
});

test.run();
