/**
 * The best placed server leads, and is to go. Its successor must watch the standby for a while
 * before that can replace it. The planner must not give the leadership back meanwhile.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { defaultPolicy } from '../../../src/core/cluster/membership/planner/policy.ts';
import type { OperatorRequest } from '../../../src/core/wire/operator-methods.ts';
import { inMacroTask } from '../env/scheduler.ts';
import type { SimHost } from '../env/sim-host.ts';
import { withCluster } from './calm-cluster.ts';
import { calmSwarm } from './many-servers.ts';

const policy = { ...defaultPolicy, votersWanted: 3, leaderServers: ['s1'] };

const requests: readonly OperatorRequest[] = [
  { type: 'removeMember', name: 's1', force: false },
  { type: 'leave', name: 's1' },
  { type: 'drain', name: 's1' },
];

for (const request of requests) {
  test(`the preferred leader hands over only once: ${request.type}`, () =>
    inMacroTask(() =>
      withCluster({ ...calmSwarm(3), policy }, 1, (cluster) => {
        const { network, checkers } = cluster.world;
        const [standby] = cluster.grow(1, 'any') as [SimHost];
        // A new leader hears of it last, so it becomes stable after the former leader.
        for (const { number } of cluster.hosts) network.setDistance(standby.number, number, 200);
        cluster.pass(3 * policy.stabilisationMillis);
        assert.is(cluster.leader.name, 's1');
        const { elections } = checkers.log;
        const millis = cluster.operate(cluster.hosts[1] as SimHost, request);
        assert.is(checkers.log.elections, elections + 1);
        // Only a drain waits for a standby. A removal must end before a client's default timeout.
        const millisMax = request.type === 'drain' ? 2 * policy.stabilisationMillis : 2000;
        assert.ok(millis < millisMax, `${millis} ms`);
      }),
    ));
}

test.run();
