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
import * as kvProto from '../../../../src/proto/generated/etcdserverpb/kv.ts';
import { failureText, GrpcClient } from '../../../support/api/grpc-client.ts';
import { EtcdClient } from '../../../support/etcd/etcd-client.ts';
import { eventually } from '../../../support/process/eventually.ts';
import { freePort } from '../../../support/process/free-port.ts';
import { within } from '../../../support/process/servers.ts';

const directory = mkdtempSync(join(tmpdir(), 'quorate-etcd-cluster-'));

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
      ETCD_DATA_DIR: join(directory, this.name),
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

/** Names a state in an error, with the end of each member's log. */
function withLogs(what: string): () => string {
  return () => `${members.map(({ log }) => log.slice(-999))}\n${what}`;
}

/** Waits until all three are ready and have one leader. @returns the leader, then the others */
async function roles(): Promise<readonly [Member, Member, Member]> {
  let leader = '';
  await eventually(withLogs('a whole cluster'), async () => {
    // A server that has not caught up may still send its clients away (docs/adr/0025).
    const ready = await Promise.all(
      members.map(({ address }) => fetch(`http://${address}/readyz`)),
    );
    if (!ready.every(({ ok }) => ok)) return false;
    const all = await Promise.all(members.map((member) => member.post('/v1/status')));
    leader = all[0].leader?.name ?? '';
    return all.every((one) => one.leader?.name === leader && one.fault_tolerance === '1');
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
  rmSync(directory, { recursive: true });
});

for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
  test(`after ${signal} for the leader, other clients see no error or duplicate`, async () => {
    const [leader, ...others] = await roles();
    assert.match(leader.log, 'these settings have no effect: pre-vote');
    const put = [kvProto.PutRequest, kvProto.PutResponse] as const;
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
  assert.is((await fetch(`http://${last.address}/health`)).status, 503);
  assert.is((await fetch(`http://${last.address}/health?serializable=true`)).status, 200);
  client.close();
  await Promise.all([leader.start(), follower.start()]);
});

/** The members as one server lists them: name, client URL and whether it is a learner. */
async function listAt(member: Member): Promise<string> {
  const list = await member.post('/v3/cluster/member/list', { linearizable: true });
  const line = ({ name, clientURLs, isLearner }: Record<string, unknown>) =>
    `${name} ${clientURLs} ${isLearner}`;
  return list.members.map(line).sort().join();
}

function expectedList(learner?: Member): string {
  const line = (one: Member) => `${one.name} http://${one.address} ${one === learner || undefined}`;
  return members.map(line).sort().join();
}

async function idOf(member: Member): Promise<string> {
  return (await member.post('/v3/maintenance/status')).header.member_id;
}

/** Removes a member through another one. */
async function remove(at: Member, ID: string, member: Member): Promise<void> {
  const answer = await at.post('/v3/cluster/member/remove', { ID });
  members.splice(members.indexOf(member), 1);
  await member.end('SIGKILL');
  assert.is(answer.members?.length, members.length, answer.message);
  assert.is(await listAt(at), expectedList());
}

test('a dead member is replaced as in etcd: remove, add, start, promote', async () => {
  const [leader, follower, dead] = await roles();
  await eventually(
    withLogs('client URLs'),
    async () => (await listAt(follower)) === expectedList(),
  );
  const change = (what: string, body: object) => follower.post(`/v3/cluster/member/${what}`, body);
  const deadId = await idOf(dead);
  await dead.end('SIGKILL');
  await remove(follower, deadId, dead);
  assert.is(JSON.stringify(await leader.post('/v1/members')).match(/voter/g)?.length, 2);

  const added = new Member('d', await freePort(), await freePort());
  assert.match((await change('add', { peerURLs: [leader.peerUrl] })).message, /already exists/);
  assert.match((await change('add', { peerURLs: ['d:2380'] })).message, /URLs are invalid/);
  // Both begin with the same listings, and neither is lost.
  const [{ member: mistake }, { member: announced }] = await Promise.all([
    change('add', { peerURLs: ['http://mistake:1'] }),
    change('add', { peerURLs: ['http://old:1'], isLearner: true }),
  ]);
  const { ID } = announced;
  assert.is((await change('remove', { ID: mistake.ID })).members.length, 3);
  const updated = await change('update', { ID, peerURLs: [added.peerUrl] });
  assert.equal(updated.members.at(-1), { ID, peerURLs: [added.peerUrl], isLearner: true });
  assert.match((await change('promote', { ID })).message, /which is in sync with leader$/);

  members.push(added);
  await added.start('existing');
  await eventually(
    withLogs('a learner'),
    async () => (await listAt(leader)) === expectedList(added),
  );
  await eventually(
    withLogs('its status'),
    async () => (await added.post('/v3/maintenance/status')).isLearner,
  );
  const promoted = await change('promote', { ID });
  assert.equal([promoted.header !== undefined, promoted.members?.length], [true, 3]);
  await eventually(withLogs('the line for scripts'), async () =>
    added.log.includes('ready to serve client'),
  );
  assert.match((await change('promote', { ID })).message, /can only promote a learner member$/);
  assert.equal([await listAt(added), await idOf(added)], [expectedList(), ID]);
});

test('a cluster shrinks to one member, but not to none', async () => {
  const [leader, second, last] = await roles();
  const [leaderId, secondId, lastId] = [await idOf(leader), await idOf(second), await idOf(last)];
  await remove(last, leaderId, leader);
  await remove(last, secondId, second);
  const rejected = await last.post('/v3/cluster/member/remove', { ID: lastId });
  assert.match(rejected.message, /not enough started members/);
  assert.ok((await last.post('/v3/kv/put?text', { key: 'alone' })).header);
});

test.run();
