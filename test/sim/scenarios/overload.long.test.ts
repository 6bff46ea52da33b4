/**
 * Servers and lines with a limited rate, under more load than they can take. The properties: an
 * overloaded cluster goes on doing useful work, keeps its leader, its connections and all locks,
 * and returns to its earlier rate by itself (docs/adr/0039).
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../src/core/base/rng.ts';
import type { ClientDialer } from '../../../src/core/transport/transport.ts';
import { type Client, createClient } from '../../../src/service/client/client.ts';
import { ClientCore } from '../../../src/service/client/core.ts';
import { type ConnectOptions, resolveOptions } from '../../../src/service/client/options.ts';
import { inMacroTask } from '../env/scheduler.ts';
import { simDialer } from '../env/sim-dialer.ts';
import type { SimProcess } from '../env/sim-process.ts';
import { type CalmCluster, withCluster } from './calm-cluster.ts';
import { dataCentreSwarm } from './many-servers.ts';

/** The programs of a test, which all run on one machine. */
class Programs {
  readonly host: number;
  readonly all: { readonly client: Client; readonly process: SimProcess }[] = [];
  dials = 0;
  readonly #cluster: CalmCluster;
  #latencies: number[] = [];

  constructor(cluster: CalmCluster) {
    this.#cluster = cluster;
    this.host = cluster.hosts.length + 1;
  }

  /** Adds a client at the leader, which knows the other servers too. */
  add(options: ConnectOptions = {}): Client {
    const { world, leader } = this.#cluster;
    const process = world.newProcess(`c${this.all.length}`);
    const network = simDialer({ host: this.host, process }, world.network, 16 << 20);
    const dial: ClientDialer['dial'] = (...args) => {
      this.dials += 1;
      return network.dial(...args);
    };
    const deps = { dialer: { ...network, dial }, clock: process, rng: new Rng(this.all.length) };
    const settings = resolveOptions({ targets: [leader.address], ...options });
    const client = createClient(new ClientCore(settings, deps));
    this.all.push({ client, process });
    return client;
  }

  /** Lets the world run until a promise has settled. @throws its error */
  awaited<T>(promise: Promise<T>): T {
    const ends: (() => T)[] = [];
    promise.then(
      (value) => ends.push(() => value),
      (error) => ends.push(() => assert.unreachable(String(error)) as T),
    );
    this.#cluster.until(() => ends.length > 0, 'a call never ends');
    return (ends[0] as () => T)();
  }

  /** Begins puts at this rate, by all clients in turn, whatever becomes of the earlier ones.
   * @returns the latencies of all that succeed during this time, milliseconds */
  offer(perSecond: number, seconds: number): readonly number[] {
    const { scheduler } = this.#cluster.world;
    this.#latencies = [];
    for (let count = 0; count < perSecond * seconds; count++) {
      const { client, process } = this.all[count % this.all.length] as Programs['all'][number];
      const atMillis = scheduler.nowMillis + (1000 * count) / perSecond;
      const succeeded = () => this.#latencies.push(scheduler.nowMillis - atMillis);
      scheduler.at(atMillis, process, () => client.put('k', 'v').then(succeeded, () => {}));
    }
    this.#cluster.pass(1000 * seconds);
    return this.#latencies;
  }
}

function scenario(name: string, script: (cluster: CalmCluster, programs: Programs) => void): void {
  test(name, () =>
    inMacroTask(() => {
      withCluster(dataCentreSwarm(3), 1, (cluster) => script(cluster, new Programs(cluster)));
    }),
  );
}

function slowDown({ hosts }: CalmCluster, slowness: number): void {
  for (const { process } of hosts) (process as SimProcess).slowness = slowness;
}

scenario('an overloaded cluster does useful work, and recovers by itself', (cluster, programs) => {
  const clients = Array.from({ length: 150 }, () => programs.add());
  programs.awaited(Promise.all(clients.map((client) => client.put('k', 'v'))));
  const holders = clients.slice(0, 10).map((client, at) => client.lock(`${at}`));
  const locks = programs.awaited(Promise.all(holders));
  const [{ elections }, { dials }] = [cluster.world.checkers.log, programs];
  slowDown(cluster, 30);
  const before = programs.offer(75, 4);
  const full = programs.offer(150, 4).length / 4;
  programs.offer(750, 7);
  const overloaded = programs.offer(750, 6).length / 6;
  programs.offer(75, 5);
  const after = programs.offer(75, 4);
  const rates = JSON.stringify({ full, overloaded, after: after.length / 4 });
  assert.ok(full > 140 && overloaded < 400, `the load does not fit the servers: ${rates}`);
  assert.ok(overloaded >= 0.8 * full, rates);
  assert.ok(after.length >= 0.98 * before.length, rates);
  assert.ok(Math.max(...after) <= 2 * Math.max(...before), `${Math.max(...after)} ms`);
  assert.not(
    locks.some(({ signal }) => signal.aborted),
    'a lock was lost',
  );
  assert.equal([cluster.world.checkers.log.elections, programs.dials], [elections, dials]);
});

scenario('clients that write at once wait for their turns, and keep locks', (cluster, programs) => {
  const clients = Array.from({ length: 300 }, () => programs.add({ timeoutMillis: 60_000 }));
  programs.awaited(Promise.all(clients.map((client) => client.put('k', 'v'))));
  const lock = programs.awaited((clients.at(-1) as Client).lock('a', { ttlMillis: 3000 }));
  const { dials } = programs;
  let messages = 0;
  cluster.world.network.onSent = (_host, packet) => {
    if (packet.kind === 'frames' && packet.channel === 'client') messages += 1;
  };
  slowDown(cluster, 30);
  const writes = clients.flatMap((client) =>
    [1, 2, 3, 4, 5, 6, 7, 8].map(() => client.put('k', 'v')),
  );
  const millis = cluster.timed(() => programs.awaited(Promise.all(writes)));
  assert.ok(millis > 5000, `the servers are too fast for this test: ${millis} ms`);
  assert.equal([programs.dials, lock.signal.aborted], [dials, false]);
  assert.ok(messages < 8 * clients.length, `${messages} messages`);
});

for (const direction of ['put', 'get'] as const) {
  scenario(`a thin line carries each ${direction} once, and keeps a lock`, (cluster, programs) => {
    const [client, value] = [programs.add({ timeoutMillis: 60_000 }), new Uint8Array(500_000)];
    programs.awaited(client.put('k', value));
    const lock = programs.awaited(client.lock('a', { ttlMillis: 4000 }));
    const line = { bytesPerSecond: 80_000, upFreeMillis: 0, downFreeMillis: 0 };
    cluster.world.network.lines.set(programs.host, line);
    const call = () => (direction === 'put' ? client.put('k', value) : client.get('k'));
    const millis = cluster.timed(() => programs.awaited(Promise.all([call(), call(), call()])));
    // The data takes 18.75 s. The second connection is that of the renewals.
    assert.ok(millis > 18_000 && millis < 20_000, `${millis} ms`);
    assert.equal([programs.dials, lock.signal.aborted], [2, false]);
  });
}

test.run();
