/**
 * Kept records move out of sparse segments, and none is lost: not by a power cut, a full disk,
 * damage, or a compaction meanwhile.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import { ViewEndedError } from '../../../../../src/core/base/store.ts';
import type { ArchiveFile } from '../../../../../src/core/storage/log/log-store.ts';
import { Scrubber } from '../../../../../src/core/storage/log/scrubber.ts';
import { checkLog, type Finding } from '../../../../../src/core/storage/offline/log-check.ts';
import { segmentPath } from '../../../../../src/core/storage/segments/segment-files.ts';
import { sample } from '../../../../soak.ts';
import { text } from '../../../../support/state/fixtures.ts';
import type { Fate } from '../../../../support/storage/memory-disk.ts';
import { untilIdle } from '../../../../support/storage/until-idle.ts';
import { checksum } from '../../../../support/storage/wal-fixture.ts';
import { CleanerStage, putOf, segmentBytesMax } from './cleaner-stage.ts';

/** A log whose archive has about so many segments, with one record in each. */
function sparse(segments: number): CleanerStage {
  const stage = new CleanerStage();
  stage.overwrite(segments);
  stage.compact();
  return stage;
}

/** What `quorate verify` finds, and the files of the cleaner that the manifest does not name. */
async function findings(stage: CleanerStage): Promise<readonly (Finding | string)[]> {
  const { disk } = stage.wal;
  const found: (Finding | string)[] = [];
  const named = new Set(stage.files.map(({ segmentId }) => `${segmentId}.wal`));
  const order = { disk, checksum, directory: 'data/log', owner: null };
  const listener = { found: (each: Finding) => found.push(each), read: () => {} };
  await untilIdle(disk, () => checkLog(order, listener));
  disk.list('data/log', (_, names) => {
    found.push(...names.filter((name) => name.startsWith('9') && !named.has(name)));
  });
  stage.wal.settle();
  return found;
}

test('after many overwrites with a few records between, the log takes few segments', async () => {
  const stage = new CleanerStage();
  // 160 segments are 10 GiB in a server.
  const segments = sample(160, 1600);
  for (let i = 0; i < segments; i += 2) {
    stage.overwrite(2);
    stage.compact();
    stage.clean();
  }
  const bytes = stage.archiveBytes;
  // Each segment had one record, which takes 63 bytes with its share of headers and padding.
  assert.ok(bytes < segments * 64 + 3072, `${bytes} bytes`);
  assert.ok(stage.files.length <= 3 + bytes / (segmentBytesMax / 2), `${stage.files.length} files`);
  assert.equal(stage.read(), stage.records);
  assert.equal(await findings(stage), []);
});

test('a transaction shrinks to its appends with kept records', () => {
  const stage = new CleanerStage();
  const other = { op: 'append', stream: 'other', records: [new Uint8Array(4000)] } as const;
  for (let i = 0; i < 20; i++) {
    const inner = { op: 'txn', compares: [], success: [stage.appendOf()], failure: [] } as const;
    const write = { ...inner, success: [putOf(4000), other, inner, stage.appendOf()] };
    const once = { op: 'writeOnce', key: text(`${i}`), ttlMillis: 1000, write } as const;
    stage.apply({ ...(i % 2 === 0 ? write : once), tag: null });
  }
  stage.trim('other', 21);
  stage.compact();
  stage.clean();
  assert.ok(stage.archiveBytes < 6000, `${stage.archiveBytes} bytes`);
  assert.equal(stage.read(), stage.records);
});

