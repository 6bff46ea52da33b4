/**
 * Disks that fail once, and slow ones, under real servers (checks 17 and 29 of the design): who
 * cannot write ends at once and is not believed again, and nobody loses the lead to a slow disk.
 */

// time limit: 120 s

import * as fs from 'node:fs';
import * as path from 'node:path';
import { fileURLToPath } from 'node:url';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Client } from '../../../../src/client/client.ts';
import { soak } from '../../../soak.ts';
import {
  recordsAt,
  type ServerProcess,
  Servers,
  statusAt,
} from '../../../support/process/servers.ts';

const badDisk = fileURLToPath(new URL('./bad-disk.mjs', import.meta.url));

/** Three voters whose disks do as they are told. */
class BadDisks {
  readonly servers = new Servers(['--stabilisation', '300']);

  static async start(): Promise<BadDisks> {
    const disks = new BadDisks();
    for (const name of ['server1', 'server2', 'server3']) {
      await disks.restart(await disks.servers.place(name));
    }
    await disks.servers.untilVoters(3);
    return disks;
  }

  restart(server: ServerProcess): Promise<ServerProcess> {
    const environment = { BAD_DISK: this.#order(server), NODE_OPTIONS: `--import=${badDisk}` };
    const peers = this.servers.running.map(({ address }) => address);
    return this.servers.start(server, { peers, environment });
  }

  /** What the disk does from now on; null: all is well. */
  report(server: ServerProcess, what: string | null): void {
    const order = this.#order(server);
    if (what === null) return fs.rmSync(order);
    fs.writeFileSync(`${order}.new`, what);
    fs.renameSync(`${order}.new`, order);
  }

  #order(server: ServerProcess): string {
    return path.join(this.servers.directory, `${server.name}.disk`);
  }
}

/** Appends as many, one after the other. @returns how long one took at the median, milliseconds. */
async function append(client: Client, expected: string[], count: number): Promise<number> {
  const took: number[] = [];
  for (let i = 0; i < count; i++) {
    const begun = performance.now();
    expected.push(`record ${expected.length + 1}`);
    await client.append(expected.at(-1) as string);
    took.push(performance.now() - begun);
  }
  return took.sort((a, b) => a - b)[count >> 1] as number;
}

test('a write that fails once ends that server at once, and nothing is lost', async () => {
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
      const begun = performance.now();
      const going = append(client, expected, 50);
      assert.is(await victim.exit(), 1, victim.tail());
      assert.ok(performance.now() - begun < 1000, `${performance.now() - begun} ms`);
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

soak('slow disks cost time and no leader', async () => {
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
