/**
 * Checks files of a running server that are no longer written to: all log segments but the newest,
 * and the archive. Then it has the store checked. Most of these files are not read for months, and
 * disks lose data silently. The scrubber reads small pieces at a limited rate, to not slow down the
 * server. It finds the files by listing the directory, locks nothing, and keeps no file open
 * between two reads. A file that disappears meanwhile was no longer needed, unless the manifest
 * still has it.
 *
 * Invariant: a segment is read only when the next segment has its header, which records where the
 * previous segment ends. From then on no byte of the previous segment changes.
 */

import type { Clock, Timer } from '../../base/clock.ts';
import {
  type BytesDone,
  type Checksum,
  type Disk,
  type DiskError,
  type Done,
  inSequence,
  readOnly,
  type Step,
  stepsOf,
} from '../disk/disk.ts';
import {
  isLiveSegment,
  liveSegments,
  type Manifest,
  manifestName,
  readManifest,
} from '../segments/manifest.ts';
import { segmentPath } from '../segments/segment-files.ts';
import { decodeSegmentHeader, sectorBytes } from '../segments/segment-header.ts';
import type { SegmentRange } from '../segments/segment-index.ts';
import { SegmentAudit } from '../segments/segment-scan.ts';
import type { Scrub, ScrubFinding, ScrubListener, ScrubStatus } from './log-store.ts';

/** Bytes per read. Checking this many bytes blocks the event loop for a fraction of a
 * millisecond. */
const pieceBytes = 256 * 1024;

/** The default pause before a pass over all files (a round), and the default time between the
 * starts of two rounds. */
const paceDefault = { restMillis: 10 * 60 * 1000, roundMillis: 24 * 60 * 60 * 1000 } as const;

/** Reading rate, and time between rounds. */
export interface ScrubPace {
  /** Bytes read per second. 0 turns scrubbing off. */
  readonly bytesPerSecond: number;
  /** Minimum pause before each round, which is one pass over all files. The first round waits too,
   * because the start has just read most files. A round that found damage is repeated after this
   * pause, to show whether the damage was repaired. @default ten minutes */
  readonly restMillis?: number;
  /** Time from the beginning of one pass over all files to the beginning of the next. @default a
   * day */
  readonly roundMillis?: number;
}

/** Verifies the LMDB store at a limited rate. The function reports any damage itself, not through
 * the scrubber.
 * @returns a function that stops the verification */
export type StoreScrub = (
  bytesPerSecond: number,
  onProgress: (bytes: number) => void,
  done: () => void,
) => () => void;

/** Dependencies of a scrubber. */
export interface ScrubberDeps {
  readonly disk: Disk;
  readonly checksum: Checksum;
  readonly clock: Clock;
  /** Verifies the LMDB store after the log's files. @default the store is not scrubbed */
  readonly store?: StoreScrub | undefined;
}

export class Scrubber implements Scrub {
  readonly #logDirectory: string;
  readonly #pace: Required<ScrubPace>;
  readonly #deps: ScrubberDeps;
  #listener: ScrubListener | null = null;
  #timer: Timer | null = null;
  /** Earliest time of the next read, monotonic milliseconds. */
  #nextAt = 0;
  #bytes = 0;
  #total = 0;
  #rounds = 0;
  #hasFound = false;
  #stopStore: (() => void) | null = null;

  /** @param directory the data directory. */
  constructor(directory: string, pace: ScrubPace, deps: ScrubberDeps) {
    this.#logDirectory = `${directory}/log`;
    this.#pace = { ...paceDefault, ...pace };
    this.#deps = deps;
  }

