/**
 * One connection of HTTP/2, served by `node:http2`. Node and nghttp2 limit header blocks,
 * CONTINUATION, empty and invalid frames, and unanswered pings. This adds what they do not limit:
 * early resets, tiny pieces of data, and frames without any effect. Source: docs/adr/0023.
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
import type { Clock, Timer } from '../../base/clock.js';
import type { Log } from '../../base/log.js';
import { KeyedTokenBucket } from '../../base/token-bucket.js';
import type { Headers, Http2Stream, StreamListener } from '../../proto/grpc/http2-stream.js';
import { isGrpc } from '../grpc/grpc-calls.js';
import { withRepairedAuthority } from './authority-repair.js';
import { BodyStream, lingerMillis } from './body-stream.js';

const options = {
  settings: {
    // Clients wait when they reach this number, so it is high. Node opens all streams of a read at
    // once, and this many take about as long as an election timeout.
    maxConcurrentStreams: 16_384,
    maxHeaderListSize: 16 * 1024,
  },
  maxHeaderListPairs: 100,
  // Megabytes. Above it Node resets new streams, where the budget for clients lets them wait.
  maxSessionMemory: 1_000_000,
  // Since Node 22.10. nghttp2's own limit also counts the resets by which clients end a watch.
  streamResetBurst: 1_000_000,
  streamResetRate: 1_000_000,
};

/** Bytes that a client may send before we have read them: on a stream before its login (the
 * default of HTTP/2), and on all streams together. */
const firstWindowBytes = 65_535;
const connectionWindowBytes = 16 * 1024 * 1024;

/** Limits early resets, which cost us more than clients (CVE-2023-44487, CVE-2025-8671). Resets of
 * streams that were open for this long do not count: calls may time out together. */
const resetRate = { burst: 1000, perSecond: 33 };
const briefMillis = 1000;

/** A connection is closed when it has this many more tiny pieces of data than others. A piece is
 * tiny if it is shorter than the prefix of a message. */
const tinyPiecesMax = 256;
const tinyBytes = 5;

/** How often a connection is checked, milliseconds. */
const checkMillis = 500;

/** Limits frames without effect (CVE-2019-9511 to -9518), bytes: between two checks, and in
 * addition for each piece of a request or a response. Clients answer data with window updates, and
 * measure the network by a PING. */
const overheadBytes = { perCheck: 64 * 1024, perPiece: 256 };

/** A connection is probed when it has been silent for half of its age, or this long,
 * milliseconds. */
const probeMillisMax = 10_000;

/** The length of a PING, and of its answer, bytes. */
const pingBytes = 17;

/** What a session works with. */
export interface Http2SessionDeps {
  readonly clock: Clock;
  readonly log: Log;
  /** Whether to accept an invalid `:authority`. Node then no longer reads the socket natively. */
  readonly repairsAuthority: boolean;
  /** Whether clients should use other servers, because this one is drained or catches up. */
  readonly shouldBeLeft: () => boolean;
  /** Serves a call of gRPC. */
  readonly call: (stream: Http2Stream) => StreamListener;
  /** Serves any other request. */
  readonly request: (request: Http2ServerRequest, response: Http2ServerResponse) => void;
}

/** Node's own methods that end a connection. Never call them during a read. */
type Originals = Readonly<Record<'closeSession' | 'destroySocket', () => void>>;

/** Node's native part of a socket. */
interface SocketHandle {
  readonly writeQueueSize: number;
  /** With TLS: that of TCP. The queue of TLS never empties after a reset. */
  readonly _parent?: SocketHandle;
}

const nothing = (): void => undefined;

/** `goingAway`: GOAWAY was sent, and new streams are refused. `closing`: in addition, the session
 * ends with its last stream. */
type Phase = 'open' | 'goingAway' | 'closing';

