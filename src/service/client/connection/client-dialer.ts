/**
 * The network of a client program: one encrypted connection to each server that it dials. A server
 * accepts a connection at once, but its part of the handshake may take long when many clients
 * connect. So the TCP connection and the TLS handshake have different time limits.
 */

import { randomBytes } from 'node:crypto';
import { createConnection, isIP, type Socket } from 'node:net';
import {
  type ConnectionOptions,
  checkServerIdentity,
  connect,
  createSecureContext,
  type SecureContext,
  type SecureContextOptions,
  type TLSSocket,
} from 'node:tls';
import { afterEvents, type Clock } from '../../../core/base/clock.ts';
import {
  type Address,
  formatAddress,
  hostOf,
  parseAddress,
  portOf,
} from '../../../core/base/encoding/addresses.ts';
import { invalidInput, QuorateError } from '../../../core/base/errors.ts';
import {
  clientProtocol,
  clientTls,
  offerOf,
} from '../../../core/transport/network/client-encryption.ts';
import { asDialError, handshakeError } from '../../../core/transport/network/dial-error.ts';
import { lookUp, socketLookup } from '../../../core/transport/network/names.ts';
import type { NetworkSecret } from '../../../core/transport/network/network-secret.ts';
import { batchProtocol } from '../../../core/transport/port/client-path.ts';
import type { ClientDialer, ClientStream } from '../../../core/transport/transport.ts';
import { BatchStream } from './batch-stream.ts';
import { chooseSecret } from './secret-choice.ts';

/** Options of `createClientDialer`. */
export interface ClientDialerOptions {
  /** The secret of a closed cluster. @default null: the cluster is open */
  readonly secret?: NetworkSecret | null;
  /** Without `secret` and `tls`, whether the account's secrets are used. `orOpen`: a server on
   * another machine is used even if none fits. @default 'never' */
  readonly keptSecrets?: 'never' | 'only' | 'orOpen';
  /** Certificates as PEM, to use instead of the secret. @default null: none */
  readonly tls?: Pick<SecureContextOptions, 'ca' | 'cert' | 'key'> | null;
}

/** Time limit until a server accepts the TCP connection, milliseconds. */
const acceptMillisMax = 3000;

/** Time limit for the TLS handshake after the TCP connection is accepted, milliseconds. */
const handshakeMillisMax = 15_000;

/** When the client is closed, queued frames have this long to be sent, milliseconds. */
const stopMillisMax = 1000;

/**
 * If a host name has several addresses, the next one is tried after half a second. TCP keepalives
 * are on, because an idle stream is silent and firewalls forget silent connections.
 */
const socketOptions = {
  autoSelectFamily: true,
  autoSelectFamilyAttemptTimeout: 500,
  noDelay: true,
  keepAlive: true,
  keepAliveInitialDelay: 15_000,
};

/**
 * The TLS context for connections with a pre-shared key. It has no certificate authorities, so no
 * certificate is ever accepted. It is created once, on first use, because that is slow.
 */
let secureContext: SecureContext | null = null;

/**
 * Creates the dialer that connects a client to servers. Nothing is opened before the first dial.
 */
export function createClientDialer(
  options: ClientDialerOptions,
  deps: { readonly clock: Clock },
): ClientDialer {
  return new TlsClientDialer(
    { secret: null, tls: null, keptSecrets: 'never', ...options },
    deps.clock,
  );
}

class TlsClientDialer implements ClientDialer {
  readonly #clientId = randomBytes(8).toString('hex');
  readonly #options: Required<ClientDialerOptions>;
  /** The TLS context with the configured certificates; null: the dialer uses a pre-shared key. */
  readonly #certificates: SecureContext | null;
  readonly #clock: Clock;
  readonly #streams = new Set<BatchStream>();
  /** The IP addresses that each name stood for last. A certificate rarely lists them. */
  readonly #hostsOfNames = new Map<string, readonly string[]>();
  #isStopped = false;

  constructor(options: Required<ClientDialerOptions>, clock: Clock) {
    this.#options = options;
    this.#certificates =
      options.tls && createSecureContext({ ...options.tls, minVersion: 'TLSv1.3' });
    this.#clock = clock;
  }

