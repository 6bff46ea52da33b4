/**
 * Certificates for tests, made by `openssl`.
 */

import { execFileSync } from 'node:child_process';

/** Makes NAME.crt and NAME.key for a host in a directory. @param signer @default it signs itself
 * @param addresses IP addresses for which it is valid too */
export function certify(
  directory: string,
  name: string,
  signer?: string,
  host = 'localhost',
  addresses: readonly string[] = [],
): void {
  const words = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${name}`;
  const names = [`DNS:${host}`, ...addresses.map((address) => `IP:${address}`)].join();
  const files = ` -keyout ${name}.key -out ${name}.crt -addext subjectAltName=${names}`;
  const signed = signer === undefined ? '' : ` -CA ${signer}.crt -CAkey ${signer}.key`;
  execFileSync('openssl', (words + files + signed).split(' '), { cwd: directory, stdio: 'pipe' });
}
