/**
 * The content of a disk, over crashes. For each file it has the bytes that reads return, the bytes
 * that are really on disk if they differ, and the ranges written since the last sync. Names are
 * handled the same way. A killed process leaves the page cache unchanged. A power cut decides for
 * each unsynced sector whether it survives. Of the changes of names a prefix survives (`ordered`,
 * as with a journal), or any subset (`weak`).
 */

import type { Rng } from '../../../src/core/base/rng.ts';

const sector = 512;

/** Unit in which the system writes to the disk, bytes. */
const page = 4096;

/** Which changes of names survive a power cut. */
export type NameModel = 'ordered' | 'weak';

/** What a power cut makes of an unsynced sector, size or name. */
export type Fate = 'old' | 'new' | 'zero';

/** The fates that a world draws from. Old seeds depend on their order. */
const sizeFates: readonly Fate[] = ['new', 'old'];
const sectorFates: readonly Fate[] = ['new', 'new', 'zero', 'old', 'old'];

interface Range {
  readonly position: number;
  readonly count: number;
}

/** The content of one file. Names refer to it. */
export class Content {
  /** The bytes that reads return, in the first `size` bytes. */
  bytes = new Uint8Array(0);
  size = 0;
  /** The bytes on disk; null: the same. */
  #durable: Uint8Array | null = null;
  /** Bytes before this were on disk before the last synchronous write began. */
  provenEnd = 0;
  #dirty: Range[] = [];
  /** Whether the file was truncated or extended with zeros since the last sync. */
  #isResized = false;

  /** A file that is entirely on disk. It takes `bytes` without a copy. */
  static of(bytes: Uint8Array<ArrayBuffer>): Content {
    return Object.assign(new Content(), { bytes, size: bytes.length });
  }

  /** Writes to the page cache. */
  write(parts: readonly Uint8Array[], position: number, countMax: number): void {
    this.#keepDurable();
    let at = position;
    const end = position + countMax;
    for (const part of parts) {
      if (at >= end) break;
      const taken = at + part.length <= end ? part : part.subarray(0, end - at);
      this.#grow(at + taken.length);
      this.bytes.set(taken, at);
      at += taken.length;
    }
    if (at > position) this.#dirty.push({ position, count: at - position });
  }

  /** Writes synchronously (O_DSYNC). Only the pages of this write are then on disk. */
  writeThrough(parts: readonly Uint8Array[], position: number, count: number): void {
    this.provenEnd = position;
    if (this.#durable !== null) {
      this.write(parts, position, count);
      this.#syncPages(position, position + count);
      return;
    }
    let at = position;
    this.#grow(position + count);
    for (const part of parts) {
      this.bytes.set(part, at);
      at += part.length;
    }
  }

  truncate(size: number): void {
    this.#keepDurable();
    this.#isResized = true;
    if (size < this.size) this.bytes.fill(0, size, this.size);
    else this.#grow(size);
    this.size = size;
  }

  /** Syncs everything written. Data that a failed sync dropped stays lost. */
  sync(): void {
    const durable = this.#durable;
    if (durable === null) return;
    this.#isResized = false;
    if (!this.#lies) {
      this.#durable = null;
      this.#dirty = [];
      return;
    }
    const next = new Uint8Array(this.size);
    next.set(durable.subarray(0, Math.min(durable.length, this.size)));
    for (const { position, count } of this.#dirty) {
      // The file may have been truncated since the write.
      if (position >= this.size) continue;
      next.set(this.bytes.subarray(position, Math.min(position + count, this.size)), position);
    }
    this.#durable = next;
    this.#dirty = [];
  }

