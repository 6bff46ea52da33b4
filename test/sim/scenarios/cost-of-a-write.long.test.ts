/**
 * Counts what one write of the library costs: messages, log entries and writes to a disk. A change
 * that makes writes dearer fails here, although its cost in time would be lost in the noise. The
 * time is virtual, so the counts are the same on every machine. Lower a limit when a count falls.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../src/core/base/rng.ts';
import { type Client, createClient } from '../../../src/service/client/client.ts';
import { ClientCore } from '../../../src/service/client/core.ts';
import { resolveOptions } from '../../../src/service/client/options.ts';
import { inMacroTask } from '../env/scheduler.ts';
import { simDialer } from '../env/sim-dialer.ts';
import { type CalmCluster, withCluster } from './calm-cluster.ts';
import { dataCentreSwarm } from './many-servers.ts';

/** For each write, of all servers and clients together. A message is one send on a connection. */
type Cost = Record<'serverMessages' | 'clientMessages' | 'entries' | 'diskWrites', number>;

interface Load {
  readonly servers: number;
  readonly clients: number;
  /** Whether the clients stay spread over the servers, or are at the leader. */
  readonly isSpread: boolean;
}

/** The counts of 100 clients differ by a tenth from seed to seed if each writes only five times. */
const countedWrites = (clients: number): number => Math.max(500, 20 * clients);

function newClient({ world, leader, hosts }: CalmCluster, { isSpread }: Load, at: number): Client {
  const { address } = (isSpread ? hosts[at % hosts.length] : undefined) ?? leader;
  const settings = resolveOptions({ targets: [address], preferLeader: !isSpread });
  const process = world.newProcess(`c${at}`);
  const dialer = simDialer({ host: hosts.length, process }, world.network, 1 << 20);
  return createClient(new ClientCore(settings, { dialer, clock: process, rng: new Rng(at) }));
}

/** Each client begins its next write when the last one is answered. */
function costOf(cluster: CalmCluster, load: Load): Cost {
  const { world, hosts } = cluster;
  // A follower combines writes only once it knows the round trips of the voters.
  cluster.pass(1000);
  let [writes, serverMessages, clientMessages] = [0, 0, 0];
  world.network.onSent = (_host, packet) => {
    if (packet.kind === 'frames' && packet.channel === 'client') clientMessages += 1;
    else serverMessages += 1;
  };
  const write = async (client: Client): Promise<void> => {
    for (; ; writes += 1) await client.append(new Uint8Array(256));
  };
  for (let at = 0; at < load.clients; at++) void write(newClient(cluster, load, at));
  const countsAfter = (more: number) => {
    const wanted = writes + more;
    cluster.until(() => writes >= wanted, 'the writes are not answered');
    const diskWrites = hosts.reduce((sum, { contents }) => sum + contents.writes, 0);
    const entries = world.checkers.commits.commitMax;
    return { writes, serverMessages, clientMessages, entries, diskWrites };
  };
  // The first writes open connections and sessions.
  const [before, after] = [countsAfter(3 * load.clients), countsAfter(countedWrites(load.clients))];
  const each = (name: keyof Cost): number => {
    return (after[name] - before[name]) / (after.writes - before.writes);
  };
  return {
    serverMessages: each('serverMessages'),
    clientMessages: each('clientMessages'),
    entries: each('entries'),
    diskWrites: each('diskWrites'),
  };
}

// [the load, servers, clients, spread, limits: up to a tenth above the counts]
const rows: readonly (readonly [string, number, number, boolean, Cost])[] = [
  ['one write at a time', 3, 1, false, limits(4.7, 2.1, 1.05, 3.3)],
  ['one write at a time', 5, 1, false, limits(6.2, 2.1, 1.05, 3.9)],
  ['100 clients at the leader', 3, 100, false, limits(0.046, 2.2, 0.011, 0.034)],
  ['100 clients at all servers', 3, 100, true, limits(0.165, 2.2, 0.033, 0.079)],
];

function limits(...counts: [number, number, number, number]): Cost {
  const [serverMessages, clientMessages, entries, diskWrites] = counts;
  return { serverMessages, clientMessages, entries, diskWrites };
}

/** Any change of the timing moves the counts of a single seed by a few per cent. */
const seeds = [1, 2, 3];

for (const [what, servers, clients, isSpread, most] of rows) {
  test(`${what}, ${servers} servers: a write costs no more than before`, () =>
    inMacroTask(() => {
      const load = { servers, clients, isSpread };
      const costs = seeds.map((seed) =>
        withCluster(dataCentreSwarm(servers), seed, (cluster) => costOf(cluster, load)),
      );
      for (const name of Object.keys(most) as (keyof Cost)[]) {
        const mean = costs.reduce((sum, cost) => sum + cost[name], 0) / seeds.length;
        assert.ok(mean > 0 && mean <= most[name], `${name} in ${JSON.stringify(costs)}`);
      }
    }));
}

test.run();
