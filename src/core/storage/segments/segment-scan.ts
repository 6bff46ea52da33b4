/**
 * Reads segments. `spansIn` divides a segment into spans: each span is a batch with a valid header,
 * or a sector without such a header. All readers that start at the beginning of a segment use that
 * function:
 *
 *  - `scanSegment`, at a start: which batches are whole, and is the rest unwritten space, a torn
 *    tail or damage?
 *  - `SegmentAudit`: what are all the errors, not just the first?
 *  - `ArchivedRange`: where are the entries of an archived range?
 *
 * Torn or damaged? A write begins only after the previous write is on disk, and every batch
 * contains `durableEnd`, the end of the log on disk at that time. If a later valid batch has a
 * `durableEnd` past a bad batch, the bad batch was on disk: it is damaged. If there is no such
 * later batch, the bad batch was never acknowledged: it is torn, and may be cut. Source:
 * docs/design/storage.md.
 */

import { joinBytes } from '../../base/encoding/join-bytes.ts';
import type { Index } from '../../raft/types.ts';
import {
  type Checksum,
  type DamagedRange,
  type Disk,
  type DiskFile,
  type Done,
  damageError,
  type FileSteps,
  type ResultDone,
  withFile,
} from '../disk/disk.ts';
import {
  type BatchHeader,
  batchHeaderBytes,
  isPayloadWhole,
  readBatchHeader,
  toSectors,
} from './batch.ts';
import { segmentPath } from './segment-files.ts';
import { decodeSegmentHeader, type SegmentHeader, sectorBytes } from './segment-header.ts';
import { SegmentIndex, type SegmentRange } from './segment-index.ts';

/** One batch, or one sector without a batch. It covers the offsets `at` … `end`−1 in the bytes that
 * were read. */
export interface SegmentSpan {
  readonly at: number;
  /** The end of the span, a whole number of sectors after `at`. It may lie beyond the bytes that
   * were read. */
  readonly end: number;
  /** The header of the batch; null: no valid batch begins at `at`, and the span is one sector. */
  readonly header: BatchHeader | null;
}

/** A part of a segment. `begin` is its offset in the segment, `from` the first byte to examine. */
interface SegmentPart {
  readonly segmentId: number;
  readonly begin: number;
  readonly from: number;
}

/** Yields each batch, and each sector without a batch, from offset `from` on, in order. Batches
 * begin only on sector boundaries. */
function* spansIn(
  bytes: Uint8Array,
  { segmentId, begin, from }: SegmentPart,
  checksum: Checksum,
): Generator<SegmentSpan, void, undefined> {
  let at = from;
  while (at < bytes.length) {
    const found = readBatchHeader(bytes, at, segmentId, checksum);
    const header = found?.offset === begin + at ? found : null;
    const end = at + toSectors(header === null ? 1 : batchHeaderBytes + header.payloadBytes);
    yield { at, end, header };
    at = end;
  }
}

/** One whole batch within the bytes of a segment. */
export interface FoundBatch {
  readonly header: BatchHeader;
  /** The batch's payload is at the offsets `payloadStart` … `payloadEnd`−1 of the segment. */
  readonly payloadStart: number;
  readonly payloadEnd: number;
}

/** The result of scanning a segment: where its intact batches end, and what follows them. Offsets
 * are bytes. */
export interface ScannedSegment {
  readonly end: number;
  /** Sequence number that the next batch must have. */
  readonly nextSequence: number;
  readonly tail: 'empty' | 'torn' | 'damaged';
  /** Offset after the last byte that is not zero; `end` when the tail is empty. */
  readonly tailEnd: number;
}

/**
 * Reads the batches of segment `segmentId` after the header sector, and classifies the tail.
 * @param firstSequence the number that the first batch must have.
 * @param onBatch called for each whole batch, in order.
 */
