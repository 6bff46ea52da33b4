/**
 * The network of a client program: one encrypted connection to each server that it dials. A server
 * accepts a connection at once, but its part of the handshake may take long when many clients
 * connect. So the two have different time limits.
 */

import { randomBytes } from 'node:crypto';
import { isIP } from 'node:net';
import {
  type ConnectionOptions,
  connect,
  createSecureContext,
  type SecureContext,
  type SecureContextOptions,
  type TLSSocket,
} from 'node:tls';
import { afterEvents, type Clock, type Timer } from '../../base/clock.js';
import { QuorateError } from '../../base/errors.js';
import { type Address, formatAddress, parseAddress } from '../../wire/bytes/addresses.js';
import { socketLookup } from '../addresses/names.js';
import { asDialError, handshakeError } from '../api/dial-fault.js';
import type { ClientDialer, ClientStream } from '../api/transport.js';
import { tickMillis } from '../api/transport-options.js';
import type { NetworkSecret } from '../gate/network-secret.js';
import { TurnFlusher } from '../streams/stream-writer.js';
import { certifiedProtocol, clientProtocol, clientTls, offerOf } from './client-encryption.js';
import { SocketClientStream } from './client-stream.js';

/** Options of `createClientDialer`. */
export interface ClientDialerOptions {
  /** Bytes that may wait on each stream before `send` refuses. @default 16 MiB */
  readonly queueBytesMax?: number;
  /** The stream to a server closes after this silence, milliseconds. A server that was only paused
   * for a moment keeps its clients. @default 5000 */
  readonly silenceMillisMax?: number;
  /** The secret of a closed cluster. @default null: the cluster is open */
  readonly secret?: NetworkSecret | null;
  /** Certificates as PEM, to use instead of the secret. @default null: none */
  readonly tls?: Pick<SecureContextOptions, 'ca' | 'cert' | 'key'> | null;
}

const defaults = Object.freeze({
  queueBytesMax: 16 * 1024 * 1024,
  silenceMillisMax: 5000,
  secret: null,
  tls: null,
});

/** Limit until the connection is accepted, milliseconds. */
const acceptMillisMax = 3000;

/** Limit for the handshake after that, milliseconds. */
const handshakeMillisMax = 15_000;

/** When the client is closed, queued frames have this long to be sent, milliseconds. */
const stopMillisMax = 1000;

/** Options of `net.connect`, which are missing in the types of `tls.connect`. If a name has several
 * addresses, the next one is tried after half a second. */
const socketOptions: object = {
  lookup: socketLookup,
  autoSelectFamily: true,
  autoSelectFamilyAttemptTimeout: 500,
};

/** It has no certificate authorities, so no certificate is ever accepted. Made once, because it
 * takes long. */
let secureContext: SecureContext | null = null;

/** Makes the network of a client; nothing is opened before the first dial. */
export function createClientDialer(
  options: ClientDialerOptions,
  deps: { readonly clock: Clock },
): ClientDialer {
  return new TlsClientDialer({ ...defaults, ...options }, deps.clock);
}

class TlsClientDialer implements ClientDialer {
  readonly #clientId = randomBytes(8).toString('hex');
  readonly #options: Required<ClientDialerOptions>;
  /** Null: it uses a pre-shared key. */
  readonly #certificates: SecureContext | null;
  readonly #clock: Clock;
  readonly #flusher: TurnFlusher;
  readonly #streams = new Set<SocketClientStream>();
  #ticker: Timer | null = null;
  #tickedAtMillis = 0;
  #isStopped = false;
  #emptied: () => void = () => undefined;

  constructor(options: Required<ClientDialerOptions>, clock: Clock) {
    this.#options = options;
    this.#certificates =
      options.tls && createSecureContext({ ...options.tls, minVersion: 'TLSv1.3' });
    this.#clock = clock;
    this.#flusher = new TurnFlusher(clock);
  }

