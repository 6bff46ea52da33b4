/**
 * SolrCloud keeps its configuration, elections and queues in ZooKeeper. It creates a collection
 * before a failover and one after it, and its page for ZooKeeper's status is green.
 */

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { freePort } from '../../support/process/free-port.ts';
import { askWord } from '../../support/zookeeper/zk-client.ts';
import type { Check, Stage } from '../stage.ts';

/** It has its own directory, because it brings a newer Java. */
const directory = `${process.env['TOOLS'] ?? join(tmpdir(), 'quorate-tools')}-solr`;
const program = join(directory, 'bin/solr');

/** Solr 10.0 takes every new connection for a new session, and may then hang (SOLR-18298). So the
 * leader must not be its server. */
async function leadWithoutClients({ servers }: Stage): Promise<void> {
  const lists = await Promise.all(servers.all.map(({ address }) => askWord(address, 'cons')));
  const unused = servers.all.filter((_, at) => !lists[at]?.includes('sid='));
  if (unused.includes(await servers.leader())) return;
  await (await servers.client()).transferLeader(unused[0]?.name);
}

export const solr: Check = {
  needs: [program],
  run: async (stage) => {
    const [port, home] = [await freePort(), stage.path('solr')];
    fs.mkdirSync(home);
    const env = {
      ...process.env,
      SOLR_JAVA_HOME: join(directory, 'lib/jvm'),
      SOLR_LOGS_DIR: home,
      SOLR_PID_DIR: home,
      STOP_PORT: `${await freePort()}`,
      GC_TUNE: '-XX:+UseSerialGC -XX:TieredStopAtLevel=1',
    };
    const flags = ['--force', '-f', '-p', `${port}`, '--solr-home', home];
    stage.start('solr', [program, 'start', ...flags, '-z', stage.addresses.join()], { env });
    const call = async (path: string, body?: unknown): Promise<string> => {
      const headers = { 'content-type': 'application/json' };
      const post =
        body === undefined ? {} : { method: 'POST', headers, body: JSON.stringify(body) };
      const response = await fetch(`http://127.0.0.1:${port}/solr/${path}`, post);
      const text = await response.text();
      if (!response.ok) throw new Error(text);
      return text;
    };
    const isLive = async () =>
      (await call('admin/collections?action=CLUSTERSTATUS')).includes('_solr');
    const create = (name: string) =>
      call(`admin/collections?action=CREATE&name=${name}&numShards=1`);
    const add = (name: string, id: string) => call(`${name}/update?commit=true`, [{ id }]);
    await stage.until('Solr', isLive);
    await create('orders');
    await add('orders', 'tea');
    await leadWithoutClients(stage);
    await stage.withoutLeader(async () => {
      await stage.until('Solr', isLive);
      await create('invoices');
      await add('invoices', 'tea');
      await add('orders', 'milk');
    });
    assert.match(await call('orders/select?q=*:*'), /"numFound":2,/);
    await stage.until('a green status', async () => {
      assert.match(await call('admin/zookeeper/status'), /"status":"green"/);
      return true;
    });
    return 'it created a collection and indexed documents after the leader was killed';
  },
};
