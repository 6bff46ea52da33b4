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
 * Both sides send keepalives, and close a connection that is silent, but never before the election
 * timeout. That frees resources after a pulled cable or a stopped process. Time is counted in ticks
 * of the transport, each at most two intervals long. So after a pause of this process, data that
 * arrived meanwhile is read before a peer is declared dead. libp2p's own monitor takes such a pause
 * for silence of the peer, and opens a stream for each ping.
 *
 * peer-link.ts chooses between two connections to one peer; dialler.ts decides which side dials.
 * Invariant: after `end()` or the close of the connection, the only event is one `ended`.
 */

import { randomBytes } from 'node:crypto';
import type { Connection, Stream } from '@libp2p/interface';
import type { Clock } from '../../../base/clock.js';
import { lengthOf } from '../../../base/encoding/join-bytes.js';
import type { Meters } from '../../../base/metrics/meters.js';
import { oneLine } from '../../../base/text/one-line.js';
import { decodeHandshake, encodeHandshake } from '../../messages/handshake-codec.js';
import type { Signal } from '../../messages/signal-codec.js';
import { dialError } from '../../network/dial-error.js';
import type { Channel, Handshake, LinkPath, PeerId, TransportHandlers } from '../../transport.js';
import { FrameReader } from '../streams/framing.js';
import { StreamWriter } from '../streams/stream-writer.js';
import {
  bulkChannels,
  type CompleteOptions,
  channels,
  protocolOf,
  rulesOf,
  tickMillis,
} from '../transport-options.js';
import type { CopyDetector, RunConnection } from './copy-detector.js';
import { RoundTrip } from './round-trip.js';

/** Longest reason that a peer may give, bytes. */
const reasonBytesMax = 512;

/** Length of the token that assigns a second connection to its first, bytes. */
const tokenBytes = 16;

/** Pause before the second connection is dialled again, milliseconds. */
const bulkPauseMillis = 250;

/** The longest interval of keepalives, milliseconds. On the second connection they show whether it
 * still works, and keep it open in firewalls. */
const keepaliveMillis = 1000;

/** The first connection may be silent for at least this long, milliseconds. */
const silenceMillisMin = 1000;

/** The second connection may be silent for this many times as long as the first. With many bytes in
 * flight, TCP may need seconds to resend a lost packet. */
const bulkTimeoutFactor = 5;

/** Round trips added to the limit of silence: a lost packet costs one, and may be lost again. */
const roundTripsLost = 3;

/** What a connection needs of the transport. */
export interface PeerConnectionDeps {
  readonly clock: Clock;
  readonly options: CompleteOptions;
  readonly meters: Meters;
  /** Decides which run of the peer is admitted. */
  readonly copies: CopyDetector;
  /** The owner of the transport; null once it stops. */
  owner(): TransportHandlers | null;
  /** The handshake to send. */
  handshake(): Handshake;
  /** Opens a second libp2p connection to the other end. Rejects with one line. */
  dialAgain(): Promise<Connection>;
  /** So many frames were dropped or rejected because their queue was full. */
  overflowed(channel: Channel, frames: number): void;
  up(): void;
  /** Its second connection is open. */
  joined(second: Connection): void;
  /** `remoteKeeps`, `isUsable` or `hasBulk` has changed. */
  changed(): void;
  /** Called once. `reason` is one line. */
  ended(reason: string): void;
}

export class PeerConnection implements RunConnection {
  readonly peer: PeerId;
  readonly origin: LinkPath;
  /** The sending halves of its channels. */
  readonly writers: Readonly<Record<Channel, StreamWriter>>;
  readonly #connection: Connection;
  readonly #deps: PeerConnectionDeps;
  /** The second connection; null: it is not open yet, or its token has not arrived yet. */
  #bulk: Connection | null = null;
  /** The token of the second connection; null: not sent or received yet. */
  #token: Uint8Array | null = null;
  readonly #readers = new Map<FrameReader, Channel>();
  readonly #handshake = Promise.withResolvers<string | null>();
  readonly #roundTrip = new RoundTrip();
  /** The sum of all ticks, milliseconds. */
  #ageMillis = 0;
  /** The age at the first tick after the last bytes arrived, on each connection. */
  readonly #receivedAt = { first: tickMillis, second: Number.POSITIVE_INFINITY };
  #keepaliveAt = 0;
  /** How long it has been up without its second connection. */
  #withoutBulkMillis = 0;
  #remoteHandshake: Handshake | null = null;
  /** False: its handshakes wait for `admit`. */
  #isAdmitted = false;
  #weAccepted = false;
  #theyAccepted = false;
  #remoteKeeps = false;
  #weRetired = false;
  #theyRetired = false;
  /** Why we rejected the other side. Once this is sent, the connection closes. */
  #rejectReason: string | null = null;
  #ended = false;

