/**
 * The verdict on health, against real writes. A cluster is brought into each state of a table. Then
 * every running server is asked for its verdict, and is sent a write.
 *
 * Property: a server says that writes work exactly if its write succeeds. It says so before the
 * write, so a failed write cannot be what has informed it.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { decodeTransfer } from '../../../src/core/transport/messages/transfer-codec.ts';
import type { ClusterStatus } from '../../../src/service/proto/client/client-messages.ts';
import type { ReplicaApi } from '../../../src/service/serving/api.ts';
import { encodeCommand } from '../../../src/service/state/commands/command-codec.ts';
import type { Command } from '../../../src/service/state/commands/commands.ts';
import { sample } from '../../soak.ts';
import { inMacroTask } from '../env/scheduler.ts';
import type { SimHost } from '../env/sim-host.ts';
import { infect } from '../faults/illnesses.ts';
import { blockWays } from '../faults/network-faults.ts';
import type { Illness } from '../zones.ts';
import { type CalmCluster, memberAt, withCluster } from './calm-cluster.ts';
import { calmSwarm } from './many-servers.ts';

/** The time in which a state shows in every verdict, and in which a write must succeed. */
const settleMillis = 8000;
const writeMillis = 3000;

const value = new Uint8Array(2000).fill(7);
const key = Uint8Array.of(97);
const put: Command = { op: 'put', tag: null, key, value, lease: 0, prevKv: false };

/** The servers of a cluster at its start, the leader first. */
type Hosts = readonly [SimHost, SimHost, SimHost, ...SimHost[]];

interface State {
  /** @default 3 */
  readonly servers?: number;
  /** The quota of each server, bytes. @default none */
  readonly quotaBytes?: number;
  readonly enter: (cluster: CalmCluster, hosts: Hosts) => void;
  /** What the running servers say, in the order of `Hosts`: their levels and the kinds found. */
  readonly said: RegExp;
}

function statusAt({ server }: SimHost): ClusterStatus {
  return server?.replica?.status() as ClusterStatus;
}

function at({ world, now }: CalmCluster, host: SimHost, call: (replica: ReplicaApi) => void): void {
  world.scheduler.at(now, host.process, () => call(host.server?.replica as ReplicaApi));
}

/** Sends a command. @returns a function that tells whether the command has been carried out */
function send(cluster: CalmCluster, host: SimHost, command: Command): () => boolean {
  let isDone = false;
  at(cluster, host, (replica) => {
    replica.execute(encodeCommand(command), (outcome) => {
      isDone = outcome.ok && outcome.value.kind !== 'rejected';
    });
  });
  return () => isDone;
}

/** Makes servers ill, and writes until their disks have noticed. */
function sicken(cluster: CalmCluster, illness: Illness, ...patients: SimHost[]): void {
  const { leader } = cluster;
  infect(cluster.world, illness, patients);
  const isNoticed = ({ reportsFullDisk }: SimHost) => illness !== 'full disk' || reportsFullDisk;
  do {
    send(cluster, leader, put);
    cluster.pass(30);
  } while (!patients.every(isNoticed));
}

function cut({ world }: CalmCluster, some: readonly SimHost[], others: readonly SimHost[]): void {
  const ways = some.flatMap((one) => others.map((other) => [one.number, other.number] as const));
  blockWays(world.network, [...ways, ...ways.map(([from, to]) => [to, from] as const)]);
}

/** Appends a record, lets it leave the memory, and flips a bit of it on the disks of `hosts`. */
function damageRecord(cluster: CalmCluster, ...hosts: SimHost[]): void {
  const records = [new Uint8Array(500).fill(0xab)];
  const append: Command = { op: 'append', tag: null, stream: 'old', records };
  cluster.until(send(cluster, cluster.leader, append), 'the record is not appended');
  for (let i = 0; i < 60; i++) cluster.until(send(cluster, cluster.leader, put), 'no write');
  cluster.pass(1000);
  for (const host of hosts) {
    host.diskFaults.add('rots');
    for (const name of host.contents.list('/data/log')) {
      const content = host.contents.get(`/data/log/${name}`);
      const position = Buffer.from(content?.bytes ?? []).indexOf(records[0] as Uint8Array);
      if (position >= 0) content?.flip(position + 9, 3);
    }
  }
}

