/**
 * Snapshots on their way from senders to followers: whatever is lost, and anyone who is started
 * again, all of it arrives, once, and nothing is believed to have arrived that did not.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Index } from '../../../../../src/core/raft/types.ts';
import type { TransferPosition } from '../../../../../src/core/transport/messages/transfer-position.ts';
import {
  Directory,
  type Follower,
  frameBytes,
  Source,
  TransferWorld,
} from '../../../../support/replica/transfer-world.ts';
import { base } from '../../../../support/storage/wal-fixture.ts';

const last = 100;
const all: readonly Index[] = Array.from(
  { length: last - base.index },
  (_, i) => base.index + 1 + i,
);

function assertWhole({ directory, arrived }: Follower, entries: readonly Index[] = all): void {
  assert.is(arrived, 1, 'it arrived once');
  assert.equal(directory.complete?.entries, entries);
  assert.is(directory.half?.file.length, 300_000);
  assert.is(directory.opened, 0, 'no file is left open');
}

/** What a follower says that it has, its disk has. */
function assertOnDisk(
  { directory }: Follower,
  { entriesAfter, fileOffset }: TransferPosition,
): void {
  const newest = Math.max(base.index, ...(directory.half?.entries.keys() ?? []));
  assert.ok(newest >= entriesAfter, `it says ${entriesAfter}, and has ${newest}`);
  assert.ok((directory.half?.file.length ?? 0) >= fileOffset, `it says ${fileOffset} bytes`);
}

test('the entries come first, then the file, and then the sender lets go', () => {
  const world = new TransferWorld(new Source(last, 'state'));
  const follower = world.follow(5);
  world.order(5);
  world.run(1000, () => follower.arrived > 0);
  assertWhole(follower);
  assert.ok(follower.directory.half?.file.equals(world.source.file));
  const types = world.sent.filter(({ from }) => from === 1).map(({ message }) => message.type);
  assert.is(types[0], 'offer');
  assert.ok(types.indexOf('piece') > types.lastIndexOf('entries'));
  assert.ok(types.length > 8, `${types.length} frames`);
  assert.ok(world.sent.every(({ bytes }) => bytes <= 1024 * 1024));
  world.run(10);
  assert.equal(world.failed, []);
  assert.is(world.source.openViews, 0);
  assert.ok(world.log.has('snapshot sent'));
});

test('trap 44: whichever frame is lost, all arrives, and nothing before it has', () => {
  for (let lost = 0; lost < 60; lost++) {
    const world = new TransferWorld(new Source(last, 'state'));
    const follower = world.follow(5);
    world.loses = ({ message }, number) => {
      if (message.type === 'taken') assertOnDisk(follower, message);
      return number === lost;
    };
    world.order(5);
    world.run(30_000, () => follower.arrived > 0);
    assertWhole(follower);
    if (world.sent.length <= lost) return;
    world.run(10_000);
    assert.is(follower.arrived, 1, `frame ${lost} was lost`);
    assert.is(world.source.openViews, 0, `frame ${lost} was lost`);
  }
  assert.unreachable('there was always another frame');
});

test('a disk that takes for ever does not fill the memory: what is too much comes again', () => {
  const world = new TransferWorld(new Source(last, 'state'));
  const follower = world.follow(5);
  const { receiver } = follower;
  world.loses = ({ message }) => message.type === 'entries';
  world.order(5);
  world.run(1000, () => world.messages('entries').length > 1);
  world.loses = () => false;
  const bytes = 9 * 1024 * 1024;
  for (const part of world.messages('entries').slice(0, 2)) receiver.take(1, part, bytes);
  const name = 'snapshot-intake';
  const limit = 16 * 1024 * 1024;
  assert.equal(receiver.usage, { name, unit: 'bytes', used: bytes, limit, overflows: 1 });
  world.run(30_000, () => follower.arrived > 0);
  assertWhole(follower);
  assert.is(receiver.usage.used, 0);
});

