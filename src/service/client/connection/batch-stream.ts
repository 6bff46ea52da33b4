/**
 * The client's end of a call of `quorate.v1.Quorate/Batch`, on a TLS connection of its own. Each
 * frame of the stream is one message of gRPC. The messages are directly on TLS, unless the other
 * end is a proxy, which needs HTTP/2. Source: docs/adr/0023.
 */

import type { ClientHttp2Session } from 'node:http2';
import type { Duplex } from 'node:stream';
import type { TLSSocket } from 'node:tls';
import type { Clock } from '../../../core/base/clock.ts';
import { ByteParts, type Payload, partsOf } from '../../../core/base/encoding/byte-parts.ts';
import { QuorateError } from '../../../core/base/errors.ts';
import { frameBytesMax } from '../../../core/base/limits.ts';
import { asBuffer } from '../../../core/transport/network/as-buffer.ts';
import { dialError } from '../../../core/transport/network/dial-error.ts';
import { staysOnThisHost } from '../../../core/transport/network/socket-path.ts';
import { batchProtocol } from '../../../core/transport/port/client-path.ts';
import type { ClientStream } from '../../../core/transport/transport.ts';
import { batchHeaders, statusIn } from '../../proto/grpc/batch-headers.ts';
import { statusCode } from '../../proto/grpc/grpc-status.ts';
import type { Headers } from '../../proto/grpc/http2-stream.ts';
import { MessageSplitter, prefixOf } from '../../proto/grpc/message-splitter.ts';

/**
 * The HTTP/2 flow-control window. It is large because the client reads all that comes, so flow
 * control would only slow a distant server down.
 */
const windowBytes = 16 * 1024 * 1024;

/** If more bytes than this wait to be written, `send` takes no more frames. */
const queuedBytesMax = 16 * 1024 * 1024;

/** Time limit for a closing stream to send its queue, milliseconds. */
const closeMillisMax = 5000;

/** The arguments of the constructor of `BatchStream`. */
export interface BatchStreamInit {
  /** A socket whose TLS handshake is complete. */
  readonly socket: TLSSocket;
  /** True if the server has proved who it is, by a certificate or the secret. */
  readonly isVerified: boolean;
  readonly address: string;
  readonly clientId: string;
  readonly clock: Clock;
}

/**
 * One bidirectional stream of the gRPC method `Batch`, which carries all of a client's requests.
 */
export class BatchStream implements ClientStream {
  readonly clientId: string;
  readonly isPrivate: boolean;
  /**
   * Resolves when the server has accepted the call. Rejects with UNAUTHENTICATED if the server does
   * not serve this client.
   */
  readonly opened: Promise<void>;
  /** Resolves when the stream has closed, with the reason as one line. */
  readonly closed: Promise<string>;
  receivedBytes = 0;
  readonly #clock: Clock;
  readonly #socket: TLSSocket;
  /** The HTTP/2 session to a proxy; null: the messages are written directly to the TLS socket. */
  readonly #session: ClientHttp2Session | null;
  readonly #stream: Duplex;
  #receivedAtMillis: number;
  #reason: string | null = null;

