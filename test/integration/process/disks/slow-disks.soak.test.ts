/**
 * Slow disks under real servers: a fast majority hides them, and nobody loses the lead to one.
 */

// runs alone: it compares the time of a write with that of the disks

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { append, BadDisks } from '../../../support/process/bad-disks.ts';
import { recordsAt, type ServerProcess, statusAt } from '../../../support/process/servers.ts';
import { useShortTimeouts } from '../../../support/server/election-timeouts.ts';

useShortTimeouts();

test('slow disks cost time and no leader', async () => {
  const disks = await BadDisks.start();
  const { servers } = disks;
  try {
    const client = await servers.client();
    const expected: string[] = [];
    await append(client, expected, 50);
    const leader = await servers.leader();
    const { term } = await statusAt(leader.address);
    const others = servers.all.filter((server) => server !== leader);
    // The leader's own disk is one of three: two fast ones are a majority.
    disks.report(leader, 'slow 100');
    assert.ok((await append(client, expected, 30)) < 100, 'with a slow leader');
    disks.report(others[0] as ServerProcess, 'slow 100');
    assert.ok((await append(client, expected, 30)) >= 100, 'a majority needs a slow disk');
    disks.report(others[1] as ServerProcess, 'slow 100');
    await append(client, expected, 30);
    for (const server of servers.all) disks.report(server, null);
    await append(client, expected, 30);
    assert.is((await statusAt(leader.address)).term, term, 'someone else was elected');
    for (const { address } of servers.all) assert.equal(await recordsAt(address), expected);
  } finally {
    await servers.stopAll();
  }
});

test.run();
