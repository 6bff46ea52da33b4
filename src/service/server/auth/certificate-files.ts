/**
 * Reads the certificates of a server. It reads the files again every second, so that they
 * can be renewed without a restart.
 *
 * Invariant: only files that fit together are used. Tools replace them one after the other.
 */

import { createPrivateKey, X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { invalidInput } from '../../../core/base/errors.ts';
import type { Log } from '../../../core/base/log.ts';
import { backgroundClock } from '../../../core/base/node-clock.ts';
import { fileErrorText } from '../../../core/transport/network/file-errors.ts';
import { readSmallFile } from '../../../core/transport/network/small-file.ts';
import type { Certificates } from '../../../core/transport/port/http-access.ts';
import type { ServerConfig } from '../settings/config.ts';
import { readInTime, watchFiles } from './watched-files.ts';

/** Reads a server's certificate files, and keeps watching them; null: the settings name none.
 * @throws QuorateError if the files cannot be used */
export function readCertificates(config: ServerConfig, log: Log): Certificates | null {
  const { certFile, keyFile, trustedCaFile, certUsers: namesAreUsers } = config;
  if (certFile === null || keyFile === null) return null;
  const text = (name: string, path: string) => checked(name, () => String(readSmallFile(path)));
  const first: Certificates = {
    cert: text('cert-file', certFile),
    key: text('key-file', keyFile),
    ...(trustedCaFile !== null && { ca: text('trusted-ca-file', trustedCaFile) }),
  };
  const usable = (files: Certificates): Certificates => {
    const { cert, key, ca } = files;
    checked('cert-file', () => checkCertificate(certFile, cert));
    checked('key-file is not the key of cert-file', () => checkKey(cert, key));
    if (ca !== undefined) checked('trusted-ca-file', () => checkCertificate(trustedCaFile, ca));
    return files;
  };
  let used = usable(first);
  const again = async (path: string) => String(await readInTime(path, backgroundClock));
  const reload = async (): Promise<void> => {
    const [cert, key] = [await again(certFile), await again(keyFile)];
    const ca = trustedCaFile === null ? undefined : await again(trustedCaFile);
    if (cert === used.cert && key === used.key && ca === used.ca) return;
    used = usable({ cert, key, ...(ca !== undefined && { ca }) });
    log.info({ validTo: new X509Certificate(cert).validTo }, 'certificates renewed');
  };
  const reloads = watchFiles(backgroundClock, reload, (error) => {
    log.warn({ error }, 'the old certificates remain in use');
  });
  return { ...used, namesAreUsers, newest: () => used, reloads };
}

/** Throws unless the text has a readable PEM certificate. Given an empty list of authorities, Node
 * would trust its own list of public ones. */
function checkCertificate(path: string | null, text: string): void {
  if (!text.includes('CERTIFICATE-----')) throw new Error(`${path} has no PEM certificate`);
  new X509Certificate(text);
}

function checkKey(cert: string, key: string): void {
  createSecureContext({ cert, key });
  // `createSecureContext` compares the key with the certificate only if both use the same
  // algorithm, so a key of another type would pass.
  if (!new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))) {
    throw new Error('they use different algorithms');
  }
}

/** Returns the result of `get`.
 * @throws QuorateError if `get` throws, with `what` before the message */
export function checked<T>(what: string, get: () => T): T {
  try {
    return get();
  } catch (error) {
    throw invalidInput(`${what}: ${fileErrorText(error)}`);
  }
}
