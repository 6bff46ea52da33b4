/**
 * The server's end of Batch for tests of the transport: it passes messages on unread.
 */

import type { Socket } from 'node:net';
import { wholeOf } from '../../../src/core/base/encoding/byte-parts.ts';
import type { ClientStream } from '../../../src/core/transport/transport.ts';
import { MessageSplitter, prefixOf } from '../../../src/service/proto/grpc/message-splitter.ts';

/** The next message from such a server to a client, as text. */
export function nextText(client: ClientStream): Promise<string> {
  return new Promise((resolve) => {
    client.onFrames((frames) => {
      const first = frames.find(({ length }) => length > 0);
      if (first !== undefined) resolve(Buffer.from(first).toString());
    });
  });
}

/** Serves a connection of the library. It begins with an empty message, in place of the hello. */
export function serveBatch(stream: Socket): ClientStream {
  stream.on('error', () => undefined).write(prefixOf(0));
  const splitter = new MessageSplitter();
  return {
    clientId: '',
    silentMillis: 0,
    receivedBytes: 0,
    send: (frames) => {
      if (!stream.writable) return false;
      for (const frame of frames.map(wholeOf))
        stream.write(Buffer.concat([prefixOf(frame.length), frame]));
      return true;
    },
    onFrames: (handler) => stream.on('data', (chunk: Uint8Array) => handler(splitter.add(chunk))),
    onDrain: (handler) => stream.on('drain', handler),
    onClose: (handler) => stream.on('close', () => handler('closed')),
    close: () => stream.end(),
  };
}
