/**
 * Verifies a whole log, segment by segment, for opening and inspection. Does the log belong to this
 * member? Does each segment continue the one before? Where does the log end, and is the rest
 * unwritten space, a torn tail or damage? Pure: it receives bytes and changes nothing. Source:
 * docs/design/storage.md.
 */

import { WireError } from '../../base/encoding/wire-error.ts';
import type { ConfigurationAt, HardState, LogBase, TermRun } from '../../raft/types.ts';
import { decodeEntries } from '../codecs/entry-codec.ts';
import { type Checksum, type DiskError, damageError } from '../disk/disk.ts';
import { batchHeaderBytes, decodeSections, readBatchHeader } from '../segments/batch.ts';
import { damageAdvice, type Manifest } from '../segments/manifest.ts';
import { segmentPath } from '../segments/segment-files.ts';
import {
  decodeSegmentHeader,
  type LogOwner,
  type SegmentHeader,
  sectorBytes,
} from '../segments/segment-header.ts';
import { LogIndex } from '../segments/segment-index.ts';
import {
  endOfNonZero,
  type FoundBatch,
  provesDurable,
  type ScannedSegment,
  scanSegment,
} from '../segments/segment-scan.ts';

/** A segment file with a valid header, and the result of scanning its batches. */
export interface StartedSegment {
  readonly segmentId: number;
  readonly bytes: Uint8Array;
  readonly scanned: ScannedSegment;
}

/** A segment without acknowledged data: only zeros, or a torn first write. */
export interface UnstartedSegment {
  readonly segmentId: number;
  readonly bytes: Uint8Array;
  /** Offset after the last byte that is not zero. */
  readonly tailEnd: number;
}

/** Verifies the segments of a log, which the caller passes in from the first to the last. */
export class LogWalk {
  readonly image: LogImage;
  /** The last segment that holds batches. */
  last: StartedSegment | null = null;
  readonly unstarted: UnstartedSegment[] = [];
  readonly #directory: string;
  readonly #owner: LogOwner | null;
  readonly #checksum: Checksum;
  readonly #firstSegment: number;

  /**
   * @param owner null accepts the log of any member (for inspection).
   * @param manifest null if the log was never compacted.
   */
  constructor(
    directory: string,
    owner: LogOwner | null,
    manifest: Manifest | null,
    checksum: Checksum,
  ) {
    this.#directory = directory;
    this.#owner = owner;
    this.#checksum = checksum;
    this.#firstSegment = manifest?.firstSegment ?? 1;
    this.image = new LogImage(manifest?.base ?? null);
  }

