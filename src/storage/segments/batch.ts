/**
 * The record of the log: one batch, which is valid as a whole or not at all. A header of 64 bytes
 * is followed by sections (truncate, hard state, base, clean stop), then by entries in their wire
 * format. The header has its own CRC, so a damaged length is detected. Both CRCs are seeded with
 * the segment id, and the header contains its own offset, so a batch from another file or place is
 * invalid. `durableEnd` is the end of the log on disk when this batch was written. It shows whether
 * a bad batch before it is damage or a torn tail. Source: docs/storage.md.
 *
 * Header, little-endian: magic u32 · payloadBytes u32 · segmentId u64 · sequence u64 · offset u32 ·
 * durableEnd u32 · firstIndex u64 · lastIndex u64 · lastTerm u64 · payload CRC u32 · header CRC
 * u32.
 */

import { frameBytesMax } from '../../base/limits.js';
import { ByteReader } from '../../encoding/byte-reader.js';
import { WireError } from '../../encoding/wire-error.js';
import type { Entry, HardState, Index, LogBase } from '../../raft/types.js';
import { logBaseFromJson } from '../../wire/log/configuration-codec.js';
import type { Checksum } from '../disk/disk.js';
import { sectorBytes } from './segment-header.js';

/** Bytes of a batch's header. */
export const batchHeaderBytes = 64;

/**
 * Kinds of section. Zero is not a kind, so unwritten space is no section. `entries` is the last.
 */
export const section = { truncate: 1, hardState: 2, base: 3, cleanStop: 4, entries: 5 } as const;

/** Longest base record, bytes of JSON. */
export const baseBytesMax = 4 * 1024 * 1024;

const magic = 0x54_42_52_51;
const headerCrcAt = 60;
const two32 = 0x1_0000_0000;
const highMax = 0x1f_ffff;

/** The content of a batch's header. Offsets are bytes within the segment. */
export interface BatchHeader {
  readonly payloadBytes: number;
  readonly segmentId: number;
  /** Number of the batch. Consecutive across all segments of the log. */
  readonly sequence: number;
  readonly offset: number;
  readonly durableEnd: number;
  /** First and last entry, and the term of the last; 0 when there are no entries. */
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
  readonly payloadCrc: number;
}

/** The sections of a batch, in the order in which they apply. */
export interface BatchSections {
  readonly truncateFrom: number | null;
  readonly hardState: HardState | null;
  readonly base: LogBase | null;
  readonly cleanStop: boolean;
  /** Offset of the entries in the given array; the end of the batch when there are none. */
  readonly entriesStart: number;
}

/** Seed of all CRCs in a segment. */
export function segmentSeed(segmentId: number): number {
  return (segmentId ^ 0x5157_414c) >>> 0;
}

/** Writes a header at `at`. */
export function writeBatchHeader(
  bytes: Uint8Array,
  at: number,
  header: BatchHeader,
  checksum: Checksum,
): void {
  const view = new DataView(bytes.buffer, bytes.byteOffset + at, batchHeaderBytes);
  view.setUint32(0, magic, true);
  view.setUint32(4, header.payloadBytes, true);
  setCounter(view, 8, header.segmentId);
  setCounter(view, 16, header.sequence);
  view.setUint32(24, header.offset, true);
  view.setUint32(28, header.durableEnd, true);
  setCounter(view, 32, header.firstIndex);
  setCounter(view, 40, header.lastIndex);
  setCounter(view, 48, header.lastTerm);
  view.setUint32(56, header.payloadCrc, true);
  const crc = checksum(bytes.subarray(at, at + headerCrcAt), segmentSeed(header.segmentId));
  view.setUint32(headerCrcAt, crc, true);
}

/**
 * Reads the header at `at`; null when there is no valid one for this segment. The caller must check
 * `offset`, because only it knows where in the file `bytes` were read.
 */
