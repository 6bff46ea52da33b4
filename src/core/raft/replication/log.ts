/**
 * The core's view of the replicated log: where each term begins, the newest entries in memory,
 * every configuration, and how much is on disk. It writes nothing itself: the caller that changes
 * it emits the matching `persist`.
 * Invariants: base.index ≤ persisted ≤ lastIndex; terms never decrease; the tail in memory ends at
 * lastIndex; a completed write counts only as far as no later write truncates it.
 */

import { assert } from '../../base/assert.ts';
import { firstIndex } from '../../base/collections/search.ts';
import type {
  Configuration,
  ConfigurationAt,
  Entry,
  Index,
  LogBase,
  Term,
  TermRun,
} from '../types.ts';

/** What a log on disk contained when it was opened. */
export interface LogInit {
  readonly base: LogBase;
  readonly termRuns: readonly TermRun[];
  readonly configurations: readonly ConfigurationAt[];
  readonly lastIndex: Index;
  /** The newest entries of the log; at least one unless the log is empty. */
  readonly tail: readonly Entry[];
  /** Time of the last entry in the state that this server starts with, milliseconds.
   * @default 0 */
  readonly timeMillis?: number;
}

/** A disk write in progress: the log's last entry after the write, and the index from which the
 * write truncates (Infinity: it does not). */
interface PendingWrite {
  readonly index: Index;
  readonly term: Term;
  readonly cutFrom: Index;
}

// Estimated bytes of an entry's header on the wire, and of one member in a configuration. Flow
// control and memory limits count these besides the entry's data.
const entryOverheadBytes = 32;
const memberBytes = 128;

/** The most applied entries that stay cached in memory. Each entry takes about 300 bytes of heap
 * besides its data, so a limit in bytes alone is not enough for small entries. */
const cachedEntriesMax = 65_536;

/** The size of an entry as flow control and memory limits count it, bytes. */
export function entryBytes(entry: Entry): number {
  const members = entry.configuration === null ? 0 : entry.configuration.members.length;
  return entryOverheadBytes + entry.data.length + members * memberBytes;
}

/** Clocks of healthy servers differ by less than this, milliseconds. */
const timeHeldMillisMax = 1000;

/** The timestamp for an entry created at `nowMillis`, after an entry stamped `lastMillis`. A small
 * step back is ignored, so that timestamps never decrease while clocks are right. A large step back
 * means that a clock was corrected, and is accepted. */
export function timeBehind(lastMillis: number, nowMillis: number): number {
  const isHeld = nowMillis < lastMillis && lastMillis - nowMillis <= timeHeldMillisMax;
  return isHeld ? lastMillis : nowMillis;
}

/** The Raft log as the core sees it, from the last compacted entry (its base) to its last entry. */
export class RaftLog {
  #base: LogBase;
  #lastIndex: Index;
  #lastTerm: Term;
  // The timestamp of the entry that was appended last, even if that entry was truncated or dropped
  // from memory since.
  #lastTimeMillis: number;
  #persisted: Index;
  #runs: TermRun[];
  #configurations: ConfigurationAt[];
  // Entries in memory: #tail[#head …], a queue that is shifted by moving its head.
  #tail: Entry[];
  #head = 0;
  #tailBytes = 0;
  readonly #writes: PendingWrite[] = [];
  #cutsPending = 0;
  #slice: readonly Entry[] = [];

