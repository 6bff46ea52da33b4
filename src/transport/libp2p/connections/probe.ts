/**
 * Dials an address whose peer is not known yet. A probe ends when the handshake has succeeded or
 * failed. The connection then belongs to the link of the peer that answered.
 */

import type { Multiaddr } from '@multiformats/multiaddr';
import { QuorateError } from '../../../base/errors.js';
import { resolveAddresses } from '../../network/addresses.js';
import { asDialError, probeCode } from '../../network/dial-error.js';
import { type Handshake, HandshakeRejectedError, type Transport } from '../../transport.js';
import type { PeerConnection } from './peer-connection.js';

/** Opens a connection to one of the targets; null: it is closed already. */
type Connect = (targets: readonly Multiaddr[]) => Promise<PeerConnection | null>;

type Probed = ReturnType<Transport['probe']>;

/** Implements `Transport.probe`. It ends with the signal, even while a name is being resolved. */
export function probe(address: string, signal: AbortSignal, connect: Connect): Probed {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(failure(address, 'no answer in time'));
    if (signal.aborted) return abort();
    signal.addEventListener('abort', abort);
    shakeHands(address, connect)
      .then(resolve, reject)
      .finally(() => signal.removeEventListener('abort', abort));
  });
}

async function shakeHands(address: string, connect: Connect): Probed {
  const connection = await connect(await resolveAddresses([address])).catch((error) => {
    throw new QuorateError(probeCode(error), asDialError(address, error).message);
  });
  if (connection === null) throw failure(address, 'the connection closed');
  const reason = await connection.handshakeEnded;
  const { peer, remoteHandshake: handshake } = connection;
  if (reason === null) return { peer, handshake: handshake as Handshake };
  const error = failure(address, reason);
  if (error.code !== 'WRONG_CLUSTER' || handshake === null) throw error;
  throw new HandshakeRejectedError(error.message, peer, handshake);
}

function failure(address: string, reason: string): QuorateError {
  // One side rejected the handshake (peer-connection.ts).
  const code = /^(?:we )?rejected/.test(reason) ? 'WRONG_CLUSTER' : 'DISCONNECTED';
  return new QuorateError(code, `${address}: ${reason}`);
}
