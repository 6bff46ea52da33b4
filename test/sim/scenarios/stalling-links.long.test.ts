/**
 * Large packets vanish on some links, as with a wrong MTU, while heartbeats pass. A client keeps
 * sending large writes.
 *
 * Properties: every server names the fault. If a majority has working links, the writes succeed
 * again, and the leadership then stays where it is. After the repair, the cluster is healthy.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Verdict } from '../../../src/service/proto/client/client-messages.ts';
import { encodeCommand } from '../../../src/service/state/commands/command-codec.ts';
import { sample } from '../../soak.ts';
import { inMacroTask } from '../env/scheduler.ts';
import type { SimHost } from '../env/sim-host.ts';
import { type CalmCluster, withCluster } from './calm-cluster.ts';
import { calmSwarm } from './many-servers.ts';

/** The time in which the cluster must have worked around the fault, and for which it must then stay
 * as it is: longer than a link counts as stalling. */
const healingMillis = 32_000;
const steadyMillis = 100_000;

/** The time in which a link stalls once, but not twice. */
const firstStallMillis = 8000;

const [key, value] = [Uint8Array.of(97), new Uint8Array(20_000)];
const put = encodeCommand({ op: 'put', tag: null, key, value, lease: 0, prevKv: false });

/** Servers are numbered from 0, which leads at first. */
interface Fault {
  readonly loses: (from: number, to: number) => boolean;
  /** The server of the client. */
  readonly client: number;
  /** Whether the client's writes can succeed under any leader. @default true */
  readonly heals?: boolean;
}

const faults: Readonly<Record<string, Fault>> = {
  'to the leader': { loses: (_, to) => to === 0, client: 1 },
  'from the leader': { loses: (from) => from === 0, client: 1 },
  'to and from the leader': { loses: (...ends) => ends.includes(0), client: 1 },
  'to a follower': { loses: (_, to) => to === 2, client: 1 },
  'between the leader and a follower': { loses: (from, to) => from + to === 1, client: 1 },
  'from the server of the client': { loses: (from) => from === 2, client: 2, heals: false },
};

/** Sends a large write every four seconds. @returns the share of those that have succeeded */
function writeFor(cluster: CalmCluster, host: SimHost, millis: number, each = () => {}): number {
  const tries = millis / 4000;
  let successes = 0;
  for (let i = 0; i < tries; i++) {
    cluster.world.scheduler.at(cluster.now, host.process, () =>
      host.server?.replica?.execute(put, ({ ok }) => {
        successes += Number(ok);
      }),
    );
    cluster.pass(4000);
    each();
  }
  return successes / tries;
}

function check(cluster: CalmCluster, { loses, client, heals = true }: Fault): void {
  cluster.pass(2000);
  const hosts = [cluster.leader, ...cluster.hosts.filter((host) => host !== cluster.leader)];
  const placeOf = (number: number) => hosts.findIndex((host) => host.number === number);
  const verdicts = () => hosts.map(({ server }) => server?.replica?.status().verdict as Verdict);
  const { network } = cluster.world;
  const writer = hosts[client] as SimHost;
  network.losesLargePackets = (from, to) => loses(placeOf(from), placeOf(to));
  const term = () => writer.server?.replica?.term;
  const firstTerm = term();
  writeFor(cluster, writer, firstStallMillis);
  // If all followers lose the leader at the same moment, they elect another, and nothing stalls
  // again.
  const isOver = term() !== firstTerm;
  const warned = new Set<number>();
  writeFor(cluster, writer, healingMillis, () => {
    for (const [at, { level, findings }] of verdicts().entries()) {
      if (level !== 'healthy' && findings.some(({ message }) => /MTU/.test(message)))
        warned.add(at);
    }
  });
  assert.ok(isOver || warned.size === hosts.length, 'not all servers name the fault');
  const before = term();
  const share = writeFor(cluster, writer, steadyMillis);
  if (heals) assert.is(share, 1, 'writes still fail');
  assert.is(term(), before, 'the leadership keeps moving');
  network.losesLargePackets = () => false;
  cluster.pass(70_000);
  assert.equal(new Set(verdicts().map(({ level }) => level)), new Set(['healthy']));
}

for (const [name, fault] of Object.entries(faults)) {
  test(`the cluster works around large packets that vanish ${name}`, async () => {
    for (let seed = 1; seed <= sample(1, 10); seed++) {
      const swarm = calmSwarm(seed % 2 === 1 ? 3 : 5);
      await inMacroTask(() => withCluster(swarm, seed, (cluster) => check(cluster, fault)));
    }
  });
}

test.run();
