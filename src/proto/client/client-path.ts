/**
 * What the port finds out about a client, for the front ends of all protocols.
 */

import type { ClientMeter } from '../../base/metrics/activity.js';

/** How a client is connected. */
export interface ClientPath {
  /** It runs on the machine of the server, so it may be told loopback addresses. */
  readonly isOnThisHost: boolean;
  readonly usesTls: boolean;
  /** Its IP address. */
  readonly host?: string | undefined;
  /** It has a certificate of a trusted authority. */
  readonly isCertified?: boolean;
  /** The common name in its certificate, if a trusted authority has signed that. */
  readonly certifiedName?: string | undefined;
  /** Nothing but a login can give it access, so it has none while authentication is off. */
  readonly needsLogin?: boolean;
  /** Why it is not served, and what to do. It gets only this message. @default it is served */
  readonly rejection?: string | undefined;
  /** It has proved that it has the secret of the cluster, or it runs in the server's process. */
  readonly isRoot?: boolean;
  /** It may see the status without a login: it came as the servers of an open cluster do. */
  readonly seesStatus?: boolean;
  /** It calls through the console, as the audit log then says. */
  readonly isConsole?: true;
  /** It is sent to other servers when this one cannot serve it, so its long calls need not end. */
  readonly isRedirected?: true;
  /** Counts what it does. @default nothing does */
  readonly meter?: ClientMeter | undefined;
}

/** How a client of ZooKeeper's protocol is connected. */
export interface ZooKeeperPath extends ClientPath {
  /** `host:port` */
  readonly remoteAddress: string;
  /** What the connection proves: `ip`, and `x509` if the client has a certificate. */
  readonly identities: readonly { readonly scheme: string; readonly id: string }[];
}

/** For ALPN, with a pre-shared key or certificates: inside TLS is one call of `Batch`, without
 * HTTP/2. A proxy does not know this name, and chooses HTTP/2. */
export const batchProtocol = 'quorate-batch/1';
