/**
 * Certificates from the cluster's own authority (authority.ts): that of a server, which it renews
 * itself, and those of clients.
 */

import { X509Certificate } from 'node:crypto';
import * as fs from 'node:fs';
import { hostname, networkInterfaces } from 'node:os';
import { join } from 'node:path';
import type { Clock } from '../../../core/base/clock.ts';
import { invalidInput } from '../../../core/base/errors.ts';
import { writeSynced } from '../../../core/storage/disk/syncs.ts';
import {
  type NetworkSecret,
  newSecretText,
  parseSecret,
} from '../../../core/transport/network/network-secret.ts';
import { readSmallFile, smallFileBytesMax } from '../../../core/transport/network/small-file.ts';
import type { Certificates } from '../../../core/transport/port/http-access.ts';
import { Authority } from './authority.ts';
import { checked } from './certificate-files.ts';
import { revokedIds } from './revocation-list.ts';

const dayMillis = 86_400_000;

/** A server's certificate is valid for `validMillis`. It is replaced much sooner, after
 * `usedMillis`, so that it lists the current addresses of the machine. */
const validMillis = 30 * dayMillis;
const usedMillis = 600_000;

/** What the certificate of a server depends on. */
interface OwnServer {
  /** The cluster's secret, from which the authority is derived. Its keys may change while the
   * server runs. */
  readonly secret: NetworkSecret;
  /** Names and addresses to list in the certificate, in addition to those of the machine. */
  readonly hostNames: readonly string[];
  readonly namesAreUsers: boolean;
  /** Whether clients need a certificate from the cluster's own authority. @default true */
  readonly checksClients?: boolean;
}

/** Issues a server's certificate from the cluster's own authority (setting `tls`). The result's
 * `newest` renews it when it is old, or when the secret has changed. */
export function ownCertificates(
  { secret, hostNames, namesAreUsers, checksClients = true }: OwnServer,
  clock: Pick<Clock, 'wallMillis'>,
): Certificates {
  const issue = () => {
    const fromMillis = clock.wallMillis();
    const addresses = Object.values(networkInterfaces()).flatMap((all = []) => all);
    const local = [
      'localhost',
      hostname().toLowerCase(),
      ...addresses.map(({ address }) => address),
    ];
    const hosts = [...new Set([...local, ...hostNames])].filter((host) => /^[\w.:-]+$/.test(host));
    const subject = {
      name: 'Quorate server',
      hosts,
      fromMillis,
      untilMillis: fromMillis + validMillis,
    };
    const certificates = {
      ...new Authority(secret.spoken).issue(subject),
      ...(checksClients && { ca: authorities(secret) }),
    };
    return { certificates, keys: secret.understood, fromMillis };
  };
  let used = issue();
  const newest = (): Certificates => {
    // The age is taken as an absolute value, because after the clock was set back the certificate
    // may not be valid yet.
    const isOld = Math.abs(clock.wallMillis() - used.fromMillis) >= usedMillis;
    if (isOld || used.keys !== secret.understood) used = issue();
    return used.certificates;
  };
  return { ...used.certificates, namesAreUsers, newest };
}

/** Issues a server's certificate for the setting `auto-tls`. Its authority comes from a random
 * secret, so no client can verify it. */
export function unverifiableCertificates(
  hostNames: readonly string[],
  clock: Pick<Clock, 'wallMillis'>,
): Certificates {
  const secret = parseSecret(newSecretText());
  return ownCertificates({ secret, hostNames, namesAreUsers: false, checksClients: false }, clock);
}

/** The authority certificates for all keys of a secret, as PEM. */
function authorities(secret: NetworkSecret): string {
  return secret.understood.map((key) => new Authority(key).certificate()).join('');
}

/** The text of the CA file with which clients verify the servers, as PEM. */
export function authorityFile(secretText: string): string {
  return authorities(parseSecret(secretText));
}

/** The paths of a client's certificate, key and CA file, and when the certificate expires. */
export interface ClientFiles {
  readonly cert: string;
  readonly key: string;
  readonly ca: string;
  readonly validUntil: string;
  /** The serial number of the certificate, in hexadecimal. */
  readonly serial: string;
}

/**
 * Issues a client's certificate, and writes NAME.crt, NAME.key and NAME-ca.crt. It replaces no
 * file.
 * @throws QuorateError if one of the files exists, or cannot be written
 */
export function writeClientFiles(
  secretText: string,
  {
    name,
    directory,
    days,
  }: { readonly name: string; readonly directory: string; readonly days: number },
): ClientFiles {
  const secret = parseSecret(secretText);
  const fromMillis = Date.now();
  const untilMillis = fromMillis + days * dayMillis;
  const issued = new Authority(secret.spoken).issue({ name, hosts: null, fromMillis, untilMillis });
  const texts = { ...issued, ca: authorities(secret) };
  const base = join(directory, name);
  const paths = { cert: `${base}.crt`, key: `${base}.key`, ca: `${base}-ca.crt` };
  const existing = Object.values(paths).find((path) => fs.existsSync(path));
  if (existing !== undefined) {
    throw invalidInput(`${existing} exists: move it away, or use --dir`);
  }
  for (const part of ['key', 'cert', 'ca'] as const) {
    const mode = part === 'key' ? 0o600 : 0o644;
    checked(`cannot write ${paths[part]}`, () =>
      writeSynced(paths[part], texts[part], { mode, flag: 'wx' }),
    );
  }
  const validUntil = new Date(untilMillis).toISOString().replace(/\.\d+/, '');
  return { ...paths, validUntil, serial: new X509Certificate(issued.cert).serialNumber };
}

/** Makes certificate revocation lists as PEM, one for each key of the secret, because a serial
 * number does not show which key has signed its certificate.
 * @param serials the revoked serial numbers, in hexadecimal */
export function revocationLists(secretText: string, serials: readonly string[]): string {
  const numbers = serials.map((serial) => Buffer.from(serial, 'hex'));
  const listOf = (key: Uint8Array) => new Authority(key).revocationList(numbers, Date.now());
  return parseSecret(secretText).understood.map(listOf).join('');
}

/**
 * Adds a client's certificate to a file of revocation lists.
 * @param certificate its file, or its serial number in hexadecimal
 * @returns the serial number
 * @throws QuorateError if a file cannot be used, or the certificate is of another authority
 */
export function revokeClient(secretText: string, certificate: string, crlFile: string): string {
  const serial = /^01[\da-f]{32}$/i.test(certificate)
    ? certificate.toUpperCase()
    : checked(`${certificate} is no serial number or certificate of this cluster`, () => {
        const parsed = new X509Certificate(readSmallFile(certificate));
        const own = parseSecret(secretText).understood.map((key) => new Authority(key));
        const issuers = own.map((authority) => new X509Certificate(authority.certificate()));
        if (issuers.some(({ publicKey }) => parsed.verify(publicKey))) return parsed.serialNumber;
        throw new Error('it was made with another secret');
      });
  // The file must exist already. If a mistyped name created a new file, that would lack the earlier
  // revocations.
  checked(`${crlFile} cannot be extended (quorate cert crl prints a new list)`, () => {
    const before = readSmallFile(crlFile, smallFileBytesMax.revocations);
    const added = revocationLists(secretText, [serial]);
    if (!before.includes('-----BEGIN')) throw new Error('it is not PEM');
    revokedIds(before);
    writeSynced(crlFile, added, { flag: 'a' });
  });
  return serial;
}
