/**
 * What a server's port finds out about a client, for the front ends of all protocols.
 */

import type { ClientMeter } from '../../base/metrics/activity.ts';

/** How a client is connected, and what its connection proves about it. */
export interface ClientPath {
  /** True if the client runs on the server's machine, so that it may be told loopback addresses. */
  readonly isOnThisHost: boolean;
  readonly usesTls: boolean;
  /** True if TLS uses the publicly known key. Anyone on the network could then have answered in the
   * server's place. */
  readonly usesOpenKey?: boolean;
  /** The client's IP address. */
  readonly host?: string | undefined;
  /** True if the client has a certificate from a trusted authority. */
  readonly isCertified?: boolean;
  /** The common name in the client's certificate, if a trusted authority has signed the
   * certificate. */
  readonly certifiedName?: string | undefined;
  /** True if only a login can give the client access. Such a client has no access while
   * authentication is off. */
  readonly needsLogin?: boolean;
  /** True if the client has no trusted certificate, and is on a machine or in an account that the
   * server does not admit without credentials. */
  readonly isStranger?: boolean;
  /** True if the client is no stranger only because of its account on the server's machine. */
  readonly isTrustedByAccount?: boolean;
  /** Why the client is not served, and what to do about it. All its requests get only this message.
   * @default the client is served */
  readonly rejection?: string | undefined;
  /** True if the rejection does not apply to the web console, where a link is a credential. */
  readonly mayOpenConsole?: boolean;
  /** True if the client has proved that it has the secret of the cluster, or runs in the server's
   * process. */
  readonly isRoot?: boolean;
  /** True if the client runs in the server's process, or in a child process for its backups. */
  readonly isInProcess?: true;
  /** True if the client runs in the process of a server that has no secret. Other servers take the
   * client for an anonymous one. */
  readonly isRootOnlyHere?: boolean;
  /** True if the client may see the status without a login, because it has connected with the
   * pre-shared key that the servers use among themselves. */
  readonly seesStatus?: boolean;
  /** True if the client calls through the web console. The audit log shows that as its protocol. */
  readonly isConsole?: true;
  /** True if the client is sent to other servers when this server cannot serve it. Its long calls
   * then need not fail when there is no leader. */
  readonly isRedirected?: true;
  /** Counts the client's requests for `quorate top`. @default they are not counted */
  readonly meter?: ClientMeter | undefined;
}

/** The headers by which proxies say that they ask for somebody else: those of RFC 7239 and RFC
 * 9110, and the customary ones. */
const proxyHeader = /^(?:forwarded|via|x-forwarded-.+|.+-(?:real|client|connecting)-ip)$/;

/** Whether an HTTP request says that a proxy has passed it on. */
export function isForwarded(headers: object): boolean {
  return Object.keys(headers).some((name) => proxyHeader.test(name));
}

/** The client of one HTTP request on a connection. The account of a proxy says nothing about the
 * proxy's clients, so a forwarded request comes from a stranger. */
export function senderOf(client: ClientPath, headers: object): ClientPath {
  if (!client.isTrustedByAccount || !isForwarded(headers)) return client;
  return { ...client, needsLogin: true, isStranger: true };
}

/** How a client of ZooKeeper's protocol is connected. */
export interface ZooKeeperPath extends ClientPath {
  /** The client's address, as `host:port`. */
  readonly remoteAddress: string;
  /** The identities for ZooKeeper's ACLs that the connection proves: `ip`, and `x509` if the client
   * has a certificate. */
  readonly identities: readonly { readonly scheme: string; readonly id: string }[];
}

/** The ALPN name of our library's protocol, in which a TLS connection (with a pre-shared key or
 * certificates) carries one call of `Batch` without HTTP/2. A proxy does not know this name, and
 * chooses HTTP/2. */
export const batchProtocol = 'quorate-batch/1';
