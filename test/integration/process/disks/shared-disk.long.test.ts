/**
 * Another program fills the disk of real servers, and takes every block that becomes free. A
 * deletion gets through in each protocol, and writes then go on within the servers' own files.
 */

// time limit: 900 s

import * as fs from 'node:fs';
import * as assert from 'uvu/assert';
import type { Client } from '../../../../src/service/client/client.ts';
import { namespaces, root, testWith, tool } from '../../../requirements.ts';
import { soakWith } from '../../../soak.ts';
import { AuthClient, bytes } from '../../../support/etcd/auth-client.ts';
import { quorate } from '../../../support/process/commands.ts';
import { eventually } from '../../../support/process/eventually.ts';
import { type ServerProcess, Servers, statusAt } from '../../../support/process/servers.ts';
import { type FileSystem, SmallDisk } from '../../../support/process/small-disk.ts';
import { ZkClient } from '../../../support/zookeeper/zk-client.ts';
import type { Request } from '../../../support/zookeeper/zk-codec.ts';

const needs = [root, namespaces('--mount'), tool('mkfs.ext4', 'lab')] as const;
const test = testWith(...needs);
const soak = soakWith(...needs);

const value = 'x'.repeat(100_000);
const oldCount = 100;

type Group = 'old' | 'kept';

/** One kind of data. No kind compacts the history: the servers must do that themselves. */
interface Data {
  write(group: Group, number: number): Promise<unknown>;
  removeOld(): Promise<unknown>;
}

const kindsOfData = {
  keys: async (client: Client): Promise<Data> => ({
    write: (group, number) => client.put(`${group}/${number}`, value),
    removeOld: () => client.delete({ prefix: 'old/' }),
  }),
  "a lease's keys by etcd's API": async (_: Client, address: string): Promise<Data> => {
    const must: AuthClient['must'] = (method, request) => {
      const etcd = new AuthClient(address);
      return etcd.must(method, request).finally(() => etcd.close());
    };
    await must('Lease/LeaseGrant', { ID: 7n, TTL: 3600n });
    return {
      write: (group, number) => {
        const lease = group === 'old' ? 7n : 0n;
        return must('KV/Put', { key: bytes(`${group}/${number}`), value: bytes(value), lease });
      },
      removeOld: () => must('Lease/LeaseRevoke', { ID: 7n }),
    };
  },
  znodes: async (_: Client, address: string): Promise<Data> => {
    const must = async (requests: readonly Request[]): Promise<void> => {
      const zk = await ZkClient.connect(address);
      try {
        for (const request of requests) assert.is((await zk.call(request)).error, 0, request.path);
      } finally {
        zk.close();
      }
    };
    const paths = Array.from({ length: oldCount }, (_, number) => `/old${number}`);
    return {
      write: (group, number) => must([{ op: 'create', path: `/${group}${number}`, data: value }]),
      removeOld: () => must(paths.map((path) => ({ op: 'delete', path }))),
    };
  },
  records: async (client: Client): Promise<Data> => ({
    write: (group) => client.append(value, { stream: group }),
    removeOld: () => client.trim(oldCount + 1, { stream: 'old' }),
  }),
  'a stream': async (client: Client): Promise<Data> => ({
    write: (group) => client.append(value, { stream: group }),
    removeOld: () => client.deleteStream('old'),
  }),
};

/** Servers, of which some have a small disk, with a data directory in it. */
class Stage {
  readonly servers = new Servers(['--stabilisation', '300', '--state-bytes-max', '0']);
  readonly disks = new Map<ServerProcess, SmallDisk>();

  async place(name: string, kind: FileSystem | null): Promise<ServerProcess> {
    if (kind === null) return await this.servers.place(name);
    const disk = SmallDisk.mount(`${this.servers.directory}/${name}`, '80m', kind);
    const server = await this.servers.place(name);
    this.disks.set(Object.assign(server, { data: `${disk.directory}/data` }), disk);
    return server;
  }

  areStoresBelow(bytesMax: number): boolean {
    return [...this.disks.keys()].every(({ data }) => {
      const files = fs.readdirSync(`${data}/store`).map((name) => `${data}/store/${name}`);
      return files.every((file) => fs.statSync(file).size < bytesMax);
    });
  }

  async areFull(isFull: boolean): Promise<boolean> {
    const statuses = await Promise.all([...this.disks.keys()].map((one) => statusAt(one.address)));
    return statuses.every(({ self }) => (self.alarm !== null) === isFull);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const server of this.servers.all) await server.kill();
    for (const disk of this.disks.values()) disk.unmount();
    await this.servers.stopAll();
  }
}

interface Script {
  readonly data: keyof typeof kindsOfData;
  /** The disk of each server, the leader's first; null: it is large. */
  readonly disks: readonly (FileSystem | null)[];
  readonly restarts?: boolean;
}

