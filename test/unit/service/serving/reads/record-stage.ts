/**
 * A log, a machine that has applied it, and a reader of both: for tests of reading. How much of the
 * log is in memory and how much on disk the test says, and what happens while the disk reads.
 */

import * as assert from 'uvu/assert';
import type { Entry } from '../../../../../src/core/raft/types.ts';
import type { DiskError } from '../../../../../src/core/storage/disk/disk.ts';
import type { ReadRange } from '../../../../../src/service/proto/client/client-messages.ts';
import type { Outcome, RecordsRead } from '../../../../../src/service/serving/api.ts';
import { RecordReader } from '../../../../../src/service/serving/reads/record-reader.ts';
import { encodeCommand } from '../../../../../src/service/state/commands/command-codec.ts';
import type { Command } from '../../../../../src/service/state/commands/commands.ts';
import { Machine } from '../../../../../src/service/state/machine.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { base } from '../../../../support/storage/wal-fixture.ts';
import { entry } from '../../../core/raft/lone-core.ts';

/** Index of the first entry. */
export const firstIndex = base.index + 1;

/** A record as the list has it. */
export interface Kept {
  readonly seq: number;
  readonly timeMillis: number;
  readonly text: string;
}

/** What befalls a stream. `trim`: below that part of it. */
export type Step =
  | { readonly append: readonly number[] }
  | { readonly other: number }
  | { readonly wait: number }
  | { readonly trim: number };

/** A log, a machine that has applied it, and a reader of both. */
export class RecordStage {
  readonly clock = new FakeClock();
  readonly machine = new Machine(base);
  readonly entries: Entry[] = [];
  /** Every record of the stream `s` that was ever appended. */
  readonly all: Kept[] = [];
  /** Entries from this index on are in memory. */
  memoryFrom = firstIndex;
  /** Entries from this index on are on disk, … */
  diskFrom = 0;
  /** … up to this one. */
  diskTo = Number.POSITIVE_INFINITY;
  error: DiskError | null = null;
  /** What happens while the disk reads. */
  meanwhile: () => void = () => {};
  /** The first record that no trim has taken. */
  firstSeq = 1;
  reads = 0;
  entriesRead = 0;
  timeMillis = 1000;
  readonly reader: RecordReader;

  constructor() {
    this.reader = new RecordReader({
      machine: this.machine,
      core: { entriesInMemory: (first, last) => this.#inMemory(first, last) },
      store: {
        readRecords: (indexes, bytesMax, done) => {
          this.reads += 1;
          this.clock.afterTurn(() => {
            this.meanwhile();
            if (this.error === null) done(null, this.#onDisk(indexes, bytesMax));
            else done(this.error, [null]);
          });
        },
      },
    });
  }

  append(stream: string, ...texts: string[]): void {
    const records = texts.map((text) => new TextEncoder().encode(text));
    if (stream === 's') {
      const { timeMillis } = this;
      for (const text of texts) this.all.push({ seq: this.all.length + 1, timeMillis, text });
    }
    this.#apply({ op: 'append', tag: null, stream, records });
  }

  trim(beforeSeq: number): void {
    this.firstSeq = Math.max(this.firstSeq, beforeSeq);
    const change = { kind: 'trim', beforeSeq } as const;
    this.#apply({ op: 'changeStream', tag: null, stream: 's', change });
  }

  take(step: Step): void {
    if ('append' in step) this.append('s', ...step.append.map((size) => 'x'.repeat(size)));
    else if ('wait' in step) this.timeMillis += step.wait;
    else if ('other' in step) for (let i = 0; i < step.other; i++) this.append('other', 'y');
    else if (this.all.length > 0) this.trim(Math.floor(step.trim * (this.all.length + 1)));
  }

  /** From here on what was written so far is on disk alone. */
  forget(): void {
    this.memoryFrom = firstIndex + this.entries.length;
  }

  read(range: Partial<ReadRange>): Outcome<RecordsRead> {
    const reported: Outcome<RecordsRead>[] = [];
    const all = { from: { seq: 0 }, backwards: false, limit: 1_000_000, bytesMax: 0, ...range };
    this.reader.read('s', all, (outcome) => reported.push(outcome));
    for (let turn = 0; reported.length === 0 && turn < 10_000; turn++) this.clock.settle();
    assert.is(reported.length, 1, 'a read is answered once');
    return reported[0] as Outcome<RecordsRead>;
  }

  /** The sequences that a read gives, each checked against the list. */
  seqs(range: Partial<ReadRange>): number[] {
    const outcome = this.read(range);
    if (!outcome.ok) throw new Error(outcome.error.code);
    return outcome.value.records.map(({ seq, timeMillis, data }) => {
      const kept = this.all[seq - 1];
      assert.equal(
        { timeMillis, text: Buffer.from(data).toString() },
        {
          timeMillis: kept?.timeMillis,
          text: kept?.text,
        },
      );
      return seq;
    });
  }

  #apply(command: Command): void {
    const index = firstIndex + this.entries.length;
    const { timeMillis } = this;
    const data = encodeCommand(command);
    this.entries.push({ ...entry(index, 1, ''), timeMillis, data });
    const reply = this.machine.apply({ index, term: 1, timeMillis }, command);
    assert.is.not(reply.kind, 'rejected');
  }

  #inMemory(first: number, last: number): readonly Entry[] | null {
    if (first < this.memoryFrom) return null;
    return this.entries.slice(first - firstIndex, last - firstIndex + 1);
  }

  #onDisk(indexes: readonly number[], bytesMax: number): readonly (Entry | null)[] {
    const given: Entry[] = [];
    let bytes = 0;
    for (const index of indexes) {
      const next = this.entries[index - firstIndex];
      if (next === undefined || index < this.diskFrom || index > this.diskTo) break;
      bytes += next.data.length;
      if (given.length > 0 && bytes > bytesMax) break;
      given.push(next);
    }
    this.entriesRead += given.length;
    return given.length === 0 ? [null] : given;
  }
}