  get status(): ScrubStatus {
    const bytes = this.#bytes;
    return { bytes, total: Math.max(bytes, this.#total), rounds: this.#rounds };
  }

  start(listener: ScrubListener): void {
    const { bytesPerSecond, restMillis } = this.#pace;
    if (bytesPerSecond === 0) return;
    this.#listener = listener;
    this.#timer = this.#deps.clock.after(restMillis, () => this.#round());
  }

  stop(): void {
    this.#listener = null;
    this.#timer?.cancel();
    this.#stopStore?.();
  }

  #round(): void {
    const { clock, disk } = this.#deps;
    const beganAt = clock.monotonicMillis();
    this.#nextAt = beganAt;
    this.#hasFound = false;
    this.#bytes = 0;
    this.#total = 0;
    const log = this.#logDirectory;
    disk.list(log, (error, names) => {
      readManifest({ ...this.#deps, directory: log }, (problem, manifest) => {
        const files = error !== null || problem !== null ? [] : this.#segments(names, manifest);
        if (problem !== null) this.#unreadable(`${log}/${manifestName}`, 'log', problem);
        inSequence(files, () => this.#scrubStore(() => this.#ended(beganAt)));
      });
    });
  }

  #scrubStore(done: () => void): void {
    const { store } = this.#deps;
    if (store === undefined || this.#listener === null) return done();
    const onProgress = (bytes: number): void => {
      this.#bytes += bytes;
    };
    this.#stopStore = store(this.#pace.bytesPerSecond, onProgress, done);
  }

  #ended(beganAt: number): void {
    if (this.#listener === null) return;
    const { clock } = this.#deps;
    this.#rounds += 1;
    this.#total = this.#bytes;
    this.#listener.roundEnded();
    const { restMillis, roundMillis } = this.#pace;
    const leftMillis = this.#hasFound ? 0 : beganAt + roundMillis - clock.monotonicMillis();
    this.#timer = clock.after(Math.max(restMillis, leftMillis), () => this.#round());
  }

  /** Returns the steps of one pass: add up the sizes, check the archived segments, then check all
   * segments of the log but the newest. */
  #segments(names: readonly string[], manifest: Manifest | null): readonly Step[] {
    const archive = manifest?.archive ?? [];
    const archived = archive.map(({ segmentId }) => segmentId);
    // The ids of closed segments are derived from the ids of their successors. A segment whose file
    // is missing would otherwise go unnoticed.
    const closed = liveSegments(names, manifest)
      .map((id) => id - 1)
      .filter((id) => isLiveSegment(id, manifest));
    return [
      ...stepsOf([...archived, ...closed], (id, next) => this.#measure(id, next)),
      ...stepsOf(archive, (range, next) => this.#archived(range, next)),
      ...stepsOf(closed, (id, next) => this.#closed(id, next)),
    ];
  }

  #measure(segmentId: number, done: Done): void {
    this.#deps.disk.size(segmentPath(this.#logDirectory, segmentId), (_error, bytes) => {
      this.#total += bytes;
      done(null);
    });
  }

  #closed(segmentId: number, done: Done): void {
    const sector = new Uint8Array(sectorBytes);
    this.#read(segmentId + 1, sector, 0, () => {
      const next = decodeSegmentHeader(sector, this.#deps.checksum);
      // If the next segment has no header, this segment is still being written or is still empty,
      // so its end cannot be checked yet.
      if (next.state !== 'valid') return done(null);
      const { header } = next;
      this.#audit(segmentId, 'log', done, (file, audit) => {
        const { offset, sequence } = audit.end;
        if (offset === header.previousEnd && sequence === header.firstSequence) return null;
        if (audit.errors.length > 0) return null;
        const at = Math.min(offset, header.previousEnd);
        const reason = 'a batch that was on disk is bad or missing';
        return { kind: 'log', file, offset: at, entries: audit.entriesFrom, reason };
      });
    });
  }

  #archived({ segmentId, first, last }: SegmentRange, done: Done): void {
    this.#audit(segmentId, 'records', done, (file, audit) => {
      // A file that the cleaner has written may have just one batch. If that batch is lost, the
      // audit has seen no entries, and the whole range is missing.
      const entries = { first: audit.entriesFrom?.first ?? first, last };
      if (audit.errors.length > 0 || entries.first > last) return null;
      const reason = 'batches are missing';
      return { kind: 'records', file, offset: audit.end.offset, entries, reason };
    });
  }

  /** Reads a segment and reports its errors, and what `validate` finds. */
  #audit(
    segmentId: number,
    kind: ScrubFinding['kind'],
    done: Done,
    validate: (file: string, audit: SegmentAudit) => ScrubFinding | null,
  ): void {
    const file = segmentPath(this.#logDirectory, segmentId);
    const audit = new SegmentAudit(segmentId, this.#deps.checksum);
    const piece = new Uint8Array(pieceBytes);
    const readFrom = (position: number): void => {
      this.#read(segmentId, piece, position, (error, count) => {
        if (error?.code === 'ENOENT') return this.#missing(segmentId, file, done);
        if (error !== null) this.#unreadable(file, kind, error);
        if (error !== null) return done(null);
        audit.add(piece.subarray(0, count));
        this.#throttle(count, () => {
          if (count === piece.length) return readFrom(position + count);
          audit.finish();
          const more = validate(file, audit);
          const findings = audit.errors.map((damage): ScrubFinding => ({ kind, file, ...damage }));
          this.#report(segmentId, more === null ? findings : [...findings, more], done);
        });
      });
    };
    readFrom(0);
  }

  /** Reports findings, unless the manifest no longer needs the segment. A compaction may have
   * removed the segment since the pass began. Its file may then have been zeroed for reuse, or an
   * incoming snapshot may have taken its name, and neither is damage. */
  #report(segmentId: number, findings: readonly ScrubFinding[], done: Done): void {
    const report = (isNeeded: boolean): void => {
      if (isNeeded) for (const finding of findings) this.#found(finding);
      done(null);
    };
    if (findings.length === 0) return report(true);
    readManifest({ ...this.#deps, directory: this.#logDirectory }, (_error, manifest) => {
      const isArchived = manifest?.archive.some((one) => one.segmentId === segmentId) ?? true;
      report(isArchived || isLiveSegment(segmentId, manifest));
    });
  }

  /** Reports a missing segment, if the manifest still needs it. A compaction may have just deleted
   * the file, but a compaction always updates the manifest first. */
  #missing(segmentId: number, file: string, done: Done): void {
    readManifest({ ...this.#deps, directory: this.#logDirectory }, (error, manifest) => {
      const range = manifest?.archive.find((one) => one.segmentId === segmentId);
      const damage = { file, offset: 0, reason: 'the file is missing' };
      if (range !== undefined) {
        const entries = { first: range.first, last: range.last };
        this.#found({ kind: 'records', ...damage, entries });
      } else if (error === null && isLiveSegment(segmentId, manifest)) {
        this.#found({ kind: 'log', ...damage, entries: null });
      }
      done(null);
    });
  }

  /** Counts bytes that were read, and goes on as soon as the rate allows it. */
  #throttle(bytes: number, then: () => void): void {
    const { clock } = this.#deps;
    const now = clock.monotonicMillis();
    this.#bytes += bytes;
    this.#nextAt = Math.max(now, this.#nextAt + (bytes * 1000) / this.#pace.bytesPerSecond);
    // Small reads run without a timer in between.
    if (this.#nextAt - now < 1) then();
    else this.#timer = clock.after(this.#nextAt - now, then);
  }

  /** Reads a part of a segment. Once the scrubber is stopped, `done` is not called. */
  #read(segmentId: number, into: Uint8Array, position: number, done: BytesDone): void {
    if (this.#listener === null) return;
    this.#deps.disk.open(
      segmentPath(this.#logDirectory, segmentId),
      readOnly,
      (openError, file) => {
        if (file === null) return done(openError, 0);
        file.read(into, position, (error, count) => {
          // The file was only read: a failing close loses nothing.
          file.close(() => {
            if (this.#listener !== null) done(error, count);
          });
        });
      },
    );
  }

  #unreadable(file: string, kind: ScrubFinding['kind'], error: DiskError): void {
    const reason = error.message.replace(`${file}: `, '');
    this.#found({ kind, ...(error.damage ?? { file, offset: 0, entries: null, reason }) });
  }

  #found(finding: ScrubFinding): void {
    this.#hasFound = true;
    this.#listener?.found(finding);
  }
}