export function scanSegment(
  bytes: Uint8Array,
  segment: { readonly segmentId: number; readonly firstSequence: number },
  checksum: Checksum,
  onBatch: (batch: FoundBatch) => void,
): ScannedSegment {
  const { segmentId } = segment;
  let nextSequence = segment.firstSequence;
  let wholeEnd = sectorBytes;
  const part = { segmentId, begin: 0, from: sectorBytes };
  for (const { at, end, header } of spansIn(bytes, part, checksum)) {
    if (header === null || header.sequence !== nextSequence) break;
    if (!isPayloadWhole(bytes, at, header, checksum)) break;
    const payloadStart = at + batchHeaderBytes;
    onBatch({ header, payloadStart, payloadEnd: payloadStart + header.payloadBytes });
    nextSequence++;
    wholeEnd = end;
  }
  const end = Math.min(wholeEnd, toSectors(bytes.length));
  const tailEnd = Math.max(end, endOfNonZero(bytes, end));
  if (tailEnd === end) return { end, nextSequence, tail: 'empty', tailEnd };
  const isDamaged = provesDurable(bytes, segmentId, { from: end, beyond: end }, checksum);
  const tail = isDamaged ? 'damaged' : 'torn';
  return { end, nextSequence, tail, tailEnd };
}

/**
 * Whether a valid batch at `from` or later proves that the segment was on disk past the offset
 * `beyond`.
 */
export function provesDurable(
  bytes: Uint8Array,
  segmentId: number,
  { from, beyond }: { readonly from: number; readonly beyond: number },
  checksum: Checksum,
): boolean {
  for (const { header } of spansIn(bytes, { segmentId, begin: 0, from }, checksum)) {
    if (header !== null && header.durableEnd > beyond) return true;
  }
  return false;
}

/** Offset after the last byte at or after `from` that is not zero; `from` when there is none. */
export function endOfNonZero(bytes: Uint8Array, from: number): number {
  let end = bytes.length;
  // `from` is rounded up to a whole sector, so it lies past the end of a file that stops within a
  // batch's last sector.
  if (end <= from) return from;
  // Compares eight bytes at a time where memory is aligned, because unwritten space is large.
  if ((bytes.byteOffset + end) % 8 === 0) {
    const count = Math.floor((end - from) / 8);
    const words = new BigUint64Array(bytes.buffer, bytes.byteOffset + end - count * 8, count);
    let i = count - 1;
    while (i >= 0 && words[i] === 0n) i--;
    end -= (count - 1 - i) * 8;
  }
  while (end > from && bytes[end - 1] === 0) end--;
  return end;
}

/** A part of a segment whose content differs from what was written. */
export type SegmentDamage = Omit<DamagedRange, 'file'>;

const nothing = new Uint8Array(0);

/**
 * Checks the bytes of one segment file, passed in pieces of any length. It checks the header, the
 * checksums, number and offset of every batch, and that all other bytes are zero. After damage it
 * continues with the next good batch. `log-walk.ts` checks the log as a whole, and the end of the
 * newest segment, where a bad batch may be a torn tail.
 */
export class SegmentAudit {
  /** The damage found so far, in the order of the file. */
  readonly errors: SegmentDamage[] = [];
  /** Offsets of non-zero bytes outside batches, one per gap or padding. They do no harm, but show
   * that the disk has changed data. */
  readonly strays: number[] = [];
  /** The segment's header; null: not read yet, or bad. */
  header: SegmentHeader | null = null;
  readonly #segmentId: number;
  readonly #checksum: Checksum;
  readonly #onBatch: (header: BatchHeader) => void;
  /** Bytes not checked yet, and the offset of the first of them in the file. */
  #rest = nothing;
  #at = 0;
  /** The offset after the last batch with a good header. The two fields below are the sequence
   * number and the entry index expected next; 0: not known yet. */
  #end = sectorBytes;
  #nextSequence = 0;
  #nextIndex: Index = 0;
  /** Offset of the first non-zero byte after the last good batch; null: none so far. */
  #strayAt: number | null = null;
  #gapAt: number | null = null;

