/**
 * Sends one input of a fuzzer in a call of Batch, after a login and the start of a session.
 */

import { connect } from 'node:http2';
import type { Duplex } from 'node:stream';
import { setTimeout } from 'node:timers/promises';
import type { TLSSocket } from 'node:tls';
import { decode, encode, type Writable } from '../../src/core/wire/protobuf.ts';
import { BatchRequest, Session } from '../../src/proto/generated/quorate/v1/quorate.ts';
import { batchResponseOf } from '../../src/service/proto/client/api.ts';
import { batchHeaders } from '../../src/service/proto/grpc/batch-headers.ts';
import { MessageSplitter, prefixOf } from '../../src/service/proto/grpc/message-splitter.ts';
import { joined } from './chance.ts';

/** How long calls may wait before the client cancels them, milliseconds. */
const waitMillis = 100;

/**
 * @param isDirect the socket has asked for Batch without HTTP/2
 * @param inputOf gets the id of the session, or 0 if there is none
 * @returns the answer, when the server has ended the call
 */
export function exchangeBatch(
  { socket, isDirect }: { readonly socket: TLSSocket; readonly isDirect: boolean },
  token: string | null,
  inputOf: (session: number) => Uint8Array,
): Promise<Buffer> {
  const overHttp2 = (): Duplex => {
    const client = connect('https://fuzzed', { createConnection: () => socket });
    return client.on('error', () => undefined).request(batchHeaders);
  };
  const stream = isDirect ? socket : overHttp2();
  const write = (bytes: Uint8Array) => stream.write(joined(prefixOf(bytes.length), bytes));
  const post = (message: Writable<BatchRequest>) => write(encode(BatchRequest, message));
  const send = async (session: number): Promise<void> => {
    const input = inputOf(session);
    write(input);
    await setTimeout(waitMillis);
    post({ calls: idsIn(input).map((id) => ({ id, cancel: true })) });
    stream.end();
  };
  const login = token === null ? null : ({ $case: 'token', value: token } as const);
  post({ login, calls: [{ id: 1, method: 'OpenSession' }] });
  const [chunks, splitter] = [[] as Buffer[], new MessageSplitter()];
  let hasSent = false;
  return new Promise((done, fail) => {
    stream.on('error', () => undefined).on('end', () => done(Buffer.concat(chunks)));
    stream.on('close', () => done(Buffer.concat(chunks)));
    stream.on('data', (chunk: Buffer) => {
      if (chunks.length < 100) chunks.push(chunk);
      if (hasSent) return;
      const [opened] = splitter.add(chunk).flatMap((bytes) => batchResponseOf(bytes).results);
      hasSent = opened !== undefined;
      if (opened !== undefined) send(decode(Session, opened.response).session).catch(fail);
    });
  });
}

/** A message that cannot be read ends the stream by itself. */
function idsIn(input: Uint8Array): readonly number[] {
  try {
    return decode(BatchRequest, input).calls.map(({ id }) => id);
  } catch {
    return [];
  }
}