/** The server's end of one connection. */
export class Http2Session {
  windowBytes = firstWindowBytes;
  readonly #socket: Socket;
  readonly #deps: Http2SessionDeps;
  readonly #session: ServerHttp2Session;
  readonly #originals: Originals;
  readonly #resets: KeyedTokenBucket;
  readonly #openedAt: number;
  #timer: Timer;
  /** How much the socket had read when that last changed, and when. */
  #readBytes = 0;
  #readAt = 0;
  /** The first PING may only push out other frames, so an unanswered one is sent again. */
  #probesLeft = 0;
  /** How much it had written before a probe; null: none is under way. */
  #probeWrittenBytes: number | null = null;
  #tinyPieces = 0;
  #hadReasonToLeave: boolean;
  #isSentAway = false;
  #phase: Phase = 'open';
  #isDestroyed = false;
  readonly #streams = new Set<ServerHttp2Stream>();
  /** How much the socket may have read by now. */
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
    // Unlike a server of Node, this accepts any name of ALPN, and none.
    const session = performServerHandshake(transport, options);
    this.#session = session;
    this.#originals = this.#deferEnds();
    session.setLocalWindowSize(connectionWindowBytes);
    session.on('error', nothing);
    // Node would wait for the client to close its side.
    session.on('close', () => socket.destroy());
    session.on('stream', (stream, headers, _flags, rawHeaders: string[] = []) => {
      this.guard(() => this.#open(stream, headers, rawHeaders));
    });
  }

  /** Node 20 and 22 crash if a session or its socket ends in the middle of a read, and a client can
   * make Node itself do that. So these methods are replaced. Source: docs/adr/0023. */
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