async function run({ data: kind, disks, restarts = false }: Script): Promise<void> {
  await using stage = new Stage();
  const { servers } = stage;
  for (const [at, disk] of disks.entries()) await servers.start(await stage.place(`s${at}`, disk));
  const { members } = await servers.untilVoters(disks.length);
  const client = await servers.client({ timeoutMillis: 5000 });
  const { address } = servers.all.find((one) => !stage.disks.has(one)) ?? servers.byName('s0');
  const data = await kindsOfData[kind](client, address);
  for (let number = 0; number < oldCount; number++) await data.write('old', number);
  // Until its next checkpoint each store has another surplus. Disks that fill far apart would
  // strand the first of them.
  if (stage.disks.size > 1) await eventually('a checkpoint', () => stage.areStoresBelow(18e6));
  for (const disk of stage.disks.values()) disk.keepFull();
  let number = 0;
  // A server that is the last with space takes no writes, so a majority is enough.
  for (let failures = 0; failures < 2 && !(await stage.areFull(true));) {
    failures = await data.write('kept', number++).then(
      () => 0,
      () => failures + 1,
    );
    assert.ok(number < 400, 'the disks take everything');
  }
  for (const server of restarts ? stage.disks.keys() : []) {
    assert.is(await server.stop(), 0);
    await servers.start(server);
    await servers.leader();
  }
  await data.removeOld();
  await eventually('room on all disks', () => stage.areFull(false));
  const leader = await servers.leader();
  await eventually('that the leader knows', async () => {
    return (await statusAt(leader.address)).members.every(({ disk }) => disk !== 'full');
  });
  for (let count = 0; count < 10; count++) await data.write('kept', number++);
  const after = await servers.until('all have it', (status) => {
    return status.members.every(({ matchIndex }) => matchIndex === status.lastIndex);
  });
  assert.equal(
    after.members.map(({ memberId }) => memberId),
    members.map(({ memberId }) => memberId),
    'no member has lost its data',
  );
}

const scripts: readonly [typeof test | typeof soak, string, Script][] = [
  [test, 'a lone server', { data: 'znodes', disks: ['ext4'], restarts: true }],
  [test, 'a lone server', { data: 'records', disks: ['tmpfs'] }],
  [
    test,
    'all servers',
    { data: "a lease's keys by etcd's API", disks: ['tmpfs', 'ext4', 'tmpfs'] },
  ],
  [test, 'a follower', { data: 'keys', disks: [null, null, 'ext4'] }],
  [soak, 'a lone server', { data: 'keys', disks: ['tmpfs'], restarts: true }],
  [soak, 'all servers', { data: 'a stream', disks: ['ext4', 'tmpfs', 'tmpfs'] }],
  [soak, 'the leader', { data: 'records', disks: ['tmpfs', null, null] }],
  [soak, 'both followers', { data: 'znodes', disks: [null, 'tmpfs', 'tmpfs'] }],
];

for (const [declare, who, script] of scripts) {
  declare(`deleting ${script.data} gives room to ${who}`, () => run(script));
}

test('a follower that is far behind joins again once the data fits', async () => {
  await using stage = new Stage();
  const { servers } = stage;
  for (const name of ['a', 'b']) await servers.start(await stage.place(name, null));
  const small = await servers.start(await stage.place('small', 'tmpfs'));
  await servers.untilVoters(3);
  const client = await servers.client({ only: servers.byName('a') });
  for (let number = 0; number < 1000; number++) await client.put(`${number % 5}/${number}`, value);
  await small.says('the disk is full');
  await eventually('the advice', async () => {
    const { out } = await quorate(['members', 'why', 'small', '-t', servers.byName('a').address]);
    return /free space on its disk.* takes \d+ MiB now.* have \d+ MiB/s.test(out);
  });
  for (const prefix of ['0/', '1/', '2/']) await client.delete({ prefix });
  await eventually(
    'its return',
    async () => {
      const one = (await client.status()).members.find(({ name }) => name === 'small');
      return one?.role === 'voter' && one.memberId > 1000;
    },
    120_000,
  );
  assert.ok(await stage.areFull(false));
  // 40 MB of keys are left, so their snapshot has not fitted beside their store.
  await servers.byName('b').kill();
  await client.put('written', 'without b');
  const reader = await servers.client({ only: small });
  assert.is((await reader.get('4/999', { consistency: 'stale' }))?.value.length, value.length);
});

test('deleting a stream of keyed records gives room in the store', async () => {
  await using stage = new Stage();
  await stage.servers.start(await stage.place('only', 'tmpfs'));
  const client = await stage.servers.client();
  for (let round = 0; round < 20; round++) {
    const keys = Array.from({ length: 500 }, (_, at) => `${at}/${round}`.padEnd(250, 'k'));
    await Promise.all(keys.map((key) => client.append('x', { stream: 'old', key })));
  }
  for (const disk of stage.disks.values()) disk.keepFull();
  const impatient = await stage.servers.client({ timeoutMillis: 2000 });
  for (let number = 0; !(await stage.areFull(true)); number++) {
    await impatient.put(`kept/${number}`, value).catch(() => {});
  }
  await client.deleteStream('old');
  await eventually('room on the disk', () => stage.areFull(false));
  for (let number = 0; number < 20; number++) await client.put(`more/${number}`, value);
});

const firstStarts = [
  ['as the leader', 'ext4', ['--leader'], 1],
  ['after a search', 'tmpfs', [], 1],
  ['with two others', 'tmpfs', ['--expect', '3'], 3],
] as const;

for (const [how, kind, flags, count] of firstStarts) {
  test(`a new server on a full disk waits, and then creates its cluster ${how}`, async () => {
    await using stage = new Stage();
    const { servers } = stage;
    const small = await stage.place('small', kind);
    const disk = stage.disks.get(small) as SmallDisk;
    const others: ServerProcess[] = [];
    for (let at = 1; at < count; at++) others.push(await servers.add(`other${at}`, { flags }));
    const options = { flags, peers: others.map(({ address }) => address) };
    disk.fill();
    // The second start has space for its lock, but not for its cluster.
    for (const freeBytes of [0, 4096]) {
      disk.free(freeBytes);
      const from = small.lines.length;
      small.launch(options);
      await small.says('the disk is full', { from, millis: 60_000 });
      if (freeBytes === 0) assert.is(await small.stop(), 0, small.tail());
    }
    disk.free();
    await small.says('the disk has space again');
    await servers.untilVoters(count);
    assert.is((await (await servers.client()).append('first')).seq, 1);
  });
}

test.run();
