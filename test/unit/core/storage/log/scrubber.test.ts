/**
 * Scrubbing the files of a log that is in use: damage in what is written no more is found, with its
 * place and entries, and nothing else is taken for damage; it keeps to its rate, and ends with the
 * server.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { LogStore, ScrubFinding } from '../../../../../src/core/storage/log/log-store.ts';
import { Scrubber } from '../../../../../src/core/storage/log/scrubber.ts';
import { segmentName } from '../../../../../src/core/storage/segments/segment-header.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { MemoryDisk } from '../../../../support/storage/memory-disk.ts';
import { base, checksum, commands, WalFixture } from '../../../../support/storage/wal-fixture.ts';

const minuteMillis = 60_000;

/** A log that is open, and its scrubber. */
class Stage {
  readonly disk = new MemoryDisk();
  readonly clock = new FakeClock();
  readonly wal = new WalFixture(this.disk, { directory: 'data/log', segmentBytesMax: 4096 });
  readonly store: LogStore;
  readonly scrubber: Scrubber;
  found: ScrubFinding[] = [];
  rounds = 0;

  constructor(bytesPerSecond = 1_000_000) {
    this.store = this.wal.create().store;
    this.write(4, 30);
    const { disk, clock } = this;
    this.scrubber = new Scrubber('data', { bytesPerSecond }, { disk, clock, checksum });
    this.scrubber.start({
      found: (finding) => this.found.push(finding),
      roundEnded: () => {
        this.rounds += 1;
      },
    });
  }

  write(first: number, last: number): void {
    for (let index = first; index <= last; index++) {
      const hardState = { term: 1, vote: 1 };
      const entries = commands(index, index, 1, 700);
      this.store.append({ truncateFrom: null, hardState, entries }, () => {});
      this.wal.settle();
    }
  }

  /** Lets time pass, and the disk work. */
  pass(millis: number, step = 100): void {
    for (let at = 0; at < millis; at += step) {
      this.clock.pass(step);
      this.wal.settle();
    }
  }

  flip(path: string, at: number): void {
    const bytes = this.disk.peek(path);
    bytes[at] = (bytes[at] as number) ^ 4;
  }
}

test('a log in use is found whole, whatever is written meanwhile', () => {
  const stage = new Stage(50_000);
  stage.pass(10 * minuteMillis);
  assert.is(stage.scrubber.status.rounds, 0);
  for (let index = 31; stage.rounds === 0; index++) {
    stage.write(index, index);
    stage.pass(200);
    assert.ok(index < 500, 'it never ended');
  }
  assert.equal(stage.found, []);
  const { bytes, total, rounds } = stage.scrubber.status;
  assert.is(rounds, 1);
  assert.ok(bytes > 30_000 && total === bytes, `${bytes} of ${total}`);
});

test('damage in a closed segment is told with its entries, in every round', () => {
  const stage = new Stage();
  stage.flip('data/log/000000000002.wal', 700);
  stage.pass(11 * minuteMillis);
  const [first] = stage.found;
  assert.is(first?.kind, 'log');
  assert.is(first?.file, 'data/log/000000000002.wal');
  assert.ok((first?.entries?.first ?? 0) > base.index);
  assert.is(stage.rounds, 1);
  stage.pass(12 * minuteMillis, 1000);
  assert.is(stage.rounds, 2, 'soon again');
  assert.is(stage.found.length, 2);
});

test('the last batch of a closed segment is missed too', () => {
  const stage = new Stage();
  const path = 'data/log/000000000001.wal';
  const bytes = stage.disk.peek(path);
  const last = Math.floor(bytes.findLastIndex((byte) => byte !== 0) / 512) * 512;
  // The header of the batch that reaches there.
  let at = last;
  while (Buffer.from(bytes.subarray(at, at + 4)).toString() !== 'QRBT') at -= 512;
  stage.flip(path, at + 1);
  stage.pass(11 * minuteMillis);
  assert.is(stage.found.length, 1);
  assert.is(stage.found[0]?.offset, at);
});

test('a segment that is compacted just as it is opened is no damage', () => {
  const stage = new Stage();
  const { disk } = stage;
  const path = `data/log/${segmentName(1)}`;
  const open = disk.open.bind(disk);
  let isRemoved = false;
  disk.open = (asked, options, done) => {
    if (asked !== path) return open(asked, options, done);
    disk.open = open;
    const openRemoved = (): void =>
      open(path, options, (error, file) => {
        isRemoved = error?.code === 'ENOENT';
        done(error, file);
      });
    stage.store.compact(
      { ...base, index: 25, term: 1 },
      () => false,
      () => stage.clock.after(1, openRemoved),
    );
  };
  stage.pass(11 * minuteMillis);
  assert.ok(isRemoved);
  assert.equal(stage.found, []);
  assert.is(stage.rounds, 1);
});

test('a segment that is reused while it is read is no damage', () => {
  const stage = new Stage();
  const { disk } = stage;
  const path = `data/log/${segmentName(1)}`;
  const open = disk.open.bind(disk);
  let isReused = false;
  disk.open = (asked, options, done) => {
    if (asked !== path) return open(asked, options, done);
    disk.open = open;
    open(path, options, (error, file) => {
      const bytes = disk.peek(path);
      const reuse = (): void => {
        bytes.fill(0);
        isReused = true;
        done(error, file);
      };
      stage.store.compact({ ...base, index: 25, term: 1 }, () => false, reuse);
    });
  };
  stage.pass(11 * minuteMillis);
  assert.ok(isReused);
  assert.equal([stage.found, stage.rounds], [[], 1]);
});

test('it keeps to its rate, and reads nothing once it is stopped', () => {
  const stage = new Stage(1000);
  stage.pass(10 * minuteMillis + 10_000);
  const { bytes } = stage.scrubber.status;
  assert.ok(bytes > 0 && bytes < 10_000 + 4096 + 512, `${bytes} bytes in ten seconds`);
  stage.scrubber.stop();
  stage.pass(minuteMillis);
  assert.ok(stage.scrubber.status.bytes <= bytes + 4096);
  assert.is(stage.rounds, 0);
});

test('without a rate nothing is read', () => {
  const stage = new Stage(0);
  stage.pass(30 * minuteMillis, 1000);
  assert.is(stage.scrubber.status.bytes, 0);
});

test('a file of the archive that is missing is damage', () => {
  const stage = new Stage();
  stage.store.compact(
    { ...base, index: 25, term: 1 },
    () => true,
    () => {},
  );
  stage.wal.settle();
  const path = `data/log/${segmentName(2)}`;
  stage.disk.remove(path, () => {});
  stage.pass(11 * minuteMillis);
  assert.equal(
    stage.found.map(({ kind, file }) => [kind, file]),
    [['records', path]],
  );
});

test('a segment of the log that is missing is damage', () => {
  for (const id of [1, 3]) {
    const stage = new Stage();
    const path = `data/log/${segmentName(id)}`;
    stage.disk.remove(path, () => {});
    stage.pass(11 * minuteMillis);
    assert.equal(
      stage.found.map(({ kind, file }) => [kind, file]),
      [['log', path]],
    );
  }
});

test.run();
