/**
 * Unary gRPC calls over one HTTP/2 connection, for load generators: as much of RFC 9113 and RFC
 * 7541 as a client that sends small messages needs. Headers are sent as references to what the
 * server keeps from the first call, those of replies are not decoded. Node's own http2 makes a
 * stream with its events of each call: that work would limit what is measured.
 */

import type { ClientOptions } from '../load-client.ts';
import { dial, TurnSocket } from './turn-socket.ts';

const frame = {
  data: 0,
  headers: 1,
  reset: 3,
  settings: 4,
  ping: 6,
  goAway: 7,
  window: 8,
} as const;
const flag = { ack: 1, endStream: 1, endHeaders: 4 } as const;
const headerBytes = 9;
/** The most that a frame may carry, unless the server says more. */
const frameBytesMax = 16_384;
/** Of a gRPC message: a flag for compression and its length. */
const prefixBytes = 5;

const setting = { headerTableSize: 1, initialWindow: 4 } as const;
const windowMax = 0x7fff_ffff;
const windowDefault = 65_535;
/** When so much of the connection's window is used, it is opened again. */
const windowStep = 0x2000_0000;

/** Entries of the static table of RFC 7541: the method POST, the schemes, and names. */
const staticPost = 0x83;
const staticScheme = { http: 0x86, https: 0x87 } as const;
const staticName = { authority: 1, path: 4, contentType: 31 } as const;
const staticEntries = 61;

/** @param error null: the call went well, and `reply` is its message. */
export type Replied = (error: Error | null, reply: Buffer) => void;

interface Call {
  readonly replied: Replied;
  /** The reply as far as it has come, with its prefix. */
  readonly parts: Buffer[];
  /** The server sends many messages. */
  readonly isStream: boolean;
  readonly stream: number;
  readonly message: Uint8Array;
  /** Bytes that were sent, with the prefix, and bytes that the server has added to the window. */
  sent: number;
  granted: number;
}

const nothing = Buffer.alloc(0);

/** The calls of one connection. */
export class UnaryCalls {
  readonly #address: string;
  readonly #closed: () => void;
  readonly #timeoutMillis: number | undefined;
  readonly #scheme: number;
  readonly #calls = new Map<number, Call>();
  /** Calls that the server's windows have no space for. */
  readonly #waiting = new Set<Call>();
  /** The window with which a call begins. */
  #callWindow = windowDefault;
  /** Headers that the server keeps, in the order in which it was notified of them. */
  readonly #kept: string[] = [];
  readonly #blocks = new Map<string, Uint8Array>();
  readonly #socket: TurnSocket;
  #nextStream = 1;
  #sendWindow = windowDefault;
  #received = 0;

