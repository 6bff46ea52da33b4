/**
 * Disks that fail once under real servers: a server that cannot write ends, and is not believed
 * again.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { append, BadDisks } from '../../../support/process/bad-disks.ts';
import { recordsAt, type ServerProcess } from '../../../support/process/servers.ts';

test('a write that fails once ends that server, and nothing is lost', async () => {
  const disks = await BadDisks.start();
  const { servers } = disks;
  try {
    const client = await servers.client();
    const expected: string[] = [];
    await append(client, expected, 50);
    const leader = await servers.leader();
    const follower = servers.all.find((server) => server !== leader) as ServerProcess;
    for (const victim of [follower, leader]) {
      disks.report(victim, 'fail');
      const going = append(client, expected, 50);
      assert.is(await victim.exit(), 1, victim.tail());
      assert.match(victim.tail(), /EIO/);
      await going;
      await disks.restart(victim);
      await append(client, expected, 10);
      await servers.until('all have all', ({ members, lastIndex }) =>
        members.every(({ matchIndex }) => matchIndex === lastIndex),
      );
    }
    for (const { address } of servers.all) assert.equal(await recordsAt(address), expected);
  } finally {
    await servers.stopAll();
  }
});

test.run();
