/**
 * A client's gRPC connection over a simulated socket, with the frames of sim-http2.ts. It behaves
 * like grpc-go: it cancels a call at its deadline, and takes a call above the last id of a GOAWAY
 * as not sent. It ignores the server's flow control, because its requests are small.
 */

import {
  decode,
  encode,
  type MessageType,
  type Writable,
} from '../../../src/core/wire/protobuf.ts';
import { statusCode } from '../../../src/service/proto/grpc/grpc-status.ts';
import type { Headers } from '../../../src/service/proto/grpc/http2-stream.ts';
import { u32 } from '../../support/api/http2-frames.ts';
import { demand } from '../checkers/violation.ts';
import type { Party } from '../env/connection.ts';
import type { Network } from '../env/network.ts';
import { type Frame, readFrames, writeFrame } from '../env/sim-http2.ts';
import { SimSocket } from '../env/sim-socket.ts';

const dialMillisMax = 3000;

/** Size of the compression flag and the length before each message, bytes. */
const prefixBytes = 5;

/** A method of a service. */
export interface Rpc<Q = unknown, R = unknown> {
  readonly path: string;
  readonly request: MessageType<Q>;
  readonly response: MessageType<R>;
}

/** How a call has ended. */
export interface Status {
  readonly code: number;
  readonly message: string;
}

/** The connection was lost during the call. */
export const connectionLost: Status = { code: statusCode.unavailable, message: 'connection lost' };

/** The server has not processed the call. gRPC would repeat it at another one. */
export const notSent: Status = { code: statusCode.unavailable, message: 'not sent' };

/** A call was ended by GOAWAY, with the same meaning. */
export const sentAway: Status = { code: statusCode.unavailable, message: 'sent away' };

/** The server has ended the call, because it leaves. It may have been processed. */
export const stopped: Status = { code: statusCode.unavailable, message: 'this server is stopping' };

const tooLate: Status = { code: statusCode.deadlineExceeded, message: 'context deadline exceeded' };

/** A call to make, and its receiver. Neither function is called within `open`. */
export interface CallPlan<R> {
  /** @default no deadline */
  readonly timeoutMillis?: number | undefined;
  /** Names and values. */
  readonly metadata?: readonly string[];
  message(response: R): void;
  /** Called once. */
  ended(status: Status): void;
}

/** A call that is under way. */
export interface OpenCall<Q> {
  send(request: Writable<Q>, isLast?: boolean): void;
  /** Does not open the window of this call for a time, as if its program did not read. */
  stall(millis: number): void;
}

interface Stream {
  readonly type: MessageType;
  readonly plan: CallPlan<unknown>;
  /** The start of a message that has not arrived completely. */
  rest: Uint8Array;
  /** Bytes received since the last window update. */
  received: number;
  isStalled: boolean;
}

export class GrpcChannel {
  /** False when it takes no more calls. */
  isUsable = true;
  readonly #party: Party;
  readonly #windowBytes: number;
  readonly #streams = new Map<number, Stream>();
  /** Null until it is connected. */
  #socket: SimSocket | null = null;
  readonly #early: Frame[] = [];
  #lastId = -1;

  /** @param windowBytes what the server may send on a call before the client has read it */
  constructor(party: Party, network: Network, address: string, windowBytes: number) {
    this.#party = party;
    this.#windowBytes = windowBytes;
    network.dial(party, address, 'etcd', dialMillisMax, (end) => {
      if (end === null) return this.#endAbove(0, notSent);
      const socket = new SimSocket(end, network);
      this.#socket = socket;
      readFrames(socket, (frame) => this.#handle(frame));
      socket.on('close', () => this.#endAbove(0, connectionLost));
      for (const frame of this.#early.splice(0)) writeFrame(socket, frame);
    });
  }

  open<Q, R>(rpc: Rpc<Q, R>, plan: CallPlan<R>): OpenCall<Q> {
    this.#lastId += 2;
    const id = this.#lastId;
    const state = { rest: new Uint8Array(0), received: 0, isStalled: false };
    const stream: Stream = { type: rpc.response, plan: plan as CallPlan<unknown>, ...state };
    this.#streams.set(id, stream);
    const { timeoutMillis, metadata = [] } = plan;
    const headers: Record<string, string | undefined> = { ':path': rpc.path };
    for (let at = 0; at < metadata.length; at += 2) headers[metadata[at] ?? ''] = metadata[at + 1];
    if (timeoutMillis !== undefined) {
      headers['grpc-timeout'] = `${timeoutMillis}m`;
      this.#party.process.after(timeoutMillis, () => this.#cancel(id));
    }
    this.#send({ type: 'headers', id, headers });
    this.#send({ type: 'window', id, bytes: this.#windowBytes });
    return {
      send: (request, isLast = false) => {
        const bytes = encode(rpc.request, request, new Uint8Array(prefixBytes));
        bytes.set([0, ...u32(bytes.length - prefixBytes)]);
        this.#send({ type: 'data', id, base64: Buffer.from(bytes).toString('base64'), isLast });
      },
      stall: (millis) => {
        stream.isStalled = true;
        this.#party.process.after(millis, () => {
          stream.isStalled = false;
          this.#widen(id, stream);
        });
      },
    };
  }

  #send(frame: Frame): void {
    if (this.#socket === null) this.#early.push(frame);
    else writeFrame(this.#socket, frame);
  }

  #handle(frame: Frame): void {
    if (frame.type === 'data') this.#data(frame.id, Buffer.from(frame.base64, 'base64'));
    else if (frame.type === 'headers') this.#headers(frame.id, frame.headers);
    else this.#endAbove(frame.id, sentAway);
  }

  #headers(id: number, headers: Headers): void {
    const code = headers['grpc-status'];
    const message = decodeURIComponent(headers['grpc-message'] ?? '');
    if (code !== undefined) this.#end(id, { code: Number(code), message });
  }

  #data(id: number, payload: Uint8Array): void {
    const stream = this.#streams.get(id);
    if (stream === undefined) return;
    stream.received += payload.length;
    demand(stream.received <= this.#windowBytes, () => 'a server sent beyond the window of a call');
    this.#widen(id, stream);
    let bytes = Buffer.concat([stream.rest, payload]);
    while (bytes.length >= prefixBytes && bytes.length >= prefixBytes + bytes.readUInt32BE(1)) {
      const end = prefixBytes + bytes.readUInt32BE(1);
      stream.plan.message(decode(stream.type, bytes.subarray(prefixBytes, end)));
      bytes = bytes.subarray(end);
    }
    stream.rest = bytes;
  }

  #widen(id: number, stream: Stream): void {
    if (stream.isStalled || stream.received < this.#windowBytes / 2) return;
    if (this.#streams.has(id)) this.#send({ type: 'window', id, bytes: stream.received });
    stream.received = 0;
  }

  #cancel(id: number): void {
    if (!this.#streams.has(id)) return;
    this.#send({ type: 'reset', id });
    this.#end(id, tooLate);
  }

  #endAbove(lastId: number, status: Status): void {
    this.isUsable = false;
    for (const id of this.#streams.keys()) if (id > lastId) this.#end(id, status);
  }

  #end(id: number, status: Status): void {
    const stream = this.#streams.get(id);
    this.#streams.delete(id);
    stream?.plan.ended(status);
  }
}