test('a follower that is started again goes on from its disk, wherever it ended', () => {
  for (let fatal = 1; fatal < 60; fatal++) {
    const world = new TransferWorld(new Source(last, 'state'));
    const directory = new Directory();
    let follower = world.follow(5, directory);
    let count = 0;
    const hasEnded = (): boolean => count >= fatal;
    world.onFrame = () => {
      count += 1;
      if (count !== fatal) return;
      // The process is gone; what its disk was asked for may still get there.
      follower.receiver.stop();
      follower = world.follow(5, directory);
      world.snapshotSenders.linkDown(5);
    };
    world.order(5);
    world.run(2000, () => follower.arrived > 0 || hasEnded());
    if (!hasEnded()) return assert.ok(fatal > 10);
    world.run(10);
    if (world.messages('declined').length > 0) continue;
    const before = directory.half;
    const had = { entries: before?.entries.size ?? 0, bytes: before?.file.length ?? 0 };
    const sentBefore = world.sent.length;
    world.order(5);
    world.run(2000, () => follower.arrived > 0);
    assert.equal(directory.complete?.entries, all);
    const again = world.sent
      .slice(sentBefore)
      .flatMap(({ message }) =>
        message.type === 'entries' ? message.entries.map(({ index }) => index) : [],
      );
    assert.is(again.length, all.length - had.entries, `ended at frame ${fatal}`);
    const pieces = world.sent
      .slice(sentBefore)
      .flatMap(({ message }) => (message.type === 'piece' ? [message.bytes.length] : []));
    assert.is(
      pieces.reduce((sum, each) => sum + each, 0),
      world.source.file.length - had.bytes + (had.bytes % frameBytes),
    );
    assert.ok(directory.half?.file.equals(world.source.file));
  }
});

/** A follower that has about half of the file. The rest is lost. */
function halfway(): { readonly world: TransferWorld; readonly follower: Follower } {
  const world = new TransferWorld(new Source(last, 'state'));
  const follower = world.follow(5);
  const isHalf = (): boolean => (follower.directory.half?.file.length ?? 0) > 100_000;
  world.loses = ({ message }) => message.type === 'piece' && message.offset > 150_000;
  world.order(5);
  world.run(3000, isHalf);
  assert.ok(isHalf());
  return { world, follower };
}

test('the sender finishes, whomever later leaders name', () => {
  const world = new TransferWorld(new Source(last, 'state'), 20_000);
  const follower = world.follow(5);
  for (const id of [2, 3]) world.addSender(id, new Source(last, 'other state'));
  world.order(5);
  for (let term = 0; term < 20 && follower.arrived === 0; term++) {
    world.named = [2 + (term % 2)];
    world.run(3000, () => follower.arrived > 0);
  }
  assert.ok(world.clock.monotonicMillis() > 25_000);
  assertWhole(follower);
  assert.ok(world.sent.every(({ from }) => from === 1 || from === 5));
});

const losses: readonly (readonly [string, (follower: Follower) => void, number])[] = [
  ['falls silent', () => {}, 13_000],
  ['loses its link', ({ receiver }) => receiver.linkDown(1), 3000],
];

for (const [what, lose, millisMax] of losses) {
  test(`if the sender ${what}, the next one sends its own file, and the entries stay`, () => {
    const { world, follower } = halfway();
    const other = new Source(last, 'other state');
    world.addSender(2, other);
    world.named = [1, 2];
    world.loses = ({ from }) => from === 1;
    world.run(10);
    lose(follower);
    world.run(millisMax, () => follower.arrived > 0);
    assertWhole(follower);
    assert.ok(follower.directory.half?.file.equals(other.file));
    assert.not(world.sent.some(({ from, message }) => from === 2 && message.type === 'entries'));
  });
}

