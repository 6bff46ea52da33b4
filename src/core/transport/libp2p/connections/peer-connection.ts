/**
 * A connection between two servers: its handshake, its streams, its end. Each side writes on the
 * streams that it opened, and reads those that the other side opened.
 *
 *  1. Both sides open `control` and send `handshake` as its first frame.
 *  2. Each side checks the other's handshake, at once or when copy-detector.ts admits its run. It
 *     replies `accepted`, or `rejected` with the reason, and then the connection closes.
 *  3. A side that accepted opens the other channels. A side that has accepted and was accepted is
 *     up. Only from then on, frames of the transport's user (its "owner") pass in both directions.
 *  4. The side that dialled opens a second libp2p connection for the channels with large frames,
 *     which wait until then. So heartbeats never wait in a socket behind megabytes, and a lost
 *     packet of a large frame delays nothing else. Both connections end together.
 *
 * Both sides send keepalives, and close a connection that is silent, but never before the election
 * timeout (silence.ts). That frees resources after a pulled cable or a stopped process. Time is
 * counted in ticks of the transport, each at most two intervals long. So after a pause of this
 * process, data that arrived meanwhile is read before a peer is declared dead. libp2p's own monitor
 * takes such a pause for silence of the peer, and opens a stream for each ping.
 *
 * peer-link.ts chooses between two connections to one peer; dialler.ts decides which side dials.
 * Invariant: after `end()` or the close of the connection, the only event is one `ended`.
 */

import { randomBytes } from 'node:crypto';
import type { Connection, Stream } from '@libp2p/interface';
import type { Clock, Timer } from '../../../base/clock.ts';
import type { Payload } from '../../../base/encoding/byte-parts.ts';
import { lengthOf } from '../../../base/encoding/join-bytes.ts';
import type { Meters } from '../../../base/metrics/meters.ts';
import { oneLine } from '../../../base/text/one-line.ts';
import { decodeHandshake, encodeHandshake } from '../../messages/handshake-codec.ts';
import type { Signal } from '../../messages/signal-codec.ts';
import { dialError } from '../../network/dial-error.ts';
import type { Channel, Handshake, LinkPath, PeerId, TransportHandlers } from '../../transport.ts';
import { socketOf } from '../patches/socket-below.ts';
import { FrameReader } from '../streams/framing.ts';
import { StreamWriter } from '../streams/stream-writer.ts';
import {
  bulkChannels,
  type CompleteOptions,
  channels,
  protocolOf,
  rulesOf,
  tickMillis,
} from '../transport-options.ts';
import type { CopyDetector, RunConnection } from './copy-detector.ts';
import { RoundTrip } from './round-trip.ts';
import { Silence, silenceLimits } from './silence.ts';

/** The longest reason for a rejection that is taken from a peer, bytes. Longer ones are cut. */
const reasonBytesMax = 512;

/** How long a rejected peer has to read the reason and close, milliseconds. If this side closed at
 * once, a write of the peer could fail, and end its connection before it has read the reason. */
const lingerMillis = 500;

/** Length of the random token that proves to which first connection a peer's second connection
 * belongs, bytes. */
const tokenBytes = 16;

/** Pause after a failed dial of the second connection (for large frames), milliseconds. */
const bulkPauseMillis = 250;

/** The longest interval between keepalives, milliseconds. On the second connection (for large
 * frames), keepalives show whether it still works, and keep it open in firewalls. */
const keepaliveMillis = 1000;

/** What a connection needs of the transport. */
export interface PeerConnectionDeps {
  readonly clock: Clock;
  readonly options: CompleteOptions;
  readonly meters: Meters;
  /** Detects two processes that use the peer's key, and decides which of them is admitted. */
  readonly copies: CopyDetector;
  /** The handlers of the code that uses the transport; null once the transport stops. */
  owner(): TransportHandlers | null;
  /** Returns this server's current handshake, to send to the peer. */
  handshake(): Handshake;
  /** Opens a second libp2p connection to the other end. Rejects with a one-line message. */
  dialAgain(): Promise<Connection>;
  /** Reports the number of frames that were dropped or rejected because a channel's send queue was
   * full. */
  overflowed(channel: Channel, frames: number): void;
  /** Reports the size of a piece of a stream that has arrived. */
  received(bytes: number): void;
  /** Called before `ended` if the connection had stalled (silence.ts).
   * @param timeoutMillis how long it can take to notice a stall */
  stalled(timeoutMillis: number): void;
  up(): void;
  /** Called when the second libp2p connection, which carries large frames, is open. */
  joined(second: Connection): void;
  /** Called when the connection's `remoteKeeps`, `isUsable` or `hasBulk` has changed, so that the
   * link can choose its best connection again. */
  changed(): void;
  /** Called once, when the connection has ended. `reason` is one line of text. */
  ended(reason: string): void;
}

