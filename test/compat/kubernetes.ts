/**
 * kube-apiserver stores thousands of objects while the leader is killed. A watch must see each of
 * them once, a list must have them all, and the history is compacted meanwhile.
 */

import { createInterface } from 'node:readline';
import * as assert from 'uvu/assert';
import { ApiServer, type List } from './api-server.ts';
import type { Check, Stage } from './stage.ts';

const objects = 3000;
const writers = 8;
/** The path of the objects that the checks write. */
export const configMaps = '/api/v1/namespaces/default/configmaps';

/** Starts kube-apiserver, and waits until it is ready.
 * @param others flags that replace or add to its own */
export async function startApiServer(stage: Stage, others: Record<string, string> = {}) {
  const flags = { 'etcd-compaction-interval': '3s', ...others };
  const server = await ApiServer.prepare(stage.servers.directory, stage.addresses, flags);
  stage.start('kube-apiserver', server.command);
  await stage.until('ready', async () => (await server.statusOf('/readyz')) === 200);
  return server;
}

export const kubernetes: Check = {
  needs: ['kube-apiserver'],
  run: async (stage) => {
    const server = await startApiServer(stage);
    await stage.until(
      'a namespace',
      async () => (await server.statusOf('/api/v1/namespaces/default')) === 200,
    );
    const { resourceVersion: start } = (await server.read<List<unknown>>(configMaps)).metadata;
    const watch = await server.call(`${configMaps}?watch=1&resourceVersion=${start}`);
    const seen: string[] = [];
    createInterface({ input: watch }).on('line', (line) => {
      const { type, object } = JSON.parse(line);
      seen.push(`${type} ${object.metadata.name}`);
    });
    let made = 0;
    let repeated = 0;
    const write = async (): Promise<void> => {
      while (made < objects) {
        const body = { metadata: { name: `map-${made++}` }, data: { text: 'x'.repeat(2000) } };
        if ((await server.statusOf(configMaps, { body })) === 201) continue;
        // Its call was under way at the killed server. 409: it was applied.
        repeated += 1;
        assert.ok([201, 409].includes(await server.statusOf(configMaps, { body })));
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
    assert.is((await server.read<List<unknown>>(configMaps)).items.length, objects);
    const old = `${configMaps}?resourceVersion=${start}&resourceVersionMatch=Exact`;
    await stage.until('a compaction', async () => (await server.statusOf(old)) === 410);
    return `${objects} objects were listed and watched; ${repeated} writes had to be repeated`;
  },
};
