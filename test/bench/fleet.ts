/**
 * `make bench-fleet`: programs with embedded servers, beside Debian's `serf` and `redis-server`.
 * All have their defaults, and run on loopback; only Quorate encrypts. Each figure is the median of
 * ROUNDS (3), in which the systems take turns.
 *
 * ONLY chooses among deaths, broadcasts, shards and machine, and MEMBERS among 5 and 12.
 */

import { execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { play, type Scene } from '../demo/scene.ts';
import {
  areBalanced,
  FleetMember,
  handovers,
  type MemberCalls,
  now,
} from '../support/fleet/fleet-member.ts';
import { CalledProcess } from '../support/process/called-process.ts';
import { eventually } from '../support/process/eventually.ts';
import { freePort } from '../support/process/free-port.ts';
import { describeMachine, machineLines } from './machine.ts';
import { SerfCluster } from './peers/serf-cluster.ts';
import { Settings } from './settings.ts';

const settings = new Settings(process.env);
const parts = settings.some('ONLY', ['deaths', 'broadcasts', 'shards', 'machine']);
const sizes = settings.some('MEMBERS', ['5', '12']).map(Number);
const rounds = settings.whole('ROUNDS', 3);
settings.endIfFaulty('bench-fleet');

type Caller = Pick<CalledProcess<MemberCalls>, 'call'>;
type Members = readonly [FleetMember, ...FleetMember[]];
type Measures = Readonly<Record<string, () => Promise<number | null>>>;

const median = (all: readonly number[]): number =>
  [...all].sort((a, b) => a - b)[all.length >> 1] as number;

/** Runs the measures in turn, and prints their medians with all results. */
async function compare(title: string, measures: Measures): Promise<void> {
  const results = Object.keys(measures).map((): (number | null)[] => []);
  for (let round = 0; round < rounds; round++) {
    for (const [at, measure] of Object.values(measures).entries())
      results[at]?.push(await measure());
  }
  console.log(title);
  for (const [at, name] of Object.keys(measures).entries()) {
    const all = results[at] as number[];
    const shown = (value: number): string => value.toFixed(value < 100 ? 2 : 0);
    const figures = () => `${shown(median(all)).padStart(8)}  (${all.map(shown).join(', ')})`;
    console.log(`  ${name.padEnd(40)}${results[at]?.includes(null) ? ' refused' : figures()}`);
  }
}

async function startFleet(count: number, directory: string, started: FleetMember[]) {
  const ports = await Promise.all(Array.from({ length: count }, freePort));
  const peers = ports.slice(0, 3).map((port) => `127.0.0.1:${port}`);
  const shared = { secret: randomBytes(32).toString('hex'), mdns: false, peers };
  for (const [at, port] of ports.entries()) {
    const own = { id: `m${at + 1}`, data: join(directory, `m${at}`), listen: `127.0.0.1:${port}` };
    started.push(new FleetMember({ ...shared, ...own, ...(at < 3 && { expect: 3 }) }));
  }
  await Promise.all(started.slice(0, 3).map((one) => one.start()));
  for (const member of started.slice(3)) await member.start();
  await untilWhole(started);
}

/** Waits until all know that all run, and the votes have had time to settle. */
async function untilWhole(members: readonly FleetMember[]): Promise<void> {
  for (const member of members) {
    await eventually('all members are known', async () => {
      const last = Object.values(await member.call('members', null));
      return last.filter((type) => type !== 'fail' && type !== 'leave').length === members.length;
    });
  }
  await pause(5000);
}

async function death(members: Members): Promise<number> {
  const victim = members.at(-1) as FleetMember;
  const killedAt = now();
  await victim.kill();
  const timeAt = (one: FleetMember) =>
    one.entries().find((e) => e.at > killedAt && e.type === 'fail' && e.member === victim.name)?.at;
  const times = () => members.slice(0, -1).map(timeAt);
  await eventually('all have the event', () => !times().includes(undefined));
  const last = Math.max(...(times() as number[]));
  await victim.start();
  await untilWhole(members);
  return last - killedAt;
}

/** The median time from sending a message until the last member has it. */
async function broadcast(all: readonly Caller[], bytes: number, count = 200): Promise<number> {
  const everyMillis = bytes > 10_000 ? 25 : 5;
  const sent = await (all[0] as Caller).call('send', { count, bytes, everyMillis });
  await pause(500);
  const arrivals = await Promise.all(all.map((one) => one.call('arrivals', null)));
  const times = sent.map(
    (at, id) => Math.max(...arrivals.map((one) => one[id] ?? Number.NaN)) - at,
  );
  if (times.some(Number.isNaN)) throw new Error('a message was lost');
  return median(times);
}

async function compareBroadcasts(members: Members, serf: SerfCluster, scene: Scene): Promise<void> {
  const port = String(await freePort());
  const words = ['--port', port, '--bind', '127.0.0.1', '--save', ''];
  const redis = spawn('redis-server', words, { stdio: 'ignore' });
  scene.atEnd(async () => void redis.kill());
  await pause(500);
  const program = fileURLToPath(new URL('peers/redis-member.mjs', import.meta.url));
  const clients = members.map(
    () => new CalledProcess<MemberCalls>([process.execPath, program, port]),
  );
  await Promise.all(clients.map((one) => one.call('arrivals', null)));
  for (const all of [members, clients]) await broadcast(all, 100, 2000);
  for (const bytes of [100, 100_000]) {
    await compare(`a broadcast of ${bytes} bytes, until all have it, ms`, {
      Quorate: () => broadcast(members, bytes),
      Redis: () => broadcast(clients, bytes),
      Serf: async () => {
        const times: (number | null)[] = [];
        while (times.length < 5) times.push(await serf.broadcast(bytes));
        return times.includes(null) ? null : median(times as number[]);
      },
    });
  }
  for (const client of clients) client.end();
  redis.kill();
}

/** Lets one member go and come back, while all share a new set of shards.
 * @returns the longest time of a shard without an owner, and the time of each change */
async function change(members: Members, count: number, how: 'stop' | 'kill') {
  const set = { name: randomBytes(4).toString('hex'), count };
  const balanced = (among: readonly FleetMember[]) =>
    eventually('each shard has an owner', async () => {
      await pause(1000);
      return areBalanced(among, set.name, count);
    });
  const since = (at: number) => handovers(members, set.name).filter(([, next]) => next.from > at);
  const lasted = (at: number) => Math.max(...since(at).map(([, next]) => next.from)) - at;
  for (const member of members) await member.call('shards', set);
  await balanced(members);
  const victim = members.at(-1) as FleetMember;
  const goneAt = now();
  await victim[how]();
  await balanced(members.slice(0, -1));
  const gap = Math.max(...since(goneAt).map(([before, next]) => next.from - before.to));
  const leaving = lasted(goneAt);
  await victim.start();
  await untilWhole(members);
  const backAt = now();
  await victim.call('shards', set);
  await balanced(members);
  const joining = lasted(backAt);
  await Promise.all(members.map((one) => one.call('closeShards', null)));
  return { gap, both: leaving + joining };
}

async function compareShards(members: Members): Promise<void> {
  await change(members, 400, 'stop');
  await compare('the longest time of one of 64 shards without an owner, ms', {
    'an orderly stop': async () => (await change(members, 64, 'stop')).gap,
    'kill -9, with the default time to live': async () => (await change(members, 64, 'kill')).gap,
  });
  await compare('a member leaves and joins, until all shards have moved, ms', {
    '400 shards': async () => (await change(members, 400, 'stop')).both,
    '4,096 shards': async () => (await change(members, 4096, 'stop')).both,
  });
}

async function compareMachines(members: Members): Promise<void> {
  const rate = (kind: 'submit' | 'append') =>
    members[0].call('rate', { kind, outstanding: 256, millis: 4000 });
  const submits = async (participants: readonly FleetMember[]) => {
    const machine = { name: randomBytes(4).toString('hex'), keepsIds: false };
    await Promise.all(participants.map((one) => one.call('machine', machine)));
    const result = await rate('submit');
    await Promise.all(participants.map((one) => one.call('closeMachine', null)));
    return result;
  };
  await rate('append');
  await submits(members);
  await compare('256 outstanding writes of 100 bytes from one member, per second', {
    append: () => rate('append'),
    'submit, one participant': () => submits(members.slice(0, 1)),
    'submit, all members take part': () => submits(members),
  });
}

await play(3_600_000, async (scene) => {
  const versions = [execFileSync('serf', ['version']), execFileSync('redis-server', ['--version'])];
  const firstLines = versions.map((text) => String(text).split(/\n| sha/)[0]);
  console.log([...machineLines(describeMachine()), ...firstLines].join('\n'));
  for (const count of sizes) {
    console.log(`\n${count} members`);
    const directory = mkdtempSync(join(tmpdir(), 'quorate-fleet-'));
    const [members, serf] = [[] as unknown as [FleetMember], new SerfCluster()];
    const stop = async (): Promise<void> => {
      await Promise.all([serf.stop(), ...members.map((one) => one.kill())]);
      rmSync(directory, { recursive: true, force: true });
    };
    scene.atEnd(stop);
    await serf.start(count);
    await startFleet(count, directory, members);
    if (parts.includes('broadcasts')) await compareBroadcasts(members, serf, scene);
    if (parts.includes('deaths')) {
      const measures = { Quorate: () => death(members), Serf: () => serf.death() };
      await compare('from kill -9 until all others have the event, ms', measures);
    }
    await serf.stop();
    if (parts.includes('shards')) await compareShards(members);
    if (parts.includes('machine')) await compareMachines(members);
    await stop();
  }
});
