/**
 * A follower takes its snapshot slowly, while the sender's store grows under the view. The sender's
 * disk must not fill, and the follower must never take a part of the snapshot for the whole.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Source, TransferWorld } from '../../../../support/replica/transfer-world.ts';

const last = 10;
const fileBytes = 6_000_000;

/** A transfer of six seconds, after its first `millis`. */
function begun(millis = 1000) {
  const source = new Source(last, 'state', 20, fileBytes);
  const world = new TransferWorld(source, 1_000_000);
  const follower = world.follow(5);
  world.order(5);
  world.run(millis);
  return { source, world, follower };
}

/** The length of the file is estimated as 3 MB, of which 1 MB are sent. */
const growths: readonly (readonly [string, number, number, boolean])[] = [
  ['by less than the spool would take', 1e6, 1e12, false],
  ['by more', 3e6, 1e12, true],
  ['by little, on a small disk', 1e6, 7e6, true],
  ['on a disk that has no room for a spool', 1e6, 1e6, false],
];

for (const [how, spareBytes, freeBytes, isSpooled] of growths) {
  test(`the store grows ${how}: the view is ${isSpooled ? 'closed' : 'kept'}`, () => {
    const { source, world, follower } = begun();
    Object.assign(source, { spareBytes, freeBytes });
    world.run(500);
    assert.equal([source.spools.size, source.openViews], isSpooled ? [1, 0] : [0, 1]);
    source.freeBytes = 1e12;
    world.run(10_000, () => follower.arrived > 0);
    assert.ok(follower.directory.half?.file.equals(source.file));
    world.run(10);
    assert.equal([source.spools.size, source.openViews, world.failed], [0, 0, []]);
  });
}

test('a follower that is started again continues from the spool', () => {
  const { source, world, follower } = begun();
  source.spareBytes = 1e9;
  world.run(2100);
  follower.receiver.stop();
  world.snapshotSenders.linkDown(5);
  const restarted = world.follow(5, follower.directory);
  world.run(4500, () => restarted.arrived > 0);
  assert.ok(follower.directory.half?.file.equals(source.file));
  assert.is(source.encodedBytes, fileBytes);
});

const spoolFault = { code: 'ENOSPC', message: 'write: ENOSPC' };
const failures: readonly (readonly [string, number, Partial<Source>])[] = [
  ['the store ends the view of the state', 1000, { areViewsEnded: true }],
  ['the store ends the view of the records', 0, { areViewsEnded: true }],
  ['the store ends the view under the spool', 1000, { spareBytes: 1e9, areViewsEnded: true }],
  ['the spool cannot be written', 1000, { spareBytes: 1e9, spoolFault }],
];

for (const [what, millis, fault] of failures) {
  test(`if ${what}, the transfer fails and holds nothing`, () => {
    const { source, world, follower } = begun(millis);
    Object.assign(source, fault);
    world.run(900);
    assert.equal([world.failed, follower.arrived], [[5], 0]);
    assert.equal([source.spools.size, source.openViews], [0, 0]);
  });
}

test('a spool gives its space back when the disk is short', () => {
  const { source, world } = begun();
  source.spareBytes = 1e9;
  world.run(500);
  source.freeBytes = 2e6;
  world.run(500);
  assert.equal([world.failed, source.spools.size], [[5], 0]);
});

test.run();