export class PeerConnection implements RunConnection {
  readonly peer: PeerId;
  readonly origin: LinkPath;
  /** The send queue and stream writer of each channel. */
  readonly writers: Readonly<Record<Channel, StreamWriter>>;
  readonly #connection: Connection;
  readonly #deps: PeerConnectionDeps;
  /** The second libp2p connection, which carries the channels with large frames; null: it is not
   * open yet, or has not shown its token yet. */
  #bulk: Connection | null = null;
  /** The random token with which the second libp2p connection proves that it belongs to the first;
   * null: not sent or received yet. */
  #token: Uint8Array | null = null;
  readonly #readers = new Map<FrameReader, Channel>();
  readonly #handshake = Promise.withResolvers<string | null>();
  readonly #roundTrip = new RoundTrip();
  readonly #silence = new Silence();
  #keepaliveAt = 0;
  /** How long the first libp2p connection has been up without the second, milliseconds. */
  #withoutBulkMillis = 0;
  #remoteHandshake: Handshake | null = null;
  /** True once copy-detector.ts has admitted the peer's process. Until then, the peer's handshakes
   * are not checked. */
  #isAdmitted = false;
  #weAccepted = false;
  #theyAccepted = false;
  #remoteKeeps = false;
  #weRetired = false;
  #theyRetired = false;
  /** Why we rejected the other side; null: we have not. The connection ends once this is sent. */
  #rejectReason: string | null = null;
  /** Closes the libp2p connections of a rejected peer; null: they are not waiting for that. */
  #linger: Timer | null = null;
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

  /** Resolves with null when both sides have accepted the handshake, or with the reason why the
   * connection ended before that. */
  get handshakeEnded(): Promise<string | null> {
    return this.#handshake.promise;
  }

  /** True if both sides have accepted the handshake, and the connection has not ended. */
  get isUp(): boolean {
    return this.#weAccepted && this.#theyAccepted && !this.#ended;
  }

  /** Whether the connection may be chosen for sending: it is up, and neither side has retired it in
   * favour of another connection to the same peer. */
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

  /** True if nothing has arrived on the first libp2p connection for two ticks of the transport. */
  get isSilent(): boolean {
    return this.#silence.isFirstSilent;
  }

  /** True if no frame waits to be written to the socket. */
  get isIdle(): boolean {
    return this.#ended || Object.values(this.writers).every((writer) => writer.isIdle);
  }

  /** The measured round-trip time, milliseconds; 0 before the first measurement. */
  get roundTripMillis(): number {
    return this.#roundTrip.millis;
  }

  /** The shortest of the latest round trips, milliseconds; infinite before the first. */
  get leastRoundTripMillis(): number {
    return this.#roundTrip.leastMillis;
  }

  /** True if the second libp2p connection, for large frames, is open, so that all channels work. */
  get hasBulk(): boolean {
    return this.#bulk !== null;
  }

  /** True if the other side has dialled, and has yet to open the second libp2p connection, which
   * carries large frames. */
  get awaitsBulk(): boolean {
    return !this.#ended && this.#bulk === null && !this.origin.isDialledHere;
  }

  /** Starts to read a stream that the other side has opened for a channel, on the first libp2p
   * connection or on the second. */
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
    // Reading starts only after the handshake, because a frame before that would end the
    // connection. Until then, the stream's bytes wait inside libp2p.
    else void this.handshakeEnded.then(() => this.#attach(channel, stream, connection));
  }

  /** Queues frames for sending.
   * @returns false: the channel's full queue has rejected them, or the connection has ended */
  send(channel: Channel, frames: readonly Payload[]): boolean {
    return !this.#ended && this.writers[channel].push(frames);
  }

