/**
 * Decides when the log drops its beginning, and how much of it. The store's checkpoint covers all
 * that is dropped. Every server keeps some entries before the checkpoint, because the server may
 * lead soon. Segments with records that the machine needs become the archive. The archive is
 * checked again regularly, because records are trimmed.
 *
 * A leader keeps more for followers that are behind. Only a snapshot can replace dropped entries,
 * and the log must still have those after the snapshot, or the follower needs another one. The kept
 * part has a limit in bytes, because a dead member would fill the disk. Within the same limit, a
 * server with continuous backups keeps the last minutes, which may not be shipped yet.
 *
 * Invariant: files are removed only according to a state whose last entry is on this disk. After a
 * crash, the machine may have that old state again.
 */

import { assert } from '../../base/assert.ts';
import { Lane } from '../../base/scheduler.ts';
import type { RecordSearch } from '../../machine/retention.ts';
import type { StateMachine } from '../../machine/state-machine.ts';
import type { Index, LogBase } from '../../raft/types.ts';
import type { LogStore } from '../../storage/log/log-store.ts';
import { freeBytesOf, isDiskShort } from '../health/short-disk.ts';
import type { PartDeps } from '../part-deps.ts';

/** Entries are kept for followers that were heard within this time, milliseconds. A host that
 * reboots is back by then. */
const laggardMillisMax = 5 * 60 * 1000;

/** While the disk lacks space, entries are kept for followers only this long after their
 * checkpoint, milliseconds. A follower that stores nothing would keep the leader's disk full. */
const shortLaggardMillis = 10_000;

/** How often the archive is checked for trimmed records, milliseconds. */
const sweepMillis = 60_000;

/** How often the archive is checked for trimmed records while the disk is full, milliseconds. The
 * interval is short because writers wait for the space that a trim frees. */
const fullSweepMillis = 2000;

/** The steps of a search for records in one turn of the event loop: some hundred microseconds. */
const stepsAtOnce = 500;

export interface CompactorDeps
  extends PartDeps<'clock' | 'log' | 'core' | 'hasSpace' | 'isHeld' | 'diskSpace'> {
  readonly machine: Pick<StateMachine, 'appliedIndex' | 'countRecords'>;
  readonly store: Pick<LogStore, 'rangesUpTo' | 'bytesAfter' | 'compact'>;
  /** The size of the state, bytes. */
  readonly stateBytes: () => number;
  /** Tells the Raft core that its log begins after `base` from now on. */
  readonly taken: (base: LogBase) => void;
  /** Called after the log was compacted, or its archive was checked for trimmed records. */
  readonly compacted?: () => void;
  /** The lowest index of the snapshots that are being sent; Infinity if there are none. The log
   * after that index is kept while the disk has room, or the receivers would need another snapshot
   * at once. */
  readonly keepAfter: () => Index;
  /** Whether the log must lose its first entries, so that a server that joins gets a snapshot. The
   * states in between may be too large for its disk. @default never */
  readonly mustCompact?: () => boolean;
}

/** How much of the log is kept. */
export interface CompactorOptions {
  /** The most bytes of log kept for followers that are behind. If the state is larger, its size is
   * the limit instead. */
  readonly laggardBytesMax: number;
  /** Every server keeps this many entries before its checkpoint, unless they exceed `keptBytes` or
   * its disk is full. */
  readonly keptEntries: number;
  readonly keptBytes: number;
  /** Entries younger than this are kept for continuous backups, within `laggardBytesMax`;
   * milliseconds. @default 0 */
  readonly keptMillis?: number;
  /** One tick of the core, milliseconds. */
  readonly tickMillis: number;
}

/** A compaction in progress. */
interface Work {
  readonly base: LogBase;
  readonly retainedRanges: RecordSearch;
  /** The applied index at which the count of retained records ended; 0 while counting, and Infinity
   * once the log was told to compact. */
  countedIndex: Index;
}

export class Compactor {
  readonly #options: CompactorOptions;
  readonly #deps: CompactorDeps;
  readonly #lane: Lane;
  /** The entries up to which the log could be compacted, by rising index: the log's present base,
   * then the checkpoints since. */
  #bases: LogBase[];
  /** When each checkpoint was written, monotonic milliseconds. */
  readonly #writtenAt = new WeakMap<LogBase, number>();
  #sweptAt: number;
  #hasNewBase = false;
  #work: Work | null = null;
  #isStopped = false;

  /** @param base the entry before the log's first entry, when the log was opened. */
  constructor(options: CompactorOptions, base: LogBase, deps: CompactorDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#lane = new Lane(deps.clock, 'background');
    this.#bases = [base];
    this.#sweptAt = deps.clock.monotonicMillis();
  }

