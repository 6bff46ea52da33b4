/**
 * A real log on a disk in memory, the machine that has applied it, and a cleaner and a reader of
 * both. Time passes only when the test runs them.
 */

import * as assert from 'uvu/assert';
import type { Index } from '../../../../../src/core/raft/types.ts';
import { SegmentCleaner } from '../../../../../src/core/replica/compaction/segment-cleaner.ts';
import type { ArchiveFile, LogStore } from '../../../../../src/core/storage/log/log-store.ts';
import { RecordReader } from '../../../../../src/service/serving/reads/record-reader.ts';
import { encodeCommand } from '../../../../../src/service/state/commands/command-codec.ts';
import type { Command } from '../../../../../src/service/state/commands/commands.ts';
import { Machine } from '../../../../../src/service/state/machine.ts';
import { text } from '../../../../support/state/fixtures.ts';
import { MemoryDisk } from '../../../../support/storage/memory-disk.ts';
import { base, command, WalFixture } from '../../../../support/storage/wal-fixture.ts';

/** Length of a segment, bytes. */
export const segmentBytesMax = 16_384;

/** A put that replaces a value of this many bytes. */
export function putOf(bytes: number) {
  const value = new Uint8Array(bytes);
  return { op: 'put', key: text('key'), value, lease: 0, prevKv: false } as const;
}

/** One server. */
export class CleanerStage {
  readonly wal: WalFixture;
  readonly machine: Machine;
  readonly store: LogStore;
  readonly cleaner: SegmentCleaner;
  /** All records that were appended to the stream `s`. */
  readonly records: string[];
  /** Entries that the cleaner found damaged. */
  readonly damaged: Index[] = [];
  persisted = Number.POSITIVE_INFINITY;
  isHeld = false;

  /** @param restart the disk after a crash, and the stage before it. */
  constructor(
    restart?: { readonly disk: MemoryDisk; readonly of: CleanerStage },
    segmentBytes = segmentBytesMax,
  ) {
    this.wal = new WalFixture(restart?.disk ?? new MemoryDisk(), {
      segmentBytesMax: segmentBytes,
      directory: 'data/log',
    });
    this.store = (restart ? this.wal.open() : this.wal.create()).store;
    this.machine = restart?.of.machine ?? new Machine(base);
    this.records = restart?.of.records ?? [];
    const { clock, log } = this.wal;
    this.cleaner = new SegmentCleaner({
      machine: this.machine,
      store: this.store,
      clock,
      log,
      core: { status: () => ({ persisted: this.persisted }) },
      isHeld: () => this.isHeld,
      hasSpace: () => true,
      damageMet: (index) => this.damaged.push(index),
    });
  }

  /** Writes a command to the log, and applies it. */
  apply(each: Command): void {
    const entry = { ...command(this.machine.appliedIndex + 1, 1, 0), data: encodeCommand(each) };
    const hardState = { term: 1, vote: 2 };
    this.store.append({ truncateFrom: null, hardState, entries: [entry] }, () => {});
    this.wal.settle();
    assert.is.not(this.machine.apply(entry, each).kind, 'rejected');
  }

  /** The next append to `s`. */
  appendOf(bytes = 0) {
    const record = `record ${this.records.length + 1}`.padEnd(bytes, '.');
    this.records.push(record);
    return { op: 'append', stream: 's', records: [text(record)] } as const;
  }

  /** Writes about so many segments of puts, with one record in each. */
  overwrite(segments: number): void {
    for (let i = 0; i < segments; i++) {
      this.apply({ ...this.appendOf(), tag: null });
      for (let puts = 0; puts < 4; puts++) this.apply({ ...putOf(3700), tag: null });
    }
  }

  trim(stream: string, beforeSeq: number): void {
    this.apply({ op: 'changeStream', tag: null, stream, change: { kind: 'trim', beforeSeq } });
  }

  /** Compacts the whole log, as the compactor does. */
  compact(): void {
    const index = this.machine.appliedIndex;
    const retained = this.machine.countRecords(this.store.rangesUpTo(index));
    retained.look(Number.POSITIVE_INFINITY);
    this.store.compact({ ...base, index, term: 1 }, retained.holdsRecords(), () => {});
    this.wal.settle();
  }

  /** Wakes the cleaner, and lets it work until it is idle. It may wait for ever. */
  clean(): void {
    this.cleaner.wake();
    for (let pauses = 0; pauses < 500; pauses++) {
      this.wal.settle();
      if (this.wal.clock.fire() === 0) return;
    }
  }

  get files(): readonly ArchiveFile[] {
    let found: readonly ArchiveFile[] = [];
    this.store.archive.survey(({ files }) => {
      found = files;
    });
    this.wal.settle();
    return found;
  }

  get archiveBytes(): number {
    return this.files.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** Begins to read all records of a stream. @param done receives them, or the error's code. */
  beginRead(done: (found: readonly string[] | string) => void, stream = 's'): void {
    const { machine, store } = this;
    const reader = new RecordReader({ machine, store, core: { entriesInMemory: () => null } });
    const range = { from: { seq: 0 }, backwards: false, limit: 10_000, bytesMax: 0 };
    reader.read(stream, range, (outcome) => {
      if (!outcome.ok) return done(outcome.error.code);
      done(outcome.value.records.map(({ data }) => Buffer.from(data).toString()));
    });
  }

  read(): readonly string[] | string {
    let result: readonly string[] | string = 'no answer';
    this.beginRead((found) => {
      result = found;
    });
    this.wal.settle();
    return result;
  }
}