  /** Sends the handshake again. */
  repeatHandshake(): void {
    if (this.#ended) return;
    this.#signal({ $case: 'handshake', value: encodeHandshake(this.#deps.handshake()) });
  }

  /** Tells the other side whether this server wants the link to stay open. A link that neither side
   * wants is closed after a while. */
  sendKeeping(keeps: boolean): void {
    if (this.isUp) this.#signal({ $case: 'keeping', value: keeps });
  }

  /** Stops sending here, because another connection is used. Frames in flight still arrive. */
  retire(): void {
    if (this.#weRetired) return;
    this.#weRetired = true;
    this.#signal({ $case: 'retiring', value: true });
  }

  /** Sends a ping with this number, so that copy-detector.ts learns whether the process at the
   * other end is alive. */
  ask(ping: number): void {
    this.#signal({ $case: 'ping', value: ping });
  }

  /** Checks the peer's handshake, which had to wait until copy-detector.ts admitted its process. */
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

  /** Sends keepalives, and ends the connection after a timeout. Called by the transport's periodic
   * timer. */
  tick(elapsedMillis: number): void {
    if (this.#ended) return;
    const { handshakeMillisMax, dialMillisMax, electionTimeoutMillis } = this.#deps.options;
    this.#silence.tick(elapsedMillis, this.#bulk && socketOf(this.#bulk).bytesRead);
    if (!this.isUp && this.#silence.ageMillis >= handshakeMillisMax) {
      return this.end('no handshake came in time');
    }
    // Log entries travel only on the second connection. If that never opened, heartbeats on the
    // first would keep the link looking healthy while no entry arrives.
    if (this.isUp && this.#bulk === null) this.#withoutBulkMillis += elapsedMillis;
    if (this.#withoutBulkMillis >= dialMillisMax) {
      return this.end('its second connection did not open in time');
    }
    this.#sendDueKeepalives();
    if (this.isUp && this.#silence.exceeds(this.#silenceLimits)) {
      return this.end('nothing was heard in time');
    }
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
    this.#closeAll();
  }

  /** Aborts the connection. */
  end(reason: string): void {
    if (this.#ended) return;
    this.#markEnded(reason);
    for (const connection of this.#all) abort(connection, reason);
  }

  get #silenceLimits() {
    return silenceLimits(this.#deps.options.electionTimeoutMillis, this.#roundTrip.millis);
  }

  get #all(): readonly Connection[] {
    return this.#bulk === null ? [this.#connection] : [this.#connection, this.#bulk];
  }

  #closeAll(): void {
    for (const connection of this.#all) {
      connection
        .close({ signal: AbortSignal.timeout(this.#deps.options.stopMillisMax) })
        .catch((error: Error) => abort(connection, error.message));
    }
  }

  #signal(signal: Signal): void {
    // Signals bypass the limit of the queue. Without this check, a peer that sends pings and never
    // reads the answers could fill the memory.
    const { queuedBytesMax } = rulesOf('control', this.#deps.options);
    if (this.writers.control.queuedBytes > 2 * queuedBytesMax) this.end('it does not read');
    else this.writers.control.signal(signal);
  }

  /** Sends keepalives on both connections every second, and at each tick until the round trip is
   * known. The first also gets one at each tick without a Raft message, so only a pause of most of
   * a second can make this process look dead. Raft's heartbeats are signs of life too, but only
   * keepalives measure the round trip. */
  #sendDueKeepalives(): void {
    const { ageMillis } = this.#silence;
    const isDue = ageMillis >= this.#keepaliveAt || !this.#roundTrip.isSettled;
    if (isDue) this.#keepaliveAt = ageMillis + keepaliveMillis;
    if (isDue && this.#bulk !== null) this.#sendKeepalive('forward');
    const sentAt = this.writers.consensus.flushedAtMillis;
    const isQuiet = this.#deps.clock.monotonicMillis() - sentAt >= tickMillis;
    if (isDue || isQuiet) this.#sendKeepalive('control');
  }

  #sendKeepalive(channel: Channel): void {
    const value = this.#roundTrip.keepalive(this.#deps.clock.monotonicMillis());
    this.writers[channel].signal({ $case: 'keepalive', value });
  }

  // ---- the second connection ----

  /** Dials the second libp2p connection, for large frames. First it sends a random token on the
   * first connection, by which the peer will recognise the second. */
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

  /** Takes `connection` as the second libp2p connection, and opens the channels for large frames on
   * it. */
  #joinBulk(connection: Connection): void {
    if (connection.status !== 'open') return this.end('its second connection closed');
    if (this.#ended) return abort(connection, 'the first connection ended');
    this.#bulk = connection;
    this.#deps.joined(connection);
    connection.addEventListener('close', () => {
      this.#bulk = null;
      this.end('its second connection closed');
    });
    for (const channel of bulkChannels) this.#open(channel, connection);
    this.#deps.changed();
  }

  /** Checks the token on a libp2p connection that claims to be the second connection of this link.
   * With a wrong token, that connection is aborted. */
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
   * opens in the next turn of the event loop: Yamux announces it in a microtask, which throws an
   * uncaught error if the connection has just closed, as after a handshake and a close in one
   * segment.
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
    // The token that identifies the second connection bypasses the queue, because a full queue may
    // drop its oldest frames.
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
        // If both sides reject, each would otherwise wait for the other to close.
        if (signal.$case === 'rejected') this.#stopLingering();
        if (this.#ended) return;
        if (channel === 'control') this.#onSignal(signal);
        else if (signal.$case === 'token') this.#onToken(signal.value, connection);
        else if (signal.$case !== 'keepalive') this.end(`a signal ${signal.$case} on ${channel}`);
        else if (connection === this.#bulk) this.#silence.keepaliveOnSecond();
      },
    });
    this.#readers.set(reader, channel);
    stream.addEventListener('message', ({ data }) => {
      if (this.#ended && (channel !== 'control' || this.#linger === null)) return;
      if (connection === this.#connection) this.#silence.receivedOnFirst();
      this.#deps.received(data.byteLength);
      const error = reader.read(data);
      if (error === null) return;
      this.end(`${channel}: ${error}`);
      this.#stopLingering();
    });
  }

  /** Handles a signal (a message of the transport itself) on the channel `control`. Only the kinds
   * that are named here may come before the peer's handshake. */
  #onSignal(signal: Signal): void {
    const { clock, owner } = this.#deps;
    switch (signal.$case) {
      case 'handshake':
        return this.#onHandshake(signal.value);
      case 'keepalive': {
        const isFirst = this.#roundTrip.received(signal.value, clock.monotonicMillis());
        // The first keepalive is answered at once, so that both sides soon know the round trip.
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

  /** Rejects the other side: sends the reason, and then closes the connection. */
  #reject(reason: string, signal: Signal = { $case: 'rejected', value: reason }): void {
    this.#weAccepted = false;
    this.#rejectReason = reason;
    this.#signal(signal);
    this.#closeIfRejected();
  }

  /** Ends the connection once our rejection of the peer has been written. If our `control` stream
   * is still in negotiation, this is called again when the stream is open. */
  #closeIfRejected(): void {
    if (this.#rejectReason === null) return;
    this.writers.control.flush();
    if (this.#ended || !this.writers.control.isIdle) return;
    this.#markEnded(`we rejected it: ${this.#rejectReason}`);
    this.#linger = this.#deps.clock.after(lingerMillis, () => this.#stopLingering());
  }

  #stopLingering(): void {
    if (this.#linger === null) return;
    this.#linger.cancel();
    this.#linger = null;
    this.#closeAll();
  }

  #maybeUp(): void {
    if (!this.isUp) return;
    if (this.origin.isDialledHere) this.#openBulk();
    this.#deps.up();
    this.#handshake.resolve(null);
  }

  #markEnded(reason: string): void {
    // A stall ends a connection by whichever timeout comes first, here or at the peer.
    if (this.isUp && this.#silence.isOneSided) this.#deps.stalled(this.#silenceLimits.second);
    this.#ended = true;
    for (const writer of Object.values(this.writers)) writer.close();
    // The event is deferred, because the transport's user may be the caller, and its handlers must
    // never run within its own call.
    queueMicrotask(() => this.#deps.ended(reason));
    this.#handshake.resolve(reason);
  }

  #onClose(): void {
    this.#stopLingering();
    if (this.#ended) return;
    this.#markEnded('the connection closed');
    if (this.#bulk !== null) abort(this.#bulk, 'the first connection closed');
  }
}

/** Makes the reason of an untrusted peer one short line, to protect terminals and logs. */
function printable(reason: string): string {
  return oneLine(reason.replace(/\p{Cc}+/gu, ' '), reasonBytesMax).trim() || 'no reason given';
}

/** Ends a libp2p connection at once, and never throws. */
function abort(connection: Connection, reason: string): void {
  try {
    connection.abort(new Error(reason));
  } catch {
    // Yamux tried to write to a closed socket. That is harmless: libp2p is about to notice the
    // closed socket, and ends the connection itself.
    connection.log('aborted behind its socket');
  }
}
