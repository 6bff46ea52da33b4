/**
 * Checks the answers that clients received against the model. Every answer must be the state at
 * some time between its request and its arrival. The check is exact, because the model has every
 * state and the index at which it began. At the end it also checks that no definitely rejected
 * write was done.
 */

import { isDeepStrictEqual } from 'node:util';
import type { Index } from '../../../src/core/raft/types.ts';
import type { ReadResult } from '../../../src/service/client/types/calls.ts';
import type { RangeRead, TransactionResult } from '../../../src/service/client/types/key-shapes.ts';
import type { KeyResult, KeyValue, StreamState } from '../../../src/service/model/data.ts';
import type { StreamRecord } from '../../../src/service/proto/client/client-messages.ts';
import type { KeyOp, RangeOp, TxnOp } from '../../../src/service/state/commands/key-commands.ts';
import { type KeyModel, type ModelResult, modelResult } from '../../support/state/key-model.ts';
import type { Marks } from '../marks.ts';
import { type KeyState, type MachineModel, textOf } from '../models/machine-model.ts';
import type { ModelRecord, StreamModel } from '../models/stream-model.ts';
import { lockedStream } from '../workloads/lock-work.ts';
import { deadPrefix } from './delivery-checker.ts';
import { demand } from './violation.ts';

/** The requested records: from a sequence number (0: from the first in that direction) or time. */
export interface RangeAsked {
  readonly seq: number;
  /** Null: `seq` applies. */
  readonly since: number | null;
  readonly backwards: boolean;
  readonly limit: number;
}

/** How recent an answer must be: it includes the effect of entry `index`. A linearizable read needs
 * the commit index at its request, a stale one the last entry that the client had seen. */
export interface Since {
  readonly index: Index;
  readonly isStale: boolean;
}

/** The fields that show how recent an answer is. */
interface Answer {
  readonly index?: Index;
  /** A deletion gives only their number. */
  readonly records?: readonly StreamRecord[] | number;
  readonly revision?: number;
  readonly modRevision?: number;
}

/** Checks the answers to all clients of a world. */
export class ClientChecker {
  readonly #model: MachineModel;
  readonly #marks: Marks;
  /** Texts of definitely rejected writes. They must never be stored. */
  readonly #rejected = new Set<string>();
  /** Texts of writes with unknown outcome. */
  readonly #unknown = new Set<string>();
  /** Number of checked answers. It shows whether the clients of a world did anything. */
  done = 0;

  constructor(model: MachineModel, marks: Marks) {
    this.#model = model;
    this.#marks = marks;
  }

  /** The model store with every change of keys. */
  get store(): KeyModel {
    return this.#model.store;
  }

  /** The last entry whose effect this answer is certain to include. */
  shownBy(answer: unknown): Index {
    if (typeof answer !== 'object' || answer === null) return 0;
    const { index, records, revision, modRevision } = answer as Answer;
    if (index !== undefined) return index;
    if (typeof records === 'object') return Math.max(0, ...records.map((record) => record.index));
    return this.#model.indexOfRevision(revision ?? modRevision ?? 0);
  }

  appended(stream: string, texts: readonly string[], seq: number, index: Index): void {
    const records = this.#model.records(stream);
    for (const [i, text] of texts.entries()) {
      const record = records[seq - 1 + i];
      demand(
        record !== undefined && record.text === text && record.index === index,
        () =>
          `"${text}" was acknowledged as record ${seq + i} of ${stream} at ${index}, is not there`,
      );
    }
    this.done += 1;
  }

  put(
    key: string,
    value: string,
    reported: { readonly revision: number; readonly index: Index },
  ): void {
    const state = this.#model.keys.get(key)?.find(({ revision }) => revision === reported.revision);
    demand(
      state !== undefined && state.value === value && state.from === reported.index,
      () =>
        `put of "${value}" was acknowledged at revision ${reported.revision}, which is not there`,
    );
    this.done += 1;
  }

  /** Records a failed write: definitely rejected (`isSure`), or with unknown outcome. */
  failed(text: string, isSure: boolean): void {
    if (isSure) this.#rejected.add(text);
    else {
      this.#unknown.add(text);
      this.#marks.hit('write with unknown outcome');
    }
  }

  got(key: string, found: KeyValue | null, since: Since): void {
    const states = this.#model.keys.get(key) ?? [];
    const value = found === null ? null : textOf(found.value);
    const revision = found?.modRevision ?? 0;
    let fits = value === null && (states[0]?.from ?? Number.POSITIVE_INFINITY) > since.index;
    for (let i = states.length - 1; i >= 0 && !fits; i--) {
      const end = states[i + 1]?.from ?? Number.POSITIVE_INFINITY;
      if (end <= since.index) break;
      fits = isSame(states[i] as KeyState, value, revision);
    }
    demand(
      fits,
      () => `get ${key} gave "${value}" of revision ${revision}, asked at ${since.index}`,
    );
    this.#readDone(since);
  }

