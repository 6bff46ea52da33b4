/**
 * The parts of `make bench-fleet` that measure the messages of programs: beside Redis and NATS,
 * beside another build, and at ten times the size. Quorate has three servers, and each broker one.
 * The contenders take turns in short slices, so that a busy machine slows all of them alike.
 */

import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Scene } from '../demo/scene.ts';
import { now } from '../support/fleet/fleet-member.ts';
import { eventually } from '../support/process/eventually.ts';
import { freePort } from '../support/process/free-port.ts';
import {
  broadcast,
  comparer,
  type Measures,
  median,
  startBroker,
  Talker,
  type TalkerClient,
  type Way,
} from './fleet-rounds.ts';
import { residentMiB } from './process-cost.ts';
import { baselineBuild, connectBuilt, ownBuild, secret } from './quorate-client.ts';
import { quorate } from './quorate-cluster.ts';

/** The slices of each contender in a round. */
const slices = 5;

/** Enough calls for the compiler to optimize their path. */
const warmingCalls = 3000;

type Group = readonly [TalkerClient, TalkerClient, ...TalkerClient[]];

/** The parts, by their words for ONLY. */
export const programParts = { messages, start, embedded, scale };

const repeat = <T>(length: number, make: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => make(at));

function measures<T>(all: Record<string, T>, measure: (one: T) => Promise<number>): Measures {
  return Object.fromEntries(Object.entries(all).map(([name, one]) => [name, () => measure(one)]));
}

function startTalkers(count: number, stack: AsyncDisposableStack): Talker[] {
  return repeat(count, () => stack.adopt(new Talker(), (one) => one.kill()));
}

/** Starts three servers. `wayAt` lets programs join them in turn. */
async function startCluster(scene: Scene, stack: AsyncDisposableStack) {
  const cluster = stack.adopt(await quorate.cluster(3), (one) => one.stop());
  scene.atEnd(() => cluster.stop());
  await cluster.start();
  await cluster.level();
  const addresses = cluster.servers.map(({ address }) => address);
  const wayAt = (at: number): Way => {
    const targets = [...addresses.slice(at % 3), ...addresses.slice(0, at % 3)];
    return { system: 'joined', build: ownBuild, options: { targets, inOrder: true, secret } };
  };
  return { cluster, addresses, wayAt };
}

async function startBrokers(scene: Scene, stack: AsyncDisposableStack) {
  const started = async (system: 'redis' | 'nats') =>
    stack.adopt(await startBroker(system, scene), ({ stop }) => stop()).way;
  return { Redis: await started('redis'), NATS: await started('nats') };
}

/** The median time of calls from the first client to the second. */
async function callMillis([from, { name }]: Group, count = 200): Promise<number> {
  return median(await from.call('times', { to: name, count }));
}

async function messages(scene: Scene, rounds: number): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const { Redis, NATS } = await startBrokers(scene, stack);
  const [spread, alone] = [await startCluster(scene, stack), await startCluster(scene, stack)];
  const talkers = startTalkers(12, stack);
  const group = async (wayAt: (at: number) => Way) =>
    (await Promise.all(talkers.map((one, at) => one.open(wayAt(at))))) as unknown as Group;
  const groups = {
    'Quorate, programs at three servers': await group(spread.wayAt),
    'Quorate, all programs at one server': await group(() => alone.wayAt(0)),
    Redis: await group(() => Redis),
    NATS: await group(() => NATS),
  };
  for (const all of Object.values(groups)) {
    await callMillis(all, warmingCalls);
    await all[0].call('send', { count: warmingCalls, bytes: 100, everyMillis: 0 });
    // A call does not overtake the broadcasts, so all arrivals are there to be dropped.
    for (const one of all) await callMillis([all[0], one], 1);
    for (const one of all) await one.call('arrivals', null);
  }
  const compare = comparer(slices * rounds);
  await compare('a call with 100 bytes between joined programs, ms', measures(groups, callMillis));
  await compare(
    'a broadcast of 100 bytes, until 12 joined programs have it, ms',
    measures(groups, (all) => broadcast(all, 100, 40)),
  );
}

