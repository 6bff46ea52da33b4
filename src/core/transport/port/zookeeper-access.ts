/**
 * Decides who may use ZooKeeper's protocol, and what a connection proves about its client. These
 * clients do not have the secret of the cluster, and get a session before they can log in.
 *
 * Invariant: unless the operator has opened the protocol, a client needs a certificate if there are
 * trusted authorities. Otherwise no stranger is served, and a client on another machine only by a
 * server without a secret and users, and only with TLS if the server has a certificate. While
 * authentication is on, the acceptor also lets in other clients that use TLS or are on this
 * machine. They get nothing before their login.
 */

import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { remoteAddressOf } from '../network/socket-path.ts';
import type { ClientPath, ZooKeeperPath } from './client-path.ts';
import { type Certificates, certificateOf } from './http-access.ts';

/** How a server serves ZooKeeper's protocol. */
export interface ZooKeeperService {
  /** True if everyone who reaches the port is served (setting `zookeeper-open`). */
  readonly isOpen: boolean;
  readonly accept: (socket: Socket, client: ZooKeeperPath) => void;
}

/** Adds to the description of a client's connection what ZooKeeper's ACLs need: the client's
 * address, and its identities in the schemes `ip` and `x509`. */
export function zooKeeperPathOf(socket: Socket, path: ClientPath): ZooKeeperPath {
  const subject = path.isCertified && certificateOf(socket as TLSSocket)?.subject;
  const certified = subject ? [{ scheme: 'x509', id: javaName(subject) }] : [];
  const identities = [{ scheme: 'ip', id: path.host ?? '' }, ...certified];
  return { ...path, remoteAddress: remoteAddressOf(socket), identities };
}

/** Returns why a ZooKeeper client is not served, or null if it is. It applies only without the
 * setting `zookeeper-open`.
 * @param isClosed whether the cluster has a secret or users */
export function validateZooKeeperAccess(
  client: ClientPath,
  certificates: Certificates | null,
  isClosed: boolean,
): string | null {
  const error = (lack: string): string => `its ZooKeeper client has no ${lack}: see zookeeper-open`;
  if (certificates?.ca !== undefined) return client.isCertified ? null : error('TLS certificate');
  if (client.isOnThisHost && !client.isStranger) return null;
  if (isClosed && !client.isOnThisHost) return error('secret');
  if (client.isStranger) return error('account in local-accounts');
  return certificates === null || client.usesTls ? null : error('TLS');
}

/** Converts Node's subject, one name a line, to the form of Java's `X500Principal.getName`: the
 * last name first, and an email address as its number and its bytes. Source: RFC 2253. */
export function javaName(subject: string): string {
  const names = subject.split('\n').map((name) => {
    const [, address] = /^emailAddress=(.{0,127})$/.exec(name) ?? [];
    if (address === undefined) return name.replaceAll(' + ', '+');
    const ia5String = 0x16;
    const bytes = Buffer.from([ia5String, address.length, ...Buffer.from(address)]);
    return `1.2.840.113549.1.9.1=#${bytes.toString('hex')}`;
  });
  return names.reverse().join(',');
}
