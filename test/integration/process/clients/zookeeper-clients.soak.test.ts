/**
 * Clients of ZooKeeper at a real server, over TCP: long pipelines, and sessions of a cluster that
 * a restore has replaced.
 */

// Left to the soak, because unit/addons/zookeeper/front/front.test.ts and
// integration/server/restored-start.long.test.ts cover these rules.
// time limit: 240 s

import { rmSync } from 'node:fs';
import { createConnection } from 'node:net';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { connect } from '../../../../src/service/client/connect.ts';
import { quorate } from '../../../support/process/commands.ts';
import { Servers, statusAt, within } from '../../../support/process/servers.ts';
import { ZkClient } from '../../../support/zookeeper/zk-client.ts';
import type { Request } from '../../../support/zookeeper/zk-codec.ts';

test('a client reads 80 MB between two writes, without waiting, and gets every reply', async () => {
  const servers = await Servers.cluster(1);
  try {
    const socket = createConnection((await servers.leader()).port, '127.0.0.1');
    const client = await ZkClient.connect(socket, { timeoutMillis: 40_000 });
    const data = 'x'.repeat(1_000_000);
    assert.is((await client.call({ op: 'create', path: '/large', data })).error, 0);
    const reads = Array<Request>(80).fill({ op: 'getData', path: '/large' });
    const write: Request = { op: 'setData', path: '/', data: 'changed' };
    for (const requests of [reads, [write, ...reads, write]]) {
      // All arrive together.
      socket.cork();
      const calls = Promise.all(requests.map((request) => client.call(request)));
      socket.uncork();
      const answers = await within(90_000, 'the replies', calls);
      assert.equal(
        answers.map(({ error }) => error),
        requests.map(() => 0),
      );
      assert.is(answers.filter((answer) => answer.data === data).length, 80);
    }
  } finally {
    await servers.stopAll();
  }
});

test('after a wrong and then the right restore, sessions expire and revisions rise', async () => {
  const servers = await Servers.cluster(1);
  const server = servers.byName('server1');
  const snapshot = async (command: string, file: string, ...flags: string[]): Promise<void> => {
    const words = ['snapshot', command, join(servers.directory, file), ...flags];
    const { code, err } = await quorate(words);
    assert.is(code, 0, err);
  };
  const restore = async (file: string, ...flags: string[]): Promise<void> => {
    await server.stop();
    rmSync(server.data, { recursive: true });
    await snapshot('restore', file, '--data', server.data, '--replace', ...flags);
    await servers.start(server);
    await servers.leader();
  };
  const put = async (): Promise<number> => {
    await using client = await connect({ targets: [server.address], timeoutMillis: 15_000 });
    return (await client.put('key', 'value')).revision;
  };
  try {
    await takeLock(server.address);
    await snapshot('save', 'wrong', '-t', server.address);
    await put();
    await snapshot('save', 'right', '-t', server.address);
    await restore('wrong');
    const remembered = await takeLock(server.address);
    const lastRevision = Math.max(...(await Promise.all([put(), put(), put(), put(), put()])));
    await restore('right', '--replace-also', `${(await statusAt(server.address)).clusterId}`);
    const returned = await ZkClient.connect(server.address, remembered);
    returned.close();
    // Without an answer the client would try for ever. The id 0 says that its session has expired.
    assert.is(returned.session?.id, 0n);
    assert.ok((await put()) > lastRevision);
  } finally {
    await servers.stopAll();
  }
});

/** Writes for a while, and creates an ephemeral node. @returns what the client remembers */
async function takeLock(address: string) {
  const client = await ZkClient.connect(address, { timeoutMillis: 40_000 });
  for (let n = 0; n < 50; n++) await client.call({ op: 'setData', path: '/', data: `${n}` });
  const { error, zxid } = await client.call({ op: 'create', path: '/lock', flags: 1 });
  client.close();
  assert.is(error, 0);
  return { session: client.session, lastZxid: zxid };
}

test.run();
