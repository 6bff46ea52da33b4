/**
 * A server that starts without a leader: what it shows to clients without the secret.
 */

import { cpSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { connect } from '../../../src/service/client/connect.ts';
import { storeName } from '../../../src/service/server/data-directory/snapshots.ts';
import { Stage } from '../../support/access/stage.ts';
import { freePort } from '../../support/process/free-port.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';
import { askWord, ZkClient } from '../../support/zookeeper/zk-client.ts';

/** What a server answers to a client without a login. */
async function shownBy(address: string): Promise<string> {
  await using client = await connect({ targets: [address], timeoutMillis: 30_000 });
  const hasStatus = (await client.status()).members.length > 0;
  const fetched = async (path: string, init?: RequestInit): Promise<boolean> =>
    (await fetch(`http://${address}${path}`, init)).ok;
  const stale = { method: 'POST', body: '{"key":"k","stale":true}' };
  const overview = async (): Promise<boolean> => {
    const [body, headers] = [
      '{"queries":[{"get_overview":{}}]}',
      { 'content-type': 'application/json' },
    ];
    const response = await fetch(`http://${address}/console/Subscribe`, {
      method: 'POST',
      body,
      headers,
    });
    let text = '';
    for await (const part of response.body ?? []) {
      text += Buffer.from(part);
      if (/get_overview|error/.test(text)) break;
    }
    return text.includes('get_overview');
  };
  const answers = {
    status: hasStatus,
    metrics: await fetched('/metrics'),
    console: await overview(),
    commands: await fetched('/commands/mntr'),
    words: !/is not executed/.test(await askWord(address, 'mntr')),
  };
  const data = {
    library: client.get('k', { consistency: 'stale', timeoutMillis: 5000 }).then(
      () => true,
      ({ message }) => !/cannot check permissions/.test(message) && assert.unreachable(message),
    ),
    json: fetched('/v1/get?text', stale),
  };
  const [library, json] = await Promise.all([data.library, data.json]);
  // By now it has been without a leader for long enough to offer read-only sessions.
  const zooKeeper = await ZkClient.connect(address, { isReadOnly: true });
  zooKeeper.close();
  const all = { ...answers, library, json, zooKeeper: zooKeeper.session !== null };
  return Object.entries(all)
    .flatMap(([name, isShown]) => (isShown ? [name] : []))
    .join(' ');
}

test('a server that restarts alone shows no data, and no metrics if its log says so', () =>
  withDirectory(async (directory) => {
    const address = async () => `127.0.0.1:${await freePort()}`;
    const peers = [await address(), await address(), await address()] as const;
    const start = (at: 0 | 1 | 2) => {
      const own = { id: `s${at}`, listen: peers[at], data: join(directory, `s${at}`) };
      return createTestServer({ ...own, peers, expect: 3, mdns: false, bcryptCost: 4 });
    };
    const together = async (run: (stage: Stage) => Promise<unknown>): Promise<void> => {
      const servers = await Promise.all([start(0), start(1), start(2)]);
      try {
        await using operator = await connect({ server: servers[0], timeoutMillis: 60_000 });
        await run(new Stage(peers[0], operator));
      } finally {
        await Promise.all(servers.map((server) => server.stop()));
      }
    };
    const alone = async (): Promise<string> => {
      await using server = await start(0);
      await using operator = await connect({ server });
      await operator.get('k', { consistency: 'stale' });
      return await shownBy(peers[0]);
    };
    await together((stage) => stage.addUser('root', 'root'));
    assert.is(await alone(), 'status metrics console commands words');
    const [store, olderStore] = [join(directory, 's0', storeName), join(directory, 'older')];
    cpSync(store, olderStore, { recursive: true });
    await together((stage) => stage.change({ kind: 'enable' }));
    assert.is(await alone(), 'status');
    // A clean stop writes a checkpoint and the notes. After a crash, the change may be only in the
    // log.
    rmSync(join(directory, 's0', 'member-notes.json'));
    rmSync(store, { recursive: true });
    renameSync(olderStore, store);
    assert.is(await alone(), 'status');
  }));

test.run();
