/**
 * All streams by name. The records themselves are stored only once, in the log; a stream only maps
 * its sequence numbers to log entries. A stream is created by its first record, by sealing it or by
 * setting its retention. A deleted stream leaves nothing under its name: the next stream of that
 * name is new in every way, and has another id.
 * Source: docs/adr/0022.
 */

import sortedBTree from 'sorted-btree';
import { assert, unreachable } from '../../../core/base/assert.ts';
import { ascending } from '../../../core/base/byte-order.ts';
import { lengthOf } from '../../../core/base/encoding/join-bytes.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import { counterMax } from '../../../core/base/limits.ts';
import { rejected, rejectedWith } from '../../../core/machine/rejected.ts';
import { StateRowError } from '../../../core/machine/row-chunks.ts';
import type { Index, LogBase } from '../../../core/raft/types.ts';
import type { AppendOpResult, StreamState } from '../../model/data.ts';
import { batchRecordsMax } from '../../model/limits.ts';
import type {
  Append,
  ApplyMeta,
  ChangeStream,
  DeleteStream,
  RecordPosition,
  Reply,
  StreamChange,
  StreamCommand,
} from '../commands/commands.ts';
import type { AppendOp, Claim } from '../commands/key-commands.ts';
import { validateStreamName } from '../commands/stream-name.ts';
import { type Delays, delayBytes } from '../queues/delays.ts';
import type { RowOf, RowsOf } from '../snapshots/state-rows.ts';
import {
  chained,
  type FrozenPart,
  type StatePart,
  type Timed,
  type Weight,
} from '../state-part.ts';
import { DeletedStreams } from './deleted-streams.ts';
import { neededAfter } from './machine-streams.ts';
import { Stream } from './stream.ts';
import { type Hold, type HoldParts, StreamHolds } from './stream-holds.ts';
import type { StreamTable } from './stream-table.ts';
import {
  tooManyRecords,
  validateAppend,
  validateChange,
  validateLastOfKey,
  validateRecords,
  validateSameStream,
} from './stream-validation.ts';
import { TimeCheckpoints } from './time-checkpoints.ts';

/** The most record positions that one call of `locate` returns: about half a megabyte of
 * objects. */
export const locatedRecordsMax = 10_000;

/** How many time checkpoints (log entries that advance time) are wanted within the shortest age
 * limit of any stream. Old records are deleted up to one interval between checkpoints late. */
const checkpointsPerAgeLimit = 100;

/** The shortest and the longest interval at which streams ask the leader to log the time. */
const checkpointMillisMin = 1000;
const checkpointMillisMax = 600_000;

/** The most streams whose age limits one log entry applies. If more are left, the leader logs the
 * next advance of time at once. */
const agedAtOnceMax = 500;

/** An append adds at most this many rows for its key, its delay and the indexes. */
const rowsPerAppend = 6;

/** Which streams to list. */
export interface StreamsPage {
  /** Lists only streams whose names begin with this prefix. */
  readonly prefix: string;
  /** Lists only streams whose names sort after this name; empty: from the first stream. */
  readonly after: string;
  readonly limit: number;
}

/** One page of a listing of streams, by ascending name. */
export interface StreamsFound {
  readonly streams: readonly { readonly name: string; readonly state: StreamState }[];
  /** Whether more matching streams follow this page. */
  readonly more: boolean;
}

/** The read-only interface of the streams, for code outside the state machine. */
export interface StreamsView
  extends Pick<
    Streams,
    'size' | 'list' | 'names' | 'locate' | 'takeChanged' | 'heldBack' | 'weight'
  > {
  readonly deletions: Pick<DeletedStreams, 'after' | 'forgotten' | 'lastIndex'>;
  /** Finds a stream by name. The result is valid until the next log entry is applied. */
  find(name: string): Pick<Stream, 'state' | 'lastTrim' | 'locateKey' | 'intervalAt'> | undefined;
}

type StreamTree = InstanceType<typeof sortedBTree.default<string, Stream>>;

/** The parts of the machine that streams use. */
interface StreamParts extends HoldParts {
  /** Checks that the writer of an append still holds its lock key. Returns the error, or null. */
  readonly keys: { validateClaim(claim: Claim): ErrorInfo | null };
  readonly znodes: StreamParts['keys'];
  readonly groups: HoldParts['groups'] & {
    readonly deadlines: Pick<Delays, 'add'>;
    deleteAll(stream: string): number;
  };
  readonly streamTable: StreamTable;
}

