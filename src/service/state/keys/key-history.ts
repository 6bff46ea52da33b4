/**
 * The changes of the key-value store, in order: for watches and reads of the past. The changes are
 * stored in blocks, in the table `history`, by the position (serial number) of each block's first
 * change. The table `historyIndex` says where each block begins, and is also in memory.
 *
 * The cost of a change estimates the space that the change keeps in use until it is compacted. The
 * cost depends only on the log, so that all replicas compact at the same point. The borders of
 * blocks may differ between replicas.
 */

import { Queue } from '../../../core/base/collections/queue.ts';
import { firstIndex } from '../../../core/base/collections/search.ts';
import { ByteReader } from '../../../core/base/encoding/byte-reader.ts';
import { ByteWriter } from '../../../core/base/encoding/byte-writer.ts';
import { numberInKey, numberKey, rowsIn, withPrefix } from '../../../core/base/store-keys.ts';
import { type ByteText, byteText } from '../../../core/base/text/byte-text.ts';
import { StateRowError } from '../../../core/machine/row-chunks.ts';
import type { LeaseId } from '../../model/lease-id.ts';
import { RecentlyUsed } from '../rows/recently-used.ts';
import type { Rows } from '../rows/rows.ts';
import { table } from '../rows/tables.ts';
import { liveOf, type NewestVersion, type StoredVersion } from './key-index.ts';
import type { KeyTotals } from './key-sections.ts';
import type { KeySpan } from './key-span.ts';
import { type KeyVersion, readVersion, writeVersion } from './key-version.ts';

/** The estimated bytes that a change takes in the history, without its key and values. */
const changeCost = 64;

/** The bytes that a block usually exceeds its size by at most: a change with two inline values. */
const overhangBytes = 1280;

/** Blocks share buffers of this size, bytes: four blocks of the usual size. */
const slabBytes = 4 * (16 * 1024 + overhangBytes);

/** Estimated heap bytes of one entry in the in-memory index of history blocks. */
const startCost = 80;

/** The approximate memory of a cached block of the history, or of the cached changes of one key
 * range, in bytes. Long keys add to this. */
export const decodedBytes = 256 * 1024;

/** The most decoded blocks of the history that are cached in memory. */
const cachedBlocks = 16;

/** `entryAt` decodes and caches a whole block only if the block is among the last so many that it
 * did not find in the cache. That is enough for a few readers that take turns. */
const rememberedMisses = 4;

/** A change of one key. */
export interface KeyChange {
  readonly now: KeyVersion;
  /** The version that the change replaced, which may be a deletion; null: this server knew none. */
  readonly previous: StoredVersion | null;
}

/** A deletion of many keys, recorded as a single history entry. The entry takes one position
 * (serial number of a change) for each deleted key, in the order of the keys. */
export interface LargeDeletion extends Readonly<KeyTotals> {
  /** The position, revision and sub-revision of the deletion of the first key. */
  readonly position: number;
  readonly modRevision: number;
  readonly subRevision: number;
  /** A key range that contains all deleted keys, with shortened bounds (`spanAround`). */
  readonly span: KeySpan;
  /** If not 0, only the keys of this lease within `span` were deleted. */
  readonly lease: LeaseId;
}

/** An entry of the history of keys: the change of one key, or the deletion of many. */
export type HistoryEntry = KeyChange | LargeDeletion;

/** Describes where a block of the history begins: the position (serial number) and revision of its
 * first change, and the estimated bytes of all earlier changes. */
interface BlockStart {
  readonly position: number;
  readonly revision: number;
  readonly cost: number;
}

/** A decoded block of the history. `costs` has, for each entry, the estimated bytes of all changes
 * up to and including that entry. */
interface Block {
  readonly entries: HistoryEntry[];
  readonly costs: number[];
}