test('a full file is not copied again, until half of its records are trimmed', () => {
  const stage = new CleanerStage();
  for (let i = 0; i < 12; i++) {
    // The estimate does not count keys, so these segments look sparse.
    stage.apply({ ...stage.appendOf(), key: 'k'.repeat(200), tag: null });
    for (let more = 0; more < 3; more++) {
      stage.apply({ ...stage.appendOf(), key: `${more}`.repeat(200), tag: null });
    }
  }
  stage.overwrite(1);
  stage.compact();
  const { length: files } = stage.files;
  stage.clean();
  const copies = stage.wal.log.events.filter((event) => event === 'log segments cleaned');
  assert.is(copies.length, files, 'each file is copied once');
  const before = stage.archiveBytes;
  stage.trim('s', 40);
  stage.clean();
  assert.ok(stage.archiveBytes < before / 2, `${stage.archiveBytes} of ${before} bytes`);
  assert.equal(stage.read(), stage.records.slice(39));
});

test('sparse files are cleaned also after the size of segments was lowered', () => {
  const before = new CleanerStage(undefined, 4 * segmentBytesMax);
  for (let i = 0; i < 12; i++) {
    before.apply({ ...before.appendOf(3000), tag: null });
    before.overwrite(1);
  }
  before.compact();
  const stage = new CleanerStage(
    { disk: before.wal.disk.afterCrash(() => 'new'), of: before },
    4096,
  );
  const { archiveBytes } = stage;
  stage.clean();
  assert.ok(stage.archiveBytes < archiveBytes / 4, `${stage.archiveBytes} of ${archiveBytes}`);
  assert.equal(stage.read(), stage.records);
});

test('segments that are full of records stay as they are', () => {
  const stage = new CleanerStage();
  for (let i = 0; i < 30; i++) stage.apply({ ...stage.appendOf(3700), tag: null });
  stage.compact();
  const before = stage.files;
  stage.clean();
  assert.ok(before.length > 5);
  assert.equal(stage.files, before);
});

test('nothing is dropped by a state that is ahead of the disk, or during a backup', () => {
  const stage = sparse(5);
  const before = stage.files;
  stage.isHeld = true;
  stage.clean();
  assert.equal(stage.files, before);
  stage.isHeld = false;
  stage.persisted = stage.machine.appliedIndex - 1;
  stage.clean();
  assert.equal(stage.files, before);
  stage.persisted += 1;
  stage.clean();
  assert.is(stage.files.length, 1);
});

for (const step of ['measure', 'entries'] as const) {
  test(`nothing is dropped if the store ends the view of the records: ${step}`, () => {
    const stage = sparse(5);
    const { machine, files } = stage;
    const retainedRecords = machine.retainedRecords.bind(machine);
    function* ended(): Generator<null, never> {
      yield null;
      machine.retainedRecords = retainedRecords;
      stage.isHeld = true;
      throw new ViewEndedError();
    }
    machine.retainedRecords = () => Object.assign(retainedRecords(), { [step]: ended });
    stage.clean();
    assert.equal(stage.files, files);
    stage.isHeld = false;
    stage.clean();
    assert.is(stage.files.length, 1);
  });
}

test('a file with a damaged record stays, is reported, and the others are cleaned', () => {
  const stage = sparse(8);
  const { segmentId, first, last } = stage.files[3] as ArchiveFile;
  const bytes = stage.wal.disk.peek(segmentPath('data/log', segmentId));
  const at = Buffer.from(bytes).indexOf('record ');
  bytes[at] = 0;
  stage.clean();
  assert.equal(
    stage.damaged.map((index) => index >= first && index <= last),
    [true],
  );
  assert.is(stage.files.length, 3);
  assert.is(stage.read(), 'DAMAGED');
  bytes.set(text('r'), at);
  assert.equal(stage.read(), stage.records);
});

test('the scrubber finds the lost header of the only batch in a copy', () => {
  const stage = sparse(2);
  stage.clean();
  const { disk, clock } = stage.wal;
  const { segmentId } = stage.files[0] as ArchiveFile;
  const found: string[] = [];
  const scrub = (): void => {
    const pace = { bytesPerSecond: 1e12 };
    const scrubber = new Scrubber('data', pace, { disk, clock, checksum });
    scrubber.start({ found: ({ kind }) => found.push(kind), roundEnded: () => {} });
    clock.fire();
    stage.wal.settle();
    scrubber.stop();
  };
  scrub();
  assert.equal(found, []);
  disk.peek(segmentPath('data/log', segmentId)).fill(0, 512);
  scrub();
  assert.equal(found, ['records']);
});

