/**
 * `quorate top` and `quorate disconnect` with real servers: a drill of the troubleshooting guide,
 * the clients of all protocols, the largest prefixes, and what a caller must not see.
 */

import * as fs from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { KVDefinition, WatchDefinition } from '../../../src/proto/generated/etcdserverpb/kv.ts';
import { QuorateDefinition } from '../../../src/proto/generated/quorate/v1/quorate.ts';
import { type Client, connect } from '../../../src/service/client/connect.ts';
import type { TopReport } from '../../../src/service/client/types/top-shapes.ts';
import { rangeOfNames } from '../../../src/service/state/commands/permission-names.ts';
import { password, secret, withStage } from '../../support/access/stage.ts';
import { CommandStage, closeStages, runWith } from '../../support/cli/command-stage.ts';
import { ConsoleStage } from '../../support/console/console-stage.ts';
import { EtcdClient } from '../../support/etcd/etcd-client.ts';
import { eventually } from '../../support/process/eventually.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';
import { text } from '../../support/state/fixtures.ts';
import { ZkClient } from '../../support/zookeeper/zk-client.ts';

const commands = new CommandStage();

/** What a command line prints, with one space between the cells of a table. */
async function quorate(client: Client, line: string): Promise<string> {
  return (await commands.run(() => runWith(client, line))).join('\n').replace(/ +/g, ' ');
}

function times<T>(count: number, make: (at: number) => T): Promise<Awaited<T>[]> {
  return Promise.all(Array.from({ length: count }, (_, at) => make(at)));
}

/** The samples of the console's view Load. */
async function loadOf(address: string, authorization: string): Promise<{ requests?: number }[]> {
  const headers = { authorization, 'content-type': 'application/json' };
  const body = JSON.stringify({ queries: [{ get_load: { minutes: 15 } }] });
  const url = `http://${address}/console/Subscribe`;
  const response = await fetch(url, { method: 'POST', headers, body });
  let lines = '';
  for await (const part of response.body ?? []) {
    lines += Buffer.from(part);
    const [line] = /^.*get_load.*\n/m.exec(lines) ?? [];
    if (line !== undefined) return JSON.parse(line).result.get_load.samples ?? [];
  }
  throw new Error(`no load in ${lines}`);
}

function namesOf(rows: TopReport['largest'] | TopReport['busiest']): readonly string[] {
  return rows.map(({ space, prefix }) => `${space} ${Buffer.from(prefix)}`);
}