/** The ordered list of the changes of keys, stored in blocks. */
export class KeyHistory {
  readonly #rows: Rows;
  readonly #blockBytes: number;
  /** Where each block begins, the oldest first. The last block is still being filled, and is never
   * removed. */
  readonly #starts = new Queue<BlockStart>();
  /** The entries of the newest block that readers have needed so far, and their encoded length.
   * Without readers, a change is never decoded. */
  #open: Block = { entries: [], costs: [] };
  #openBytes = 0;
  /** The encoded changes of the newest block of the history, which is still being filled. */
  readonly #writer = new ByteWriter(slabBytes, 256);
  readonly #startWriter = new ByteWriter(4096, 16);
  /** How many bytes of `#writer` have already been saved in the table `history`. */
  #writtenBytes = 0;
  readonly #decoded = new RecentlyUsed<number, Block>(cachedBlocks * decodedBytes);
  /** Where the blocks begin that `entryAt` has last missed in the cache, the oldest first. */
  readonly #missed: number[] = [];
  #end = 1;
  #cost = 0;

  /** @param blockBytes the size at which a block of changes is closed, and the next block begins */
  constructor(rows: Rows, blockBytes: number) {
    this.#rows = rows;
    this.#blockBytes = blockBytes;
  }

  /** The position (serial number) of the oldest change that is still stored. */
  get start(): number {
    return this.#starts.at(0)?.position ?? this.#end;
  }

  /** The position (serial number) that the next change will get. */
  get end(): number {
    return this.#end;
  }

  /** The estimated bytes of all changes that were ever added, including compacted changes. */
  get cost(): number {
    return this.#cost;
  }

  /** Estimated memory of the index of blocks, bytes. */
  get heapBytes(): number {
    return this.#starts.length * startCost;
  }

