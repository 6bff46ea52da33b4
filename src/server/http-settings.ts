/**
 * Turns the settings for gRPC and JSON into what the transport and the front ends need.
 */

import { createHash, randomInt, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createSecureContext } from 'node:tls';
import { QuorateError } from '../base/errors.js';
import { etcdApi } from '../front/etcd/etcd-api.js';
import type { Api, Backend } from '../front/grpc/api.js';
import { quorateApi } from '../front/quorate/quorate-api.js';
import type { Certificates } from '../transport/clients/http-access.js';
import { hostOf } from '../wire/bytes/addresses.js';
import type { ServerConfig } from './config.js';
import { etcdStorage } from './migration/etcd-storage.js';

/** The hash from which etcd's ids of clusters and members come. */
export function hashText(text: string): Uint8Array {
  return createHash('sha256').update(text).digest();
}

/** The APIs that a server offers by gRPC and JSON. */
export function apisOf(config: ServerConfig, backend: Backend): readonly Api[] {
  const etcd = etcdApi(backend, {
    hash: hashText,
    random: () => randomInt(2 ** 47),
    progressMillis: config.watchProgressNotifyInterval,
    txnOpsMax: config.maxTxnOps,
    requestBytesMax: config.maxRequestBytes,
    storage: etcdStorage,
  });
  return [etcd, quorateApi(backend, config.recordBytesMax)];
}

/** The names of this server that HTTP requests may use. */
export function hostNamesOf(config: ServerConfig): readonly string[] {
  const { host, advertise, etcdListen, metricsListen, allowHost } = config;
  const named = [...advertise, ...etcdListen, ...config.zookeeperListen].map(hostOf);
  const all = [host, metricsListen?.host ?? host, ...named, ...allowHost];
  return all.map((name) => name.toLowerCase());
}

/** Reads the certificates; null: there are none. @throws QuorateError if they cannot be used */
export function readCertificates(config: ServerConfig): Certificates | null {
  const { certFile, keyFile, trustedCaFile } = config;
  if (certFile === null || keyFile === null) return null;
  const cert = checked('cert-file', () => readCertificate(certFile));
  const key = checked('key-file', () => readFileSync(keyFile, 'utf8'));
  checked('key-file is not the key of cert-file', () => createSecureContext({ cert, key }));
  if (trustedCaFile === null) return { cert, key };
  const ca = checked('trusted-ca-file', () => readCertificate(trustedCaFile));
  return { cert, key, ca, namesAreUsers: config.certUsers };
}

/** Node would take an empty list of authorities as its own list of public ones. */
function readCertificate(path: string): string {
  const text = readFileSync(path, 'utf8');
  if (!text.includes('CERTIFICATE-----')) throw new Error(`${path} has no PEM certificate`);
  new X509Certificate(text);
  return text;
}

function checked<T>(what: string, get: () => T): T {
  try {
    return get();
  } catch (error) {
    throw new QuorateError('BAD_REQUEST', `${what}: ${(error as Error).message}`);
  }
}
