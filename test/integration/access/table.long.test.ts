/**
 * Calls each operation of each interface as five kinds of clients. The results must be what the
 * operation's row in operations.ts says. The tables in docs/reference/permissions.md show what each
 * operation needs; REWRITE=1 writes them.
 */

import { readFileSync, writeFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { calls as consoleCalls } from '../../../src/addons/console/backend/console-front.ts';
import { etcdApi } from '../../../src/addons/etcd/front/etcd-api.ts';
import { adminPages } from '../../../src/addons/zookeeper/front/monitoring.ts';
import { silentLog } from '../../../src/core/base/log.ts';
import { nodeClock as clock } from '../../../src/core/base/node-clock.ts';
import { decode } from '../../../src/core/wire/protobuf.ts';
import { Logins } from '../../../src/service/api/auth/logins.ts';
import type { Api, Backend } from '../../../src/service/api/common/api.ts';
import type { Method } from '../../../src/service/api/grpc/methods.ts';
import { quorateApi } from '../../../src/service/api/quorate/quorate-api.ts';
import {
  actions,
  type Permission,
  spaces,
} from '../../../src/service/state/commands/auth-commands.ts';
import {
  rangeOfNames,
  validateAccess,
} from '../../../src/service/state/commands/permission-names.ts';
import {
  callBatch,
  callGrpc,
  callHttp,
  callZooKeeper,
  requestBytes,
} from '../../support/access/callers.ts';
import * as operations from '../../support/access/operations.ts';
import { password, type Stage, withStage } from '../../support/access/stage.ts';
import { EtcdClient } from '../../support/etcd/etcd-client.ts';
import { text } from '../../support/state/fixtures.ts';
import type { ZkClient } from '../../support/zookeeper/zk-client.ts';
import type { Request } from '../../support/zookeeper/zk-codec.ts';

const page = 'docs/reference/permissions.md';
const marker =
  '<!-- test/integration/access/table.long.test.ts writes the rest of this page. -->\n';

/** A client with its identity. */
interface Who {
  readonly name: string;
  token: string | undefined;
  readonly zooKeeper: ZkClient;
}

/** Makes a call. @returns whether it was allowed */
type Call = (who: Who) => Promise<boolean>;

/** A row of a table. All its calls must have the same result. */
interface Operation {
  readonly name: string;
  readonly needs: operations.Needs;
  readonly calls: readonly Call[];
}

/** A method of `quorate.v1` in a batch, and a write also in a session. */
function batchCalls(address: string, name: string, method: Method, request: Uint8Array): Call[] {
  const ways = 'handle' in method ? ('write' in method ? [false, true] : [false]) : [];
  return ways.map(
    (inSession) =>
      ({ token }) =>
        callBatch(address, token, { method: name, request }, inSession),
  );
}

/** Each method by gRPC and as JSON, and each page. */
function operationsOf(
  api: Api,
  rows: typeof operations.etcdMethods,
  { address }: Stage,
  client: EtcdClient,
) {
  const all = new Map<string, Call[]>(Object.keys(rows).map((name) => [name, []]));
  for (const [service, methods] of Object.entries(api.services)) {
    for (const [name, method] of Object.entries(methods)) {
      const path = `${service}/${name}`;
      const row = service.startsWith('grpc.') ? path.slice(service.lastIndexOf('.') + 1) : name;
      const [, request = {}] = rows[row] ?? assert.unreachable(`${path} has no row`) ?? [];
      const bytes = service.startsWith('quorate.') ? requestBytes(name, request) : null;
      const message = bytes === null ? request : (decode(method.request, bytes) as object);
      all
        .get(row)
        ?.push(({ token }) => callGrpc(Object.assign(client, { token }), [path, method], message));
      if (bytes !== null) all.get(row)?.push(...batchCalls(address, name, method, bytes));
      const json = Object.keys(api.jsonPaths).find((one) => api.jsonPaths[one] === path);
      if (json)
        all.get(row)?.push(({ token }) => callHttp(`http://${address}${json}`, token, request));
    }
  }
  const pages = Object.keys(api.pages ?? {}).map((path) => get(address, [path], 'nothing'));
  return [
    ...Array.from(all, ([name, calls]) => ({ name, needs: rows[name]?.[0] ?? '', calls })),
    ...pages,
  ];
}

function get(
  address: string,
  paths: readonly string[],
  needs: string,
  name = `GET ${paths}`,
): Operation {
  return {
    name,
    needs,
    calls: paths.map(
      (path) =>
        ({ token }) =>
          callHttp(`http://${address}${path}`, token),
    ),
  };
}

function zooKeeperOperations(stage: Stage): readonly Operation[] {
  const requests = Object.entries(operations.zooKeeperRequests).map(([name, [needs, fields]]) => {
    const call: Call = async (who) => {
      const client = name === 'closeSession' ? await stage.zooKeeper() : who.zooKeeper;
      return callZooKeeper(client, { ...fields, op: name } as Request);
    };
    return { name, needs, calls: [call] };
  });
  const paths = Object.keys(adminPages({} as never));
  const isFree = (path: string): boolean => /ruok|isro|is_read_only|srvr|server_stats/.test(path);
  return [
    ...requests,
    get(stage.address, paths.filter(isFree), 'nothing', 'GET /commands/ruok, isro, srvr'),
    get(
      stage.address,
      paths.filter((path) => !isFree(path)),
      'read metrics',
      'GET /commands/WORD for all other reports',
    ),
  ];
}

function consoleOperations({ address }: Stage): readonly Operation[] {
  const post = (name: string, paths: readonly string[]): Operation => {
    const call =
      (path: string): Call =>
      ({ token }) =>
        callHttp(
          `http://${address}/console/${path}`,
          token,
          path === 'TransferLeader' ? { name: 'none' } : {},
        );
    return { name, needs: 'root', calls: paths.map(call) };
  };
  // A backup starts a program, which takes seconds. All actions have the same check.
  const quick = consoleCalls.write.filter((name) => name !== 'SaveBackup');
  return [
    post('viewing anything in the console', consoleCalls.read),
    post('any action in the console', quick),
    get(address, ['/metrics'], 'read metrics'),
  ];
}

function permissionsOf(needs: string): readonly Permission[] {
  const all = needs.split(', ').map((one) => one.split(' ') as ['read' | 'write', string]);
  return all.map(([access, word]) => {
    const isBoth = all.filter(([, other]) => other === word).length > 1;
    return { access: isBoth ? 'readWrite' : access, ...rangeOfNames(operations.namesOf(word)) };
  });
}

/** All permissions but one: its access to its kind of names, or to its action. */
function allBut(need: string): readonly Permission[] {
  const [access, word = ''] = need.split(' ');
  const { space, key } = rangeOfNames(operations.namesOf(word));
  const ranges = [
    ...(['keys', ...spaces] as const)
      .filter((on) => on !== 'actions')
      .map((on) => rangeOfNames({ on, name: text(''), isPrefix: true })),
    ...actions.map((name) => rangeOfNames(operations.namesOf(name))),
  ];
  const all = ranges.map((range): Permission => {
    const isMissing = range.space === space && (space !== 'actions' || `${range.key}` === `${key}`);
    return { access: isMissing ? (access === 'read' ? 'write' : 'read') : 'readWrite', ...range };
  });
  return all.filter((permission) => validateAccess(permission) === null);
}

/** A token of root that has just expired. Only the server has the key, so it must sign it. */
async function expiredToken(stage: Stage): Promise<string> {
  const { logIn } = Logins.prototype;
  Logins.prototype.logIn = function (this: Logins, ...args) {
    Logins.prototype.logIn = logIn;
    const { sign } = this.options;
    this.options.sign = (claims, key) => {
      this.options.sign = sign;
      return sign({ ...claims, exp: Date.now() / 1000 - 1 }, key);
    };
    logIn.apply(this, args);
  };
  return await stage.token('root');
}

/** Makes the clients of the five columns. @returns those for an operation */
async function columnsOf(
  stage: Stage,
): Promise<(needs: string) => Promise<readonly (readonly Who[])[]>> {
  const known = new Map<string, Who>();
  const user = async (name: string, permissions: 'root' | readonly Permission[]): Promise<Who> => {
    if (!known.has(name)) {
      await stage.addUser(name, permissions);
      const zooKeeper = await stage.zooKeeper(`${name}:${password}`);
      await zooKeeper.call({ op: 'sync' });
      known.set(name, { name, token: await stage.token(name), zooKeeper });
    }
    return known.get(name) as Who;
  };
  const anonymous = { name: 'anonymous', token: undefined, zooKeeper: await stage.zooKeeper() };
  const [old, revoked] = [await user('old', 'root'), await user('revoked', 'root')];
  await stage.renewPassword('old');
  await stage.change({ kind: 'deleteUser', user: 'revoked' });
  // Their connections of ZooKeeper have ended, and the passwords do not work on new ones.
  const again = async (who: Who): Promise<Who> => {
    assert.is((await who.zooKeeper.call({ op: 'sync' })).error, -4, who.name);
    const given = who === old ? 'the old one' : password;
    return { ...who, zooKeeper: await stage.zooKeeper(`${who.name}:${given}`) };
  };
  const [expired, deleted] = [await again(old), await again(revoked)];
  const token = await expiredToken(stage);
  return async (needs) => {
    if (needs === 'any topic') {
      const all = allBut('');
      const lacking = await user(
        'no topic',
        all.filter(({ space }) => space !== 'topics'),
      );
      const topics = rangeOfNames({ on: 'topics', name: text('t'), isPrefix: false });
      const having = [
        await user('reader', [{ access: 'read', ...topics }]),
        await user('writer', [{ access: 'write', ...topics }]),
      ];
      return [[anonymous], [lacking], having, [{ ...expired, token }], [deleted]];
    }
    const isOfRole = /^(read|write) /.test(needs);
    const isOfRoot = needs === 'root' || needs === 'a server';
    const lacking: Who[] = [];
    for (const need of isOfRole ? needs.split(', ') : [])
      lacking.push(await user(`not ${need}`, allBut(need)));
    if (!isOfRole)
      lacking.push(await (isOfRoot ? user('not root', allBut('')) : user('no role', [])));
    const having = isOfRole
      ? user(needs, permissionsOf(needs))
      : isOfRoot
        ? user('admin', 'root')
        : user('no role', []);
    return [[anonymous], lacking, [await having], [{ ...expired, token }], [deleted]];
  };
}

/** The five cells of an operation. */
function expectedOf(needs: string): readonly boolean[] {
  const isFree = needs === 'nothing';
  return [isFree, isFree || needs === 'a login', needs !== 'a server', isFree, isFree];
}

/** Creates what the requests use, if one of them has deleted it. */
async function prepare({ operator }: Stage): Promise<void> {
  const { leases } = operations;
  const exists = (): void => undefined;
  await Promise.all([
    ...Object.values(leases).map((id) =>
      operator.grantLease({ id, ttlMillis: 3_600_000 }).catch(exists),
    ),
    operator.put('k', '1', { lease: leases.ofKey }),
    operator.put(`e/${leases.ofLeader}`, '1', { lease: leases.ofLeader }),
    operator.append('1', { stream: 's' }),
  ]);
}

/** A table for each interface, with one row for all operations that need the same. */
function tablesOf(all: ReadonlyMap<string, readonly Operation[]>): string {
  const table = ([title, rows]: readonly [string, readonly Operation[]]): string => {
    const lines = [...new Set(rows.map(({ needs }) => needs))].map((needs) => {
      const names = rows.filter((one) => one.needs === needs).map(({ name }) => `\`${name}\``);
      return `| ${needs.replace('-', ' ')} | ${names.join(', ')} |\n`;
    });
    return `\n## ${title}\n\n| needs | operations |\n|---|---|\n${lines.join('')}`;
  };
  return Array.from(all, table).join('');
}

/** Makes the calls of one cell, which must all have this result. */
async function callCell(stage: Stage, one: Operation, clients: readonly Who[], expected: boolean) {
  assert.ok(one.calls.length > 0, `${one.name} does not exist`);
  for (const who of clients) {
    for (const call of one.calls) {
      assert.is(await call(who), expected, `${one.name} as ${who.name}`);
      if (expected && /delete|revoke/i.test(one.name)) await prepare(stage);
      if (!expected || one.name !== 'AuthDisable') continue;
      // The server makes a new key for tokens.
      await stage.change({ kind: 'enable' });
      who.token = await stage.token(who.name);
    }
  }
}

/** All operations, by the title of their table. */
function allOperations(stage: Stage, client: EtcdClient) {
  const backend = {
    authorizer: { logins: {} },
    replica: { onAuthChanged: () => {}, onMemberRequest: () => {} },
    clock,
  } as unknown as Backend;
  return new Map([
    [
      'quorate.v1, by gRPC, as JSON, in a batch and in a session',
      operationsOf(
        quorateApi(backend, { log: silentLog }),
        operations.quorateMethods,
        stage,
        client,
      ),
    ],
    ["ZooKeeper's protocol", zooKeeperOperations(stage)],
    ['The console and metrics', consoleOperations(stage)],
    [
      "etcd's API, by gRPC and JSON",
      operationsOf(etcdApi(backend, {} as never), operations.etcdMethods, stage, client),
    ],
  ]);
}

test('each operation is allowed to exactly those who have what it needs', () =>
  withStage({ console: 'write' }, async (stage) => {
    const { operator } = stage;
    const client = new EtcdClient(stage.address);
    using _ = { [Symbol.dispose]: () => client.close() };
    const all = allOperations(stage, client);
    const rows = [...all.values()].flat();
    const columnsFor = await columnsOf(stage);
    for (const { needs } of rows) await columnsFor(needs);
    await prepare(stage);
    const admin = await stage.zooKeeper(`root:${password}`);
    await admin.call({ op: 'create', path: '/z' });
    /** Makes the calls of all cells that should have this result. */
    const callAll = async (expected: boolean): Promise<void> => {
      for (const one of rows) {
        for (const [at, clients] of (await columnsFor(one.needs)).entries()) {
          if (expectedOf(one.needs)[at] !== expected) continue;
          await callCell(stage, one, clients, expected);
        }
      }
    };
    const state = async () => [
      await operator.range({ prefix: '' }),
      await operator.tail({ stream: 's' }),
      await operator.auth({ timeoutMillis: undefined, signal: undefined }),
      (await admin.call({ op: 'sync' })).zxid,
    ];
    const before = await state();
    await callAll(false);
    assert.equal(await state(), before, 'a call that was denied has changed something');
    await callAll(true);
    const written = readFileSync(page, 'utf8');
    const wanted = written.slice(0, written.indexOf(marker)) + marker + tablesOf(all);
    if (process.env['REWRITE'] === '1') writeFileSync(page, wanted);
    else assert.fixture(written, wanted, `${page} is out of date: use REWRITE=1`);
  }));

test.run();