async function start(scene: Scene, rounds: number): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const { cluster, addresses, wayAt } = await startCluster(scene, stack);
  const writer = await connectBuilt({ targets: addresses, timeoutMillis: 60_000 });
  for (let at = 0; at < 200; at++) {
    await Promise.all(repeat(10, (part) => writer.put(`${at}/${part}`, randomBytes(100_000))));
  }
  await writer.close();
  await cluster.level();
  const ways = { Quorate: wayAt(0), ...(await startBrokers(scene, stack)) };
  const [caller] = startTalkers(1, stack) as [Talker];
  const callers = new Map<Way, TalkerClient>();
  for (const way of Object.values(ways)) callers.set(way, await caller.open(way));
  const memory = new Map<Way, number[]>();
  const startMillis = async (way: Way): Promise<number> => {
    const began = now();
    const talker = stack.adopt(new Talker(), (one) => one.kill());
    const client = await talker.open(way);
    await callMillis([callers.get(way) as TalkerClient, client], 1);
    const millis = now() - began;
    memory.getOrInsert(way, []).push(residentMiB([talker.pid])?.[0] ?? Number.NaN);
    await client.call('close', null);
    await talker.kill();
    return millis;
  };
  const compare = comparer(3 * rounds);
  await compare(
    'from the start of a program until it answers, with 200 MB in Quorate, ms',
    measures(ways, startMillis),
  );
  const taken = async (way: Way) => memory.get(way)?.pop() as number;
  await compare('its resident memory then, MiB', measures(ways, taken));
}

async function embedded(scene: Scene, rounds: number): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const directory = mkdtempSync(join(tmpdir(), 'quorate-fleet-'));
  stack.defer(() => rmSync(directory, { recursive: true, force: true }));
  scene.atEnd(() => stack.disposeAsync());
  const group = async (build: string): Promise<Group> => {
    const peers = (await Promise.all(repeat(3, freePort))).map((port) => `127.0.0.1:${port}`);
    const shared = { secret: randomBytes(32).toString('hex'), mdns: false, peers, expect: 3 };
    const opened = startTalkers(3, stack).map((talker, at) => {
      const data = mkdtempSync(join(directory, 'data-'));
      const options = { ...shared, id: `m${at}`, data, listen: peers[at] as string };
      return talker.open({ system: 'embedded', build, options });
    });
    const all = (await Promise.all(opened)) as unknown as Group;
    await eventually('the members know each other', () => callMillis(all, 1).catch(() => null));
    await callMillis(all, warmingCalls);
    return all;
  };
  const groups = {
    Quorate: await group(ownBuild),
    ...(baselineBuild !== null && { Baseline: await group(baselineBuild) }),
  };
  for (const outstanding of [1, 256]) {
    await comparer(slices * rounds)(
      `calls between embedded programs, ${outstanding} outstanding, per second`,
      measures(groups, ([from, { name: to }]) =>
        from.call('rate', { to, outstanding, millis: 400 }),
      ),
    );
  }
}

/** A cluster with a tenth of the size runs beside one with all of it. The crowd is idle, and does
 * not watch the members: else each join would be an event for each program. */
async function scale(scene: Scene, rounds: number): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const probes = startTalkers(2, stack) as [Talker, Talker];
  const side = async (share: number) => {
    const { wayAt } = await startCluster(scene, stack);
    const pair = (await Promise.all(probes.map((one, at) => one.open(wayAt(at))))) as unknown;
    await callMillis(pair as Group, warmingCalls);
    return { share, wayAt, pair: pair as Group, hosts: startTalkers(3, stack) };
  };
  const sides = [await side(0.1), await side(1)];
  type Side = (typeof sides)[number];
  const joinMillis = async ({ wayAt }: Side): Promise<number> => {
    const began = now();
    const client = await probes[0].open(wayAt(2), 'newcomer');
    const millis = now() - began;
    await client.call('close', null);
    return millis;
  };
  const compareSides = async (size: number, unit: string): Promise<void> => {
    const named = Object.fromEntries(sides.map((one) => [`${one.share * size} ${unit}`, one]));
    const compare = comparer(slices * rounds);
    await compare('a join, ms', measures(named, joinMillis));
    await compare(
      'a call, ms',
      measures(named, ({ pair }) => callMillis(pair)),
    );
    await compare(
      'a broadcast to two, ms',
      measures(named, ({ pair }) => broadcast(pair, 100, 40)),
    );
  };

  const holders: TalkerClient[] = [];
  for (const { share, wayAt, hosts } of sides) {
    for (let at = 0; at < 10; at++) {
      const holder = await (hosts[at % 3] as Talker).open(wayAt(at), 'holder');
      await holder.call('topics', { count: 10_000 * share });
      holders.push(holder);
    }
  }
  await compareSides(100_000, 'topics');
  for (const holder of holders) await holder.call('close', null);

  for (const { share, wayAt, hosts } of sides) {
    const fill = async (host: Talker, first: number): Promise<void> => {
      for (let at = first; at < 1000 * share; at += 3) await host.open(wayAt(at), `own/${at}`);
    };
    await Promise.all(hosts.map(fill));
  }
  await compareSides(1000, 'programs');
}
