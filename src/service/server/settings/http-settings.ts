/**
 * Turns the settings for gRPC and JSON into what the transport and the front ends need.
 */

import { hash } from 'node:crypto';
import { createServer } from 'node:https';
import { hostOf } from '../../../core/base/encoding/addresses.ts';
import { invalidInput } from '../../../core/base/errors.ts';
import type { Log } from '../../../core/base/log.ts';
import { nodeClock } from '../../../core/base/node-clock.ts';
import {
  type Certificates,
  clientPathOf,
  createTlsServer,
} from '../../../core/transport/port/http-access.ts';
import type { MetricsTls } from '../../api/metrics/http-front.ts';
import { readCertificates } from '../auth/certificate-files.ts';
import type { ServerConfig } from './config.ts';
import { addedListeners } from './settings.ts';

/** SHA-256 of a text. The cluster and member ids that etcd's clients see are derived with it. */
export function hashText(text: string): Uint8Array {
  return hash('sha256', text, 'buffer');
}

/** The names of this server that HTTP requests may use. */
export function hostNamesOf(config: ServerConfig): readonly string[] {
  const { host, advertise, metricsListen, allowHost } = config;
  const named = [...advertise, ...Object.values(addedListeners(config)).flat(), ...metricsListen];
  const all = [host, ...named.map(hostOf), ...allowHost];
  return all.map((name) => name.toLowerCase());
}

/** TLS for the metrics port. A client without a certificate need not log in, just as without TLS,
 * but the handshake itself may require a certificate. */
export function metricsTlsOf(certificates: Certificates): MetricsTls {
  const protection = { certificates, hasSecret: false, hasUsers: false, isAdmitted: true };
  return {
    createServer: (limits) =>
      createTlsServer(certificates, (tls) => createServer({ ...tls, ...limits })),
    clientOf: (socket) => ({ ...clientPathOf(socket, protection), needsLogin: false }),
  };
}

/** Whether a server has certificates for its clients. */
export function usesTls(config: Pick<ServerConfig, 'tls' | 'autoTls' | 'certFile'>): boolean {
  return config.tls || config.autoTls || config.certFile !== null;
}

/** The certificates of a server; null: it has none. @throws QuorateError if they cannot be used */
export async function certificatesOf(config: ServerConfig, log: Log): Promise<Certificates | null> {
  const { tls, secret, certUsers: namesAreUsers } = config;
  if (config.certFile !== null || !usesTls(config)) return readCertificates(config, log);
  // The module is loaded only here, because the library that encodes certificates is large.
  const { ownCertificates, unverifiableCertificates } = await import('../auth/own-certificates.ts');
  if (!tls) return unverifiableCertificates(hostNamesOf(config), nodeClock);
  if (secret === null) {
    const todo = 'omit --open, or give a file from quorate secret new with --secret-file';
    throw invalidInput(`tls needs a secret: ${todo}`);
  }
  const own = ownCertificates({ secret, hostNames: hostNamesOf(config), namesAreUsers }, nodeClock);
  return { ...own, isClientCertOptional: !config.requireClientCert };
}
