/**
 * The record of the log: one batch, which is valid as a whole or not at all. (In src/core/storage,
 * "batch" always means this record.) A header of 64 bytes is followed by sections (truncate, hard
 * state, base, clean stop), then by entries in their wire format. The header has its own CRC, so a
 * damaged length is detected. Both CRCs are seeded with the segment id, and the header contains its
 * own offset, so a batch from another file or place is invalid. `durableEnd` is the end of the log
 * on disk when this batch was written. That offset shows whether an earlier bad batch is damage or
 * a torn tail. Source: docs/design/storage.md.
 *
 * Header, little-endian: magic u32 · payloadBytes u32 · segmentId u64 · sequence u64 · offset u32 ·
 * durableEnd u32 · firstIndex u64 · lastIndex u64 · lastTerm u64 · payload CRC u32 · header CRC
 * u32.
 */

import { copiedLengthOf, PartsWriter, partsOf } from '../../base/encoding/byte-parts.ts';
import { ByteReader } from '../../base/encoding/byte-reader.ts';
import type { ByteWriter } from '../../base/encoding/byte-writer.ts';
import { encode, type Format, record, u32, u64, type ValueOf } from '../../base/encoding/format.ts';
import { WireError } from '../../base/encoding/wire-error.ts';
import { frameBytesMax } from '../../base/limits.ts';
import type { Entry, HardState, Index, LogBase } from '../../raft/types.ts';
import { decodeEntries } from '../codecs/entry-codec.ts';
import { baseFormat } from '../codecs/snapshot-codec.ts';
import type { Checksum } from '../disk/disk.ts';
import { encodeSegmentHeader, type LogOwner, sectorBytes } from './segment-header.ts';

/** Bytes of a batch's header. */
export const batchHeaderBytes = 64;

/**
 * The codes of the sections in a batch's payload. Zero is not a code, so unwritten space is never
 * read as a section. `entries` is always the last section of a batch.
 */
const section = { truncate: 1, hardState: 2, base: 3, cleanStop: 4, entries: 5 } as const;

const magic = 0x54_42_52_51;
const headerCrcAt = 60;

/** The fields of a batch's header between its magic number and its CRC. Offsets are bytes within
 * the segment. */
