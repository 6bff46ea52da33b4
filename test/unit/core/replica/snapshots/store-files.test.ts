/**
 * The transfer of a store's file, with slow followers, lost frames and failures. The follower gets
 * the whole file, or else the rows, and the sender keeps nothing afterwards.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  packedPagesMax,
  pageBytes,
  unpackPages,
} from '../../../../../src/core/base/encoding/packed-pages.ts';
import { WireError } from '../../../../../src/core/base/encoding/wire-error.ts';
import {
  type Follower,
  Source,
  TransferWorld,
} from '../../../../support/replica/transfer-world.ts';

/** A transfer of twelve seconds, after its first `millis`. */
function begun(millis: number, format = 'pages') {
  const source = new Source(10, 'state', 20, 3001 * pageBytes);
  source.storeFormat = format;
  const world = new TransferWorld(source, 1_000_000);
  const follower = world.follow(5);
  world.order(5);
  world.run(millis);
  return { source, world, follower };
}

/** Runs until the snapshot has arrived. @returns the format of its file; undefined: it has rows */
function arrive(world: TransferWorld, follower: Follower): string | undefined {
  const { source } = world;
  world.run(30_000, () => follower.arrived > 0);
  assert.ok(follower.directory.half?.file.equals(source.file));
  world.run(10);
  assert.equal([source.spools.size, source.openViews], [0, 0]);
  return follower.directory.complete?.offer.storeFormat;
}

test('the file arrives although frames are lost', () => {
  const { world, follower } = begun(0);
  world.loses = (_sent, number) => number === 20 || number === 90;
  assert.is(arrive(world, follower), 'pages');
});

test('a sender with another format sends rows', () => {
  const { world, follower } = begun(0, 'larger pages');
  assert.is(arrive(world, follower), undefined);
});

test('a file of another format is declined', () => {
  const { source, world, follower } = begun(0);
  const offer = { transfer: 1, id: 1, estimatedBytes: 1, header: source.header };
  follower.receiver.take(1, { type: 'offer', ...offer, storeFormat: 'larger pages' }, 1);
  assert.match(world.messages('declined')[0]?.reason ?? '', 'no file of larger pages');
  assert.is(follower.directory.half, null);
});

test('a growing store closes the image, and a restarted follower continues from the spool', () => {
  const { source, world, follower } = begun(6000);
  source.spareBytes = 1e9;
  world.run(500);
  assert.equal([source.spools.size, source.openViews], [1, 0]);
  follower.receiver.stop();
  world.snapshotSenders.linkDown(5);
  const before = world.messages('piece').length;
  assert.is(arrive(world, world.follow(5, follower.directory)), 'pages');
  assert.ok((world.messages('piece')[before]?.offset ?? 0) > 1_000_000);
  assert.equal(world.failed, []);
});

const full = { code: 'ENOSPC', message: 'write: ENOSPC' };
type World = ReturnType<typeof begun>;
const failures: Record<string, (world: World) => void> = {
  'the store ends the image': ({ source }) => Object.assign(source, { areViewsEnded: true }),
  'the spool cannot be written': ({ source }) => {
    Object.assign(source, { spareBytes: 1e9, spoolFault: full });
  },
  'the disk needs the space of the spool': ({ source, world }) => {
    source.spareBytes = 1e9;
    world.run(200);
    source.freeBytes = 2e6;
  },
  'the follower has no space': ({ follower }) => Object.assign(follower.directory, { fault: full }),
};

for (const [what, fail] of Object.entries(failures)) {
  test(`if ${what}, nothing stays held, and the rows are sent`, () => {
    const { source, world, follower } = begun(1000);
    fail({ source, world, follower });
    world.run(500);
    assert.equal([source.spools.size, source.openViews, follower.receiver.line], [0, 0, null]);
    Object.assign(source, { areViewsEnded: false, spoolFault: null, freeBytes: 1e12 });
    follower.directory.fault = null;
    assert.is(arrive(world, follower), undefined);
  });
}

test('the sender of a damaged file is told, and the rows are sent', () => {
  const { world, follower } = begun(1000);
  follower.directory.isRotting = true;
  assert.is(arrive(world, follower), undefined);
  const told = world.messages('declined').map(({ isDamaged }) => isDamaged);
  assert.equal(told, [true, undefined]);
});

test('packed pages that no correct server sends are rejected', () => {
  const free = [0, 0, 0, 16];
  const many = Array.from({ length: packedPagesMax + 1 }, () => free).flat();
  for (const bytes of [[0, 0], [1, 0, 0, 16], [0, 0, 1, 16], [...free, 9], many]) {
    assert.throws(
      () => unpackPages(Uint8Array.from(bytes)),
      (error: unknown) => error instanceof WireError,
    );
  }
  assert.equal(unpackPages(Uint8Array.from(free)), new Uint8Array(pageBytes));
});

test.run();