export function readBatchHeader(
  bytes: Uint8Array,
  at: number,
  segmentId: number,
  checksum: Checksum,
): BatchHeader | null {
  if (at + batchHeaderBytes > bytes.length) return null;
  const view = new DataView(bytes.buffer, bytes.byteOffset + at, batchHeaderBytes);
  if (view.getUint32(0, true) !== magic) return null;
  const crc = checksum(bytes.subarray(at, at + headerCrcAt), segmentSeed(segmentId));
  if (view.getUint32(headerCrcAt, true) !== crc) return null;
  const header: BatchHeader = {
    payloadBytes: view.getUint32(4, true),
    segmentId: getCounter(view, 8),
    sequence: getCounter(view, 16),
    offset: view.getUint32(24, true),
    durableEnd: view.getUint32(28, true),
    firstIndex: getCounter(view, 32),
    lastIndex: getCounter(view, 40),
    lastTerm: getCounter(view, 48),
    payloadCrc: view.getUint32(56, true),
  };
  return header.segmentId === segmentId && header.payloadBytes <= frameBytesMax ? header : null;
}

/** Whether the payload after the header at `at` is complete and its CRC correct. */
export function isPayloadWhole(
  bytes: Uint8Array,
  at: number,
  header: BatchHeader,
  checksum: Checksum,
): boolean {
  const start = at + batchHeaderBytes;
  const end = start + header.payloadBytes;
  if (end > bytes.length) return false;
  return checksum(bytes.subarray(start, end), segmentSeed(header.segmentId)) === header.payloadCrc;
}

/**
 * Decodes the sections of the payload in bytes start … end−1.
 * @throws WireError when they are not what this version writes.
 */
export function decodeSections(bytes: Uint8Array, start: number, end: number): BatchSections {
  const reader = new ByteReader(bytes, start, end);
  let truncateFrom: number | null = null;
  let hardState: HardState | null = null;
  let base: LogBase | null = null;
  let cleanStop = false;
  while (reader.remaining > 0) {
    const kind = reader.u8();
    if (kind === section.entries) break;
    if (kind === section.truncate) truncateFrom = reader.u64();
    else if (kind === section.hardState) hardState = { term: reader.u64(), vote: reader.u64() };
    else if (kind === section.base) base = logBaseFromJson(reader.utf8(baseBytesMax, 'base'));
    else if (kind === section.cleanStop) cleanStop = true;
    // An unknown section is never skipped: it may change the meaning of what follows.
    else throw new WireError(`a section of unknown kind ${kind}`);
  }
  return { truncateFrom, hardState, base, cleanStop, entriesStart: reader.position };
}

/** Rounds a count of bytes up to whole sectors. */
export function toSectors(bytes: number): number {
  return Math.ceil(bytes / sectorBytes) * sectorBytes;
}

function setCounter(view: DataView, at: number, value: number): void {
  view.setUint32(at, value % two32, true);
  view.setUint32(at + 4, Math.floor(value / two32), true);
}

/** Reads a counter. One above 2⁵³−1 becomes NaN, which equals nothing, so later checks fail. */
function getCounter(view: DataView, at: number): number {
  const high = view.getUint32(at + 4, true);
  return high > highMax ? Number.NaN : high * two32 + view.getUint32(at, true);
}

/** A batch is closed at this many bytes of entries. Reading one entry reads its whole batch. */
const batchBytesTarget = 64 * 1024;

/** Runs of entries shorter than this are copied, bytes: a separate part would cost more. */
const copyBytesMax = 4096;

const scratchBytes = 128 * 1024;

/** Size of the first scratch buffer, bytes. Enough for a log that writes little. */
const firstScratchBytes = 16 * 1024;

/** Maximum size of a batch without its entries, bytes: header, sections, padding. */
export const batchOverheadBytes = batchHeaderBytes + 9 + 17 + 1 + 1 + 511;

