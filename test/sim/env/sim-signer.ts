/**
 * Signatures of the simulated world: a hash keyed by the peer id. It is cheap, and invalid for
 * other bytes or another author. Anyone could forge it, but the simulation never does.
 */

import type { Signer } from '../../../src/core/base/signer.ts';

/** The signer of one server. */
export function simSigner(self: string): Signer {
  return {
    self,
    sign: (bytes) => keyedHash(self, bytes),
    verify: (peerId, bytes, signature) =>
      Buffer.compare(keyedHash(peerId, bytes), Buffer.from(signature)) === 0,
  };
}

function keyedHash(peerId: string, bytes: Uint8Array): Uint8Array {
  let hash = 0x811c9dc5;
  for (let i = 0; i < peerId.length; i++) {
    hash = Math.imul(hash ^ peerId.charCodeAt(i), 0x01000193);
  }
  for (let i = 0; i < bytes.length; i++) hash = Math.imul(hash ^ (bytes[i] as number), 0x01000193);
  return Uint8Array.of(hash >>> 24, hash >>> 16, hash >>> 8, hash);
}
