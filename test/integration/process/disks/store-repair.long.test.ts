/**
 * A member whose store is damaged gives no wrong answer, and repairs itself: in the same process if
 * a read reports the damage, and after a few restarts if LMDB crashes on it.
 */

// time limit: 240 s

import * as fs from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { currentFile } from '../../../../src/core/storage/store/store-files.ts';
import type { Client } from '../../../../src/service/client/client.ts';
import { storeName } from '../../../../src/service/server/data-directory/snapshots.ts';
import { table } from '../../../../src/service/state/rows/tables.ts';
import { sample } from '../../../soak.ts';
import { type ServerProcess, Servers } from '../../../support/process/servers.ts';

const flags = ['--stabilisation', '300', '--snapshot-entries', '10', '--catch-up-bytes', '0'];
/** Otherwise a start builds a new store from the server's own log. */
const isLogCompacted = sample(false, true);
const key = 'key 150';
const value = 'a value that nobody writes again';

/** Stops a server, and changes each copy of the key's row. @param damage gets the row's offset */
async function damageRow(server: ServerProcess, damage: (file: Buffer, offset: number) => void) {
  assert.is(await server.stop(), 0);
  const path = currentFile(`${server.data}/${storeName}`) as string;
  const file = fs.readFileSync(path);
  const row = table.keys + key;
  let count = 0;
  for (let at = file.indexOf(row); at !== -1; at = file.indexOf(row, at + 1)) {
    if (!file.subarray(at, at + 100).includes(value)) continue;
    damage(file, at);
    count += 1;
  }
  assert.ok(count > 0, 'the store has the row');
  fs.writeFileSync(path, file);
}

async function read(client: Client): Promise<string> {
  const found = await client.get(key, { consistency: 'stale' });
  return Buffer.from(found?.value ?? 'no such key').toString();
}

/** Starts the server, and reads the key there until `reaction` ends. Another server may answer. */
async function readDamaged<T>(
  servers: Servers,
  victim: ServerProcess,
  reaction: (from: number) => Promise<T>,
): Promise<T> {
  const from = victim.lines.length;
  await servers.start(victim);
  await victim.says('ready to serve client requests', { from });
  const client = await servers.client({ only: victim });
  const answer = read(client).catch(() => null);
  const result = await reaction(from);
  await client.close();
  assert.is((await answer) ?? value, value);
  return result;
}

async function assertRepaired(servers: Servers, victim: ServerProcess): Promise<void> {
  const { commitIndex } = await (await servers.client()).status();
  await servers.until(`${victim.name} is a voter again`, ({ self, members, appliedIndex }) => {
    const isWhole = members.length === 3 && members.every(({ role }) => role === 'voter');
    const isMember = members.some(({ memberId }) => memberId === self.memberId);
    return self.name === victim.name && isWhole && isMember && appliedIndex >= commitIndex;
  });
  assert.is(await read(await servers.client({ only: victim })), value);
}

/** Fills more than a segment of the log, so that no server can build a store from its own. */
async function outgrowLog(client: Client): Promise<void> {
  for (let i = 0; i < 144; i++) {
    const { revision } = await client.put('large', Buffer.alloc(1_000_000, i));
    await client.compact(revision);
  }
}

test('a member with a damaged store repairs itself, also if the engine crashes', async () => {
  const servers = await Servers.cluster(3, flags);
  try {
    await servers.untilVoters(3);
    const client = await servers.client();
    await client.setPolicy('dead-after=1s');
    await Promise.all(Array.from({ length: 300 }, (_, i) => client.put(`key ${i}`, value)));
    if (isLogCompacted) await outgrowLog(client);
    const leader = await servers.leader();
    const victim = servers.all.find((server) => server !== leader) as ServerProcess;
    await assertRepaired(servers, victim);

    await damageRow(victim, (file, row) => file.write('A', file.indexOf(value, row)));
    await readDamaged(servers, victim, async (from) => {
      await victim.says('the state of this member is wrong; it stops serving', { from });
      await victim.says('joined the cluster', { from });
    });
    await assertRepaired(servers, victim);

    // The length of the value, in the header of LMDB's node, now leads beyond the end of the file.
    await damageRow(victim, (file, row) => file.writeUInt32LE(10_000_000, row - 9));
    for (let crashes = 0; crashes < 3; crashes++) {
      const signal = await readDamaged(servers, victim, () => victim.exit());
      assert.match(String(signal), /^SIG(BUS|SEGV)$/);
    }
    const from = victim.lines.length;
    await servers.start(victim);
    await victim.says('verifying the store, because this server keeps crashing', { from });
    if (isLogCompacted) await victim.says('joined the cluster', { from });
    await assertRepaired(servers, victim);
  } finally {
    await servers.stopAll();
  }
});

test.run();