  constructor({ socket, isVerified, address, clientId, clock }: BatchStreamInit) {
    this.isPrivate = isVerified || staysOnThisHost(socket);
    this.clientId = clientId;
    this.#clock = clock;
    this.#socket = socket;
    this.#receivedAtMillis = clock.monotonicMillis();
    const session = socket.alpnProtocol === batchProtocol ? null : sessionOn(socket, address);
    const stream: Duplex = session?.request(batchHeaders) ?? socket;
    [this.#session, this.#stream] = [session, stream];
    this.opened = new Promise((resolve, reject) => {
      const failed = (error: Error): void => {
        this.#reason ??= dialError(error);
        reject(error);
      };
      session?.on('error', failed);
      stream.on('error', failed);
      stream.once('close', () => failed(new Error('the connection was closed')));
      const answered = ({ 'grpc-status': code, 'grpc-message': message }: Headers): void => {
        if (code === undefined) resolve();
        else failed(errorOf(address, Number(code), String(message)));
      };
      if (session === null) peek(socket, (first) => answered(statusIn(first)));
      stream.once('response', (headers) => {
        if (headers[':status'] === 200) answered(headers);
        else failed(new Error('it answers, but not as a Quorate server'));
      });
    });
    stream.once('end', () => this.cut('the other side closed the stream'));
    this.closed = new Promise((resolve) => {
      stream.once('close', () => {
        this.cut('the connection was closed');
        resolve(this.#reason as string);
      });
    });
  }

  get silentMillis(): number {
    return this.#clock.monotonicMillis() - this.#receivedAtMillis;
  }

  send(frames: readonly Payload[]): boolean {
    const stream = this.#stream;
    if (!stream.writable || stream.writableLength > queuedBytesMax) return false;
    const parts: Uint8Array[] = [];
    for (const frame of frames) parts.push(prefixOf(frame.length), ...partsOf(frame));
    if (frames.some((frame) => frame instanceof ByteParts)) writeTogether(stream, parts);
    else stream.write(Buffer.concat(parts));
    return true;
  }

  onFrames(handler: (frames: readonly Uint8Array[]) => void): void {
    const splitter = new MessageSplitter();
    this.#stream.resume().on('data', (chunk: Uint8Array) => {
      this.#receivedAtMillis = this.#clock.monotonicMillis();
      this.receivedBytes += chunk.length;
      const frames = splitter.add(chunk);
      if (frames.length > 0) handler(frames.map(asBuffer));
      if (splitter.wanted > 2 * frameBytesMax) this.cut('it has sent a message that is too large');
    });
  }

  onDrain(handler: () => void): void {
    this.#stream.on('drain', handler);
  }

  onClose(handler: (reason: string) => void): void {
    void this.closed.then(handler);
  }

  close(): void {
    if (!this.#stream.writable) return;
    this.#reason ??= 'the stream was closed here';
    // The server ends its side when it has read the last calls. Without HTTP/2, the server drops
    // calls that would have to wait, which does no harm: their callers have already left.
    this.#stream.end().resume();
    const late = this.#clock.after(closeMillisMax, () => this.cut('it did not end in time'));
    void this.closed.then(() => late.cancel());
  }

  /** Closes at once, and drops queued frames. */
  cut(reason: string): void {
    this.#reason ??= reason;
    this.#session?.destroy();
    // The socket is destroyed too. The HTTP/2 session alone would wait until the server has taken
    // its last bytes, even if the server does not read.
    this.#socket.destroy();
  }
}

/** Writes parts in one system call. For long parts, that is cheaper than a buffer that joins
 * them. */
function writeTogether(stream: Duplex, parts: readonly Uint8Array[]): void {
  stream.cork();
  for (const part of parts) stream.write(part);
  stream.uncork();
}

/**
 * Passes the first bytes of a socket to `inspect`, and leaves the socket paused with them unread.
 */
function peek(socket: TLSSocket, inspect: (first: Uint8Array) => void): void {
  socket.once('data', (first: Buffer) => {
    socket.pause().unshift(first);
    inspect(first);
  });
}

function sessionOn(socket: TLSSocket, address: string): ClientHttp2Session {
  // Few clients meet a proxy, and loading HTTP/2 would delay the start of each command.
  const session = process.getBuiltinModule('node:http2').connect(`https://${address}`, {
    createConnection: () => socket,
    settings: { initialWindowSize: windowBytes, enablePush: false },
    // The unit is megabytes. Node counts queued outgoing data against this limit too.
    maxSessionMemory: 1024,
  });
  return session.once(
    'connect',
    () => session.destroyed || session.setLocalWindowSize(windowBytes),
  );
}

function errorOf(address: string, code: number, encoded: string): Error {
  // The message is percent-encoded. `decodeURIComponent` would throw if it is malformed.
  const message = new URLSearchParams(`m=${encoded.replace(/[&+]/g, encodeURIComponent)}`).get('m');
  const isRejected = code === statusCode.permissionDenied || code === statusCode.unauthenticated;
  if (isRejected) return new QuorateError('UNAUTHENTICATED', `${address}: ${message}`);
  return new Error(message ?? '');
}
