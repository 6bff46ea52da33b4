/**
 * Keeps the writes to a TLS socket short. Node.js encrypts all bytes of a write into one buffer,
 * and keeps that until the connection ends. So each idle client would hold as much memory as its
 * largest reply, outside the heap and outside every limit.
 */

import type { Socket } from 'node:net';
import { clientWriteBytesMax } from '../../base/limits.ts';

type WriteAll = NonNullable<Socket['_writev']>;
type Chunks = Parameters<WriteAll>[0];

/** Makes a socket divide its long writes. Its callers notice no difference. */
export function keepWritesShort(socket: Pick<Socket, '_write' | '_writev'>): void {
  const write = socket._write.bind(socket);
  const writeAll = (socket._writev as WriteAll).bind(socket);
  socket._writev = (chunks, done) => {
    const pieces = piecesOf(chunks);
    const next = (error?: Error | null): void => {
      const piece = error ? undefined : pieces.next().value;
      if (piece === undefined) done(error);
      else writeAll(piece, next);
    };
    next();
  };
  socket._write = (chunk, encoding, done) => {
    if (chunk.length <= clientWriteBytesMax) write(chunk, encoding, done);
    else socket._writev?.([{ chunk, encoding }], done);
  };
}

/** Splits the chunks of one write into several lists, each with at most `clientWriteBytesMax`
 * bytes. */
function* piecesOf(chunks: Chunks): Generator<Chunks, undefined> {
  let piece: Chunks = [];
  let room = clientWriteBytesMax;
  for (const { chunk, encoding } of chunks) {
    let rest: Buffer = typeof chunk === 'string' ? Buffer.from(chunk, encoding) : chunk;
    while (rest.length > room) {
      yield [...piece, { chunk: rest.subarray(0, room), encoding }];
      [rest, piece, room] = [rest.subarray(room), [], clientWriteBytesMax];
    }
    piece.push({ chunk: rest, encoding });
    room -= rest.length;
  }
  yield piece;
}