  /** Ends the connection if it has sent much more than its requests. */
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
      // Node 20 may keep a stream that nghttp2 has forgotten.
      if (stream.closed && stream.state.state === constants.NGHTTP2_STREAM_STATE_IDLE)
        stream.destroy();
    }
    this.#probe(nowMillis);
    this.#checkLeaving();
  };

  /** When a reason to leave begins, asks the client to use a new connection for new calls. Open
   * calls go on. A client that comes later may know no other server, so it stays. */
  #checkLeaving(): void {
    const hasReason = this.#deps.shouldBeLeft();
    // It ends with its last call. Not at the first check: a new call may be on its way.
    if (this.#isSentAway) this.#close();
    this.#isSentAway = hasReason && !this.#hadReasonToLeave && !this.#session.destroyed;
    if (this.#isSentAway) this.#goAway();
    this.#hadReasonToLeave = hasReason;
  }

  /** After some errors of a client, nghttp2 sends GOAWAY, and Node stops reading without any event.
   * The socket would stay open for ever. Such a session does not write a PING any more. */
  #probe(nowMillis: number): void {
    const [socket, session] = [this.#socket, this.#session];
    if (socket.writableFinished) return;
    if (this.#probeWrittenBytes !== null) {
      const { _handle: handle } = socket as { _handle?: SocketHandle | null };
      // A PING also waits behind bytes that the client has not read.
      if ((handle?._parent ?? handle)?.writeQueueSize) return;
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

  /** Sends GOAWAY, and closes the connection after what is queued. */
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

  /** Ends it after this turn. The session goes first: Node 20 aborts if it outlives its TLS. */
  destroy(): void {
    if (this.#isDestroyed) return;
    this.#isDestroyed = true;
    setImmediate(() => {
      this.#session.destroy();
      this.#originals.destroySocket();
    });
  }

  /** For streams: the client has a reason to send this many bytes. */
  allow(bytes: number): void {
    this.#allowedBytes += bytes + overheadBytes.perPiece;
  }

  /** See `Http2Stream.widen`. */
  widen(bytes: number): void {
    if (bytes <= this.windowBytes || this.#session.destroyed) return;
    this.windowBytes = bytes;
    this.#session.settings({ initialWindowSize: bytes });
  }

  /** For streams: runs the handler of an event. */
  guard(handle: () => void): void {
    try {
      handle();
    } catch (error) {
      this.#deps.log.error({ error: (error as Error).stack }, 'a request could not be answered');
      this.destroy();
    }
  }

  #open(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, rawHeaders: string[]): void {
    const { clock, call, request } = this.#deps;
    stream.on('error', nothing);
    if (this.#isDestroyed || this.#socket.destroyed) return;
    if (this.#phase !== 'open') {
      setImmediate(() => stream.close(constants.NGHTTP2_REFUSED_STREAM));
      return;
    }
    this.#streams.add(stream);
    const openedAt = clock.monotonicMillis();
    this.allow(rawHeaders.reduce((sum, { length }) => sum + length, 0));
    // Unlike a reader, this does not resume the stream.
    stream.prependListener('data', this.#count);
    // After a reset without an error, Node would wait for ever for a write that is blocked.
    stream.on('end', () => stream.closed && setImmediate(() => stream.destroy()));
    stream.on('close', () => {
      this.#streams.delete(stream);
      if (this.#phase === 'closing') this.#close();
      if (stream.readableEnded && stream.headersSent) return;
      // The rest of its window may be under way.
      if (stream.readableDidRead || stream.headersSent) this.allow(this.windowBytes);
      if (!stream.headersSent && clock.monotonicMillis() - openedAt < briefMillis)
        this.#countReset();
    });
    if (isGrpc(headers as Headers)) {
      new NodeStream(this, stream, headers as Headers, rawHeaders).listen(call);
      return;
    }
    // The checks of the host are those of HTTP/1.1.
    headers.host = headers[':authority'] ?? headers.host;
    // The body is read only when the request has its turn.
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

  /** Ends it as a flood. Its client may not read a reason, and would go on sending. */
  #destroyAsFlood(): void {
    this.#socket.emit('flood');
    this.destroy();
  }
}

/** The response is complete, so we do not need the rest of the request (RFC 9113, section 8.1). */
function closeEarly(stream: ServerHttp2Stream): void {
  if (stream.readableEnded) return;
  // Node sends trailers in the next turn. It keeps a stream until all its data was read.
  setImmediate(() => setImmediate(() => stream.resume().close()));
}

/** A call on a stream of Node. */
class NodeStream extends BodyStream<ServerHttp2Stream> implements Http2Stream {
  readonly headers: Headers;
  readonly rawHeaders: readonly string[];
  readonly #session: Http2Session;
  #listener: StreamListener | null = null;

  constructor(
    session: Http2Session,
    stream: ServerHttp2Stream,
    headers: Headers,
    rawHeaders: readonly string[],
  ) {
    super(stream);
    this.#session = session;
    this.headers = headers;
    this.rawHeaders = rawHeaders;
  }

  listen(open: (stream: Http2Stream) => StreamListener): void {
    const [session, stream, listener] = [this.#session, this.stream, open(this)];
    this.#listener = listener;
    stream.on('data', (bytes: Uint8Array) => session.guard(() => listener.data(bytes)));
    // Node also ends the body of a request that was cancelled.
    stream.on('end', () => this.isClosed || session.guard(() => listener.ended()));
    stream.on('close', () => session.guard(() => listener.closed()));
  }

  respond(headers: Headers, isLast: boolean): void {
    if (this.isClosed) return;
    const options = { endStream: isLast, waitForTrailers: !isLast, sendDate: false };
    this.#session.guard(() => this.stream.respond(headers, options));
    if (isLast) closeEarly(this.stream);
  }

  end(trailers: Headers): void {
    const { stream } = this;
    this.afterBody(() => {
      stream.once('wantTrailers', () => {
        this.#session.guard(() => stream.sendTrailers(trailers));
        closeEarly(stream);
      });
      stream.end();
    });
  }

  widen(bytes: number): void {
    this.#session.widen(bytes);
  }

  protected get isClosed(): boolean {
    return this.stream.closed || this.stream.destroyed;
  }

  protected get isReadable(): boolean {
    return this.stream.readable && !this.stream.state.remoteClose;
  }

  protected override sending(bytes: number): void {
    this.#session.allow(bytes >> 6);
  }

  protected sent(bytes: number): void {
    this.#session.guard(() => this.#listener?.sent(bytes));
  }
}