/** The ways in which a server can meet a damaged record. */
const readers: Readonly<Record<string, (replica: ReplicaApi) => void>> = {
  'a backup': (replica) => {
    replica.backup({ backup: 1, after: null }, 'stale', (offer) => {
      assert.is(offer.ok && decodeTransfer(offer.value).type, 'offer');
      replica.backup({ backup: 1, after: { entriesAfter: 0, fileOffset: 0 } }, 'stale', () => {});
    });
  },
  'the shipper of the log': function ship(replica, from = 2) {
    replica.readLog(from, (read) => {
      const last = read.ok ? read.value.entries.at(-1) : undefined;
      if (last !== undefined) ship(replica, last.index + 1);
    });
  },
  'a reader': (replica) => {
    const range = { from: { seq: 1 }, backwards: false, limit: 1, bytesMax: 0 };
    replica.readRecords('old', range as never, 'stale', () => {});
  },
};

const states: Readonly<Record<string, State>> = {
  'all is well': { enter: () => {}, said: /^(healthy;){3}$/ },
  'there is one server': { servers: 1, enter: () => {}, said: /^healthy voters;$/ },
  'a voter is dead': { enter: (_, [, b]) => b.kill(true), said: /^(degraded dead;){2}$/ },
  'the leader was stopped': { enter: (_, [a]) => a.stop(), said: /^(degraded stopped;){2}$/ },
  'a voter was stopped, and then another has restarted': {
    enter: (cluster, [a, b]) => {
      b.stop();
      cluster.pass(2000);
      a.kill(false);
      a.start();
    },
    said: /^(degraded stopped;){2}$/,
  },
  'all have lost their power, and a voter never returns': {
    enter: (_, [a, b, c]) => {
      for (const host of [a, b, c]) host.kill(true);
      for (const host of [a, b]) host.start();
    },
    said: /^(degraded dead;){2}$/,
  },
  'a voter is drained': {
    enter: (cluster, [a, b]) => cluster.operate(a, { type: 'drain', name: b.name }),
    said: /^(degraded drained;){3}$/,
  },
  'two voters are dead': {
    enter: (_, [, b, c]) => {
      b.kill(true);
      c.kill(true);
    },
    said: /^unavailable majority/,
  },
  'the leader is cut off': {
    enter: (cluster, [a, b, c]) => cut(cluster, [a], [b, c]),
    said: /^unavailable majority[^;]*;(degraded dead;){2}$/,
  },
  'two followers have no link': {
    enter: (cluster, [, b, c]) => cut(cluster, [b], [c]),
    said: /^((healthy|degraded)[^;]* links;){3}$/,
  },
  'a follower has a full disk': {
    enter: (cluster, [, b]) => sicken(cluster, 'full disk', b),
    said: /^(degraded full;){3}$/,
  },
  'the leader has a full disk': {
    enter: (cluster, [a]) => sicken(cluster, 'full disk', a),
    said: /^(degraded full;){3}$/,
  },
  'two disks are full': {
    enter: (cluster, [, b, c]) => sicken(cluster, 'full disk', b, c),
    said: /^(unavailable majority[^;]*;){3}$/,
  },
  'one disk is full, and another voter is dead': {
    enter: (cluster, [, b, c]) => {
      sicken(cluster, 'full disk', b);
      c.kill(true);
    },
    said: /^(unavailable majority[^;]*;){2}$/,
  },
  'the only disk is full': {
    servers: 1,
    enter: (cluster, [a]) => sicken(cluster, 'full disk', a),
    said: /^unavailable majority full/,
  },
  'the disk of a follower hangs': {
    enter: (cluster, [, b]) => sicken(cluster, 'hung disk', b),
    said: /^degraded [^;]+;\w+ [^;]+;degraded [^;]+;$/,
  },
  'the disk of the leader hangs': {
    enter: (cluster, [a]) => sicken(cluster, 'hung disk', a),
    said: /^\w+ [^;]+;(degraded [^;]+;){2}$/,
  },
  'two disks hang': {
    enter: (cluster, [, b, c]) => sicken(cluster, 'hung disk', b, c),
    said: /^(unavailable [^;]+;){3}$/,
  },
  'all disks are slow': {
    enter: (cluster, hosts) => sicken(cluster, 'slow disk', ...hosts),
    said: /^((healthy|degraded slow);){3}$/,
  },
  'the data has reached its limit': {
    quotaBytes: 100_000,
    enter: (cluster, [a]) => {
      for (let i = 0; i < 60; i++) {
        send(cluster, a, { ...put, key: Uint8Array.of(98, i) });
        cluster.pass(60);
      }
    },
    said: /^(unavailable limit quota;){3}$/,
  },
  ...Object.fromEntries(
    Object.entries(readers).map(([reader, read]): [string, State] => [
      `${reader} has met a damaged record at the only server`,
      {
        servers: 1,
        enter: (cluster, [a]) => {
          damageRecord(cluster, a);
          at(cluster, a, read);
        },
        said: /^degraded damaged voters;$/,
      },
    ]),
  ),
  'two servers have a damaged record': {
    enter: (cluster, [a, b]) => {
      damageRecord(cluster, a, b);
      for (const host of [a, b]) at(cluster, host, readers['a backup'] as never);
    },
    said: /^(degraded( damaged)+;){3}$/,
  },
};

