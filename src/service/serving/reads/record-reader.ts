/**
 * Reads the records of a stream. Records are stored only in the log: its newest part in memory, the
 * rest on disk. The state machine has the log index of each record. Records are copied, because a
 * slice of the read buffer would keep the whole buffer in memory.
 *
 * Invariant: an answer contains consecutive records of the stream as it was when the read began.
 * Records that are trimmed during the read are still returned.
 */

import { joinBytes, trimBuffer } from '../../../core/base/encoding/join-bytes.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import type { RaftCore } from '../../../core/raft/core.ts';
import type { Entry, Index } from '../../../core/raft/types.ts';
import { isStoreError } from '../../../core/replica/checkpoints/guarded-store.ts';
import type { DiskError } from '../../../core/storage/disk/disk.ts';
import type { LogStore } from '../../../core/storage/log/log-store.ts';
import type { ReadRange, StreamRecord } from '../../proto/client/client-messages.ts';
import { recordsIn } from '../../state/commands/command-codec.ts';
import type { RecordPosition } from '../../state/commands/commands.ts';
import type { Machine } from '../../state/machine.ts';
import { validateSameStream } from '../../state/streams/stream-validation.ts';
import type { Outcome, RecordsRead } from '../api.ts';
import { type LongRead, storeFailed } from './long-read.ts';

/** The most records in one answer. */
const recordsMax = 10_000;

/** The most bytes of records in one answer; the first record is always returned. */
const answerBytesMax = 2 * 1024 * 1024;

/** An answer ends after this many bytes were read from the disk for it. Small records may lie among
 * gigabytes of other data. */
const diskBytesMax = 64 * 1024 * 1024;

/** The most bytes per read of the log on disk. */
const readBytesMax = 1024 * 1024;

/** The most log entries per read: some milliseconds of work. */
const readEntriesMax = 1024;

/** The position of a record in the log, with the name of its stream. */
export interface StreamPosition extends RecordPosition {
  readonly stream: string;
}

type Answer = (outcome: Outcome<readonly StreamRecord[]>) => void;

interface Job {
  /** Returns the name of the stream to which `positions[at]` belongs. */
  readonly streamAt: (at: number) => string;
  /** The positions in the log of the records to read, in the order of the answer. */
  readonly positions: readonly RecordPosition[];
  readonly bytesMax: number;
  readonly records: StreamRecord[];
  bytes: number;
  diskBytes: number;
  /** True once the next record does not fit into the answer. */
  isFull: boolean;
  readonly answer: Answer;
  readonly mayPause: () => boolean;
}

const always = (): boolean => true;

/** Reads stream records from the log, for the front ends that serve clients. */
export class RecordReader {
  readonly #source: RecordSource;
  /** The last entries read from disk. A client that reads page by page often continues within an
   * entry of many records: without this cache, each page would read and check that entry again. */
  #lastRead: ReadonlyMap<Index, Entry> = new Map();

  constructor(source: RecordSource) {
    this.#source = source;
  }

  /**
   * Reads records of a range, as many as exist and fit in one answer. A stream that does not exist
   * has none. TRIMMED when the range begins at a trimmed record. NOT_FOUND when the stream is not
   * the one that the range means, or is deleted before the read has found its records.
   * @param mayPause asked before the disk is read. If it returns false, `answer` is not called.
   */
  read(
    stream: string,
    range: ReadRange,
    answer: (outcome: Outcome<RecordsRead>) => void,
    mayPause = always,
  ): void {
    const error = validateSameStream(this.#source.machine.stream(stream), stream, range.existedAt);
    if (error !== null) return answer({ ok: false, error });
    if ('timeMillis' in range.from && !mayPause()) return;
    findStart(this.#source, stream, range, (outcome) => {
      if (outcome.ok) this.#readFrom(stream, outcome.value, range, { answer, mayPause });
      else answer(outcome);
    });
  }

  /** Reads the records at these positions, which must ascend in the log, as many as fit in one
   * answer. */
  readPositions(positions: readonly StreamPosition[], answer: Answer, mayPause = always): void {
    const streamAt = (at: number): string => (positions[at] as StreamPosition).stream;
    this.#begin({ streamAt, positions, bytesMax: answerBytesMax, answer, mayPause });
  }

