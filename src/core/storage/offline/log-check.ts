/**
 * Checks a whole log and reports all damage: in the manifest, the segments that a start reads, the
 * archived segments that are kept for their stream records, and the reserve file. The walk that a
 * start uses (log-walk.ts) decides whether the log can be opened, but ends at the first error. So
 * every segment is also checked byte by byte.
 *
 * Invariant: nothing on disk is changed, and a tail that a start would treat as torn is not
 * reported as damage.
 */

import type { CheckedDirectory } from '../disk/checked-file.ts';
import type { DamagedRange, DiskError } from '../disk/disk.ts';
import { attempted, promised } from '../disk/disk-errors.ts';
import { readSpare, sparesOf } from '../disk/spare-files.ts';
import { reserveName } from '../log/disk-space-guard.ts';
import type { RecoveredLog } from '../log/log-store.ts';
import { LogWalk } from '../log/log-walk.ts';
import {
  damageAdvice,
  liveSegments,
  type Manifest,
  manifestName,
  readManifest,
} from '../segments/manifest.ts';
import { readWhole, segmentPath } from '../segments/segment-files.ts';
import type { LogOwner } from '../segments/segment-header.ts';
import { SegmentIndex, type SegmentRange } from '../segments/segment-index.ts';
import { ArchivedRange, endOfNonZero, SegmentAudit } from '../segments/segment-scan.ts';

/** Advice for a damaged archive file, which is kept only for its stream records. */
const archiveAdvice =
  'these records cannot be read on this server, which takes part as before; restore the file ' +
  'from a copy, or remove the data directory and let this server join again as a new member';

const strayReason = 'a byte that holds nothing is not zero';
const strayAdvice = 'nothing is lost, but the disk changed what it keeps: see to it';

/** One result of checking a data directory: damage, or a harmless oddity. */
export interface Finding extends Omit<DamagedRange, 'offset'> {
  /** `damage`: data cannot be read. `remark`: something is unusual, but the directory is intact. */
  readonly type: 'damage' | 'remark';
  /** The position of the finding, in bytes from the start of the file; null: the finding concerns
   * the whole file. */
  readonly offset: number | null;
  /** What to do next, one line. */
  readonly todo: string;
}

/** Receives findings and progress. */
export interface CheckListener {
  found(finding: Finding): void;
  /** Called with each segment, and with the file that reserves disk space, before it is checked. */
  read(file: string, bytes: Uint8Array): void;
}

/** The log to check. */
export interface LogCheckInput extends CheckedDirectory {
  /** The cluster and member that the log must belong to; null: any owner is accepted. */
  readonly owner: LogOwner | null;
}

/** The content of a log that can be opened. */
export type CheckedLog = Pick<
  RecoveredLog,
  'origin' | 'base' | 'lastIndex' | 'termRuns' | 'configurations'
>;

/** Checks a log, and reports all findings to `listener`. Returns null if a server could not open
 * the log. @throws QuorateError if its directory is unreadable */
export async function checkLog(
  input: LogCheckInput,
  listener: CheckListener,
): Promise<CheckedLog | null> {
  const names = await promised<readonly string[]>((done) => input.disk.list(input.directory, done));
  const [error, manifest] = await attempted<Manifest>((done) => readManifest(input, done));
  const check = new LogCheck(input, manifest, listener);
  // Without a readable manifest it is unknown which segments form the log, so the log cannot be
  // opened.
  if (error !== null) check.reject(`${input.directory}/${manifestName}`, unreadableText(error));
  return await check.run(names);
}

/** Describes, for a finding, why a small file with a checksum cannot be read. */
export function unreadableText({ code, message }: DiskError): string {
  return code === 'DAMAGED' ? 'its contents are not as they were written' : message;
}

/** A finding that concerns a whole file. */
export function aboutFile(
  type: Finding['type'],
  file: string,
  reason: string,
  todo: string,
): Finding {
  return { type, file, offset: null, entries: null, reason, todo };
}

/** A segment whose end can be checked only when it is known whether another segment follows. */
interface OpenSegment {
  readonly file: string;
  readonly audit: SegmentAudit;
}

