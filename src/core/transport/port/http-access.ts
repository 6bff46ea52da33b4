/**
 * Decides who may use the protocols on HTTP without a pre-shared key, which would prove that the
 * client has the secret of the cluster.
 *
 * Invariants: with trusted authorities, only clients with a certificate of one of them are served,
 * and, if certificates are optional, those that use TLS and must log in. Otherwise a server serves
 * only the clients that admission.ts admits, and those that must log in. A server with a
 * certificate serves no other machine without TLS.
 */

import { constants, X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { type Server, TLSSocket, type TlsOptions } from 'node:tls';
import { isOnThisHost, plainHost } from '../network/socket-path.ts';
import type { ClientPath } from './client-path.ts';

/** Longest common name in a client's certificate that is taken as a user name. RFC 5280 allows 64
 * characters. */
const nameCharsMax = 256;

const needsTls = 'this server needs TLS: use https';

const needsUsers =
  'this cluster has a secret, so other machines must log in: turn TLS on (--tls), and add a ' +
  'user (quorate user add) or make a client certificate (quorate cert new)';

const otherAccount =
  'this server does not serve your account without credentials: use its secret (--secret-file), ' +
  'a certificate or a login, or add the account to its setting local-accounts';

/** The message for a client whose certificate fails verification. */
const untrusted =
  'the client certificate has expired, or is from another authority: use a new one, or log in ' +
  'without it';

const revoked = 'the client certificate was revoked: use a new one';

/** Whether a client is rejected for a certificate that it has shown. */
export function hasWrongCertificate({ rejection }: ClientPath): boolean {
  return rejection === untrusted || rejection === revoked;
}

/** Knows which certificates of clients are revoked. */
export interface Revocations {
  /** Returns false if the client's certificate on a connection is revoked. Otherwise it watches the
   * connection, and closes it if the certificate is revoked later. */
  admit(socket: TLSSocket): boolean;
}

/** The certificates of a server, as PEM text. */
export interface Certificates {
  readonly cert: string;
  readonly key: string;
  /** The authorities that sign certificates of clients. @default clients need none */
  readonly ca?: string;
  /** Whether a client may log in with a password instead of showing a certificate.
   * @default false */
  readonly isClientCertOptional?: boolean;
  /** Whether the common name in a client's certificate is taken as its user name. @default false */
  readonly namesAreUsers?: boolean;
  /** Checks whether a client's certificate is revoked. @default no certificate is revoked */
  readonly revocations?: Revocations;
  /** Returns the newest certificates. The result is the same object as before, unless they were
   * renewed. */
  readonly newest?: () => Certificates;
  /** The timer that reads the certificate files again; cancel it when the server ends.
   * @default the certificates come from no files */
  readonly reloads?: { cancel(): void };
}

/** Serves a connection that speaks HTTP. */
export type HttpHandler = (socket: Socket, client: ClientPath) => void;

/** What decides whether a server serves one client. */
export interface Protection {
  readonly certificates: Certificates | null;
  readonly hasSecret: boolean;
  /** Whether authentication is on, or may be. */
  readonly hasUsers: boolean;
  /** Whether this client is served without credentials (admission.ts). */
  readonly isAdmitted: boolean;
  /** Whether the clients of all machines are admitted. @default false */
  readonly isOpen?: boolean;
}

/** Describes how a client is connected: from where, with which certificate, and whether it must log
 * in or is rejected. Its TLS handshake, if any, must have succeeded. Call this once for each
 * connection. */
export function clientPathOf(socket: Socket, protection: Protection): ClientPath {
  const { certificates, hasSecret, isAdmitted } = protection;
  const host = plainHost(socket.remoteAddress ?? '');
  const isHere = isOnThisHost(socket, host);
  const usesTls = socket instanceof TLSSocket;
  const shown = usesTls ? socket.getPeerCertificate() : null;
  const hasCertificate = shown?.raw !== undefined;
  // `authorized` alone is not enough: Node also sets it for a resumed session without any
  // certificate.
  const isTrusted = usesTls && hasCertificate && socket.authorized;
  const isRevoked = isTrusted && certificates?.revocations?.admit(socket) === false;
  const isCertified = isTrusted && !isRevoked;
  const hasName = isCertified && certificates?.namesAreUsers === true;
  // For a certificate with several common names, Node returns a list. Such a certificate names no
  // user.
  const name: unknown = hasName ? shown?.subject?.CN : undefined;
  const certifiedName = typeof name === 'string' && name.length <= nameCharsMax ? name : undefined;
  const needsLogin = certificates?.ca === undefined ? !isAdmitted : !isCertified;
  const path = { isOnThisHost: isHere, usesTls, host, isCertified, certifiedName, needsLogin };
  const error = hasCertificate && !isCertified ? untrusted : validateAccess(path, protection);
  return {
    ...path,
    isStranger: !isAdmitted && !isCertified,
    isTrustedByAccount: isAdmitted && !isCertified && protection.isOpen !== true,
    rejection: isRevoked ? revoked : (error ?? undefined),
    mayOpenConsole: hasSecret && error === otherAccount,
  };
}

/** The certificate that a client has shown, if any. This avoids Node's `getPeerX509Certificate`,
 * which would never free the other certificates of the chain. */
export function certificateOf(socket: TLSSocket): X509Certificate | undefined {
  const raw = socket.getPeerCertificate()?.raw;
  return raw && new X509Certificate(raw);
}

/** Returns why a client is not served and what to do, or null. */
export function validateAccess(
  { isOnThisHost, usesTls }: Pick<ClientPath, 'isOnThisHost' | 'usesTls'>,
  { certificates, hasSecret, hasUsers, isAdmitted }: Protection,
): string | null {
  if (certificates?.ca !== undefined) return usesTls ? null : needsTls;
  if (!isAdmitted && !hasUsers) return isOnThisHost || !hasSecret ? otherAccount : needsUsers;
  if (isOnThisHost) return null;
  return certificates === null || usesTls ? null : needsTls;
}

/** The limit of event listeners on a TLS socket. More than ten listeners, ours and Node's, wait for
 * its end. With the default limit, Node would warn of a leak for each connection. */
const listenersMax = 20;

/**
 * Turns off TLS renegotiation and session tickets, so that each connection has exactly one full
 * handshake. In a second handshake a client could show any certificate, and Node would still call
 * it authorized. A resumed session outlives its certificate, and lacks the intermediate
 * certificates that a revocation list may name.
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
  // This listener must run before Node's own, which begins the handshake. Otherwise the connection
  // would still get the old certificate.
  return server.prependListener('connection', () => {
    const newest = certificates.newest?.() ?? used;
    if (newest !== used) server.setSecureContext({ ...newest, secureOptions });
    used = newest;
  });
}