  #syncPages(position: number, behind: number): void {
    const before = this.#durable as Uint8Array;
    const from = Math.floor(position / page) * page;
    const end = Math.min(this.size, Math.ceil(behind / page) * page);
    const now = new Uint8Array(Math.max(before.length, end));
    now.set(before);
    const left: Range[] = [];
    for (const dirty of this.#dirty) {
      const last = dirty.position + dirty.count;
      const first = Math.max(dirty.position, from);
      const until = Math.min(last, end);
      if (first < until) now.set(this.bytes.subarray(first, until), first);
      if (dirty.position < from) {
        left.push({ position: dirty.position, count: Math.min(last, from) - dirty.position });
      }
      const next = Math.max(dirty.position, end);
      if (next < last) left.push({ position: next, count: last - next });
    }
    this.#dirty = left;
    const isSame = left.length === 0 && !this.#isResized && !this.#lies && now.length === this.size;
    this.#durable = isSame ? null : now;
  }

  /** Simulates a failed sync: the pages are marked clean and never reach the disk (trap 41). */
  loseDirty(): void {
    if (this.#durable === null) return;
    this.#lies = true;
    this.#dirty = [];
  }
  #lies = false;

  /** Cuts the power. Each unsynced sector becomes old, new or zero. */
  powerCut(rng: Rng): void {
    if (this.#durable === null) return;
    const { bytes, size } = this.afterPowerCut((what) => {
      const fates = what === 'size' ? sizeFates : sectorFates;
      return fates[rng.below(fates.length)] as Fate;
    });
    this.bytes = bytes;
    this.size = size;
    this.#durable = null;
    this.#dirty = [];
    this.#lies = false;
    this.#isResized = false;
  }

  /** A copy as a power cut would leave it. `fateOf` is asked for `size` and each `sector N`. */
  afterPowerCut(fateOf: (what: string) => Fate): Content {
    const old = this.#durable;
    if (old === null) return Content.of(this.bytes.slice(0, this.size));
    const size = fateOf('size') === 'old' ? old.length : this.size;
    const after = new Uint8Array(size);
    after.set(old.subarray(0, Math.min(size, old.length)));
    const touched = new Set<number>();
    for (const { position, count } of this.#dirty) {
      const last = Math.floor((position + count - 1) / sector);
      for (let s = Math.floor(position / sector); s <= last; s++) touched.add(s);
    }
    for (const s of [...touched].sort((a, b) => a - b)) {
      const from = s * sector;
      const end = Math.min(size, from + sector);
      if (from >= end) continue;
      const fate = fateOf(`sector ${s}`);
      if (fate === 'new') after.set(this.bytes.subarray(from, end), from);
      else if (fate === 'zero') after.fill(0, from, end);
    }
    return Content.of(after);
  }

  /** Flips one bit, for reads and on disk. */
  flip(position: number, bit: number): void {
    if (position >= this.size) return;
    this.bytes[position] = (this.bytes[position] as number) ^ (1 << bit);
    const durable = this.#durable;
    if (durable !== null && position < durable.length) {
      durable[position] = (durable[position] as number) ^ (1 << bit);
    }
  }

  #keepDurable(): void {
    this.#durable ??= this.bytes.slice(0, this.size);
  }

  #grow(end: number): void {
    if (end > this.bytes.length) {
      const bytes = new Uint8Array(Math.max(end, this.bytes.length * 2, 8 * sector));
      bytes.set(this.bytes.subarray(0, this.size));
      this.bytes = bytes;
    }
    if (end > this.size) this.size = end;
  }
}

interface NameChange {
  readonly path: string;
  readonly content: Content | null;
}

/** The disk of one machine. */
export class DiskContents {
  /** How many writes to its files have begun. */
  writes = 0;
  readonly #names = new Map<string, Content>();
  #durableNames = new Map<string, Content>();
  /** Changes of names since the last sync of a directory, in order. */
  #journal: NameChange[] = [];

  get(path: string): Content | undefined {
    return this.#names.get(path);
  }

  /** The names in a directory, sorted. */
  list(directory: string): readonly string[] {
    const prefix = `${directory}/`;
    const names: string[] = [];
    for (const path of this.#names.keys()) {
      const name = path.slice(prefix.length);
      if (path.startsWith(prefix) && !name.includes('/')) names.push(name);
    }
    return names.sort();
  }

  set(path: string, content: Content): void {
    this.#names.set(path, content);
    this.#journal.push({ path, content });
  }

  delete(path: string): boolean {
    if (!this.#names.delete(path)) return false;
    this.#journal.push({ path, content: null });
    return true;
  }

  syncDirectory(directory: string, model: NameModel): void {
    const left: NameChange[] = [];
    for (const change of this.#journal) {
      const isIn = change.path.slice(0, change.path.lastIndexOf('/')) === directory;
      if (model === 'ordered' || isIn) setName(this.#durableNames, change);
      else left.push(change);
    }
    this.#journal = left;
  }

  /** Cuts the power. */
  powerCut(rng: Rng, model: NameModel): void {
    const survivors = model === 'ordered' ? rng.below(this.#journal.length + 1) : 0;
    for (const [i, change] of this.#journal.entries()) {
      const survives = model === 'ordered' ? i < survivors : rng.below(2) === 0;
      if (survives) setName(this.#durableNames, change);
    }
    this.#journal = [];
    this.#names.clear();
    for (const [path, content] of this.#durableNames) this.#names.set(path, content);
    for (const content of new Set(this.#names.values())) content.powerCut(rng);
  }

  /** Replaces the disk by an empty one. */
  wipe(): void {
    this.#names.clear();
    this.#durableNames = new Map();
    this.#journal = [];
  }
}

function setName(names: Map<string, Content>, { path, content }: NameChange): void {
  if (content === null) names.delete(path);
  else names.set(path, content);
}
