/**
 * A connection between two servers: its handshake, its streams, its end. Each side writes on the
 * streams that it opened, and reads those that the other side opened.
 *
 *  1. Both sides open `control` and send `handshake` as its first frame.
 *  2. Each side checks the other's handshake, at once or when copy-detector.ts admits its run. It
 *     replies `accepted`, or `rejected` with the reason, and then closes.
 *  3. A side that accepted opens the other channels. A side that has accepted and was accepted is
 *     up. Only from then on, frames of the owner pass in both directions.
 *  4. The side that dialled opens a second libp2p connection for the channels with large frames,
 *     which wait until then. So heartbeats never wait in a socket behind megabytes, and a lost
 *     packet of a large frame delays nothing else. Both connections end together.
 *
 * peer-link.ts chooses between two connections to one peer; dialler.ts decides which side dials.
 * Invariant: after `end()` or the close of the connection, the only event is one `ended`.
 */

import { randomBytes } from 'node:crypto';
import type { Connection, Stream } from '@libp2p/interface';
import type { Clock } from '../../base/clock.js';
import { dialError } from '../../network/dial-error.js';
import type { Channel, CopyNotice, Handshake, PeerId } from '../../network/transport.js';
import { decodeHandshake, encodeHandshake } from '../../wire/peer/handshake-codec.js';
import { FrameReader, frameKind, frameOf } from '../streams/framing.js';
import { Liveness } from '../streams/liveness.js';
import { type ChannelWriters, channelWriters } from '../streams/send-queues.js';
import type { TurnFlusher } from '../streams/stream-writer.js';
import {
  bulkChannels,
  type CompleteOptions,
  channelFrameBytesMax,
  channelProtocols,
  channels,
  tickMillis,
  youngerChannels,
} from '../transport-options.js';
import type { RunConnection } from './copy-detector.js';
import { RoundTrip } from './round-trip.js';
import {
  decodeCopy,
  decodeQuery,
  decodeReason,
  encodeCopy,
  encodeQuery,
  encodeReason,
} from './signals.js';

const nothing = new Uint8Array(0);

/** Length of the token that assigns a second connection to its first, bytes. */
const tokenBytes = 16;

/** Pause before the second connection is dialled again, milliseconds. */
const bulkPauseMillis = 250;

/** Interval of keepalives on an idle second connection, milliseconds. They show whether it still
 * works, and keep it open in firewalls. */
const bulkSpeakMillis = 1000;

/** The second connection may be silent for this many times as long as the first. With many bytes in
 * flight, TCP may need seconds to resend a lost packet. */
const bulkTimeoutFactor = 5;

/** Round trips added to the limit of silence: a lost packet costs one, and may be lost again. */
const roundTripsLost = 3;

/** Events and questions of a connection for the transport. */
export interface PeerConnectionEvents {
  /** The handshake to send. */
  handshake(): Handshake;
  /** The first handshake arrived. False: it is not checked before `admit`. */
  arrived(connection: PeerConnection): boolean;
  /** Null accepts, a one-line reason rejects. */
  handshakeDone(connection: PeerConnection, handshake: Handshake): string | null;
  up(connection: PeerConnection): void;
  rejected(connection: PeerConnection, reason: string): void;
  /** The other side answered a question. */
  answered(connection: PeerConnection, question: number): void;
  /** The other side reports a second process on this server's data directory. */
  copyDetected(connection: PeerConnection, notice: CopyNotice): void;
  frames(connection: PeerConnection, channel: Channel, frames: readonly Uint8Array[]): void;
  /** Its second connection is open. */
  joined(connection: PeerConnection, second: Connection): void;
  /** The other side keeps the link, or no longer does, or has retired this connection. */
  changed(connection: PeerConnection): void;
  /** Called once. `reason` is one line. */
  ended(connection: PeerConnection, reason: string): void;
}

/** What a connection needs of the transport. */
export interface PeerConnectionDeps {
  readonly clock: Clock;
  readonly options: CompleteOptions;
  readonly flusher: TurnFlusher;
  readonly events: PeerConnectionEvents;
  /** Opens a second libp2p connection to the other end. Rejects with one line. */
  readonly dialAgain: () => Promise<Connection>;
}

/** Which side dialled, and where. */
export interface PeerConnectionOrigin {
  readonly dialledByUs: boolean;
  /** `host:port` of the other end. */
  readonly remoteAddress: string;
}