/** Where a write is placed. */
export interface WritePosition {
  readonly segmentId: number;
  /** Bytes from the start of the segment. */
  readonly offset: number;
  /** End of the part of this segment that is on disk, bytes. */
  readonly durableEnd: number;
  /** Number of the write's first batch. */
  readonly sequence: number;
  /** The segment's header sector, written first; null unless this write starts the segment. */
  readonly header: Uint8Array | null;
}

/** One batch of a finished write, as the index of the log needs it. */
export interface WrittenBatch {
  readonly truncateFrom: Index | null;
  /** 0 when the batch has no entries. */
  readonly firstIndex: Index;
  readonly lastIndex: Index;
  readonly offset: number;
  readonly length: number;
}

/**
 * Combines pending changes into one write: consecutive batches, each starting at a sector boundary,
 * as parts of a single gathered write. Runs of entries that are contiguous in memory are not
 * copied. Headers, short runs and padding go into a scratch buffer that every write reuses, so only
 * one write may be in flight. Entries must be encoded already, and are not inspected.
 */
export class WriteBuilder {
  readonly #checksum: Checksum;
  parts: Uint8Array[] = [];
  written: WrittenBatch[] = [];
  /** Length of the write so far, bytes, and the number of the next batch. */
  bytes = 0;
  sequence = 0;
  /** The last hard state in this write; null: none. */
  hardState: HardState | null = null;

  #place: WritePosition = { segmentId: 0, offset: 0, durableEnd: 0, sequence: 0, header: null };
  #scratch = new Uint8Array(firstScratchBytes);
  #scratchView = new DataView(this.#scratch.buffer);
  /** Scratch bytes #pieceStart … #at−1 are not in `parts` yet. */
  #pieceStart = 0;
  #at = 0;

  // The open batch.
  #isOpen = false;
  #truncateFrom: Index | null = null;
  #batchHardState: HardState | null = null;
  #cleanStop = false;
  #entries: Entry[] = [];
  #entriesBytes = 0;

  constructor(checksum: Checksum) {
    this.#checksum = checksum;
  }

  /** Starts a new write. The previous one must have ended. */
  begin(place: WritePosition): void {
    this.#place = place;
    this.parts = [];
    this.written = [];
    this.hardState = null;
    this.bytes = 0;
    this.sequence = place.sequence;
    this.#pieceStart = 0;
    this.#at = 0;
    if (place.header !== null) {
      this.parts.push(place.header);
      this.bytes = place.header.length;
    }
  }

