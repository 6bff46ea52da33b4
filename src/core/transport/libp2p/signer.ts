/**
 * Signs with the server's own key, and checks signatures of other peers. An Ed25519 peer id
 * contains the public key, so no lookup is needed. It uses Node's Ed25519 (RFC 8032), which is
 * native and synchronous; libp2p's returns a promise.
 *
 * Invariant: `verify` never throws. It returns false for anything that is not a signature or not an
 * Ed25519 peer id. At most `keysMax` public keys are cached.
 */

import { createPrivateKey, createPublicKey, type KeyObject, sign, verify } from 'node:crypto';
import { peerIdFromString } from '@libp2p/peer-id';
import type { Signer } from '../../base/signer.ts';
import type { PeerId } from '../transport.ts';
import { decodePeerKey, peerIdOfKey } from './peer-key.ts';

/** Number of cached public keys. Parsing a key costs as much as checking a signature. */
const keysMax = 1024;

/** Bytes of an Ed25519 signature. */
const signatureBytes = 64;

/** Longest peer id that is parsed, characters of base58. The id of an Ed25519 key has 52. */
const peerIdCharactersMax = 64;

/** DER prefixes of Ed25519 private and public keys (RFC 8410). */
const privatePrefix = Buffer.from('302e020100300506032b657004220420', 'hex');
const publicPrefix = Buffer.from('302a300506032b6570032100', 'hex');

/**
 * Makes the signer for a private key from `generatePeerKey`.
 * @throws QuorateError DAMAGED if the bytes are not an Ed25519 private key.
 */
export function createSigner(privateKey: Uint8Array): Signer {
  // The first half of libp2p's raw form is the seed, the second the public key.
  const seed = decodePeerKey(privateKey).raw.subarray(0, 32);
  const key = createPrivateKey({
    key: Buffer.concat([privatePrefix, seed]),
    format: 'der',
    type: 'pkcs8',
  });
  const keys = new Map<PeerId, KeyObject>();
  return {
    self: peerIdOfKey(privateKey),
    sign: (bytes) => sign(null, bytes, key),
    verify: (peerId, bytes, signature) => {
      if (signature.length !== signatureBytes) return false;
      const publicKey = keys.get(peerId) ?? publicKeyOf(peerId);
      if (publicKey === null) return false;
      if (keys.size >= keysMax) keys.clear();
      keys.set(peerId, publicKey);
      return verify(null, bytes, publicKey, signature);
    },
  };
}

/** The public key that a peer id contains; null: the text is not the id of an Ed25519 key. */
function publicKeyOf(peerId: PeerId): KeyObject | null {
  if (peerId.length > peerIdCharactersMax) return null;
  try {
    const id = peerIdFromString(peerId);
    // Only the canonical spelling of a peer id is accepted. Otherwise one key could count as
    // several peers.
    if (id.type !== 'Ed25519' || id.toString() !== peerId) return null;
    const key = Buffer.concat([publicPrefix, id.publicKey.raw]);
    return createPublicKey({ key, format: 'der', type: 'spki' });
  } catch {
    return null;
  }
}