  /** Records that the store has a checkpoint at this entry, so that the log may be compacted up to
   * it. */
  checkpointed(base: LogBase): void {
    if (base.index <= (this.#bases.at(-1) as LogBase).index) return;
    this.#bases.push(base);
    this.#writtenAt.set(base, this.#deps.clock.monotonicMillis());
    this.#hasNewBase = true;
  }

  /** Begins a compaction if one is due, or continues the compaction in progress. Call it once a
   * tick. */
  ticked(): void {
    if (this.#work !== null) return this.#compactIfDurable(this.#work);
    const { clock, isHeld, hasSpace, mustCompact } = this.#deps;
    const now = clock.monotonicMillis();
    if (isHeld()) return;
    const pauseMillis = hasSpace() && !mustCompact?.() ? sweepMillis : fullSweepMillis;
    if (this.#hasNewBase || now - this.#sweptAt >= pauseMillis) this.#begin(now);
  }

  /**
   * Begins no more compactions. A compaction that the log is already carrying out ends by itself.
   */
  stop(): void {
    this.#isStopped = true;
  }

  #begin(now: number): void {
    this.#sweptAt = now;
    this.#hasNewBase = false;
    const chosen = this.#choose();
    const least = this.#deps.mustCompact?.() ? this.#leastBase() : undefined;
    const base = least !== undefined && least.index > chosen.index ? least : chosen;
    const files = this.#deps.store.rangesUpTo(base.index);
    if (files.length === 0) return;
    const retainedRanges = this.#deps.machine.countRecords(files);
    this.#work = { base, retainedRanges, countedIndex: 0 };
    this.#count(this.#work);
  }

  #count(work: Work): void {
    if (this.#isStopped) return;
    if (this.#deps.isHeld()) {
      // A backup has begun, so this compaction is put off. Otherwise it could drop records that the
      // backup needs and that are trimmed before they are counted.
      this.#work = null;
      this.#hasNewBase = true;
      return;
    }
    if (work.retainedRanges.look(stepsAtOnce)) work.countedIndex = this.#deps.machine.appliedIndex;
    else this.#lane.later(() => this.#count(work));
  }

  /**
   * Compacts the log, but only once all entries that were applied when the records were counted are
   * on this server's disk.
   */
  #compactIfDurable(work: Work): void {
    const { core, store, log } = this.#deps;
    const { base, retainedRanges, countedIndex } = work;
    if (countedIndex === 0 || core.status().persisted < countedIndex) return;
    assert(base.index <= countedIndex, 'the log drops only applied entries');
    // Infinity keeps later ticks from starting the same compaction again while the log works on it.
    work.countedIndex = Number.POSITIVE_INFINITY;
    const [before] = this.#bases as [LogBase];
    const isFurther = base.index > before.index;
    if (isFurther) {
      this.#bases = this.#bases.filter(({ index }) => index >= base.index);
      this.#deps.taken(base);
    }
    store.compact(base, retainedRanges.holdsRecords(), (freedBytes) => {
      this.#work = null;
      this.#deps.compacted?.();
      if (isFurther || freedBytes > 0)
        log.debug({ index: base.index, freedBytes }, 'log compacted');
    });
  }

  /** Chooses the newest checkpoint up to which the log can be compacted while it keeps what
   * followers and backups need, within the limit in bytes. */
  #choose(): LogBase {
    const { clock, store, stateBytes, hasSpace } = this.#deps;
    const { keptEntries, keptBytes } = this.#options;
    const newest = (this.#bases.at(-1) as LogBase).index;
    const needed = Math.min(this.#neededAfter(), this.#unshippedAfter());
    const indexMax = this.#snapshotsNeedAfter();
    const bytesMax = Math.max(this.#options.laggardBytesMax, stateBytes());
    const oldAt = clock.monotonicMillis() - shortLaggardMillis;
    let chosen = this.#bases[0] as LogBase;
    for (const base of this.#bases) {
      if (base.index > indexMax) break;
      const isRecent = newest - base.index < keptEntries && hasSpace();
      if (isRecent && store.bytesAfter(base.index) <= keptBytes) break;
      const isTooLong = store.bytesAfter(chosen.index) > bytesMax;
      const isOverdue = !hasSpace() && (this.#writtenAt.get(base) ?? oldAt) <= oldAt;
      if (base.index <= needed || isTooLong || isOverdue) chosen = base;
    }
    return chosen;
  }

  /** The oldest checkpoint that frees a file, unless followers need the log before it. */
  #leastBase(): LogBase | undefined {
    const indexMax = Math.min(this.#neededAfter(), this.#snapshotsNeedAfter());
    const { store } = this.#deps;
    return this.#bases.find(({ index }) => index <= indexMax && store.rangesUpTo(index).length > 0);
  }

  /** The index after which followers that receive a snapshot will need the log; Infinity if there
   * are none, or if the disk cannot hold that much. */
  #snapshotsNeedAfter(): Index {
    const { keepAfter, store } = this.#deps;
    const index = keepAfter();
    const isShort = isDiskShort(store.bytesAfter(index), freeBytesOf(this.#deps));
    return isShort ? Number.POSITIVE_INFINITY : index;
  }

  /**
   * The index after which continuous backups may still need the log; Infinity if they need nothing,
   * or if the disk is full.
   */
  #unshippedAfter(): Index {
    const { clock, hasSpace } = this.#deps;
    const since = clock.monotonicMillis() - (this.#options.keptMillis ?? 0);
    const young = this.#bases.find((base) => (this.#writtenAt.get(base) ?? since) > since);
    return young !== undefined && hasSpace() ? young.index - 1 : Number.POSITIVE_INFINITY;
  }

  /** The index after which recently heard followers need the log; Infinity if this server does not
   * lead. */
  #neededAfter(): Index {
    const { progress, ticksLeading } = this.#deps.core.status();
    const ticksMax = laggardMillisMax / this.#options.tickMillis;
    let needed = Number.POSITIVE_INFINITY;
    for (const { state, match, ticksSinceContact } of progress.values()) {
      // A follower that receives a snapshot continues where the snapshot ends, so its old `match`
      // must not hold back compaction.
      if (state === 'snapshot') continue;
      // A new leader keeps the log for followers that it has not heard yet, because they may have
      // been alive just before its term.
      if (Math.min(ticksSinceContact, ticksLeading) <= ticksMax) needed = Math.min(needed, match);
    }
    return needed;
  }
}
