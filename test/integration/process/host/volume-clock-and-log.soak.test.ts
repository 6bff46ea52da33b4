/**
 * What a machine can do to a real server: a second container on its volume, a wall clock that
 * jumps, and a log whose reader has died.
 */

// Left to the soak, because storage/directory-lock, cluster/gossip/cluster-clock and
// server/process/log-output cover the rules.
// time limit: 300 s

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  faketime,
  findFaketime,
  linux,
  namespaces,
  root,
  testWith,
  tool,
} from '../../../requirements.ts';
import { eventually } from '../../../support/process/eventually.ts';
import { ServerProcess, Servers, within } from '../../../support/process/servers.ts';

const program = fileURLToPath(new URL('../../../../bin/quorate.js', import.meta.url));
const dayMillis = 86_400_000;

const isolation = ['--pid', '--net', '--mount-proc', '--fork', '--kill-child'];

testWith(
  root,
  namespaces(...isolation),
  tool('ip', 'lab'),
)(
  'of two containers on one volume the second is rejected, though each server is process 1',
  async () => {
    const servers = new Servers();
    try {
      const words = ['unshare', ...isolation, 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh'];
      const container = { ip: '127.0.0.1', words };
      const first = await servers.start(await servers.place('db', container));
      const second = new ServerProcess(first.name, first.port, first.data, container);
      servers.all.push(second);
      second.launch();
      assert.is(await second.exit(), 1);
      await eventually('it says why', () => second.plain.length > 0);
      assert.match(second.plain.join('\n'), /is in use by process 1\b/);
      assert.ok(first.isRunning);
    } finally {
      await servers.stopAll();
    }
  },
);

testWith(linux, faketime)(
  'a clock that jumps two days ahead deletes no record of a stream that keeps a day',
  async () => {
    const servers = new Servers();
    try {
      const file = `${servers.directory}/clock`;
      const setClock = (offset: string): void => {
        fs.writeFileSync(`${file}.new`, `${offset}\n`);
        fs.renameSync(`${file}.new`, file);
      };
      setClock('+0');
      const environment = {
        LD_PRELOAD: findFaketime() as string,
        FAKETIME_TIMESTAMP_FILE: file,
        FAKETIME_CACHE_DURATION: '1',
        FAKETIME_DONT_FAKE_MONOTONIC: '1',
      };
      const server = await servers.add('server1', { environment });
      const client = await servers.client();
      const stream = 'orders';
      await client.appendBatch(Array(100).fill('order'), { stream });
      await client.setRetention({ ageMillisMax: dayMillis }, { stream });
      const daysAhead = async (): Promise<number> => {
        const { seq } = await client.append('now');
        const { records } = await client.read({ from: seq });
        return Math.round(((records[0]?.timeMillis ?? Number.NaN) - Date.now()) / dayMillis);
      };
      setClock('+2d');
      await server.says(
        'the clock of this server jumped 2 days ahead: it was set, or the machine was suspended',
      );
      assert.is(await daysAhead(), 2);
      // Nothing must happen, so there is no event. Ages advance once a second.
      await pause(3000);
      assert.is(await daysAhead(), 2);
      setClock('+0');
      await server.says('the clock of this server jumped 2 days back: it was set');
      assert.is(Math.abs(await daysAhead()), 0);
      assert.is((await client.read({ stream, from: 1 })).records.length, 100);
    } finally {
      await servers.stopAll();
    }
  },
);

test('a server goes on when the reader of its log has died', async () => {
  const servers = new Servers();
  const { address, data } = await servers.place('server1');
  const words = ['start', '--leader', '--no-mdns', '--listen', address, '--data', data];
  const child = spawn(process.execPath, [program, ...words, '--log-level', 'debug'], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const exit = once(child, 'exit');
  try {
    const client = await servers.client({ only: servers.byName('server1') });
    await client.append('before');
    child.stderr.destroy();
    // Each join is logged.
    for (const name of ['server2', 'server3']) {
      await (await servers.add(name)).says('joined the cluster');
      await client.append(name);
    }
    assert.is((await client.append('after')).seq, 4);
    child.kill('SIGTERM');
    assert.equal(await within(20_000, 'the end', exit), [0, null]);
  } finally {
    child.kill('SIGKILL');
    await exit;
    await servers.stopAll();
  }
});

test.run();
