/**
 * How clients and servers encrypt and authenticate: TLS 1.3 with a pre-shared key instead of
 * certificates, and a new Diffie-Hellman exchange for each connection (RFC 8446, psk_dhe_ke). In a
 * closed cluster the key is derived from the secret. In an open cluster it is known to everyone: it
 * encrypts, but keeps nobody out. docs/adr/0027 has the reasons. A client that logs in may use
 * the open key in a closed cluster too.
 *
 * Invariant: a connection is used only after both sides have proved that they have the same key.
 */

import { constants, hkdfSync } from 'node:crypto';
import type { NetworkSecret } from './network-secret.ts';

/** TLS settings of both sides. Pre-shared keys need a cipher with SHA-256. */
export const clientTls = {
  minVersion: 'TLSv1.3',
  maxVersion: 'TLSv1.3',
  ciphers: 'TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256',
  // Node's default, X25519MLKEM768, doubles the CPU time of a handshake.
  ecdhCurve: 'X25519',
  // Session tickets are off. Otherwise a client could resume a session after its key was removed
  // from the secret.
  secureOptions: constants.SSL_OP_NO_TICKET,
} as const;

/** The ALPN name of Quorate's own clients. By offering it, a client tells the server to use a
 * pre-shared key. If the server also selects this name, the protocol inside TLS is HTTP/2. */
export const clientProtocol = 'quorate/1';

/** The TLS identity of the publicly known key that clients without a secret use. The identity of
 * any other key is that key's id in the secret. */
const openName = 'open';

/** The results of `derive`, which takes a tenth of the time of a handshake. */
const derived = new WeakMap<Uint8Array, Uint8Array>();
const openKey = derive(new Uint8Array(0));

/** The pre-shared key that a client offers in its TLS handshake. The identity is sent
 * unencrypted. */
export interface Offer {
  readonly identity: string;
  readonly psk: Uint8Array;
}

/** The pre-shared key that a client with this secret offers.
 * @param secret null: the client has none, and offers the publicly known key */
export function offerOf(secret: NetworkSecret | null): Offer {
  if (secret === null) return { identity: openName, psk: openKey };
  return { identity: secret.ids[0] as string, psk: derive(secret.spoken) };
}

/** Finds the pre-shared key for the TLS identity that a client has sent. In the result, `hasSecret`
 * says whether the client claims a secret, and `key` is null if the server does not have that key.
 * The publicly known key is returned even if the cluster has a secret. */
export function readIdentity(
  name: string,
  secret: NetworkSecret | null,
): { readonly hasSecret: boolean; readonly key: Uint8Array | null } {
  const hasSecret = name !== openName;
  if (secret === null || !hasSecret) return { hasSecret, key: hasSecret ? null : openKey };
  const known = secret.understood[secret.ids.indexOf(name)];
  return { hasSecret, key: known === undefined ? null : derive(known) };
}

/** Derives the pre-shared key for TLS from a key of the secret. That key is not used directly,
 * because libp2p connections use it already. */
function derive(key: Uint8Array): Uint8Array {
  const compute = () =>
    new Uint8Array(hkdfSync('sha256', key, '', 'quorate client connection', 32));
  return derived.getOrInsertComputed(key, compute);
}
