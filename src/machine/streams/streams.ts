/**
 * All streams by name. The records themselves are stored only once, in the log; a stream contains
 * the log entries of its sequences. It is created by its first record, by sealing it or by setting
 * its retention. It is never deleted.
 */

import sortedBTree from 'sorted-btree';
import { assert, unreachable } from '../../base/assert.js';
import type { ErrorInfo } from '../../base/errors.js';
import { batchRecordsMax, counterMax } from '../../base/limits.js';
import type { Index, LogBase } from '../../raft/types.js';
import type {
  Append,
  ApplyMeta,
  ChangeStream,
  RecordPlace,
  Reply,
  StreamChange,
  StreamCommand,
  StreamState,
} from '../commands/commands.js';
import type { AppendOp, AppendOpResult, Claim } from '../commands/key-commands.js';
import { refused, refusedWith } from '../commands/refused.js';
import { streamNameFault } from '../commands/stream-name.js';
import { StateRowError, type StreamRow, type StreamRows } from '../snapshot/state-rows.js';
import type { FrozenPart, StatePart, Weight } from '../state-part.js';
import { Stream } from './stream.js';
import {
  appendFault,
  changeFault,
  lastOfKeyFault,
  payloadBytes,
  recordsFault,
  tooManyRecords,
} from './stream-validation.js';
import { TimeCheckpoints } from './time-checkpoints.js';

/** Most places in one result: about half a megabyte of objects. */
export const locatedRecordsMax = 10_000;

/** Time checkpoints per shortest age limit: records are deleted up to one interval late. */
const readingPart = 100;

/** Shortest and longest interval between time checkpoints, milliseconds. */
const readingMillisMin = 1000;
const readingMillisMax = 600_000;

/** Which streams to list. */
export interface StreamsPage {
  /** Only names that begin with this. */
  readonly prefix: string;
  /** Only names after this one; empty: from the first. */
  readonly after: string;
  readonly limit: number;
}

/** Streams by ascending name. */
export interface StreamsFound {
  readonly streams: readonly { readonly name: string; readonly state: StreamState }[];
  /** Whether there are more of them. */
  readonly more: boolean;
}

type StreamTree = InstanceType<typeof sortedBTree.default<string, Stream>>;

/** Estimated bytes of a stream without records in V8. */
const streamCost = 1500;

/** The parts of the machine that streams use. */
interface StreamParts {
  /** Returns why a claim does not hold; null: it holds. */
  readonly keys: { claimFault(claim: Claim): ErrorInfo | null };
  readonly znodes: StreamParts['keys'];
  readonly groups: {
    delay(stream: string, seq: number, delayMillis: number): void;
    trimmed(stream: string, firstSeq: number): void;
  };
}

/** The streams of a machine. Before you change a stream, get it from `own`. */
export class Streams implements StatePart<StreamCommand, StreamRows> {
  /** Called before a stream is created or changed. */
  beforeChange: ((name: string) => void) | null = null;
  readonly #parts: StreamParts;
  /** For fast lookups. */
  readonly #byName = new Map<string, Stream>();
  /** In the order of JavaScript strings, by UTF-16 units. */
  readonly #inOrder: StreamTree = new sortedBTree.default(undefined, compareNames);
  /** Streams with an age limit: time alone may trim them. */
  readonly #aging = new Set<Stream>();
  readonly #timeCheckpoints = new TimeCheckpoints();
  /** Streams that have got records since `takeGrown`. This is not part of the state. */
  readonly #grown = new Set<string>();
  /** The shortest age limit. */
  #shortestAgeMillis = Number.POSITIVE_INFINITY;
  /** Whether a stream with an age limit may contain records. */
  #holdsAging = false;
  /** The number of times that the streams were frozen. */
  #epoch = 0;

  /** The stream that is being restored, and whether it already has views. */
  #half: { readonly row: StreamRow; readonly stream: Stream; hasViews: boolean } | null = null;

  constructor(parts: StreamParts) {
    this.#parts = parts;
  }

  apply(meta: ApplyMeta, command: StreamCommand): Reply {
    return command.op === 'append' ? this.#append(meta, command) : this.#doChange(meta, command);
  }

  /** Not included: the indexes of records, which StateWeight measures. */
  get weight(): Weight {
    const heap = this.size * streamCost;
    return { heap, total: heap };
  }

  /** Returns the stream of that name, if it exists. */
  find(name: string): Stream | undefined {
    return this.#byName.get(name);
  }

