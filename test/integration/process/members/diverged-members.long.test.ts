/**
 * Members that must not go on: one whose committed entries the cluster has lost, and those whose
 * cluster was replaced. They keep their data, accept no write, and say why, also after a restart.
 */

// time limit: 480 s

import * as fs from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { connect } from '../../../../src/service/client/connect.ts';
import { quorate } from '../../../support/process/commands.ts';
import { eventually } from '../../../support/process/eventually.ts';
import { freePort } from '../../../support/process/free-port.ts';
import {
  recordsAt,
  ServerProcess,
  type Servers,
  statusAt,
  withServers,
} from '../../../support/process/servers.ts';
import { useShortTimeouts } from '../../../support/server/election-timeouts.ts';

// Most cases restart a whole cluster, and wait for its election.
useShortTimeouts();

const quick = ['--stabilisation', '300'];

/** Settings with which a few writes make the leader compact its log. */
const compacting = ['--snapshot-entries', '20', '--catch-up-bytes', '0'];

type Three = [ServerProcess, ServerProcess, ServerProcess];

function withThree(flags: readonly string[], use: (servers: Servers) => Promise<void>) {
  return withServers([...quick, ...flags], async (servers) => {
    for (const name of ['server1', 'server2', 'server3']) await servers.add(name);
    await servers.untilVoters(3);
    await use(servers);
  });
}

function copyData({ data }: ServerProcess, to: string): void {
  fs.cpSync(data, to, { recursive: true, filter: (from) => !from.endsWith('/lock') });
}

async function assertHalted({ address, name }: ServerProcess, reason: RegExp): Promise<void> {
  await eventually(`${name} halts`, async () =>
    reason.test(`${(await statusAt(address)).self.alarm}`),
  );
  const { out } = await quorate(['status', '-t', address]);
  assert.match(out, /health +unavailable.*ALARM/s);
}

/** Has `keeper` and `forgetter` acknowledge a record, and sets `forgetter` back to before that. The
 * two others then run without the record. */
async function loseRecord(servers: Servers, [keeper, away, forgetter]: Three): Promise<void> {
  const copy = `${servers.directory}/copy`;
  await forgetter.kill();
  copyData(forgetter, copy);
  await servers.start(forgetter);
  await servers.untilVoters(3);
  await away.kill();
  const { index } = await (await servers.client()).append('precious', { timeoutMillis: 30_000 });
  await eventually('the commit is noted', () => {
    const [notes = ''] = fs.readFileSync(`${keeper.data}/member-notes.json`, 'utf8').split('\n');
    return JSON.parse(notes).notes.committed.index >= index;
  });
  await Promise.all([keeper.kill(), forgetter.kill()]);
  fs.rmSync(forgetter.data, { recursive: true });
  fs.renameSync(copy, forgetter.data);
  await Promise.all([servers.start(away), servers.start(forgetter)]);
  await servers.leader();
}

// If the server that is away has led, the others elect one leader before the loss and one after,
// both in the same term.
const losses = [
  { what: 'it has led', leader: 0, flags: [] },
  { what: 'one term has had two leaders', leader: 1, flags: [] },
  { what: 'the leader has compacted its log', leader: 0, flags: compacting },
];
for (const { what, leader, flags } of losses) {
  test(`a server keeps committed entries that its cluster has lost: ${what}`, () =>
    withThree(flags, async (servers) => {
      const three = servers.all as Three;
      const [keeper] = three;
      const first = three[leader] as ServerProcess;
      if ((await servers.leader()) !== first)
        await (await servers.client()).transferLeader(first.name);
      await loseRecord(servers, three);
      const client = await servers.client();
      const count = flags === compacting ? 300 : 3;
      for (let at = 0; at < count; at++) await client.put('later', new Uint8Array(100_000));
      await servers.start(keeper);
      await assertHalted(keeper, /has lost committed entries/);
      await keeper.kill();
      // Without a vote the server is evicted, and would set its log aside.
      await client.removeMember(keeper.name, { force: true });
      await servers.start(keeper);
      await assertHalted(keeper, /has lost committed entries/);
      await client.put('still', 'working');
      assert.is(await keeper.stop(), 0);
      const [backup, data] = [`${servers.directory}/backup`, `${servers.directory}/rescued`];
      assert.is((await quorate(['snapshot', 'save', backup, '--data', keeper.data])).code, 0);
      fs.rmSync(keeper.data, { recursive: true });
      await Promise.all(servers.running.map((server) => server.kill()));
      assert.is((await quorate(['snapshot', 'restore', backup, '--data', data])).code, 0);
      fs.renameSync(data, keeper.data);
      await keeper.start({ flags: ['--leader'] });
      await servers.leader();
      assert.equal(await recordsAt(keeper.address), ['precious']);
    }));
}

async function writeTo({ address }: ServerProcess): Promise<string> {
  await using client = await connect({ targets: [address], timeoutMillis: 3000 });
  return await client.put('owner', address).then(() => 'written', String);
}

const replacements = {
  'force-new-cluster': ({ data }: ServerProcess) =>
    quorate(['members', 'force-new-cluster', '--data', data, '--yes']),
  'a restore': async ({ data }: ServerProcess) => {
    await quorate(['snapshot', 'save', `${data}.backup`, '--data', data]);
    fs.rmSync(data, { recursive: true });
    return quorate(['snapshot', 'restore', `${data}.backup`, '--data', data, '--replace']);
  },
};
for (const [how, replace] of Object.entries(replacements)) {
  test(`old members halt when they find the cluster that replaced theirs by ${how}`, () =>
    withThree([], async (servers) => {
      const [first, second, heir] = servers.all as Three;
      await (await servers.client()).append('kept');
      await Promise.all(servers.all.map((server) => server.kill()));
      const { code, err } = await replace(heir);
      assert.is(code, 0, err);
      await heir.start({ flags: ['--leader'] });
      await servers.start(first);
      await assertHalted(first, /was replaced by cluster [0-9a-f]{12} \(server3 at /);
      assert.is(await writeTo(heir), 'written');
      // The second member never meets the new cluster, and the first one remembers it.
      await Promise.all([heir.kill(), first.kill()]);
      await Promise.all([servers.start(first), servers.start(second)]);
      for (const old of [first, second]) await assertHalted(old, /was replaced/);
      assert.match(await writeTo(second), /was replaced/);
    }));
}

test('a rebuild from a copy, at another address, stops nobody', () =>
  withThree([], async (servers) => {
    const [first, , copied] = servers.all as Three;
    await (await servers.client()).append('kept');
    const originals = [...servers.all];
    await Promise.all(originals.map((server) => server.kill()));
    const data = `${servers.directory}/drill`;
    const drill = new ServerProcess(copied.name, await freePort(), data);
    servers.all.push(drill);
    copyData(copied, data);
    const { code, err } = await quorate(['members', 'force-new-cluster', '--data', data, '--yes']);
    assert.is(code, 0, err);
    await drill.start();
    for (const server of originals.slice(0, 2)) await server.start({ peers: [drill.address] });
    for (const server of originals.slice(0, 2)) await server.says('another cluster has this name');
    await eventually('their election', async () => (await statusAt(first.address)).leader !== null);
    assert.is(await writeTo(first), 'written');
    assert.is((await statusAt(first.address)).self.alarm, null);
  }));

test.run();
