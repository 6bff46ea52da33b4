/**
 * Decides who may use the protocols on HTTP without a pre-shared key, which would prove that the
 * client has the secret of the cluster.
 *
 * Invariants: with trusted authorities, only clients with a certificate of one of them are served,
 * and, if certificates are optional, those that use TLS and must log in. Otherwise a closed cluster
 * serves only clients on the machine of the server, and those that must log in. A server with a
 * certificate serves no other machine without TLS.
 */

import { constants, X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { type Server, TLSSocket, type TlsOptions } from 'node:tls';
import type { ClientPath } from '../../proto/client/client-path.js';
import { isOnThisHost, plainHost } from '../network/socket-path.js';

/** Longest common name that can be a user. RFC 5280 allows 64 characters. */
const nameCharsMax = 256;

const needsTls = 'this server needs TLS: use https';

const needsUsers =
  'this cluster has a secret, so other machines must log in: turn authentication on ' +
  '(quorate auth enable), or use client certificates (--tls)';

/** Why a client is rejected that shows a certificate in vain. */
const untrusted =
  'the client certificate has expired, or is from another authority: use a new one, or log in ' +
  'without it';

const revoked = 'the client certificate was revoked: use a new one';

/** Knows which certificates of clients are revoked. */
export interface Revocations {
  /** Returns false if the certificate of a connection is revoked. Otherwise it closes the
   * connection as soon as that happens. */
  admit(socket: TLSSocket): boolean;
}

/** The certificates of a server, as PEM text. */
export interface Certificates {
  readonly cert: string;
  readonly key: string;
  /** The authorities that sign certificates of clients. @default clients need none */
  readonly ca?: string;
  /** Whether a client may log in instead of showing such a certificate. @default false */
  readonly isClientCertOptional?: boolean;
  /** Whether the common name in such a certificate is a user. @default false */
  readonly namesAreUsers?: boolean;
  /** @default no certificate is revoked */
  readonly revocations?: Revocations;
  /** Returns the newest ones: the same object as before, unless they were renewed. */
  readonly newest?: () => Certificates;
  /** Reads their files again, until it is cancelled. @default they have no files */
  readonly reloads?: { cancel(): void };
}

/** Serves a connection that speaks HTTP. */
export type HttpHandler = (socket: Socket, client: ClientPath) => void;

/** What protects a server. */
export interface Protection {
  readonly certificates: Certificates | null;
  readonly hasSecret: boolean;
  /** Whether authentication is on, or may be. */
  readonly hasUsers: boolean;
}

/** How a client is connected. Its TLS handshake, if any, has succeeded. Call it once for each
 * connection. */
export function clientPathOf(socket: Socket, protection: Protection): ClientPath {
  const { certificates, hasSecret } = protection;
  const host = plainHost(socket.remoteAddress ?? '');
  const isHere = isOnThisHost(socket, host);
  const usesTls = socket instanceof TLSSocket;
  const shown = usesTls ? socket.getPeerCertificate() : null;
  const hasCertificate = shown?.raw !== undefined;
  // Node would also call a resumed session without any certificate authorized.
  const isTrusted = usesTls && hasCertificate && socket.authorized;
  const isRevoked = isTrusted && certificates?.revocations?.admit(socket) === false;
  const isCertified = isTrusted && !isRevoked;
  const hasName = isCertified && certificates?.namesAreUsers === true;
  // A certificate with several common names has a list here, and proves none of them.
  const name: unknown = hasName ? shown?.subject?.CN : undefined;
  const certifiedName = typeof name === 'string' && name.length <= nameCharsMax ? name : undefined;
  const needsLogin = certificates?.ca === undefined ? hasSecret && !isHere : !isCertified;
  const path = { isOnThisHost: isHere, usesTls, host, isCertified, certifiedName, needsLogin };
  const error = hasCertificate && !isCertified ? untrusted : validateAccess(path, protection);
  return { ...path, rejection: isRevoked ? revoked : (error ?? undefined) };
}

/** The certificate that a client has shown, if any. Node's `getPeerX509Certificate` would never
 * free the others that came with it. */
export function certificateOf(socket: TLSSocket): X509Certificate | undefined {
  const raw = socket.getPeerCertificate()?.raw;
  return raw && new X509Certificate(raw);
}

/** Returns why a client is not served and what to do, or null. */
export function validateAccess(
  { isOnThisHost, usesTls }: Pick<ClientPath, 'isOnThisHost' | 'usesTls'>,
  { certificates, hasSecret, hasUsers }: Protection,
): string | null {
  if (certificates?.ca !== undefined) return usesTls ? null : needsTls;
  if (isOnThisHost) return null;
  if (hasSecret && !hasUsers) return needsUsers;
  return certificates === null || usesTls ? null : needsTls;
}

/** More than ten parts, ours and Node's, wait for the end of such a connection. By default, Node
 * would warn of a leak for each one. */
const listenersMax = 20;

/**
 * Each connection has exactly one handshake, and a full one. In a second one a client could show
 * any certificate, and Node would still call it authorized. A resumed session outlives its
 * certificate, and lacks the intermediate ones that a revocation list is about.
 */
const secureOptions = constants.SSL_OP_NO_RENEGOTIATION | constants.SSL_OP_NO_TICKET;

/** Makes a server that uses the newest certificates for each handshake.
 * @param create Node's function for a server of TLS or HTTPS */
export function createTlsServer<Made extends Server>(
  certificates: Certificates,
  create: (options: TlsOptions) => Made,
): Made {
  const server = create({
    ...certificates,
    secureOptions,
    requestCert: certificates.ca !== undefined,
    rejectUnauthorized: certificates.isClientCertOptional !== true,
  });
  server.on('secureConnection', (socket) => socket.setMaxListeners(listenersMax));
  let used = certificates;
  // Before Node's own listener, which begins the handshake.
  return server.prependListener('connection', () => {
    const newest = certificates.newest?.() ?? used;
    if (newest !== used) server.setSecureContext({ ...newest, secureOptions });
    used = newest;
  });
}
