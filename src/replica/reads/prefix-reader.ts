/**
 * Reads the records of all streams with a prefix, in the order of the log. Records of one entry
 * come by the name of their stream. The reader merges the streams: it keeps the next record of each
 * one that has unread records. So a position is one record, however many streams there are.
 *
 * Invariant: no record after the position is skipped. If one was trimmed, the read fails.
 */

import sortedBTree from 'sorted-btree';
import type { Clock } from '../../base/clock.js';
import type { ErrorInfo } from '../../base/errors.js';
import type { RecordPlace } from '../../machine/commands/commands.js';
import type { Machine } from '../../machine/machine.js';
import type { NamedRecord, PrefixPosition } from '../../wire/client/client-messages.js';
import type { Outcome, PrefixRead } from '../api.js';
import type { RecordReader, StreamPlace } from './record-reader.js';

/** How many streams a reader looks at in one turn of the event loop: a few milliseconds. */
const streamsPerTurn = 2000;

/** What a prefix is read from. */
export interface PrefixSource {
  readonly machine: Machine;
  readonly records: Pick<RecordReader, 'readPlaces'>;
}

export interface PrefixReaderDeps {
  readonly clock: Clock;
  readonly serving: () => Outcome<PrefixSource>;
  /** Called when there may be more to read. */
  readonly changed: () => void;
}

/** See the head of the file. */
export class PrefixReader {
  readonly #prefix: string;
  readonly #deps: PrefixReaderDeps;
  /** The next record of each stream that has one, and the names of these streams. */
  readonly #heads = new sortedBTree.default<StreamPlace, undefined>(undefined, inLogOrder);
  readonly #withHead = new Set<string>();
  /** Streams that may have unread records, but no head; null: all may. */
  #unseen: Set<string> | null = null;
  /** The last record that was taken from the heads, and those taken but not read yet. */
  #last: Omit<PrefixPosition, 'beganAt'>;
  #taken: readonly StreamPlace[] = [];
  #beganAt: number | null;

  constructor(prefix: string, { beganAt, ...last }: PrefixPosition, deps: PrefixReaderDeps) {
    this.#prefix = prefix;
    this.#last = last;
    this.#beganAt = beganAt;
    this.#deps = deps;
  }

  /** These streams have grown. */
  grown(streams: readonly string[]): void {
    for (const stream of streams) {
      if (stream.startsWith(this.#prefix) && !this.#withHead.has(stream)) this.#unseen?.add(stream);
    }
    if (this.#unseen?.size !== 0) this.#deps.changed();
  }

  /** The machine was replaced. */
  renewed(): void {
    this.#heads.clear();
    this.#withHead.clear();
    this.#unseen = null;
  }

  /** Reads the next records. Only one read may be in progress. */
  read(limit: number, answer: (outcome: Outcome<PrefixRead>) => void): void {
    const serving = this.#deps.serving();
    if (!serving.ok) return answer(serving);
    const { machine, records } = serving.value;
    this.#beganAt ??= machine.appliedIndex;
    const beganAt = this.#beganAt;
    this.#unseen ??= new Set(machine.streamNames(this.#prefix));
    const gap = this.#findHeads(machine, this.#unseen, beganAt);
    if (gap === null && this.#unseen.size > 0) {
      return this.#deps.clock.afterTurn(() => this.read(limit, answer));
    }
    const error = gap ?? (this.#taken.length === 0 ? this.#take(machine, limit) : null);
    if (error !== null) return answer({ ok: false, error });
    const places = this.#taken.slice(0, limit);
    records.readPlaces(places, (outcome) => {
      if (!outcome.ok) return answer(outcome);
      const read = outcome.value.map((record, at): NamedRecord => {
        return { ...record, stream: (places[at] as StreamPlace).stream };
      });
      this.#taken = this.#taken.slice(read.length);
      const more = this.#taken.length + this.#heads.size > 0;
      answer({ ok: true, value: { records: read, beganAt, more } });
    });
  }

  /** Finds the first record after `#last` in some of the unseen streams. */
  #findHeads(machine: Machine, unseen: Set<string>, beganAt: number): ErrorInfo | null {
    const last = this.#last;
    let left = streamsPerTurn;
    for (const stream of unseen) {
      if (left-- === 0) break;
      unseen.delete(stream);
      const index = stream < last.stream ? last.index + 1 : last.index;
      const isLast = stream === last.stream;
      const trim = machine.lastTrim(stream);
      if (!isLast && trim !== null && trim.index > beganAt && trim.recordIndex >= index) {
        return trimmed(stream);
      }
      const seq = isLast ? last.seq + 1 : machine.firstSeqAfter(stream, index - 1);
      const [place] = machine.locate(stream, seq, 1);
      if (seq < (machine.stream(stream)?.firstSeq ?? 1)) return trimmed(stream);
      this.#setHead(stream, place);
    }
    return null;
  }

  /** Takes the next records from the heads. */
  #take(machine: Machine, limit: number): ErrorInfo | null {
    const taken: StreamPlace[] = [];
    for (let head = this.#heads.minKey(); head && taken.length < limit; ) {
      const { stream, seq } = head;
      if (seq < (machine.stream(stream)?.firstSeq ?? 1)) {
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
      const places = machine.locate(stream, seq, count + 1);
      for (const place of places.slice(0, count)) taken.push({ ...place, stream });
      this.#setHead(stream, places[count]);
      head = this.#heads.minKey();
    }
    this.#taken = taken;
    this.#last = taken.at(-1) ?? this.#last;
    return null;
  }

  #setHead(stream: string, place: RecordPlace | undefined): void {
    if (place === undefined) return void this.#withHead.delete(stream);
    this.#withHead.add(stream);
    this.#heads.set({ ...place, stream }, undefined);
  }
}

function inLogOrder(a: StreamPlace, b: StreamPlace): number {
  if (a.index !== b.index || a.stream === b.stream) return a.index - b.index;
  return a.stream < b.stream ? -1 : 1;
}

function trimmed(stream: string): ErrorInfo {
  const message = `records of the stream "${stream}" were trimmed before this follow had read them`;
  return { code: 'TRIMMED', message };
}
