/**
 * The record of the log: one batch, which is valid as a whole or not at all. A header of 64 bytes
 * is followed by sections (truncate, hard state, base, clean stop), then by entries in their wire
 * format. The header has its own CRC, so a damaged length is detected. Both CRCs are seeded with
 * the segment id, and the header contains its own offset, so a batch from another file or place is
 * invalid. `durableEnd` is the end of the log on disk when this batch was written. It shows whether
 * a bad batch before it is damage or a torn tail. Source: docs/design/storage.md.
 *
 * Header, little-endian: magic u32 · payloadBytes u32 · segmentId u64 · sequence u64 · offset u32 ·
 * durableEnd u32 · firstIndex u64 · lastIndex u64 · lastTerm u64 · payload CRC u32 · header CRC
 * u32.
 */

import { ByteReader } from '../../base/encoding/byte-reader.js';
import { ByteWriter } from '../../base/encoding/byte-writer.js';
import { encode, type Format, record, u32, u64, type ValueOf } from '../../base/encoding/format.js';
import { WireError } from '../../base/encoding/wire-error.js';
import { frameBytesMax } from '../../base/limits.js';
import type { Entry, HardState, Index, LogBase } from '../../raft/types.js';
import { decodeEntries } from '../codecs/entry-codec.js';
import { baseFormat } from '../codecs/snapshot-codec.js';
import type { Checksum } from '../disk/disk.js';
import { encodeSegmentHeader, type LogOwner, sectorBytes } from './segment-header.js';

/** Bytes of a batch's header. */
export const batchHeaderBytes = 64;

/**
 * Kinds of section. Zero is not a kind, so unwritten space is no section. `entries` is the last.
 */
const section = { truncate: 1, hardState: 2, base: 3, cleanStop: 4, entries: 5 } as const;

const magic = 0x54_42_52_51;
const headerCrcAt = 60;

/** The header between its magic and its CRC. Offsets are bytes within the segment. */
const headerFields = record({
  payloadBytes: u32,
  segmentId: u64,
  /** Number of the batch. Consecutive across all segments of the log. */
  sequence: u64,
  offset: u32,
  durableEnd: u32,
  /** First and last entry, and the term of the last; 0 when there are no entries. */
  firstIndex: u64,
  lastIndex: u64,
  lastTerm: u64,
  payloadCrc: u32,
});

/** The content of a batch's header. */
export type BatchHeader = ValueOf<typeof headerFields>;

const hardStateFields = record<HardState>({ term: u64, vote: u64 });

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
  bytes.set(encode(headerFields, header), at + 4);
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
  try {
    const header = headerFields.read(new ByteReader(bytes, at + 4));
    return header.segmentId === segmentId && header.payloadBytes <= frameBytesMax ? header : null;
  } catch (error) {
    if (error instanceof WireError) return null;
    throw error;
  }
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
    else if (kind === section.hardState) hardState = hardStateFields.read(reader);
    else if (kind === section.base) base = baseFormat.read(reader);
    else if (kind === section.cleanStop) cleanStop = true;
    // An unknown section is never skipped: it may change the meaning of what follows.
    else throw new WireError(`a section of unknown kind ${kind}`);
  }
  return { truncateFrom, hardState, base, cleanStop, entriesStart: reader.position };
}

/** Decodes the entries of a verified batch, which are views of it. @throws WireError */
export function entriesOfBatch(batch: Uint8Array): readonly Entry[] {
  return decodeEntries(batch, decodeSections(batch, batchHeaderBytes, batch.length).entriesStart);
}

/** Rounds a count of bytes up to whole sectors. */
export function toSectors(bytes: number): number {
  return Math.ceil(bytes / sectorBytes) * sectorBytes;
}

/** A batch is closed at this many bytes of entries. Reading one entry reads its whole batch. */
const batchBytesTarget = 64 * 1024;

/** Small batches share buffers of this size, bytes. The first one is for a log that writes
 * little. */
const slabBytes = 128 * 1024;
const firstSlabBytes = 16 * 1024;

const zeros = new Uint8Array(sectorBytes);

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
  /** For the segment's header, which a write at offset 0 begins with: see `SegmentHeader`. */
  readonly previousEnd: number;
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

/** What the next batch of a write will contain. */
interface OpenBatch {
  base?: LogBase;
  truncateFrom?: Index;
  hardState?: HardState;
  cleanStop?: boolean;
  readonly entries: Entry[];
  entriesBytes: number;
}

/**
 * Combines pending changes into one write: consecutive batches, each starting at a sector boundary,
 * as parts of a single gathered write. Entries must be encoded already, and are not inspected.
 */
