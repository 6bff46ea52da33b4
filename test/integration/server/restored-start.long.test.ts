/**
 * Real servers in this process whose directories were restored: they end as one cluster with the
 * data, or say why they cannot. No directory that has accepted a write is given up.
 */

// time limit: 180 s

import * as fs from 'node:fs';
import * as os from 'node:os';
import * as path from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { type Client, connect } from '../../../src/service/client/connect.ts';
import type { ClusterStatus } from '../../../src/service/proto/client/client-messages.ts';
import type { Server } from '../../../src/service/server/server.ts';
import { saveBackup } from '../../../src/service/tools/backup/backup.ts';
import { restoreBackup } from '../../../src/service/tools/backup/restore-backup.ts';
import { soak } from '../../soak.ts';
import { freePort } from '../../support/process/free-port.ts';
import { createTestServer } from '../../support/server/test-server.ts';

const root = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-restored-'));
const timeoutMillis = 40_000;
const quiet = (): void => {};
const running = new Set<Server>();

/** A data directory and an address. */
class Host {
  readonly id: string;
  readonly address: string;
  readonly data = fs.mkdtempSync(path.join(root, 'data-'));
  server: Server | null = null;

  constructor(id: string, port: number) {
    this.id = id;
    this.address = `127.0.0.1:${port}`;
  }

  /** @param backup null: the directory stays empty */
  static async of(id: string, backup: string | null): Promise<Host> {
    const host = new Host(id, await freePort());
    if (backup !== null)
      await restoreBackup(path.join(root, backup), { id, data: host.data }, quiet);
    return host;
  }

  async start(peers: readonly Host[], more: { expect?: number; leader?: true } = {}) {
    const { id, data, address: listen } = this;
    const options = { id, data, listen, mdns: false, stabilisation: 200, ...more };
    this.server = await createTestServer({
      ...options,
      peers: peers.map(({ address }) => address),
    });
    running.add(this.server);
  }

  async use<T>(work: (client: Client) => Promise<T>): Promise<T> {
    const client = await connect({ server: this.server as Server, timeoutMillis });
    return work(client).finally(() => client.close());
  }

  value(): Promise<string> {
    return this.use(async (client) => String(Buffer.from((await client.get('key'))?.value ?? [])));
  }

  /** A status is computed on request, so there is no event to wait for. */
  async until(what: string, isSo: (status: ClusterStatus) => boolean): Promise<ClusterStatus> {
    for (const end = Date.now() + timeoutMillis; ; await pause(100)) {
      const status = (this.server as Server).status();
      if (isSo(status)) return status;
      assert.ok(Date.now() < end, `${this.id}: ${what}: ${JSON.stringify(status)}`);
    }
  }

  waitsFor(pattern: RegExp): Promise<ClusterStatus> {
    return this.until(String(pattern), (status) => pattern.test(JSON.stringify(status.self)));
  }
}

async function assertOneCluster(hosts: readonly Host[], value: string): Promise<void> {
  const ids = new Set<string | null>();
  for (const host of hosts) {
    const { clusterId } = await host.until('all vote', ({ members }) => {
      return members.filter(({ role }) => role === 'voter').length === hosts.length;
    });
    ids.add(clusterId);
    assert.is(await host.value(), value);
  }
  assert.is(ids.size, 1);
}

function three(...backups: readonly (string | null)[]) {
  const hosts = backups.map((backup, at) => Host.of(`s${at + 1}`, backup));
  return Promise.all(hosts) as Promise<[Host, Host, Host]>;
}

async function stopAll(): Promise<void> {
  await Promise.all([...running].map((server) => server.stop()));
  running.clear();
}

test.before(async () => {
  const old = await Host.of('old', null);
  await old.start([], { leader: true });
  await old.use(async (client) => {
    for (const name of ['monday', 'tuesday']) {
      await client.put('key', name);
      const from = { cluster: 'quorate', server: 'old', version: '0' };
      await saveBackup(path.join(root, name), from, await client.backup(), quiet);
    }
  });
  await stopAll();
});
test.after.each(stopAll);
test.after(() => fs.rmSync(root, { recursive: true, force: true }));