  #readFrom(
    stream: string,
    { firstSeq, nextSeq, start }: RecordSpan,
    range: ReadRange,
    { answer, mayPause }: Pick<LongRead<RecordsRead>, 'answer' | 'mayPause'>,
  ): void {
    const { machine } = this.#source;
    const { key, backwards, limit } = range;
    const streamId = machine.stream(stream)?.id ?? 0;
    const [fromSeq, endSeq] = backwards ? [firstSeq, start + 1] : [start, nextSeq];
    let wanted = Math.max(0, Math.min(limit, endSeq - fromSeq));
    const count = Math.min(wanted, recordsMax);
    let found: readonly RecordPosition[];
    if (key === undefined)
      found = machine.streams.locate(stream, backwards ? endSeq - count : fromSeq, count);
    else {
      const query = { key, range: [fromSeq, endSeq], limit: count, backwards } as const;
      found = machine.streams.find(stream)?.locateKey(query) ?? [];
      if (found.length < count) wanted = found.length;
    }
    const done: Answer = (outcome) => {
      if (!outcome.ok) return answer(outcome);
      const records = outcome.value;
      const complete = records.length === wanted;
      answer({ ok: true, value: { records, streamId, nextSeq, firstSeq, complete } });
    };
    const positions = backwards ? found.toReversed() : found;
    const bytesMax = Math.min(range.bytesMax || answerBytesMax, answerBytesMax);
    this.#begin({ streamAt: () => stream, positions, bytesMax, answer: done, mayPause });
  }

  #begin(job: Omit<Job, 'records' | 'bytes' | 'diskBytes' | 'isFull'>): void {
    this.#fill({ ...job, records: [], bytes: 0, diskBytes: 0, isFull: false });
  }

  #fill(job: Job): void {
    const { core } = this.#source;
    const first = job.records.length;
    let needsDisk = false;
    while (!job.isFull && job.records.length < job.positions.length) {
      const { index } = job.positions[job.records.length] as RecordPosition;
      const entry = core.entriesInMemory(index, index)?.[0] ?? this.#lastRead.get(index);
      needsDisk = entry === undefined;
      if (entry === undefined) break;
      if (!take(job, entry)) return this.#fail(job, null);
    }
    if (needsDisk && !job.mayPause()) return;
    copyData(job.records.slice(first));
    if (needsDisk && job.diskBytes < diskBytesMax) return this.#fillFromDisk(job);
    job.answer({ ok: true, value: job.records });
  }

  #fillFromDisk(job: Job): void {
    this.#source.store.readRecords(nextIndexes(job), readBytesMax, (error, entries) => {
      if (error !== null || entries[0] === null) return this.#fail(job, error);
      const found = entries.filter((entry) => entry !== null);
      // The entries of one read share one buffer, so the size of that buffer is counted only once.
      job.diskBytes += found[0]?.data.buffer.byteLength ?? 0;
      this.#lastRead = new Map(found.map((entry) => [entry.index, entry]));
      this.#fill(job);
    });
  }

  /** Answers that the next record cannot be read. */
  #fail({ positions, records, streamAt, answer }: Job, error: DiskError | null): void {
    const position = positions[records.length] as RecordPosition;
    orStoreFailed(answer, () =>
      answer({
        ok: false,
        error: missingError(this.#source, streamAt(records.length), position, error),
      }),
    );
  }
}

/** Copies the data of all records into one new buffer. A separate buffer for each record made reads
 * a quarter slower. */
function copyData(records: readonly { data: Uint8Array }[]): void {
  const all = trimBuffer(joinBytes(records.map(({ data }) => data)));
  let offset = 0;
  for (const record of records) {
    record.data = all.subarray(offset, offset + record.data.length);
    offset += record.data.length;
  }
}

/** The indexes of the log entries that hold a read's next records. */
function nextIndexes({ positions, records }: Job): readonly Index[] {
  const indexes: Index[] = [];
  for (let at = records.length; at < positions.length && indexes.length < readEntriesMax; at++) {
    const { index } = positions[at] as RecordPosition;
    if (index !== indexes.at(-1)) indexes.push(index);
  }
  return indexes;
}

/** Adds the read's next records that are in this entry to the answer.
 * @returns false if the segment cleaner has removed such a record from the entry */
function take(job: Job, { index, term, timeMillis, data: command }: Entry): boolean {
  const find = recordsIn(command);
  for (;;) {
    const position = job.positions[job.records.length];
    if (position?.index !== index) return true;
    const found = find(job.streamAt(job.records.length), position.offset);
    if (found === null) return false;
    const { data, key } = found;
    job.isFull = job.records.length > 0 && job.bytes + data.length > job.bytesMax;
    if (job.isFull) return true;
    const record = { seq: position.seq, index, term, timeMillis, data };
    job.records.push(key === undefined ? record : { ...record, key });
    job.bytes += data.length;
  }
}

/**
 * The state machine, which locates records, and the log in memory and on disk, which holds them.
 */
export interface RecordSource {
  readonly machine: Pick<Machine, 'stream' | 'streams'>;
  readonly core: Pick<RaftCore, 'entriesInMemory'>;
  readonly store: Pick<LogStore, 'readRecords'>;
}

/** The ends of a stream, and where in it a read begins. */
export interface RecordSpan {
  readonly firstSeq: number;
  readonly nextSeq: number;
  /** The sequence number of the first record to return. If there is no such record: `nextSeq`, or
   * `firstSeq` − 1 for a backward read. */
  readonly start: number;
}

type Found = (outcome: Outcome<RecordSpan>) => void;

/**
 * Finds where a read begins: at a sequence number, at an end of the stream, or at a time. The
 * search for a time reads few entries, however long the stream is.
 */