  constructor(connection: Connection, origin: LinkPath, deps: PeerConnectionDeps) {
    this.#connection = connection;
    this.peer = connection.remotePeer.toString();
    this.origin = origin;
    this.#deps = deps;
    const writers = channels.map((channel) => [
      channel,
      new StreamWriter(rulesOf(channel, deps.options), deps.clock, {
        overflowed: (frames) => deps.overflowed(channel, frames),
        failed: (reason) => this.end(reason),
      }),
    ]);
    this.writers = Object.fromEntries(writers);
    connection.addEventListener('close', () => this.#onClose());
    this.repeatHandshake();
    this.#sendKeepalive('control');
    this.#open('control');
  }

  /** Resolves with null when the connection is up, or with the reason why it ended before. */
  get handshakeEnded(): Promise<string | null> {
    return this.#handshake.promise;
  }

  /** Both sides accepted the handshake. */
  get isUp(): boolean {
    return this.#weAccepted && this.#theyAccepted && !this.#ended;
  }

  /** The connection may be chosen for sending: it is up, and neither side has retired it. */
  get isUsable(): boolean {
    return this.isUp && !this.#weRetired && !this.#theyRetired;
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
    return this.#ageMillis - this.#receivedAt.first >= 2 * tickMillis;
  }

  /** All frames were written to the socket. */
  get isIdle(): boolean {
    return this.#ended || Object.values(this.writers).every((writer) => writer.isIdle);
  }

  /** Milliseconds; 0 before the first measurement. */
  get roundTripMillis(): number {
    return this.#roundTrip.millis;
  }

  /** The second connection is open, so all channels work. */
  get hasBulk(): boolean {
    return this.#bulk !== null;
  }

  /** The other side has yet to open the second connection. */
  get awaitsBulk(): boolean {
    return !this.#ended && this.#bulk === null && !this.origin.isDialledHere;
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
    // Its bytes wait inside libp2p until then.
    else void this.handshakeEnded.then(() => this.#attach(channel, stream, connection));
  }

  /** Queues frames of the owner. False: rejected by the overflow rule, or the connection ended. */
  send(channel: Channel, frames: readonly Uint8Array[]): boolean {
    return !this.#ended && this.writers[channel].push(frames);
  }

  /** Sends the handshake again. */
  repeatHandshake(): void {
    if (this.#ended) return;
    this.#signal({ $case: 'handshake', value: encodeHandshake(this.#deps.handshake()) });
  }

  /** Reports to the other side whether we keep the link. */
  sendKeeping(keeps: boolean): void {
    if (this.isUp) this.#signal({ $case: 'keeping', value: keeps });
  }

  /** Stops sending here, because another connection is used. Frames in flight still arrive. */
  retire(): void {
    if (this.#weRetired) return;
    this.#weRetired = true;
    this.#signal({ $case: 'retiring', value: true });
  }

  /** Asks the process at the other end for an answer. */
  ask(ping: number): void {
    this.#signal({ $case: 'ping', value: ping });
  }

  /** Checks the handshake that was waiting. */
  admit(): void {
    if (this.#ended || this.#isAdmitted) return;
    this.#isAdmitted = true;
    this.#validate(this.#remoteHandshake as Handshake);
  }

  /** Reports to the other side that its data directory is in use by another process, and closes. */
  rejectAsCopy(reason: string): void {
    if (this.#ended) return;
    this.#isAdmitted = false;
    this.#reject(reason, { $case: 'copy', value: { isRejected: true, reason } });
  }

  /** Reports to the other side that another process on its data directory was rejected. */
  warnOfCopy(reason: string): void {
    this.#signal({ $case: 'copy', value: { isRejected: false, reason } });
  }

  /** Called at each tick of the transport. */
  tick(elapsedMillis: number): void {
    if (this.#ended) return;
    const { handshakeMillisMax, dialMillisMax, electionTimeoutMillis } = this.#deps.options;
    this.#ageMillis += elapsedMillis;
    const age = this.#ageMillis;
    if (!this.isUp && age >= handshakeMillisMax) return this.end('no handshake came in time');
    // Heartbeats would hide that no entry arrives on this link.
    if (this.isUp && this.#bulk === null) this.#withoutBulkMillis += elapsedMillis;
    if (this.#withoutBulkMillis >= dialMillisMax) {
      return this.end('its second connection did not open in time');
    }
    this.#sendDueKeepalives();
    const silenceMillisMax =
      Math.max(silenceMillisMin, electionTimeoutMillis) + roundTripsLost * this.#roundTrip.millis;
    const isSilent =
      age - this.#receivedAt.first >= silenceMillisMax ||
      age - this.#receivedAt.second >= bulkTimeoutFactor * silenceMillisMax;
    if (isSilent && this.isUp) return this.end(`nothing was heard for ${silenceMillisMax} ms`);
    for (const [reader, channel] of this.#readers) {
      if (!reader.tick(elapsedMillis, electionTimeoutMillis)) {
        return this.end(`a frame on ${channel} did not end`);
      }
    }
  }

  /** Sends queued frames, as far as the socket accepts them, and closes. */
  close(reason: string): void {
    if (this.#ended) return;
    for (const writer of Object.values(this.writers)) writer.flush();
    this.#markEnded(reason);
    for (const connection of this.#all) {
      connection
        .close({ signal: AbortSignal.timeout(this.#deps.options.stopMillisMax) })
        .catch((error: Error) => abort(connection, error.message));
    }
  }

  /** Aborts the connection. */
  end(reason: string): void {
    if (this.#ended) return;
    this.#markEnded(reason);
    for (const connection of this.#all) abort(connection, reason);
  }

  get #all(): readonly Connection[] {
    return this.#bulk === null ? [this.#connection] : [this.#connection, this.#bulk];
  }

  #signal(signal: Signal): void {
    // Signals pass the limit of the queue, and a peer may cause them without reading.
    const { queuedBytesMax } = rulesOf('control', this.#deps.options);
    if (this.writers.control.queuedBytes > 2 * queuedBytesMax) this.end('it does not read');
    else this.writers.control.signal(signal);
  }

  /** Only a stall of most of a second may make this process look dead. Heartbeats and their replies
   * are signs of life too, but only keepalives measure the round trip. */
  #sendDueKeepalives(): void {
    const isDue = this.#ageMillis >= this.#keepaliveAt;
    if (isDue) this.#keepaliveAt = this.#ageMillis + keepaliveMillis;
    if (isDue && this.#bulk !== null) this.#sendKeepalive('forward');
    const sentAt = this.writers.consensus.flushedAtMillis;
    const isQuiet = this.#deps.clock.monotonicMillis() - sentAt >= tickMillis;
    if (isDue || isQuiet || !this.#roundTrip.isSettled) this.#sendKeepalive('control');
  }

  #sendKeepalive(channel: Channel): void {
    const value = this.#roundTrip.keepalive(this.#deps.clock.monotonicMillis());
    this.writers[channel].signal({ $case: 'keepalive', value });
  }

  // ---- the second connection ----

  /** Sends the token of the second connection, and opens that connection. */
  #openBulk(): void {
    const token = randomBytes(tokenBytes);
    this.#token = token;
    this.#signal({ $case: 'token', value: token });
    this.#dialBulk();
  }

  #dialBulk(): void {
    this.#deps.dialAgain().then(
      (connection) => this.#joinBulk(connection),
      () => {
        this.#deps.clock.after(bulkPauseMillis, () => {
          if (!this.#ended) this.#dialBulk();
        });
      },
    );
  }

  /** Uses `connection` as the second one. */
  #joinBulk(connection: Connection): void {
    if (connection.status !== 'open') return this.end('its second connection closed');
    if (this.#ended) return abort(connection, 'the first connection ended');
    this.#bulk = connection;
    this.#receivedAt.second = this.#ageMillis + tickMillis;
    this.#deps.joined(connection);
    connection.addEventListener('close', () => {
      this.#bulk = null;
      this.end('its second connection closed');
    });
    for (const channel of bulkChannels) this.#open(channel, connection);
    this.#deps.changed();
  }

  /** Checks the token of a connection that claims to be the second one. */
  #onToken(token: Uint8Array, connection: Connection): void {
    if (this.#token === null || Buffer.compare(token, this.#token) !== 0) {
      abort(connection, 'it belongs to another link');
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
    this.#deps.clock.afterTurn(() => {
      if (this.#ended || connection.status !== 'open') return;
      const signal = AbortSignal.timeout(this.#deps.options.handshakeMillisMax);
      connection.newStream(protocolOf(channel), { signal }).then(
        (stream) => this.#opened(channel, stream),
        (error: Error) => this.end(dialError(error)),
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
    const sendsToken = bulkChannels.has(channel) && this.origin.isDialledHere;
    const token = { $case: 'token', value: this.#token as Uint8Array } as const;
    this.writers[channel].attach(stream, sendsToken ? token : null);
    if (channel === 'control') this.#closeIfRejected();
  }

  #attach(channel: Channel, stream: Stream, connection: Connection): void {
    const { options, meters, owner } = this.#deps;
    const reader = new FrameReader(rulesOf(channel, options).frameBytesMax, {
      frames: (frames) => {
        if (!this.isUp || !this.#isOurs(connection)) {
          return this.end(`a frame on ${channel} before the handshake`);
        }
        meters.peerBytesReceived += lengthOf(frames);
        owner()?.frames(this.peer, channel, frames);
      },
      signal: (signal) => {
        if (this.#ended) return;
        if (channel === 'control') this.#onSignal(signal);
        else if (signal.$case === 'token') this.#onToken(signal.value, connection);
        else if (signal.$case !== 'keepalive') this.end(`a signal ${signal.$case} on ${channel}`);
      },
    });
    this.#readers.set(reader, channel);
    stream.addEventListener('message', ({ data }) => {
      if (this.#ended) return;
      if (connection === this.#connection) this.#receivedAt.first = this.#ageMillis + tickMillis;
      else if (connection === this.#bulk) this.#receivedAt.second = this.#ageMillis + tickMillis;
      const error = reader.read(data);
      if (error !== null) this.end(`${channel}: ${error}`);
    });
  }

  /** Handles the signals that may also come before the handshake. */
  #onSignal(signal: Signal): void {
    const { clock, owner } = this.#deps;
    switch (signal.$case) {
      case 'handshake':
        return this.#onHandshake(signal.value);
      case 'keepalive': {
        const isFirst = this.#roundTrip.received(signal.value, clock.monotonicMillis());
        // Answer the first one at once, so that both sides soon know the round trip.
        if (isFirst) this.#sendKeepalive('control');
        return;
      }
      case 'rejected':
        return this.#onRejected(printable(signal.value));
      case 'copy': {
        const notice = { ...signal.value, reason: printable(signal.value.reason) };
        owner()?.copyDetected(this.peer, notice);
        if (notice.isRejected) this.#onRejected(notice.reason);
        return;
      }
      default:
        if (this.#remoteHandshake === null) this.end('its first frame is no handshake');
        else this.#afterHandshake(signal);
    }
  }

  #afterHandshake({ $case, value }: Signal): void {
    if ($case === 'ping') this.#signal({ $case: 'pong', value });
    else if ($case === 'pong') this.#deps.copies.answered(this, value);
    else if ($case === 'token') this.#token = value;
    else if ($case === 'accepted') {
      if (this.#theyAccepted) return;
      this.#theyAccepted = true;
      this.#maybeUp();
    } else {
      if ($case === 'keeping') this.#remoteKeeps = value;
      else this.#theyRetired = true;
      this.#deps.changed();
    }
  }

  #onRejected(reason: string): void {
    const { isDialledHere, remoteAddress } = this.origin;
    this.#deps.owner()?.rejected(this.peer, isDialledHere ? remoteAddress : null, reason);
    this.end(`rejected: ${reason}`);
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
    if (known === null) this.#isAdmitted = this.#deps.copies.arrived(this);
    if (this.#isAdmitted) this.#validate(handshake);
  }

  #validate(handshake: Handshake): void {
    const owner = this.#deps.owner();
    if (owner === null) return this.#reject('the server is stopping');
    const error = owner.handshakeDone(this.peer, handshake, this.origin);
    if (this.#ended) return;
    if (error !== null) return this.#reject(error);
    this.#signal({ $case: 'accepted', value: true });
    if (this.#weAccepted) return;
    this.#weAccepted = true;
    for (const channel of channels) {
      if (channel !== 'control' && !bulkChannels.has(channel)) this.#open(channel);
    }
    this.#maybeUp();
  }

  /** Sends the reason, then closes. */
  #reject(reason: string, signal: Signal = { $case: 'rejected', value: reason }): void {
    this.#weAccepted = false;
    this.#rejectReason = reason;
    this.#signal(signal);
    this.#closeIfRejected();
  }

  /** If our stream is still in negotiation, this is called again once it is open. */
  #closeIfRejected(): void {
    if (this.#rejectReason === null) return;
    this.writers.control.flush();
    if (this.writers.control.isIdle) this.close(`we rejected it: ${this.#rejectReason}`);
  }

  #maybeUp(): void {
    if (!this.isUp) return;
    if (this.origin.isDialledHere) this.#openBulk();
    this.#deps.up();
    this.#handshake.resolve(null);
  }

  #markEnded(reason: string): void {
    this.#ended = true;
    for (const writer of Object.values(this.writers)) writer.close();
    // Not synchronously: the owner may be the caller.
    queueMicrotask(() => this.#deps.ended(reason));
    this.#handshake.resolve(reason);
  }

  #onClose(): void {
    if (this.#ended) return;
    this.#markEnded('the connection closed');
    if (this.#bulk !== null) abort(this.#bulk, 'the first connection closed');
  }
}

/** Makes the reason of an untrusted peer one short line, to protect terminals and logs. */
function printable(reason: string): string {
  return oneLine(reason.replace(/\p{Cc}+/gu, ' '), reasonBytesMax).trim() || 'no reason given';
}

/** Ends a connection at once. */
function abort(connection: Connection, reason: string): void {
  try {
    connection.abort(new Error(reason));
  } catch {
    // Yamux tried to write to a closed socket. The connection is about to notice.
    connection.log('aborted behind its socket');
  }
}
