/**
 * A model of one stream, as simple as possible: all records are in one list, and every rule is
 * evaluated each time. The model of the machine (machine-model.ts) has one for each stream.
 */

import type { Index } from '../../../src/core/raft/types.ts';
import type { Retention, StreamState } from '../../../src/service/model/data.ts';
import type { StreamChange } from '../../../src/service/state/commands/commands.ts';
import type {
  AppendConditions,
  AppendOp,
} from '../../../src/service/state/commands/key-commands.ts';

/** A record, trimmed or not. */
export interface ModelRecord {
  readonly index: Index;
  readonly text: string;
  readonly key?: string;
  /** Wall-clock time, milliseconds. */
  readonly millis: number;
}

/** A reading of lease time that a leader committed. */
export interface ModelCheckpoint {
  readonly index: Index;
  /** Lease time, milliseconds. */
  readonly millis: number;
}

/** An error: its code and the expected value. */
export interface ModelError {
  readonly code: string;
  readonly expected?: number;
}

interface Mark {
  readonly seq: number;
  readonly millis: number;
  /** Total length of all records before it, bytes. */
  readonly bytes: number;
}

interface View {
  readonly view: number;
  readonly firstSeq: number;
  endSeq: number | null;
}

/** The model of one stream. */
export class StreamModel {
  /** The entry that created it. */
  readonly id: Index;
  readonly records: ModelRecord[] = [];
  firstSeq = 1;
  fence = 0;
  retention: Retention = { recordsMax: null, bytesMax: null, ageMillisMax: null };
  readonly #neededSeq: () => number;
  #bytes = 0;
  #marks: Mark[] = [];
  #views: View[] = [{ view: 1, firstSeq: 1, endSeq: null }];
  /** The state after each change. */
  readonly #changed = new Map<Index, StreamState>();
  /** The first sequence number after each trim. */
  readonly #firstSeqs: { readonly index: Index; readonly firstSeq: number }[] = [];

  /** @param neededSeq returns the first record that a consumer group needs. @default none does */
  constructor(id: Index, neededSeq = () => Number.POSITIVE_INFINITY) {
    this.id = id;
    this.#neededSeq = neededSeq;
  }

  get nextSeq(): number {
    return this.records.length + 1;
  }

