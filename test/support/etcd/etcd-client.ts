/**
 * A plain client of etcd's API, on Node's HTTP/2.
 */

import * as http2 from 'node:http2';
import type { MessageType, Writable } from '../../../src/core/wire/protobuf.ts';
import { decode, encode } from '../../../src/core/wire/protobuf.ts';

/** How a call ended. */
export interface Answer<T> {
  readonly messages: readonly T[];
  readonly code: number;
  readonly error: string;
}

/** A call to which more messages can be sent. */
export interface OpenCall<Q, T> {
  send(message: Q): void;
  /** The next message; null: the call has ended. */
  next(): Promise<T | null>;
  /** While it is paused, it reads nothing. */
  setPaused(isPaused: boolean): void;
  close(): void;
  readonly answer: Promise<Answer<T>>;
}

export class EtcdClient {
  /** Sent with each call. */
  token: string | undefined;
  headers: Readonly<Record<string, string>> = {};
  readonly #session: http2.ClientHttp2Session;

  /** @param address `host:port` */
  constructor(address: string) {
    this.#session = http2.connect(`http://${address}`);
    this.#session.on('error', () => undefined);
  }

  close(): void {
    this.#session.destroy();
  }

  /**
   * Makes a call with one request. @param method such as `KV/Range`
   * @param name of the package of its service
   */
  async call<Q, R>(
    method: string,
    types: readonly [MessageType<Q>, MessageType<R>],
    request: Writable<Q>,
    name = 'etcdserverpb',
  ): Promise<Answer<R>> {
    const call = this.open(method, types, { isUnary: true, name });
    call.send(request);
    return call.answer;
  }

  /** Opens a call. `isUnary`: it ends with its first request. */
  open<Q, R>(
    method: string,
    [requestType, responseType]: readonly [MessageType<Q>, MessageType<R>],
    { isUnary = false, name = 'etcdserverpb' } = {},
  ): OpenCall<Writable<Q>, R> {
    const stream = this.#session.request({
      ':method': 'POST',
      ':path': `/${name}.${method}`,
      'content-type': 'application/grpc',
      te: 'trailers',
      ...this.headers,
      ...(this.token !== undefined && { token: this.token }),
    });
    const messages: R[] = [];
    let taken = 0;
    let wake: () => void = () => undefined;
    let rest = Buffer.alloc(0);
    const arrived: Buffer[] = [];
    let missing = 0;
    let status: http2.IncomingHttpHeaders = {};
    let isClosed = false;
    stream.on('response', (headers) => {
      if (headers['grpc-status'] !== undefined) status = headers;
    });
    stream.on('trailers', (trailers) => {
      status = trailers;
    });
    stream.on('data', (bytes: Buffer) => {
      // A large message is joined once, when it is complete.
      arrived.push(bytes);
      missing -= bytes.length;
      if (missing > 0) return;
      rest = Buffer.concat([rest, ...arrived.splice(0)]);
      while (rest.length >= 5 && rest.length >= 5 + rest.readUInt32BE(1)) {
        const end = 5 + rest.readUInt32BE(1);
        messages.push(decode(responseType, Uint8Array.from(rest.subarray(5, end))));
        rest = rest.subarray(end);
      }
      missing = rest.length < 5 ? 0 : 5 + rest.readUInt32BE(1) - rest.length;
      wake();
    });
    stream.on('error', () => undefined);
    const answer = new Promise<Answer<R>>((resolve) => {
      stream.on('close', () => {
        isClosed = true;
        wake();
        const code = Number(status['grpc-status'] ?? 14);
        const error = decodeURIComponent(String(status['grpc-message'] ?? ''));
        resolve({ messages, code, error });
      });
    });
    const send = (request: Writable<Q>): void => {
      const framed = encode(requestType, request, new Uint8Array(5));
      framed[0] = 0;
      Buffer.from(framed.buffer, framed.byteOffset).writeUInt32BE(framed.length - 5, 1);
      if (isUnary) stream.end(framed);
      else stream.write(framed);
    };
    const next = async (): Promise<R | null> => {
      while (taken === messages.length && !isClosed) {
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
      }
      return messages[taken++] ?? null;
    };
    const setPaused = (isPaused: boolean): void => void stream[isPaused ? 'pause' : 'resume']();
    return { send, next, setPaused, close: () => stream.close(), answer };
  }
}
