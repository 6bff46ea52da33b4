/**
 * Reads large data from its beginning to its end, without verifying it. `ReadAhead` reads one part
 * ahead, while the caller processes the previous one. Parts are the segments of a log, or pieces of
 * a snapshot. This needs memory for one more part. `readPieces` is for callers that look at each
 * byte once and keep none.
 */

import { type Disk, type DiskError, type DiskFile, type Done, readOnly } from './disk.js';

/** Receives the bytes of a part, or an error. */
export type TakePart = (error: DiskError | null, bytes: Uint8Array) => void;

/** Reads the parts of a log or snapshot. */
export class ReadAhead {
  readonly #parts: readonly number[];
  readonly #read: (part: number, done: TakePart) => void;
  /** Number of parts whose read has begun. */
  #begun = 0;
  #isReading = false;
  /** A part that was read before it was requested. */
  #waiting: { readonly error: DiskError | null; readonly bytes: Uint8Array } | null = null;
  #taker: TakePart | null = null;
  #ended: (() => void) | null = null;

  /** @param parts numbers to pass to `read`. Take one only after the one before was processed. */
  constructor(parts: readonly number[], read: (part: number, done: TakePart) => void) {
    this.#parts = parts;
    this.#read = read;
  }

  /** Requests the next part. Call it only after the previous `done`, and once for each part. */
  take(done: TakePart): void {
    const come = this.#waiting;
    this.#waiting = null;
    if (come === null) this.#taker = done;
    if (!this.#isReading) this.#begin();
    if (come !== null) done(come.error, come.bytes);
  }

  /** Ends reading. `done` is called when no read is in progress, so that files may be changed. */
  end(done: () => void): void {
    if (this.#isReading) this.#ended = done;
    else done();
  }

  #begin(): void {
    const part = this.#parts[this.#begun];
    if (part === undefined) return;
    this.#begun += 1;
    this.#isReading = true;
    this.#read(part, (error, bytes) => {
      this.#isReading = false;
      if (this.#ended !== null) return this.#ended();
      const taker = this.#taker;
      this.#taker = null;
      if (taker === null) this.#waiting = { error, bytes };
      else {
        this.#begin();
        taker(error, bytes);
      }
    });
  }
}

/** Length of a piece, bytes. */
const pieceBytes = 256 * 1024;

/** Passes the whole file to `take` in pieces. A piece is overwritten after `take` has returned. */
export function readPieces(
  disk: Disk,
  path: string,
  take: (piece: Uint8Array) => void,
  done: Done,
): void {
  disk.open(path, readOnly, (error, file) => {
    if (file === null) return done(error);
    readOn(file, take, (failed) => {
      file.close((closeError) => done(failed ?? closeError));
    });
  });
}

function readOn(file: DiskFile, take: (piece: Uint8Array) => void, done: Done): void {
  const piece = new Uint8Array(pieceBytes);
  let position = 0;
  const next = (error: DiskError | null, count: number): void => {
    if (error !== null || count === 0) return done(error);
    position += count;
    take(piece.subarray(0, count));
    file.read(piece, position, next);
  };
  file.read(piece, position, next);
}
