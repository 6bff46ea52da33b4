/**
 * Three real servers that were started with etcd's flags, and clients of gRPC that stay at their
 * server while leaders stop, die and change.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import * as messages from '../../src/front/etcd/etcd-messages.js';
import { EtcdClient } from '../etcd/etcd-client.js';
import { failureText, GrpcClient } from '../front/grpc-client.js';
import { freePort } from './free-port.js';
import { within } from './servers.js';

const folder = mkdtempSync(join(tmpdir(), 'quorate-etcd-cluster-'));

class Member {
  readonly name: string;
  readonly peerUrl: string;
  /** The port that `--listen-client-urls` opens. */
  readonly address: string;
  process: ReturnType<typeof spawn> | null = null;
  log = '';

  constructor(name: string, peerPort: number, clientPort: number) {
    this.name = name;
    this.peerUrl = `http://127.0.0.1:${peerPort}`;
    this.address = `127.0.0.1:${clientPort}`;
  }

  /** Starts it as a unit file would: some settings are flags, others variables. */
  async start(state = 'new'): Promise<void> {
    const flags = [
      '--name',
      this.name,
      `--listen-client-urls=http://${this.address}`,
      '--pre-vote',
    ];
    const env = {
      ...process.env,
      ETCD_INITIAL_CLUSTER_STATE: state,
      QUORATE_STABILISATION: '300',
      ETCD_DATA_DIR: join(folder, this.name),
      ETCD_LISTEN_PEER_URLS: this.peerUrl,
      ETCD_INITIAL_CLUSTER: members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(),
    };
    this.process = spawn(process.execPath, ['bin/quorate.js', 'etcd', ...flags], { env });
    const listening = new Promise<void>((resolve) => {
      this.process?.stderr?.on('data', (text) => {
        this.log += text;
        if (String(text).includes('"listening"')) resolve();
      });
    });
    await within(30_000, `${this.name} listens`, listening);
  }

  async end(signal: NodeJS.Signals): Promise<void> {
    if (this.process?.kill(signal) === true) await once(this.process, 'exit');
  }

  async post(path: string, body: object = {}) {
    const request = { method: 'POST', body: JSON.stringify(body) };
    return JSON.parse(await (await fetch(`http://${this.address}${path}`, request)).text());
  }
}

const members: Member[] = [];

async function until(what: string, holds: () => Promise<boolean>): Promise<void> {
  const giveUpAt = Date.now() + 60_000;
  while (!(await holds())) {
    if (Date.now() > giveUpAt)
      throw new Error(`${what}: ${members.map(({ log }) => log.slice(-999))}`);
    // Nothing announces what another process thinks.
    await new Promise((wake) => setTimeout(wake, 50));
  }
}

/** Waits until all three are alive. @returns the leader, then the others */
async function roles(): Promise<readonly [Member, Member, Member]> {
  let leader = '';
  await until('a whole cluster', async () => {
    const all = await Promise.all(members.map((member) => member.post('/v1/status')));
    leader = all[0].leader;
    return all.every((one) => one.leader === leader && one.fault_tolerance === '1');
  });
  const place = (member: Member): number => Number(member.name !== leader);
  return members.toSorted((a, b) => place(a) - place(b)) as [Member, Member, Member];
}

test.before(async () => {
  for (const name of 'abc') members.push(new Member(name, await freePort(), await freePort()));
  await Promise.all(members.map((member) => member.start()));
});

test.after(async () => {
  await Promise.all(members.map((member) => member.end('SIGKILL')));
  rmSync(folder, { recursive: true });
});

for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
  test(`after ${signal} for the leader, other clients see no error or duplicate`, async () => {
    const [leader, ...others] = await roles();
    assert.match(leader.log, 'these settings have no effect: pre-vote');
    const put = [messages.PutRequest, messages.PutResponse] as const;
    const clients = others.map(({ address }) => new EtcdClient(address));
    const errors: string[] = [];
    let puts = 0;
    let putsMax = Number.POSITIVE_INFINITY;
    let ending: Promise<unknown> | null = null;
    const write = async (client: EtcdClient): Promise<void> => {
      while (puts < putsMax) {
        puts += 1;
        const { code, error } = await client.call('KV/Put', put, { key: Buffer.from(signal) });
        if (code !== 0) errors.push(error);
        if (puts < 300) continue;
        ending ??= leader.end(signal).then(() => {
          putsMax = puts + 300;
        });
      }
    };
    await Promise.all(Array.from({ length: 16 }, (_, at) => write(clients[at % 2] as EtcdClient)));
    await ending;
    for (const client of clients) client.close();
    assert.equal(errors, []);
    const { kvs } = await others[0].post('/v3/kv/range?text', { key: signal });
    assert.is(Number(kvs[0].version), puts);
    await leader.start();
  });
}

test('MoveLeader works only at the leader', async () => {
  const [leader, next] = await roles();
  const { member_id: targetID } = (await next.post('/v3/maintenance/status')).header;
  const move = (at: Member) => at.post('/v3/maintenance/transfer-leadership', { targetID });
  assert.is((await move(next)).message, 'etcdserver: not leader');
  assert.equal(await move(leader), {});
  assert.is((await roles())[0], next);
});

test('a server that is cut off ends its follows, and reports that it is not ready', async () => {
  const [leader, follower, last] = await roles();
  const client = new GrpcClient(last.address);
  const follow = client.listen('Follow', {});
  await once(follow, 'data');
  await Promise.all([leader.end('SIGKILL'), follower.end('SIGKILL')]);
  const [error] = await within(30_000, 'the follow ends', once(follow, 'error'));
  assert.is(failureText(error), 'UNAVAILABLE NO_LEADER');
  assert.is((await fetch(`http://${last.address}/readyz`)).status, 503);
  client.close();
  await Promise.all([leader.start(), follower.start()]);
});

test('a new member joins, and only then can MemberRemove remove one of three', async () => {
  const [leader, removed] = await roles();
  const { member_id: ID } = (await removed.post('/v3/maintenance/status')).header;
  const remove = () => leader.post('/v3/cluster/member/remove', { ID });
  assert.match((await remove()).message, /start another server first/);
  const added = new Member('d', await freePort(), await freePort());
  members.push(added);
  await added.start('existing');
  await until('a standby', async () =>
    JSON.stringify(await leader.post('/v1/members')).includes('standby'),
  );
  const answer = await remove();
  const listed = await leader.post('/v3/cluster/member/list', { linearizable: true });
  const rest = members.filter((member) => member !== removed).map(({ name }) => name);
  for (const { members: all } of [answer, listed]) {
    assert.equal(all.map(({ name }: Member) => name).sort(), rest);
  }
});

test.run();