class LogCheck {
  readonly #input: LogCheckInput;
  readonly #manifest: Manifest | null;
  readonly #listener: CheckListener;
  readonly #walk: LogWalk;
  /** True as long as a server could open the log. After the first error the `LogWalk` is no longer
   * used, because it does not know what to expect next. */
  #isValidated = true;
  #open: OpenSegment | null = null;
  /** The locations (`file:offset`) of the findings so far, so that none is reported twice. */
  readonly #reported = new Set<string>();

  constructor(input: LogCheckInput, manifest: Manifest | null, listener: CheckListener) {
    this.#input = input;
    this.#manifest = manifest;
    this.#listener = listener;
    this.#walk = new LogWalk(input.directory, input.owner, manifest, input.checksum);
  }

  /** Reports a file because of which the log cannot be opened. */
  reject(file: string, reason: string): void {
    this.#isValidated = false;
    this.#report(aboutFile('damage', file, reason, damageAdvice));
  }

  async run(names: readonly string[]): Promise<CheckedLog | null> {
    const manifest = this.#manifest;
    const { image } = this.#walk;
    for (const range of manifest?.archive ?? []) await this.#archived(range);
    // A log that is about to start over after a snapshot has no live segments to check, only its
    // manifest and its archive.
    if (manifest?.begins) image.finish();
    else {
      for (const segmentId of liveSegments(names, manifest)) await this.#live(segmentId);
      this.#ended();
    }
    if (names.includes(reserveName)) await this.#unused(reserveName);
    for (const spare of sparesOf(manifestName).filter((name) => names.includes(name))) {
      const [error] = await attempted<unknown>((done) => readSpare(this.#input, spare, done));
      if (error !== null) await this.#unused(spare);
    }
    const { base, termRuns, configurations, index } = image;
    if (!this.#isValidated || base === null) return null;
    const origin = manifest?.origin ?? base;
    return { origin, base, termRuns, configurations, lastIndex: index.lastIndex };
  }

  /** Reads a whole file. If that fails, reports a finding with `type` and `todo`, and returns
   * null. */
  async #read(file: string, type: Finding['type'], todo: string): Promise<Uint8Array | null> {
    const { disk } = this.#input;
    const [error, bytes] = await attempted<Uint8Array>((done) => readWhole(disk, file, done));
    if (error !== null) this.#report(aboutFile(type, file, error.message, todo));
    else if (bytes !== null) this.#listener.read(file, bytes);
    return error === null ? bytes : null;
  }

  async #live(segmentId: number): Promise<void> {
    const { directory, checksum } = this.#input;
    const file = segmentPath(directory, segmentId);
    const bytes = await this.#read(file, 'damage', damageAdvice);
    if (bytes === null) {
      this.#isValidated = false;
      return;
    }
    const audit = new SegmentAudit(segmentId, checksum);
    audit.add(bytes);
    audit.finish();
    const error = this.#isValidated ? this.#walk.take(segmentId, bytes) : null;
    if (error !== null) this.#reportWalkError(error, file);
    if (audit.header !== null) {
      this.#close();
      this.#open = { file, audit };
    } else if (!this.#isValidated && audit.end.sequence > 0) this.#reportAll({ file, audit });
  }

  /** Checks the end of the previous segment. Another segment follows it, so all of its writes were
   * on disk, and its end cannot be a torn tail. */
  #close(): void {
    const open = this.#open;
    if (open === null) return;
    this.#reportAll(open);
    const { file, audit } = open;
    if (audit.tailAt === null) return;
    if (this.#isValidated) return this.#stray(file, audit.tailAt);
    const range = { file, offset: audit.end.offset, entries: null };
    this.#damage({ ...range, reason: 'a batch that was on disk is bad or missing' }, damageAdvice);
  }

  /** Checks the end of the log, after the last segment. */
  #ended(): void {
    const { directory } = this.#input;
    const error = this.#isValidated ? this.#walk.finish() : null;
    if (error !== null) this.#reportWalkError(error, directory);
    const open = this.#open;
    if (!this.#isValidated) {
      if (open !== null) this.#reportAll(open);
      return;
    }
    // For the newest segment, only `LogWalk` can distinguish a torn tail from damage.
    if (open !== null) for (const offset of open.audit.strays) this.#stray(open.file, offset);
    const { last, unstarted } = this.#walk;
    this.#gap(last?.segmentId ?? 0, unstarted[0]?.segmentId ?? 0);
    if (last !== null && last.scanned.tail === 'torn') {
      this.#torn(last.segmentId, last.scanned.end, last.scanned.tailEnd);
    }
    for (const { segmentId, tailEnd } of unstarted) {
      if (tailEnd > 0) this.#torn(segmentId, 0, tailEnd);
    }
  }

  /** Reports a missing segment between the newest written segment, `last`, and the empty segment
   * `ready` that was prepared in advance. */
  #gap(last: number, ready: number): void {
    if (last === 0 || ready <= last + 1) return;
    const file = segmentPath(this.#input.directory, last + 1);
    const entries = { first: this.#walk.image.index.lastIndex + 1, last: null };
    this.#damage({ file, offset: 0, entries, reason: 'the file is missing' }, damageAdvice);
  }

  async #archived(range: SegmentRange): Promise<void> {
    const { directory, checksum } = this.#input;
    const file = segmentPath(directory, range.segmentId);
    const bytes = await this.#read(file, 'damage', archiveAdvice);
    if (bytes === null) return;
    const archived = new ArchivedRange(range);
    const audit = new SegmentAudit(range.segmentId, checksum, (header) => archived.add(header));
    audit.add(bytes);
    audit.finish();
    this.#reportAll({ file, audit }, archiveAdvice);
    if (audit.errors.length > 0) return;
    this.#owner(file, audit);
    const found = archived.find(audit);
    if (!(found instanceof SegmentIndex)) this.#damage({ file, ...found }, archiveAdvice);
    if (audit.tailAt !== null) this.#stray(file, audit.tailAt);
  }

  /** Checks that an archived segment's header names this cluster and member. That holds even for
   * entries that came from other servers, because this server wrote the file. */
  #owner(file: string, { header }: SegmentAudit): void {
    const { owner } = this.#input;
    if (owner === null || header === null) return;
    if (header.clusterId === owner.clusterId && header.memberId === owner.memberId) return;
    const whose = `it is of member ${header.memberId} of cluster ${header.clusterId}`;
    this.#damage({ file, offset: 0, entries: null, reason: whose }, archiveAdvice);
  }

