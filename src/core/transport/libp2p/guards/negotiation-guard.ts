/**
 * Checks the first bytes of every connection and stream until both ends have agreed on a protocol.
 * It closes those with invalid bytes before libp2p reads them. libp2p answers any number of
 * proposals, in a chain of promises that no timer interrupts. So an unauthenticated peer could
 * keep a leader from sending its heartbeats.
 *
 * Protocols are negotiated in three places: on the raw connection (encryption), on the encrypted
 * one (multiplexing, unless the handshake already chose it) and on each stream. Both ends of each
 * can be hostile. A guard replaces `append` of the buffer in which a stream stores received data.
 * It adds no listener, because libp2p counts them, and no property to the stream, which would cost
 * each later message 0.5 us even if deleted. It is removed after the agreement.
 *
 * Invariant: a guard is removed only where libp2p's own negotiation ends too: after a text that is
 * exactly an accepted protocol and a line end. Source: multistream-select 1.0.0.
 */

import type {
  ConnectionEncrypter,
  ConnectionProtector,
  MessageStream,
  MultiaddrConnection,
  SecuredConnection,
  Stream,
  StreamMuxer,
  StreamMuxerFactory,
  Upgrader,
} from '@libp2p/interface';
import type { Uint8ArrayList } from 'uint8arraylist';
import { assert } from '../../../base/assert.ts';
import { fromMultiaddr } from '../../network/addresses.ts';
import { accountErrors, secretErrors } from '../../network/dial-error.ts';
import type { NetworkSecret } from '../../network/network-secret.ts';
import { type Admission, admitsDialled } from '../../port/admission.ts';
import type { Refusal } from '../../port/refusal.ts';
import { boundMuxer, streamCounter } from '../patches/muxer-bounds.ts';
import { socketBelow } from '../patches/socket-below.ts';
import { NegotiationReader, startsNegotiation } from './negotiation-reader.ts';
import {
  nonceBytes,
  prologueOf,
  protectInbound,
  protectOutbound,
  UnknownPeerError,
} from './private-network.ts';

/** The components of libp2p that the guard uses. */
interface UpgraderComponent {
  readonly upgrader: Upgrader;
}

interface RegistrarComponent {
  readonly registrar: { getProtocols(): string[] };
}

/** Options of `NegotiationGuard`. */
interface GuardInit {
  /** Called when a peer breaks a limit or the negotiation after it has proved its key. Earlier
   * errors are reported by inbound-gate.ts, or by the dial. */
  readonly reported: (peer: string, reason: string) => void;
  /** Called for an inbound connection whose dialler lacks the cluster's secret. */
  readonly refused: (refusal: Refusal) => void;
  /** The secret that peers must have; null: the cluster is open to all. */
  readonly secret: NetworkSecret | null;
  /** Whether `secret` only stands in for a secret that the server waits for. @default false */
  readonly lacksSecret?: () => boolean;
  /** Decides which servers of this machine may be dialled without a secret. @default all */
  readonly admission?: Admission;
}

/** Protects one libp2p node from hostile protocol negotiations. Its members are passed as options
 * to `createLibp2p`. */
export class NegotiationGuard {
  readonly #init: GuardInit;
  readonly #peers = new WeakMap<MessageStream, string>();
  /** Which key of the cluster's secret each raw connection uses. */
  readonly #keys = new WeakMap<MessageStream, Uint8Array>();

  constructor(init: GuardInit) {
    this.#init = init;
  }

  /** libp2p's connection protector, which gets every raw connection first, in both directions. It
   * checks the cluster's secret, if any, and guards the negotiation of the encryption. */
  readonly protector = (components: UpgraderComponent): ConnectionProtector => ({
    protect: async (connection, options) => {
      await this.#checkSecret(connection, options?.signal);
      const mayLackSecret = this.#init.secret === null && connection.direction === 'outbound';
      const accepted = [...components.upgrader.getConnectionEncrypters().keys()];
      const violated = (error: Error): void => connection.abort(error);
      const early = guard(connection, accepted, violated, mayLackSecret);
      // A server that needs a secret greets with a nonce. On a busy machine the nonce may have
      // arrived already, and the dial must still fail with the advice about the secret.
      if (early === secretErrors.wanted || early === accountErrors.refused) throw new Error(early);
      return connection;
    },
  });