/** The part of the state machine that holds all streams. Before you change a stream, get it from
 * `own`, because a snapshot may share the stream's object. */
export class Streams implements Timed, StatePart<StreamCommand, RowsOf<'streams'>> {
  /** Called before a stream is created, changed or deleted. */
  beforeChange: ((name: string) => void) | null = null;
  readonly deletions: DeletedStreams;
  readonly #parts: StreamParts;
  /** All streams by name, for fast lookups. `#inOrder` has the same streams, sorted. */
  readonly #byName = new Map<string, Stream>();
  /** All streams sorted by name, in the order of JavaScript strings (by UTF-16 units). */
  readonly #inOrder: StreamTree = new sortedBTree.default(undefined, ascending);
  /** Streams with an age limit: time alone may trim them. */
  readonly #aging = new sortedBTree.default<string, undefined>(undefined, ascending);
  /** The name of the stream at which an unfinished pass over the streams with age limits has
   * stopped; empty: no pass is under way. */
  #agedName = '';
  readonly #timeCheckpoints = new TimeCheckpoints();
  readonly #holds: StreamHolds;
  /** The result of the next `takeChanged`. The set is no part of the replicated state. */
  readonly #changed = new Set<string>();
  /** The shortest age limit of any stream; infinite: no stream has one. */
  #shortestAgeMillis = Number.POSITIVE_INFINITY;
  /** Whether a stream with an age limit may contain records. */
  #hasAgingRecords = false;
  /** The estimated bytes of all streams together, except for `#uncounted`: the stream that changed
   * last, whose size is added when the total is read. */
  #heapBytes = 0;
  #storedBytes = 0;
  #uncounted: Stream | null = null;
  /** Counts the snapshots and views taken of the streams. A stream from an earlier epoch may be
   * shared with one of them. */
  #epoch = 0;

  /** During a restore: the stream whose rows are arriving, and whether it has got views yet. */
  #restoring: { readonly row: RowOf<'stream'>; readonly stream: Stream; hasViews: boolean } | null =
    null;

  constructor(parts: StreamParts) {
    this.#parts = parts;
    this.#holds = new StreamHolds(parts);
    this.deletions = new DeletedStreams(parts.streamTable.rows);
  }

  apply(meta: ApplyMeta, command: StreamCommand): Reply {
    if (command.op === 'append') return this.#append(meta, command);
    const reply =
      command.op === 'deleteStream' ? this.#delete(meta, command) : this.#doChange(meta, command);
    if (reply.kind !== 'rejected') this.#parts.streamTable.collect();
    return reply;
  }

