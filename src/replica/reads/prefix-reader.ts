/**
 * Reads the records of all streams with a prefix, in the order of the log. Records of one entry
 * come by the name of their stream. The reader merges the streams: it keeps the next record of each
 * one that has unread records. So a position is one record, however many streams there are.
 *
 * Invariants: the position never goes back. No record after it is skipped. If one was trimmed, or
 * deleted with its stream, the read fails.
 */

import sortedBTree from 'sorted-btree';
import type { ErrorInfo } from '../../base/errors.js';
import type {
  NamedRecord,
  PrefixPosition,
  StreamRecord,
} from '../../proto/client/client-messages.js';
import type { RecordPosition } from '../../state/commands/commands.js';
import type { Machine } from '../../state/machine.js';
import { type Deletion, deletionsMax } from '../../state/streams/deleted-streams.js';
import type { Outcome, PrefixRead } from '../api.js';
import type { LongRead } from './long-read.js';
import type { RecordReader, StreamPosition } from './record-reader.js';

/** How many streams, and how many deletions, a reader looks at in one turn of the event loop. Each
 * may need some rows of the store. */
const streamsPerTurn = 250;

/** The estimated memory of the place of a record, with the name of its stream, bytes. */
const positionBytes = 200;

/** What a prefix is read from. */
export interface PrefixSource {
  readonly machine: Machine;
  readonly records: Pick<RecordReader, 'readPositions'>;
}

export interface PrefixReaderDeps {
  readonly serving: () => Outcome<PrefixSource>;
  /** Called when there may be more to read. */
  readonly changed: () => void;
}

/** Merges the records of all streams with a prefix, in the order of the log. */
export class PrefixReader {
  readonly #prefix: string;
  readonly #deps: PrefixReaderDeps;
  /** The next record of each stream that has one, and the names of these streams. */
  readonly #heads = new sortedBTree.default<StreamPosition, undefined>(undefined, inLogOrder);
  readonly #withHead = new Set<string>();
  /** Streams that may have unread records, but no head. */
  readonly #unseen = new Set<string>();
  /** The same for the streams that existed at the first read; null: there was none yet. */
  #unlisted: Iterator<string> | null = null;
  /** No deletion up to this entry has removed an unread record. */
  #checkedIndex = 0;
  /** The entry up to which `changed` has reported all streams. */
  #notifiedIndex = 0;
  /** Whether streams were deleted since `beganAt`. */
  #hasSeenDeletions = false;
  /** The last record that was taken from the heads, and those taken but not read yet. */
  #last: Omit<PrefixPosition, 'beganAt'>;
  #taken: readonly StreamPosition[] = [];
  #beganAt: number | null;

  constructor(prefix: string, { beganAt, ...last }: PrefixPosition, deps: PrefixReaderDeps) {
    this.#prefix = prefix;
    this.#last = last;
    this.#beganAt = beganAt;
    this.#deps = deps;
  }

