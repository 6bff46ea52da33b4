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
import type { NetworkSecret } from './network-secret.js';

/** TLS settings of both sides. Pre-shared keys need a cipher with SHA-256. */
export const clientTls = {
  minVersion: 'TLSv1.3',
  maxVersion: 'TLSv1.3',
  ciphers: 'TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256',
  // By default Node 20 chooses P-384, which takes several times as long.
  ecdhCurve: 'X25519',
  // Prevents resuming a session after its key was removed.
  secureOptions: constants.SSL_OP_NO_TICKET,
} as const;

/** For ALPN. Its offer tells the server to use a pre-shared key. If the server also chooses it, the
 * protocol inside TLS is HTTP/2. */
export const clientProtocol = 'quorate/1';

/** The name of the key of an open cluster. Other keys have the id of their secret. */
const openName = 'open';
const openKey = derive(new Uint8Array(0));

/** The key that a client offers. The identity is sent unencrypted. */
export interface Offer {
  readonly identity: string;
  readonly psk: Uint8Array;
}

/** The offer of a client. @param secret null: the cluster is open */
export function offerOf(secret: NetworkSecret | null): Offer {
  if (secret === null) return { identity: openName, psk: openKey };
  return { identity: secret.ids[0] as string, psk: derive(secret.spoken) };
}

/** Reads the identity that a client sent. `key`: null if the server does not have it. The open key
 * is returned also in a closed cluster. */
export function readIdentity(
  name: string,
  secret: NetworkSecret | null,
): { readonly hasSecret: boolean; readonly key: Uint8Array | null } {
  const hasSecret = name !== openName;
  if (secret === null || !hasSecret) return { hasSecret, key: hasSecret ? null : openKey };
  const known = secret.understood[secret.ids.indexOf(name)];
  return { hasSecret, key: known === undefined ? null : derive(known) };
}

/** The key of the secret itself is used by libp2p connections. */
function derive(key: Uint8Array): Uint8Array {
  return new Uint8Array(hkdfSync('sha256', key, '', 'quorate client connection', 32));
}