test('on a disk without any free space, the cleaner works in the reserve', async () => {
  const stage = sparse(12);
  const { disk } = stage.wal;
  // The disk reports space, as under a quota.
  disk.space = (_path, done) => disk.readLater(() => done(null, 1e9));
  disk.spaceBytes = 0;
  stage.clean();
  assert.ok(disk.spaceBytes > 8 * segmentBytesMax, `${disk.spaceBytes} bytes are free`);
  assert.is(disk.peek('data/log/reserve').length, segmentBytesMax);
  assert.equal(stage.read(), stage.records);
  assert.equal(await findings(stage), []);
});

test('reads, trims and compactions at any moment of a copy find every kept record', async () => {
  for (let seed = 1; seed <= 60; seed++) {
    const rng = new Rng(seed);
    const stage = sparse(6);
    const { disk, clock } = stage.wal;
    const reads: (readonly string[] | string)[] = [];
    disk.next = (count) => rng.below(Math.max(1, count));
    stage.cleaner.wake();
    for (let steps = seed * 2; steps > 0; steps--) {
      if (disk.drain(1) + clock.endTurn() === 0) clock.fire();
    }
    if (seed % 2 === 0) stage.trim('s', 3);
    stage.beginRead((found) => reads.push(found));
    stage.compact();
    stage.clean();
    const kept = stage.records.slice(seed % 2 === 0 ? 2 : 0);
    assert.equal([...reads, stage.read()], [kept, kept], `seed ${seed}`);
    assert.equal(await findings(stage), [], `seed ${seed}`);
  }
});

const fates: readonly Fate[] = ['old', 'new', 'zero'];

/** Restarts after a power cut, and checks that the records are there and the cleaner goes on. */
async function assertRecovers(of: CleanerStage, rng: Rng, what: string): Promise<void> {
  const random = (): Fate => fates[rng.below(3)] as Fate;
  for (const fate of [(): Fate => 'old', (): Fate => 'new', random, random]) {
    const stage = new CleanerStage({ disk: of.wal.disk.afterCrash(fate), of });
    assert.equal(stage.read(), stage.records, what);
    assert.equal(await findings(stage), [], what);
    stage.clean();
    assert.is(stage.files.length, 1, what);
    assert.equal(stage.read(), stage.records, what);
  }
}

test('a power cut at every step of a copy loses no record, and leaves no file behind', async () => {
  let step = 1;
  for (; ; step++) {
    const stage = sparse(5);
    const { disk } = stage.wal;
    stage.wal.clock.fire();
    stage.wal.settle();
    disk.crashAt = disk.operations + step;
    stage.clean();
    if (!disk.isCrashed) break;
    await assertRecovers(stage, new Rng(step), `at ${disk.trace.at(-1)}`);
  }
  assert.ok(step > 10, `${step} steps`);
});

test('an error at every step of a copy loses no record, even if a power cut follows', async () => {
  for (const code of ['EIO', 'ENOSPC']) {
    for (let step = 1; step <= 12; step++) {
      const stage = sparse(5);
      const { disk } = stage.wal;
      stage.wal.clock.fire();
      stage.wal.settle();
      const failing = disk.operations + step;
      disk.faultAt = (n) => (n === failing ? { code, taken: 'half' } : null);
      stage.clean();
      const what = `${code} at ${disk.trace[failing - 1]}`;
      assert.equal(stage.read(), stage.records, what);
      await assertRecovers(stage, new Rng(step), what);
    }
  }
});

test('a cleaner that stops during a read does not go on with its released records', () => {
  const stage = sparse(20);
  const read = stage.store.readRecords.bind(stage.store);
  let reads = 0;
  stage.store.readRecords = (...request) => {
    reads += 1;
    read(...request);
    stage.cleaner.stop();
  };
  stage.clean();
  assert.is(reads, 1);
});

test.run();