  async dial(
    address: string,
    signal: AbortSignal,
    accepted = (): void => undefined,
  ): Promise<ClientStream> {
    const parsed = parseAddress(address);
    if (!parsed.ok) throw invalidInput(parsed.error);
    try {
      const secret =
        this.#options.secret ?? (await this.#keptFor(parsed.address, signal, accepted));
      const stream = await this.#open({ ...parsed.address, secret }, signal, accepted);
      if (!this.#isStopped) return stream;
      stream.cut('the client is closed');
      throw new QuorateError('STOPPING', 'the client is closed');
    } catch (error) {
      throw asDialError(address, error);
    }
  }

  readonly resolve = async (address: string, signal: AbortSignal): Promise<readonly string[]> => {
    const name = hostOf(address);
    const found = await lookUp(name, signal).catch((error) => {
      throw asDialError(address, error);
    });
    const hosts = found.map((one) => one.address);
    this.#hostsOfNames.set(name, hosts);
    return hosts.map((host) => formatAddress({ host, port: portOf(address) }));
  };

  /** Closes every stream, after sending what is queued. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    if (this.#streams.size === 0) return;
    for (const stream of this.#streams) stream.close();
    const late = this.#clock.after(stopMillisMax, () => {
      for (const stream of this.#streams) stream.cut('the server did not close it');
    });
    await Promise.all([...this.#streams].map(({ closed }) => closed));
    late.cancel();
  }

  #keptFor(address: Address, signal: AbortSignal, accepted: () => void) {
    const { keptSecrets } = this.#options;
    if (keptSecrets === 'never' || this.#certificates !== null) return null;
    const limits = { acceptMillisMax, answerMillisMax: handshakeMillisMax };
    const allowsOpen = keptSecrets === 'orOpen';
    return chooseSecret({ address, allowsOpen, signal, accepted, ...limits }, this.#clock);
  }

  #open(
    { host, port, secret }: Address & { readonly secret: NetworkSecret | null },
    signal: AbortSignal,
    accepted: () => void,
  ): Promise<BatchStream> {
    return new Promise((resolve, reject) => {
      const key = secret === null ? 'nothing' : 'secret';
      const proof = this.#certificates === null ? key : 'certificates';
      // TLS begins only after the server has accepted: a refused dial then costs a third less.
      const lookup = socketLookup(signal);
      let socket: Socket = createConnection({ host, port, lookup, ...socketOptions });
      // An open connection must not keep the process alive. client/connect.ts does that while a
      // call is pending.
      socket.unref();
      const giveUp = (): void => fail(new Error('no answer in time'));
      const cleanUp = (): void => {
        late.cancel();
        signal.removeEventListener('abort', giveUp);
        socket.off('error', fail);
      };
      let isAccepted = false;
      const fail = (error: Error): void => {
        cleanUp();
        socket.on('error', () => undefined);
        socket.destroy();
        const isOfHandshake = isAccepted && !(error instanceof QuorateError);
        reject(isOfHandshake ? handshakeError(formatAddress({ host, port }), error, proof) : error);
      };
      let late = afterEvents(this.#clock, acceptMillisMax, giveUp);
      signal.addEventListener('abort', giveUp);
      socket.on('error', fail);
      socket.once('connect', () => {
        isAccepted = true;
        late.cancel();
        late = afterEvents(this.#clock, handshakeMillisMax, giveUp);
        // `rejectUnauthorized` is set explicitly: Node's default comes from the environment, where
        // an application may have turned the check of certificates off.
        const secure = connect({
          socket,
          host,
          rejectUnauthorized: true,
          ...this.#encryption(host, secret),
        });
        socket = secure.on('error', fail);
        secure.once('secureConnect', () => {
          const stream = this.#streamOn(secure, formatAddress({ host, port }), proof !== 'nothing');
          // In TLS 1.3 a server rejects a client's certificate only after the client has finished
          // its handshake. So the dial succeeds only when the server has accepted the stream.
          stream.opened.then(() => {
            cleanUp();
            resolve(stream);
          }, fail);
        });
        accepted();
      });
      if (signal.aborted) giveUp();
    });
  }

  #streamOn(socket: TLSSocket, address: string, isVerified: boolean): BatchStream {
    const stream = new BatchStream({
      socket,
      isVerified,
      address,
      clientId: this.#clientId,
      clock: this.#clock,
    });
    this.#streams.add(stream);
    void stream.closed.then(() => this.#streams.delete(stream));
    return stream;
  }

  #encryption(host: string, secret: NetworkSecret | null): ConnectionOptions {
    if (this.#certificates !== null) {
      const ALPNProtocols = [batchProtocol, 'h2'];
      return { secureContext: this.#certificates, ALPNProtocols, ...this.#identity(host) };
    }
    secureContext ??= createSecureContext({ ...clientTls, ca: [] });
    const pskCallback = () => offerOf(secret);
    return { secureContext, ALPNProtocols: [batchProtocol, clientProtocol], pskCallback };
  }

  /** Whom the certificate at a host must name: the host, or the name that has led to it. */
  #identity(host: string): ConnectionOptions {
    if (isIP(host) === 0) return { servername: host };
    const [name] = this.#hostsOfNames.entries().find(([, hosts]) => hosts.includes(host)) ?? [];
    if (name === undefined) return {};
    return {
      servername: name,
      checkServerIdentity: (_, certificate) =>
        checkServerIdentity(host, certificate) && checkServerIdentity(name, certificate),
    };
  }
}
