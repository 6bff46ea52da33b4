/**
 * Writes to an HTTP/2 stream through its native handle. For each write, Node's stream classes make
 * several closures, queue a tick and touch about ten objects. An event for many watchers is one
 * write to each of their streams, whose objects are no longer in the CPU's cache.
 *
 * It uses internals of Node (docs/dev/internals.md). They are learnt from a stream's ordinary
 * write. If Node does not write as expected there, all writes stay ordinary ones.
 */

import type { ServerHttp2Stream } from 'node:http2';

/** Node's `WriteWrap`: a write that the native code has not finished. */
interface WriteRequest {
  /** Keeps the bytes from being collected while the native code reads them. */
  buffer: Uint8Array;
  oncomplete: (status: number) => void;
}

/** Node's native handle of an HTTP/2 stream. */
export interface StreamHandle {
  /** @returns 0, or the number of an error */
  writeBuffer(request: WriteRequest, bytes: Uint8Array): number;
}

/** The class of Node's write requests, which no module exports; undefined: it is not known yet. */
let WriteWrap: (new () => WriteRequest) | undefined;

/** The property under which a stream has its handle. */
let handleKey: symbol | undefined;

/** Returns the native handle of an open stream; undefined: this version of Node hides it. */
export function handleOf(stream: ServerHttp2Stream): StreamHandle | undefined {
  handleKey ??= Object.getOwnPropertySymbols(stream).find((key) => key.description === 'kHandle');
  const handle = handleKey && (stream as unknown as Record<symbol, StreamHandle>)[handleKey];
  return typeof handle?.writeBuffer === 'function' ? handle : undefined;
}

/** Writes bytes to a stream that is neither ended nor closed, and has no write in progress.
 * @param done called in a later turn, when the bytes have left or the stream is destroyed */
export function writeDirectly(
  stream: ServerHttp2Stream,
  handle: StreamHandle,
  bytes: Uint8Array,
  done: () => void,
): void {
  if (WriteWrap === undefined) return writeAndLearn(stream, handle, bytes, done);
  const request = new WriteWrap();
  request.buffer = bytes;
  request.oncomplete = (status) => {
    if (status < 0) stream.destroy();
    done();
  };
  if (handle.writeBuffer(request, bytes) !== 0) stream.destroy();
}

/** Writes in the ordinary way, and notes the class of the request that Node gives the handle. */
function writeAndLearn(...[stream, handle, bytes, done]: Parameters<typeof writeDirectly>): void {
  const { writeBuffer } = handle;
  handle.writeBuffer = (request, data) => {
    if (typeof request.oncomplete === 'function') WriteWrap = request.constructor as never;
    return writeBuffer.call(handle, request, data);
  };
  try {
    stream.write(bytes, done);
  } finally {
    Reflect.deleteProperty(handle, 'writeBuffer');
  }
}