  /** Checks the next segment. @returns why the log cannot be opened, or null. */
  take(segmentId: number, bytes: Uint8Array): DiskError | null {
    const found = decodeSegmentHeader(bytes, this.#checksum);
    if (found.state === 'newer') {
      const path = segmentPath(this.#directory, segmentId);
      const message = `${path}: written by a newer version (format ${found.readerMin}); upgrade`;
      return { code: 'NEWER_FORMAT', message };
    }
    if (found.state === 'invalid') return this.#takeUnstarted(segmentId, bytes);
    const error = this.#validateHeader(segmentId, found.header);
    if (error !== null) return error;
    return this.#scan(segmentId, found.header, bytes);
  }

  /** Call it after the last segment. @returns why the log cannot be opened, or null. */
  finish(): DiskError | null {
    const { last } = this;
    if (last === null) return this.#damage(this.#firstSegment, 0, 'the file is missing');
    const reason = this.image.finish();
    return reason === null ? null : this.#damage(last.segmentId, sectorBytes, reason);
  }

  #takeUnstarted(segmentId: number, bytes: Uint8Array): DiskError | null {
    // The first segment gets its name only when it is complete, so a bad header there is damage.
    if (this.last === null) return this.#damage(segmentId, 0, 'the header is bad');
    // A bad header may be a torn first write. But the header was on disk before a second write
    // began, so a valid batch of a later write proves damage.
    if (provesDurable(bytes, segmentId, { from: sectorBytes, beyond: 0 }, this.#checksum)) {
      return this.#damage(segmentId, 0, 'the header is bad and batches after it are good');
    }
    this.unstarted.push({ segmentId, bytes, tailEnd: endOfNonZero(bytes, 0) });
    return null;
  }

  #validateHeader(segmentId: number, header: SegmentHeader): DiskError | null {
    const owner = this.#owner;
    if (
      owner !== null &&
      (owner.clusterId !== header.clusterId || owner.memberId !== header.memberId)
    ) {
      const message =
        `${segmentPath(this.#directory, segmentId)}: the log of member ${header.memberId} of ` +
        `cluster ${header.clusterId}, not of member ${owner.memberId} of ${owner.clusterId}`;
      return { code: 'WRONG_CLUSTER', message };
    }
    if (header.segmentId !== segmentId) return this.#damage(segmentId, 0, 'another segment');
    const skipped = this.unstarted[0];
    if (skipped !== undefined) return this.#damage(skipped.segmentId, 0, 'the header is bad');
    const last = this.last;
    if (last === null) {
      if (segmentId === this.#firstSegment) return null;
      return this.#damage(this.#firstSegment, 0, 'the file is missing');
    }
    if (segmentId !== last.segmentId + 1) {
      return this.#damage(last.segmentId + 1, 0, 'the file is missing');
    }
    const { end, nextSequence } = last.scanned;
    if (header.previousEnd !== end || header.firstSequence !== nextSequence) {
      const at = Math.min(end, header.previousEnd);
      return this.#damage(last.segmentId, at, 'a batch that was on disk is bad or missing', last);
    }
    return null;
  }

  #scan(segmentId: number, header: SegmentHeader, bytes: Uint8Array): DiskError | null {
    this.image.index.addSegment(segmentId, bytes.length);
    let error: DiskError | null = null;
    const scanned = scanSegment(bytes, header, this.#checksum, (batch) => {
      if (error !== null) return;
      const reason = this.image.add(bytes, batch);
      if (reason !== null) error = this.#damage(segmentId, batch.header.offset, reason);
    });
    this.last = { segmentId, bytes, scanned };
    if (error === null && scanned.tail === 'damaged') {
      return this.#damage(segmentId, scanned.end, 'a batch that was on disk is bad', this.last);
    }
    return error;
  }

