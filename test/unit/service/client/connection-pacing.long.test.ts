/**
 * Many clients and few servers, in virtual time: how they arrive after a loss, who moves to the
 * leader, and what a client does when nobody needs it. A handshake costs a server 2.5 ms here, one
 * after the other: five times as much as a real one.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../src/core/base/rng.ts';
import type { Client } from '../../../../src/service/client/client.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import type { MemoryCluster } from '../../../support/client/memory-cluster.ts';
import { error, world } from '../../../support/client/world.ts';
import type { FakeClock } from '../../../support/fake-clock.ts';

const habits = { preferLeader: true, inOrder: false };
/** From the loss of a leader to the next one. */
const electionMillis = 420;

/** The most handshakes that any server was asked for within 100 ms, since `fromMillis`. */
function rush(cluster: MemoryCluster, fromMillis: number): number {
  let most = 0;
  for (const address of cluster.servers.keys()) {
    const times = cluster.handshakes
      .filter((hand) => hand.address === address && hand.atMillis >= fromMillis)
      .map((hand) => hand.atMillis);
    for (let first = 0, last = 0; last < times.length; last++) {
      while ((times[last] ?? 0) - (times[first] ?? 0) >= 100) first += 1;
      most = Math.max(most, last - first + 1);
    }
  }
  return most;
}

/** Kills the leader; another one leads after an election. */
function loseLeader(cluster: MemoryCluster, clock: FakeClock, next: string): void {
  const { leader } = cluster;
  cluster.fate = () => (cluster.leader === null ? error('NO_LEADER') : 'done');
  cluster.leader = null;
  cluster.lastLeader = leader;
  cluster.kill(leader ?? '');
  clock.after(electionMillis, () => {
    cluster.leader = next;
  });
}

/** Connections that each server serves. */
function served(cluster: MemoryCluster): readonly number[] {
  return [...cluster.servers.values()].map(({ front }) => front.clients);
}

/** Clients that append about once a second each, and how long the slowest append took. */
function writers(count: number) {
  const { clock, cluster } = world();
  cluster.handshakeMillis = 2.5;
  const rng = new Rng(count);
  const reported = { slowestMillis: 0, appends: 0 };
  const work = async (client: Client) => {
    for (;;) {
      await new Promise<void>((go) => clock.after(rng.below(1000), go));
      const fromMillis = clock.monotonicMillis();
      await client.append('x');
      reported.appends += 1;
      reported.slowestMillis = Math.max(
        reported.slowestMillis,
        clock.monotonicMillis() - fromMillis,
      );
    }
  };
  for (let i = 0; i < count; i++) void work(cluster.client(habits, i));
  return { clock, cluster, reported };
}

test('300 clients that lose their leader do not fall upon the next server together', async () => {
  const { clock, cluster, reported } = writers(300);
  await clock.elapse(15_000);
  assert.equal(served(cluster), [300, 0, 0], 'who writes goes to the leader');
  reported.slowestMillis = 0;
  const killedMillis = clock.monotonicMillis();
  loseLeader(cluster, clock, 'b:1');
  await clock.elapse(3000);
  // Evenly it were 20 a server; all at once, 750 ms in which it does nothing else.
  const most = rush(cluster, killedMillis);
  assert.ok(most <= 50, `${most} handshakes within 100 ms`);
  assert.ok(reported.slowestMillis < 700, `an append took ${reported.slowestMillis} ms`);
  const before = reported.appends;
  await clock.elapse(12_000);
  assert.ok(reported.appends - before > 300 * 12, 'all of them write on');
  assert.equal(served(cluster), [0, 300, 0], 'and are with the new leader after a while');
  assert.ok(rush(cluster, killedMillis) <= 50, 'to which they moved one by one');
});

test('three clients do not wait for a crowd that is not there', async () => {
  const { clock, cluster, reported } = writers(3);
  await clock.elapse(15_000);
  reported.slowestMillis = 0;
  loseLeader(cluster, clock, 'b:1');
  await clock.elapse(3000);
  const lateMillis = reported.slowestMillis - electionMillis;
  assert.ok(lateMillis < 60, `${lateMillis} ms after the election`);
});