  /** See `PrefixCursor.heldBytes`. */
  get heldBytes(): number {
    return positionBytes * (this.#heads.size + this.#unseen.size + this.#taken.length);
  }

  /** These streams have grown, or were deleted. */
  changed(streams: readonly string[]): void {
    for (const stream of streams) {
      if (stream.startsWith(this.#prefix) && !this.#withHead.has(stream)) this.#unseen.add(stream);
    }
  }

  /** All changes up to this entry have been reported. Wakes the owner if they matter. */
  notifiedUpTo(index: number): void {
    this.#notifiedIndex = index;
    const serving = this.#deps.serving();
    const deletions = serving.ok ? serving.value.machine.streams.deletions : null;
    const hasDeletions = deletions !== null && deletions.lastIndex > this.#checkedIndex;
    if (this.#unlisted === null || this.#unseen.size > 0 || hasDeletions) this.#deps.changed();
  }

  /** The machine was replaced. */
  renewed(): void {
    this.#heads.clear();
    this.#withHead.clear();
    this.#unlisted = null;
  }

  /** Reads the next records. Only one read may be in progress. */
  read(limit: number, longRead: LongRead<PrefixRead>): void {
    const { answer, later, mayPause } = longRead;
    const serving = this.#deps.serving();
    if (!serving.ok) return answer(serving);
    const { machine, records } = serving.value;
    this.#beganAt ??= machine.appliedIndex;
    // A server that is behind the position may still have an earlier stream of its name.
    if (machine.appliedIndex < this.#last.index) {
      return answer({ ok: true, value: { records: [], beganAt: this.#beganAt, more: false } });
    }
    const isChecked = this.#checkDeletions(machine, this.#beganAt);
    const isReady = isChecked === true ? this.#findHeads(machine, this.#beganAt) : isChecked;
    // This pause needs no permit, because the caller counts `heldBytes`.
    if (isReady === false) return later(() => this.read(limit, longRead));
    if (isReady !== true) return answer({ ok: false, error: isReady });
    const error = this.#taken.length === 0 ? this.#take(machine, limit) : null;
    if (error !== null) return answer({ ok: false, error });
    const positions = this.#taken.slice(0, limit);
    const beganAt = this.#advanceBeginning(this.#beganAt);
    const done = (outcome: Outcome<readonly StreamRecord[]>): void => {
      if (!outcome.ok) {
        const { code, message } = outcome.error;
        // Other streams of the prefix still exist.
        return answer(
          code === 'NOT_FOUND' ? { ok: false, error: { code: 'TRIMMED', message } } : outcome,
        );
      }
      const read = outcome.value.map((record, at): NamedRecord => {
        return { ...record, stream: (positions[at] as StreamPosition).stream };
      });
      this.#taken = this.#taken.slice(read.length);
      const more =
        this.#taken.length + this.#heads.size > 0 || (read.length > 0 && this.#hasSeenDeletions);
      answer({ ok: true, value: { records: read, beganAt, more } });
    };
    records.readPositions(positions, done, mayPause);
  }

  /** A reader that has delivered all records cannot have missed any. Its position says so, and then
   * does not depend on deletions that the machine will forget. */
  #advanceBeginning(beganAt: number): number {
    if (this.#taken.length > 0 || !this.#hasSeenDeletions) return beganAt;
    this.#hasSeenDeletions = false;
    this.#beganAt = Math.max(beganAt, this.#notifiedIndex);
    return this.#beganAt;
  }

  /** Looks at the next deletions. @returns whether all are checked, or the error. */
  #checkDeletions({ streams }: Machine, beganAt: number): boolean | ErrorInfo {
    this.#checkedIndex = Math.max(this.#checkedIndex, beganAt);
    const { forgotten } = streams.deletions;
    if (forgotten.index > this.#checkedIndex && forgotten.recordIndex >= this.#last.index) {
      const message =
        `more than ${deletionsMax} streams were deleted since this position, perhaps with ` +
        'unread records: follow without a position';
      return { code: 'TRIMMED', message };
    }
    const deletions = streams.deletions.after(this.#checkedIndex, streamsPerTurn);
    for (const deletion of deletions) {
      if (deletion.trimIndex > beganAt && this.#hasUnread(deletion))
        return trimmed(deletion.stream);
      this.#checkedIndex = deletion.index;
      this.#hasSeenDeletions = true;
    }
    return deletions.length < streamsPerTurn;
  }

  /** Whether the last record of a deleted stream has the prefix, and comes after the position. */
  #hasUnread({ stream, lastSeq, recordIndex }: Deletion): boolean {
    const last = this.#last;
    if (!stream.startsWith(this.#prefix)) return false;
    if (recordIndex !== last.index) return recordIndex > last.index;
    return stream === last.stream ? lastSeq > last.seq : stream > last.stream;
  }

  /** Finds the first record after `#last` in some of the streams without a head.
   * @returns whether all are done, or the error. */
  #findHeads(machine: Machine, beganAt: number): boolean | ErrorInfo {
    const last = this.#last;
    for (let left = streamsPerTurn; left > 0; left--) {
      const stream = this.#nextUnseen(machine);
      if (stream === undefined) return true;
      const { id = 0, firstSeq = 1 } = machine.stream(stream) ?? {};
      const index = stream < last.stream ? last.index + 1 : last.index;
      // The position may be in an earlier stream of this name.
      const isLast = stream === last.stream && id <= last.index;
      const trim = machine.streams.find(stream)?.lastTrim ?? null;
      if (!isLast && trim !== null && trim.index > beganAt && trim.recordIndex >= index) {
        return trimmed(stream);
      }
      const seq = isLast ? last.seq + 1 : machine.firstSeqAfter(stream, index - 1);
      if (seq < firstSeq) return trimmed(stream);
      this.#setHead(stream, machine.streams.locate(stream, seq, 1)[0]);
    }
    return false;
  }

  #nextUnseen(machine: Machine): string | undefined {
    if (this.#unlisted === null) {
      this.#unlisted = machine.streams.names(this.#prefix);
      this.#notifiedIndex = machine.appliedIndex;
    }
    const [stream = this.#unlisted.next().value] = this.#unseen;
    this.#unseen.delete(stream);
    return stream;
  }

  /** Takes the next records from the heads. */
  #take(machine: Machine, limit: number): ErrorInfo | null {
    const taken: StreamPosition[] = [];
    for (let head = this.#heads.minKey(); head && taken.length < limit; ) {
      const { stream, seq } = head;
      const now = machine.stream(stream);
      if (now === null || now.id > head.index || seq < now.firstSeq) {
        if (taken.length === 0) return trimmed(stream);
        break;
      }
      this.#heads.delete(head);
      const next = this.#heads.minKey();
      // All of this stream's records before the next head can be taken at once.
      const endSeq =
        next === undefined
          ? Number.POSITIVE_INFINITY
          : machine.firstSeqAfter(stream, stream < next.stream ? next.index : next.index - 1);
      const count = Math.min(endSeq - seq, limit - taken.length);
      const positions = machine.streams.locate(stream, seq, count + 1);
      for (const position of positions.slice(0, count)) taken.push({ ...position, stream });
      this.#setHead(stream, positions[count]);
      head = this.#heads.minKey();
    }
    this.#taken = taken;
    this.#last = taken.at(-1) ?? this.#last;
    return null;
  }

  #setHead(stream: string, position: RecordPosition | undefined): void {
    if (position === undefined) return void this.#withHead.delete(stream);
    this.#withHead.add(stream);
    this.#heads.set({ ...position, stream }, undefined);
  }
}

function inLogOrder(a: StreamPosition, b: StreamPosition): number {
  if (a.index !== b.index || a.stream === b.stream) return a.index - b.index;
  return a.stream < b.stream ? -1 : 1;
}

function trimmed(stream: string): ErrorInfo {
  const message = `records of the stream "${stream}" were deleted before this follow had read them`;
  return { code: 'TRIMMED', message };
}