test('the drill: an operator finds and stops a client that floods a prefix at another server', () =>
  withDirectory((directory) => {
    const auditLog = `${directory}/audit.log`;
    return withStage({ id: 'a', auditLog }, async (stage) => {
      const { operator } = stage;
      const own = { listen: '127.0.0.1:0', mdns: false, secret, console: 'off' } as const;
      const data = `${directory}/b`;
      await using other = await createTestServer({ ...own, id: 'b', data, peers: [stage.address] });
      await stage.addUser('ann', [
        { access: 'readWrite', key: text('jobs/'), end: text('jobs0') },
        { access: 'readWrite', key: text('lock/'), end: text('lock0') },
        { access: 'write', ...rangeOfNames({ on: 'topics', name: text('news'), isPrefix: false }) },
      ]);
      await eventually('two members', () => other.status().members.length === 2);
      const targets = [other.addresses[0] as string];
      const stays = { targets, inOrder: true, preferLeader: false, attemptTimeoutMillis: 20_000 };
      await using ann = await connect({ ...stays, user: 'ann', password, timeoutMillis: 30_000 });
      const lock = await ann.lock('l', { ttlMillis: 600_000 });
      const flood = () => times(300, (at) => ann.put(`jobs/retry/${at}`, 'x'));
      await flood();

      const shown = await quorate(operator, 'top --limit 20');
      const [, address] = /MAIN CLIENT\njobs\/retry\/ keys .* (\S+) ann\n/.exec(shown) ?? [];
      assert.match(shown, `WATCHES\n${address} ann library b `);
      assert.match(shown, new RegExp(`\nPut jobs/retry/\\d+ .* ${address} ann`));
      assert.match(await quorate(ann, 'top'), /^error: .*root/);
      assert.match(await quorate(ann, `disconnect ${address}`), /^error: .*root/);

      assert.match(await quorate(operator, `disconnect ${address} --server a`), 'no client was');
      assert.is(
        await quorate(operator, `disconnect ${address}`),
        `${address} was disconnected from b`,
      );
      // It comes back, and still has its lock.
      await ann.put('jobs/guarded', 'x', { fence: lock });
      const { clients } = JSON.parse(await quorate(operator, 'top --json')) as TopReport;
      const hers = clients.filter(({ user }) => user === 'ann');
      assert.equal(hers.map(({ isClosed }) => isClosed).sort(), [false, true]);
      assert.not.ok(hers.some((one) => one.address === address));

      await times(100, () => ann.broadcast('news'));
      assert.ok(namesOf((await operator.top({ limit: 50 })).busiest).includes('topics news'));

      await quorate(operator, 'user limit ann --requests-per-second 20');
      const limited = flood().catch((error) => error.code);
      await eventually('errors of ann', async () => {
        const { clients } = await operator.top();
        return clients.some((one) => one.user === 'ann' && one.errorsPerSecond > 0);
      });
      await quorate(operator, 'role revoke ann jobs/ --prefix');
      assert.is(await limited, 'PERMISSION_DENIED');

      // Her requests are in the console of the other server, although that of hers is off.
      const authorization = await stage.token('root');
      await eventually('her requests in the console', async () => {
        const samples = await loadOf(stage.address, authorization);
        return samples.some(({ requests = 0 }) => requests > 20);
      });

      await other.stop();
      assert.match(await quorate(operator, 'top'), /\nwithout b: .*\nCLIENT/);
      assert.match(await quorate(operator, 'disconnect x:1'), 'b did not answer');
      const lines = await eventually('the last line of the audit log', () => {
        const all = fs.readFileSync(auditLog, 'utf8').split('\n');
        return all.some((line) => line.includes('"unknown"')) && all;
      });
      const audited = lines.filter((line) => line.includes('"disconnectClient"'));
      assert.equal(
        audited.map((line) => JSON.parse(line)).map(({ targets, result }) => [...targets, result]),
        [
          [{ client: address, server: 'a' }, 'NOT_FOUND'],
          [{ client: address, server: 'b' }, 'ok'],
          [{ client: 'x:1', server: '' }, 'unknown'],
        ],
      );
    });
  }));