  /** Checks a file that only holds space, and so must contain only zeros. */
  async #unused(name: string): Promise<void> {
    const file = `${this.#input.directory}/${name}`;
    const todo = 'delete that file: it is created again';
    const bytes = await this.#read(file, 'remark', todo);
    if (bytes === null || endOfNonZero(bytes, 0) === 0) return;
    const offset = bytes.findIndex((byte) => byte !== 0);
    this.#stray(file, offset, todo);
  }

  #reportAll({ file, audit }: OpenSegment, todo = damageAdvice): void {
    for (const error of audit.errors) this.#damage({ file, ...error }, todo);
    for (const offset of audit.strays) this.#stray(file, offset);
  }

  #reportWalkError({ damage, message }: DiskError, file: string): void {
    this.#isValidated = false;
    if (damage === undefined) this.reject(file, message);
    else this.#damage(damage, damageAdvice);
  }

  #damage(range: DamagedRange, todo: string): void {
    this.#report({ type: 'damage', ...range, todo });
  }

  #stray(file: string, offset: number, todo = strayAdvice): void {
    this.#report({ type: 'remark', file, offset, entries: null, reason: strayReason, todo });
  }

  #torn(segmentId: number, offset: number, end: number): void {
    const file = segmentPath(this.#input.directory, segmentId);
    const reason = `${end - offset} bytes of a write that was never acknowledged`;
    const todo = 'nothing: the next start cuts it';
    this.#report({ type: 'remark', file, offset, entries: null, reason, todo });
  }

  #report(finding: Finding): void {
    const range = `${finding.file}:${finding.offset}`;
    if (this.#reported.has(range)) return;
    this.#reported.add(range);
    this.#listener.found(finding);
  }
}
