/**
 * What the README promises, with its command: five machines with separate homes run `make
 * run-server`, find each other by PEERS or by mDNS, and are let in with one step each. They go on
 * writing while two servers are killed and a sixth joins. A seventh machine gets nothing.
 *
 *   ROUNDS=20 make test ONLY=lab/main-job
 */

// time limit: 900 s

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { promisify } from 'node:util';
import * as assert from 'uvu/assert';
import { testWith } from '../requirements.ts';
import { sample } from '../soak.ts';
import { useShortTimeouts } from '../support/server/election-timeouts.ts';
import { inLab, type Lab } from './lab.ts';
import { assertRecords } from './lab-records.ts';
import { labRequirements } from './lab-requirements.ts';
import {
  type LabServer,
  type LabStart,
  metricsPort,
  plainEnvironment,
  program,
} from './lab-server.ts';
import { giveNewSecret, letClientsIn, letIn, stepOf } from './letting-in.ts';

useShortTimeouts();

const test = testWith(...labRequirements);

const rounds = Number(process.env['ROUNDS'] ?? sample(1, 20));
const command = { byMake: true, mdns: true, cluster: 'orders' } as const;
const created = 'created a new, empty cluster';

/** The command that all servers have. With mDNS it needs no peers. */
function closedCommand(lab: Lab, usesPeers: boolean): LabStart {
  const peers = usesPeers ? lab.servers.slice(0, 3).map(({ address }) => address) : [];
  return { ...command, isClosed: true, peers, mdns: !usesPeers, millis: 90_000 };
}

/** Starts five servers at the same moment, lets them in, and waits until each says that it votes. */
async function formCluster(lab: Lab, usesPeers: boolean): Promise<void> {
  const five = lab.servers.slice(0, 5);
  const line = 'this server votes; the cluster now tolerates 2 failures';
  const since = (server: LabServer) => ({ from: server.lines.length, millis: 90_000 });
  const votes = five.map((server) => server.says(line, since(server)));
  const creator = Promise.any(
    five.map((server) => server.says(created, since(server)).then(() => server)),
  );
  await Promise.all(five.map((server) => server.start(closedCommand(lab, usesPeers))));
  if (usesPeers) await giveNewSecret(lab, five);
  else {
    const others = lab.without(await creator).slice(0, 4);
    await Promise.all(others.map((server) => letIn(lab, server)));
  }
  await Promise.all(votes);
  const creators = five.filter(({ reported }) => reported.some((line) => line.includes(created)));
  assert.is(creators.length, usesPeers ? 3 : 1);
}

/** Asserts that a host which was given nothing is served by no protocol, and cannot join. */
async function assertKeptOut(lab: Lab, stranger: LabServer, member: LabServer): Promise<void> {
  await stranger.start({ byMake: true, isClosed: true, peers: [member.address] });
  assert.match(await stepOf(stranger), 'quorate secret show');
  const own = [process.execPath, 'test/lab/stranger.ts'];
  const where = [...member.address.split(':'), String(metricsPort)];
  const [file, ...words] = lab.network.command(stranger.host, [...own, ...where]);
  const env = plainEnvironment(stranger.home);
  const { stdout } = await promisify(execFile)(file as string, words, { env });
  const served = Object.entries(JSON.parse(stdout)).filter(([, answer]) => answer === 'served');
  assert.equal(served, [['probe', 'served']], stdout);
  const { out } = await lab.quorate(['status', '--json'], stranger.host);
  assert.is(JSON.parse(out).clusterId, null);
  await stranger.kill();
}

/** The first lines of this project's source: short and long, empty, and not only ASCII. */
function sourceLines(count: number): readonly string[] {
  const files = ['src', 'test'].flatMap((top) => {
    const names = fs.readdirSync(top, { recursive: true, encoding: 'utf8' });
    return names.filter((name) => name.endsWith('.ts')).map((name) => `${top}/${name}`);
  });
  return files.flatMap((file) => fs.readFileSync(file, 'utf8').split('\n')).slice(0, count);
}

for (const way of ['PEERS', 'mDNS']) {
  test(
    `by ${way}, 100,000 lines come back, though two servers are killed and a sixth joins`,
    inLab(7, async (lab) => {
      await formCluster(lab, way === 'PEERS');
      await letClientsIn(lab, lab.server(1));
      const lines = sourceLines(100_000);
      assert.is(lines.length, 100_000);
      const targets = lab.running.map(({ address }) => address).join();
      const own = [process.execPath, program, 'append', '-c', '-', '-t', targets];
      const [file, ...words] = lab.network.command(lab.clientHost, own);
      const append = spawn(file as string, words, {
        stdio: ['pipe', 'ignore', 'inherit'],
        env: plainEnvironment(),
      });
      const ended = once(append, 'exit');
      // When the pipe has taken a part, the last thousands of its lines are still on their way.
      const write = (text: string) => new Promise((taken) => append.stdin.write(text, taken));
      const part = (at: number): string =>
        `${lines.slice(at * 25_000, (at + 1) * 25_000).join('\n')}\n`;
      for (const at of [0, 1]) {
        const leader = await lab.leader();
        await write(part(at));
        await leader.kill();
      }
      const sixth = lab.server(6);
      const member = lab.running[0] as LabServer;
      await sixth.start(closedCommand(lab, way === 'PEERS'));
      await letIn(lab, sixth);
      await sixth.says('joined the cluster', { millis: 60_000 });
      await write(part(2));
      await write(part(3));
      append.stdin.end();
      assert.equal(await ended, [0, null]);
      await sixth.says('caught up with the cluster', { millis: 60_000 });
      await assertKeptOut(lab, lab.server(7), member);
      await assertRecords(lab, lines);
    }),
  );
}

test(
  `five servers that start at the same moment form one cluster, ${rounds} times`,
  inLab(5, async (lab) => {
    for (let round = 0; round < rounds; round++) {
      await formCluster(lab, false);
      await Promise.all(lab.servers.map((server) => server.kill()));
      for (const server of lab.servers) {
        server.wipe();
        fs.rmSync(server.home, { recursive: true });
      }
    }
  }),
);

test(
  'a second cluster of one name is reported, and dead PEERS lead to the right one',
  inLab(4, async (lab) => {
    const [first, second, third, heir] = lab.servers as [
      LabServer,
      LabServer,
      LabServer,
      LabServer,
    ];
    await first.start(command);
    await first.says(created);
    await second.start(command);
    await second.says('this server does not vote yet; the cluster now tolerates 0 failures');
    await third.start({ mdns: true, flags: ['--leader', '--cluster', command.cluster] });
    for (const server of [first, second, third]) await server.says('another cluster has this name');
    for (const name of ['status', 'doctor']) {
      const { out } = await lab.quorate([name, '-t', first.address]);
      assert.match(out.replace(/\s+/g, ' '), `(make: SERVER_ID=NEW_NAME PEERS=${third.address})`);
    }
    await heir.start(command);
    await heir.says('not in a cluster yet; still looking');
    assert.match(heir.tail(), 'this server may belong to 2 clusters');
    await Promise.all([heir.kill(), second.kill()]);
    await heir.start({ ...command, peers: [second.address] });
    await heir.says('joined the cluster');
    const { members } = await lab.until('three members', (status) => status.members.length === 3);
    assert.equal(
      members.map(({ name }) => name),
      [first.name, second.name, heir.name],
    );
  }),
);

test.run();