  /** Creates a stream. The name must be unused. */
  make(name: string): Stream {
    this.beforeChange?.(name);
    const stream = new Stream(name, this.#epoch);
    this.#byName.set(name, stream);
    this.#inOrder.set(name, stream);
    return stream;
  }

  /** Returns a stream for a change. If it is frozen, a copy takes its place. */
  own(found: Stream): Stream {
    this.beforeChange?.(found.name);
    if (found.epoch === this.#epoch) return found;
    const { name } = found;
    const copy = new Stream(name, this.#epoch, found);
    this.#byName.set(name, copy);
    this.#inOrder.set(name, copy);
    if (this.#aging.delete(found)) this.#aging.add(copy);
    return copy;
  }

  /** Changes a stream from `own`. The change must have passed stream-validation.ts. */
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
        if (change.ageMillisMax === null) this.#aging.delete(stream);
        else this.#ages(stream, change.ageMillisMax);
        return;
      default:
        return unreachable(change);
    }
  }

  /** Deletes the records below `beforeSeq`, if there are any. @param index the present entry */
  trim(name: string, beforeSeq: number, index: Index): void {
    const stream = this.find(name);
    if (stream === undefined || beforeSeq <= stream.firstSeq) return;
    const own = this.own(stream);
    own.trim(beforeSeq, index);
    this.#parts.groups.trimmed(name, own.firstSeq);
  }

  /**
   * Applies the time checkpoint at `index`, and deletes records that are too old. No record is
   * deleted before it has reached the age limit (time-checkpoints.ts).
   */
  expire(index: Index, uptimeMillis: number): void {
    this.#timeCheckpoints.take(index, uptimeMillis);
    this.#shortestAgeMillis = Number.POSITIVE_INFINITY;
    this.#holdsAging = false;
    for (const stream of [...this.#aging]) {
      const ageMillisMax = stream.retention.ageMillisMax as number;
      const seq = stream.seqFrom(this.#timeCheckpoints.olderBefore(ageMillisMax));
      this.trim(stream.name, seq, index);
      this.#shortestAgeMillis = Math.min(this.#shortestAgeMillis, ageMillisMax);
      this.#holdsAging ||= seq < stream.nextSeq;
    }
  }

  /**
   * Returns how long after the newest time checkpoint the next one is needed, milliseconds; null:
   * none is needed. Streams without an age limit need them too, because they may get one later.
   * @param appliedIndex the last applied entry.
   */
  readingWithin(appliedIndex: Index): number | null {
    const hasNews = this.size > 0 && appliedIndex > this.#timeCheckpoints.lastIndex;
    if (!hasNews && !this.#holdsAging) return null;
    const wanted = this.#shortestAgeMillis / readingPart;
    return Math.min(Math.max(wanted, readingMillisMin), readingMillisMax);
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

  /** The names that begin with `prefix`. */
  *names(prefix: string): Generator<string> {
    for (const name of this.#inOrder.keys(prefix)) {
      if (!name.startsWith(prefix)) return;
      yield name;
    }
  }

  /** The names of the streams that have got records since the last call. */
  takeGrown(): readonly string[] {
    const names = [...this.#grown];
    this.#grown.clear();
    return names;
  }

  /** See `Stream.locate`. Returns at most `locatedRecordsMax` places. */
  locate(name: string, fromSeq: number, limit: number): readonly RecordPlace[] {
    return this.find(name)?.locate(fromSeq, Math.min(limit, locatedRecordsMax)) ?? [];
  }

  /** Number of streams. */
  get size(): number {
    return this.#byName.size;
  }

  /** Iterates over all streams, including those that are created or changed meanwhile. */
  all(): IterableIterator<Stream> {
    return this.#byName.values();
  }

  /** Shares the tree, and each stream until it changes. */
  frozenStreams(): StreamTree {
    this.#epoch += 1;
    return this.#inOrder.clone();
  }

  freeze(): FrozenPart {
    return { rows: rowsOf(this.#timeCheckpoints.freeze(), this.frozenStreams()) };
  }

  /** Streams come by ascending name, each followed by its other rows. */
  restore(row: StreamRows, base: LogBase): void {
    if (row.kind === 'reading') return this.#timeCheckpoints.restore(row);
    if (row.kind === 'stream') {
      this.restored(base);
      this.#half = { row, stream: this.#restoreStream(row), hasViews: false };
      return;
    }
    const half = this.#half;
    if (half === null) throw new StateRowError('a part of no stream');
    if (row.kind === 'views') {
      half.stream.views.restoreViews(row, !half.hasViews);
      half.hasViews = true;
    } else half.stream.restorePart(row);
  }

  restored({ index }: LogBase): void {
    const half = this.#half;
    if (half === null) return;
    if (!half.hasViews) throw new StateRowError('a stream without views');
    half.stream.restored(half.row, index);
    this.#half = null;
  }

  #restoreStream({ name, retention }: StreamRow): Stream {
    const last = this.#inOrder.maxKey();
    if (last !== undefined && last >= name) throw new StateRowError('a stream out of order');
    const stream = this.make(name);
    if (retention.ageMillisMax !== null) this.#ages(stream, retention.ageMillisMax);
    return stream;
  }

  /** Returns why the appends of one entry are not possible; null: they are. */
  appendsFault(appends: readonly AppendOp[]): ErrorInfo | null {
    let count = 0;
    for (const append of appends) {
      const fault = this.#appendFault(append, this.find(append.stream));
      if (fault !== null) return fault;
      count += append.records.length;
    }
    return count > batchRecordsMax ? tooManyRecords : null;
  }

  /** Executes the appends of one entry, which must have passed `appendsFault`. */
  appendAll(meta: ApplyMeta, appends: readonly AppendOp[]): readonly AppendOpResult[] {
    const byStream = new Map<string, Uint8Array[]>();
    for (const { stream, records } of appends) {
      const all = byStream.get(stream) ?? [];
      byStream.set(stream, all);
      all.push(...records);
    }
    const nextSeqs = new Map<string, number>();
    for (const [name, records] of byStream) {
      nextSeqs.set(name, this.#grow(meta, this.#toChange(name, this.find(name)), records));
    }
    return appends.map((append) => {
      const firstSeq = nextSeqs.get(append.stream) as number;
      const lastSeq = firstSeq + append.records.length - 1;
      nextSeqs.set(append.stream, lastSeq + 1);
      this.#finish(append, this.find(append.stream) as Stream, firstSeq);
      return { kind: 'appended', firstSeq, lastSeq };
    });
  }

  /** An append without conditions to an existing stream is the hot path of the whole system: one
   * lookup, and no allocation except the reply. */
  #append(meta: ApplyMeta, append: Append): Reply {
    const found = this.find(append.stream);
    const fault = this.#appendFault(append, found);
    if (fault !== null) return refusedWith(meta, fault);
    const stream = this.#toChange(append.stream, found);
    const firstSeq = this.#grow(meta, stream, append.records);
    this.#finish(append, stream, firstSeq);
    const lastSeq = firstSeq + append.records.length - 1;
    return { kind: 'appended', firstSeq, lastSeq, index: meta.index, term: meta.term };
  }

  #appendFault(append: AppendOp, stream: Stream | undefined): ErrorInfo | null {
    const { conditions } = append;
    const claim = conditions?.claim;
    const holders = claim?.isZnode ? this.#parts.znodes : this.#parts.keys;
    const held = claim === undefined ? null : holders.claimFault(claim);
    const fault = held ?? recordsFault(append);
    if (fault !== null) return fault;
    // The names of existing streams were checked at their creation.
    const message = stream === undefined ? streamNameFault(append.stream) : null;
    if (message !== null) return { code: 'BAD_REQUEST', message };
    if (conditions !== undefined || stream?.views.isSealed === true) {
      return appendFault(stream, conditions) ?? lastOfKeyFault(stream, append);
    }
    return null;
  }

  #toChange(name: string, found: Stream | undefined): Stream {
    return found === undefined ? this.make(name) : this.own(found);
  }

  /** Adds all records of an entry to a stream. @returns the sequence of the first one. */
  #grow({ index, timeMillis }: ApplyMeta, stream: Stream, records: readonly Uint8Array[]): number {
    this.#grown.add(stream.name);
    const firstSeq = stream.append(index, timeMillis, records.length, payloadBytes(records));
    assert(stream.nextSeq <= counterMax, 'a sequence can be counted');
    if (stream.lastTrim?.index === index) this.#parts.groups.trimmed(stream.name, stream.firstSeq);
    return firstSeq;
  }

  /** Applies the fence, the key and the delay of an append. */
  #finish(
    { records, key, delayMillis, conditions }: AppendOp,
    stream: Stream,
    first: number,
  ): void {
    const fence = conditions?.fence ?? null;
    if (fence !== null) stream.raiseFence(fence);
    if (key === undefined && delayMillis === undefined) return;
    for (let seq = Math.max(first, stream.firstSeq); seq < first + records.length; seq++) {
      if (key !== undefined) stream.setKey(seq, key);
      if (delayMillis !== undefined) this.#parts.groups.delay(stream.name, seq, delayMillis);
    }
  }

  #doChange(meta: ApplyMeta, { stream: name, change }: ChangeStream): Reply {
    const known = this.find(name);
    const fault = known === undefined ? streamNameFault(name) : null;
    if (fault !== null) return refused(meta, 'BAD_REQUEST', fault);
    const error = changeFault(known, change);
    if (error !== null) return refusedWith(meta, error);
    const stream = this.#toChange(name, known);
    const { index, term } = meta;
    this.change(stream, change, index);
    return { kind: 'streamChanged', state: stream.state(), index, term };
  }

  /** Registers the age limit of a stream. */
  #ages(stream: Stream, ageMillisMax: number): void {
    this.#aging.add(stream);
    this.#shortestAgeMillis = Math.min(this.#shortestAgeMillis, ageMillisMax);
    this.#holdsAging = true;
  }
}

function* rowsOf(
  timeCheckpoints: Iterable<StreamRows>,
  streams: StreamTree,
): Generator<StreamRows> {
  yield* timeCheckpoints;
  for (const stream of streams.values()) yield* stream.rows();
}

function compareNames(a: string, b: string): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}