  /** Checks that the other end has the cluster's secret, if there is one, and records which key it
   * uses. */
  async #checkSecret(connection: MessageStream, signal: AbortSignal | undefined): Promise<void> {
    if (this.#init.secret === null) return;
    try {
      const key =
        connection.direction === 'outbound'
          ? protectOutbound(connection, this.#init.secret, this.#init.lacksSecret?.())
          : await protectInbound(connection, this.#init.secret, signal);
      this.#keys.set(connection, key);
    } catch (error) {
      const remote = fromMultiaddr((connection as MultiaddrConnection).remoteAddr) ?? 'unknown';
      if (error instanceof UnknownPeerError) {
        this.#init.refused({ remote, reason: error.message, credentials: error.credentials });
      }
      throw error;
    }
  }

  /** Checks the account of a dialled server, which could otherwise join and get all data. This must
   * wait until the server has answered, because a connection has no owner before it is accepted. */
  async #checkAccount(connection: MessageStream): Promise<void> {
    const { secret, admission } = this.#init;
    if (secret !== null || admission === undefined) return;
    const socket = socketBelow(connection);
    if (await admitsDialled(admission, socket)) return;
    throw new Error(socket.destroyed ? 'the connection closed' : accountErrors.notAdmitted);
  }

  /** Wraps libp2p's encrypter (Noise). It binds each handshake to the cluster's secret, and guards
   * encrypted connections that still have to negotiate a multiplexer. */
  encrypter<C extends UpgraderComponent, E>(
    make: (init?: { prologueBytes: Uint8Array }) => (components: C) => ConnectionEncrypter<E>,
  ): (components: C) => ConnectionEncrypter<E> {
    return (components) => {
      const encrypterOf = (connection: MessageStream): ConnectionEncrypter<E> => {
        const key = this.#keys.get(connection);
        assert(
          key !== undefined || this.#init.secret === null,
          'a closed cluster has no open handshake',
        );
        return make(key && { prologueBytes: prologueOf(key) })(components);
      };
      const watch = (secured: SecuredConnection<E>): SecuredConnection<E> => {
        this.#peers.set(secured.connection, secured.remotePeer.toString());
        if (secured.streamMuxer === undefined) {
          const accepted = [...components.upgrader.getStreamMuxers().keys()];
          const { connection } = secured;
          guard(connection, accepted, (error) => {
            connection.abort(error);
            this.#report(connection, error);
          });
        }
        return secured;
      };
      const encrypter = make()(components);
      encrypter.secureInbound = async (connection, options) =>
        watch(await encrypterOf(connection).secureInbound(connection, options));
      encrypter.secureOutbound = async (connection, options) => {
        await this.#checkAccount(connection);
        return watch(await encrypterOf(connection).secureOutbound(connection, options));
      };
      return encrypter;
    };
  }

  /** Wraps libp2p's multiplexer (Yamux), so that the protocol negotiation of every stream is
   * checked, and the limits of muxer-bounds.ts apply. */
  muxer<C>(
    make: (components: C) => StreamMuxerFactory,
  ): (components: C & RegistrarComponent) => StreamMuxerFactory {
    return (components) => {
      const factory = make(components);
      const createStreamMuxer = factory.createStreamMuxer.bind(factory);
      factory.createStreamMuxer = (connection) => {
        const muxer = createStreamMuxer(connection);
        const violated = (error: Error): void => this.#end(connection, muxer, error);
        guardInbound(muxer, () => components.registrar.getProtocols(), violated);
        guardOutbound(muxer, violated);
        boundMuxer(muxer, connection);
        return muxer;
      };
      return factory;
    };
  }

  /** Closes the whole connection: a peer that breaks the rules on one stream will do so again. */
  #end(connection: MessageStream, muxer: StreamMuxer, error: Error): void {
    // This method can be called again for the same connection: closing the streams may exceed
    // another limit, and a closed muxer still reads.
    if (muxer.status === 'closing' || connection.status !== 'open') return;
    // The muxer is aborted first, so that callers that wait for a stream get the reason.
    muxer.abort(error);
    connection.abort(error);
    this.#report(connection, error);
  }