export class PeerConnection implements RunConnection {
  readonly peer: PeerId;
  readonly origin: PeerConnectionOrigin;
  readonly #connection: Connection;
  readonly #dialAgain: () => Promise<Connection>;
  /** The second connection; null: it is not open yet, or its token has not arrived yet. */
  #bulk: Connection | null = null;
  /** The token of the second connection; null: not sent or received yet. */
  #token: Uint8Array | null = null;
  readonly #events: PeerConnectionEvents;
  readonly #options: CompleteOptions;
  readonly #clock: Clock;
  readonly #writers: ChannelWriters;
  readonly #readers = new Map<FrameReader, Channel>();
  /** Inbound streams whose bytes wait inside libp2p until the connection is up. */
  #waiting: {
    readonly channel: Channel;
    readonly stream: Stream;
    readonly connection: Connection;
  }[] = [];
  readonly #liveness: Liveness;
  readonly #bulkLiveness: Liveness;
  readonly #roundTrip = new RoundTrip();
  #ageMillis = 0;
  /** How long it has been up without its second connection. */
  #halfMillis = 0;
  #remoteHandshake: Handshake | null = null;
  /** False: its handshakes wait for `admit`. */
  #isAdmitted = false;
  #weAccepted = false;
  #theyAccepted = false;
  #remoteKeeps = false;
  #weRetired = false;
  #theyRetired = false;
  /** Why we rejected the other side. Once this is sent, the connection closes. */
  #error: string | null = null;
  #ended = false;
  #endReason = 'the connection closed';

  constructor(connection: Connection, origin: PeerConnectionOrigin, deps: PeerConnectionDeps) {
    this.#connection = connection;
    this.peer = connection.remotePeer.toString();
    this.origin = origin;
    this.#dialAgain = deps.dialAgain;
    this.#events = deps.events;
    this.#options = deps.options;
    this.#clock = deps.clock;
    // A keepalive at every tick: only a stall of most of a second makes this process look dead.
    this.#liveness = new Liveness(0, Number.POSITIVE_INFINITY);
    this.#bulkLiveness = new Liveness(bulkSpeakMillis, Number.POSITIVE_INFINITY);
    this.#writers = channelWriters(deps.options, deps.flusher, (channel) => ({
      sent: () => this.#livenessOf(channel).spoke(),
      drained: () => undefined,
      failed: (reason) => this.end(reason),
    }));
    connection.addEventListener('close', () => this.#onClose());
    this.#writers.control.signal(frameKind.handshake, encodeHandshake(deps.events.handshake()));
    this.#sayAlive();
    this.#open('control');
  }

  /** Both sides accepted the handshake. */
  get isUp(): boolean {
    return this.#weAccepted && this.#theyAccepted && !this.#ended;
  }

  /** The connection may be chosen for sending: it is up, and neither side has retired it. */
  get isUsable(): boolean {
    return this.isUp && !this.#weRetired && !this.#theyRetired;
  }

  get isEnded(): boolean {
    return this.#ended;
  }

  get remoteKeeps(): boolean {
    return this.#remoteKeeps;
  }

  /** The other side's latest handshake. */
  get remoteHandshake(): Handshake | null {
    return this.#remoteHandshake;
  }

  /** Nothing has arrived for two ticks. */
  get isSilent(): boolean {
    return this.#liveness.silentMillis >= 2 * tickMillis;
  }

  /** All frames were written to the socket. */
  get isIdle(): boolean {
    return this.#ended || Object.values(this.#writers).every((writer) => writer.isIdle);
  }

  /** Milliseconds; 0 before the first measurement. */
  get roundTripMillis(): number {
    return this.#roundTrip.millis;
  }

  /** The other side has yet to open the second connection. */
  get awaitsBulk(): boolean {
    return !this.#ended && this.#bulk === null && !this.origin.dialledByUs;
  }

  /** The sending halves of its channels. */
  get writers(): ChannelWriters {
    return this.#writers;
  }

  /** The other side opened a stream of a channel, on the first connection or the second. */
  accept(channel: Channel, stream: Stream, connection: Connection): void {
    const isBulk = connection !== this.#connection;
    if (this.#ended || isBulk !== bulkChannels.has(channel)) {
      stream.abort(new Error(this.#ended ? 'the connection ends' : `no place for ${channel}`));
      return;
    }
    const closed = (): void => {
      if (this.#isOurs(connection)) this.end(`the other side closed ${channel}`);
    };
    stream.addEventListener('close', closed);
    stream.addEventListener('remoteCloseWrite', closed);
    if (channel === 'control' || this.isUp) this.#attach(channel, stream, connection);
    else this.#waiting.push({ channel, stream, connection });
  }

  /** Queues frames of the owner. False: rejected by the overflow rule, or the connection ended. */
  send(channel: Channel, frames: readonly Uint8Array[]): boolean {
    return !this.#ended && this.#writers[channel].push(frames);
  }

  /** Sends the handshake again. */
  repeatHandshake(): void {
    if (this.#ended) return;
    this.#writers.control.signal(frameKind.handshake, encodeHandshake(this.#events.handshake()));
  }

  /** Reports to the other side whether we keep the link. */
  sayKeeping(keeps: boolean): void {
    if (!this.isUp) return;
    this.#writers.control.signal(frameKind.keeping, Uint8Array.of(keeps ? 1 : 0));
  }

  /** Stops sending here, because another connection is used. Frames in flight still arrive. */
  retire(): void {
    if (this.#weRetired) return;
    this.#weRetired = true;
    this.#writers.control.signal(frameKind.retiring, nothing);
  }

  /** Asks the process at the other end for an answer. */
  ask(question: number): void {
    this.#writers.control.signal(frameKind.ask, encodeQuery(question));
  }

  /** Checks the handshake that was waiting. */
  admit(): void {
    if (this.#ended || this.#isAdmitted) return;
    this.#isAdmitted = true;
    this.#validate(this.#remoteHandshake as Handshake);
  }

  /** Reports to the other side that its data directory is in use twice, and closes. */
  rejectAsCopy(reason: string): void {
    if (this.#ended) return;
    this.#isAdmitted = false;
    this.#reject(reason, frameKind.copy, encodeCopy({ isRejected: true, reason }));
  }

  /** Reports to the other side that another process on its data directory was rejected. */
  warnOfCopy(reason: string): void {
    this.#writers.control.signal(frameKind.copy, encodeCopy({ isRejected: false, reason }));
  }

  /** Called at each tick of the transport. */
  tick(elapsedMillis: number): void {
    if (this.#ended) return;
    this.#ageMillis += elapsedMillis;
    if (!this.isUp && this.#ageMillis >= this.#options.handshakeMillisMax) {
      this.end('no handshake came in time');
      return;
    }
    // Heartbeats would hide that no entry arrives on this link.
    if (this.isUp && this.#bulk === null) this.#halfMillis += elapsedMillis;
    if (this.#halfMillis >= this.#options.dialMillisMax) {
      this.end('its second connection did not open in time');
      return;
    }
    if (this.#liveness.tick(elapsedMillis) === 'speak') this.#sayAlive();
    if (this.#bulk !== null && this.#bulkLiveness.tick(elapsedMillis) === 'speak') {
      this.#writers.forward.signal(frameKind.alive, nothing);
    }
    const silenceMillisMax =
      this.#options.peerSilenceMillisMax + roundTripsLost * this.#roundTrip.millis;
    const isSilent =
      this.#liveness.silentMillis >= silenceMillisMax ||
      this.#bulkLiveness.silentMillis >= bulkTimeoutFactor * silenceMillisMax;
    if (isSilent && this.isUp) return this.end(`nothing was heard for ${silenceMillisMax} ms`);
    for (const [reader, channel] of this.#readers) {
      if (!reader.tick(elapsedMillis)) return this.end(`a frame on ${channel} did not end`);
    }
  }

  /** Sends queued frames, as far as the socket accepts them, and closes. */
  close(reason: string): void {
    if (this.#ended) return;
    this.#endReason = reason;
    for (const writer of Object.values(this.#writers)) writer.flush();
    this.#markEnded();
    for (const connection of this.#all) {
      connection
        .close({ signal: AbortSignal.timeout(this.#options.stopMillisMax) })
        .catch((error: Error) => cut(connection, error.message));
    }
  }

  /** Aborts the connection. */
  end(reason: string): void {
    if (this.#ended) return;
    this.#endReason = reason;
    this.#markEnded();
    for (const connection of this.#all) cut(connection, reason);
  }

  get #all(): readonly Connection[] {
    return this.#bulk === null ? [this.#connection] : [this.#connection, this.#bulk];
  }

  #livenessOf(channel: Channel): Liveness {
    return bulkChannels.has(channel) ? this.#bulkLiveness : this.#liveness;
  }

  #sayAlive(): void {
    const payload = this.#roundTrip.stamp(this.#clock.monotonicMillis());
    this.#writers.control.signal(frameKind.alive, payload);
  }

  // ---- the second connection ----

  /** Sends the token of the second connection, and opens that connection. */
  #openBulk(): void {
    const token = randomBytes(tokenBytes);
    this.#token = token;
    this.#writers.control.signal(frameKind.bulk, token);
    this.#dialBulk();
  }

  #dialBulk(): void {
    this.#dialAgain().then(
      (connection) => this.#joinBulk(connection),
      () => {
        this.#clock.after(bulkPauseMillis, () => {
          if (!this.#ended) this.#dialBulk();
        });
      },
    );
  }

  /** Uses `connection` as the second one. */
  #joinBulk(connection: Connection): void {
    if (connection.status !== 'open') return this.end('its second connection closed');
    if (this.#ended) return cut(connection, 'the first connection ended');
    this.#bulk = connection;
    this.#events.joined(this, connection);
    connection.addEventListener('close', () => {
      this.#bulk = null;
      this.end('its second connection closed');
    });
    for (const channel of bulkChannels) this.#open(channel, connection);
  }

  /** Checks the token of a connection that claims to be the second one. */
  #onToken(token: Uint8Array, connection: Connection): void {
    if (this.#token === null || Buffer.compare(token, this.#token) !== 0) {
      cut(connection, 'it belongs to another link');
    } else if (this.#bulk === null) this.#joinBulk(connection);
  }

  #isOurs(connection: Connection): boolean {
    return connection === this.#connection || connection === this.#bulk;
  }

  /**
   * Opens our stream of a channel. Its queue is sent once the protocol is negotiated. The stream
   * opens in the next turn: Yamux announces it in a microtask, which throws an uncaught error if
   * the connection has just closed, as after a handshake and a close in one segment.
   */
  #open(channel: Channel, connection = this.#connection): void {
    this.#clock.afterTurn(() => {
      if (this.#ended || connection.status !== 'open') return;
      const signal = AbortSignal.timeout(this.#options.handshakeMillisMax);
      connection.newStream(channelProtocols[channel], { signal }).then(
        (stream) => this.#opened(channel, stream),
        (error: Error) => {
          // An older version without this channel. The other channels work as usual.
          if (youngerChannels.has(channel)) this.#writers[channel].close();
          else this.end(dialError(error));
        },
      );
    });
  }

  #opened(channel: Channel, stream: Stream): void {
    if (this.#ended) {
      stream.abort(new Error('the connection ended'));
      return;
    }
    stream.addEventListener('close', () => this.end(`${channel} was closed`));
    // The token bypasses the queue, which may drop its oldest frames.
    const isToShow = bulkChannels.has(channel) && this.origin.dialledByUs;
    const first = isToShow ? frameOf(frameKind.bulk, this.#token as Uint8Array) : null;
    this.#writers[channel].attach(stream, first);
    if (channel === 'control') this.#closeIfRejected();
  }

  #attach(channel: Channel, stream: Stream, connection: Connection): void {
    const reader = new FrameReader(channelFrameBytesMax[channel], {
      frames: (frames) => {
        if (this.isUp && this.#isOurs(connection)) this.#events.frames(this, channel, frames);
        else this.end(`a frame on ${channel} before the handshake`);
      },
      signal: (kind, payload) => {
        if (kind === frameKind.bulk && channel !== 'control') this.#onToken(payload, connection);
        else this.#onSignal(channel, kind, payload);
      },
    });
    this.#readers.set(reader, channel);
    stream.addEventListener('message', ({ data }) => {
      if (this.#ended) return;
      this.#livenessOf(channel).heard();
      const error = reader.read(data);
      if (error !== null) this.end(`${channel}: ${error}`);
    });
  }

  #onSignal(channel: Channel, kind: number, payload: Uint8Array): void {
    if (this.#ended) return;
    if (kind === frameKind.alive) {
      // Answer the first one at once, so that both sides soon know the round trip.
      if (this.#roundTrip.heard(payload, this.#clock.monotonicMillis())) this.#sayAlive();
    } else if (channel !== 'control') {
      this.end(`a frame of kind ${kind} on ${channel}`);
    } else if (kind === frameKind.handshake) {
      this.#onHandshake(payload);
    } else if (kind === frameKind.rejected) {
      const reason = decodeReason(payload);
      this.#events.rejected(this, reason);
      this.end(`rejected: ${reason}`);
    } else if (kind === frameKind.copy) {
      const notice = decodeCopy(payload);
      this.#events.copyDetected(this, notice);
      if (notice.isRejected) this.#onSignal(channel, frameKind.rejected, payload.subarray(1));
    } else if (this.#remoteHandshake === null) {
      this.end('its first frame is no handshake');
    } else if (kind === frameKind.accepted) {
      if (this.#theyAccepted) return;
      this.#theyAccepted = true;
      this.#maybeUp();
    } else if (kind === frameKind.bulk) {
      this.#token = payload;
    } else if (kind === frameKind.ask || kind === frameKind.answer) {
      this.#onQuery(kind, payload);
    } else {
      if (kind === frameKind.keeping) this.#remoteKeeps = payload[0] === 1;
      else this.#theyRetired = true;
      this.#events.changed(this);
    }
  }

  #onQuery(kind: number, payload: Uint8Array): void {
    const question = decodeQuery(payload);
    if (question === null) this.end('a malformed question');
    else if (kind === frameKind.answer) this.#events.answered(this, question);
    else this.#writers.control.signal(frameKind.answer, encodeQuery(question));
  }

  #onHandshake(payload: Uint8Array): void {
    let handshake: Handshake;
    try {
      handshake = decodeHandshake(payload);
    } catch (error) {
      this.#reject(`bad handshake: ${error instanceof Error ? error.message : 'unreadable'}`);
      return;
    }
    const known = this.#remoteHandshake;
    if (known !== null && known.run?.id !== handshake.run?.id) {
      this.end('another process uses this connection');
      return;
    }
    this.#remoteHandshake = handshake;
    if (known === null) this.#isAdmitted = this.#events.arrived(this);
    if (this.#isAdmitted) this.#validate(handshake);
  }

  #validate(handshake: Handshake): void {
    const error = this.#events.handshakeDone(this, handshake);
    if (this.#ended) return;
    if (error !== null) {
      this.#reject(error);
      return;
    }
    this.#writers.control.signal(frameKind.accepted, nothing);
    if (this.#weAccepted) return;
    this.#weAccepted = true;
    for (const channel of channels) {
      if (channel !== 'control' && !bulkChannels.has(channel)) this.#open(channel);
    }
    this.#maybeUp();
  }

  /** Sends the reason, then closes. */
  #reject(reason: string, kind: number = frameKind.rejected, payload = encodeReason(reason)): void {
    this.#weAccepted = false;
    this.#error = reason;
    this.#writers.control.signal(kind, payload);
    this.#closeIfRejected();
  }

  /** If our stream is still in negotiation, this is called again once it is open. */
  #closeIfRejected(): void {
    if (this.#error === null) return;
    this.#writers.control.flush();
    if (this.#writers.control.isIdle) this.close(`we rejected it: ${this.#error}`);
  }

  #maybeUp(): void {
    if (!this.isUp) return;
    if (this.origin.dialledByUs) this.#openBulk();
    this.#events.up(this);
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const { channel, stream, connection } of waiting) {
      this.#attach(channel, stream, connection);
    }
  }

  #markEnded(): void {
    this.#ended = true;
    for (const writer of Object.values(this.#writers)) writer.close();
    this.#waiting = [];
    // Not synchronously: the owner may be the caller.
    queueMicrotask(() => this.#events.ended(this, this.#endReason));
  }

  #onClose(): void {
    if (this.#ended) return;
    this.#markEnded();
    if (this.#bulk !== null) cut(this.#bulk, 'the first connection closed');
  }
}

/** Ends a connection at once. */
function cut(connection: Connection, reason: string): void {
  try {
    connection.abort(new Error(reason));
  } catch {
    // Yamux tried to write to a closed socket. The connection is about to notice.
    connection.log('aborted behind its socket');
  }
}
