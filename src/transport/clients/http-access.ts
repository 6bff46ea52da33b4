/**
 * Decides who may use the protocols on HTTP, with or without TLS. They do not prove that their
 * client has the secret of the cluster.
 *
 * Invariants: with trusted authorities, only clients with a certificate of one of them are served.
 * Otherwise a closed cluster serves only clients on the machine of the server, and those that must
 * log in. A server with a certificate serves no other machine without TLS.
 */

import type { Socket } from 'node:net';
import { createServer, type Server, TLSSocket } from 'node:tls';
import { isOnThisHost, plainHost } from '../addresses/socket-path.js';
import { certifiedProtocol } from './client-encryption.js';

/** Longest common name that can be a user. RFC 5280 allows 64 characters. */
const nameCharsMax = 256;

/** The certificates of a server, as PEM text. */
export interface Certificates {
  readonly cert: string;
  readonly key: string;
  /** The authorities that sign certificates of clients. @default clients need none */
  readonly ca?: string;
  /** Whether the common name in such a certificate is a user. @default false */
  readonly namesAreUsers?: boolean;
  /** Returns the newest ones: the same object as before, unless they were renewed. */
  readonly newest?: () => Certificates;
}

/** How a client is connected. See `ClientPath` in grpc/methods.ts. */
export interface HttpClient {
  readonly isOnThisHost: boolean;
  readonly usesTls: boolean;
  readonly host: string;
  readonly certifiedName: string | undefined;
  readonly needsLogin: boolean;
}

/** Serves a connection that speaks HTTP. */
export type HttpHandler = (socket: Socket, client: HttpClient) => void;

/** What protects a server. */
export interface Protection {
  readonly certificates: Certificates | null;
  readonly hasSecret: boolean;
  /** Whether authentication is on. */
  readonly hasUsers: boolean;
}

/** How a client is connected. Its TLS handshake, if any, has succeeded. */
export function clientPathOf(socket: Socket, { certificates, hasSecret }: Protection): HttpClient {
  const host = plainHost(socket.remoteAddress ?? '');
  const isHere = isOnThisHost(socket, host);
  const usesTls = socket instanceof TLSSocket;
  const hasName = usesTls && socket.authorized && certificates?.namesAreUsers === true;
  // A certificate with several common names has a list here, and proves none of them.
  const name: unknown = hasName ? socket.getPeerCertificate().subject?.CN : undefined;
  const certifiedName = typeof name === 'string' && name.length <= nameCharsMax ? name : undefined;
  const needsLogin = hasSecret && !isHere && certificates?.ca === undefined;
  return { isOnThisHost: isHere, usesTls, host, certifiedName, needsLogin };
}

/** Returns why a client is not served, or null. */
export function accessFault(
  { isOnThisHost, usesTls }: Pick<HttpClient, 'isOnThisHost' | 'usesTls'>,
  { certificates, hasSecret, hasUsers }: Protection,
): string | null {
  if (certificates?.ca !== undefined) return usesTls ? null : 'it has no TLS certificate';
  if (isOnThisHost) return null;
  if (hasSecret && !hasUsers) return 'it speaks HTTP, which has no secret';
  return certificates === null || usesTls ? null : 'it speaks HTTP without TLS';
}

/** Makes TLS handshakes with the connections that it is given. */
export function createTlsServer(certificates: Certificates, handshakeTimeout: number): Server {
  const server = createServer({
    ...certificates,
    handshakeTimeout,
    requestCert: certificates.ca !== undefined,
    rejectUnauthorized: true,
    // gRPC offers only h2. curl and browsers offer both, and JSON is served by HTTP/1.1.
    ALPNProtocols: ['http/1.1', 'h2', certifiedProtocol],
  });
  let used = certificates;
  // Before Node's own listener, which begins the handshake.
  return server.prependListener('connection', () => {
    const newest = certificates.newest?.() ?? used;
    if (newest !== used) server.setSecureContext(newest);
    used = newest;
  });
}