  #report(connection: MessageStream, error: Error): void {
    this.#init.reported(this.#peers.get(connection) ?? 'unknown', error.message);
  }
}

/** Checks the protocol negotiation of streams that the other side opens, before libp2p's own
 * listener gets them. */
function guardInbound(
  muxer: StreamMuxer,
  accepted: () => readonly string[],
  violated: (error: Error) => void,
): void {
  const count = streamCounter(violated);
  const dispatch = muxer.dispatchEvent;
  muxer.dispatchEvent = (event) => {
    if (event.type === 'stream') {
      const stream = (event as CustomEvent<Stream>).detail;
      count(stream);
      guard(stream, accepted(), violated);
    }
    return dispatch.call(muxer, event);
  };
}

/** Checks the protocol negotiation of streams that this side opens. The check is in place in time,
 * because nothing arrives on a stream in the turn of the event loop that creates it. */
function guardOutbound(muxer: StreamMuxer, violated: (error: Error) => void): void {
  const createStream = muxer.createStream;
  muxer.createStream = async (options) => {
    const stream = await createStream.call(muxer, options);
    // The transport asks for one protocol at a time, and libp2p passes that in `options`. So it is
    // the only protocol that may end the negotiation.
    if (options?.protocol !== undefined) guard(stream, [options.protocol], violated);
    return stream;
  };
}

/** The buffer of received data in every stream of @libp2p/utils 7.4. */
interface Inside {
  readonly readBuffer: Pick<Uint8ArrayList, 'append' | 'byteLength' | 'subarray'>;
}

/** What the first bytes of a dialled server say about why it does not let in a server without a
 * secret; null: nothing. */
function refusalIn(bytes: Uint8Array): string | null {
  if (isNonce(bytes)) return secretErrors.wanted;
  return Buffer.from(accountErrors.refused).equals(bytes) ? accountErrors.refused : null;
}

/** Whether the bytes look like the random nonce with which a server that has a secret answers a
 * dial. */
function isNonce(bytes: Uint8Array): boolean {
  return bytes.length === nonceBytes && !startsNegotiation(bytes) && !isText(bytes);
}

/** Whether the bytes are printable text. Many other services greet with a line of text, which must
 * not be taken for a nonce. */
function isText(bytes: Uint8Array): boolean {
  return bytes.every((byte) => (byte >= 0x20 && byte < 0x7f) || (byte >= 9 && byte <= 13));
}

/**
 * Checks all bytes that arrive on a stream until a protocol is agreed. At invalid bytes it calls
 * `violated`, and keeps them from libp2p.
 * @param mayLackSecret true: if the first bytes are a refusal, report its reason
 * @returns the error in the bytes that have already arrived, if any
 */
function guard(
  stream: MessageStream,
  accepted: readonly string[],
  violated: (error: Error) => void,
  mayLackSecret = false,
): string | null {
  let isFirst = true;
  let error: string | null = null;
  const reader = new NegotiationReader(accepted);
  const buffer = (stream as unknown as Inside).readBuffer;
  const append = buffer.append;
  /** Checks received bytes. False: they are invalid, and must not reach libp2p's buffer. */
  const admits = (data: Uint8Array | Uint8ArrayList): boolean => {
    // After an error the stream is being closed, and libp2p must get no more of its data.
    if (error !== null) return false;
    const refusal = mayLackSecret && isFirst ? refusalIn(data.subarray()) : null;
    isFirst = false;
    const agreed = reader.read(data);
    error = refusal ?? reader.error;
    if (error !== null) {
      violated(new Error(error));
      return false;
    }
    // Deleting our `append` restores libp2p's own. It is the property that was added last, so V8
    // keeps the object as fast as before.
    if (agreed) Reflect.deleteProperty(buffer, 'append');
    return true;
  };
  buffer.append = (...parts) => {
    for (const data of parts) {
      if (Object.hasOwn(buffer, 'append') && !admits(data)) return;
      append.call(buffer, data);
    }
  };
  if (buffer.byteLength > 0) admits(buffer.subarray());
  return error;
}