const headerFields = record({
  payloadBytes: u32,
  segmentId: u64,
  /** Number of the batch. Consecutive across all segments of the log. */
  sequence: u64,
  offset: u32,
  durableEnd: u32,
  /** The index of the batch's first entry. This field, `lastIndex` and `lastTerm` are 0 if the
   * batch has no entries. */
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
  /** Where the batch's entries start in the array that was decoded; the end of the batch if it has
   * no entries. */
  readonly entriesStart: number;
}

/** The seed of the CRCs of all batches in a segment. It depends on the segment's id, so that a
 * batch from another file is invalid. */
export function segmentSeed(segmentId: number): number {
  return (segmentId ^ 0x5157_414c) >>> 0;
}

/** Writes a batch's header, with its magic number and its CRC, at offset `at`. */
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
 * Reads the batch header at `at`; null when there is no valid header of this segment. The caller
 * must check `offset`, because only the caller knows where in the file `bytes` were read.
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

/** Decodes the entries of a verified batch, as views of the batch's bytes. @throws WireError */
export function entriesOfBatch(batch: Uint8Array): readonly Entry[] {
  return decodeEntries(batch, decodeSections(batch, batchHeaderBytes, batch.length).entriesStart);
}

/** Rounds a count of bytes up to whole sectors. */
export function toSectors(bytes: number): number {
  return Math.ceil(bytes / sectorBytes) * sectorBytes;
}

/** A batch is closed at this many bytes of entries. Reading one entry reads its whole batch. */
const batchBytesTarget = 64 * 1024;

/** Small batches are encoded into shared buffers of this size, bytes. */
const slabBytes = 128 * 1024;
/** The first shared buffer is smaller, to save memory in a log that writes little, bytes. */
const firstSlabBytes = 16 * 1024;

const zeros = new Uint8Array(sectorBytes);

/** Maximum size of a batch without its entries, bytes: header, sections, padding. */
export const batchOverheadBytes = batchHeaderBytes + 9 + 17 + 1 + 1 + 511;

/** The position of a write in the log's segments. */
export interface WritePosition {
  readonly segmentId: number;
  /** Where the write begins, in bytes from the start of the segment. */
  readonly offset: number;
  /** End of the part of this segment that is on disk, bytes. */
  readonly durableEnd: number;
  /** The sequence number of the write's first batch. */
  readonly sequence: number;
  /** The offset at which the previous segment ends. It is used only by a write at offset 0, which
   * begins with the segment's header. */
  readonly previousEnd: number;
}

/** One batch of a finished write, as the index of the log needs it. */
export interface WrittenBatch {
  readonly truncateFrom: Index | null;
  /** The index of the batch's first entry; 0 when the batch has no entries. */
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
  /** The part of `entriesBytes` that is copied. A long entry is written from where it is. */
  copiedBytes: number;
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
  /** Length of the write so far, bytes. */
  bytes = 0;
  /** The sequence number that the next batch gets. */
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
  readonly #writer = new PartsWriter(slabBytes, firstSlabBytes);
  #open: OpenBatch | null = null;

  constructor(owner: LogOwner, checksum: Checksum) {
    this.#owner = owner;
    this.#checksum = checksum;
  }

  /** Starts a new write. The previous write must have ended. */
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

  /** Stores the log's base (the position before its first entry) in the batch. Only the first batch
   * of a new log has a base. */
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

  /** Adds an entry to the write. The entry must already be encoded. */
  addEntry(entry: Entry): void {
    const count = (entry.encoded as Uint8Array).length;
    const { entries, entriesBytes } = this.#batch();
    if (entriesBytes + count > batchBytesTarget && entries.length > 0) this.finish();
    const batch = this.#batch();
    batch.entries.push(entry);
    batch.entriesBytes += count;
    batch.copiedBytes += copiedLengthOf(entry.encoded as Uint8Array);
  }

  /** Adds an empty batch, which proves that earlier writes are on disk, or the mark of a clean
   * stop. */
  addMark(cleanStop: boolean): void {
    this.#batch().cleanStop = cleanStop;
  }

  /** Closes the open batch. `parts`, `written` and `bytes` are then complete. */
  finish(): void {
    const batch = this.#open;
    if (batch === null) return;
    this.#open = null;
    const writer = this.#writer;
    writer.ensure(batchOverheadBytes + batch.copiedBytes);
    // The header has the checksum of the rest, so it is filled in last.
    writer.raw(zeros.subarray(0, batchHeaderBytes));
    writePayload(writer, batch);
    const length = writer.totalLength;
    writer.raw(zeros.subarray(0, toSectors(length) - length));
    const parts = partsOf(writer.take());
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
      payloadCrc: this.#payloadCrc(parts, length),
    };
    writeBatchHeader(parts[0] as Uint8Array, 0, header, this.#checksum);
    this.parts.push(...parts);
    this.bytes += toSectors(length);
    this.written.push({ truncateFrom, firstIndex, lastIndex, offset, length });
  }

  /** The checksum of a batch between its header and its padding.
   * @param length of the header and the payload */
  #payloadCrc(parts: readonly Uint8Array[], length: number): number {
    let crc = segmentSeed(this.#position.segmentId);
    let at = 0;
    for (const part of parts) {
      if (at >= length) break;
      crc = this.#checksum(part.subarray(at === 0 ? batchHeaderBytes : 0, length - at), crc);
      at += part.length;
    }
    return crc;
  }

  #batch(): OpenBatch {
    this.#open ??= { entries: [], entriesBytes: 0, copiedBytes: 0 };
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
