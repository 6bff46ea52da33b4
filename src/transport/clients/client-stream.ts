/**
 * A client stream over a TLS socket, used at both ends: frames in both directions, a limited send
 * queue, and keepalives.
 */

import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import type { Uint8ArrayList } from 'uint8arraylist';
import { frameBytesMax } from '../../base/limits.js';
import { isOnThisHost, plainHost } from '../addresses/socket-path.js';
import { dialFault } from '../api/dial-fault.js';
import type { ClientProof, ClientStream } from '../api/transport.js';
import { clientSpeakMillis, tickMillis } from '../api/transport-options.js';
import { FrameReader, frameKind } from '../streams/framing.js';
import { Liveness } from '../streams/liveness.js';
import { type Sink, StreamWriter, type TurnFlusher } from '../streams/stream-writer.js';

const nothing = new Uint8Array(0);

/** After this time, unanswered data is taken to need no answer, milliseconds. */
const owingMillisMax = 10_000;

/** Time limit for a closing stream to send its queue, milliseconds. */
const closeMillisMax = 5000;

/** Options of a stream. */
export interface ClientStreamInit {
  /** The handshake is complete, and nothing has been read yet. */
  readonly socket: TLSSocket;
  readonly clientId: string;
  readonly remoteAddress: string;
  readonly flusher: TurnFlusher;
  /** Bytes that may wait to be sent. */
  readonly queueBytesMax: number;
  /** The stream closes after this silence, milliseconds. */
  readonly silenceMillisMax: number;
  /** Called once when it has ended, before the owner's `onClose`. */
  ended(stream: SocketClientStream): void;
}

export class SocketClientStream implements ClientStream {
  readonly clientId: string;
  readonly remoteAddress: string;
  readonly isOnThisHost: boolean;
  proof: ClientProof | undefined;
  clientsMax: number | null = null;
  readonly #init: ClientStreamInit;
  readonly #socket: TLSSocket;
  readonly #writer: StreamWriter;
  readonly #liveness: Liveness;
  #reader: FrameReader | null = null;
  /** Time since data arrived to which nothing was sent in reply; null: there is none. */
  #owingMillis: number | null = null;
  #closingMillis = 0;
  #closing = false;
  #endReason: string | null = null;
  #onDrain: (() => void) | null = null;
  #onClose: ((reason: string) => void) | null = null;

