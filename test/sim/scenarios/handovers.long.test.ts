/**
 * Counts what an orderly change of a cluster costs its clients (docs/adr/0005).
 *
 * Properties: no request fails, and no write is sent twice. Compared with the slowest request of
 * the same client before, a change of the leader adds at most three round trips and three disk
 * writes to a write. A change of the voters adds none, except for a client that must move to
 * another server. The time is virtual, so the counts are the same on every machine.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { isFit } from '../../../src/core/wire/status/fit-members.ts';
import { sample } from '../../soak.ts';
import { inMacroTask } from '../env/scheduler.ts';
import type { SimHost } from '../env/sim-host.ts';
import { type CalmCluster, withCluster } from './calm-cluster.ts';
import { PacedClients, resolution, swarmOf, type Unit, units } from './paced-clients.ts';

interface Stage {
  readonly cluster: CalmCluster;
  readonly clients: PacedClients;
  readonly leader: SimHost;
  /** The last of the voters that follow. A cluster of one voter has none. */
  readonly follower: SimHost;
}

interface Change {
  readonly voters?: number;
  readonly standbys?: number;
  /** The servers that end. Only clients of the library begin there, because these can move. */
  readonly ends?: (stage: Stage) => readonly SimHost[];
  readonly make: (stage: Stage) => void;
  readonly elections: number;
}

/** What a change of the leader may add. A read also waits for the successor's first commit. */
const addedMax = { write: 3, read: 4 };

/** Stops a server in the order of running-server.ts. */
function stop({ cluster }: Stage, host: SimHost, leaves = false): void {
  host.server?.askClientsToLeave();
  cluster.pass(250);
  host.stop(leaves);
  cluster.until(() => !host.isUp, `${host.name} does not stop`);
}

/** Adds servers, and waits until all know that clients may move to them. */
function grow(cluster: CalmCluster, count: number): readonly SimHost[] {
  const added = cluster.grow(count, 'any');
  const knows = ({ server }: SimHost) => server?.replica?.status().members.every(isFit) === true;
  cluster.untilAll(cluster.hosts, knows, 'a new server never becomes a standby');
  return added;
}

const followersOf = ({ cluster, leader }: Stage) => cluster.hosts.filter((one) => one !== leader);

const transfer = ({ cluster, leader, follower }: Stage): void => {
  cluster.operate(leader, { type: 'transferLeader', name: follower.name });
};

const changes: Readonly<Record<string, Change>> = {
  'a transfer': { standbys: 1, make: transfer, elections: 1 },
  'a transfer among five voters': { voters: 5, make: transfer, elections: 1 },
  'a stop of the leader': {
    ends: ({ leader }) => [leader],
    make: (stage) => stop(stage, stage.leader),
    elections: 1,
  },
  'a leader that leaves at its stop': {
    standbys: 1,
    ends: ({ leader }) => [leader],
    make: (stage) => stop(stage, stage.leader, true),
    elections: 1,
  },
  'a drain of the leader': {
    standbys: 1,
    make: ({ cluster, leader, follower }) => {
      cluster.operate(follower, { type: 'drain', name: leader.name });
    },
    elections: 1,
  },
  'a removal of the leader': {
    standbys: 1,
    ends: ({ leader }) => [leader],
    make: ({ cluster, leader, follower }) => {
      cluster.operate(follower, { type: 'removeMember', name: leader.name, force: false });
    },
    elections: 1,
  },
  'a stop of the only voter': {
    voters: 1,
    standbys: 1,
    ends: ({ leader }) => [leader],
    make: (stage) => stop(stage, stage.leader),
    elections: 1,
  },
  'replacing three voters': {
    ends: ({ cluster }) => cluster.hosts,
    make: (stage) => {
      const old = [...followersOf(stage), stage.leader];
      grow(stage.cluster, 3);
      stage.clients.watchServers();
      for (const host of old) stop(stage, host, true);
    },
    elections: 1,
  },
  'a stop of a follower': {
    standbys: 1,
    ends: ({ follower }) => [follower],
    make: (stage) => stop(stage, stage.follower),
    elections: 0,
  },
  'growing from three servers to ten and back': {
    make: (stage) => {
      for (const host of stage.cluster.grow(7, 'any')) stop(stage, host, true);
    },
    elections: 0,
  },
};

const votes = ({ tracked }: SimHost): boolean =>
  tracked?.configuration.voters.includes(tracked.id) === true;

function check(cluster: CalmCluster, change: Change, unit: Unit): void {
  cluster.until(() => cluster.leader !== undefined, 'no leader is elected');
  const { leader, hosts, world } = cluster;
  const follower = hosts.findLast((host) => host !== leader) as SimHost;
  grow(cluster, change.standbys ?? 0);
  // Followers combine writes only once they know the round trips of the voters.
  cluster.pass(1000);
  const clients = new PacedClients(cluster);
  const stage = { cluster, clients, leader, follower };
  const ending = [...(change.ends?.(stage) ?? [])];
  for (const host of hosts) {
    if (!ending.includes(host)) clients.addAt(host);
    clients.addLibraryAt(host);
  }
  // The first requests open connections and sessions.
  cluster.pass(150);
  clients.takeLongest();
  cluster.pass(200);
  const before = clients.takeLongest();
  const voters = hosts.filter(votes);
  const { elections } = world.checkers.log;
  change.make(stage);
  cluster.pass(200);
  clients.stop();
  assert.is(world.checkers.log.elections - elections, change.elections);
  assert.equal(clients.troubles.slice(0, 5), []);
  for (const [client, longest] of clients.takeLongest()) {
    const { kind, host } = client;
    const moves = ending.includes(host);
    // At another server, or at one with another role, a request costs what it costs others there.
    const hasNewPath = moves || votes(host) !== voters.includes(host);
    const peers = [...before].filter(([one]) => (hasNewPath ? one.kind === kind : one === client));
    const added = longest - Math.max(...peers.map(([, usual]) => usual));
    const most =
      change.elections === 0 && !moves ? 0 : addedMax[kind === 'read' ? 'read' : 'write'];
    const text = `a ${kind} at ${host.name} takes ${added.toFixed(1)} ${unit} more`;
    assert.ok(added <= most + resolution, text);
  }
}

for (const [name, change] of Object.entries(changes)) {
  for (const unit of units) {
    test(`${name} fails no request, and adds no needless ${unit}`, async () => {
      for (let seed = 1; seed <= sample(1, 20); seed++) {
        const swarm = swarmOf(unit, change.voters ?? 3);
        await inMacroTask(() => withCluster(swarm, seed, (one) => check(one, change, unit)));
      }
    });
  }
}

test.run();