  /** Number of records ever appended up to entry `index`. */
  lengthAt(index: Index): number {
    let low = 0;
    let high = this.records.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.records[middle] as ModelRecord).index <= index) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Sequence number of the first record kept after entry `index`. */
  firstSeqAt(index: Index): number {
    return this.#firstSeqs.findLast((step) => step.index <= index)?.firstSeq ?? 1;
  }

  /** The state right after the change at `index`. */
  stateAt(index: Index): StreamState | undefined {
    return this.#changed.get(index);
  }

  state(): StreamState {
    const { firstSeq, nextSeq, fence, retention } = this;
    const before = this.#marks.findLast(({ seq }) => seq <= firstSeq)?.bytes ?? this.#bytes;
    const bytes = firstSeq === nextSeq ? 0 : this.#bytes - before;
    const views = this.#views.slice(-100).map((view) => ({ ...view }));
    return { id: this.id, firstSeq, nextSeq, bytes, fence, views, retention: { ...retention } };
  }

  /** The error for an append with these conditions; null: it is allowed. */
  fault({ expectSeq, fence, view }: AppendConditions): ModelError | null {
    const newest = this.#newest();
    if (view === 0 || fence === 0) return { code: 'BAD_REQUEST' };
    if (view !== null && view < newest.view) {
      const end = this.#views.find((one) => one.view === view)?.endSeq;
      return typeof end === 'number' ? { code: 'SEALED', expected: end } : { code: 'SEALED' };
    }
    if (view !== null && view > newest.view) return { code: 'CONFLICT' };
    if (newest.endSeq !== null) return { code: 'SEALED', expected: newest.endSeq };
    if (fence !== null && fence < this.fence) return { code: 'FENCED', expected: this.fence };
    const isRight = expectSeq === null || expectSeq === this.nextSeq;
    return isRight ? null : { code: 'CONFLICT', expected: this.nextSeq };
  }

  /** The last kept record with a key; 0: none. */
  lastOfKey(key: string | undefined): number {
    const seq = this.records.findLastIndex((record) => record.key === key) + 1;
    return seq < this.firstSeq ? 0 : seq;
  }

  append(
    index: Index,
    millis: number,
    texts: readonly string[],
    { conditions, key }: AppendOp,
  ): void {
    const seq = this.nextSeq;
    const mark = this.#marks.at(-1);
    const isClosed =
      mark === undefined ||
      millis < (this.records.at(-1)?.millis ?? 0) ||
      millis - mark.millis >= 1000 ||
      this.#bytes - mark.bytes >= 65_536 ||
      seq - mark.seq >= 1000;
    if (isClosed) this.#marks.push({ seq, millis, bytes: this.#bytes });
    for (const text of texts) {
      this.records.push({ index, text, millis, ...(key !== undefined && { key }) });
      this.#bytes += text.length;
    }
    this.fence = Math.max(this.fence, conditions?.fence ?? 0);
    this.retain(index);
  }

  /** Applies the limits for the number and the bytes of records. */
  retain(index: Index): void {
    const { recordsMax, bytesMax } = this.retention;
    if (recordsMax !== null) this.trim(index, this.nextSeq - recordsMax);
    if (bytesMax !== null && this.#marks.length > 0) {
      const within = this.#marks.find(({ bytes }) => this.#bytes - bytes <= bytesMax);
      this.trim(index, (within ?? (this.#marks.at(-1) as Mark)).seq);
    }
  }

  /** Trims a record when more than its maximum age has passed since the first reading after it.
   * @param timeCheckpoints all readings, in order. */
  expire(timeCheckpoints: readonly ModelCheckpoint[]): void {
    const { ageMillisMax } = this.retention;
    const newest = timeCheckpoints.at(-1);
    if (ageMillisMax === null || newest === undefined) return;
    const old = timeCheckpoints.findLast(({ millis }) => newest.millis - millis > ageMillisMax);
    if (old === undefined) return;
    const young = this.records.findIndex((record) => record.index > old.index);
    this.trim(newest.index, young < 0 ? this.nextSeq : young + 1);
  }

  /** Changes the stream. @returns the error; null: done. */
  change(index: Index, change: StreamChange): ModelError | null {
    const error = this.#change(index, change);
    if (error === null) this.#changed.set(index, this.state());
    return error;
  }

  #change(index: Index, change: StreamChange): ModelError | null {
    const newest = this.#newest();
    switch (change.kind) {
      case 'seal':
        if (change.view === 0) return { code: 'BAD_REQUEST' };
        if (change.view !== null && change.view !== newest.view) {
          return { code: 'CONFLICT', expected: newest.view };
        }
        newest.endSeq ??= this.nextSeq;
        return null;
      case 'openView':
        if (change.after !== newest.view || newest.endSeq === null) {
          return { code: 'CONFLICT', expected: newest.view };
        }
        if (this.#views.length >= 10_000) return { code: 'TOO_LARGE' };
        this.#views.push({ view: newest.view + 1, firstSeq: this.nextSeq, endSeq: null });
        this.#forgetViews();
        return null;
      case 'trim':
        if (this.#neededSeq() < change.beforeSeq) {
          return { code: 'CONFLICT', expected: this.#neededSeq() };
        }
        this.trim(index, change.beforeSeq);
        return null;
      case 'setRetention': {
        const { recordsMax, bytesMax, ageMillisMax } = change;
        if ([recordsMax, bytesMax, ageMillisMax].includes(0)) return { code: 'BAD_REQUEST' };
        this.retention = { recordsMax, bytesMax, ageMillisMax };
        this.retain(index);
        return null;
      }
    }
  }

  #newest(): View {
    return this.#views.at(-1) as View;
  }

  /** Deletes the records below `beforeSeq` that no group needs. */
  trim(index: Index, beforeSeq: number): void {
    const firstSeq = Math.max(this.firstSeq, Math.min(beforeSeq, this.nextSeq, this.#neededSeq()));
    if (firstSeq === this.firstSeq) return;
    this.firstSeq = firstSeq;
    this.#firstSeqs.push({ index, firstSeq });
    if (firstSeq === this.nextSeq) this.#marks = [];
    const front = this.#marks.findLastIndex(({ seq }) => seq <= firstSeq);
    this.#marks = this.#marks.slice(Math.max(0, front));
    this.#forgetViews();
  }

  #forgetViews(): void {
    const { firstSeq } = this;
    const newest = this.#newest();
    const isGone = ({ firstSeq: from, endSeq }: View): boolean =>
      endSeq !== null && (endSeq < firstSeq || (endSeq === firstSeq && from < endSeq));
    this.#views = this.#views.filter((view) => view === newest || !isGone(view));
  }
}
