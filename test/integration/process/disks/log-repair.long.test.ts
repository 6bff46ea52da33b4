/**
 * Real servers whose logs rot: where the cluster lives the damaged one starts over and gets all
 * from the others; where there is no leader it waits, and nothing is touched.
 */

// time limit: 120 s

import * as fs from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { soak } from '../../../soak.ts';
import { changeAuth } from '../../../support/client/auth-changes.ts';
import {
  recordsAt,
  type ServerProcess,
  Servers,
  statusAt,
} from '../../../support/process/servers.ts';

const quick = ['--stabilisation', '300'];

/** Turns a bit in the header of a server's first segment. */
function spoil({ data }: ServerProcess): void {
  const path = `${data}/log/000000000001.wal`;
  const file = fs.openSync(path, 'r+');
  const byte = Buffer.alloc(1);
  fs.readSync(file, byte, 0, 1, 12);
  fs.writeSync(file, Buffer.of((byte[0] as number) ^ 4), 0, 1, 12);
  fs.closeSync(file);
}

test('a member with a damaged log starts over and takes the place of its old self', async () => {
  const servers = await Servers.cluster(3, quick);
  try {
    await servers.untilVoters(3);
    const client = await servers.client();
    await client.setPolicy('dead-after=1s');
    const records = Array.from({ length: 100 }, (_, i) => `record ${i}`);
    await client.appendBatch(records);
    const leader = await servers.leader();
    const victim = servers.all.find((server) => server !== leader) as ServerProcess;
    const old = (await client.status()).members.find(({ name }) => name === victim.name);
    await victim.kill();
    spoil(victim);
    await client.append('while it was away');
    // By what it remembers of the others.
    await victim.start({ flags: quick });
    await victim.says('the log is damaged; asking the other members for a leader');
    await victim.says('joined the cluster');
    const healed = await servers.until('the replacement', ({ members }) => {
      const namesakes = members.filter(({ name }) => name === victim.name);
      return namesakes.length === 1 && namesakes[0]?.memberId !== old?.memberId;
    });
    assert.is(healed.members.filter(({ role }) => role === 'voter').length, 3);
    assert.equal(await recordsAt(victim.address), [...records, 'while it was away']);
    const kept = fs.readdirSync(victim.data).filter((name) => name.startsWith('put-out-'));
    assert.is(kept.length, 1, 'the damaged log is kept for anyone who wants to look at it');
  } finally {
    await servers.stopAll();
  }
});

/** Keeps asking for the metrics without a login. @returns the status codes */
async function metricsUntil({ address }: ServerProcess, end: Promise<unknown>) {
  const codes = new Set<number>();
  for (;;) {
    const asked = fetch(`http://${address}/metrics`, { method: 'HEAD' }).catch(() => null);
    const response = await Promise.race([end.then(() => 'ended' as const), asked]);
    if (response === 'ended') return codes;
    if (response !== null) codes.add(response.status);
  }
}

test('the repair needs no login, in a cluster with users and without a secret', async () => {
  const servers = await Servers.cluster(3, quick);
  try {
    await servers.untilVoters(3);
    // Like the command line, this client stays with its server. After a move to the leader it would
    // repeat `enable`, which by then needs a login.
    const client = await servers.client({ only: servers.all[0] as ServerProcess });
    await changeAuth(client, { kind: 'addUser', user: 'root', hash: null });
    await changeAuth(client, { kind: 'grantRole', user: 'root', role: 'root' });
    await changeAuth(client, { kind: 'enable' });
    assert.match(await client.get('k').then(String, String), 'authentication is on');
    const [victim] = servers.all as [ServerProcess];
    await victim.kill();
    spoil(victim);
    const started = victim.start({ flags: quick });
    const joined = started.then(() => victim.says('joined the cluster'));
    assert.not((await metricsUntil(victim, joined)).has(200), 'its metrics were open meanwhile');
    await victim.says('the log is damaged; asking the other members for a leader');
  } finally {
    await servers.stopAll();
  }
});

soak('a leader that has yet to notice that it lost its majority is not believed', async () => {
  const patient = ['--election-timeout-min', '20000', '--election-timeout-max', '30000'];
  const servers = await Servers.cluster(3, [...quick, ...patient]);
  try {
    await servers.untilVoters(3);
    const leader = await servers.leader();
    const others = servers.all.filter((server) => server !== leader);
    const [victim] = others as [ServerProcess];
    await Promise.all(others.map((server) => server.kill()));
    spoil(victim);
    victim.launch({ flags: quick });
    await victim.says('no leader found yet; still asking');
    assert.is(
      (await statusAt(leader.address)).leader?.name,
      leader.name,
      'it still says that it leads',
    );
    assert.ok(fs.existsSync(`${victim.data}/log/000000000001.wal`));
    assert.not(fs.readdirSync(victim.data).some((name) => name.startsWith('put-out')));
  } finally {
    await servers.stopAll();
  }
});

test.run();
