/**
 * Reads the log of a stopped server for `quorate inspect`, without changing anything. It reports
 * every record in the order of writing, and every error. After damage it continues where possible,
 * because the user wants to see what is left.
 */

import { WireError } from '../../encoding/wire-error.js';
import type {
  Configuration,
  EntryKind,
  HardState,
  Index,
  LogBase,
  Term,
} from '../../raft/types.js';
import { decodeEntries } from '../../wire/log/entry-codec.js';
import type { Checksum, Disk, DiskError } from '../disk/disk.js';
import { LogWalk } from '../log/log-walk.js';
import { decodeSections } from '../segments/batch.js';
import { liveSegments, type Manifest, manifestName, readManifest } from '../segments/manifest.js';
import { readWhole, segmentPath } from '../segments/segment-files.js';
import {
  decodeSegmentHeader,
  type SegmentHeader,
  segmentIdOf,
} from '../segments/segment-header.js';
import { type FoundBatch, scanSegment } from '../segments/segment-scan.js';

/** Position of a record. */
export interface RecordPosition {
  readonly file: string;
  /** Offset of the record's batch, bytes. */
  readonly offset: number;
}

/** A record or error in the log. */
export type LogRecord =
  /** Only for a compacted log. It comes first; archived segments precede the others. */
  | { readonly type: 'manifest'; readonly manifest: Manifest }
  | { readonly type: 'segment'; readonly header: SegmentHeader; readonly bytes: number }
  | { readonly type: 'base'; readonly base: LogBase }
  | { readonly type: 'hardState'; readonly hardState: HardState }
  | { readonly type: 'truncate'; readonly from: Index }
  | {
      readonly type: 'entry';
      readonly index: Index;
      readonly term: Term;
      readonly kind: EntryKind;
      readonly timeMillis: number;
      /** A command's bytes; must not be changed. */
      readonly data: Uint8Array;
      readonly configuration: Configuration | null;
    }
  | { readonly type: 'cleanStop' }
  /** The end of an interrupted write, which opening would cut. */
  | { readonly type: 'tornTail'; readonly bytes: number }
  /** The reason why opening would reject this log. */
  | { readonly type: 'damage'; readonly code: string; readonly message: string };

/** Dependencies of an inspection. */
export interface InspectDeps {
  readonly disk: Disk;
  readonly checksum: Checksum;
}

/**
 * Reports everything in the log of `directory` to `onRecord`. Damage is reported there too. An
 * error means that a directory or file cannot be read at all.
 */
export function inspectLog(
  directory: string,
  deps: InspectDeps,
  onRecord: (record: LogRecord, place: RecordPosition) => void,
  done: (error: DiskError | null) => void,
): void {
  const { disk, checksum } = deps;
  disk.list(directory, (error, names) => {
    if (error !== null) return done(error);
    readManifest({ disk, directory, checksum }, (problem, manifest) => {
      const place = { file: `${directory}/${manifestName}`, offset: 0 };
      if (manifest !== null) onRecord({ type: 'manifest', manifest }, place);
      if (problem !== null) onRecord({ type: 'damage', ...problem }, place);
      const ids = names.map(segmentIdOf).filter((id) => id !== null);
      const live = new Set(liveSegments(names, manifest));
      const walk = problem === null ? new LogWalk(directory, null, manifest, checksum) : null;
      inspectSegments({ directory, ids, live, walk }, deps, onRecord, done);
    });
  });
}

/** The segments to inspect. */
interface Found {
  readonly directory: string;
  readonly ids: readonly number[];
  /** The segments that opening reads. The others are kept for their records. */
  readonly live: ReadonlySet<number>;
  /** Null: the manifest is bad, so it is unknown what the log should contain. */
  readonly walk: LogWalk | null;
}

function inspectSegments(
  { directory, ids, live, walk }: Found,
  deps: InspectDeps,
  onRecord: (record: LogRecord, place: RecordPosition) => void,
  done: (error: DiskError | null) => void,
): void {
  // After the first error the walk no longer knows what to expect, so its verdicts end there.
  let isValidated = walk !== null;
  const validate = (problem: DiskError | null | undefined, file: string): void => {
    if (problem === null || problem === undefined) return;
    isValidated = false;
    const { code, message } = problem;
    onRecord({ type: 'damage', code, message }, { file, offset: 0 });
  };
  const next = (i: number): void => {
    const segmentId = ids[i];
    if (segmentId === undefined) {
      if (isValidated) validate(walk?.finish(), directory);
      return done(null);
    }
    const file = segmentPath(directory, segmentId);
    readWhole(deps.disk, file, (failed, bytes) => {
      if (failed !== null) return done(failed);
      reportSegment(file, bytes, deps.checksum, onRecord);
      if (isValidated && live.has(segmentId)) validate(walk?.take(segmentId, bytes), file);
      next(i + 1);
    });
  };
  next(0);
}

function reportSegment(
  file: string,
  bytes: Uint8Array,
  checksum: Checksum,
  onRecord: (record: LogRecord, place: RecordPosition) => void,
): void {
  const found = decodeSegmentHeader(bytes, checksum);
  if (found.state !== 'valid') return;
  const { header } = found;
  onRecord({ type: 'segment', header, bytes: bytes.length }, { file, offset: 0 });
  const scanned = scanSegment(bytes, header, checksum, (batch) => {
    const place = { file, offset: batch.header.offset };
    try {
      reportBatch(bytes, batch, (record) => onRecord(record, place));
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      onRecord({ type: 'damage', code: 'DAMAGED', message: `${file}: ${error.message}` }, place);
    }
  });
  if (scanned.tail === 'torn') {
    const record = { type: 'tornTail', bytes: scanned.tailEnd - scanned.end } as const;
    onRecord(record, { file, offset: scanned.end });
  }
}

function reportBatch(
  bytes: Uint8Array,
  batch: FoundBatch,
  report: (record: LogRecord) => void,
): void {
  const { payloadStart, payloadEnd } = batch;
  const sections = decodeSections(bytes, payloadStart, payloadEnd);
  if (sections.base !== null) report({ type: 'base', base: sections.base });
  if (sections.hardState !== null) report({ type: 'hardState', hardState: sections.hardState });
  if (sections.truncateFrom !== null) report({ type: 'truncate', from: sections.truncateFrom });
  for (const entry of decodeEntries(bytes, sections.entriesStart, payloadEnd)) {
    const { index, term, kind, timeMillis, configuration, data } = entry;
    report({ type: 'entry', index, term, kind, timeMillis, data, configuration });
  }
  if (sections.cleanStop) report({ type: 'cleanStop' });
}