test('a server that has not applied enough sends nothing, and the next one is asked', () => {
  const world = new TransferWorld(new Source(last, 'state'));
  const follower = world.follow(5);
  world.addSender(2, new Source(last - 1, 'older state'));
  world.named = [2, 1];
  world.order(5);
  world.run(3000, () => follower.arrived > 0);
  assertWhole(follower);
  assert.not(world.sent.some(({ from }) => from === 2));
});

test('a follower that has lost what it had acknowledged gets a new snapshot', () => {
  const { world, follower } = halfway();
  world.run(100);
  follower.receiver.stop();
  Object.assign(follower.directory.half ?? {}, { file: Buffer.alloc(0) });
  const restarted = world.follow(5, follower.directory);
  world.loses = () => false;
  world.run(10_000, () => world.failed.length > 0);
  assert.equal(world.failed, [5]);
  world.order(5);
  world.run(3000, () => restarted.arrived > 0);
  assertWhole(restarted);
});

test('the state is released when its follower is gone, or takes nothing', () => {
  for (const isGone of [true, false]) {
    const world = new TransferWorld(new Source(last, 'state'));
    world.snapshotSenders.asked(5, last);
    if (isGone) world.snapshotSenders.linkDown(5);
    world.run(50_000);
    assert.ok(world.source.openViews > 0);
    world.run(isGone ? 20_000 : 80_000);
    assert.is(world.source.openViews, 0);
  }
});

test('an unfinished snapshot is removed once the own state has passed it', () => {
  const { world, follower } = halfway();
  world.waiting.clear();
  world.snapshotSenders.stop();
  world.run(100);
  follower.receiver.checkpointed(last - 1);
  world.run(100);
  assert.ok(follower.directory.half !== null);
  follower.receiver.checkpointed(last);
  world.run(100);
  assert.equal([follower.directory.half, follower.directory.opened], [null, 0]);
});

test('nothing is read before the own log has all entries of the snapshot', () => {
  const world = new TransferWorld(new Source(last, 'state'));
  const follower = world.follow(5);
  world.source.persisted = last - 1;
  world.order(5);
  world.run(1000);
  assert.equal(world.messages('entries'), []);
  world.source.persisted = last;
  world.run(1000, () => follower.arrived > 0);
  assertWhole(follower);
});

test('nothing is taken from a server that was not asked, and that server lets go', () => {
  const world = new TransferWorld(new Source(last, 'state'));
  const follower = world.follow(5);
  world.named = [2];
  world.order(5);
  world.snapshotSenders.asked(5, last);
  world.run(100);
  assert.is(follower.directory.half, null);
  assert.is(world.source.openViews, 0);
});

test('trap 44: who has it already says so, and that is no failure', () => {
  const world = new TransferWorld(new Source(last, 'state'));
  world.follow(5).verdict = { isNeedless: true, reason: 'it has entry 100' };
  world.order(5);
  world.run(900);
  assert.equal([world.failed, world.source.openViews], [[], 0]);
  assert.not(world.log.has('snapshot not sent'));
  assert.not(world.log.has('snapshot sent'));
});

test('a follower whose disk takes nothing is left alone for a while, and then gets on', () => {
  const world = new TransferWorld(new Source(last, 'state'));
  const follower = world.follow(5);
  world.order(5);
  world.run(1000, () => follower.directory.writes > 1);
  follower.directory.fault = { code: 'ENOSPC', message: 'write incoming: ENOSPC' };
  world.run(500);
  assert.ok(world.log.has('snapshot not sent'));
  assert.is(world.messages('offer').length, 1);
  assert.match(follower.receiver.line ?? '', 'no space for the snapshot');
  follower.directory.fault = null;
  world.run(2000, () => follower.receiver.line === null);
  assert.equal([follower.receiver.line, follower.arrived], [null, 0], 'or it is evicted meanwhile');
  world.run(2000, () => follower.arrived > 0);
  assertWhole(follower);
});