  async dial(
    address: string,
    signal: AbortSignal,
    accepted = (): void => undefined,
  ): Promise<ClientStream> {
    const parsed = parseAddress(address);
    if (!parsed.ok) throw new QuorateError('BAD_REQUEST', parsed.fault);
    try {
      const socket = await this.#open(parsed.address, signal, accepted);
      if (!this.#isStopped) return this.#wrap(socket, address);
      socket.destroy();
      throw new QuorateError('STOPPING', 'the client is closed');
    } catch (error) {
      throw asDialError(address, error);
    }
  }

  /** Closes every stream, after sending what is queued. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    if (this.#streams.size === 0) return;
    for (const stream of this.#streams) stream.close();
    const late = this.#clock.after(stopMillisMax, () => {
      for (const stream of this.#streams) stream.cut('the server did not close it');
    });
    await new Promise<void>((resolve) => {
      this.#emptied = resolve;
    });
    late.cancel();
  }

  #open({ host, port }: Address, signal: AbortSignal, accepted: () => void): Promise<TLSSocket> {
    return new Promise((resolve, reject) => {
      const key = this.#options.secret === null ? 'nothing' : 'secret';
      const proof = this.#certificates === null ? key : 'certificates';
      const socket = connect({ host, port, ...this.#encryption(host), ...socketOptions });
      // `tls.connect` ignores the option `noDelay`. A request would wait up to 40 ms for an ACK.
      socket.setNoDelay();
      // The process may end while the connection is open (client/connect.ts).
      socket.unref();
      const giveUp = (): void => fail(new Error('no answer in time'));
      const settle = (): void => {
        late.cancel();
        signal.removeEventListener('abort', giveUp);
        socket.off('error', fail);
      };
      let isAccepted = false;
      const fail = (error: Error): void => {
        settle();
        socket.on('error', () => undefined);
        socket.destroy();
        reject(isAccepted ? handshakeError(formatAddress({ host, port }), error, proof) : error);
      };
      let late = afterEvents(this.#clock, acceptMillisMax, giveUp);
      signal.addEventListener('abort', giveUp);
      socket.on('error', fail);
      socket.once('connect', () => {
        isAccepted = true;
        late.cancel();
        late = afterEvents(this.#clock, handshakeMillisMax, giveUp);
        accepted();
      });
      // In TLS 1.3 a server rejects a client's certificate only after the client has finished.
      socket.once(proof === 'certificates' ? 'readable' : 'secureConnect', () => {
        settle();
        resolve(socket);
      });
      if (signal.aborted) giveUp();
    });
  }

  #encryption(host: string): ConnectionOptions {
    if (this.#certificates !== null) {
      const name = isIP(host) === 0 && { servername: host };
      return { secureContext: this.#certificates, ALPNProtocols: [certifiedProtocol], ...name };
    }
    secureContext ??= createSecureContext({ ...clientTls, ca: [] });
    const pskCallback = () => offerOf(this.#clientId, this.#options.secret);
    return { secureContext, ALPNProtocols: [clientProtocol], pskCallback };
  }

  #wrap(socket: TLSSocket, address: string): ClientStream {
    const stream = new SocketClientStream({
      socket,
      clientId: this.#clientId,
      remoteAddress: address,
      flusher: this.#flusher,
      queueBytesMax: this.#options.queueBytesMax,
      silenceMillisMax: this.#options.silenceMillisMax,
      ended: (ended) => {
        this.#streams.delete(ended);
        if (this.#streams.size > 0) return;
        this.#ticker?.cancel();
        this.#ticker = null;
        this.#emptied();
      },
    });
    this.#streams.add(stream);
    if (this.#ticker === null) {
      this.#tickedAtMillis = this.#clock.monotonicMillis();
      this.#armTick();
    }
    return stream;
  }

  #armTick(): void {
    this.#ticker = this.#clock.after(tickMillis, () => {
      const now = this.#clock.monotonicMillis();
      // A longer gap was a pause of this process, not silence of others.
      const elapsedMillis = Math.min(now - this.#tickedAtMillis, 2 * tickMillis);
      this.#tickedAtMillis = now;
      this.#armTick();
      for (const stream of [...this.#streams]) stream.tick(elapsedMillis);
    });
  }
}