function check(cluster: CalmCluster, { enter, said }: State): void {
  cluster.pass(2000);
  const { leader } = cluster;
  const hosts = [leader, ...cluster.hosts.filter((host) => host !== leader)];
  enter(cluster, hosts as never);
  cluster.pass(settleMillis);
  const running = hosts.filter(({ isUp }) => isUp);
  const verdicts = running.map((host) => statusAt(host).verdict);
  const words = verdicts.map(({ level, findings }) => [level, ...findings.map(({ kind }) => kind)]);
  const text = words.map((some) => `${some.join(' ')};`).join('');
  const writes = running.map((host) => send(cluster, host, put));
  cluster.pass(writeMillis);
  assert.equal(
    verdicts.map(({ writesWork }) => writesWork),
    writes.map((isDone) => isDone()),
    `the verdicts are not what the writes do: ${text}`,
  );
  assert.ok(said.test(text), text);
}

function inCluster(state: Omit<State, 'enter' | 'said'>, script: (cluster: CalmCluster) => void) {
  const { servers = 3, quotaBytes: total } = state;
  const calm = calmSwarm(servers);
  const bounds = total === undefined ? {} : { stateBounds: { total, heap: 1e9 } };
  const raft = { ...calm.raft, tailBytesMax: 4096 };
  const swarm = { ...calm, ...bounds, raft, walTailBytesMax: 4096 };
  return async (): Promise<void> => {
    for (let seed = 1; seed <= sample(1, 10); seed++) {
      await inMacroTask(() => withCluster(swarm, seed, script));
    }
  };
}

for (const [name, state] of Object.entries(states)) {
  const script = (cluster: CalmCluster): void => check(cluster, state);
  test(`the verdict says whether writes work when ${name}`, inCluster(state, script));
}

test(
  'a standby keeps its role in an election, and a dead voter that was replaced is none',
  inCluster({}, (cluster) => {
    const { leader } = cluster;
    const [standby] = cluster.grow(1, 'any') as [SimHost];
    const roles = (of: SimHost) =>
      cluster.hosts.filter(({ isUp }) => isUp).map((host) => memberAt(host, of)?.role);
    cluster.until(() => roles(standby).every((role) => role === 'standby'), 'no standby');
    leader.kill(true);
    cluster.until(() => {
      assert.not.ok(roles(standby).includes('learner'), `at ${cluster.now}: ${roles(standby)}`);
      return roles(standby).every((role) => role === 'voter');
    }, 'the standby gets no vote');
    const endMillis = cluster.now + 3000;
    cluster.until(() => {
      assert.not.ok(roles(leader).includes('standby'), `at ${cluster.now}: ${roles(leader)}`);
      return cluster.now >= endMillis;
    }, 'the time does not pass');
    assert.equal(roles(leader), ['learner', 'learner', 'learner']);
    leader.start();
    cluster.until(() => roles(leader).every((role) => role === 'standby'), 'it stays a learner');
  }),
);

test.run();