export class WriteBuilder {
  readonly #owner: LogOwner;
  readonly #checksum: Checksum;
  parts: Uint8Array[] = [];
  written: WrittenBatch[] = [];
  /** Length of the write so far, bytes, and the number of the next batch. */
  bytes = 0;
  sequence = 0;
  /** The last hard state in this write; null: none. */
  hardState: HardState | null = null;

  #position: WritePosition = {
    segmentId: 0,
    offset: 0,
    durableEnd: 0,
    sequence: 0,
    previousEnd: 0,
  };
  readonly #writer = new ByteWriter(slabBytes, firstSlabBytes);
  #open: OpenBatch | null = null;

  constructor(owner: LogOwner, checksum: Checksum) {
    this.#owner = owner;
    this.#checksum = checksum;
  }

  /** Starts a new write. The previous one must have ended. */
  begin(position: WritePosition): void {
    this.#position = position;
    this.parts = [];
    this.written = [];
    this.hardState = null;
    this.bytes = 0;
    this.sequence = position.sequence;
    if (position.offset > 0) return;
    const header = { ...this.#owner, ...position, firstSequence: position.sequence };
    this.parts.push(encodeSegmentHeader(header, this.#checksum));
    this.bytes = sectorBytes;
  }

  /** Maximum length of the write if the open batch were closed now, bytes. */
  get bytesMax(): number {
    return this.bytes + (this.#open === null ? 0 : batchOverheadBytes + this.#open.entriesBytes);
  }

  /** Only for the first batch of a new log. */
  setBase(base: LogBase): void {
    this.#batch().base = base;
  }

  truncate(from: Index): void {
    const { entries, truncateFrom } = this.#batch();
    if (entries.length > 0 || truncateFrom !== undefined) this.finish();
    this.#batch().truncateFrom = from;
  }

  setHardState(hardState: HardState): void {
    this.#batch().hardState = hardState;
    this.hardState = hardState;
  }

  /** Adds an entry after the last one. It must be encoded. */
  addEntry(entry: Entry): void {
    const count = (entry.encoded as Uint8Array).length;
    const { entries, entriesBytes } = this.#batch();
    if (entriesBytes + count > batchBytesTarget && entries.length > 0) this.finish();
    const batch = this.#batch();
    batch.entries.push(entry);
    batch.entriesBytes += count;
  }

  /** Adds an empty batch, or the mark of a clean stop. */
  addMark(cleanStop: boolean): void {
    this.#batch().cleanStop = cleanStop;
  }

  /** Closes the open batch. `parts`, `written` and `bytes` are then complete. */
  finish(): void {
    const batch = this.#open;
    if (batch === null) return;
    this.#open = null;
    const writer = this.#writer;
    writer.ensure(batchOverheadBytes + batch.entriesBytes);
    // The header has the checksum of the rest, so it is filled in last.
    writer.raw(zeros.subarray(0, batchHeaderBytes));
    writePayload(writer, batch);
    const { length } = writer;
    writer.raw(zeros.subarray(0, toSectors(length) - length));
    const bytes = writer.finish();
    const { segmentId, durableEnd } = this.#position;
    const { truncateFrom = null, entries } = batch;
    const offset = this.#position.offset + this.bytes;
    const [firstIndex, lastIndex] = [entries[0]?.index ?? 0, entries.at(-1)?.index ?? 0];
    const header = {
      payloadBytes: length - batchHeaderBytes,
      segmentId,
      sequence: this.sequence++,
      offset,
      durableEnd,
      firstIndex,
      lastIndex,
      lastTerm: entries.at(-1)?.term ?? 0,
      payloadCrc: this.#checksum(bytes.subarray(batchHeaderBytes, length), segmentSeed(segmentId)),
    };
    writeBatchHeader(bytes, 0, header, this.#checksum);
    this.parts.push(bytes);
    this.bytes += bytes.length;
    this.written.push({ truncateFrom, firstIndex, lastIndex, offset, length });
  }

  #batch(): OpenBatch {
    this.#open ??= { entries: [], entriesBytes: 0 };
    return this.#open;
  }
}

function writePayload(writer: ByteWriter, batch: OpenBatch): void {
  const optional = <T>(kind: number, format: Format<T>, value: T | undefined): void => {
    if (value === undefined) return;
    writer.u8(kind);
    format.write(writer, value);
  };
  optional(section.base, baseFormat, batch.base);
  optional(section.truncate, u64, batch.truncateFrom);
  optional(section.hardState, hardStateFields, batch.hardState);
  if (batch.cleanStop) writer.u8(section.cleanStop);
  if (batch.entries.length > 0) writer.u8(section.entries);
  for (const { encoded } of batch.entries) writer.raw(encoded as Uint8Array);
}