test('a thousand clients that come at once wait for their turn, and none starts over', async () => {
  const { clock, cluster } = world(['a:1']);
  cluster.handshakeMillis = 4;
  const clients = Array.from({ length: 1000 }, (_, i) => cluster.client(habits, i));
  await clock.until(Promise.all(clients.map((client) => client.put('k', 'x'))));
  assert.is(cluster.handshakes.length, 1000);
  assert.ok(clock.monotonicMillis() < 4500, `${clock.monotonicMillis()} ms`);
});

test('a server that tells its clients to go elsewhere does not send all to one', async () => {
  const { clock, cluster } = world();
  cluster.handshakeMillis = 2.5;
  const clients = Array.from({ length: 100 }, (_, i) =>
    cluster.client({ ...habits, targets: ['a:1'] }, i),
  );
  const follows = clients.map((client) => client.follow().next());
  await clock.elapse(3000);
  assert.equal(served(cluster), [100, 0, 0]);
  cluster.servers.get('a:1')?.front.leave();
  cluster.kill('a:1');
  await clock.elapse(1000);
  const [, atB = 0, atC = 0] = served(cluster);
  assert.is(atB + atC, 100);
  assert.ok(Math.min(atB, atC) > 30, `${atB} and ${atC}`);
  await clock.until(Promise.all([clients[0]?.append('news'), ...follows]));
});

test('who only follows, or reads what may be stale, stays away from the leader', async () => {
  const { clock, cluster } = world();
  cluster.leader = 'c:1';
  const client = cluster.client({ preferLeader: true });
  const next = client.follow().next();
  await clock.until(client.get('k', { consistency: 'stale' }));
  await clock.elapse(10_000);
  assert.is(client.address, 'a:1');
  await clock.until(client.get('k'));
  await clock.elapse(1000);
  assert.is(client.address, 'c:1');
  await clock.until(Promise.all([client.append('x'), next]));
});

test('a leader that is full is tried ever more rarely, and nothing is lost', async () => {
  const { clock, cluster } = world();
  const leader = cluster.servers.get('c:1');
  if (leader) leader.isFull = true;
  cluster.leader = 'c:1';
  const client = cluster.client({ preferLeader: true });
  for (let second = 1; second <= 600; second++) {
    assert.is((await clock.until(client.append('x'))).seq, second);
    await clock.elapse(1000);
  }
  const tries = cluster.dials.filter((address) => address === 'c:1').length;
  assert.ok(tries >= 3 && tries <= 16, `${tries} tries in ten minutes`);
});

test('a client that nobody needs looks for no other server until it is asked', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  await clock.until(client.append('x'));
  await clock.elapse(1000);
  const dials = cluster.dials.length;
  cluster.kill('a:1');
  await clock.elapse(60_000);
  assert.is(cluster.dials.length, dials);
  assert.is((await clock.until(client.append('y'))).seq, 2);
  assert.is(client.address, 'b:1');
});

test('a process is held while someone waits for the client, and no longer', async () => {
  const { clock, cluster } = world();
  const reported: boolean[] = [];
  const client = cluster.client({ timeoutMillis: 1000 }, 1, (isAwaited) => {
    if (reported.at(-1) !== isAwaited) reported.push(isAwaited);
  });
  await clock.until(client.append('x'));
  await clock.elapse(100);
  assert.equal(reported.splice(0), [true, false], 'after a write');
  const follow = client.follow();
  await clock.elapse(5000);
  assert.equal(reported.splice(0), [true], 'as long as a follow is open');
  await follow.return();
  await clock.elapse(100);
  assert.equal(reported.splice(0), [false], 'after the follow');
  cluster.fate = () => 'lost';
  const error = await clock.until(errorOf(client.append('y')));
  assert.is(error.code, 'TIMEOUT');
  await clock.elapse(100);
  assert.equal(
    reported.splice(0),
    [true, false],
    'not for a write whose caller was told that it failed',
  );
  await clock.until(client.close());
  assert.equal(reported.splice(0), [true, false], 'until it has said goodbye');
});

test.run();
