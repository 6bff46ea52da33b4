/**
 * Checks a whole log and reports all damage: in the manifest, the segments that a start reads,
 * those kept for their records, and the reserve. The walk that a start uses (log-walk.ts) decides
 * whether the log can be opened, but ends at the first error. So every segment is also checked byte
 * by byte.
 *
 * Invariant: nothing on disk is changed, and a tail that a start would treat as torn is not
 * reported as damage.
 */

import {
  type Checksum,
  type DamagedRange,
  type Disk,
  type DiskError,
  type Done,
  inSequence,
  type Step,
  stepsOf,
} from '../disk/disk.js';
import { readPieces } from '../disk/read-pieces.js';
import { reserveName } from '../log/disk-space-guard.js';
import { LogImage, type LogOwner, LogWalk } from '../log/log-walk.js';
import {
  damageAdvice,
  liveSegments,
  type Manifest,
  manifestName,
  readManifest,
} from '../segments/manifest.js';
import { readWhole, segmentPath } from '../segments/segment-files.js';
import { segmentName } from '../segments/segment-header.js';
import { SegmentIndex, type SegmentRange } from '../segments/segment-index.js';
import { ArchivedRange, endOfNonZero, SegmentAudit } from '../segments/segment-scan.js';

/** Advice for a damaged file that is kept only for its records. */
const archiveAdvice =
  'these records cannot be read on this server, which takes part as before; restore the file ' +
  'from a copy, or remove the data directory and let this server join again as a new member';

const strayReason = 'a byte that holds nothing is not zero';
const strayAdvice = 'nothing is lost, but the disk changed what it keeps: see to it';

/** Damage, or a remark. */
export interface Finding extends Omit<DamagedRange, 'offset'> {
  /** `remark`: the directory is intact nevertheless. */
  readonly type: 'damage' | 'remark';
  /** Bytes from the start of the file; null: the finding concerns the whole file. */
  readonly offset: number | null;
  /** What to do next, one line. */
  readonly todo: string;
}

/** Receives findings and progress. */
export interface CheckListener {
  found(finding: Finding): void;
  /** Called after each read with the number of bytes read. */
  read(bytes: number): void;
}

/** The log to check. */
export interface LogCheckInput {
  readonly disk: Disk;
  readonly checksum: Checksum;
  readonly directory: string;
  /** The expected owner; null: any. */
  readonly owner: LogOwner | null;
}

/** The content of a log that can be opened. */
export interface CheckedLog {
  readonly image: LogImage;
  readonly manifest: Manifest | null;
}

/** Checks a log. `log` is null if it cannot be opened. An error: its directory cannot be read. */
export function checkLog(
  order: LogCheckInput,
  listener: CheckListener,
  done: (error: DiskError | null, log: CheckedLog | null) => void,
): void {
  const { disk, directory } = order;
  disk.list(directory, (error, names) => {
    if (error !== null) return done(error, null);
    readManifest(order, (problem, manifest) => {
      const check = new LogCheck(order, manifest, listener);
      if (problem !== null) check.reportManifestError(problem);
      check.run(names, (failed) => done(failed, failed === null ? check.result : null));
    });
  });
}

/** A segment whose end can be checked only when it is known whether another one follows. */
interface OpenSegment {
  readonly file: string;
  readonly audit: SegmentAudit;
}

class LogCheck {
  readonly #order: LogCheckInput;
  readonly #manifest: Manifest | null;
  readonly #listener: CheckListener;
  readonly #walk: LogWalk;
  /** False after the first error, because the walk then no longer knows what to expect. */
  #isValidated = true;
  #open: OpenSegment | null = null;
  /** Places already reported. */
  readonly #reported = new Set<string>();
  result: CheckedLog | null = null;

  constructor(order: LogCheckInput, manifest: Manifest | null, listener: CheckListener) {
    this.#order = order;
    this.#manifest = manifest;
    this.#listener = listener;
    this.#walk = new LogWalk(order.directory, order.owner, manifest, order.checksum);
  }

  /** Reports a bad manifest. Without it the composition of the log is unknown. */
  reportManifestError({ code, message }: DiskError): void {
    this.#isValidated = false;
    const file = `${this.#order.directory}/${manifestName}`;
    const reason = code === 'DAMAGED' ? 'its contents are not as they were written' : message;
    this.#report({ type: 'damage', file, offset: null, entries: null, reason, todo: damageAdvice });
  }

