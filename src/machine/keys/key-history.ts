/**
 * All changes of the key-value store since the last compaction, in order: for watches, reads of the
 * past and snapshots. It also calculates the memory that a part of the history takes. This depends
 * only on its content, so that all replicas compact at the same point.
 */

import type { RevisionGap } from '../snapshot/state-rows.js';
import type { KeyVersion } from './key-version.js';

/** A change: the new version, and the one before it; null: there was none. */
export interface KeyChange {
  readonly now: KeyVersion;
  readonly before: KeyVersion | null;
}

/** The changes of a store, for watches. */
export interface ChangeBook {
  /** The current revision of the store. */
  readonly revision: number;
  /** The revision of the last compaction. Some older changes may still be in memory. */
  readonly compactedRevision: number;
  /** The revision at which this store became that of another cluster, since this server started.
   * The revisions that were skipped before it have no changes. 0: this did not happen. */
  readonly beganAnewAt: number;
  /** The revisions that an import skipped; null: none. */
  readonly gap: RevisionGap | null;
  /** All changes in memory. Later writes may appear in it. */
  readonly history: HistoryView;
  /** Keeps changes from this revision on in memory, even compacted ones, until the next call. It
   * does not affect replicated results. */
  keepFrom(revision: number): void;
}

const chunkLength = 1024;

/** Estimated bytes in V8 of a change without its new version, and of a version without its
 * value. */
const changeCost = 24;
const versionCost = 104;

interface Chunk {
  readonly now: KeyVersion[];
  readonly before: (KeyVersion | null)[];
  /** Total cost of all changes ever added, up to and including each one. */
  readonly costs: Float64Array;
}

/** The changes at one moment. Later ones are not in it; dropped ones stay in it. */
export class HistoryView {
  readonly #chunks: readonly Chunk[];
  readonly #start: number;
  readonly #end: number;

  constructor(chunks: readonly Chunk[], start: number, end: number) {
    this.#chunks = chunks;
    this.#start = start;
    this.#end = end;
  }

  /** Number of changes. */
  get length(): number {
    return this.#end - this.#start;
  }

  /** Returns the change at a position, from 0. */
  at(place: number): KeyChange {
    const at = this.#start + place;
    const chunk = this.#chunks[Math.floor(at / chunkLength)] as Chunk;
    const within = at % chunkLength;
    return {
      now: chunk.now[within] as KeyVersion,
      before: chunk.before[within] as KeyVersion | null,
    };
  }

  /** Position of the first change at or after a revision; `length` when there is none. */
  placeOf(revision: number): number {
    return firstPlace(this.length, (place) => this.at(place).now.modRevision >= revision);
  }
}

/** The changes of a store, with their cost. */
export class KeyHistory {
  readonly #chunks: Chunk[] = [];
  /** Positions of the first change and after the last, counted from the first chunk's start. */
  #start = 0;
  #end = 0;
  /** Bytes of all changes ever added, of those that were dropped, and of those that were
   * compacted. */
  #cost = 0;
  #droppedCost = 0;
  #forgottenCost = 0;

  /** Bytes of the changes that are not compacted. */
  get cost(): number {
    return this.#cost - this.#forgottenCost;
  }

  /** Adds the newest change. */
  push(now: KeyVersion, before: KeyVersion | null): void {
    const within = this.#end % chunkLength;
    if (within === 0) {
      this.#chunks.push({ now: [], before: [], costs: new Float64Array(chunkLength) });
    }
    const chunk = this.#chunks[this.#chunks.length - 1] as Chunk;
    this.#cost += changeCost;
    if (before?.isLive === true) this.#cost += versionCost + before.valueBytes;
    // The versions of a key share its name, which counts as live until the key is deleted.
    if (!now.isLive) this.#cost += now.key.length;
    chunk.now.push(now);
    chunk.before.push(before);
    chunk.costs[within] = this.#cost;
    this.#end += 1;
  }

  /** Returns a history with the same changes. Changes of one do not affect the other. */
  copy(): KeyHistory {
    const copy = new KeyHistory();
    for (const full of this.#chunks.slice(0, -1)) copy.#chunks.push(full);
    for (const { now, before, costs } of this.#chunks.slice(-1)) {
      copy.#chunks.push({ now: now.slice(), before: before.slice(), costs: costs.slice() });
    }
    [copy.#start, copy.#end, copy.#cost] = [this.#start, this.#end, this.#cost];
    [copy.#droppedCost, copy.#forgottenCost] = [this.#droppedCost, this.#forgottenCost];
    return copy;
  }

  /** Returns a cheap view of the changes. A `frozen` one stays valid after later changes. */
  view(frozen = false): HistoryView {
    return new HistoryView(frozen ? this.#chunks.slice() : this.#chunks, this.#start, this.#end);
  }

  /** Excludes the changes up to a revision from the cost. */
  forget(revision: number): void {
    this.#forgottenCost = this.#costBefore(this.view().placeOf(revision + 1));
  }

  /** Returns the first revision to compact, with all before it, so that the rest costs at most
   * `costMax` bytes. There must be changes. */
  revisionToForget(costMax: number): number {
    const view = this.view();
    const isEnough = (place: number): boolean =>
      this.#cost - this.#costBefore(place + 1) <= costMax;
    return view.at(firstPlace(view.length - 1, isEnough)).now.modRevision;
  }

  /** Drops the oldest change. */
  shift(): void {
    this.#droppedCost = this.#costBefore(1);
    this.#start += 1;
    if (this.#start < chunkLength) return;
    this.#chunks.shift();
    this.#start = 0;
    this.#end -= chunkLength;
  }

  /** Total cost of all changes ever added before a position. */
  #costBefore(place: number): number {
    if (place === 0) return this.#droppedCost;
    const at = this.#start + place - 1;
    const chunk = this.#chunks[Math.floor(at / chunkLength)] as Chunk;
    return chunk.costs[at % chunkLength] as number;
  }
}

/**
 * Returns the first of `length` positions for which `holds` is true, or `length`. If it is true for
 * one position, it must be true for all later ones. The search begins near the start: a full
 * history drops a change or two per write, and the data in its middle is not in the CPU cache.
 */
function firstPlace(length: number, holds: (place: number) => boolean): number {
  let low = 0;
  let high = 0;
  for (let step = 1; high < length && !holds(high); step *= 2) {
    low = high + 1;
    high = Math.min(length, low + step);
  }
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