  /** Checks the result of a range read against the store at its revision. */
  ranged(op: RangeOp, reported: RangeRead, since: Since): void {
    const { revision, ...found } = reported;
    const wanted = op.revision === 0 ? revision : op.revision;
    this.#fits({ ...op, revision: wanted }, { kind: 'range', ...found }, revision);
    this.#isFresh(revision, since);
    this.#readDone(since);
  }

  /** Checks the result of a transaction against the store right before it.
   * @param hasVersions false: the protocol does not report the version of a put */
  transacted(op: TxnOp, reported: TransactionResult, since: Since, hasVersions = true): void {
    const { revision, succeeded, results } = reported;
    const before = revision - (hasWritten(results) ? 1 : 0);
    this.#fits(op, { kind: 'txn', succeeded, results }, before, hasVersions);
    this.#isFresh(before, since);
    this.done += 1;
  }

  /** Checks the rejection of a read whose revision was compacted. */
  compacted(revision: number, expected: number | undefined): void {
    const { compacted } = this.#model.store;
    demand(
      expected !== undefined && revision < expected && expected <= compacted,
      () =>
        `revision ${revision} was called compacted below ${expected}, it was below ${compacted}`,
    );
  }

  #fits(op: KeyOp, reported: KeyResult, revision: number, hasVersions = true): void {
    const known = this.#model.revision;
    demand(revision <= known, () => `revision ${revision} was told, there are ${known}`);
    const given = modelResult(reported);
    const whole = this.#model.store.wouldGive(op, revision);
    const right = hasVersions ? whole : withoutVersions(whole);
    demand(
      isDeepStrictEqual(given, right),
      () => `at revision ${revision}: ${JSON.stringify([op, given])}, not ${JSON.stringify(right)}`,
    );
  }

  #isFresh(revision: number, since: Since): void {
    const least = this.#model.revisionAt(since.index);
    demand(revision >= least, () => `keys of revision ${revision}, ${least} was committed before`);
  }

  read(stream: string, from: number, result: ReadResult, since: Since): void {
    const { records, nextSeq } = result;
    const known = this.#model.records(stream).length;
    demand(nextSeq - 1 <= known, () => `${stream} was read to ${nextSeq}, it has ${known} records`);
    const least = this.#model.lengthAt(stream, since.index);
    demand(
      nextSeq - 1 >= least,
      () => `old read of ${stream}: ${nextSeq - 1} records, but ${least} were there before`,
    );
    if (since.isStale && nextSeq - 1 < known) this.#marks.hit('stale read was old');
    for (const [i, record] of records.entries()) this.record(stream, from + i, record);
    if (result.complete && records.length > 0) {
      const last = records[records.length - 1]?.seq ?? 0;
      demand(last < nextSeq, () => `${stream}: record ${last} is beyond its end ${nextSeq}`);
    }
    this.#readDone(since);
  }

  /** Checks the reported first and next sequence number of a stream. */
  bounds(
    stream: string,
    { firstSeq, nextSeq }: { readonly firstSeq: number; readonly nextSeq: number },
    since: Since,
  ): void {
    const known = this.#model.streams.get(stream);
    demand(
      firstSeq <= nextSeq && nextSeq <= (known?.nextSeq ?? 1) && firstSeq <= (known?.firstSeq ?? 1),
      () => `${stream} was told to have ${firstSeq} up to ${nextSeq}`,
    );
    const least = known?.lengthAt(since.index) ?? 0;
    demand(nextSeq - 1 >= least, () => `old ${stream}: ${nextSeq}, ${least} were there before`);
    const trimmed = known?.firstSeqAt(since.index) ?? 1;
    demand(
      firstSeq >= trimmed,
      () => `${stream} was told to begin at ${firstSeq}, but was trimmed to ${trimmed} before`,
    );
    this.#readDone(since);
  }

  /** Checks the records of a read by sequence or time, in either direction. */
  range(stream: string, asked: RangeAsked, result: ReadResult, since: Since): void {
    this.bounds(stream, result, since);
    const { records, firstSeq, nextSeq } = result;
    const step = asked.backwards ? -1 : 1;
    const model = this.#model.records(stream);
    const say = (what: string) => () => `${stream} from ${JSON.stringify(asked)}: ${what}`;
    for (const [i, record] of records.entries()) {
      this.record(stream, record.seq, record);
      const isNext = i === 0 || record.seq === (records[i - 1]?.seq ?? 0) + step;
      demand(isNext, say(`${record.seq} out of order`));
      demand(record.seq >= firstSeq && record.seq < nextSeq, say(`${record.seq} is not kept`));
      const millis = model[record.seq - 1]?.millis;
      demand(record.timeMillis === millis, say(`${record.seq} at ${record.timeMillis}`));
    }
    demand(records.length <= asked.limit, say(`${records.length} records`));
    const start = startOf(model, asked, result);
    const isThere = start >= firstSeq && start < nextSeq;
    demand(records[0]?.seq === (isThere ? start : undefined), say(`begun at ${records[0]?.seq}`));
  }

  /** Checks the rejection of a read or follow whose record was trimmed. */
  trimmed(stream: string, seq: number, expected: number | undefined, since: Since): void {
    const known = this.#model.streams.get(stream);
    const least = known?.firstSeqAt(since.index) ?? 1;
    demand(
      expected !== undefined &&
        seq < expected &&
        expected <= (known?.firstSeq ?? 1) &&
        expected >= least,
      () => `record ${seq} of ${stream} was called trimmed away below ${expected}`,
    );
    this.#readDone(since);
  }

  /** Checks the reported state of a stream after a change. */
  changed(stream: string, state: StreamState, index: Index): void {
    const known = this.#model.streams.get(stream)?.stateAt(index);
    demand(
      known !== undefined && isDeepStrictEqual(known, state),
      () => `${stream} was told to be ${JSON.stringify(state)} at ${index}`,
    );
    this.done += 1;
  }

  /** Checks a record that was delivered as number `seq`. */
  record(stream: string, seq: number, record: StreamRecord): void {
    const known = this.#model.records(stream)[seq - 1];
    demand(
      record.seq === seq && known?.text === textOf(record.data) && known.index === record.index,
      () => `record ${seq} of ${stream} was given as ${record.seq} "${textOf(record.data)}"`,
    );
  }

  /** Checks a record that was delivered as number `seq` of the stream with this id. */
  recordOf(name: string, id: Index, record: StreamRecord, seq = record.seq): void {
    const stream = this.#deleted(name, id) ?? this.#model.streams.get(name);
    const known = stream?.id === id ? stream.records[seq - 1] : undefined;
    demand(
      record.seq === seq && known?.text === textOf(record.data),
      () =>
        `record ${seq} of ${name} (id ${id}) was given as ${record.seq} "${textOf(record.data)}"`,
    );
  }

  /** Checks the report that a stream was deleted. */
  deleted(name: string, id: Index): void {
    demand(this.#deleted(name, id) !== undefined, () => `${name} (id ${id}) was called deleted`);
  }

  #deleted(name: string, id: Index): StreamModel | undefined {
    return this.#model.deletedStreams.find((one) => one.name === name && one.stream.id === id)
      ?.stream;
  }

  /** The final check: all writes were done at most once, in the order of calls, none rejected. */
  finish(areOrdered: (client: string) => boolean): void {
    const seen = new Set<string>();
    for (const [stream, { records }] of this.#model.streams) {
      // Dead letters are copies, and a machine ignores a record that is repeated.
      if (stream.startsWith(deadPrefix) || stream.startsWith('machine/')) continue;
      const newest = new Map<string, number>();
      let token = 0;
      for (const { text } of records) {
        this.#once(seen, text);
        if (stream === lockedStream) {
          const own = Number(text.split('.').at(-1));
          demand(own >= token, () => `"${text}" was written under a lost lock, behind ${token}`);
          token = own;
        }
        const [client = '', number = '0'] = text.split('-');
        const before = newest.get(client) ?? 0;
        const isInOrder = !areOrdered(client) || Number(number) > before;
        demand(isInOrder, () => `${stream}: "${text}" is behind "${client}-${before}"`);
        newest.set(client, Number(number));
      }
    }
    for (const states of this.#model.keys.values()) {
      // Other values than the unique texts of clients may occur any number of times.
      for (const { value } of states) if (value?.includes('-')) this.#once(seen, value);
    }
  }

  #once(seen: Set<string>, text: string): void {
    demand(!seen.has(text), () => `"${text}" was done twice`);
    demand(!this.#rejected.has(text), () => `"${text}" was rejected for certain, and done`);
    seen.add(text);
    if (this.#unknown.has(text)) this.#marks.hit('unknown write was done');
  }

  #readDone(since: Since): void {
    this.done += 1;
    if (!since.isStale) this.#marks.hit('linearizable read answered');
  }
}

