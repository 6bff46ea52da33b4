/**
 * Decides who may use the protocols on HTTP, with or without TLS. They do not prove that their
 * client has the secret of the cluster.
 *
 * Invariants: with trusted authorities, only clients with a certificate of one of them are served.
 * Otherwise a closed cluster serves only clients on the machine of the server. A server with a
 * certificate serves no other machine without TLS.
 */

import type { Socket } from 'node:net';
import { createServer, type Server, TLSSocket } from 'node:tls';
import { isOnThisHost, plainHost } from '../addresses/socket-path.js';

/** The certificates of a server, as PEM text. */
export interface Certificates {
  readonly cert: string;
  readonly key: string;
  /** The authorities that sign certificates of clients. @default clients need none */
  readonly ca?: string;
}

/** Serves a connection that speaks HTTP. */
export type HttpHandler = (
  socket: Socket,
  client: { readonly isOnThisHost: boolean; readonly usesTls: boolean },
) => void;

/** How a client is connected. */
export function clientPathOf(socket: Socket): Parameters<HttpHandler>[1] {
  const isHere = isOnThisHost(socket, plainHost(socket.remoteAddress ?? ''));
  return { isOnThisHost: isHere, usesTls: socket instanceof TLSSocket };
}

/** Returns why a client is not served, or null. Its TLS handshake, if any, has succeeded. */
export function accessFault(
  { isOnThisHost, usesTls }: Parameters<HttpHandler>[1],
  certificates: Certificates | null,
  hasSecret: boolean,
): string | null {
  if (certificates?.ca !== undefined) return usesTls ? null : 'it has no TLS certificate';
  if (isOnThisHost) return null;
  if (hasSecret) return 'it speaks HTTP, which has no secret';
  return certificates === null || usesTls ? null : 'it speaks HTTP without TLS';
}

/** Makes TLS handshakes with the connections that it is given. */
export function createTlsServer(certificates: Certificates, handshakeTimeout: number): Server {
  return createServer({
    ...certificates,
    handshakeTimeout,
    requestCert: certificates.ca !== undefined,
    rejectUnauthorized: true,
    // gRPC offers only h2. curl and browsers offer both, and JSON is served by HTTP/1.1.
    ALPNProtocols: ['http/1.1', 'h2'],
  });
}
