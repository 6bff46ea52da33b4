/**
 * A server's identity: an Ed25519 key and the peer id derived from it. The key is encoded in
 * libp2p's protobuf format, so that other libp2p tools can read it. The server stores the key file.
 * Invariant: a key always has the same peer id (docs/dev/internals.md).
 */

import { generateKeyPair, privateKeyFromProtobuf, privateKeyToProtobuf } from '@libp2p/crypto/keys';
import type { Ed25519PrivateKey } from '@libp2p/interface';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import { QuorateError, unlessThrown } from '../../base/errors.ts';
import type { PeerId } from '../transport.ts';

/** Makes a new private key. Store the bytes, and pass them to `createTransport`. */
export async function generatePeerKey(): Promise<Uint8Array> {
  return privateKeyToProtobuf(await generateKeyPair('Ed25519'));
}

/**
 * The peer id of a private key.
 * @throws QuorateError DAMAGED if the bytes are not an Ed25519 private key.
 */
export function peerIdOfKey(keyBytes: Uint8Array): PeerId {
  return peerIdFromPrivateKey(decodePeerKey(keyBytes)).toString();
}

/**
 * Decodes a private key for libp2p.
 * @throws QuorateError DAMAGED if the bytes are not an Ed25519 private key.
 */
export function decodePeerKey(keyBytes: Uint8Array): Ed25519PrivateKey {
  const key = unlessThrown(() => privateKeyFromProtobuf(keyBytes));
  if (key?.type === 'Ed25519') return key;
  // This error replaces that of the library, whose message would not help an operator.
  throw new QuorateError(
    'DAMAGED',
    'the peer key is not an Ed25519 private key: restore it from a copy, or remove the ' +
      'server and let it join again',
  );
}