/** The sequence number at which an answer must begin. */
function startOf(
  model: readonly ModelRecord[],
  { seq, since, backwards }: RangeAsked,
  { firstSeq, nextSeq }: ReadResult,
): number {
  if (since !== null) {
    let first = firstSeq;
    while (first < nextSeq && (model[first - 1] as ModelRecord).millis < since) first += 1;
    return backwards ? first - 1 : first;
  }
  if (seq === 0) return backwards ? nextSeq - 1 : firstSeq;
  return backwards ? Math.min(seq, nextSeq - 1) : seq;
}

function hasWritten(results: readonly KeyResult[]): boolean {
  return results.some((result) => {
    if (result.kind === 'txn') return hasWritten(result.results);
    return result.kind === 'put' || (result.kind === 'deleted' && result.count > 0);
  });
}

function isSame(state: KeyState, value: string | null, revision: number): boolean {
  if (state.value === null || value === null) return state.value === value;
  return state.value === value && state.revision === revision;
}

function withoutVersions(result: ModelResult): ModelResult {
  const { kind, results = [] } = result as { kind?: string; results?: readonly ModelResult[] };
  const put = kind === 'put' && { createRevision: 0, version: 0 };
  return { ...result, ...put, ...(kind === 'txn' && { results: results.map(withoutVersions) }) };
}
