/**
 * Reads a snapshot file from beginning to end and verifies it on the way. Chunks must not be used
 * before `done` reports that the whole file is good: a correct CRC of one chunk proves nothing
 * about the others. Memory: one frame, and what is read ahead.
 */

import { decode } from '../../base/encoding/format.ts';
import { WireError } from '../../base/encoding/wire-error.ts';
import { StoreDamageError } from '../../base/store.ts';
import { decodeSnapshotHeader, type SnapshotHeader } from '../codecs/snapshot-codec.ts';
import {
  type Checksum,
  type Disk,
  type DiskError,
  type DiskFile,
  type FileReader,
  type ResultDone,
  readFile,
} from '../disk/disk.ts';
import {
  FrameChain,
  type FramedFile,
  frameHeadBytes,
  frameKind,
  frameTailBytes,
  preambleBytes,
  readFrameHead,
  type SnapshotCounts,
  snapshotCounts,
  snapshotFile,
  validatePreamble,
} from './snapshot-format.ts';
import type { SnapshotSink } from './snapshot-store.ts';

/** How much is read ahead, bytes: eight chunks of the usual size. On a busy machine, each read
 * waits milliseconds for a thread and then for the event loop, so small reads are slow. Processing
 * a larger read would block the event loop for too long. */
const readAheadBytes = 512 * 1024;

/** Dependencies of a reader. */
export interface SnapshotReadDeps {
  readonly disk: Disk;
  readonly checksum: Checksum;
  /** Ends the reading, with the code ABORT_ERR. A large file takes minutes. */
  readonly signal?: AbortSignal | undefined;
  /** Wraps the file of a snapshot before it is read. @default it is read as it is */
  readonly readThrough?: ((source: FrameSource) => FrameSource) | undefined;
}

/** What is known about a snapshot file after all of it was read and verified. */
export interface ReadSnapshot extends SnapshotCounts {
  readonly header: SnapshotHeader;
  readonly fileBytes: number;
}

/** Decides from its header whether to read a snapshot. Returns the sink for its chunks, or one line
 * with the reason not to use it. */
export type Admit = (header: SnapshotHeader) => SnapshotSink | string;

/** Reads and verifies a snapshot file. Errors: DAMAGED, OLDER_FORMAT, NEWER_FORMAT, NOT_ADMITTED,
 * STORE_DAMAGED, or the disk's own. */
export function readSnapshot(
  path: string,
  deps: SnapshotReadDeps,
  admit: Admit,
  done: ResultDone<ReadSnapshot>,
): void {
  const read: FileReader<ReadSnapshot> = (file, size, ended) => {
    const source = { file, size };
    new SnapshotReading(deps.readThrough?.(source) ?? source, deps, admit).run(ended);
  };
  readFile(deps.disk, path, read, done);
}

/**
 * Length of the whole frames at the beginning of a file that may be truncated, bytes. Errors: the
 * disk's own.
 */
export function wholeFrameBytes(
  path: string,
  deps: SnapshotReadDeps,
  sink: SnapshotSink,
  done: ResultDone<number>,
): void {
  const read: FileReader<number> = (file, size, ended) => {
    const reading = new SnapshotReading({ file, size }, deps, () => sink);
    reading.run((error) => {
      if (error?.code === 'DAMAGED') ended(null, reading.wholeBytes);
      else ended(error, size);
    });
  };
  readFile(deps.disk, path, read, done);
}

/** An open file, or a part of one, and its length in bytes. */
export interface FrameSource {
  readonly file: Pick<DiskFile, 'path' | 'read'>;
  readonly size: number;
}

/** What the reader does after it has processed a frame. */
export type Next = () => void;

/** Reads a framed file, a snapshot or a backup, from beginning to end, one frame per step. */
export abstract class FrameReading<Result> {
  protected readonly file: Pick<DiskFile, 'path' | 'read'>;
  protected readonly size: number;
  protected readonly deps: SnapshotReadDeps;
  protected position = 0;
  /** The length of the file's beginning whose frames have all been verified, bytes. */
  wholeBytes = 0;
  readonly #kind: FramedFile;
  readonly #frames: FrameChain;
  /** The bytes that were last read from the disk, and their offset in the file. The buffer is never
   * reused, because a sink may keep views of it. */
  #buffer: { readonly bytes: Uint8Array; readonly at: number } = { bytes: new Uint8Array(), at: 0 };
  /** The running step and the step that follows it. `#step` runs them in a loop instead of
   * recursively. */
  readonly #steps: Next[] = [];
  #done: ResultDone<Result> = () => {};

  constructor(kind: FramedFile, { file, size }: FrameSource, deps: SnapshotReadDeps) {
    this.#kind = kind;
    this.file = file;
    this.size = size;
    this.deps = deps;
    this.#frames = new FrameChain(kind, deps.checksum);
  }

  /** Processes the payload of a good frame. @returns the next step. @throws WireError when the
   * payload is invalid. */
  protected abstract content(kind: number, payload: Uint8Array): Next;

  /** A hook that gets the bytes of the preamble and of each verified frame except the last, in
   * order. The reader of backups hashes them. */
  protected passed(_bytes: Uint8Array): void {}

