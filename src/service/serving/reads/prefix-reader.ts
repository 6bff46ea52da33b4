/**
 * Reads the records of all streams with a prefix, in the order of the log. Records of one entry are
 * ordered by the name of their stream. The reader merges the streams: it keeps the next record of
 * each stream that has unread records. So a position is one record, however many streams there are.
 *
 * Invariants: the position never goes back. No record after the position is skipped. If such a
 * record was trimmed, or deleted with its stream, the read fails.
 */

import sortedBTree from 'sorted-btree';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import type {
  NamedRecord,
  PrefixPosition,
  StreamRecord,
} from '../../proto/client/client-messages.ts';
import type { RecordPosition } from '../../state/commands/commands.ts';
import type { Machine } from '../../state/machine.ts';
import { type Deletion, deletionsMax } from '../../state/streams/deleted-streams.ts';
import type { Outcome, PrefixRead } from '../api.ts';
import type { LongRead } from './long-read.ts';
import type { RecordReader, StreamPosition } from './record-reader.ts';

/** How many streams, and how many deletions, a reader looks at in one turn of the event loop. Each
 * may need some rows of the store. */
const streamsPerTurn = 250;

/** The estimated memory of one record's position, with the name of its stream, bytes. */
const positionBytes = 200;

/** The state machine and record reader from which a `PrefixReader` reads. */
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
  /**
   * The head (next unread record) of each stream that has one, in log order, and the names of these
   * streams.
   */
  readonly #heads = new sortedBTree.default<StreamPosition, undefined>(undefined, inLogOrder);
  readonly #withHead = new Set<string>();
  /** Streams that may have unread records, and whose next record has not been looked up yet. */
  readonly #unseen = new Set<string>();
  /** The streams that existed at the first read and whose next record has not been looked up yet;
   * null before the first read. */
  #unlisted: Iterator<string> | null = null;
  /** The log index up to which deleted streams were checked: none of those deletions has removed an
   * unread record. */
  #checkedIndex = 0;
  /** The log index up to which all changed streams were reported to this reader. */
  #notifiedIndex = 0;
  /** Whether streams were deleted since `beganAt`. */
  #hasSeenDeletions = false;
  /** The last record taken from the merge of the streams, and the taken records whose data is not
   * read yet. */
  #last: Omit<PrefixPosition, 'beganAt'>;
  #taken: readonly StreamPosition[] = [];
  #beganAt: number | null;

  constructor(prefix: string, { beganAt, ...last }: PrefixPosition, deps: PrefixReaderDeps) {
    this.#prefix = prefix;
    this.#last = last;
    this.#beganAt = beganAt;
    this.#deps = deps;
  }

  /**
   * The reader's estimated memory in bytes, which grows with the number of streams that have unread
   * records.
   */
  get heldBytes(): number {
    return positionBytes * (this.#heads.size + this.#unseen.size + this.#taken.length);
  }

  /** Notes streams that have grown or were deleted, so that the next read looks at them. */
  changed(streams: readonly string[]): void {
    for (const stream of streams) {
      if (stream.startsWith(this.#prefix) && !this.#withHead.has(stream)) this.#unseen.add(stream);
    }
  }

  /** Notes that all stream changes up to entry `index` have been reported. Calls `deps.changed` if
   * there may be something to read. */
  notifiedUpTo(index: number): void {
    this.#notifiedIndex = index;
    const serving = this.#deps.serving();
    const deletions = serving.ok ? serving.value.machine.streams.deletions : null;
    const hasDeletions = deletions !== null && deletions.lastIndex > this.#checkedIndex;
    if (this.#unlisted === null || this.#unseen.size > 0 || hasDeletions) this.#deps.changed();
  }

  /**
   * Forgets what was looked up in the streams, because a snapshot has replaced the state machine.
   */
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
    // A server that has not applied the log up to the reader's position may still have an earlier
    // stream of the same name, so it must return no records yet.
    if (machine.appliedIndex < this.#last.index) {
      return answer({ ok: true, value: { records: [], beganAt: this.#beganAt, more: false } });
    }
    const isChecked = this.#checkDeletions(machine, this.#beganAt);
    const isReady = isChecked === true ? this.#findHeads(machine, this.#beganAt) : isChecked;
    // This pause needs no permit from `mayPause`, because the caller already counts the reader's
    // memory (`heldBytes`).
    if (isReady === false) return later(() => this.read(limit, longRead));
    if (isReady !== true) return answer({ ok: false, error: isReady });
    const error = this.#taken.length === 0 ? this.#take(machine, limit) : null;
    if (error !== null) return answer({ ok: false, error });
    const positions = this.#taken.slice(0, limit);
    const beganAt = this.#advanceBeginning(this.#beganAt);
    const done = (outcome: Outcome<readonly StreamRecord[]>): void => {
      if (!outcome.ok) {
        const { code, message } = outcome.error;
        // NOT_FOUND would be wrong for a prefix, whose other streams still exist. The client is
        // told that it has missed records.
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

  /** Moves `beganAt`, the index before which deletions do not matter, forward once all records are
   * delivered. Otherwise the position would depend on old deletions, and fail when the state
   * machine forgets them. */
  #advanceBeginning(beganAt: number): number {
    if (this.#taken.length > 0 || !this.#hasSeenDeletions) return beganAt;
    this.#hasSeenDeletions = false;
    this.#beganAt = Math.max(beganAt, this.#notifiedIndex);
    return this.#beganAt;
  }

  /** Checks the next deleted streams for records that were not read.
   * @returns whether all deletions are checked, or the TRIMMED error */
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

  /** Looks up the first record after `#last` for a batch of the streams whose next record is
   * unknown.
   * @returns whether all streams are done, or the TRIMMED error */
  #findHeads(machine: Machine, beganAt: number): boolean | ErrorInfo {
    const last = this.#last;
    for (let left = streamsPerTurn; left > 0; left--) {
      const stream = this.#nextUnseen(machine);
      if (stream === undefined) return true;
      const { id = 0, firstSeq = 1 } = machine.stream(stream) ?? {};
      const index = stream < last.stream ? last.index + 1 : last.index;
      // The position may be in an earlier, deleted stream of this name. Its sequence number would
      // then mean nothing in the present stream.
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

  /** Takes the positions of up to `limit` next records, in log order, into `#taken`. Returns the
   * TRIMMED error if the first record is gone. */
  #take(machine: Machine, limit: number): ErrorInfo | null {
    const taken: StreamPosition[] = [];
    for (let head = this.#heads.minKey(); head && taken.length < limit;) {
      const { stream, seq } = head;
      const now = machine.stream(stream);
      if (now === null || now.id > head.index || seq < now.firstSeq) {
        if (taken.length === 0) return trimmed(stream);
        break;
      }
      this.#heads.delete(head);
      const next = this.#heads.minKey();
      // All of this stream's records before the next record of any other stream are taken at once,
      // which saves a lookup for each record.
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
