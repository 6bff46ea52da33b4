/**
 * Real servers compare their states. One whose state was changed behind its back removes itself,
 * and gets that of the others.
 */

// time limit: 120 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { rowsIn } from '../../../../src/core/base/store-keys.ts';
import { openStore } from '../../../../src/core/storage/store/lmdb-store.ts';
import { storeName } from '../../../../src/service/server/data-directory/snapshots.ts';
import { allTables } from '../../../../src/service/state/rows/tables.ts';
import { soak } from '../../../soak.ts';
import { assertLines } from '../../../support/process/commands.ts';
import { type ServerProcess, Servers } from '../../../support/process/servers.ts';

const flags = ['--stabilisation', '300', '--state-check', '500', '--snapshot-entries', '100'];

const right = 'a value that nobody writes again';
const wrong = 'a valve that nobody writes again';

/** Changes a value in a store so that every checksum fits, as a bit does that turned in memory
 * before the checkpoint was written. */
async function alter(directory: string): Promise<void> {
  const store = await openStore(directory);
  const changes = [...rowsIn(store, allTables)]
    .map(([key, value]) => [key, Buffer.from(value)] as const)
    .filter(([, value]) => value.includes(right));
  for (const [, value] of changes) value.write(wrong, value.indexOf(right));
  const error = await new Promise((resolve) => store.write(changes, resolve));
  await new Promise<void>((resolve) => store.close(resolve));
  assert.is(error, null);
  assert.ok(changes.length > 0, 'no row has the value');
}

/** Three servers, and a stopped one of them whose store is wrong. */
async function harmed(servers: Servers): Promise<ServerProcess> {
  await servers.untilVoters(3);
  const client = await servers.client();
  await client.setPolicy('dead-after=1s');
  await client.put('key', right);
  await Promise.all(Array.from({ length: 200 }, (_, i) => client.append(`record ${i}`)));
  const leader = await servers.leader();
  const victim = servers.all.find((server) => server !== leader) as ServerProcess;
  await victim.stop();
  await alter(`${victim.data}/${storeName}`);
  return victim;
}

async function assertHealed(servers: Servers, victim: ServerProcess, from: number): Promise<void> {
  await victim.says('joined the cluster', { from });
  const written = (await (await servers.client()).status()).commitIndex;
  await servers.until('the state of the others', ({ self, machine }) => {
    return self.name === victim.name && (machine?.alikeAt ?? 0) > written;
  });
}

const takesItselfOut = 'the state of this member is wrong; it stops serving';

test('a member whose state was changed gets that of the others, without a restart', async () => {
  const servers = await Servers.cluster(3, flags);
  try {
    const victim = await harmed(servers);
    const from = victim.lines.length;
    await servers.start(victim);
    const { pid } = victim;
    const reported = await victim.says(takesItselfOut, { from });
    assert.match(
      String(reported['reason']),
      /state of this server differs from that of server\d, server\d at/,
    );
    await assertHealed(servers, victim, from);
    assert.ok(victim.isRunning);
    assert.is(victim.pid, pid);
  } finally {
    await servers.stopAll();
  }
});

soak(
  'its directory is marked: anyone who starts it again does not get the wrong state',
  async () => {
    const servers = await Servers.cluster(3, flags);
    try {
      const victim = await harmed(servers);
      const peers = servers.running.map(({ address }) => address);
      for (const isMarked of [false, true]) {
        const from = victim.lines.length;
        victim.launch({ peers, flags: [...flags, '--no-repair'] });
        assert.is(await victim.exit(), 1);
        const says = victim.lines.slice(from).map(({ msg }) => msg);
        assert.is(says.includes(takesItselfOut), !isMarked);
        assert.is(says.includes('listening'), !isMarked, 'it serves nobody any more');
      }
      assertLines(victim.plain.at(-1) ?? '', [
        /state of this server differs from that of .*; move the directory away/,
      ]);
      const from = victim.lines.length;
      await servers.start(victim);
      await assertHealed(servers, victim, from);
    } finally {
      await servers.stopAll();
    }
  },
);

test.run();
