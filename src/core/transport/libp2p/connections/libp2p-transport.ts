/**
 * The network of a server, on libp2p. It connects the libp2p node, the gate for inbound
 * connections, the links to peers, the dialler and mDNS. Its only rule of its own is which
 * connection belongs to which peer. The transport's owner, which provides the `TransportHandlers`,
 * checks handshakes; peer-connection.ts passes no frame before that check.
 *
 * Invariant: the handlers are called from the event loop, never from within a call of the owner,
 * and never after `stop`.
 */

import type { Socket } from 'node:net';
import { networkInterfaces } from 'node:os';
import type { Connection, Libp2p, Stream } from '@libp2p/interface';
import { peerIdFromString } from '@libp2p/peer-id';
import type { Multiaddr } from '@multiformats/multiaddr';
import { Backoff } from '../../../base/backoff.ts';
import type { BaseDeps } from '../../../base/base-deps.ts';
import type { Clock, Timer } from '../../../base/clock.ts';
import { hostOf, isLoopbackHost, portOf } from '../../../base/encoding/addresses.ts';
import type { Payload } from '../../../base/encoding/byte-parts.ts';
import { lengthOf } from '../../../base/encoding/join-bytes.ts';
import { invalidInput, QuorateError } from '../../../base/errors.ts';
import type { Log } from '../../../base/log.ts';
import { Meters } from '../../../base/metrics/meters.ts';
import type { Usage, UsageSource } from '../../../base/metrics/usage.ts';
import { Rng } from '../../../base/rng.ts';
import { addressesForRemote } from '../../../wire/status/remote-view.ts';
import {
  fromMultiaddr,
  resolveAddress,
  resolveAddresses,
  resolveOwnHost,
} from '../../network/addresses.ts';
import { asDialError, dialError, probeCode } from '../../network/dial-error.ts';
import type { Greetings } from '../../network/greeting.ts';
import { listenHost } from '../../network/listen.ts';
import { hiddenListener, listenError } from '../../network/listen-error.ts';
import { OwnAddresses, routedHosts } from '../../network/own-addresses.ts';
import { isOnThisHost, ownHostOf } from '../../network/socket-path.ts';
import { ClientAcceptor } from '../../port/client-acceptor.ts';
import type { HttpHandler } from '../../port/http-access.ts';
import type { ZooKeeperService } from '../../port/zookeeper-access.ts';
import {
  type Channel,
  type GossipSent,
  type Handshake,
  HandshakeRejectedError,
  type LinkPath,
  type PeerId,
  type Transport,
  type TransportHandlers,
} from '../../transport.ts';
import type { GossipTopic, GossipTopicInit } from '../gossip-topic.ts';
import { InboundGate } from '../guards/inbound-gate.ts';
import { createServerNode } from '../libp2p-node.ts';
import type { LocalDiscovery } from '../mdns.ts';
import { socketOf } from '../patches/socket-below.ts';
import { peerIdOfKey } from '../peer-key.ts';
import {
  type CompleteOptions,
  channels,
  completeOptions,
  protocolOf,
  rulesOf,
  type TransportOptions,
  tickMillis,
} from '../transport-options.ts';
import { Dialler } from './dialler.ts';
import { dialHappyEyeballs } from './happy-eyeballs.ts';
import { PeerConnection, type PeerConnectionDeps } from './peer-connection.ts';
import { PeerLink } from './peer-link.ts';

/** Dependencies of the transport besides the network. */
export interface TransportDeps extends BaseDeps {
  /** Seed of the random jitter in the delays between dials. */
  readonly seed: number;
  /** Random id of this process, 16 hexadecimal digits, sent in each handshake. It lets peers notice
   * when two processes use one key.
   * @default not sent */
  readonly run?: string;
  /** Serves connections that speak HTTP, on the same port. @default they are closed */
  readonly http?: HttpHandler;
  /** Serves connections that speak ZooKeeper's protocol, on the same port.
   * @default they are closed */
  readonly zooKeeper?: ZooKeeperService;
  /** Counts the bytes sent to and received from peers. @default nobody reads the counts */
  readonly meters?: Meters;
  /** Whether authentication is on. @default it is off */
  readonly hasUsers?: () => boolean;
  /** What this server tells anybody about itself. @default nothing */
  readonly greetings?: Greetings;
}

/**
 * Makes the network of a server; nothing is opened before `start`.
 * @throws QuorateError DAMAGED if the private key is invalid.
 */
