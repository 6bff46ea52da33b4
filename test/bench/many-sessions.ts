/**
 * `make bench-many-sessions`: many ZooKeeper sessions on three servers, of Quorate and then of
 * ZooKeeper. It measures the CPU of a server while they only ping, and the time from a write until
 * all of them have its event. SESSIONS is their number. Before that it kills the leader KILLS
 * times, and measures what a client of another server notices.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { within } from '../process/servers.js';
import { type Cluster, lookFor } from './peers/cluster.js';
import { text, ZooKeeperSession } from './peers/zookeeper-client.js';
import { zookeeper } from './peers/zookeeper-cluster.js';
import { medianOf } from './points.js';
import { cpuSeconds } from './process-cost.js';
import { quorate } from './quorate-cluster.js';

const count = Number(process.env['SESSIONS'] || 10_000);
const kills = Number(process.env['KILLS'] || 11);

/** Sessions that connect at once. */
const connecting = 100;

/** Each session pings once in this time. */
const idleSeconds = 10;
const events = 9;
const path = text('/watched');

async function killLeaders(cluster: Cluster): Promise<string> {
  const pauses: number[] = [];
  let lost = 0;
  while (pauses.length < kills) {
    await cluster.level();
    const leader = await cluster.leader();
    const others = cluster.servers.filter((server) => server !== leader);
    const { address = '' } = others[pauses.length % others.length] ?? {};
    const first = await ZooKeeperSession.connect(address);
    await first.create(path);
    const killedAt = performance.now();
    const ended = leader.end('SIGKILL');
    let session: ZooKeeperSession | null = first;
    await lookFor('a write after the kill', async () => {
      const used = session ?? (await ZooKeeperSession.connect(address));
      session = null;
      await used.set(path, new Uint8Array(256));
      session = used;
      return true;
    });
    pauses.push(performance.now() - killedAt);
    if (session !== first) lost += 1;
    session?.close();
    await ended;
    await leader.start();
  }
  return `  pause at another server, ${range(pauses)}\n  connections lost: ${lost}`;
}

function range(times: readonly number[]): string {
  const millis = [Math.min(...times), medianOf(times), Math.max(...times)].map(Math.round);
  return `best / median / worst: ${millis.join(' / ')} ms`;
}

async function measure(cluster: Cluster, sessions: ZooKeeperSession[]): Promise<string> {
  await cluster.level();
  const leader = await cluster.leader();
  const { servers } = cluster;
  let lost = 0;
  while (sessions.length < count) {
    const some = Array.from({ length: Math.min(connecting, count - sessions.length) }, (_, n) => {
      const { address = '' } = servers[(sessions.length + n) % servers.length] ?? {};
      return ZooKeeperSession.connect(address, () => lost++);
    });
    sessions.push(...(await Promise.all(some)));
  }
  const writer = sessions[0] as ZooKeeperSession;
  await writer.create(path);
  await Promise.all(sessions.slice(0, servers.length).map((session) => session.sync(path)));
  const times: number[] = [];
  while (times.length < events) times.push(await notify(sessions, writer));
  const cpu = (): number[] => servers.map(({ pid }) => cpuSeconds([pid]) ?? Number.NaN);
  const before = cpu();
  await sleep(idleSeconds * 1000);
  const shares = cpu().map((now, n) => (((now - (before[n] ?? 0)) * 100) / idleSeconds).toFixed(1));
  return [
    `  event to all, ${range(times)}`,
    `  CPU of each server while they are idle: ${shares.join(', ')} % of a core`,
    `  connections lost: ${lost}; same leader: ${(await cluster.leader()) === leader}`,
  ].join('\n');
}

/** @returns milliseconds from a write until all sessions have its event */
async function notify(sessions: readonly ZooKeeperSession[], writer: ZooKeeperSession) {
  let left = sessions.length;
  let done = (): void => {};
  const all = new Promise<void>((resolve) => {
    done = resolve;
  });
  await Promise.all(sessions.map((session) => session.watch(path, () => --left === 0 && done())));
  const begunAt = performance.now();
  await Promise.all([writer.set(path, new Uint8Array(256)), within(30_000, 'all events', all)]);
  return performance.now() - begunAt;
}

for (const contender of [quorate, zookeeper].filter((one) => one.about() !== null)) {
  const cluster = await contender.cluster(3);
  const sessions: ZooKeeperSession[] = [];
  try {
    await cluster.start();
    console.log(`${contender.name}, ${kills} leaders killed:\n${await killLeaders(cluster)}`);
    console.log(`${contender.name}, ${count} sessions:\n${await measure(cluster, sessions)}`);
  } finally {
    for (const session of sessions) session.close();
    await cluster.stop();
  }
}