  run(names: readonly string[], done: Done): void {
    const manifest = this.#manifest;
    // A log that is to start over has only its manifest and its archive.
    const begins = manifest !== null && manifest.begins !== null;
    const live = begins ? [] : liveSegments(names, manifest);
    const steps: Step[] = [
      ...stepsOf(manifest?.archive ?? [], (range, next) => this.#archived(range, next)),
      ...stepsOf(live, (id, next) => this.#live(id, next)),
      (next) => {
        if (begins) this.#beginning(manifest);
        else this.#ended();
        next(null);
      },
    ];
    if (names.includes(reserveName)) steps.push((next) => this.#reserve(next));
    inSequence(steps, done);
  }

  #live(segmentId: number, done: Done): void {
    const { disk, directory, checksum } = this.#order;
    const file = segmentPath(directory, segmentId);
    readWhole(disk, file, (error, bytes) => {
      if (error !== null) {
        this.#unreadable(file, error, damageAdvice);
        this.#isValidated = false;
        return done(null);
      }
      this.#listener.read(bytes.length);
      const audit = new SegmentAudit(segmentId, checksum);
      audit.add(bytes);
      audit.finish();
      const problem = this.#isValidated ? this.#walk.take(segmentId, bytes) : null;
      if (problem !== null) this.#reportWalkError(problem, file);
      if (audit.header !== null) {
        this.#close();
        this.#open = { file, audit };
      } else if (!this.#isValidated && audit.end.sequence > 0) this.#reportAll({ file, audit });
      done(null);
    });
  }

  /** Checks the end of the open segment. Another one follows, so all of this one was on disk. */
  #close(): void {
    const open = this.#open;
    if (open === null) return;
    this.#reportAll(open);
    const { file, audit } = open;
    if (audit.tailAt === null) return;
    if (this.#isValidated) return this.#stray(file, audit.tailAt);
    const place = { file, offset: audit.end.offset, entries: null };
    this.#damage({ ...place, reason: 'a batch that was on disk is bad or missing' }, damageAdvice);
  }

  /** Checks the end of the log, after the last segment. */
  #ended(): void {
    const { directory } = this.#order;
    const error = this.#isValidated ? this.#walk.finish() : null;
    if (error !== null) this.#reportWalkError(error, directory);
    const open = this.#open;
    if (!this.#isValidated) {
      if (open !== null) this.#reportAll(open);
      return;
    }
    this.result = { image: this.#walk.image, manifest: this.#manifest };
    // For the newest segment, only the walk can distinguish a torn tail from damage.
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

  /** Reports a missing segment between the newest written one and the prepared one. */
  #gap(last: number, ready: number): void {
    if (last === 0 || ready <= last + 1) return;
    const file = segmentPath(this.#order.directory, last + 1);
    const entries = { first: this.#walk.image.index.lastIndex + 1, last: null };
    this.#damage({ file, offset: 0, entries, reason: 'the file is missing' }, damageAdvice);
  }

  #beginning(manifest: Manifest): void {
    const image = new LogImage(manifest.base);
    image.finish();
    if (this.#isValidated) this.result = { image, manifest };
  }

  #archived(range: SegmentRange, done: Done): void {
    const { segmentId } = range;
    const { disk, directory, checksum } = this.#order;
    const file = segmentPath(directory, segmentId);
    const archived = new ArchivedRange(range);
    const audit = new SegmentAudit(segmentId, checksum, (header) => archived.add(header));
    const take = (piece: Uint8Array): void => {
      this.#listener.read(piece.length);
      audit.add(piece);
    };
    readPieces(disk, file, take, (error) => {
      if (error !== null) {
        this.#unreadable(file, error, archiveAdvice);
        return done(null);
      }
      audit.finish();
      for (const problem of audit.errors) this.#damage({ file, ...problem }, archiveAdvice);
      for (const offset of audit.strays) this.#stray(file, offset);
      if (audit.errors.length > 0) return done(null);
      this.#owner(file, audit);
      const found = archived.find(audit);
      if (!(found instanceof SegmentIndex)) this.#damage({ file, ...found }, archiveAdvice);
      if (audit.tailAt !== null) this.#stray(file, audit.tailAt);
      done(null);
    });
  }

  /** Checks the owner in the header. Foreign segments contain this server's ids too. */
  #owner(file: string, { header }: SegmentAudit): void {
    const { owner } = this.#order;
    if (owner === null || header === null) return;
    if (header.clusterId === owner.clusterId && header.memberId === owner.memberId) return;
    const whose = `it is of member ${header.memberId} of cluster ${header.clusterId}`;
    this.#damage({ file, offset: 0, entries: null, reason: whose }, archiveAdvice);
  }

  #reserve(done: Done): void {
    const file = `${this.#order.directory}/${reserveName}`;
    let at = 0;
    let strayAt = -1;
    const take = (piece: Uint8Array): void => {
      this.#listener.read(piece.length);
      if (strayAt < 0 && endOfNonZero(piece, 0) > 0) {
        strayAt = at + piece.findIndex((byte) => byte !== 0);
      }
      at += piece.length;
    };
    const todo = 'delete that file: it is created again';
    readPieces(this.#order.disk, file, take, (error) => {
      if (error !== null) this.#unreadable(file, error, todo, 'remark');
      else if (strayAt >= 0) {
        const place = { file, offset: strayAt, entries: null };
        this.#report({ type: 'remark', ...place, reason: strayReason, todo });
      }
      done(null);
    });
  }

  #reportAll({ file, audit }: OpenSegment): void {
    for (const error of audit.errors) this.#damage({ file, ...error }, damageAdvice);
    for (const offset of audit.strays) this.#stray(file, offset);
  }

  #reportWalkError(error: DiskError, file: string): void {
    this.#isValidated = false;
    if (error.damage !== undefined) return this.#damage(error.damage, damageAdvice);
    const whole = { file, offset: null, entries: null };
    this.#report({ type: 'damage', ...whole, reason: error.message, todo: damageAdvice });
  }

  #unreadable(
    file: string,
    { message }: DiskError,
    todo: string,
    type: Finding['type'] = 'damage',
  ): void {
    this.#report({ type, file, offset: null, entries: null, reason: message, todo });
  }

  #damage(place: DamagedRange, todo: string): void {
    this.#report({ type: 'damage', ...place, todo });
  }

  #stray(file: string, offset: number): void {
    const place = { file, offset, entries: null };
    this.#report({ type: 'remark', ...place, reason: strayReason, todo: strayAdvice });
  }

  #torn(segmentId: number, offset: number, end: number): void {
    const file = `${this.#order.directory}/${segmentName(segmentId)}`;
    const reason = `${end - offset} bytes of a write that was never acknowledged`;
    const todo = 'nothing: the next start cuts it';
    this.#report({ type: 'remark', file, offset, entries: null, reason, todo });
  }

  #report(finding: Finding): void {
    const place = `${finding.file}:${finding.offset}`;
    if (this.#reported.has(place)) return;
    this.#reported.add(place);
    this.#listener.found(finding);
  }
}
