/**
 * Certificates for tests, made by `openssl`.
 */

import { execFileSync } from 'node:child_process';

/** Makes NAME.crt and NAME.key for a host in a directory. @param signer @default it signs itself */
export function certify(
  directory: string,
  name: string,
  signer?: string,
  host = 'localhost',
): void {
  const words = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${name}`;
  const files = ` -keyout ${name}.key -out ${name}.crt -addext subjectAltName=DNS:${host}`;
  const signed = signer === undefined ? '' : ` -CA ${signer}.crt -CAkey ${signer}.key`;
  execFileSync('openssl', (words + files + signed).split(' '), { cwd: directory, stdio: 'pipe' });
}