  /** @param onBatch called for each good header, even if the payload is bad. */
  constructor(
    segmentId: number,
    checksum: Checksum,
    onBatch: (header: BatchHeader) => void = () => {},
  ) {
    this.#segmentId = segmentId;
    this.#checksum = checksum;
    this.#onBatch = onBatch;
  }

  /** The end of the last batch with a good header, and the number of the next batch. */
  get end(): { readonly offset: number; readonly sequence: number } {
    return { offset: this.#end, sequence: this.#nextSequence };
  }

  /** Offset of the first non-zero byte after the last good batch; null: none. It may be what is
   * left of another batch. */
  get tailAt(): number | null {
    return this.#strayAt;
  }

  /** The offset of the first batch that is missing or has a bad header; null: no batch is known to
   * be lost. */
  get lostAt(): number | null {
    return this.#gapAt ?? (this.#strayAt === null ? null : this.#end);
  }

  /** The entries expected after the last good batch; null: no batch had entries. */
  get entriesFrom(): SegmentDamage['entries'] {
    return this.#nextIndex === 0 ? null : { first: this.#nextIndex, last: null };
  }

  /** Checks the next bytes of the file. The caller may reuse `piece` afterwards. */
  add(piece: Uint8Array): void {
    const bytes = this.#rest.length === 0 ? piece : joinBytes([this.#rest, piece]);
    const begin = this.#at;
    if (begin === 0 && bytes.length >= sectorBytes) this.#readHeader(bytes);
    const part = { segmentId: this.#segmentId, begin, from: this.#at - begin };
    if (this.#at > 0) {
      for (const { at, end, header } of spansIn(bytes, part, this.#checksum)) {
        if (end > bytes.length) break;
        if (header === null) this.#noteStray(bytes.subarray(at, end));
        else this.#take(bytes, at, header);
        this.#at = begin + end;
      }
    }
    this.#rest = bytes.slice(this.#at - begin);
  }

  /** Ends the check, after the last bytes. */
  finish(): void {
    const rest = this.#rest;
    this.#rest = nothing;
    if (this.#at === 0) return this.#report(0, null, 'the file ends within its header');
    const header = readBatchHeader(rest, 0, this.#segmentId, this.#checksum);
    if (header === null || header.offset !== this.#at) return this.#noteStray(rest);
    this.#report(this.#at, entriesOf(header), 'the file ends within a batch');
    this.#continueAfter(header, this.#at + rest.length);
  }

  #readHeader(bytes: Uint8Array): void {
    const found = decodeSegmentHeader(bytes, this.#checksum);
    if (found.state === 'valid' && found.header.segmentId === this.#segmentId) {
      this.header = found.header;
      this.#nextSequence = found.header.firstSequence;
    } else this.#report(0, null, 'the header is bad');
    this.#at = sectorBytes;
  }

  #take(bytes: Uint8Array, at: number, header: BatchHeader): void {
    const { payloadBytes, sequence, offset, firstIndex } = header;
    if (this.#nextSequence !== 0 && sequence !== this.#nextSequence) {
      this.#gapAt ??= this.#end;
      this.#report(this.#end, this.#lostBefore(firstIndex), 'a batch is bad or missing');
    }
    // No sequence number was skipped, so non-zero bytes before this batch cannot be a lost batch.
    // They are only reported as stray bytes.
    else if (this.#strayAt !== null) this.strays.push(this.#strayAt);
    const used = batchHeaderBytes + payloadBytes;
    const end = toSectors(used);
    if (!isPayloadWhole(bytes, at, header, this.#checksum)) {
      this.#report(offset, entriesOf(header), 'a checksum is wrong');
    }
    const stray = bytes.subarray(at + used, at + end).findIndex((byte) => byte !== 0);
    if (stray >= 0) this.strays.push(offset + used + stray);
    this.#continueAfter(header, offset + end);
  }

  /** Continues after a batch whose header is good. */
  #continueAfter(header: BatchHeader, end: number): void {
    this.#onBatch(header);
    this.#end = end;
    this.#strayAt = null;
    this.#nextSequence = header.sequence + 1;
    if (header.lastIndex > 0) this.#nextIndex = header.lastIndex + 1;
  }

  /** Records the first non-zero byte of a sector without a batch. */
  #noteStray(sector: Uint8Array): void {
    if (this.#strayAt !== null || endOfNonZero(sector, 0) === 0) return;
    this.#strayAt = this.#at + sector.findIndex((byte) => byte !== 0);
  }

  /** The entries lost between the last good batch and a batch whose first entry is `next` (0: that
   * batch has no entries). Null: none, or unknown. */
  #lostBefore(next: Index): SegmentDamage['entries'] {
    const first = this.#nextIndex;
    if (first === 0 || (next > 0 && next <= first)) return null;
    return { first, last: next === 0 ? null : next - 1 };
  }

  #report(offset: number, entries: SegmentDamage['entries'], reason: string): void {
    this.errors.push({ offset, entries, reason });
  }
}

function entriesOf({ firstIndex, lastIndex }: BatchHeader): SegmentDamage['entries'] {
  return firstIndex === 0 ? null : { first: firstIndex, last: lastIndex };
}

/**
 * Finds the entries of an archived range in their segment. The segment may also contain entries
 * that were truncated later, and may lack entries without stream records. Payloads are checked when
 * they are read (scattered-reader.ts).
 *
 * Invariant: an index is returned only when no batch is lost. A lost batch may have truncated
 * entries, so then nothing in the segment is trusted.
 */
export class ArchivedRange {
  readonly #range: SegmentRange;
  readonly #index: SegmentIndex;
  #lastIndex: Index = 0;

  constructor(range: SegmentRange) {
    this.#range = range;
    this.#index = new SegmentIndex(range.segmentId);
  }

  /** Adds the header of the next batch, in order. */
  add({ offset, payloadBytes, firstIndex, lastIndex }: BatchHeader): void {
    if (firstIndex === 0) return;
    this.#index.truncateFrom(firstIndex);
    this.#index.add(firstIndex, offset, batchHeaderBytes + payloadBytes);
    this.#lastIndex = lastIndex;
  }

  /** Call this after the last batch. @returns where the entries are, or what is damaged. */
  find({ lostAt, end }: SegmentAudit): SegmentIndex | SegmentDamage {
    const { first, last } = this.#range;
    const entries = { first, last };
    if (lostAt !== null) return { offset: lostAt, entries, reason: 'a header is bad' };
    const index = this.#index;
    if (this.#lastIndex >= last && index.firstAt(0) <= first) return index;
    return { offset: end.offset, entries, reason: 'batches are missing' };
  }
}

/** An archived segment is read in pieces of this length, bytes. */
const pieceBytes = 256 * 1024;

/** Finds the batches of `range` on disk. Errors: DAMAGED, or the disk's own. */
export function scanArchived(
  range: SegmentRange,
  deps: { readonly disk: Disk; readonly directory: string; readonly checksum: Checksum },
  done: ResultDone<SegmentIndex>,
): void {
  const file = segmentPath(deps.directory, range.segmentId);
  const archived = new ArchivedRange(range);
  const audit = new SegmentAudit(range.segmentId, deps.checksum, (header) => archived.add(header));
  const piece = new Uint8Array(pieceBytes);
  const readFrom = (opened: DiskFile, position: number, ended: Done): void => {
    opened.read(piece, position, (error, count) => {
      if (error !== null || count === 0) return ended(error);
      audit.add(piece.subarray(0, count));
      readFrom(opened, position + count, ended);
    });
  };
  const read: FileSteps = (opened) => [(next) => readFrom(opened, 0, next)];
  withFile(deps.disk, { path: file, write: false }, read, (error) => {
    if (error !== null) return done(error, null);
    audit.finish();
    const found = archived.find(audit);
    if (found instanceof SegmentIndex) done(null, found);
    else done(damageError({ file, ...found }), null);
  });
}