function findStart(
  source: RecordSource,
  stream: string,
  { from, backwards }: ReadRange,
  found: Found,
): void {
  if ('timeMillis' in from) {
    const search = searchTime(source, stream, from.timeMillis, backwards);
    return continueSearch(source, search, search.next(), found);
  }
  const ends = endsOf(source, stream);
  const { firstSeq, nextSeq } = ends;
  if (from.seq !== 0 && from.seq < firstSeq) {
    return found({ ok: false, error: trimmed(stream, from.seq, firstSeq) });
  }
  const start = backwards
    ? Math.min(from.seq === 0 ? nextSeq - 1 : from.seq, nextSeq - 1)
    : Math.min(Math.max(from.seq, firstSeq), nextSeq);
  found({ ok: true, value: { ...ends, start } });
}

/** A search that yields the index of each entry that it needs from the disk, and continues with
 * the result of that read. */
type Search = Generator<Index, Outcome<RecordSpan>, EntryRead>;
type EntryRead = readonly [error: DiskError | null, entry: Entry | null];

/**
 * Finds the first available record of a given time or later. Times rise along the log, except where
 * a clock was corrected. So this searches the intervals that may contain the record
 * (state/streams/time-index), each by bisection: times never fall within an interval.
 */
function* searchTime(
  source: RecordSource,
  stream: string,
  timeMillis: number,
  backwards: boolean,
): Search {
  const { machine, core } = source;
  // Records appended after the search has begun are not included.
  const { id, nextSeq: endSeq = 1 } = machine.stream(stream) ?? {};
  // The present interval ends before `end`. Its records before `low` are older than the time, and
  // those from `high` on are not.
  let [low, high, end] = [0, 0, 0];
  for (;;) {
    const deleted = validateSameStream(machine.stream(stream), stream, id);
    if (deleted !== null) return { ok: false, error: deleted };
    // Skip records that were trimmed during the search.
    low = Math.max(low, endsOf(source, stream).firstSeq);
    if (low >= high) {
      if (low < end) break;
      const interval = machine.streams.find(stream)?.intervalAt(timeMillis, end);
      low = Math.min(interval?.fromSeq ?? endSeq, endSeq);
      if (!interval || low === endSeq) break;
      end = Math.min(interval.toSeq, endSeq);
      high = end;
      continue;
    }
    const middle = Math.floor((low + high) / 2);
    const position = machine.streams.locate(stream, middle, 1)[0] as RecordPosition;
    const inMemory = core.entriesInMemory(position.index, position.index)?.[0];
    const [readError, entry] = inMemory === undefined ? yield position.index : [null, inMemory];
    if (entry === null) {
      const error = missingError(source, stream, position, readError);
      // A record that was trimmed during the disk read is no reason to fail: the search continues
      // after it.
      if (error.code !== 'TRIMMED') return { ok: false, error };
    } else if (entry.timeMillis < timeMillis) low = position.seq + 1;
    else high = position.seq;
  }
  const { firstSeq } = endsOf(source, stream);
  const first = Math.max(low, firstSeq);
  const nextSeq = Math.max(endSeq, firstSeq);
  return { ok: true, value: { firstSeq, nextSeq, start: backwards ? first - 1 : first } };
}

/** Reads the entries that a search needs, until it ends. */
function continueSearch(
  source: RecordSource,
  search: Search,
  step: ReturnType<Search['next']>,
  found: Found,
): void {
  if (step.done === true) return found(step.value);
  source.store.readRecords([step.value], 1, (error, [entry = null]) =>
    orStoreFailed(found, () => continueSearch(source, search, search.next([error, entry]), found)),
  );
}

/** Runs `work` after a disk read, and answers with `storeFailed` if the store was closed or found
 * damaged meanwhile. Otherwise the caller would never get an answer. */
function orStoreFailed(answer: (outcome: Outcome<never>) => void, work: () => void): void {
  try {
    work();
  } catch (error) {
    if (!isStoreError(error)) throw error;
    answer({ ok: false, error: storeFailed });
  }
}

function endsOf(
  { machine }: RecordSource,
  stream: string,
): { readonly firstSeq: number; readonly nextSeq: number } {
  return machine.stream(stream) ?? { firstSeq: 1, nextSeq: 1 };
}

/** Why a record's entry could not be read: NOT_FOUND if its stream is gone, TRIMMED if the
 * record is, else DAMAGED. */
function missingError(
  source: RecordSource,
  stream: string,
  { seq, index }: RecordPosition,
  error: DiskError | null,
): ErrorInfo {
  const deleted = validateSameStream(source.machine.stream(stream), stream, index);
  if (deleted !== null) return deleted;
  const { firstSeq } = endsOf(source, stream);
  if (seq < firstSeq) return trimmed(stream, seq, firstSeq);
  return { code: 'DAMAGED', message: error?.message ?? `log entry ${index} is not on disk` };
}

function trimmed(stream: string, seq: number, firstSeq: number): ErrorInfo {
  const message =
    `record ${seq} of the stream "${stream}" was trimmed: the first available one is ` +
    `${firstSeq}`;
  return { code: 'TRIMMED', message, expected: firstSeq };
}
