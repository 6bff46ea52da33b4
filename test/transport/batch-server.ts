/**
 * The server's end of Batch for tests of the transport: HTTP/2 that passes messages on unread.
 */

import { performServerHandshake, type ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import { MessageSplitter, prefixOf } from '../../src/grpc/message-splitter.js';
import type { ClientStream } from '../../src/network/transport.js';

/** Serves a connection. @param accepted gets each of its calls */
export function serveBatches(socket: Socket, accepted: (stream: ClientStream) => void): void {
  const session = performServerHandshake(socket).on('error', () => undefined);
  session.on('stream', (stream) => accepted(endOf(stream)));
}

function endOf(stream: ServerHttp2Stream): ClientStream {
  stream.on('error', () => undefined).on('end', () => stream.end());
  stream.respond({ ':status': 200, 'content-type': 'application/grpc' });
  const splitter = new MessageSplitter();
  return {
    clientId: '',
    silentMillis: 0,
    send: (frames) => {
      if (!stream.writable) return false;
      for (const frame of frames) stream.write(Buffer.concat([prefixOf(frame.length), frame]));
      return true;
    },
    onFrames: (handler) => stream.on('data', (chunk: Uint8Array) => handler(splitter.add(chunk))),
    onDrain: (handler) => stream.on('drain', handler),
    onClose: (handler) => stream.on('close', () => handler('closed')),
    close: () => stream.end(),
  };
}
