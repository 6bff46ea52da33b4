/**
 * Accepts clients. It sees every new connection to the port of a server, and leaves those that are
 * not from clients to libp2p.
 *
 * A TLS handshake takes half a millisecond of CPU, and thousands of clients may connect at the same
 * time. So only one handshake starts in each turn of the event loop, after everything that has
 * arrived: heartbeats, votes, requests, and the rest of the handshakes that have started. The other
 * clients wait in a queue. Hosts take turns, so that one host cannot keep out the others.
 *
 * Invariant: a client is never rejected because many others are waiting, unless the queue is full.
 */

import { createServer as createListener, type Server as Listener, type Socket } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import type { Clock, Timer } from '../../base/clock.ts';
import { type Address, formatAddress } from '../../base/encoding/addresses.ts';
import type { Usage } from '../../base/metrics/usage.ts';
import { clientProtocol, clientTls, readIdentity } from '../network/client-encryption.ts';
import { accountErrors } from '../network/dial-error.ts';
import { type Greetings, greetingText, parseKnock } from '../network/greeting.ts';
import { listenAt } from '../network/listen.ts';
import { listenError } from '../network/listen-error.ts';
import type { NetworkSecret } from '../network/network-secret.ts';
import { isOnThisHost, plainHost, remoteAddressOf } from '../network/socket-path.ts';
import { type Admission, staysHere } from './admission.ts';
import { batchProtocol } from './client-path.ts';
import { FairQueue } from './fair-queue.ts';
import { Floods } from './floods.ts';
import {
  type Certificates,
  clientPathOf,
  createTlsServer,
  type HttpHandler,
  hasWrongCertificate,
  type Protection,
  validateAccess,
} from './http-access.ts';
import { NewConnection, type Protocol } from './new-connection.ts';
import type { Refusal } from './refusal.ts';
import { keepWritesShort } from './short-writes.ts';
import {
  validateZooKeeperAccess,
  type ZooKeeperService,
  zooKeeperPathOf,
} from './zookeeper-access.ts';

/** Most clients that wait for their TLS handshake. Each takes a socket and a few kilobytes. */
const waitingMax = 4096;

/** Most connections that have not sent anything yet. Real clients send at once, so at the limit the
 * oldest is closed. The limit is high, because keeping a connection costs less than accepting it
 * again. */
const silentMax = 16_384;

/** Most silent connections that are closed in a second because of their age. Their clients may
 * connect again at once, which costs more than keeping them. */
const expiredPerSecondMax = 32;

/** The length of the shortest valid message, without TLS and inside TLS, bytes. A connection with
 * many shorter reads counts as a flood. */
const messageBytesMin = { plain: 8, inTls: 4 };

/** While clients keep arriving, this many turns of the event loop in a row may only accept them,
 * without starting a TLS handshake. */
const skippedMax = 7;

/** Most TLS handshakes in progress. A handshake that takes longer than `countedMillis` no longer
 * counts: its client is slow, or does not mean to finish. */
const handshakesMax = 256;
const countedMillis = 1000;

/** How long a client may send nothing after its TLS handshake, milliseconds. It is long, because
 * connection pools connect before they have a request. */
const silentInTlsMillisMax = 30_000;

/** What the acceptor needs of the transport. */
export interface ClientAcceptorDeps {
  readonly clock: Clock;
  readonly secret: NetworkSecret | null;
  readonly admission: Admission;
  /** Most open connections, of all kinds. At the limit, a connection that is silent or waits for
   * its handshake is closed to make space for a new one. */
  readonly socketsMax: number;
  /** The time limits for the first bytes of a connection, and for its TLS handshake,
   * milliseconds. */
  readonly firstBytesMillisMax: number;
  readonly handshakeMillisMax: number;
  /** Called when a client has completed a TLS handshake with a pre-shared key. */
  readonly keyed: (socket: TLSSocket) => void;
  /** Serves a connection that uses HTTP. @default it is closed */
  readonly http?: HttpHandler | undefined;
  /** Whether there is a user who can log in, or may be. @default there is none */
  readonly hasUsers?: (() => boolean) | undefined;
  /** The certificates for clients that use HTTP with TLS. @default such clients are not served */
  readonly certificates?: Certificates | null;
  /** What this server tells anybody about itself. @default nothing */
  readonly greetings?: Greetings | undefined;
  /** Serves connections that use ZooKeeper's protocol. @default they are closed */
  readonly zooKeeper?: ZooKeeperService | undefined;
  /** Called when a client is rejected because it lacks the secret, a certificate or a login. */
  readonly refused: (refusal: Refusal) => void;
}