  /** The error for a damaged place, with file, offset, entries and what to do. */
  #damage(
    segmentId: number,
    offset: number,
    reason: string,
    segment: StartedSegment | null = null,
  ): DiskError {
    const first = this.image.index.lastIndex + 1;
    const header =
      segment === null ? null : readBatchHeader(segment.bytes, offset, segmentId, this.#checksum);
    const entries =
      header === null || header.firstIndex === 0
        ? { first, last: null }
        : { first: header.firstIndex, last: header.lastIndex };
    const file = segmentPath(this.#directory, segmentId);
    return damageError({ file, offset, entries, reason }, damageAdvice);
  }
}

/**
 * The contents of a log, collected batch by batch: hard state, base, terms, configurations and the
 * offsets of entries. A batch that contradicts earlier batches is damage, even if its CRC is right:
 * a write was lost, or went to the wrong place.
 *
 * A compacted log is read from a later segment on, and has its base in the manifest. Its batches
 * may still have entries up to the base, and may truncate entries in deleted segments.
 */
export class LogImage {
  hardState: HardState = { term: 0, vote: 0 };
  /** The position before the log's first entry; null until it was read from the log's first
   * batch. */
  base: LogBase | null;
  /** The first index and the term of each run of entries with equal terms. Until `finish` is
   * called, this list and `configurations` cover all entries read; afterwards, only the entries
   * after the base. */
  termRuns: TermRun[] = [];
  configurations: ConfigurationAt[] = [];
  readonly index = new LogIndex();
  /** True if the last batch read has data. No later batch then proves that the data was on disk, so
   * the log must write an empty batch (a mark) after it. */
  needsMark = false;
  /** The offset of the last batch read, if it has no data and was written alone; otherwise null.
   * Everything before such a mark was on disk when the mark was written. */
  markOffset: number | null = null;
  readonly #isCompacted: boolean;
  /** True once the index at which the log's entries start is known. */
  #hasStart = false;

  /** @param base the log's base from the manifest; null if the log was never compacted, and so has
   * its base in its first batch. */
  constructor(base: LogBase | null) {
    this.base = base;
    this.#isCompacted = base !== null;
  }

  /**
   * Adds a batch of the newest segment.
   * @returns why the batch is invalid, in one line, or null.
   */
  add(bytes: Uint8Array, batch: FoundBatch): string | null {
    try {
      return this.#add(bytes, batch);
    } catch (error) {
      if (error instanceof WireError) return error.message;
      throw error;
    }
  }

  #add(bytes: Uint8Array, batch: FoundBatch): string | null {
    const sections = decodeSections(bytes, batch.payloadStart, batch.payloadEnd);
    this.needsMark = batch.payloadEnd > batch.payloadStart && !sections.cleanStop;
    const { offset, durableEnd, firstIndex } = batch.header;
    const parts = [sections.base, sections.hardState, sections.truncateFrom];
    const isEmpty = firstIndex === 0 && parts.every((part) => part === null);
    this.markOffset = isEmpty && durableEnd === offset ? offset : null;
    if (sections.base !== null) {
      if (this.#hasStart) return 'a second base record';
      this.base ??= sections.base;
      this.#startAt(sections.base.index);
    }
    if (this.base === null) return 'no base record before the first batch';
    if (sections.hardState !== null) {
      if (sections.hardState.term < this.hardState.term) return 'the term runs backwards';
      this.hardState = sections.hardState;
    }
    if (sections.truncateFrom !== null) {
      const isBelow = sections.truncateFrom <= this.base.index;
      if (isBelow && !this.#isCompacted) return 'a truncation reaches below the base';
      if (this.#hasStart) this.#truncateFrom(sections.truncateFrom);
    }
    if (!this.#hasStart && batch.header.firstIndex > 0) this.#startAt(batch.header.firstIndex - 1);
    return this.#addEntries(bytes, batch, sections.entriesStart);
  }

  /**
   * Ends the collection, after the last batch, and drops the terms and configurations up to the
   * log's base.
   * @returns why the entries do not fit the base, in one line, or null.
   */
  finish(): string | null {
    const { base, index } = this;
    if (base === null) return 'the bootstrap record is missing';
    if (!this.#hasStart) this.#startAt(base.index);
    if (index.lastIndex < base.index) return `the log ends before its base, entry ${base.index}`;
    if (index.firstIndex > base.index + 1) return `entry ${base.index + 1} is missing`;
    // If term and vote were lost with old segments, the member could vote twice in a term.
    const lastTerm = this.termRuns.at(-1)?.term ?? base.term;
    const isLost = this.#isCompacted && this.hardState.term < lastTerm;
    if (isLost) return `it has entries of term ${lastTerm}, and neither term nor vote`;
    const run = this.termRuns.findLastIndex(({ firstIndex }) => firstIndex <= base.index);
    const at = this.termRuns[run];
    if (at === undefined) return null;
    if (at.term !== base.term) return `entry ${base.index} is not that of the base`;
    this.termRuns.splice(0, run + 1);
    const isCut = index.lastIndex > base.index && this.termRuns[0]?.firstIndex !== base.index + 1;
    if (isCut) this.termRuns.unshift({ firstIndex: base.index + 1, term: at.term });
    this.configurations = this.configurations.filter((each) => each.index > base.index);
    return null;
  }

  #startAt(index: number): void {
    this.#hasStart = true;
    this.index.startAt(index);
  }

  #truncateFrom(from: number): void {
    this.index.truncateFrom(from);
    while ((this.termRuns.at(-1)?.firstIndex ?? 0) >= from) this.termRuns.pop();
    while ((this.configurations.at(-1)?.index ?? 0) >= from) this.configurations.pop();
  }

  #addEntries(bytes: Uint8Array, batch: FoundBatch, start: number): string | null {
    const { header, payloadEnd } = batch;
    let expected = this.index.lastIndex + 1;
    for (const { index, term, configuration } of decodeEntries(bytes, start, payloadEnd)) {
      if (index !== expected) return `entry ${index} where ${expected} was due`;
      expected++;
      const lastTerm = this.termRuns.at(-1)?.term;
      if (lastTerm !== term) {
        if (term < (lastTerm ?? 0)) return `entry ${index} goes back to term ${term}`;
        this.termRuns.push({ firstIndex: index, term });
      }
      if (configuration !== null) this.configurations.push({ index, configuration });
    }
    const last = expected - 1;
    if (header.firstIndex === 0) return start < payloadEnd ? 'entries nobody announced' : null;
    if (header.firstIndex !== this.index.lastIndex + 1 || header.lastIndex !== last) {
      return `entries ${this.index.lastIndex + 1} … ${last} do not match the header`;
    }
    const length = batchHeaderBytes + header.payloadBytes;
    this.index.add(header.firstIndex, last, header.offset, length);
    return null;
  }
}