export function createTransport(
  options: TransportOptions,
  deps: TransportDeps,
): Transport & UsageSource {
  return new LibP2pTransport(completeOptions(options), deps);
}

class LibP2pTransport implements Transport, UsageSource {
  readonly self: PeerId;
  readonly #options: CompleteOptions;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #meters: Meters;
  readonly #gate: InboundGate;
  readonly #dialler: Dialler;
  /** The link to each peer. A link is created on first use, and removed when it has no state
   * left. */
  readonly #links = new Map<PeerId, PeerLink>();
  /** Our state for each connection to a peer, by its first libp2p connection. */
  readonly #connections = new Map<Connection, PeerConnection>();
  /** Our state for each connection to a peer, by its second libp2p connection, which carries the
   * channels with large frames. */
  readonly #byBulk = new Map<Connection, PeerConnection>();
  /** Connections that must not be used again. That of a rejected peer stays open for a moment. */
  readonly #ended = new WeakSet<Connection>();
  readonly #acceptor: ClientAcceptor;
  readonly #runId: string | undefined;
  readonly #greetings: Greetings | undefined;
  #wasLinked = false;
  #handlers: TransportHandlers | null = null;
  #node: Libp2p | null = null;
  #gossip: GossipTopic | null = null;
  #gossipSent: GossipSent = { frames: 0, bytes: 0 };
  /** For each channel, the number of frames that found their send queue full, including the frames
   * of connections that are closed by now. */
  readonly #overflows = new Map<Channel, number>();
  #addresses: OwnAddresses | null = null;
  #ticker: Timer | null = null;
  #tickedAtMillis = 0;
  /** Ends the lookups of names at the stop. They outlast their dials, to serve later ones. */
  readonly #lookups = new AbortController();
  #stopping = false;
  #isWarned = false;

