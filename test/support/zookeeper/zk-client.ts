/**
 * One connection of a plain ZooKeeper client, over any socket: a real one, or one of a test. It
 * neither pings nor reconnects by itself. It throws if a reply is out of order or has extra bytes.
 */

import { createConnection } from 'node:net';
import { hostOf, portOf } from '../../../src/core/base/encoding/addresses.ts';
import {
  encodeRequest,
  FrameReader,
  int,
  long,
  type Request,
  type Result,
  sized,
} from './zk-codec.ts';

/** What a client sends first. */
export interface Hello {
  /** @default a new one */
  readonly session?: Pick<Session, 'id' | 'password'> | null;
  readonly lastZxid?: number;
  /** @default 30,000 */
  readonly timeoutMillis?: number;
  /** Null: the short form of old clients. @default false */
  readonly isReadOnly?: boolean | null;
}

/** The answer to it. The id is 0 if the session has expired. */
export interface Session {
  readonly id: bigint;
  readonly password: Buffer;
  readonly timeoutMillis: number;
  readonly isReadOnly: boolean | null;
}

/** A reply. After the loss of the connection it has the error −4 and the zxid 0. */
export interface Answer extends Result {
  readonly zxid: number;
}

export interface WatchEvent {
  readonly type: string;
  readonly path: string;
}

/** What a client uses of its socket. */
export interface ClientEnd {
  on(event: 'data', listener: (bytes: Uint8Array) => void): unknown;
  on(event: 'close' | 'error', listener: () => void): unknown;
  write(bytes: Uint8Array): unknown;
  destroy(): unknown;
}

const eventTypes = ['', 'created', 'deleted', 'data', 'children'];
const fixedXids: Partial<Record<Request['op'], number>> = { ping: -2, auth: -4 };

interface Waiting {
  readonly xid: number;
  readonly op: Request['op'];
  readonly answered: (answer: Answer) => void;
}

/** The frame of a `connect`. */
export function helloFrame(hello: Hello): Buffer {
  const { session, lastZxid = 0, timeoutMillis = 30_000, isReadOnly = false } = hello;
  const own = [long(session?.id ?? 0), sized(session?.password ?? Buffer.alloc(16))];
  const flag = isReadOnly === null ? [] : [Buffer.of(Number(isReadOnly))];
  return sized(int(0), long(lastZxid), int(timeoutMillis), ...own, ...flag);
}

export class ZkClient {
  /** Null until the server has answered. */
  session: Session | null = null;
  isClosed = false;
  /** The events that nobody has taken yet, as `data /a`. */
  readonly events: string[] = [];
  onEvent = ({ type, path }: WatchEvent): void => void this.events.push(`${type} ${path}`);
  /** Called once: with the answer to the hello, or with null if the connection ends before. */
  onSession: (session: Session | null) => void = () => {};
  onClose: () => void = () => {};
  readonly socket: ClientEnd;
  readonly #waiting: Waiting[] = [];
  readonly #pings: Waiting[] = [];
  #bytes: Buffer = Buffer.alloc(0);
  #xid = 0;

  constructor(socket: ClientEnd, hello: Hello = {}) {
    this.socket = socket;
    socket.on('error', () => undefined);
    socket.on('data', (bytes) => this.#received(bytes));
    socket.on('close', () => this.close());
    socket.write(helloFrame(hello));
  }

  /** Connects to `host:port`, or over a socket. It resolves also if the server gives no session. */
  static connect(to: string | ClientEnd, hello: Hello = {}): Promise<ZkClient> {
    const isAddress = typeof to === 'string';
    const socket = isAddress ? createConnection(portOf(to), hostOf(to)).setNoDelay() : to;
    const client = new ZkClient(socket, hello);
    return new Promise((resolve) => {
      client.onSession = () => resolve(client);
    });
  }

  send(request: Request, answered: (answer: Answer) => void): void {
    if (this.isClosed) return answered({ error: -4, zxid: 0 });
    const { op } = request;
    const xid = fixedXids[op] ?? ++this.#xid;
    (op === 'ping' ? this.#pings : this.#waiting).push({ xid, op, answered });
    this.socket.write(encodeRequest(xid, request));
  }

  call(request: Request): Promise<Answer> {
    return new Promise((resolve) => this.send(request, resolve));
  }

  /** Ends the connection, but not the session. */
  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.socket.destroy();
    if (this.session === null) this.onSession(null);
    for (const { answered } of [...this.#waiting, ...this.#pings]) answered({ error: -4, zxid: 0 });
    this.onClose();
  }

  #received(bytes: Uint8Array): void {
    this.#bytes = Buffer.concat([this.#bytes, bytes]);
    while (!this.isClosed && this.#bytes.length >= 4) {
      const end = 4 + this.#bytes.readInt32BE();
      if (this.#bytes.length < end) return;
      const frame = new FrameReader(this.#bytes.subarray(4, end));
      this.#bytes = this.#bytes.subarray(end);
      if (this.session === null) this.#welcomed(frame);
      else this.#frame(frame);
    }
  }

  #welcomed(frame: FrameReader): void {
    const [, timeoutMillis, id] = [frame.int(), frame.int(), frame.long()];
    const password = frame.raw(frame.int());
    const isReadOnly = frame.remaining > 0 ? frame.raw(1)[0] === 1 : null;
    this.session = { id, password, timeoutMillis, isReadOnly };
    this.onSession(this.session);
  }

  #frame(frame: FrameReader): void {
    const [xid, zxid, error] = [frame.int(), Number(frame.long()), frame.int()];
    if (xid === -1) {
      const [type = '', , path] = [eventTypes[frame.int()], frame.int(), frame.string()];
      return this.onEvent({ type, path });
    }
    const waiting = (xid === -2 ? this.#pings : this.#waiting).shift();
    if (waiting?.xid !== xid) throw new Error(`a reply to ${xid} in place of ${waiting?.xid}`);
    const result = error === 0 ? frame.result(waiting.op) : { error };
    if (frame.remaining > 0) throw new Error(`${frame.remaining} extra bytes for ${waiting.op}`);
    waiting.answered({ zxid, ...result });
  }
}

/** Sends a four-letter word to `host:port`. @returns the answer; empty if there is none. */
export function askWord(address: string, word: string): Promise<string> {
  const socket = createConnection(portOf(address), hostOf(address));
  socket.on('error', () => undefined).write(word);
  let text = '';
  socket.on('data', (bytes) => {
    text += bytes;
  });
  return new Promise((resolve) => socket.once('close', () => resolve(text)));
}
