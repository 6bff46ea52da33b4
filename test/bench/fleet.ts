/**
 * `make bench-fleet`: programs that join or embed a server, beside Debian's `serf`, `redis-server`
 * and `nats-server`. All have their defaults, and run on loopback; only Quorate encrypts. Each
 * figure is the median of ROUNDS (3), in which the systems take turns.
 *
 * For embedded servers, ONLY chooses among deaths, broadcasts, shards and machine, and MEMBERS
 * among 5 and 12. ONLY also takes messages, start, embedded and scale (fleet-programs.ts).
 * BASELINE names another built checkout for `embedded`.
 */

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { play, type Scene } from '../demo/scene.ts';
import { areBalanced, FleetMember, handovers, now } from '../support/fleet/fleet-member.ts';
import { eventually } from '../support/process/eventually.ts';
import { freePort } from '../support/process/free-port.ts';
import { programParts } from './fleet-programs.ts';
import { broadcast, comparer, median, startBroker, Talker } from './fleet-rounds.ts';
import { describeMachine, machineLines } from './machine.ts';
import { SerfCluster } from './peers/serf-cluster.ts';
import { Settings } from './settings.ts';

const settings = new Settings(process.env);
const memberParts = ['deaths', 'broadcasts', 'shards', 'machine'];
const parts = settings.some('ONLY', [...memberParts, ...Object.keys(programParts)]);
const sizes = settings.some('MEMBERS', ['5', '12']).map(Number);
const rounds = settings.whole('ROUNDS', 3);
settings.endIfFaulty('bench-fleet');
const compare = comparer(rounds);

type Members = readonly [FleetMember, ...FleetMember[]];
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

async function compareBroadcasts(members: Members, serf: SerfCluster, scene: Scene): Promise<void> {
  const redis = await startBroker('redis', scene);
  const programs = members.map(() => new Talker());
  const clients = await Promise.all(programs.map((one) => one.open(redis.way)));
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
  for (const program of programs) program.end();
  redis.stop();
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
  const versions = ['serf', 'redis-server', 'nats-server'].map((one) =>
    execFileSync(one, ['--version']),
  );
  const firstLines = versions.map((text) => String(text).split(/\n| sha/)[0]);
  console.log([...machineLines(describeMachine()), ...firstLines].join('\n'));
  for (const [name, part] of Object.entries(programParts)) {
    if (parts.includes(name)) await part(scene, rounds);
  }
  for (const count of parts.some((one) => memberParts.includes(one)) ? sizes : []) {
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