  /** @param closed called once when the connection is gone, after all its calls have failed.
   * @param options the server is told the time limit with each call */
  constructor(
    address: string,
    closed: () => void,
    { timeoutMillis, ca }: Pick<ClientOptions, 'timeoutMillis' | 'ca'> = {},
  ) {
    this.#timeoutMillis = timeoutMillis;
    this.#scheme = ca === undefined ? staticScheme.http : staticScheme.https;
    this.#address = address;
    this.#closed = closed;
    this.#socket = new TurnSocket(dial(address, ca, ['h2']), {
      take: (bytes) => this.#take(bytes),
      closed: (reason) => this.#end(reason),
    });
    this.#shakeHands();
  }

  /**
   * @param path `/package.Service/Method`.
   * @param isStream the call stays open, and `replied` gets each message of the server.
   */
  call(path: string, message: Uint8Array, replied: Replied, isStream = false): void {
    const stream = this.#nextStream;
    this.#nextStream += 2;
    const call = { replied, parts: [], isStream, stream, message, sent: 0, granted: 0 };
    this.#calls.set(stream, call);
    const headers = this.#headers(path);
    this.#frame(frame.headers, flag.endHeaders, stream, headers.length);
    this.#socket.write(headers);
    if (!this.#send(call)) this.#waiting.add(call);
  }

  /** Sends as much of the message as the windows allow. @returns whether that was all */
  #send(call: Call): boolean {
    const { message } = call;
    const total = prefixBytes + message.length;
    while (call.sent < total) {
      const window = Math.min(this.#sendWindow, this.#callWindow + call.granted - call.sent);
      const length = Math.min(total - call.sent, frameBytesMax, window);
      if (length < (call.sent === 0 ? prefixBytes : 1)) return false;
      const end = call.sent + length;
      this.#frame(
        frame.data,
        end === total && !call.isStream ? flag.endStream : 0,
        call.stream,
        length,
      );
      if (call.sent === 0) {
        const at = this.#socket.space(prefixBytes);
        this.#socket.bytes[at] = 0;
        this.#socket.bytes.writeUInt32BE(message.length, at + 1);
      }
      this.#socket.write(message.subarray(Math.max(0, call.sent - prefixBytes), end - prefixBytes));
      this.#sendWindow -= length;
      call.sent = end;
    }
    return true;
  }

  close(): void {
    this.#socket.close();
  }

  #shakeHands(): void {
    this.#socket.write(Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'));
    // No table for headers of replies: they are alike then, and need no decoding.
    const settings = Buffer.alloc(12);
    settings.writeUInt16BE(setting.headerTableSize, 0);
    settings.writeUInt16BE(setting.initialWindow, 6);
    settings.writeUInt32BE(windowMax, 8);
    this.#frame(frame.settings, 0, 0, settings.length);
    this.#socket.write(settings);
    this.#openWindow(windowMax - windowDefault);
  }

  #frame(type: number, flags: number, stream: number, length: number): void {
    const at = this.#socket.space(headerBytes);
    const { bytes } = this.#socket;
    bytes.writeUIntBE(length, at, 3);
    bytes[at + 3] = type;
    bytes[at + 4] = flags;
    bytes.writeUInt32BE(stream, at + 5);
  }

  #openWindow(count: number): void {
    this.#frame(frame.window, 0, 0, 4);
    const at = this.#socket.space(4);
    this.#socket.bytes.writeUInt32BE(count, at);
  }

  /** The block of headers of a call. The few paths and the rest fit into the server's table. */
  #headers(path: string): Uint8Array {
    const known = this.#blocks.get(path);
    if (known !== undefined) return known;
    const block = this.#makeHeaders(path);
    // Sent once in full, after that by reference: a new entry moves those of all other blocks.
    if (block.isNew) this.#blocks.clear();
    else this.#blocks.set(path, block.bytes);
    return block.bytes;
  }

  #makeHeaders(path: string): { readonly bytes: Uint8Array; readonly isNew: boolean } {
    const lines = [
      [staticName.path, ':path', path],
      [staticName.authority, ':authority', this.#address],
      [staticName.contentType, 'content-type', 'application/grpc'],
      [0, 'te', 'trailers'],
      ...(this.#timeoutMillis ? [[0, 'grpc-timeout', `${this.#timeoutMillis}m`] as const] : []),
    ] as const;
    const block = [staticPost, this.#scheme];
    // Found before any is added: adding one moves the others.
    const places = lines.map(([, name, value]) => this.#kept.indexOf(`${name} ${value}`));
    const count = this.#kept.length;
    const isKnown = places.every((place) => place >= 0);
    lines.forEach(([known, name, value], line) => {
      const place = places[line] as number;
      if (isKnown) {
        block.push(0x80 | (staticEntries + count - place));
        return;
      }
      // A call with anything new says all of it again: it happens once for each path.
      block.push(0x40 | known);
      if (known === 0) block.push(name.length, ...Buffer.from(name));
      block.push(value.length, ...Buffer.from(value));
      this.#kept.push(`${name} ${value}`);
    });
    return { bytes: Uint8Array.from(block), isNew: !isKnown };
  }

  #take(bytes: Buffer): number {
    let at = 0;
    while (bytes.length - at >= headerBytes) {
      const length = bytes.readUIntBE(at, 3);
      const end = at + headerBytes + length;
      if (end > bytes.length) break;
      const [type, flags] = [bytes[at + 3] as number, bytes[at + 4] as number];
      const stream = bytes.readUInt32BE(at + 5);
      this.#arrived({ type, flags, stream }, bytes.subarray(at + headerBytes, end));
      at = end;
    }
    if (this.#received > windowStep) {
      this.#openWindow(this.#received);
      this.#received = 0;
    }
    return at;
  }

  #arrived(head: { type: number; flags: number; stream: number }, payload: Buffer): void {
    const { type, flags, stream } = head;
    if (type === frame.data || type === frame.headers || type === frame.reset) {
      const call = this.#calls.get(stream);
      if (call === undefined) return;
      if (type === frame.data) {
        this.#received += payload.length;
        call.parts.push(payload);
        if (call.isStream) deliver(call);
      }
      if (type === frame.reset || (flags & flag.endStream) !== 0)
        this.#ended(stream, call, payload);
    } else if (type === frame.ping && (flags & flag.ack) === 0) {
      this.#frame(frame.ping, flag.ack, 0, payload.length);
      this.#socket.write(payload);
    } else if (type === frame.settings && (flags & flag.ack) === 0) {
      this.#settings(payload);
    } else if (type === frame.window) {
      const call = this.#calls.get(stream);
      if (stream === 0) this.#sendWindow += payload.readUInt32BE(0);
      else if (call !== undefined) call.granted += payload.readUInt32BE(0);
      this.#release();
    } else if (type === frame.goAway) {
      this.#socket.close();
    }
  }

  #settings(payload: Buffer): void {
    for (let at = 0; at < payload.length; at += 6) {
      const isWindow = payload.readUInt16BE(at) === setting.initialWindow;
      if (isWindow) this.#callWindow = payload.readUInt32BE(at + 2);
    }
    this.#frame(frame.settings, flag.ack, 0, 0);
    this.#release();
  }

  /** A server that rejects a call sends no message, only its reason, among the headers. */
  #ended(stream: number, call: Call, payload: Buffer): void {
    this.#calls.delete(stream);
    this.#waiting.delete(call);
    const reply = joined(call.parts);
    if (reply.length >= prefixBytes) call.replied(null, reply.subarray(prefixBytes));
    else call.replied(new Error(`rejected: ${payload.toString('latin1')}`), nothing);
  }

  #release(): void {
    for (const call of this.#waiting) {
      if (this.#sendWindow === 0) return;
      if (this.#send(call)) this.#waiting.delete(call);
    }
  }

  #end(reason: Error): void {
    const calls = [...this.#calls.values()];
    this.#calls.clear();
    this.#waiting.clear();
    for (const { replied } of calls) replied(reason, nothing);
    this.#closed();
  }
}

function joined(parts: readonly Buffer[]): Buffer {
  return parts.length === 1 ? (parts[0] as Buffer) : Buffer.concat(parts);
}

/** Hands over the complete messages of a stream. */
function deliver({ parts, replied }: Call): void {
  let bytes = joined(parts.splice(0));
  while (bytes.length >= prefixBytes) {
    const end = prefixBytes + bytes.readUInt32BE(1);
    if (end > bytes.length) break;
    replied(null, bytes.subarray(prefixBytes, end));
    bytes = bytes.subarray(end);
  }
  if (bytes.length > 0) parts.push(bytes);
}