test('clients of all protocols show with their users and watches, and can be disconnected', () =>
  withStage({}, async (stage) => {
    const { operator, address } = stage;
    const token = await stage.token('root');
    const [etcd, grpc] = [new EtcdClient(address), new EtcdClient(address)];
    using _ = { [Symbol.dispose]: () => [etcd, grpc].map((one) => one.close()) };
    [etcd.token, grpc.token] = [token, token];
    const [{ put }, { watch }] = [KVDefinition.methods, WatchDefinition.methods];
    await etcd.call('KV/Put', [put.requestType, put.responseType], { key: text('e') });
    const watches = etcd.open('Watch/Watch', [watch.requestType, watch.responseType]);
    await times(3, () => watches.send({ create_request: { key: text('e') } }));
    for (let left = 3; left > 0; left--) await watches.next();
    const { requestType, responseType } = QuorateDefinition.methods.watch;
    const how = { isUnary: true, name: 'quorate.v1' };
    const own = grpc.open('Quorate/Watch', [requestType, responseType], how);
    own.send({ key: text('g') });
    await own.next();
    const body = JSON.stringify({ stream: 'j', records: ['x'.repeat(50_000)] });
    const init = { method: 'POST', body, headers: { authorization: token } };
    assert.ok((await fetch(`http://${address}/v1/append?text`, init)).ok);
    const zk = await stage.zooKeeper(`root:${password}`);
    await zk.call({ op: 'create', path: '/z', flags: 1 });
    for (const path of ['/z', '/none']) await zk.call({ op: 'exists', path, watch: true });

    const rows = async () => {
      const { clients } = await operator.top({ sortBy: 'watches' });
      const open = clients.filter(({ isClosed, user }) => !isClosed && user === 'root');
      return open.map(({ protocol, watches }) => `${protocol} ${watches}`).sort();
    };
    assert.equal(await rows(), ['etcd 3', 'grpc 1', 'json 0', 'library 0', 'zookeeper 2']);
    const top = await operator.top({ sortBy: 'bytes' });
    assert.equal([top.clients[0]?.protocol, namesOf(top.busiest)[0]], ['json', 'streams j']);
    const busiest = namesOf((await operator.top()).busiest);
    for (const name of ['keys e', 'keys g', 'znodes /z']) assert.ok(busiest.includes(name), name);

    own.close();
    watches.close();
    await eventually('the end of the watches', async () => {
      const all = await rows();
      return all.includes('etcd 0') && all.includes('grpc 0');
    });
    const closed = new Promise<void>((done) => {
      zk.onClose = done;
    });
    const found = top.clients.find(({ protocol }) => protocol === 'zookeeper');
    await operator.disconnectClient(found?.address as string);
    await closed;
    const again = await ZkClient.connect(address, { session: zk.session });
    await again.call({ op: 'auth', scheme: 'digest', data: `root:${password}` });
    assert.is((await again.call({ op: 'exists', path: '/z' })).stat?.owner, zk.session?.id);
    again.close();
  }));

test('the largest prefixes have exact sizes, and an ACL hides znodes from all lists', async () => {
  await using stage = await ConsoleStage.start();
  const { client } = stage;
  const name = (at: number): string => String(at).padStart(4, '0');
  await times(1200, (at) => client.put(`app/users/${name(at)}/x`, 'v'.repeat(84)));
  await times(40, (at) => client.put(`app/\xe4/${name(at)}`, 'v'.repeat(989)));
  await times(250, (at) => client.append('r'.repeat(200), { stream: `logs/${name(at)}` }));
  const zk = await ZkClient.connect(stage.address);
  await zk.call({ op: 'auth', scheme: 'digest', data: 'ann:x' });
  await zk.call({ op: 'create', path: '/open' });
  const acl = [{ perms: 31, scheme: 'auth', id: '' }];
  await zk.call({ op: 'create', path: '/open/hidden', acl });
  await zk.call({ op: 'create', path: '/open/hidden/secret', data: 'z'.repeat(50_000) });
  zk.close();

  const { largest } = await eventually('the sizes', async () => {
    const top = await client.top({ limit: 50 });
    return !top.isMeasuring && top;
  });
  const sizes = namesOf(largest).map((one, at) => [one, largest[at]?.count, largest[at]?.bytes]);
  assert.equal(sizes, [
    ['keys app/', 1240, 160_000],
    ['keys app/users/', 1200, 120_000],
    ['znodes /open/hidden/secret', 1, 50_019],
    ['streams logs/', 250, 50_000],
    ['keys app/\xe4/', 40, 40_000],
  ]);

  const again = await ZkClient.connect(stage.address);
  await again.call({ op: 'setData', path: '/open/hidden/secret', data: 'z'.repeat(50_000) });
  again.close();
  const anonymous = JSON.stringify(
    await stage.json('/v1/top?text', { limit: 50, sort_by: 'bytes' }),
  );
  assert.not.match(anonymous, /hidden|secret/);
  assert.match(anonymous, '"operation":"setData","space":"znodes","name":"/open/"');
  assert.match(anonymous, '"prefix":"/open/","count":"2"');
  assert.ok(
    namesOf((await client.top({ sortBy: 'bytes' })).busiest).includes('znodes /open/hidden/secret'),
  );
});

test.after(closeStages);
test.run();
