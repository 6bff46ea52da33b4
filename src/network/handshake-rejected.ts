/**
 * The error of a probe that reached a server, but one of the two rejected the other's handshake.
 */

import { QuorateError } from '../base/errors.js';
import type { Handshake, PeerId } from './transport.js';

/** The other server has proved its key and the secret, so what its handshake says can be used. */
export class HandshakeRejectedError extends QuorateError {
  readonly server: { readonly peer: PeerId; readonly handshake: Handshake };

  constructor(message: string, peer: PeerId, handshake: Handshake) {
    super('WRONG_CLUSTER', message);
    this.server = { peer, handshake };
  }
}