test('a snapshot that does not read back is sent again', () => {
  const world = new TransferWorld(new Source(last, 'state'));
  const follower = world.follow(5);
  follower.directory.isRotting = true;
  world.order(5);
  world.run(3000, () => world.failed.length > 0);
  assert.is(follower.arrived, 0);
  world.order(5);
  world.run(3000, () => follower.arrived > 0);
  assertWhole(follower);
});

test('two go at once, the third waits, and all of them get on', () => {
  const world = new TransferWorld(new Source(last, 'state'), 300_000);
  const followers = [5, 6, 7].map((id) => world.follow(id));
  for (const id of [5, 6, 7]) world.order(id);
  world.run(500);
  const begun = followers.filter(({ directory }) => directory.half !== null);
  assert.is(begun.length, 2);
  world.run(20_000, () => followers.every(({ arrived }) => arrived > 0));
  for (const follower of followers) assertWhole(follower);
});

test('slow transfers keep no other waiting, up to eight in all', () => {
  const world = new TransferWorld(new Source(last, 'state'));
  world.loses = () => true;
  const counts = [0, 9000, 1100, 10_100, 10_100, 20_000].map((millis) => {
    world.run(millis);
    for (let id = 5; id < 15; id++) world.snapshotSenders.asked(id, last);
    return new Set(world.sent.map(({ to }) => to)).size;
  });
  assert.equal(counts, [2, 2, 4, 6, 8, 8]);
});

test('a transfer is not slow while it waits for the rate, or keeps the pace', () => {
  const rows = [
    { what: 'a low rate', source: new Source(last, 'state'), rate: 20_000 },
    { what: 'links of 2.5 MB/s', source: new Source(400, 'state', 100_000), rate: 1e9 },
  ];
  for (const { what, source, rate } of rows) {
    const world = new TransferWorld(source, rate);
    const begunMillis = world.clock.monotonicMillis();
    const carried = new Map<number, number>();
    world.loses = ({ to, bytes }) => {
      const sum = (carried.get(to) ?? 0) + bytes;
      const isLost = sum > 2500 * (100 + world.clock.monotonicMillis() - begunMillis);
      if (!isLost) carried.set(to, sum);
      return isLost;
    };
    const followers = [5, 6, 7].map((id) => world.follow(id));
    for (const id of [5, 6, 7]) world.order(id);
    world.run(12_000);
    assert.is(followers.filter(({ directory }) => directory.half !== null).length, 2, what);
  }
});

test('no more is sent than the rate allows', () => {
  const bytesPerSecond = 100_000;
  const world = new TransferWorld(new Source(last, 'state'), bytesPerSecond);
  const follower = world.follow(5);
  world.order(5);
  world.run(1000);
  const begun = world.sent.reduce((sum, { bytes }) => sum + bytes, 0);
  world.run(2000);
  const sent = world.sent.reduce((sum, { bytes }) => sum + bytes, 0) - begun;
  assert.ok(sent > 130_000 && sent < 270_000, `${sent} bytes in 2 s`);
  assert.is(follower.arrived, 0);
  assert.is(world.source.encodedBytes, 0, 'nothing is encoded before it can be sent');
});

test('a busy sender makes several frames in a turn, and the follower writes them together', () => {
  const [idle, busy] = [0, 8].map((turnMillis) => {
    const world = new TransferWorld(new Source(10, 'state', 20, 3_000_000));
    const { clock } = world;
    const [afterTurn, now] = [clock.afterTurn.bind(clock), clock.monotonicMillis.bind(clock)];
    let [turns, lastTurn, sharing] = [0, 0, 0];
    clock.monotonicMillis = () => now() + turns * turnMillis;
    clock.afterTurn = (then) =>
      afterTurn(() => {
        turns += 1;
        then();
      });
    world.loses = ({ message }) => {
      if (message.type !== 'piece') return false;
      if (turns === lastTurn) sharing += 1;
      lastTurn = turns;
      return false;
    };
    const follower = world.follow(5);
    world.order(5);
    world.run(1000, () => follower.arrived > 0);
    assert.ok(follower.directory.half?.file.equals(world.source.file));
    assert.ok(follower.directory.writes < world.messages('piece').length);
    return sharing > 0;
  });
  assert.equal([idle, busy], [false, true]);
});

