/**
 * Reads a large file from its beginning to its end, for callers that look at each byte once and
 * keep none.
 */

import { type Disk, type DiskError, type DiskFile, type Done, readOnly } from './disk.js';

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