export class ClientAcceptor {
  readonly #deps: ClientAcceptorDeps;
  readonly #tls: Server;
  readonly #https: Server | null;
  /** The listeners on additional ports, which serve only HTTP and ZooKeeper's protocol. `#onlyHttp`
   * has their connections. */
  readonly #listeners: Listener[] = [];
  readonly #onlyHttp = new WeakSet<Socket>();
  /** Connections that have not shown their protocol yet, each with its deadline in monotonic
   * milliseconds; the oldest is first. */
  readonly #silent = new Map<Socket, number>();
  #expiry: Timer | null = null;
  readonly #waiting = new FairQueue<NewConnection>(waitingMax);
  /** The TLS handshakes in progress, by the client's address. Each value is a function that stops
   * counting the handshake. */
  readonly #handshakes = new Map<string, () => void>();
  readonly #open = new Set<Socket>();
  /** The connections that are served without credentials, by `endsOf`. A TLS socket has the same
   * ends as the socket below it. */
  readonly #admitted = new Map<string, { readonly isOpen: boolean }>();
  readonly #floods: Floods;
  #isClosed = false;
  /** Sockets whose client has offered a key of the secret, not the publicly known key. */
  readonly #withSecret = new WeakSet<TLSSocket>();
  /** Clients that were served without the secret, because the server had none yet. */
  readonly #early = new Set<TLSSocket>();
  #isScheduled = false;
  /** True if a client was added to the handshake queue since the last turn of the event loop. */
  #hasArrival = false;
  #skipped = 0;
  #rejected = 0;

