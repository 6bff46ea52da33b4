/**
 * One connection of HTTP/2, served by `node:http2`. Node and nghttp2 limit header blocks,
 * CONTINUATION, empty and invalid frames, and unanswered pings. This file limits the rest: early
 * resets, tiny pieces of data, and frames without any effect. Source: docs/adr/0023.
 *
 * Invariant: an error in our code ends only the connection, not the server.
 */

import {
  constants,
  Http2ServerRequest,
  Http2ServerResponse,
  type IncomingHttpHeaders,
  performServerHandshake,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from 'node:http2';
import type { Socket } from 'node:net';
import type { Clock, Timer } from '../../../core/base/clock.ts';
import { KeyedTokenBucket } from '../../../core/base/token-bucket.ts';
import type { Headers, Http2Stream, StreamListener } from '../../proto/grpc/http2-stream.ts';
import type { Reader, ReadTurns } from '../admission/read-turns.ts';
import { isGrpc } from '../grpc/grpc-calls.ts';
import { withRepairedAuthority } from './authority-repair.ts';
import { BodyStream, type EventGuard, lingerMillis } from './body-stream.ts';
import { hasUnsentBytes } from './socket-reads.ts';

const options = {
  settings: {
    // Clients wait when they reach this number of streams, so it is high. It is no higher because
    // Node opens all streams of one read at once, and this many take about as long as an election
    // timeout.
    maxConcurrentStreams: 16_384,
    maxHeaderListSize: 16 * 1024,
  },
  maxHeaderListPairs: 100,
  // In megabytes, and never reached. Above this limit Node resets new streams, whereas our memory
  // budget for clients lets them wait.
  maxSessionMemory: 1_000_000,
  // Turns off nghttp2's limit on resets, because that limit also counts the resets by which clients
  // end a watch.
  streamResetBurst: 1_000_000,
  streamResetRate: 1_000_000,
};

/** The HTTP/2 flow-control windows, bytes: of each stream until its client has logged in (the
 * default of HTTP/2), and of all streams together. */
const firstWindowBytes = 65_535;
const connectionWindowBytes = 16 * 1024 * 1024;

/** The allowed rate of early stream resets, which cost the server more than the client
 * (CVE-2023-44487, CVE-2025-8671). Resets of streams that were open for `briefMillis` do not count:
 * calls may time out together. */
const resetRate = { burst: 1000, perSecond: 33 };
const briefMillis = 1000;

/** A connection is closed as a flood when it has sent this many more tiny chunks of data than
 * normal chunks. A chunk is tiny if it is shorter than the prefix of a gRPC message. */
const tinyPiecesMax = 256;
const tinyBytes = 5;

/** How often a connection is checked for floods, for silence and for a reason to leave,
 * milliseconds. */
const checkMillis = 500;

/** The bytes that a client may send besides its requests: between two checks, and in addition for
 * each piece of a request or response. This limits frames without effect (CVE-2019-9511 to -9518).
 * Honest clients answer data with window updates, and measure the network by a PING. */
const overheadBytes = { perCheck: 64 * 1024, perPiece: 256 };

/** A connection is probed with a PING when it has been silent for half of its age, or for this
 * long, milliseconds. */
const probeMillisMax = 10_000;

/** The length of an HTTP/2 PING frame, and of its acknowledgement, bytes. */
const pingBytes = 17;

/** The dependencies and callbacks of an `Http2Session`. */
export interface Http2SessionDeps {
  readonly clock: Clock;
  readonly guard: EventGuard;
  /** Whether to accept an invalid `:authority`. Node then no longer reads the socket natively. */
  readonly repairsAuthority: boolean;
  /** Whether clients should use other servers, because this one is drained or is catching up. */
  readonly shouldBeLeft: () => boolean;
  /** The sockets of all clients, and this socket's place among them. */
  readonly reads: ReadTurns;
  readonly reader: Reader;
  /** Serves a call of gRPC. */
  readonly call: (stream: Http2Stream) => StreamListener;
  /** Serves a request that is not gRPC. */
  readonly request: (request: Http2ServerRequest, response: Http2ServerResponse) => void;
}

/** Node's original methods that end a connection. Never call them during a read from the socket, or
 * Node may crash. */
type Originals = Readonly<Record<'closeSession' | 'destroySocket', () => void>>;

const nothing = (): void => undefined;

/** `goingAway`: GOAWAY was sent, and new streams are refused. `closing`: in addition, the session
 * ends with its last stream. */
type Phase = 'open' | 'goingAway' | 'closing';

/** The server's end of one HTTP/2 connection. */
export class Http2Session {
  windowBytes = firstWindowBytes;
  readonly #socket: Socket;
  readonly #deps: Http2SessionDeps;
  readonly #session: ServerHttp2Session;
  readonly #originals: Originals;
  readonly #resets: KeyedTokenBucket;
  readonly #openedAt: number;
  #timer: Timer;
  /** The socket's `bytesRead` at the last check that found new bytes, and the time of that check in
   * monotonic milliseconds. */
  #readBytes = 0;
  #readAt = 0;
  /** How many more PINGs may be sent during this silence. The first PING may only push out other
   * frames, so an unanswered PING is sent once more. */
  #probesLeft = 0;
  /** The socket's `bytesWritten` before the current PING probe; null: no probe is under way. */
  #probeWrittenBytes: number | null = null;
  #tinyPieces = 0;
  #hadReasonToLeave: boolean;
  #isSentAway = false;
  #phase: Phase = 'open';
  #isDestroyed = false;
  readonly #streams = new Set<ServerHttp2Stream>();
  /** The most bytes that the client may have sent by now. A client that has sent more is
   * flooding. */
  #allowedBytes = overheadBytes.perCheck;

  /** @param socket paused, with its first bytes unread */
  constructor(socket: Socket, deps: Http2SessionDeps) {
    this.#socket = socket;
    this.#deps = deps;
    this.#hadReasonToLeave = deps.shouldBeLeft();
    this.#openedAt = deps.clock.monotonicMillis();
    this.#resets = new KeyedTokenBucket(() => deps.clock.monotonicMillis());
    this.#timer = deps.clock.after(checkMillis, this.#check);
    socket.once('close', () => this.#timer.cancel());
    const transport = deps.repairsAuthority ? withRepairedAuthority(socket) : socket;
    // Unlike Node's HTTP/2 server, `performServerHandshake` accepts any ALPN protocol name, and
    // none.
    const session = performServerHandshake(transport, options);
    this.#session = session;
    this.#originals = this.#deferEnds();
    session.setLocalWindowSize(connectionWindowBytes);
    session.on('error', nothing);
    // Without this, Node would keep the socket open until the client closes its side.
    session.on('close', () => socket.destroy());
    session.on('stream', (stream, headers, _flags, rawHeaders: string[] = []) => {
      deps.guard(() => this.#open(stream, headers, rawHeaders));
    });
  }

  /** Node may throw an uncaught error if a session or its socket ends in the middle of a read, and
   * a client can make Node itself do that. So their `close` and `destroy` are replaced by methods
   * that act after the read. Source: docs/adr/0023. */
  #deferEnds(): Originals {
    const [session, socket] = [this.#session, this.#socket];
    const closeSession = session.close.bind(session);
    const destroySession = session.destroy.bind(session);
    const destroySocket = socket.destroy.bind(socket);
    session.close = () => void setImmediate(() => this.#close());
    session.destroy = (error?: NodeJS.ErrnoException) => {
      const code = error?.code;
      if (code === 'ERR_HTTP2_ERROR' || code === 'ERR_HTTP2_TOO_MANY_INVALID_FRAMES')
        this.#destroyAsFlood();
      else if (error) this.destroy();
      else destroySession();
    };
    socket.destroy = () => {
      this.destroy();
      return socket;
    };
    return { closeSession, destroySocket };
  }

  /** The periodic check. Ends the connection if the client has sent much more than its requests
   * explain, probes a silent connection, and sends the client away if it should leave. */
  readonly #check = (): void => {
    const nowMillis = this.#deps.clock.monotonicMillis();
    this.#timer = this.#deps.clock.after(checkMillis, this.#check);
    const { bytesRead } = this.#socket;
    if (bytesRead > this.#allowedBytes) this.#destroyAsFlood();
    this.#allowedBytes = Math.max(this.#allowedBytes, bytesRead + overheadBytes.perCheck);
    if (bytesRead > this.#readBytes) {
      [this.#readBytes, this.#readAt, this.#probesLeft] = [bytesRead, nowMillis, 2];
    }
    for (const stream of this.#phase === 'closing' ? this.#streams : []) {
      // If Node keeps a stream that nghttp2 has forgotten, the closing session would wait for it
      // for ever.
      if (stream.closed && stream.state.state === constants.NGHTTP2_STREAM_STATE_IDLE)
        stream.destroy();
    }
    this.#probe(nowMillis);
    this.#checkLeaving();
  };

  /** When this server becomes drained or begins to catch up, sends GOAWAY, so that the client uses
   * a new connection for new calls. Open calls go on. A client that connects later may know no
   * other server, so it is not sent away. */
  #checkLeaving(): void {
    const hasReason = this.#deps.shouldBeLeft();
    // The session ends with its last call, but only from the check after the GOAWAY on: a new call
    // may still have been on its way.
    if (this.#isSentAway) this.#close();
    this.#isSentAway = hasReason && !this.#hadReasonToLeave && !this.#session.destroyed;
    if (this.#isSentAway) this.#goAway();
    this.#hadReasonToLeave = hasReason;
  }

  /** Finds dead sessions by a PING. After some errors of a client, nghttp2 sends GOAWAY, and Node
   * stops reading without any event. The socket would stay open for ever. Such a session does not
   * write the PING, and is then destroyed. */
  #probe(nowMillis: number): void {
    const [socket, session] = [this.#socket, this.#session];
    if (socket.writableFinished) return;
    if (this.#probeWrittenBytes !== null) {
      // A PING also stays unwritten behind bytes that the client has not read, so the probe proves
      // nothing yet.
      if (hasUnsentBytes(socket)) return;
      if (socket.bytesWritten === this.#probeWrittenBytes) this.destroy();
      this.#probeWrittenBytes = null;
    }
    if (session.destroyed) this.#probeWrittenBytes = socket.bytesWritten;
    if (this.#probesLeft === 0 || session.destroyed) return;
    const silentMillis = nowMillis - this.#readAt;
    if (silentMillis < Math.min(probeMillisMax, (nowMillis - this.#openedAt) / 2)) return;
    this.#probesLeft -= 1;
    this.#readBytes += pingBytes;
    this.#probeWrittenBytes = socket.bytesWritten;
    session.ping(() => {
      this.#probesLeft = 0;
    });
  }

  /** Sends GOAWAY, and closes the connection after the queued responses. */
  leave(): void {
    const late = this.#deps.clock.after(lingerMillis, () => this.destroy());
    this.#socket.once('close', () => late.cancel());
    this.#close();
  }

  #goAway(): void {
    if (this.#phase !== 'open') return;
    if (!this.#session.destroyed) this.#session.goaway();
    this.#phase = 'goingAway';
  }

  /** Ends the session with its last stream. Node's `close` is unsafe until its GOAWAY has left. */
  #close(): void {
    this.#goAway();
    this.#phase = 'closing';
    if (this.#streams.size > 0) return;
    setImmediate(() => {
      // Without this, Node would reset the connection while the client reads its last reply.
      this.#originals.closeSession();
      this.#session.destroy();
    });
  }

  /** Closes the connection after this turn of the event loop. The session is destroyed first,
   * so that it never uses a TLS socket that Node has freed. */
  destroy(): void {
    if (this.#isDestroyed) return;
    this.#isDestroyed = true;
    setImmediate(() => {
      this.#session.destroy();
      this.#originals.destroySocket();
    });
  }

  /** Raises the flood limit, because a request or response gives the client a reason to send
   * `bytes` more. */
  allow(bytes: number): void {
    this.#allowedBytes += bytes + overheadBytes.perPiece;
  }

  /** Called for each part of a response. With TLS, Node starts to read after each write. */
  wrote(): void {
    if ('encrypted' in this.#socket) this.#deps.reads.wrote(this.#deps.reader);
  }

  /** Raises the flow-control window of all streams of the connection to at least `bytes`. */
  widen(bytes: number): void {
    if (bytes <= this.windowBytes || this.#session.destroyed) return;
    this.windowBytes = bytes;
    this.#session.settings({ initialWindowSize: bytes });
  }

  #open(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, rawHeaders: string[]): void {
    const { clock, guard, call, request, reads, reader } = this.#deps;
    reads.read(reader);
    stream.on('error', nothing);
    if (this.#isDestroyed || this.#socket.destroyed) return;
    if (this.#phase !== 'open') {
      setImmediate(() => stream.close(constants.NGHTTP2_REFUSED_STREAM));
      return;
    }
    this.#streams.add(stream);
    // A call that has waited in the socket may come with its reset, which is then not early.
    const openedAt = clock.monotonicMillis() - reader.unreadMillis;
    this.allow(rawHeaders.reduce((sum, { length }) => sum + length, 0));
    // Unlike `on('data')`, `prependListener` does not make the stream flow before it has a reader.
    stream.prependListener('data', this.#count);
    // After a reset without an error code, Node would wait for ever for a blocked write, so the
    // stream is destroyed.
    stream.on('end', () => stream.closed && setImmediate(() => stream.destroy()));
    stream.on('close', () => {
      this.#streams.delete(stream);
      this.wrote();
      if (this.#phase === 'closing') this.#close();
      if (stream.readableEnded && stream.headersSent) return;
      // The client may have sent the rest of the stream's window already, which must not count as a
      // flood.
      if (stream.readableDidRead || stream.headersSent) this.allow(this.windowBytes);
      if (!stream.headersSent && clock.monotonicMillis() - openedAt < briefMillis)
        this.#countReset();
    });
    if (isGrpc(headers as Headers)) {
      new NodeStream(this, stream, guard, { headers: headers as Headers, rawHeaders }).listen(call);
      return;
    }
    // The checks of the host name read the header `host`, as in HTTP/1.1.
    headers.host = headers[':authority'] ?? headers.host;
    // The body is read only when the request's turn has come. Until then, a window of its bytes
    // must not count as a flood.
    if (!stream.endAfterHeaders) this.allow(this.windowBytes);
    stream.once('finish', () => closeEarly(stream));
    request(
      new Http2ServerRequest(stream, headers, {}, rawHeaders),
      new Http2ServerResponse(stream),
    );
  }

  readonly #count = ({ length }: Uint8Array): void => {
    this.allow(length);
    if (length >= tinyBytes) this.#tinyPieces = Math.max(0, this.#tinyPieces - 1);
    else if (++this.#tinyPieces === tinyPiecesMax) this.#destroyAsFlood();
  };

  #countReset(): void {
    if (!this.#session.destroyed && this.#resets.take('', resetRate) > 0) this.#destroyAsFlood();
  }

  /** Closes the connection, and reports its host as flooding. No reason is sent: the client might
   * not read it, and would go on sending. */
  #destroyAsFlood(): void {
    this.#socket.emit('flood');
    this.destroy();
  }
}

/** Closes a stream whose response is complete, without waiting for the rest of the request (RFC
 * 9113, section 8.1). */
function closeEarly(stream: ServerHttp2Stream): void {
  if (stream.readableEnded) return;
  // The close waits until Node has sent the trailers, which it does in the next turn of the event
  // loop. `resume` is needed because Node keeps a stream until all its data was read.
  setImmediate(() => setImmediate(() => stream.resume().close()));
}

/** Adapts an HTTP/2 stream of Node to the interface that gRPC calls use. */
class NodeStream extends BodyStream<ServerHttp2Stream> implements Http2Stream {
  readonly headers: Headers;
  readonly rawHeaders: readonly string[];
  readonly #session: Http2Session;

  constructor(
    session: Http2Session,
    stream: ServerHttp2Stream,
    guard: EventGuard,
    { headers, rawHeaders }: Pick<Http2Stream, 'headers' | 'rawHeaders'>,
  ) {
    super(stream, guard);
    this.#session = session;
    this.headers = headers;
    this.rawHeaders = rawHeaders;
  }

  listen(open: (stream: Http2Stream) => StreamListener): void {
    const [{ stream, guard }, listener] = [this, open(this)];
    this.listener = listener;
    stream.on('data', (bytes: Uint8Array) => guard(() => listener.data(bytes)));
    // Node also emits `end` for a cancelled request, which must not be taken for a complete
    // request.
    stream.on('end', () => this.isClosed || guard(() => listener.ended()));
    stream.on('close', () => guard(() => listener.closed()));
  }

  respond(headers: Headers, isLast: boolean): void {
    if (this.isClosed) return;
    const options = { endStream: isLast, waitForTrailers: !isLast, sendDate: false };
    this.guard(() => this.stream.respond(headers, options));
    this.#session.wrote();
    if (isLast) closeEarly(this.stream);
  }

  end(trailers: Headers): void {
    const { stream } = this;
    this.afterBody(() => {
      stream.once('wantTrailers', () => {
        this.guard(() => stream.sendTrailers(trailers));
        this.#session.wrote();
        closeEarly(stream);
      });
      stream.end();
    });
  }

  widen(bytes: number): void {
    this.#session.widen(bytes);
  }

  protected override get isClosed(): boolean {
    return this.stream.closed || this.stream.destroyed;
  }

  protected override get isReadable(): boolean {
    return this.stream.readable && !this.stream.state.remoteClose;
  }

  protected override sending(bytes: number): void {
    this.#session.allow(bytes >> 6);
    this.#session.wrote();
  }
}