  constructor(options: CompleteOptions, deps: TransportDeps) {
    this.self = peerIdOfKey(options.privateKey);
    this.#options = options;
    this.#clock = deps.clock;
    this.#log = deps.log;
    this.#meters = deps.meters ?? new Meters(deps.clock);
    this.#dialler = new Dialler({
      clock: deps.clock,
      rng: new Rng(deps.seed),
      self: this.self,
      backoff: new Backoff(options.redialMillisMin, options.redialMillisMax),
      isConnected: (peer) => (this.#links.get(peer)?.connections.length ?? 0) > 0,
      isFullyConnected: (peer) => {
        const connections = this.#links.get(peer)?.connections ?? [];
        return connections.length > 0 && !connections.some((one) => one.awaitsBulk);
      },
      dial: (peer, addresses) => this.#dial(peer, addresses),
      failed: (peer, reason, nextMillis) =>
        this.#log.debug({ peer, reason, nextMillis }, 'dial failed'),
    });
    this.#gate = new InboundGate(options, deps.log, this.#dialler);
    this.#runId = deps.run;
    this.#greetings = deps.greetings;
    this.#acceptor = new ClientAcceptor({
      clock: deps.clock,
      secret: options.secret,
      admission: options.admission,
      socketsMax: options.socketsMax,
      firstBytesMillisMax: options.firstBytesMillisMax,
      handshakeMillisMax: options.handshakeMillisMax,
      keyed: (socket) => this.#reachedBy(socket),
      refused: (refusal) => this.#gate.refused(refusal),
      http: deps.http,
      hasUsers: deps.hasUsers,
      greetings: deps.greetings,
      zooKeeper: deps.zooKeeper,
      certificates: options.certificates,
    });
  }

  async start(handlers: TransportHandlers): Promise<void> {
    if (this.#node !== null) throw invalidInput('the transport is started');
    this.#handlers = handlers;
    const { host, port } = this.#options;
    const hosts = await resolveOwnHost(await listenHost(host));
    const numericHost = hosts.find((each) => !isLoopbackHost(each)) ?? (hosts[0] as string);
    const parts = { acceptor: this.#acceptor, gate: this.#gate, log: this.#log };
    const services = { gossip: this.#gossipInit(), discovery: await this.#discovery() };
    const node = await createServerNode(this.#options, numericHost, { ...parts, ...services });
    this.#node = node;
    node.addEventListener('connection:open', (event) => this.#onOpen(event.detail));
    node.addEventListener('connection:close', (event) => this.#onClose(event.detail));
    for (const channel of channels) {
      const accept = (stream: Stream, connection: Connection): void =>
        this.#onPeerStream(channel, stream, connection);
      await node.handle(protocolOf(channel), accept, { maxInboundStreams: 1 });
    }
    this.#gossip = node.services.gossip;
    try {
      await node.start();
    } catch (error) {
      this.#node = null;
      throw listenError(error, host, port);
    }
    const listening = node.getMultiaddrs().map(fromMultiaddr)[0] ?? '';
    this.#addresses = new OwnAddresses({
      listener: { host: numericHost, port: portOf(listening) },
      advertise: this.#options.advertise,
      interfaces: networkInterfaces,
      routed: routedHosts,
      monotonicMillis: () => this.#clock.monotonicMillis(),
    });
    await this.#addresses.findRoutes();
    for (const address of this.#options.httpListen) await this.#acceptor.listen(address);
    if (!isLoopbackHost(host) && isLoopbackHost(numericHost)) {
      this.#warnIfHidden(`"${host}" means ${numericHost} on this machine`);
    }
    this.#tickedAtMillis = this.#clock.monotonicMillis();
    this.#armTick();
  }

  addresses(): readonly string[] {
    return this.#addresses?.list() ?? [];
  }

  reachedAt(addresses: readonly string[]): void {
    if (this.#addresses?.reachedAt(addresses) === true) this.repeatHandshake();
  }

  keep(peer: PeerId, addresses: readonly string[]): void {
    if (peer === this.self || this.#stopping) return;
    this.#linkTo(peer).setKeeps(true);
    this.#dialler.keep(peer, addresses);
  }

  release(peer: PeerId): void {
    this.#dialler.release(peer);
    this.#links.get(peer)?.setKeeps(false);
    this.#removeIfUnused(peer);
  }

  /** The probe ends with the signal, even while a name is being resolved. */
  probe(address: string, signal: AbortSignal): ReturnType<Transport['probe']> {
    return new Promise((resolve, reject) => {
      const abort = (): void => reject(probeFailure(address, 'no answer in time'));
      if (signal.aborted) return abort();
      signal.addEventListener('abort', abort);
      this.#shakeHands(address, signal)
        .then(resolve, reject)
        .finally(() => signal.removeEventListener('abort', abort));
    });
  }

  async #shakeHands(address: string, signal: AbortSignal): ReturnType<Transport['probe']> {
    const connection = await this.#dialHappyEyeballs(
      await resolveAddresses([address], this.#lookups.signal),
      null,
      signal,
    )
      .then((opened) => this.#adopt(opened))
      .catch((error) => {
        throw new QuorateError(probeCode(error), asDialError(address, error).message);
      });
    if (connection === null) throw probeFailure(address, 'the connection closed');
    const reason = await connection.handshakeEnded;
    const { peer, remoteHandshake: handshake } = connection;
    if (reason === null) return { peer, handshake: handshake as Handshake };
    const error = probeFailure(address, reason);
    if (error.code !== 'WRONG_CLUSTER' || handshake === null) throw error;
    throw new HandshakeRejectedError(error.message, peer, handshake);
  }

  resolve(address: string): Promise<readonly string[]> {
    return resolveAddress(address, this.#lookups.signal);
  }

  isLinked(peer: PeerId): boolean {
    return (this.#links.get(peer)?.current ?? null) !== null;
  }

  isStalling(peer: PeerId): boolean {
    return this.#links.get(peer)?.stalls.isStalling(this.#clock.monotonicMillis()) === true;
  }

  roundTripMillis(peer: PeerId): number {
    return this.#links.get(peer)?.current?.roundTripMillis ?? 0;
  }

  leastRoundTripMillis(peer: PeerId): number {
    return this.#links.get(peer)?.current?.leastRoundTripMillis ?? Number.POSITIVE_INFINITY;
  }

  send(peer: PeerId, channel: Channel, frames: readonly Payload[]): boolean {
    if (this.#links.get(peer)?.current?.send(channel, frames) !== true) return false;
    this.#meters.peerBytesSent += lengthOf(frames);
    if (channel === 'gossip') this.#countGossip(frames.length, lengthOf(frames));
    return true;
  }

  publish(bytes: Uint8Array): void {
    if (!this.#stopping) this.#gossip?.publish(bytes);
  }

  gossipSent(): GossipSent {
    return this.#gossipSent;
  }

  #countGossip(frames: number, bytes: number): void {
    const sent = this.#gossipSent;
    this.#gossipSent = { frames: sent.frames + frames, bytes: sent.bytes + bytes };
  }

  /** How much of each limit of the transport is used. For each channel, the fullest send queue of
   * all peers is reported. */
  usages(): readonly Usage[] {
    const connections = [...this.#connections.values()];
    const queues = channels.map(
      (channel): Usage => ({
        name: `${channel}-queue`,
        unit: 'bytes',
        used: Math.max(0, ...connections.map(({ writers }) => writers[channel].queuedBytes)),
        limit: rulesOf(channel, this.#options).queuedBytesMax,
        overflows: this.#overflows.get(channel) ?? 0,
      }),
    );
    return [...queues, ...this.#acceptor.usages(), ...this.#gate.usages()];
  }

  repeatHandshake(): void {
    for (const connection of this.#connections.values()) connection.repeatHandshake();
  }

  async stop(): Promise<void> {
    if (this.#stopping) return;
    this.#stopping = true;
    this.#handlers = null;
    this.#ticker?.cancel();
    this.#dialler.stop();
    this.#lookups.abort();
    const node = this.#node;
    if (node === null) return;
    await this.#drain();
    this.#acceptor.close();
    // libp2p's listener closes only after all connections that it accepted. Without this timer, a
    // client that stays connected would block the stop.
    const late = this.#clock.after(this.#options.stopMillisMax, () => {
      this.#acceptor.cut();
    });
    await Promise.all(
      node.getConnections().map((connection) => {
        // Each connection gets its own signal, because Node prints a warning if a signal has more
        // than ten listeners.
        const signal = AbortSignal.timeout(this.#options.stopMillisMax);
        return connection.close({ signal }).catch((error: Error) => connection.abort(error));
      }),
    );
    await node.stop();
    late.cancel();
    // Connections to the additional client ports do not delay libp2p's listener, so they may still
    // be open here.
    this.#acceptor.cut();
  }

  /** Waits until every send queue is empty, at most for `stopMillisMax`. */
  #drain(): Promise<void> {
    const deadline = this.#clock.monotonicMillis() + this.#options.stopMillisMax;
    return new Promise((resolve) => {
      const poll = (): void => {
        const idle = this.#connections.values().every((one) => one.isIdle);
        if (idle || this.#clock.monotonicMillis() >= deadline) resolve();
        else this.#clock.after(5, poll);
      };
      // The first check waits for the end of this turn of the event loop, so that frames which were
      // just queued get written.
      this.#clock.afterTurn(poll);
    });
  }

  async #dial(peer: PeerId, addresses: readonly string[]): Promise<void> {
    try {
      const targets = await resolveAddresses(addresses, this.#lookups.signal);
      if (this.#stopping) return;
      // The timeout starts after the names are resolved. Otherwise a dead nameserver would use up
      // the time of the dial.
      const signal = AbortSignal.timeout(this.#options.dialMillisMax);
      const connection = await this.#dialHappyEyeballs(targets, peer, signal);
      // `release` may have been called during the dial, and then nobody wants the connection.
      if (this.#dialler.keeps(peer)) this.#adopt(connection);
      else this.#dropUnused(connection);
    } catch (error) {
      throw error instanceof QuorateError ? error : new Error(dialError(error));
    }
  }

  async #dialHappyEyeballs(
    targets: readonly Multiaddr[],
    peer: PeerId | null,
    signal: AbortSignal,
  ): Promise<Connection> {
    const node = this.#node;
    if (node === null) throw new Error('the transport is not started');
    const unwanted = (connection: Connection): void => this.#dropUnused(connection);
    return dialHappyEyeballs(targets, peer, signal, { node, clock: this.#clock, unwanted });
  }

  /** Closes a connection that a dial has returned, unless it is in use: libp2p gives simultaneous
   * dials of one address the same connection. */
  #dropUnused(connection: Connection): void {
    if (!this.#connections.has(connection)) connection.abort(new Error('it is not wanted'));
  }

  /** Records that this server was reached at the socket's local address. */
  #reachedBy(socket: Socket): void {
    const host = ownHostOf(socket);
    if (host !== null) this.#addresses?.used(host);
  }

  /** Finds or creates the `PeerConnection` for a libp2p connection. Returns null if the connection
   * has ended already, or the transport is stopping. */
  #adopt(connection: Connection): PeerConnection | null {
    const known = this.#connections.get(connection) ?? this.#byBulk.get(connection);
    if (known !== undefined) return known;
    if (this.#stopping || connection.status !== 'open' || this.#ended.has(connection)) return null;
    this.#gate.used(connection);
    const socket = socketOf(connection);
    this.#reachedBy(socket);
    const remoteAddress = fromMultiaddr(connection.remoteAddr) ?? '';
    const path = {
      remoteAddress,
      // Having dialled does not prove that the connection is outbound: libp2p's dial may return a
      // connection that the other side has just opened.
      isDialledHere: connection.direction === 'outbound',
      isOnThisHost: isOnThisHost(socket, hostOf(remoteAddress)),
    };
    const link = this.#linkTo(connection.remotePeer.toString());
    const deps = this.#connectionDeps(connection, link, path);
    const made = new PeerConnection(connection, path, deps);
    this.#connections.set(connection, made);
    link.add(made);
    this.#log.debug(
      { peer: link.peer, remoteAddress, dialledByUs: path.isDialledHere },
      'connection opened',
    );
    return made;
  }

  /** The link to a peer, created if needed. */
  #linkTo(peer: PeerId): PeerLink {
    const link =
      this.#links.get(peer) ??
      new PeerLink(peer, {
        self: this.self,
        log: this.#log,
        unkeptMillisMax: this.#options.unkeptMillisMax,
        linkUp: () => this.#handlers?.linkUp(peer),
        linkDown: () => this.#handlers?.linkDown(peer),
      });
    this.#links.set(peer, link);
    return link;
  }

  /** Removes the link to a peer if the link has no connection and no other state left. */
  #removeIfUnused(peer: PeerId): void {
    if (this.#links.get(peer)?.isForgettable !== true) return;
    this.#links.delete(peer);
    this.#forget(peer);
  }

  /** Deletes a peer from libp2p's peer store, which would remember every peer that ever
   * connected. */
  #forget(peer: PeerId): void {
    this.#node?.peerStore.delete(peerIdFromString(peer)).catch(() => undefined);
  }

  /** Opens the second connection to a peer, for large frames, at the address of the first. */
  async #dialAgain(first: Connection): Promise<Connection> {
    const node = this.#node;
    if (node === null || this.#stopping) throw new Error('the transport is stopping');
    const signal = AbortSignal.timeout(this.#options.dialMillisMax);
    const connection = await node.dial(first.remoteAddr, { signal, force: true });
    // libp2p merges dials of one address, so the result may be a connection that another caller
    // already uses.
    const isTaken = this.#connections.has(connection) || this.#byBulk.has(connection);
    if (isTaken) throw new Error('it belongs to another link');
    const owner = this.#connections.get(first);
    if (owner === undefined || !connection.remotePeer.equals(first.remotePeer)) {
      connection.abort(new Error('it is not wanted'));
      throw new Error('the first connection ended, or another server answered');
    }
    // The connection is claimed at once. Otherwise another caller of the same merged dial could
    // take it too.
    this.#byBulk.set(connection, owner);
    return connection;
  }

  #connectionDeps(connection: Connection, link: PeerLink, path: LinkPath): PeerConnectionDeps {
    const { peer } = link;
    const adopted = () => this.#connections.get(connection) as PeerConnection;
    return {
      clock: this.#clock,
      options: this.#options,
      meters: this.#meters,
      copies: link.copies,
      owner: () => this.#handlers,
      handshake: () => {
        const handshake = (this.#handlers as TransportHandlers).handshake(peer, path);
        const id = this.#runId;
        if (id === undefined) return handshake;
        return { ...handshake, run: { id, wasLinked: this.#wasLinked } };
      },
      dialAgain: () => this.#dialAgain(connection),
      overflowed: (channel, frames) =>
        this.#overflows.set(channel, frames + (this.#overflows.get(channel) ?? 0)),
      received: (bytes) => link.stalls.received(bytes),
      stalled: (timeoutMillis) => {
        if (link.current !== adopted()) return;
        link.stalls.stalled(this.#clock.monotonicMillis(), timeoutMillis);
        this.#log.debug({ peer }, 'a connection has stalled');
      },
      up: () => {
        if (!this.#wasLinked) this.#reportFirstLink();
        if (!path.isOnThisHost) this.#warnIfHidden('it talks to servers on other machines');
        this.#dialler.linked(peer);
        link.up(adopted());
        this.#gossip?.opened(connection);
      },
      joined: (second) => {
        this.#byBulk.set(second, adopted());
        this.#gate.used(second);
      },
      changed: () => link.choose(),
      ended: (reason) => {
        const ended = adopted();
        this.#connections.delete(connection);
        this.#ended.add(connection);
        this.#gossip?.ended(connection);
        this.#log.debug({ peer, reason }, 'connection ended');
        link.remove(ended);
        this.#removeIfUnused(peer);
        this.#dialler.lost(peer);
      },
    };
  }

  /** Warns once if this server has only loopback addresses, which no other machine can reach.
   * @param why the reason to believe that the operator did not intend that */
  #warnIfHidden(why: string): void {
    const [address = ''] = this.addresses();
    if (this.#isWarned || addressesForRemote(this.addresses()).length > 0) return;
    this.#isWarned = true;
    this.#log.warn({ address }, hiddenListener(address, why));
  }

  /** Records that this process has had its first link, and so may have voted or acknowledged
   * entries. Connections that are not up yet get a new handshake that says so, because
   * copy-detector.ts decides by it which of two copies may continue. */
  #reportFirstLink(): void {
    this.#wasLinked = true;
    if (this.#runId === undefined) return;
    for (const connection of this.#connections.values()) {
      if (!connection.isUp) connection.repeatHandshake();
    }
  }

  #onOpen(connection: Connection): void {
    if (connection.status !== 'open') {
      // The connection ended during its handshake, and libp2p will not report that end, so we clean
      // up here (trap 19 in docs/dev/internals.md).
      connection.abort(new Error('it has ended in its handshake'));
      return this.#onClose(connection);
    }
    this.#gate.opened(connection);
  }

  #onClose(connection: Connection): void {
    this.#gate.closed(connection);
    this.#byBulk.delete(connection);
    const peer = connection.remotePeer.toString();
    if (!this.#links.has(peer)) this.#forget(peer);
  }

  #onPeerStream(channel: Channel, stream: Stream, connection: Connection): void {
    const adopted =
      channel === 'control'
        ? this.#adopt(connection)
        : (this.#connections.get(connection) ?? this.#firstOf(connection));
    if (adopted == null) stream.abort(new Error('there was no handshake on this connection'));
    else adopted.accept(channel, stream, connection);
  }

  /** Finds the `PeerConnection` to which a second libp2p connection (for large frames) may belong.
   * That is only a guess, which the `PeerConnection` verifies with a token. */
  #firstOf(second: Connection): PeerConnection | undefined {
    const links = this.#links.get(second.remotePeer.toString());
    return this.#byBulk.get(second) ?? links?.connections.findLast((one) => one.awaitsBulk);
  }

  #gossipInit(): GossipTopicInit {
    return {
      options: this.#options,
      isUp: (connection) => this.#connections.get(connection)?.isUp ?? null,
      published: (bytes) => this.#handlers?.published(bytes),
      clock: this.#clock,
      sent: (bytes) => this.#countGossip(1, bytes),
    };
  }

  async #discovery(): Promise<LocalDiscovery | null> {
    if (!this.#options.mdns) return null;
    // The module is loaded on demand, so that a server without mDNS neither loads its code nor
    // opens its socket.
    const { localDiscovery } = await import('../mdns.ts');
    return localDiscovery({
      options: this.#options,
      clock: this.#clock,
      log: this.#log,
      self: this.self,
      addresses: () => this.#addresses?.found() ?? [],
      discovered: (peer, addresses) => this.#handlers?.discovered(peer, addresses),
      greetings: this.#greetings,
    });
  }

  #armTick(): void {
    this.#ticker = this.#clock.after(tickMillis, () => {
      const now = this.#clock.monotonicMillis();
      // A longer gap between ticks was a pause of this process. Counted in full, it would look like
      // silence of the peers, and close healthy connections.
      const elapsedMillis = Math.min(now - this.#tickedAtMillis, 2 * tickMillis);
      this.#tickedAtMillis = now;
      for (const link of [...this.#links.values()]) {
        link.tick(elapsedMillis);
        this.#removeIfUnused(link.peer);
      }
      this.#gate.tick(elapsedMillis);
      this.#gossip?.tick(elapsedMillis);
      this.#armTick();
    });
  }
}

function probeFailure(address: string, reason: string): QuorateError {
  // The reason begins like this if one side has rejected the handshake (peer-connection.ts).
  const code = /^(?:we )?rejected/.test(reason) ? 'WRONG_CLUSTER' : 'DISCONNECTED';
  return new QuorateError(code, `${address}: ${reason}`);
}
