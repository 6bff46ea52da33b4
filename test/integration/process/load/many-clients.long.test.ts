/**
 * Many clients that come to real servers at the same moment: when a deployment starts, and after
 * the loss of all servers. Each is let in when it has its turn, and the leader notices nothing.
 */

// runs alone: it needs all of the machine

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Client } from '../../../../src/service/client/client.ts';
import { Servers, statusAt, within } from '../../../support/process/servers.ts';

const clientCount = 200;

test('200 clients at once all write, and again after all servers were killed', async () => {
  const servers = await Servers.cluster(3, ['--stabilisation', '300']);
  try {
    await servers.untilVoters(3);
    const before = await statusAt((await servers.leader()).address);
    const options = { timeoutMillis: 20_000 };
    const one = async (): Promise<Client> => {
      const client = await servers.client(options);
      await client.put('key', 'value');
      return client;
    };
    const all = Promise.all(Array.from({ length: clientCount }, one));
    const clients = await within(30_000, `${clientCount} writes`, all);
    const after = await statusAt((await servers.leader()).address);
    assert.equal([after.term, after.leader], [before.term, before.leader]);

    await Promise.all(servers.all.map((server) => server.kill()));
    const again = clients.map((client) => client.put('key', 'again', { timeoutMillis: 40_000 }));
    await Promise.all(servers.all.map((server) => server.start()));
    await within(45_000, `${clientCount} writes after the restart`, Promise.all(again));
  } finally {
    await servers.stopAll();
  }
});

test.run();