soak(
  'servers that name each other wait for all, over a restart too, and form a cluster',
  async () => {
    const all = await three('monday', 'monday', 'monday');
    const [s1, s2, s3] = all;
    await Promise.all([s1.start(all), s2.start(all)]);
    assert.is((await s1.waitsFor(/an answer of all its peers/)).clusterId, null);
    await s1.server?.stop();
    await Promise.all([s3.start(all), s1.start(all)]);
    await assertOneCluster(all, 'monday');
  },
);

test('with EXPECT, servers that name only the first one find each other', async () => {
  const all = await three('monday', 'monday', 'monday');
  await Promise.all(all.map((host) => host.start([all[0]], { expect: 3 })));
  await assertOneCluster(all, 'monday');
});

test('empty servers create no cluster beside a restored one, but join it', async () => {
  const all = await three(null, 'monday', null);
  const [s1, s2, s3] = all;
  await s2.start([await Host.of('absent', null)]);
  await Promise.all([s1, s3].map((host) => host.start(all, { expect: 2 })));
  for (const host of [s1, s3]) await host.waitsFor(/the cluster of s2/);
  await s2.server?.stop();
  await s2.start(all, { expect: 2 });
  await assertOneCluster(all, 'monday');
});

soak('a server that is restored late joins, and gets the writes since', async () => {
  const all = await three('monday', 'monday', 'monday');
  const [s1, s2, s3] = all;
  await s1.start(all, { leader: true });
  await s1.use((client) => client.put('key', 'new'));
  await Promise.all([s2.start(all), s3.start([s2])]);
  await assertOneCluster(all, 'new');
});

test('when the same backup is restored again, member by member, its data returns', async () => {
  const all = await three('monday', 'monday', 'monday');
  await Promise.all(all.map((host) => host.start(all)));
  await assertOneCluster(all, 'monday');
  await all[0].use((client) => client.put('key', 'a mistake'));
  for (const host of all) {
    const { id, data } = host;
    await host.server?.stop();
    fs.rmSync(data, { recursive: true });
    await restoreBackup(path.join(root, 'monday'), { id, data }, quiet);
    await host.start(all);
    if (host !== all[2]) await host.waitsFor(/from an earlier restore of this backup/);
  }
  await assertOneCluster(all, 'monday');
});

test('servers with different backups say so, and keep their data', async () => {
  const [s1, s2] = await three('monday', 'tuesday');
  await Promise.all([s1.start([s2]), s2.start([s1])]);
  await s1.waitsFor(/s2 was restored from another backup/);
  await s2.waitsFor(/s1 was restored from another backup/);
  await s2.server?.stop();
  await s2.start([]);
  assert.is(await s2.value(), 'tuesday');
  await s1.waitsFor(/s2 is in a cluster that did not begin with this backup/);
  await s1.server?.stop();
  await s1.start([]);
  assert.is(await s1.value(), 'monday');
});

test('a directory that has accepted writes is never given up for another cluster', async () => {
  const [s1, s2] = await three('monday', 'monday');
  for (const host of [s1, s2]) {
    await host.start([]);
    await host.use((client) => client.put('key', host.id));
  }
  await s2.server?.stop();
  await s2.start([s1]);
  assert.equal([await s1.value(), await s2.value()], ['s1', 's2']);
});

test('revisions and lease ids rise when the same or an older backup is restored', async () => {
  let before = [0, 0];
  for (const backup of ['tuesday', 'tuesday', 'monday']) {
    const host = await Host.of('s1', backup);
    await host.start([]);
    const after = await host.use(async (client) => [
      (await client.put('key', 'x')).revision,
      Number((await client.grantLease({ ttlMillis: 5000 })).id),
    ]);
    assert.ok(
      after.every((number, at) => number > (before[at] as number)),
      `${after} after ${before}`,
    );
    before = after;
    await stopAll();
  }
});

test.run();