  /**
   * Adds the newest change. Its position must be `end`.
   * @returns `now` in its encoded form, as a view of the block that never changes. The index takes
   * these bytes as the key's row, so a version is encoded only once.
   */
  addChange(now: KeyVersion, previous: NewestVersion | null): Uint8Array {
    this.#makeRoom(now.modRevision);
    this.#end += 1;
    this.#cost += costOfChange(now, previous);
    return writeChange(this.#writer, now, previous);
  }

  /** Adds a deletion of many keys as the newest entry. Its position must be `end`. */
  addDeletion(deletion: LargeDeletion): void {
    this.#makeRoom(deletion.modRevision);
    this.#end += deletion.count;
    this.#cost += costOf(deletion);
    writeDeletion(this.#writer, deletion);
  }

  /** The entry that contains the change at `position`, which must be from `start` to below
   * `end`. */
  entryAt(position: number): HistoryEntry {
    const starts = this.#starts;
    const late = firstIndex(
      starts.length,
      (at) => (starts.at(at) as BlockStart).position > position,
    );
    const start = starts.at(Math.max(0, late - 1)) as BlockStart;
    const isOpen = late === starts.length;
    // A range of the past needs one entry for each key, each from another block if the keys were
    // written in no order. Decoding all these blocks would take ten times as long.
    if (!isOpen && this.#isNewMiss(start)) return entryIn(this.#rowOf(start), position);
    const { entries } = isOpen ? this.#openBlock(start) : this.#closedBlock(start);
    const at = firstIndex(entries.length, (i) => endOf(entries[i] as HistoryEntry) > position);
    return entries[at] as HistoryEntry;
  }

  /** The position of the first change at or after a revision; `end` when there is none. */
  positionOf(revision: number): number {
    const { entry } = this.#firstFromRevision(revision);
    return entry === null ? this.#end : originOf(entry).position;
  }

  /** The estimated bytes of all changes ever made before a revision. */
  costBefore(revision: number): number {
    return this.#firstFromRevision(revision).costBefore;
  }

  /** Returns the lowest revision up to which the history must be compacted so that the remaining
   * changes take at most `costMax` bytes. `cost` must be above `costMax`. */
  revisionToCompact(costMax: number): number {
    const least = this.#cost - costMax;
    const { entry } = this.#first(
      (start) => start.cost >= least,
      (_, cost) => cost >= least,
    );
    return originOf(entry as HistoryEntry).modRevision;
  }

  /** Removes the blocks that end at or before a position. */
  removeBefore(position: number): void {
    while ((this.#starts.at(1)?.position ?? Number.POSITIVE_INFINITY) <= position) {
      const first = numberKey((this.#starts.shift() as BlockStart).position);
      this.#rows.delete(table.history + first);
      this.#rows.delete(table.historyIndex + first);
    }
  }

  /** Stores the block that is still being filled, if it has grown since the last call. */
  flush(): void {
    const start = this.#starts.at(this.#starts.length - 1);
    if (start === undefined || this.#writtenBytes === this.#writer.length) return;
    this.#writtenBytes = this.#writer.length;
    this.#rows.put(table.history + numberKey(start.position), this.#writer.unfinished());
  }

  /** Loads the index of blocks and the last block from the store.
   * @throws StateRowError when the last block is missing. */
  load(): void {
    for (const [key, row] of rowsIn(this.#rows, withPrefix(table.historyIndex))) {
      const reader = new ByteReader(row);
      const position = numberInKey(key, 1);
      this.#starts.push({ position, revision: reader.varint(), cost: reader.varint() });
    }
    const last = this.#starts.at(this.#starts.length - 1);
    if (last === undefined) return;
    const row = this.#rows.get(table.history + numberKey(last.position));
    if (row === null) throw new StateRowError('a history without its end');
    this.#writer.raw(row);
    this.#writtenBytes = row.length;
    const { entries, costs } = this.#openBlock(last);
    this.#end = endOf(entries.at(-1) as HistoryEntry);
    this.#cost = costs.at(-1) as number;
  }

  /** If the newest block is full, stores it, and begins a block for a change of `revision`. */
  #makeRoom(revision: number): void {
    const isFirst = this.#starts.length === 0;
    if (!isFirst && this.#writer.length < this.#blockBytes) return;
    this.flush();
    this.#writer.finish();
    // A block that outgrows its buffer is copied, and the rows of its keys keep the first copy.
    if (!isFirst) this.#writer.ensure(this.#blockBytes + overhangBytes);
    this.#writtenBytes = 0;
    this.#open = { entries: [], costs: [] };
    this.#openBytes = 0;
    const start = { position: this.#end, revision, cost: this.#cost };
    this.#starts.push(start);
    const writer = this.#startWriter;
    writer.varint(start.revision);
    writer.varint(start.cost);
    this.#rows.put(table.historyIndex + numberKey(start.position), writer.finish());
  }

  #firstFromRevision(revision: number) {
    return this.#first(
      (start) => start.revision >= revision,
      (entry) => originOf(entry).modRevision >= revision,
    );
  }

  /**
   * Finds by binary search the first entry for which `isWanted` is true, and the estimated bytes of
   * all changes before that entry. `isWanted` must also be true for all later entries.
   * @param isLate whether the wanted entry is the first of the given block, or in an earlier block
   */
  #first(
    isLate: (start: BlockStart) => boolean,
    isWanted: (entry: HistoryEntry, cost: number) => boolean,
  ): { readonly entry: HistoryEntry | null; readonly costBefore: number } {
    const starts = this.#starts;
    const late = firstIndex(starts.length, (at) => isLate(starts.at(at) as BlockStart));
    for (let number = Math.max(0, late - 1); number < starts.length; number++) {
      const start = starts.at(number) as BlockStart;
      const { entries, costs } =
        number === starts.length - 1 ? this.#openBlock(start) : this.#closedBlock(start);
      const at = firstIndex(entries.length, (i) => {
        return isWanted(entries[i] as HistoryEntry, costs[i] as number);
      });
      const entry = entries[at];
      if (entry !== undefined)
        return { entry, costBefore: at > 0 ? (costs[at - 1] as number) : start.cost };
    }
    return { entry: null, costBefore: this.#cost };
  }

  /** Whether a block is not in the cache, and was not missed there a moment ago. */
  #isNewMiss({ position }: BlockStart): boolean {
    if (this.#decoded.get(position) !== undefined || this.#missed.includes(position)) return false;
    if (this.#missed.push(position) > rememberedMisses) this.#missed.shift();
    return true;
  }

  #openBlock(start: BlockStart): Block {
    if (this.#openBytes < this.#writer.length) {
      decodeInto(this.#open, this.#writer.unfinished(this.#openBytes), start);
      this.#openBytes = this.#writer.length;
    }
    return this.#open;
  }

  #closedBlock(start: BlockStart): Block {
    const known = this.#decoded.get(start.position);
    if (known !== undefined) return known;
    const row = this.#rowOf(start);
    const block: Block = { entries: [], costs: [] };
    decodeInto(block, row, start);
    return this.#decoded.add(start.position, block, Math.max(decodedBytes, row.length));
  }

  #rowOf({ position }: BlockStart): Uint8Array {
    const row = this.#rows.get(table.history + numberKey(position));
    if (row === null) throw new StateRowError(`the changes from ${position} on are missing`);
    return row;
  }
}

/** The position and revision of the first change in a history entry. */
export function originOf(entry: HistoryEntry): Pick<KeyVersion, 'position' | 'modRevision'> {
  return 'now' in entry ? entry.now : entry;
}

/** The position after the last change of an entry. */
export function endOf(entry: HistoryEntry): number {
  return originOf(entry).position + countOf(entry);
}

function countOf(entry: HistoryEntry): number {
  return 'now' in entry ? 1 : entry.count;
}

/** The estimated bytes that a history entry keeps in use: its key, the replaced value, and a copy
 * of the new value if that is short. */
function costOf(entry: HistoryEntry): number {
  if (!('now' in entry)) return entry.count * changeCost + entry.bytes;
  return costOfChange(entry.now, entry.previous);
}

function costOfChange({ key, inline }: KeyVersion, previous: StoredVersion | null): number {
  const replacedBytes = liveOf(previous)?.valueBytes ?? 0;
  return changeCost + key.length + (inline?.length ?? 0) + replacedBytes;
}

// ---- the format of a block: its entries, each after the number of its kind ----

const entryKind = { firstVersion: 0, laterVersion: 1, deletion: 2 } as const;

/** @returns the bytes of `now` */
function writeChange(
  writer: ByteWriter,
  now: KeyVersion,
  previous: NewestVersion | null,
): Uint8Array {
  writer.u8(previous === null ? entryKind.firstVersion : entryKind.laterVersion);
  writeKey(writer, now.key);
  const from = writer.length;
  writeVersion(writer, now);
  const row = writer.unfinished(from);
  if (previous !== null) {
    writer.raw(previous.row);
    writer.varint(previous.deletedAt);
  }
  return row;
}

const deletionNumbers = ['position', 'modRevision', 'subRevision', 'count', 'bytes'] as const;

function writeDeletion(writer: ByteWriter, deletion: LargeDeletion): void {
  const { from, end } = deletion.span;
  writer.u8(entryKind.deletion);
  writeKey(writer, from);
  writeKey(writer, end ?? '');
  writer.i64(deletion.lease);
  for (const name of deletionNumbers) writer.varint(deletion[name]);
}

/** Adds encoded entries to the end of a block that begins at `start`. */
function decodeInto(block: Block, bytes: Uint8Array, start: BlockStart): void {
  let cost = block.costs.at(-1) ?? start.cost;
  for (const reader = new ByteReader(bytes); reader.remaining > 0;) {
    const entry = readEntry(reader);
    cost += costOf(entry);
    block.entries.push(entry);
    block.costs.push(cost);
  }
}

/** Decodes only the entry of a block that contains the change at `position`. */
function entryIn(row: Uint8Array, position: number): HistoryEntry {
  for (const reader = new ByteReader(row); ;) {
    const at = row.length - reader.remaining;
    if (endOf(readEntry(reader, skipKey)) > position) {
      return readEntry(new ByteReader(row.subarray(at)));
    }
  }
}

function readEntry(reader: ByteReader, keyOf = readKey): HistoryEntry {
  const kind = reader.u8();
  const key = keyOf(reader);
  if (kind === entryKind.deletion) {
    const span = { from: key, end: readKey(reader) || null };
    const lease = reader.i64();
    const numbers = Object.fromEntries(deletionNumbers.map((name) => [name, reader.varint()]));
    return { ...(numbers as Record<(typeof deletionNumbers)[number], number>), span, lease };
  }
  const now = readVersion(reader, key);
  if (kind === entryKind.firstVersion) return { now, previous: null };
  return { now, previous: { version: readVersion(reader, key), deletedAt: reader.varint() } };
}

function writeKey(writer: ByteWriter, key: ByteText): void {
  writer.varint(key.length);
  writer.latin1(key);
}

/** Passes a key without making a string, which is the costliest part of an entry. */
function skipKey(reader: ByteReader): ByteText {
  reader.raw(reader.varint());
  return '';
}

function readKey(reader: ByteReader): ByteText {
  return byteText(reader.raw(reader.varint()));
}
