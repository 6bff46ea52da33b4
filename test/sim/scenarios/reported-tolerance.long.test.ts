/**
 * A cluster grows from one voter to three. Its first server fails, and stays down, as soon as it
 * reports that it may. The others need its vote for as long as the joint configuration is their
 * newest (Raft thesis, 4.3).
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ReplicaApi } from '../../../src/service/serving/api.ts';
import { sample } from '../../soak.ts';
import { inMacroTask } from '../env/scheduler.ts';
import type { SimHost } from '../env/sim-host.ts';
import { type CalmCluster, withCluster } from './calm-cluster.ts';
import { calmSwarm } from './many-servers.ts';

/** Asks the first server, and calls `agreed` if the cluster can do without it. */
type Question = (replica: ReplicaApi, agreed: () => void) => void;

const questions: Readonly<Record<string, Question>> = {
  'the status tolerates a failure': (replica, agreed) => {
    if (replica.status().faultTolerance > 0) agreed();
  },
  'the status shows that the change is over': (replica, agreed) => {
    const { members, joint } = replica.status();
    if (!joint && members.filter(({ role }) => role === 'voter').length === 3) agreed();
  },
  'can-stop agrees': (replica, agreed) => {
    replica.operate({ type: 'canStop', names: ['s1'], zone: '' }, (outcome) => {
      if (outcome.ok && outcome.value.canStop) agreed();
    });
  },
};

function loseFirstServer(cluster: CalmCluster, question: Question, seed: number): void {
  const { network, scheduler } = cluster.world;
  const first = cluster.hosts[0] as SimHost;
  const others = [cluster.start('any'), cluster.start('any')];
  for (const [at, { number }] of others.entries()) {
    // The distant one lags behind the change.
    network.setDistance(first.number, number, at === seed % 2 ? 20 : 100);
  }
  let mayFail = false;
  const ask = () =>
    question(first.server?.replica as ReplicaApi, () => {
      mayFail = true;
    });
  cluster.until(() => {
    scheduler.at(cluster.now, first.process, ask);
    return mayFail;
  }, 'the first server may never fail');
  for (const { number } of others) network.breakBetween(first.number, number);
  first.kill(true);
  const hasLeader = ({ server }: SimHost) => {
    return others.some(({ name }) => name === server?.replica?.status().leader?.name);
  };
  const millis = cluster.timed(() => {
    cluster.untilAll(others, hasLeader, 'the others elect no leader');
    for (const host of others) cluster.write(host);
  });
  assert.ok(millis < 3000, `seed ${seed}: ${millis} ms`);
}

for (const [name, question] of Object.entries(questions)) {
  test(`two new voters go on without the first server once ${name}`, async () => {
    for (let seed = 1; seed <= sample(2, 20); seed++) {
      const script = (cluster: CalmCluster) => loseFirstServer(cluster, question, seed);
      await inMacroTask(() => withCluster(calmSwarm(1), seed, script));
    }
  });
}

test.run();