  /** The estimated size of all streams. It includes the records, which are in the log, but not the
   * obsolete rows that wait for deletion. */
  get weight(): Weight {
    const heap = this.#heapBytes + (this.#uncounted?.heapBytes ?? 0);
    return { heap, total: this.#storedBytes + (this.#uncounted?.storedBytes ?? 0) };
  }

  /** Asks the leader to advance time at once while old records or obsolete rows are left to
   * delete. */
  get deadlines(): Timed['deadlines'] {
    const hasWork = this.#agedName !== '' || this.#parts.streamTable.hasGarbage;
    return { hasFresh: false, nextEndMillis: hasWork ? -1 : null };
  }

  /** Returns the stream of that name, if it exists. */
  find(name: string): Stream | undefined {
    return this.#byName.get(name);
  }

  /** Creates a stream, which the caller may change at once. The name must be unused.
   * @param id the index of the log entry that is being applied */
  make(name: string, id: Index, owner = this.#parts.streamTable.newOwner()): Stream {
    this.beforeChange?.(name);
    const table = this.#parts.streamTable;
    const stream = new Stream({ name, id }, this.#epoch, { table, reader: table.rows, owner });
    this.#byName.set(name, stream);
    this.#inOrder.set(name, stream);
    this.#setUncounted(stream);
    return stream;
  }

  /** Returns a stream that the caller may change until the next call of `own` or `make`. If a
   * snapshot may share the stream, a copy takes its place. */
  own(found: Stream): Stream {
    this.beforeChange?.(found.name);
    this.#uncount(found);
    if (found.epoch === this.#epoch) return found;
    const copy = found.copy(this.#epoch);
    this.#byName.set(copy.name, copy);
    this.#inOrder.set(copy.name, copy);
    this.#uncounted = copy;
    return copy;
  }

  /** Applies a change to a stream that `own` returned. The change must have passed
   * `validateChange`. */
  change(stream: Stream, change: StreamChange, index: Index): void {
    switch (change.kind) {
      case 'seal':
        return stream.seal();
      case 'openView':
        return stream.openView();
      case 'trim':
        return this.trim(stream.name, change.beforeSeq, index);
      case 'setRetention':
        stream.setRetention(change);
        this.#retain(stream, index);
        if (change.ageMillisMax === null) this.#aging.delete(stream.name);
        else this.#addAgeLimit(stream.name, change.ageMillisMax);
        return;
      default:
        return unreachable(change);
    }
  }

  /** Deletes a stream's records below `beforeSeq`, if there are any.
   * @param index the log entry that is being applied */
  trim(name: string, beforeSeq: number, index: Index): void {
    const stream = this.find(name);
    if (stream === undefined || beforeSeq <= stream.firstSeq) return;
    const slowest = this.#parts.groups.slowest(name);
    if (slowest !== undefined && slowest.firstOpenSeq < beforeSeq) this.#changed.add(name);
    this.own(stream).trim(beforeSeq, index);
  }

  /** Deletes the records that all groups of a stream have acknowledged. The stream has a group. */
  trimAcknowledged(name: string, index: Index): void {
    const { firstOpenSeq } = this.#parts.groups.slowest(name) as Hold;
    if (!this.#holds.isOfMachine(name)) this.trim(name, firstOpenSeq, index);
  }

  /** Deletes what a stream has kept beyond its limits for number and bytes, and no group needs any
   * more. Call it after a group has acknowledged records, or was deleted. */
  released(name: string, index: Index): void {
    const stream = this.find(name);
    if (stream !== undefined && this.#holds.areActive) this.#retain(stream, index);
  }

  /** Finds up to `limit` streams that exceed their retention, with the group that each waits
   * for. */
  heldBack(limit: number): readonly Hold[] {
    return this.#holds.exceeding(limit, (name) => {
      const stream = this.find(name) as Stream;
      const { firstWithinCount, firstWithinBytes } = stream;
      return [stream, Math.max(firstWithinCount, firstWithinBytes, this.#firstWithinAge(stream))];
    });
  }

  /** Records the cluster's uptime at the log entry `index`, from which the age of records is
   * derived. Call `expire` next. */
  addTimeCheckpoint(index: Index, uptimeMillis: number): void {
    this.#timeCheckpoints.take(index, uptimeMillis);
  }

  /** Deletes records that are too old, and some obsolete rows. No record is deleted before it has
   * reached the age limit (time-checkpoints.ts). */
  expire(): void {
    this.#trimOld();
    this.#parts.streamTable.collect();
  }

  /**
   * Returns how many milliseconds after the newest time checkpoint (a log entry that records the
   * uptime) the next checkpoint is needed; null: none is needed. Streams without an age limit need
   * checkpoints too, because they may get a limit later.
   * @param appliedIndex the last applied entry.
   */
  nextCheckpointWithin(appliedIndex: Index): number | null {
    const hasNewEntries = this.size > 0 && appliedIndex > this.#timeCheckpoints.lastIndex;
    if (!hasNewEntries && !this.#hasAgingRecords) return null;
    const wanted = this.#shortestAgeMillis / checkpointsPerAgeLimit;
    return Math.min(Math.max(wanted, checkpointMillisMin), checkpointMillisMax);
  }

  /** Lists streams after `after` that begin with `prefix`, at most `limit`. */
  list({ prefix, after, limit }: StreamsPage): StreamsFound {
    const streams: { readonly name: string; readonly state: StreamState }[] = [];
    for (const [name, stream] of this.#inOrder.entries(after < prefix ? prefix : after)) {
      if (name === after) continue;
      if (!name.startsWith(prefix)) break;
      if (streams.length >= limit) return { streams, more: true };
      streams.push({ name, state: stream.state() });
    }
    return { streams, more: false };
  }

  /** Yields the stream names that begin with `prefix`, ascending. Streams may change meanwhile. */
  *names(prefix: string): Generator<string> {
    for (const name of this.#inOrder.clone().keys(prefix)) {
      if (!name.startsWith(prefix)) return;
      yield name;
    }
  }

  /** The names of the streams that, since the last call, have got records, have lost records that
   * a group needed, or were deleted. */
  takeChanged(): readonly string[] {
    const names = [...this.#changed];
    this.#changed.clear();
    return names;
  }

  /** Finds the log entries of the kept records among fromSeq … fromSeq + limit − 1, at most
   * `locatedRecordsMax`. Empty for a stream that does not exist. */
  locate(name: string, fromSeq: number, limit: number): readonly RecordPosition[] {
    return this.find(name)?.offsets.locate(fromSeq, Math.min(limit, locatedRecordsMax)) ?? [];
  }

  /** Number of streams. */
  get size(): number {
    return this.#byName.size;
  }

  /** Iterates over all streams, including those that are created or changed meanwhile. */
  all(): IterableIterator<Stream> {
    return this.#byName.values();
  }

  /** Returns a point-in-time view of all streams and their rows. The caller must release the
   * view. */
  view(): { values(): Iterable<Stream>; release(): void } {
    this.#epoch += 1;
    const [streams, rows] = [this.#inOrder.clone(), this.#parts.streamTable.rows.view()];
    function* values(): Generator<Stream> {
      for (const stream of streams.values()) yield stream.copy(stream.epoch, rows);
    }
    return { values, release: () => rows.release() };
  }

  /** Returns the rows for a snapshot. Nothing is copied now: the snapshot shares each stream until
   * the stream changes. */
  freeze(): FrozenPart {
    this.#epoch += 1;
    const table = this.#parts.streamTable.freeze();
    const deletions = this.deletions.freeze();
    const heads: RowsOf<'streams'>[] = [
      ...(table.lastOwner > 0 ? [table] : []),
      ...(deletions.count > 0 ? [deletions] : []),
      ...(this.#agedName === '' ? [] : [{ kind: 'aging', after: this.#agedName } as const]),
    ];
    return {
      rows: chained([heads, this.#timeCheckpoints.freeze(), rowsOf(this.#inOrder.clone())]),
    };
  }

  /** Restores the next snapshot row. Streams come by ascending name, each followed by its views. */
  restore(row: RowsOf<'streams'>, base: LogBase): void {
    switch (row.kind) {
      case 'streamTable':
        return this.#parts.streamTable.restore(row);
      case 'deletions':
        return this.deletions.restore(row);
      case 'aging':
        this.#agedName = row.after;
        return;
      case 'reading':
        return this.#timeCheckpoints.restore(row);
      case 'stream':
        this.restored(base);
        this.#restoring = { row, stream: this.#restoreStream(row), hasViews: false };
        return;
      case 'views':
        if (this.#restoring === null) throw new StateRowError('a part of no stream');
        this.#restoring.stream.views.restoreViews(row, !this.#restoring.hasViews);
        this.#restoring.hasViews = true;
        return;
      default:
        return unreachable(row);
    }
  }

  restored({ index }: LogBase): void {
    const restoring = this.#restoring;
    if (restoring === null) return;
    if (!restoring.hasViews) throw new StateRowError('a stream without views');
    restoring.stream.restore(restoring.row, index);
    this.#restoring = null;
  }

  #restoreStream({ name, id, owner, retention }: RowOf<'stream'>): Stream {
    const last = this.#inOrder.maxKey();
    if (last !== undefined && last >= name) throw new StateRowError('a stream out of order');
    this.#parts.streamTable.validateOwner(owner);
    const stream = this.make(name, id, owner);
    if (Object.values(retention).some(Boolean)) this.#holds.suspect(name);
    if (retention.ageMillisMax !== null) this.#addAgeLimit(name, retention.ageMillisMax);
    return stream;
  }

  /** Returns why the appends of one log entry cannot all be executed; null: they can. */
  validateAppends(appends: readonly AppendOp[]): ErrorInfo | null {
    let count = 0;
    for (const append of appends) {
      const error = this.#validateAppend(append, this.find(append.stream));
      if (error !== null) return error;
      count += append.records.length;
    }
    return count > batchRecordsMax ? tooManyRecords : null;
  }

  /** Executes the appends of one entry, which must have passed `validateAppends`. */
  appendAll(meta: ApplyMeta, appends: readonly AppendOp[]): readonly AppendOpResult[] {
    const byStream = new Map<string, Uint8Array[]>();
    for (const { stream, records } of appends) byStream.getOrInsert(stream, []).push(...records);
    const nextSeqs = new Map<string, number>();
    for (const [name, records] of byStream) {
      nextSeqs.set(
        name,
        this.#addRecords(meta, this.#ownOrMake(name, this.find(name), meta.index), records),
      );
    }
    const results = appends.map((append): AppendOpResult => {
      const firstSeq = nextSeqs.get(append.stream) as number;
      const lastSeq = firstSeq + append.records.length - 1;
      nextSeqs.set(append.stream, lastSeq + 1);
      this.#finish(append, this.own(this.find(append.stream) as Stream), firstSeq);
      return { kind: 'appended', firstSeq, lastSeq };
    });
    for (const append of appends) this.#trimReplaced(append, meta.index);
    return results;
  }

  /** Applies an append command. An append without conditions to an existing stream is the hot path
   * of the whole system: one lookup, and no allocation except the reply. */
  #append(meta: ApplyMeta, append: Append): Reply {
    const found = this.find(append.stream);
    const error = this.#validateAppend(append, found);
    if (error !== null) return rejectedWith(meta, error);
    const stream = this.#ownOrMake(append.stream, found, meta.index);
    const firstSeq = this.#addRecords(meta, stream, append.records);
    this.#finish(append, stream, firstSeq);
    this.#trimReplaced(append, meta.index);
    const lastSeq = firstSeq + append.records.length - 1;
    return { kind: 'appended', firstSeq, lastSeq, index: meta.index, term: meta.term };
  }

  /** If an append completes the snapshot of a program's machine, deletes the records that the
   * snapshot replaces, as far as no group needs them. */
  #trimReplaced(append: AppendOp, index: Index): void {
    if (append.key === undefined || !this.#holds.isOfMachine(append.stream)) return;
    for (const [name, seq] of neededAfter(append)) {
      this.trim(name, Math.min(seq, this.#parts.groups.slowest(name)?.firstOpenSeq ?? seq), index);
    }
  }

  #validateAppend(append: AppendOp, stream: Stream | undefined): ErrorInfo | null {
    const { conditions } = append;
    const claim = conditions?.claim;
    const holders = claim?.isZnode ? this.#parts.znodes : this.#parts.keys;
    const held = claim === undefined ? null : holders.validateClaim(claim);
    const error =
      held ??
      validateRecords(append) ??
      validateSameStream(stream, append.stream, conditions?.existedAt);
    if (error !== null) return error;
    // Only the name of a new stream is checked, so that ordinary appends do not pay for the check.
    const message = stream === undefined ? validateStreamName(append.stream) : null;
    if (message !== null) return { code: 'BAD_REQUEST', message };
    if (conditions !== undefined || stream?.views.isSealed === true) {
      return validateAppend(stream, conditions) ?? validateLastOfKey(stream, append);
    }
    return null;
  }

  #ownOrMake(name: string, found: Stream | undefined, index: Index): Stream {
    return found === undefined ? this.make(name, index) : this.own(found);
  }

  /** Adds all records that a write has for a stream. @returns the first record's sequence number */
  #addRecords(meta: ApplyMeta, stream: Stream, records: readonly Uint8Array[]): number {
    this.#changed.add(stream.name);
    const firstSeq = stream.append(meta, records.length, lengthOf(records));
    assert(stream.nextSeq <= counterMax, 'a sequence can be counted');
    this.#retain(stream, meta.index);
    return firstSeq;
  }

  /** Completes an append whose records were added: applies its fencing token, key and delay, and
   * counts its overhead in the log. */
  #finish(
    { records, key, delayMillis, conditions }: AppendOp,
    stream: Stream,
    first: number,
  ): void {
    const fence = conditions?.fence ?? null;
    if (fence !== null) stream.raiseFence(fence);
    this.#parts.streamTable.collect(rowsPerAppend);
    const [firstSeq, lastSeq] = [Math.max(first, stream.firstSeq), first + records.length - 1];
    if (firstSeq > lastSeq) return;
    stream.noteAppend(conditions?.claim?.key.length ?? 0);
    if (key !== undefined) stream.setKey(firstSeq, lastSeq, key);
    if (delayMillis === undefined) return;
    const { name, owner } = stream;
    const delay = { stream: name, group: '', owner, firstSeq, lastSeq, ttlMillis: delayMillis };
    this.#parts.groups.deadlines.add(delay);
    stream.noteDelay(lastSeq, delayBytes(delay));
  }

  #doChange(meta: ApplyMeta, { stream: name, change, existedAt }: ChangeStream): Reply {
    const known = this.find(name);
    const problem = known === undefined ? validateStreamName(name) : null;
    if (problem !== null) return rejected(meta, 'BAD_REQUEST', problem);
    const error =
      validateSameStream(known, name, existedAt) ??
      validateChange(known, change) ??
      this.#holds.validate(name, known, change);
    if (error !== null) return rejectedWith(meta, error);
    const stream = this.#ownOrMake(name, known, meta.index);
    const { index, term } = meta;
    this.change(stream, change, index);
    return { kind: 'streamChanged', state: stream.state(), index, term };
  }

  #delete(meta: ApplyMeta, { stream: name, existedAt }: DeleteStream): Reply {
    const stream = this.find(name);
    const error = validateSameStream(stream, name, existedAt);
    if (error !== null) return rejectedWith(meta, error);
    if (stream === undefined) return rejected(meta, 'NOT_FOUND', 'the stream does not exist');
    const { index, term } = meta;
    const { firstSeq, nextSeq } = stream;
    const trim = stream.trimAt(nextSeq, index);
    if (trim !== null) {
      const last = { lastSeq: nextSeq - 1, recordIndex: trim.recordIndex, trimIndex: trim.index };
      this.deletions.add({ index, stream: name, ...last });
    }
    const groups = this.#parts.groups.deleteAll(name);
    this.beforeChange?.(name);
    this.#uncount(stream);
    this.#uncounted = null;
    this.#byName.delete(name);
    this.#inOrder.delete(name);
    this.#aging.delete(name);
    this.#holds.forget(name);
    this.#changed.add(name);
    this.#parts.streamTable.discardOwner(stream.owner);
    return { kind: 'streamDeleted', records: nextSeq - firstSeq, groups, index, term };
  }

  /** Deletes a stream's oldest records beyond its limits for number and bytes. */
  #retain(stream: Stream, index: Index): void {
    const { name, retention } = stream;
    if (retention.recordsMax !== null) {
      this.trim(name, this.#holds.deletableBefore(stream, stream.firstWithinCount), index);
    }
    if (retention.bytesMax === null) return;
    // The trim above may have replaced the stream by a copy.
    const rest = this.find(name) as Stream;
    this.trim(name, this.#holds.deletableBefore(rest, rest.firstWithinBytes), index);
  }

  /** The first record that a stream's age limit allows to keep. */
  #firstWithinAge({ retention: { ageMillisMax }, offsets, firstSeq }: Stream): number {
    if (ageMillisMax === null) return firstSeq;
    return offsets.seqFrom(this.#timeCheckpoints.olderBefore(ageMillisMax));
  }

  /** Deletes the records that are too old from the next batch of streams with an age limit. */
  #trimOld(): void {
    if (this.#agedName === '') {
      this.#shortestAgeMillis = Number.POSITIVE_INFINITY;
      this.#hasAgingRecords = false;
    }
    for (let aged = 0; aged < agedAtOnceMax; aged++) {
      this.#agedName = this.#aging.nextHigherKey(this.#agedName) ?? '';
      const stream = this.find(this.#agedName);
      if (stream === undefined) return;
      const ageMillisMax = stream.retention.ageMillisMax as number;
      const seq = this.#holds.deletableBefore(stream, this.#firstWithinAge(stream));
      this.trim(stream.name, seq, this.#timeCheckpoints.lastIndex);
      this.#shortestAgeMillis = Math.min(this.#shortestAgeMillis, ageMillisMax);
      this.#hasAgingRecords ||= seq < stream.nextSeq;
    }
  }

  /** Takes a stream's size out of the totals before the stream changes. The size is added back only
   * when another stream changes, so successive appends to one stream need no counting. */
  #uncount(stream: Stream): void {
    if (stream === this.#uncounted) return;
    this.#heapBytes -= stream.heapBytes;
    this.#storedBytes -= stream.storedBytes;
    this.#setUncounted(stream);
  }

  #setUncounted(stream: Stream): void {
    this.#heapBytes += this.#uncounted?.heapBytes ?? 0;
    this.#storedBytes += this.#uncounted?.storedBytes ?? 0;
    this.#uncounted = stream;
  }

  /** Registers the age limit of a stream. */
  #addAgeLimit(name: string, ageMillisMax: number): void {
    this.#aging.set(name, undefined);
    this.#shortestAgeMillis = Math.min(this.#shortestAgeMillis, ageMillisMax);
    this.#hasAgingRecords = true;
  }
}

function* rowsOf(streams: StreamTree): Generator<RowsOf<'streams'>> {
  for (const stream of streams.values()) yield* stream.rows();
}