  constructor(deps: ClientAcceptorDeps) {
    this.#deps = deps;
    this.#floods = new Floods(deps.clock);
    void deps.greetings?.hasSecret.then(() => {
      for (const socket of this.#early) socket.destroy();
    });
    const options = {
      ...clientTls,
      ALPNProtocols: [batchProtocol, clientProtocol],
      handshakeTimeout: deps.handshakeMillisMax,
      pskCallback: (socket: TLSSocket, identity: string) => this.#keyOf(socket, identity),
    };
    this.#tls = createServer(options, (socket) => {
      this.#handshakes.get(remoteAddressOf(socket))?.();
      deps.keyed(socket);
      this.#acceptKeyed(socket);
    });
    const { certificates, handshakeMillisMax: handshakeTimeout } = deps;
    // HTTP/2 comes before HTTP/1.1: a proxy offers both, and passes gRPC on by the version that we
    // choose.
    const forHttp = { handshakeTimeout, ALPNProtocols: [batchProtocol, 'h2', 'http/1.1'] };
    this.#https = certificates
      ? createTlsServer(certificates, (tls) => createServer({ ...tls, ...forHttp }))
      : null;
    for (const server of [this.#tls, this.#https]) {
      server?.on('secureConnection', (socket) => this.#floods.watch(socket, messageBytesMin.inTls));
      server?.prependListener('secureConnection', keepWritesShort);
      server?.on('tlsClientError', (_error, socket) => socket.destroy());
    }
    this.#https?.on('secureConnection', (socket) => {
      this.#handshakes.get(remoteAddressOf(socket))?.();
      if (socket.alpnProtocol) this.#acceptHttp(socket);
      else this.#recogniseInTls(socket);
    });
  }

  /** Opens an additional port for clients of HTTP or ZooKeeper's protocol.
   * @throws QuorateError if the port is not available */
  listen({ host, port }: Address): Promise<void> {
    const listener = createListener({ pauseOnConnect: true, noDelay: true }, (socket) => {
      this.#onlyHttp.add(socket);
      this.connected(socket, () => socket.destroy());
    });
    this.#listeners.push(listener);
    return new Promise((resolve, reject) => {
      listener.on('error', (error) => reject(listenError(error, host, port)));
      listenAt(listener, { host, port }, resolve);
    });
  }

  /** How full the queue of clients that wait for a TLS handshake is, and the counts of floods. */
  usages(): readonly Usage[] {
    const { size: used } = this.#waiting;
    const overflows = this.#rejected;
    const limit = waitingMax;
    return [
      { name: 'clients-waiting', unit: 'items', used, limit, overflows },
      this.#floods.usage(),
    ];
  }

  /** Takes a new connection, which is paused, and routes it by its first bytes.
   * @param passToLibp2p gets the socket if it is not from a client */
  connected(socket: Socket, passToLibp2p: (socket: Socket) => void): void {
    if (this.#isClosed) {
      socket.destroy();
      return;
    }
    const { clock, firstBytesMillisMax } = this.#deps;
    const delayMillis = this.#floods.delayOf(socket);
    const isRead = delayMillis > 0 && delayMillis < firstBytesMillisMax;
    const delay = isRead ? clock.after(delayMillis, () => socket.resume()) : null;
    const finish = (): void => {
      delay?.cancel();
      this.#silent.delete(socket);
    };
    this.#makeSpace();
    this.#open.add(socket);
    socket.once('close', () => {
      this.#open.delete(socket);
      finish();
    });
    const connection = new NewConnection(socket, this.#https !== null, (protocol) => {
      finish();
      if (protocol !== 'tls') connection.release();
      if (protocol === 'greeting') return this.#greet(socket);
      this.#checkAdmission(connection, protocol, () => {
        if (protocol === 'tls') this.#enqueue(connection);
        else if (protocol === 'http') this.#acceptHttp(socket);
        else if (protocol === 'zookeeper') this.#acceptZooKeeper(socket);
        else {
          stopWatching();
          this.#acceptServer(socket, passToLibp2p);
        }
      });
    });
    const stopWatching = this.#floods.watch(socket, messageBytesMin.plain);
    if (delayMillis === 0) socket.resume();
    this.#silent.set(socket, clock.monotonicMillis() + firstBytesMillisMax);
    this.#expiry ??= clock.after(firstBytesMillisMax, () => this.#expire());
  }

  /** Closes all connections that still wait, and accepts no more. */
  close(): void {
    this.#isClosed = true;
    for (const listener of this.#listeners) listener.close();
    this.#expiry?.cancel();
    for (const socket of this.#silent.keys()) socket.destroy();
    for (let next = this.#waiting.next(); next !== null; next = this.#waiting.next()) {
      next.socket.destroy();
    }
  }

  /** Closes all connections at once, also those whose clients do not read. */
  cut(): void {
    for (const socket of this.#open) socket.destroy();
  }

  /** Closes connections that have sent nothing for too long, at most `expiredPerSecondMax` a
   * second. */
  #expire(): void {
    const { clock } = this.#deps;
    let left = expiredPerSecondMax;
    this.#expiry = null;
    for (const [socket, deadline] of this.#silent) {
      const waitMillis = deadline - clock.monotonicMillis();
      if (waitMillis > 0 || left === 0) {
        const pauseMillis = (1000 * (expiredPerSecondMax - left)) / expiredPerSecondMax;
        this.#expiry = clock.after(Math.max(waitMillis, pauseMillis), () => this.#expire());
        return;
      }
      left -= 1;
      this.#silent.delete(socket);
      socket.destroy();
    }
  }

  /** At the limit of sockets, closes one connection that is silent or waits for its handshake, so
   * that other servers can still connect. */
  #makeSpace(): void {
    const isFull = this.#open.size >= this.#deps.socketsMax;
    if (this.#silent.size >= silentMax || (isFull && this.#silent.size > this.#waiting.size)) {
      const [oldest] = this.#silent.keys();
      oldest?.destroy();
    } else if (isFull) this.#reject(this.#waiting.drop());
  }

  #reject(connection: NewConnection | null): void {
    if (connection === null) return;
    this.#rejected += 1;
    connection.socket.destroy();
  }

  #greet(socket: Socket): void {
    const greeting = this.#onlyHttp.has(socket) ? undefined : this.#deps.greetings?.own();
    // A knock is sent in one piece with the request, so it is among the bytes that have arrived.
    const knock = greeting && parseKnock(String(socket.read() ?? ''));
    if (knock) {
      const host = plainHost(socket.remoteAddress ?? '');
      const from = { address: formatAddress({ host, port: knock.port }), hasKnocked: true };
      this.#deps.greetings?.heard({ ...from, greeting: knock, isOnThisHost: false });
    }
    socket.resume().end(greeting ? greetingText(greeting) : '', () => socket.destroy());
  }

  /** Whether the server has a secret that a client can have too, and not only a stand-in. Until
   * then its owner is served without one, and can see what the server waits for. */
  get #hasKnownSecret(): boolean {
    return this.#deps.secret !== null && this.#deps.greetings?.own().keys.length !== 0;
  }

  /** Records whether a connection is served without credentials, and then calls `proceed`, unless
   * the connection has ended. */
  #checkAdmission(connection: NewConnection, protocol: Protocol, proceed: () => void): void {
    const { socket } = connection;
    const ends = endsOf(socket);
    this.#admitted.delete(ends);
    // Where the handshake asks for the secret, the account does not matter, and its look-up would
    // only cost time.
    const isKeyed = protocol === 'tls' && this.#isKeyed(connection);
    const asksForSecret = protocol === 'libp2p' || (isKeyed && this.#hasKnownSecret);
    if (this.#deps.secret !== null && asksForSecret) return proceed();
    this.#deps.admission(socket, (isAdmitted, isOpen = false) => {
      // A new server is about to make its secret, which a client of this machine may then find in
      // its account. After a rejection the client would give up, but now it tries again.
      const isEarly = isKeyed && !isAdmitted && this.#deps.secret !== null && staysHere(socket);
      if (this.#isClosed || socket.destroyed || isEarly) return void socket.destroy();
      if (isAdmitted) {
        const own = { isOpen };
        this.#admitted.set(ends, own);
        socket.once('close', () => this.#admitted.get(ends) === own && this.#admitted.delete(ends));
      }
      proceed();
    });
  }

  /** Whether a TLS connection uses a pre-shared key, and not certificates. */
  #isKeyed(connection: NewConnection): boolean {
    const isOurs = this.#https === null || connection.offers(clientProtocol);
    return isOurs && !this.#onlyHttp.has(connection.socket);
  }

  #enqueue(connection: NewConnection): void {
    this.#hasArrival = true;
    this.#reject(this.#waiting.add(connection.socket.remoteAddress ?? '', connection));
    this.#schedule();
  }

  #protectionOf(socket: Socket): Protection {
    const { secret, certificates = null } = this.#deps;
    const hasUsers = this.#deps.hasUsers?.() === true;
    const admitted = this.#admitted.get(endsOf(socket));
    const isAdmitted = admitted !== undefined;
    return { certificates, hasSecret: secret !== null, hasUsers, isAdmitted, ...admitted };
  }

  /** Passes on the connection of another server. Without a secret, libp2p would accept anyone. */
  #acceptServer(socket: Socket, passToLibp2p: (socket: Socket) => void): void {
    const { secret } = this.#deps;
    if (secret !== null || this.#protectionOf(socket).isAdmitted) return passToLibp2p(socket);
    // Only the other server logs the refusal. This side cannot tell another account from a dial
    // that was given up while this process was paused, because a closed socket has no owner.
    socket.resume().end(accountErrors.refused, () => socket.destroy());
  }

  /** Hands a client that has used a pre-shared key to the HTTP handler. With the secret, the client
   * is root; with the publicly known key, it must log in, unless the cluster has no secret and
   * admits it. */
  #acceptKeyed(socket: TLSSocket): void {
    const { http, secret } = this.#deps;
    if (http === undefined) return void socket.destroy();
    const host = plainHost(socket.remoteAddress ?? '');
    const isRoot = this.#withSecret.has(socket);
    const protection = this.#protectionOf(socket);
    const needsLogin = this.#hasKnownSecret ? !isRoot : !protection.isAdmitted;
    // Such a client must connect again, with the secret that its account then has.
    if (secret !== null && !this.#hasKnownSecret) {
      this.#early.add(socket);
      socket.once('close', () => this.#early.delete(socket));
    }
    const path = { host, isOnThisHost: isOnThisHost(socket, host), usesTls: true };
    // With a secret, the handshake has already failed for a client that is not served.
    const isChecked = needsLogin && secret === null;
    const error = isChecked ? validateAccess({ ...path, usesTls: false }, protection) : null;
    if (error !== null) this.#refused(socket, error, false);
    http(socket, {
      ...path,
      isRoot,
      usesOpenKey: !isRoot,
      needsLogin,
      seesStatus: !needsLogin,
      rejection: error ?? undefined,
    });
  }

  #acceptHttp(socket: Socket): void {
    const { http } = this.#deps;
    const client = clientPathOf(socket, this.#protectionOf(socket));
    const { rejection } = client;
    if (rejection !== undefined) this.#refused(socket, rejection, hasWrongCertificate(client));
    if (http !== undefined) http(socket, client);
    else socket.destroy();
  }

  #acceptZooKeeper(socket: Socket): void {
    const { zooKeeper } = this.#deps;
    const protection = this.#protectionOf(socket);
    const { certificates, hasSecret, hasUsers } = protection;
    const path = clientPathOf(socket, protection);
    // A cluster with users counts as closed too. Otherwise an unauthenticated ZooKeeper client
    // could fill its memory.
    const isClosed = hasSecret || hasUsers;
    const error = zooKeeper?.isOpen ? null : validateZooKeeperAccess(path, certificates, isClosed);
    // A client without a certificate may log in with a password instead, but only inside TLS or
    // on this machine, so that the password does not cross the network as plain text.
    const isPrivate = path.usesTls || path.isOnThisHost;
    const needsLogin = error !== null && hasUsers && isPrivate && path.rejection === undefined;
    const isServed = error === null || needsLogin;
    const cause = hasUsers ? '. Authentication is on, or this server has not caught up yet' : '';
    if (!isServed) this.#refused(socket, error + cause, hasWrongCertificate(path));
    if (isServed && zooKeeper !== undefined) {
      zooKeeper.accept(socket, zooKeeperPathOf(socket, { ...path, needsLogin }));
    } else socket.destroy();
  }

  #refused(socket: Socket, reason: string, hasShownCredentials: boolean): void {
    const credentials = hasShownCredentials ? 'wrong' : 'none';
    this.#deps.refused({ remote: remoteAddressOf(socket), reason, credentials });
  }

  /** Detects the protocol inside TLS from the first bytes. That is needed because ZooKeeper's
   * clients, and some HTTP clients, do not name their protocol by ALPN. */
  #recogniseInTls(socket: Socket): void {
    const timeout = this.#deps.clock.after(silentInTlsMillisMax, () => socket.destroy());
    socket.once('close', () => timeout.cancel());
    const connection = new NewConnection(socket, false, (protocol) => {
      timeout.cancel();
      if (protocol === 'zookeeper') this.#acceptZooKeeper(connection.release());
      else this.#acceptHttp(connection.release());
    });
  }

  #schedule(): void {
    const isFull = this.#handshakes.size >= handshakesMax;
    if (this.#isScheduled || isFull || this.#waiting.size === 0) return;
    this.#isScheduled = true;
    this.#deps.clock.afterTurn(() => {
      this.#isScheduled = false;
      // While clients keep arriving, most turns of the event loop start no handshake. Node accepts
      // one connection in each turn, and the kernel keeps the others in order of arrival. Only our
      // own queue is fair between hosts, so connections must get there quickly.
      this.#skipped = this.#hasArrival && this.#skipped < skippedMax ? this.#skipped + 1 : 0;
      this.#hasArrival = false;
      if (this.#skipped === 0) this.#startNext();
      this.#schedule();
    });
  }

  #startNext(): void {
    let next = this.#waiting.next();
    // Clients that disconnected while they waited are skipped.
    while (next?.socket.destroyed === true) next = this.#waiting.next();
    if (next === null) return;
    const socket = next.release();
    const remote = remoteAddressOf(socket);
    const stopCounting = (): void => {
      timer.cancel();
      socket.off('close', stopCounting);
      this.#handshakes.delete(remote);
      this.#schedule();
    };
    const timer = this.#deps.clock.after(countedMillis, stopCounting);
    socket.once('close', stopCounting);
    this.#handshakes.set(remote, stopCounting);
    const server = this.#isKeyed(next) ? this.#tls : this.#https;
    if (server === null) socket.destroy();
    else server.emit('connection', socket);
  }

  #keyOf(socket: TLSSocket, identity: string): Uint8Array | null {
    const { hasSecret, key } = readIdentity(identity, this.#deps.secret);
    // A client may offer several identities, and the handshake uses the last one that this callback
    // is asked for. So an earlier mark must be removed, or a client without the secret could become
    // root.
    if (hasSecret && key !== null) this.#withSecret.add(socket);
    else this.#withSecret.delete(socket);
    if (key !== null && (hasSecret || this.#servesOpenKey(socket))) return key;
    const reason = hasSecret ? 'it has another secret' : 'it speaks without a secret';
    this.#refused(socket, reason, hasSecret);
    return null;
  }

  /** Whether a client may connect with the publicly known key, which does not authenticate the
   * server. A cluster with a secret allows that only if the client can log in, and would also be
   * served by HTTP without TLS. */
  #servesOpenKey(socket: TLSSocket): boolean {
    const protection = this.#protectionOf(socket);
    if (!protection.hasSecret || (!this.#hasKnownSecret && protection.isAdmitted)) return true;
    const isHere = isOnThisHost(socket, plainHost(socket.remoteAddress ?? ''));
    const error = validateAccess({ isOnThisHost: isHere, usesTls: false }, protection);
    return protection.hasUsers && error === null;
  }
}

/** Both addresses of a connection. No two open connections have the same. */
function endsOf(socket: Socket): string {
  return `${remoteAddressOf(socket)} ${socket.localAddress} ${socket.localPort}`;
}
