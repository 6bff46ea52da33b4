/**
 * The retained records of all streams at one applied entry, seen from the log: which entries hold
 * such records, and how many bytes the records take in a range of entries. There may be many
 * streams, so both answers come from generators that pause after a short time.
 *
 * Invariant: later commands change no answer. An entry without a kept record never has one again.
 */

import sortedBTree from 'sorted-btree';
import { firstIndex } from '../../../core/base/collections/search.ts';
import type { EntryRange, NeededEntries } from '../../../core/machine/retention.ts';
import type { Index } from '../../../core/raft/types.ts';
import { onlyRecords } from '../commands/command-codec.ts';
import type { KeptRecords } from '../commands/commands.ts';
import { entryOverheadBytes, type Stream } from './stream.ts';
import type { Streams } from './streams.ts';

/** Lookups in the indexes of streams between two pauses: about a millisecond, and some more if
 * they need rows of the store. */
const lookupsAtOnce = 200;

/** Approximate bytes in the log for a record besides its payload. */
const recordOverheadBytes = 4;

/** A log entry that contains records which some stream still retains. */
export interface RetainedEntry {
  readonly index: Index;
  /** The retained records of each stream; null: the entry was not applied yet, so all may be. */
  readonly streams: readonly KeptRecords[] | null;
}

/** A point-in-time view of the retained records of all streams. A stream that changes while the
 * view exists is in memory twice. */
export class RetainedRecords implements NeededEntries {
  /** The last entry that was applied when the view was taken. */
  readonly index: Index;
  readonly #streams: ReturnType<Streams['view']>;

  constructor(streams: ReturnType<Streams['view']>, index: Index) {
    this.#streams = streams;
    this.index = index;
  }

  /** Closes the view of the disk store. This object must not be read afterwards. Further calls have
   * no effect. */
  release(): void {
    this.#streams.release();
  }

  /** Yields the log entries of a range that hold retained records, in ascending order. A null only
   * lets the caller pause. */
  *entries({ first, last }: EntryRange): Generator<RetainedEntry | null, void> {
    /** A priority queue of the streams, by the index of their next log entry with a retained
     * record. */
    const queue = new sortedBTree.default<Index, Stream[]>(undefined, (a, b) => a - b);
    const enqueue = (stream: Stream, from: Index): void => {
      const index = entryFrom(stream, from);
      if (index > last) return;
      const others = queue.get(index);
      if (others === undefined) queue.set(index, [stream]);
      else others.push(stream);
    };
    let lookups = 0;
    for (const stream of this.#streams.values()) {
      enqueue(stream, first);
      if (++lookups % lookupsAtOnce === 0) yield null;
    }
    for (let index = queue.minKey(); index !== undefined; index = queue.minKey()) {
      const streams = queue.get(index) as Stream[];
      queue.delete(index);
      const kept = streams.map(({ name, offsets }) => ({
        stream: name,
        spans: offsets.spansIn(index),
      }));
      yield { index, streams: kept };
      for (const stream of streams) enqueue(stream, index + 1);
    }
    for (let index = Math.max(first, this.index + 1); index <= last; index++) {
      yield { index, streams: null };
    }
  }

  /** Shrinks a transaction or a shared entry to its retained records. */
  reduce({ streams }: RetainedEntry, data: Uint8Array): Uint8Array {
    return streams === null ? data : onlyRecords(data, streams);
  }

  /**
   * Estimates the bytes that the kept records of each range take in the log. Keys of records are
   * not counted. The work grows with streams and ranges, but not with records.
   * @param ranges ascending, without overlaps.
   * @returns bytes for each range; 0 exactly if the range has no kept record.
   */
  *measure(ranges: readonly EntryRange[]): Generator<null, readonly number[]> {
    const bytes = ranges.map(() => 0);
    let lookups = 0;
    for (const stream of this.#streams.values()) {
      for (let from = 0; from !== Number.POSITIVE_INFINITY;) {
        const index = entryFrom(stream, from);
        const at = firstIndex(ranges.length, (i) => (ranges[i] as EntryRange).last >= index);
        const range = ranges[at];
        if (range !== undefined) bytes[at] = (bytes[at] as number) + bytesWithin(stream, range);
        from = range === undefined ? Number.POSITIVE_INFINITY : range.last + 1;
        if (++lookups % lookupsAtOnce === 0) yield null;
      }
    }
    return bytes;
  }
}

/** The first entry at or after `index` with a kept record of the stream; infinite: none. */
function entryFrom(stream: Stream, index: Index): Index {
  return (
    stream.offsets.locate(stream.offsets.seqFrom(index), 1)[0]?.index ?? Number.POSITIVE_INFINITY
  );
}

function bytesWithin(stream: Stream, { first, last }: EntryRange): number {
  const fromSeq = stream.offsets.seqFrom(first);
  const toSeq = stream.offsets.seqFrom(last + 1);
  const records = toSeq - fromSeq;
  if (records === 0) return 0;
  const payload = stream.bytesBefore(toSeq) - stream.bytesBefore(fromSeq);
  const entries = Math.min(records, last - first + 1);
  const entryBytes = entryOverheadBytes + stream.name.length;
  return payload + records * recordOverheadBytes + entries * entryBytes;
}