  run(done: ResultDone<Result>): void {
    this.#done = done;
    this.#take(preambleBytes, (preamble) => {
      const verdict = validatePreamble(preamble, this.#kind, this.deps.checksum);
      if (verdict === 'older') return this.fail('OLDER_FORMAT', 'written by an older version');
      if (verdict === 'newer') return this.fail('NEWER_FORMAT', 'written by a newer version');
      if (verdict === 'damaged') return this.damaged(`no preamble of ${this.#kind.title}`);
      this.passed(preamble);
      this.frame();
    });
  }

  /** Reads the next frame. All frames before it are good. */
  protected frame(): void {
    this.wholeBytes = this.position;
    this.#take(frameHeadBytes, (head) => {
      const found = readFrameHead(head, this.#kind);
      if (found === null) return this.damaged('no frame');
      const { kind, length } = found;
      this.#take(length + frameTailBytes, (rest) => {
        if (!this.#frames.check(head, rest)) return this.damaged('a wrong CRC');
        const isFirst = this.wholeBytes === preambleBytes;
        if (isFirst !== (kind === this.#kind.first)) return this.damaged('frames out of order');
        if (kind !== this.#kind.end) {
          this.passed(head);
          this.passed(rest);
        }
        this.orDamaged(() => this.content(kind, rest.subarray(0, length)))();
      });
    });
  }

  protected end(result: Result): void {
    this.#done(null, result);
  }

  protected fail(code: string, why: string): void {
    this.failed({ code, message: `${this.file.path}: ${why}` });
  }

  protected failed(error: DiskError | null): void {
    this.#done(error, null);
  }

  protected damaged(why: string): void {
    this.fail('DAMAGED', `damaged at byte ${this.wholeBytes} (${why})`);
  }

  /** Reports an error of the sink. Damage of the store that it fills gets the code STORE_DAMAGED,
   * or a good file would be taken for damaged. */
  protected sinkFailed({ code, message }: DiskError): void {
    this.failed({ code: code === 'DAMAGED' ? 'STORE_DAMAGED' : code, message });
  }

  /** Runs `work`, and turns a WireError into a step that reports damage. Content that cannot be
   * decoded is damage, even if its CRC is correct. */
  protected orDamaged(work: () => Next): Next {
    try {
      return work();
    } catch (error) {
      if (error instanceof WireError) return () => this.damaged(error.message);
      if (!(error instanceof StoreDamageError)) throw error;
      return () => this.sinkFailed({ code: 'DAMAGED', message: error.message });
    }
  }

  #take(count: number, then: (bytes: Uint8Array) => void): void {
    if (this.deps.signal?.aborted) return this.fail('ABORT_ERR', 'the reading was stopped');
    if (this.position + count > this.size) return this.damaged('it ends too early');
    const at = this.position;
    const buffered = this.#buffer.bytes.subarray(at - this.#buffer.at);
    if (buffered.length >= count) {
      this.position = at + count;
      return this.#step(() => then(buffered.subarray(0, count)));
    }
    const bytes = new Uint8Array(Math.min(count + readAheadBytes, this.size - at));
    bytes.set(buffered);
    this.file.read(bytes.subarray(buffered.length), at + buffered.length, (error, got) => {
      if (error !== null) return this.failed(error);
      if (buffered.length + got !== bytes.length) return this.damaged('it ends too early');
      this.#buffer = { bytes, at };
      this.#take(count, then);
    });
  }

  /** Runs a step after the current step has returned, or small frames would overflow the stack. */
  #step(next: Next): void {
    if (this.#steps.push(next) > 1) return;
    for (; this.#steps.length > 0; this.#steps.shift()) this.#steps[0]?.();
  }
}

/** Reads a snapshot: every byte once, in order. */
export class SnapshotReading extends FrameReading<ReadSnapshot> {
  readonly #admit: Admit;
  #chunks = 0;
  #bytes = 0;
  #rows = 0;
  #header: SnapshotHeader | null = null;
  #sink: SnapshotSink | null = null;

  constructor(source: FrameSource, deps: SnapshotReadDeps, admit: Admit) {
    super(snapshotFile, source, deps);
    this.#admit = admit;
  }

  protected content(kind: number, payload: Uint8Array): Next {
    if (kind === frameKind.end) return this.#end(payload);
    if (kind === frameKind.header) {
      const header = decodeSnapshotHeader(payload);
      const admitted = this.#admit(header);
      if (typeof admitted === 'string') return () => this.fail('NOT_ADMITTED', admitted);
      this.#header = header;
      this.#sink = admitted;
    } else {
      this.#chunks += 1;
      this.#bytes += payload.length;
      this.#rows += this.#sink?.chunk(payload) ?? 0;
    }
    return this.#drained(false, () => this.frame());
  }

  #drained(isLast: boolean, then: Next): Next {
    const drain = this.#sink?.drain;
    if (drain === undefined) return then;
    return () => drain((error) => (error === null ? then() : this.sinkFailed(error)), isLast);
  }

  #end(payload: Uint8Array): Next {
    const { chunks, bytes, rows } = decode(snapshotCounts, payload);
    if (chunks !== this.#chunks || bytes !== this.#bytes || rows !== this.#rows) {
      throw new WireError('other counts than its end says');
    }
    if (this.position !== this.size) throw new WireError('bytes behind its end');
    const header = this.#header as SnapshotHeader;
    const finish = (): Next => {
      this.#sink?.end();
      return () => this.end({ header, chunks, bytes, rows, fileBytes: this.size });
    };
    return this.#drained(true, () => this.orDamaged(finish)());
  }
}