  constructor(init: LogInit) {
    this.#base = init.base;
    this.#lastIndex = init.lastIndex;
    this.#persisted = init.lastIndex;
    this.#runs = [...init.termRuns];
    this.#configurations = [...init.configurations];
    this.#tail = [...init.tail];
    for (const entry of init.tail) this.#tailBytes += entryBytes(entry);
    assert(init.lastIndex >= init.base.index, 'a log ends at its base or later');
    assert(init.lastIndex > init.base.index === this.#runs.length > 0, 'entries come in term runs');
    const last = init.tail.at(-1);
    this.#lastTimeMillis = last?.timeMillis ?? init.timeMillis ?? 0;
    assert(last === undefined || last.index === init.lastIndex, 'the tail ends where the log ends');
    assert(init.tail.length <= init.lastIndex - init.base.index, 'the tail begins after the base');
    this.#lastTerm = this.#runs.at(-1)?.term ?? init.base.term;
  }

  get base(): LogBase {
    return this.#base;
  }

  get lastIndex(): Index {
    return this.#lastIndex;
  }

  get lastTerm(): Term {
    return this.#lastTerm;
  }

  /** Last index that is on this server's disk and that no write in progress truncates. */
  get persisted(): Index {
    return this.#persisted;
  }

  /** First index that is in memory; lastIndex + 1 when none is. */
  get memoryFirst(): Index {
    return this.#lastIndex - (this.#tail.length - this.#head) + 1;
  }

  /** The active configuration: the last one in the log, committed or not (thesis 4.1). */
  get configuration(): Configuration {
    return this.#configurations.at(-1)?.configuration ?? this.#base.configuration;
  }

  /** Index of the entry that `configuration` came from. */
  get configurationIndex(): Index {
    return this.#configurations.at(-1)?.index ?? this.#base.configurationIndex;
  }

  /** The configuration that truncating the newest one would restore. */
  get previousConfiguration(): Configuration {
    return this.#configurations.at(-2)?.configuration ?? this.#base.configuration;
  }

  /** The timestamp of the entry that was appended last. `timeBehind` derives the next entry's
   * timestamp from it. */
  get lastTimeMillis(): number {
    return this.#lastTimeMillis;
  }

  /** The term of the entry at `index`; null before the base and after the end. */
  termAt(index: Index): Term | null {
    if (index > this.#lastIndex || index < this.#base.index) return null;
    if (index === this.#base.index) return this.#base.term;
    return (this.#runs[this.#runAt(index)] as TermRun).term;
  }

  /** The position in `#runs` of the run of equal terms that contains `index`. The entry must be in
   * the log, after the base. */
  #runAt(index: Index): number {
    const last = this.#runs.length - 1;
    if ((this.#runs[last] as TermRun).firstIndex <= index) return last;
    return firstIndex(last, (at) => (this.#runs[at] as TermRun).firstIndex > index) - 1;
  }

  /**
   * The largest index up to `index` whose term is at most `term`: the last place where this log may
   * match another log that has `term` at `index`. Never below the base, which is committed.
   */
  lastOfTermAtMost(index: Index, term: Term): Index {
    if (index <= this.#base.index) return this.#base.index;
    let end = Math.min(index, this.#lastIndex);
    if (end <= this.#base.index) return this.#base.index;
    for (let i = this.#runAt(end); i >= 0; i--) {
      const run = this.#runs[i] as TermRun;
      if (run.term <= term) return end;
      end = run.firstIndex - 1;
    }
    return this.#base.index;
  }

  /** True when a log ending at (lastTerm, lastIndex) is at least as up to date as this one. */
  isUpToDate(lastIndex: Index, lastTerm: Term): boolean {
    return (
      lastTerm > this.#lastTerm || (lastTerm === this.#lastTerm && lastIndex >= this.#lastIndex)
    );
  }

  /** Entries first … last from memory; null when any of them is not there. */
  entries(first: Index, last: Index): readonly Entry[] | null {
    if (first < this.memoryFirst || last > this.#lastIndex || first > last + 1) return null;
    const from = this.#head + first - this.memoryFirst;
    return this.#tail.slice(from, from + last - first + 1);
  }

  /**
   * The entries for one append: from `first` on, in memory, as many as fit (at least one). Two
   * followers that need the same entries get the same array.
   */
  batch(first: Index, bytesMax: number, countMax: number): readonly Entry[] {
    const from = this.#head + first - this.memoryFirst;
    const end = Math.min(this.#tail.length, from + countMax);
    let to = from;
    let bytes = 0;
    for (; to < end; to++) {
      bytes += entryBytes(this.#tail[to] as Entry);
      if (bytes > bytesMax && to > from) break;
    }
    const known = this.#slice;
    if (known.length === to - from && known[0] === this.#tail[from]) {
      if (known[known.length - 1] === this.#tail[to - 1]) return known;
    }
    this.#slice = this.#tail.slice(from, to);
    return this.#slice;
  }

  /** Bytes of the entries first … last that are in memory. */
  bytesBetween(first: Index, last: Index): number {
    const offset = this.#head - this.memoryFirst;
    let bytes = 0;
    for (let index = Math.max(first, this.memoryFirst); index <= last; index++) {
      bytes += entryBytes(this.#tail[offset + index] as Entry);
    }
    return bytes;
  }

  /** Appends entries. Returns true when one of them is a configuration. */
  append(entries: readonly Entry[]): boolean {
    let configured = false;
    for (const entry of entries) {
      assert(entry.index === this.#lastIndex + 1, 'entries follow each other');
      assert(entry.term >= this.#lastTerm, 'terms never fall along the log');
      if (entry.term !== this.#lastTerm || this.#runs.length === 0) {
        this.#runs.push({ firstIndex: entry.index, term: entry.term });
      }
      this.#lastIndex = entry.index;
      this.#lastTerm = entry.term;
      this.#lastTimeMillis = entry.timeMillis;
      this.#tail.push(entry);
      this.#tailBytes += entryBytes(entry);
      if (entry.configuration !== null) {
        this.#configurations.push({ index: entry.index, configuration: entry.configuration });
        configured = true;
      }
    }
    return configured;
  }

  /** Removes all entries from `from` on. Returns true when one of them was a configuration. */
  truncate(from: Index): boolean {
    assert(from > this.#base.index && from <= this.#lastIndex, 'a cut lies within the log');
    const kept = Math.max(0, from - this.memoryFirst);
    for (let i = this.#tail.length - 1; i >= this.#head + kept; i--) {
      this.#tailBytes -= entryBytes(this.#tail[i] as Entry);
    }
    this.#tail.length = this.#head + kept;
    while (this.#runs.length > 0 && (this.#runs.at(-1) as TermRun).firstIndex >= from)
      this.#runs.pop();
    this.#lastIndex = from - 1;
    this.#lastTerm = this.#runs.at(-1)?.term ?? this.#base.term;
    this.#persisted = Math.min(this.#persisted, from - 1);
    const before = this.#configurations.length;
    while ((this.#configurations.at(-1)?.index ?? 0) >= from) this.#configurations.pop();
    return this.#configurations.length < before;
  }

  /**
   * Records that a disk write of the log up to its current end begins.
   * @param cutFrom the index from which the write truncates; null if it only appends
   */
  writing(cutFrom: Index | null): void {
    if (cutFrom !== null) this.#cutsPending++;
    const end = cutFrom ?? Number.POSITIVE_INFINITY;
    this.#writes.push({ index: this.#lastIndex, term: this.#lastTerm, cutFrom: end });
  }

  /**
   * Records that the write which ended the log at (index, term) is on disk. If several pending
   * writes end there, the oldest is assumed, because underestimating what is durable is safe.
   * Returns false when no such write is pending.
   */
  written(index: Index, term: Term): boolean {
    const at = this.#writes.findIndex((write) => write.index === index && write.term === term);
    if (at < 0) return false;
    if (this.#cutsPending > 0) {
      for (let i = 0; i <= at; i++) {
        if (Number.isFinite((this.#writes[i] as PendingWrite).cutFrom)) this.#cutsPending--;
      }
    }
    this.#writes.splice(0, at + 1);
    let reached = index;
    if (this.#cutsPending > 0) {
      // Pending writes may truncate entries that this write made durable, so those entries must not
      // count as persisted: a crash may fall between the writes.
      for (const write of this.#writes) reached = Math.min(reached, write.cutFrom - 1);
    }
    this.#persisted = Math.max(this.#persisted, Math.min(reached, this.#lastIndex));
    return true;
  }

  /** Drops entries up to `upTo` from memory until the rest fits into `bytesMax`. The last entry
   * always stays. */
  trimTail(upTo: Index, bytesMax: number): void {
    let head = this.#head;
    while (head < this.#tail.length - 1) {
      const entry = this.#tail[head] as Entry;
      if (entry.index > upTo) break;
      if (this.#tailBytes <= bytesMax && upTo - entry.index < cachedEntriesMax) break;
      this.#tailBytes -= entryBytes(entry);
      head++;
    }
    this.#tail.fill(undefined as never, this.#head, head);
    this.#head = head;
    // Removing the unused slots copies the whole array, so it is done only when half of them are
    // unused.
    if (head > 64 && head * 2 > this.#tail.length) {
      this.#tail = this.#tail.slice(head);
      this.#head = 0;
    }
  }

  /** Drops the log's entries up to `base.index`, which must be in the log, and makes `base` the new
   * base. */
  compact(base: LogBase): void {
    assert(this.termAt(base.index) === base.term, 'a log is compacted at an entry of its own');
    const run = base.index < this.#lastIndex ? this.#runAt(base.index + 1) : this.#runs.length;
    const first = this.#runs[run];
    this.#runs = this.#runs.slice(run);
    if (first !== undefined && first.firstIndex <= base.index) {
      this.#runs[0] = { firstIndex: base.index + 1, term: first.term };
    }
    this.#configurations = this.#configurations.filter((at) => at.index > base.index);
    const gone = Math.max(
      0,
      Math.min(this.#tail.length - this.#head, base.index - this.memoryFirst + 1),
    );
    for (let i = 0; i < gone; i++)
      this.#tailBytes -= entryBytes(this.#tail[this.#head + i] as Entry);
    this.#tail = this.#tail.slice(this.#head + gone);
    this.#head = 0;
    this.#base = base;
    this.#persisted = Math.max(this.#persisted, base.index);
  }
}
