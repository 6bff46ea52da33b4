/**
 * A client's gRPC connection over a simulated socket, with the real frames of HTTP/2. It behaves
 * like grpc-go: it cancels a call at its deadline, and takes a call above the last id of a GOAWAY
 * as not sent. It ignores the server's flow control, because its requests are small.
 */

import { statusCode } from '../../../src/grpc/grpc-status.js';
import { decode, encode, type MessageType, type Writable } from '../../../src/grpc/protobuf.js';
import { frameFlag, frameHeaderBytes, frameType, u32, u32At } from '../../../src/http2/frames.js';
import { HpackDecoder, HpackEncoder } from '../../../src/http2/hpack.js';
import { preface } from '../../../src/http2/http2-connection.js';
import { errorCode } from '../../../src/http2/http2-error.js';
import { frame } from '../../http2/http2-peer.js';
import { demand } from '../checkers/violation.js';
import type { Party } from '../env/connection.js';
import type { Network } from '../env/network.js';
import { SimSocket } from '../env/sim-socket.js';

const dialMillisMax = 3000;

/** Size of the compression flag and the length before each message, bytes. */
const prefixBytes = 5;

/** The id of the setting for the window of each stream. */
const initialWindowSize = 4;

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
  readonly #encoder = new HpackEncoder();
  readonly #decoder = new HpackDecoder();
  readonly #streams = new Map<number, Stream>();
  /** Null until it is connected. */
  #socket: SimSocket | null = null;
  readonly #early: Uint8Array[] = [];
  #rest: Uint8Array = new Uint8Array(0);
  #lastId = -1;

  /** @param windowBytes what the server may send on a call before the client has read it */
  constructor(party: Party, network: Network, address: string, windowBytes: number) {
    this.#party = party;
    this.#windowBytes = windowBytes;
    this.#early.push(Buffer.from(preface));
    this.#frame(frameType.settings, 0, 0, [0, initialWindowSize, ...u32(windowBytes)]);
    this.#frame(frameType.windowUpdate, 0, 0, u32(1 << 30));
    network.dial(party, address, 'etcd', dialMillisMax, (end) => {
      if (end === null) return this.#endAbove(0, notSent);
      const socket = new SimSocket(end, network);
      this.#socket = socket;
      socket.on('data', (bytes) => this.#receive(bytes));
      socket.on('close', () => this.#endAbove(0, connectionLost));
      for (const bytes of this.#early.splice(0)) socket.write(bytes);
    });
  }

  open<Q, R>(rpc: Rpc<Q, R>, plan: CallPlan<R>): OpenCall<Q> {
    this.#lastId += 2;
    const id = this.#lastId;
    const state = { rest: new Uint8Array(0), received: 0, isStalled: false };
    const stream: Stream = { type: rpc.response, plan: plan as CallPlan<unknown>, ...state };
    this.#streams.set(id, stream);
    const { timeoutMillis, metadata = [] } = plan;
    const headers = [':method', 'POST', ':scheme', 'http', ':path', rpc.path];
    headers.push('content-type', 'application/grpc', ...metadata);
    if (timeoutMillis !== undefined) {
      headers.push('grpc-timeout', `${timeoutMillis}m`);
      this.#party.process.after(timeoutMillis, () => this.#cancel(id));
    }
    const block = this.#encoder.encode(headers, () => true);
    this.#frame(frameType.headers, frameFlag.endHeaders, id, block);
    return {
      send: (request, isLast = false) => {
        const bytes = encode(rpc.request, request, new Uint8Array(prefixBytes));
        bytes.set([0, ...u32(bytes.length - prefixBytes)]);
        this.#frame(frameType.data, isLast ? frameFlag.endStream : 0, id, bytes);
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

  #frame(...parts: Parameters<typeof frame>): void {
    if (this.#socket === null) this.#early.push(frame(...parts));
    else this.#socket.write(frame(...parts));
  }

  #receive(chunk: Uint8Array): void {
    let bytes = joined(this.#rest, chunk);
    while (bytes.length >= frameHeaderBytes) {
      const end = frameHeaderBytes + (u32At(bytes, 0) >>> 8);
      if (bytes.length < end) break;
      const payload = bytes.subarray(frameHeaderBytes, end);
      this.#handle(bytes[3] as number, bytes[4] as number, u32At(bytes, 5), payload);
      bytes = bytes.subarray(end);
    }
    this.#rest = bytes;
  }

  #handle(type: number, flags: number, id: number, payload: Uint8Array): void {
    if (type === frameType.data) this.#data(id, payload);
    else if (type === frameType.headers) this.#headers(id, payload);
    else if (type === frameType.settings && flags === 0) this.#frame(type, frameFlag.ack, 0);
    else if (type === frameType.rstStream || type === frameType.goAway) {
      const code = u32At(payload, type === frameType.goAway ? 4 : 0);
      demand(code === errorCode.none, () => `a correct client got error ${code} of HTTP/2`);
      if (type === frameType.goAway) this.#endAbove(u32At(payload, 0), sentAway);
    }
  }

  #headers(id: number, block: Uint8Array): void {
    const headers = new Map<string, string>();
    this.#decoder.decode(block, (name, value) => void headers.set(name, value));
    const code = headers.get('grpc-status');
    const message = decodeURIComponent(headers.get('grpc-message') ?? '');
    if (code !== undefined) this.#end(id, { code: Number(code), message });
  }

  #data(id: number, payload: Uint8Array): void {
    const stream = this.#streams.get(id);
    if (stream === undefined) return;
    stream.received += payload.length;
    demand(stream.received <= this.#windowBytes, () => 'a server sent beyond the window of a call');
    this.#widen(id, stream);
    let bytes = joined(stream.rest, payload);
    while (bytes.length >= prefixBytes && bytes.length >= prefixBytes + u32At(bytes, 1)) {
      const end = prefixBytes + u32At(bytes, 1);
      stream.plan.message(decode(stream.type, bytes.subarray(prefixBytes, end)));
      bytes = bytes.subarray(end);
    }
    stream.rest = bytes;
  }

  #widen(id: number, stream: Stream): void {
    if (stream.isStalled || stream.received < this.#windowBytes / 2) return;
    if (this.#streams.has(id)) this.#frame(frameType.windowUpdate, 0, id, u32(stream.received));
    stream.received = 0;
  }

  #cancel(id: number): void {
    if (!this.#streams.has(id)) return;
    this.#frame(frameType.rstStream, 0, id, u32(errorCode.cancel));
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

function joined(rest: Uint8Array, more: Uint8Array): Uint8Array {
  return rest.length === 0 ? more : Buffer.concat([rest, more]);
}
