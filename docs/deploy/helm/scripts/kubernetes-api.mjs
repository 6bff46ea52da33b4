/**
 * Reads objects from the Kubernetes API, as the service account of this pod.
 */

import { readFileSync } from 'node:fs';
import { request } from 'node:https';

const timeoutMillis = 5000;

/** A file of the service account: `namespace`, `token` or `ca.crt`. */
export function accountFile(name) {
  return readFileSync(`/var/run/secrets/kubernetes.io/serviceaccount/${name}`, 'utf8');
}

/** The object at this path. It fails with Kubernetes' reason, or after 5 seconds. */
export async function readObject(path) {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = process.env;
  const headers = { authorization: `Bearer ${accountFile('token')}` };
  const signal = AbortSignal.timeout(timeoutMillis);
  const response = await new Promise((resolve, reject) => {
    request({ host, port, path, headers, ca: accountFile('ca.crt'), signal }, resolve)
      .on('error', reject)
      .end();
  });
  const text = Buffer.concat(await response.toArray()).toString();
  if (response.statusCode !== 200) throw new Error(text.trim());
  return JSON.parse(text);
}
