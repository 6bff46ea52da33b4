/**
 * kube-apiserver stores thousands of objects while the leader is killed. A watch must see each of
 * them once, a list must have them all, and the history is compacted meanwhile.
 */

import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { createInterface } from 'node:readline';
import * as assert from 'uvu/assert';
import { freePort } from '../process/free-port.js';
import type { Check, Stage } from './stage.js';

const objects = 3000;
const writers = 8;
/** The path of the objects that the checks write. */
export const configMaps = '/api/v1/namespaces/default/configmaps';

/** Starts kube-apiserver. @returns a function that calls it; with a body it is a POST.
 * @param others flags that replace or add to its own */
export async function startApiServer(stage: Stage, others: Record<string, string> = {}) {
  const port = await freePort();
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  fs.writeFileSync(stage.path('accounts.key'), privateKey.export({ type: 'pkcs8', format: 'pem' }));
  fs.writeFileSync(stage.path('tokens.csv'), 'token,admin,1,system:masters\n');
  const flags = {
    'etcd-servers': stage.addresses.map((address) => `http://${address}`).join(),
    'etcd-compaction-interval': '3s',
    'cert-dir': 'certificates',
    'bind-address': '127.0.0.1',
    'advertise-address': '127.0.0.1',
    'endpoint-reconciler-type': 'none',
    'secure-port': port,
    'service-cluster-ip-range': '10.96.0.0/16',
    'service-account-issuer': 'https://kubernetes.default.svc',
    'service-account-key-file': 'accounts.key',
    'service-account-signing-key-file': 'accounts.key',
    'token-auth-file': 'tokens.csv',
    ...others,
  };
  const words = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  stage.start('kube-apiserver', ['kube-apiserver', ...words]);
  const agent = new Agent({ keepAlive: true, rejectUnauthorized: false });
  const headers = { authorization: 'Bearer token', 'content-type': 'application/json' };
  return async (path: string, body?: object): Promise<IncomingMessage> => {
    const method = body === undefined ? 'GET' : 'POST';
    const sent = request({ host: '127.0.0.1', port, path, method, agent, headers });
    const [response] = await once(sent.end(JSON.stringify(body)), 'response');
    return response;
  };
}

async function jsonOf(response: Promise<IncomingMessage>) {
  return JSON.parse(Buffer.concat(await (await response).toArray()).toString());
}

export const kubernetes: Check = {
  needs: ['kube-apiserver'],
  run: async (stage) => {
    const call = await startApiServer(stage);
    const statusOf = async (...words: Parameters<typeof call>) =>
      (await call(...words)).resume().statusCode;
    await stage.until('ready', async () => (await statusOf('/readyz')) === 200);
    await stage.until(
      'a namespace',
      async () => (await statusOf('/api/v1/namespaces/default')) === 200,
    );
    const { resourceVersion: start } = (await jsonOf(call(configMaps))).metadata;
    const watch = await call(`${configMaps}?watch=1&resourceVersion=${start}`);
    const seen: string[] = [];
    createInterface({ input: watch }).on('line', (line) => {
      const { type, object } = JSON.parse(line);
      seen.push(`${type} ${object.metadata.name}`);
    });
    let made = 0;
    let repeated = 0;
    const write = async (): Promise<void> => {
      while (made < objects) {
        const object = { metadata: { name: `map-${made++}` }, data: { text: 'x'.repeat(2000) } };
        if ((await statusOf(configMaps, object)) === 201) continue;
        // Its call was under way at the killed server. 409: it was applied.
        repeated += 1;
        assert.ok([201, 409].includes((await statusOf(configMaps, object)) ?? 0));
      }
    };
    const writing = Promise.all(Array.from({ length: writers }, write));
    await Promise.race([writing, stage.until('a third', () => made > objects / 3)]);
    await stage.withoutLeader(() => writing);
    assert.ok(repeated <= writers, `${repeated} writes failed`);
    await stage.until('all events', () => seen.length >= objects);
    const wanted = Array.from({ length: objects }, (_, number) => `ADDED map-${number}`);
    assert.equal(seen.toSorted(), wanted.toSorted());
    watch.destroy();
    assert.is((await jsonOf(call(configMaps))).items.length, objects);
    const old = `${configMaps}?resourceVersion=${start}&resourceVersionMatch=Exact`;
    await stage.until('a compaction', async () => (await statusOf(old)) === 410);
    return `${objects} objects were listed and watched; ${repeated} writes had to be repeated`;
  },
};