  /** Maximum length of the write if the open batch were closed now, bytes. */
  get bytesMax(): number {
    return this.bytes + (this.#isOpen ? batchOverheadBytes + this.#entriesBytes : 0);
  }

  truncate(from: Index): void {
    if (this.#entries.length > 0 || this.#truncateFrom !== null) this.#close();
    this.#isOpen = true;
    this.#truncateFrom = from;
  }

  setHardState(hardState: HardState): void {
    this.#isOpen = true;
    this.#batchHardState = hardState;
    this.hardState = hardState;
  }

  /** Adds an entry after the last one. It must be encoded. */
  addEntry(entry: Entry): void {
    const count = (entry.encoded as Uint8Array).length;
    if (this.#entriesBytes + count > batchBytesTarget && this.#entries.length > 0) this.#close();
    this.#isOpen = true;
    this.#entries.push(entry);
    this.#entriesBytes += count;
  }

  /** Adds an empty batch, or the mark of a clean stop. */
  addMark(cleanStop: boolean): void {
    this.#isOpen = true;
    this.#cleanStop = cleanStop;
  }

  /** Ends the write. `parts`, `written` and `bytes` are then complete. */
  finish(): void {
    if (this.#isOpen) this.#close();
    this.#flushPiece();
  }

  #close(): void {
    this.#space(batchOverheadBytes);
    const headerScratch = this.#scratch;
    const headerAt = this.#at;
    const offset = this.#place.offset + this.bytes;
    this.#at += batchHeaderBytes;
    const sectionsAt = this.#at;
    this.#putSections();
    const sectionBytes = this.#at - sectionsAt;
    const seed = segmentSeed(this.#place.segmentId);
    let crc = this.#checksum(this.#scratch.subarray(sectionsAt, this.#at), seed);
    if (this.#entries.length > 0) crc = this.#putEntries(crc);
    const payloadBytes = sectionBytes + this.#entriesBytes;
    const first = this.#entries[0];
    const last = this.#entries[this.#entries.length - 1];
    const header = {
      payloadBytes,
      segmentId: this.#place.segmentId,
      sequence: this.sequence++,
      offset,
      durableEnd: this.#place.durableEnd,
      firstIndex: first?.index ?? 0,
      lastIndex: last?.index ?? 0,
      lastTerm: last?.term ?? 0,
      payloadCrc: crc,
    };
    writeBatchHeader(headerScratch, headerAt, header, this.#checksum);
    const length = batchHeaderBytes + payloadBytes;
    const padded = toSectors(length);
    this.#space(padded - length);
    this.#scratch.fill(0, this.#at, this.#at + padded - length);
    this.#at += padded - length;
    this.bytes += padded;
    const { firstIndex, lastIndex } = header;
    this.written.push({ truncateFrom: this.#truncateFrom, firstIndex, lastIndex, offset, length });
    this.#reset();
  }

  #reset(): void {
    this.#isOpen = false;
    this.#truncateFrom = null;
    this.#batchHardState = null;
    this.#cleanStop = false;
    this.#entries = [];
    this.#entriesBytes = 0;
  }

  #putSections(): void {
    const bytes = this.#scratch;
    if (this.#truncateFrom !== null) {
      bytes[this.#at++] = section.truncate;
      this.#putCounter(this.#truncateFrom);
    }
    if (this.#batchHardState !== null) {
      bytes[this.#at++] = section.hardState;
      this.#putCounter(this.#batchHardState.term);
      this.#putCounter(this.#batchHardState.vote);
    }
    if (this.#cleanStop) bytes[this.#at++] = section.cleanStop;
    if (this.#entries.length > 0) bytes[this.#at++] = section.entries;
  }

  /** Adds the entries, run by run. @returns the CRC of `seed` and the entries. */
  #putEntries(seed: number): number {
    const entries = this.#entries;
    let crc = seed;
    let i = 0;
    while (i < entries.length) {
      const first = (entries[i] as Entry).encoded as Uint8Array;
      const memory = first.buffer;
      let end = first.byteOffset + first.length;
      i++;
      for (; i < entries.length; i++) {
        const next = (entries[i] as Entry).encoded as Uint8Array;
        if (next.byteOffset !== end || next.buffer !== memory) break;
        end += next.length;
      }
      const run = new Uint8Array(memory, first.byteOffset, end - first.byteOffset);
      crc = this.#checksum(run, crc);
      this.#putRun(run);
    }
    return crc;
  }

  #putRun(run: Uint8Array): void {
    if (run.length < copyBytesMax) {
      this.#space(run.length);
      this.#scratch.set(run, this.#at);
      this.#at += run.length;
    } else {
      this.#flushPiece();
      this.parts.push(run);
    }
  }

  /** Ensures `count` bytes of free scratch space. A replaced buffer stays in use by `parts`. */
  #space(count: number): void {
    if (this.#at + count <= this.#scratch.length) return;
    this.#flushPiece();
    this.#scratch = new Uint8Array(scratchBytes);
    this.#scratchView = new DataView(this.#scratch.buffer);
    this.#pieceStart = 0;
    this.#at = 0;
  }

  #flushPiece(): void {
    if (this.#at > this.#pieceStart) {
      this.parts.push(this.#scratch.subarray(this.#pieceStart, this.#at));
    }
    this.#pieceStart = this.#at;
  }

  #putCounter(value: number): void {
    this.#scratchView.setUint32(this.#at, value % 0x1_0000_0000, true);
    this.#scratchView.setUint32(this.#at + 4, Math.floor(value / 0x1_0000_0000), true);
    this.#at += 8;
  }
}
