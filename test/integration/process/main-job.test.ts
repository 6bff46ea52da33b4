/**
 * The main job with real processes, in its shortest form. failover/growth-and-kills.long.test.ts
 * does this under more load and with more servers, and lab/main-job.long.test.ts on separate hosts.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { recordsAt, Servers } from '../../support/process/servers.ts';

test('writes go on when the leader is killed, and a server that joins gets them all', async () => {
  const servers = await Servers.cluster(3, ['--stabilisation', '300']);
  try {
    await servers.untilVoters(3);
    const client = await servers.client({ timeoutMillis: 30_000 });
    await client.append('before');
    const leader = await servers.leader();
    await Promise.all([client.append('during'), leader.kill()]);
    await client.append('after');

    await servers.add('server4');
    await servers.until('server4 is a member', ({ members }) => members.length === 4);
    await client.append('joined');
    assert.is(servers.running.length, 3);
    for (const { address, name } of servers.running) {
      assert.equal(await recordsAt(address), ['before', 'during', 'after', 'joined'], name);
    }
  } catch (error) {
    for (const server of servers.all) console.log(server.tail());
    throw error;
  } finally {
    await servers.stopAll();
  }
});

test.run();