  constructor(init: ClientStreamInit) {
    this.#init = init;
    this.#socket = init.socket;
    this.clientId = init.clientId;
    this.remoteAddress = init.remoteAddress;
    this.isOnThisHost = isOnThisHost(init.socket, plainHost(init.socket.remoteAddress ?? ''));
    this.#liveness = new Liveness(clientSpeakMillis, init.silenceMillisMax);
    const rules = {
      frameBytesMax,
      queuedBytesMax: init.queueBytesMax,
      overflow: 'refuse',
    } as const;
    this.#writer = new StreamWriter(rules, init.flusher, {
      sent: () => this.#onSent(),
      drained: () => this.#onDrain?.(),
      failed: (reason) => this.#end(reason),
    });
    this.#writer.attach(new SocketSink(init.socket));
    init.socket.on('error', (error) => this.#end(dialFault(error)));
    // Only a reader notices the end.
    init.socket.on('data', (bytes) => this.#onData(bytes));
    init.socket.on('end', () =>
      this.#end(this.#closing ? 'the stream was closed here' : 'the other side closed the stream'),
    );
    init.socket.on('close', () => this.#end('the connection was closed'));
  }

  /** Its sending half. */
  get writer(): StreamWriter {
    return this.#writer;
  }

  /** All frames were written to the socket. */
  get isIdle(): boolean {
    return this.#endReason !== null || this.#writer.isIdle;
  }

  get silentMillis(): number {
    return this.#liveness.silentMillis + tickMillis;
  }

  send(frames: readonly Uint8Array[], owesMore = false): boolean {
    this.#owingMillis = owesMore ? 0 : null;
    return !this.#closing && this.#writer.push(frames);
  }

  onFrames(handler: (frames: readonly Uint8Array[]) => void): void {
    this.#reader = new FrameReader(frameBytesMax, {
      frames: (frames) => {
        this.#owingMillis = 0;
        handler(frames);
      },
      signal: (kind) => {
        if (kind !== frameKind.alive) this.#end(`a frame of kind ${kind}`);
      },
    });
    this.#socket.resume();
  }

  onDrain(handler: () => void): void {
    this.#onDrain = handler;
  }

  onClose(handler: (reason: string) => void): void {
    this.#onClose = handler;
    const reason = this.#endReason;
    if (reason !== null) queueMicrotask(() => handler(reason));
  }

  close(): void {
    if (this.#closing) return;
    this.#closing = true;
    this.#writer.flush();
    this.#maybeClose();
  }

  /** Closes at once, and drops queued frames. */
  cut(reason: string): void {
    this.#end(reason);
  }

  /** Called at each tick of the owner. */
  tick(elapsedMillis: number): void {
    if (this.#endReason !== null) return;
    if (this.#closing) {
      this.#closingMillis += elapsedMillis;
      if (this.#closingMillis >= closeMillisMax) this.#end('the stream did not empty in time');
      return;
    }
    // The first bytes of a large request may come seconds before its last ones.
    if (this.#reader?.isPartial === true) this.#owingMillis ??= 0;
    const verdict = this.#liveness.tick(elapsedMillis, this.#speakMillis(elapsedMillis));
    if (verdict === 'dead') {
      this.#end(`nothing was heard for ${this.#init.silenceMillisMax} ms`);
      return;
    }
    if (verdict === 'speak') this.#writer.signal(frameKind.alive, nothing);
    if (this.#reader?.tick(elapsedMillis) === false) this.#end('a frame did not end');
  }

  /** Keepalives are frequent while the other end waits: a busy server must not seem dead. */
  #speakMillis(elapsedMillis: number): number {
    if (this.#owingMillis === null) return clientSpeakMillis;
    this.#owingMillis += elapsedMillis;
    return this.#owingMillis < owingMillisMax ? 0 : clientSpeakMillis;
  }

  #onData(bytes: Uint8Array): void {
    if (this.#endReason !== null) return;
    if (this.#reader === null) {
      // The data waits in the socket until `onFrames`.
      this.#socket.pause();
      this.#socket.unshift(bytes);
      return;
    }
    this.#liveness.heard();
    const fault = this.#reader.read(bytes);
    if (fault !== null) this.#end(fault);
  }

  #onSent(): void {
    this.#liveness.spoke();
    if (this.#closing) this.#maybeClose();
  }

  #maybeClose(): void {
    if (!this.#writer.isIdle || this.#endReason !== null) return;
    // The socket still sends what it holds, and still reads.
    this.#socket.end();
  }

  #end(reason: string): void {
    if (this.#endReason !== null) return;
    this.#endReason = reason;
    this.#closing = true;
    this.#writer.close();
    this.#socket.destroy();
    // Not synchronously: the owner may be the caller.
    queueMicrotask(() => {
      this.#init.ended(this);
      this.#onClose?.(reason);
    });
  }
}

/**
 * Lets `StreamWriter` write to a socket: it has the few methods of libp2p's streams that the writer
 * uses.
 */
class SocketSink implements Sink {
  readonly #socket: Socket;

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  get writableNeedsDrain(): boolean {
    return this.#socket.writableNeedDrain;
  }

  get writeBufferLength(): number {
    return this.#socket.writableLength;
  }

  /** False: send nothing more until `drain`. @throws Error if the socket is closed. */
  send(data: Uint8Array | Uint8ArrayList): boolean {
    const socket = this.#socket;
    if (!socket.writable) throw new Error('the connection is closed');
    if (data instanceof Uint8Array) return socket.write(data);
    socket.cork();
    for (const part of data) socket.write(part);
    socket.uncork();
    return !socket.writableNeedDrain;
  }

  addEventListener(_drain: 'drain', listener: () => void): void {
    this.#socket.on('drain', listener);
  }

  removeEventListener(_drain: 'drain', listener: () => void): void {
    this.#socket.off('drain', listener);
  }
}