test('entries that are let go meanwhile are skipped', () => {
  const world = new TransferWorld(new Source(last, 'state'));
  const { source } = world;
  const follower = world.follow(5);
  world.order(5);
  world.run(1000, () => (follower.directory.half?.entries.size ?? 0) > 10);
  const gone = all.filter((index) => index > 85 && index <= 95);
  for (const index of gone) source.entries.delete(index);
  world.run(1000, () => follower.arrived > 0);
  assertWhole(
    follower,
    all.filter((index) => !gone.includes(index)),
  );
});

test('entries without records stay here', () => {
  const world = new TransferWorld(new Source(10_000, 'state', 20));
  const { source } = world;
  const follower = world.follow(5);
  // In the archive, and in the log behind it.
  source.baseIndex = 7000;
  for (const index of source.recorded) {
    if (index !== 4200 && index < 9000) source.recorded.delete(index);
  }
  world.order(5);
  world.run(1000, () => follower.arrived > 0);
  assert.equal(follower.directory.complete?.entries, [...source.recorded]);
});

test('entries are not skipped for an error that may pass', () => {
  const world = new TransferWorld(new Source(last, 'state'));
  const follower = world.follow(5);
  world.source.damaged.add(40);
  world.source.damageCode = 'EMFILE';
  world.order(5);
  world.run(3000, () => world.failed.length > 0);
  assert.equal([world.failed, follower.arrived], [[5], 0]);
});

test('damaged entries are skipped with a warning, and all others come', () => {
  const world = new TransferWorld(new Source(last, 'state'));
  const follower = world.follow(5);
  for (const index of [40, 41, 70]) world.source.damaged.add(index);
  world.order(5);
  world.run(3000, () => follower.arrived > 0);
  assertWhole(
    follower,
    all.filter((index) => ![40, 41, 70].includes(index)),
  );
  assert.ok(world.log.has('damaged records were not sent'));
});

test('damaged entries are left to another sender, if there is one', () => {
  const world = new TransferWorld(new Source(last, 'state'));
  const follower = world.follow(5);
  world.source.damaged.add(40);
  world.isLeaving = true;
  world.order(5);
  world.run(3000, () => world.failed.length > 0);
  assert.equal(world.failed, [5]);
  assert.is(follower.arrived, 0);
  assert.is(world.met[0], 40);
  assert.not(world.log.has('damaged records were not sent'));
  // The other members have it.
  world.addSender(2, new Source(last, 'state'));
  world.named = [1, 2];
  world.run(3000, () => follower.arrived > 0);
  assertWhole(follower);
});

test('a sender that cannot read its store says so', () => {
  const world = new TransferWorld(new Source(last, 'state'));
  world.follow(5);
  world.source.isStoreDamaged = true;
  world.order(5);
  world.run(900);
  assert.equal(world.failed, [5]);
  assert.is(world.source.openViews, 0);
});

test('a server that has stopped sends nothing more', () => {
  const world = new TransferWorld(new Source(last, 'state'));
  const follower = world.follow(5);
  world.order(5);
  world.run(1000, () => (follower.directory.half?.entries.size ?? 0) > 10);
  world.waiting.clear();
  world.snapshotSenders.stop();
  const sent = world.messages('entries').length + world.messages('piece').length;
  world.run(10_000);
  assert.is(world.messages('entries').length + world.messages('piece').length, sent);
  assert.is(world.source.openViews, 0);
  assert.equal(world.failed, []);
});

test.run();
