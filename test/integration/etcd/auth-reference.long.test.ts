/**
 * Sends the same random calls to Quorate and to etcd itself, as random users, while root changes
 * users and roles. The answers must be the same. SEED and COUNT choose other calls, and more.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../src/core/base/rng.ts';
import { AuthClient, bytes, type MethodName, methods } from '../../support/etcd/auth-client.ts';
import type { Answer } from '../../support/etcd/etcd-client.ts';
import { RealEtcd, testWithEtcd } from '../../support/etcd/real-etcd.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';

const seed = Number(process.env['SEED'] ?? 1);
const count = Number(process.env['COUNT'] ?? 600);

type Fields = Record<string, unknown>;

/** A call whose answers differ. */
interface Case {
  readonly method: MethodName;
  readonly request: Fields;
  readonly ours: Answer<Fields>;
  readonly theirs: Answer<Fields>;
}

/** Answers may differ for these reasons. The files are those of etcd 3.6. */
const differences: Readonly<Record<string, (one: Case) => boolean>> = {
  'before 3.6, the role root showed the permissions that it was given (auth/store.go)': (one) =>
    one.method === 'Auth/RoleGet' &&
    one.request['role'] === 'root' &&
    one.ours.code === one.theirs.code,
  'some releases let only root see the status, members and alarms (v3rpc/maintenance.go)': (one) =>
    /^(?:Maintenance|Cluster)/.test(one.method) &&
    !one.request['action'] &&
    one.ours.code === 0 &&
    one.theirs.code === 7,
  'whether etcd permits an empty range depends on the shape of a tree (adt/interval_tree.go)': (
    one,
  ) => one.method === 'KV/Range' && isEmpty(one.request) && one.theirs.code === 7,
  'etcd 3.5.30 checks only the first key of a watch without an end (v3rpc/watch.go)': (one) =>
    one.method === 'Watch/Watch' &&
    comparable(one.request).includes('"range_end":"\\u0000"') &&
    /permission denied/.test(comparable(one.ours)),
  'etcd answers a transaction without keys also without a login (apply/apply_auth.go)': (one) =>
    one.method === 'KV/Txn' && !comparable(one.request).includes('"key"') && one.ours.code === 3,
};

function isEmpty({ key, range_end }: Fields): boolean {
  const [from = '', end = ''] = [key, range_end].map((one) =>
    String(Buffer.from(one as Uint8Array)),
  );
  return end > '\0' && end <= from;
}

/** With more permissions in a role, etcd's sort does not keep the order of those with one key. */
const grantsMax = 12;

const users = ['root', 'ann', 'bob', 'cy'];
const roles = ['root', 'r1', 'r2', 'r3'];
const keys = ['a', 'a\0', 'b', 'bb', 'c', 'd', 'e'];

/** Makes the calls. */
class Calls {
  readonly #rng: Rng;
  /** At least the number of permissions of each role. */
  readonly #grants = new Map<unknown, number>();
  #planned: (readonly [MethodName, Fields])[] = [];

  constructor(rng: Rng) {
    this.#rng = rng;
  }

  pick<T>(all: readonly T[]): T {
    return all[this.#rng.below(all.length)] as T;
  }

  seldom(times: number): boolean {
    return this.#rng.below(times) === 0;
  }

  /** A user and a call. */
  next(isOn: boolean): readonly [string, MethodName, Fields] {
    if (this.#planned.length === 0 && this.seldom(isOn ? 150 : 8)) this.#planned = this.#opening();
    const planned = this.#planned.shift();
    if (planned !== undefined) return ['root', ...planned];
    const anyone = this.pick([...users, 'ann', 'bob', 'ann', 'bob']);
    if (!this.seldom(3)) return [anyone, ...this.use()];
    return [this.seldom(5) ? anyone : 'root', ...this.management()];
  }

  isTooMuch(method: MethodName, { name }: Fields): boolean {
    return method === 'Auth/RoleGrantPermission' && this.#grants.get(name) === grantsMax;
  }

  succeeded(method: MethodName, { name, role }: Fields): void {
    if (method === 'Auth/RoleDelete') this.#grants.delete(role);
    if (method !== 'Auth/RoleGrantPermission') return;
    this.#grants.set(name, (this.#grants.get(name) ?? 0) + 1);
  }

  /** Adds users and turns authentication on. Random calls would take long for that. */
  #opening(): (readonly [MethodName, Fields])[] {
    const calls: (readonly [MethodName, Fields])[] = [['Auth/AuthEnable', {}]];
    for (const [at, name] of users.slice(0, 3).entries()) {
      const role = roles[at];
      calls.push(['Auth/RoleDelete', { role }]);
      calls.push(['Auth/UserAdd', { name, password: '1' }], ['Auth/RoleAdd', { name: role }]);
      for (const permType of [0, 1, 2, 2]) {
        calls.push([
          'Auth/RoleGrantPermission',
          { name: role, perm: { permType, ...this.#fullRange() } },
        ]);
      }
      if (name === 'root') calls.push(['Auth/AuthEnable', {}]);
      calls.push(['Auth/UserGrantRole', { user: name, role }]);
    }
    return [...calls, ['Auth/AuthEnable', {}]];
  }

  /** A call of the Auth service. */
  management(): readonly [MethodName, Fields] {
    const name = this.seldom(30) ? '' : this.pick(users);
    const role = this.seldom(30) ? '' : this.pick(this.seldom(8) ? roles : roles.slice(1));
    const perm = {
      permType: this.pick([0, 1, 2, 2]),
      ...this.#range(this.seldom(20) ? [''] : keys),
    };
    const password = this.pick(['1', '1', '1', 'ö', '']);
    const often = (times: number, method: MethodName, request: Fields) =>
      Array.from({ length: times }, () => [method, request] as const);
    return this.pick([
      ...often(4, 'Auth/AuthEnable', {}),
      ...often(Number(this.seldom(2)), 'Auth/AuthDisable', {}),
      ...often(1, 'Auth/AuthStatus', {}),
      ...often(5, 'Auth/UserAdd', { name, password, options: { no_password: name === 'cy' } }),
      ...often(1, 'Auth/UserDelete', { name }),
      ...often(2, 'Auth/UserChangePassword', { name, password: password || '1' }),
      ...often(7, 'Auth/UserGrantRole', { user: name, role: name === 'root' ? 'root' : role }),
      ...often(2, 'Auth/UserRevokeRole', { name, role }),
      ...often(3, 'Auth/UserGet', { name }),
      ...often(1, 'Auth/UserList', {}),
      ...often(4, 'Auth/RoleAdd', { name: role }),
      ...often(1, 'Auth/RoleDelete', { role }),
      ...often(7, 'Auth/RoleGrantPermission', { name: role, ...(!this.seldom(20) && { perm }) }),
      ...often(6, 'Auth/RoleRevokePermission', { role, ...this.#range(keys) }),
      ...often(3, 'Auth/RoleGet', { role }),
      ...often(1, 'Auth/RoleList', {}),
    ]);
  }

  /** A call for keys or leases. */
  use(): readonly [MethodName, Fields] {
    const ID = this.pick([1, 2, 3]);
    return this.pick<readonly [MethodName, Fields]>([
      ['KV/Range', { ...this.#range(keys), serializable: this.seldom(2) }],
      ['KV/Put', this.#put()],
      ['KV/Put', this.#put()],
      ['KV/DeleteRange', this.#delete()],
      ['KV/Txn', this.#txn(1)],
      ['KV/Txn', this.#txn(1)],
      ['Watch/Watch', { create_request: { ...this.#fullRange(), start_revision: 1e9 } }],
      ['Lease/LeaseGrant', { ID, TTL: 5000 }],
      [this.seldom(3) ? 'Lease/LeaseRevoke' : 'Lease/LeaseKeepAlive', { ID }],
      ['Lease/LeaseTimeToLive', { ID, keys: !this.seldom(4) }],
      ['Lease/LeaseLeases', {}],
      this.pick([
        ['Cluster/MemberList', {}],
        ['Maintenance/Status', {}],
        ['Maintenance/Alarm', { action: this.pick([0, 2]), alarm: 1 }],
        ['KV/Compact', { revision: 1e9 }],
      ]),
    ]);
  }

  #range(from: readonly string[]): Fields {
    const end = this.pick(['', '', '', '\0', 'c', 'd', this.pick(keys)]);
    return { key: bytes(this.pick(from)), range_end: bytes(end) };
  }

  /** A range that is not empty. After a difference in a write, all later answers would differ. */
  #fullRange(): Fields {
    for (;;) {
      const range = this.#range(keys);
      if (!isEmpty(range)) return range;
    }
  }

  #put(): Fields {
    const lease = this.pick([0, 0, 0, 1, 2]);
    return { key: bytes(this.pick(keys)), value: bytes('v'), lease, prev_kv: this.seldom(3) };
  }

  #delete(): Fields {
    return { ...this.#fullRange(), prev_kv: this.seldom(3) };
  }

  /** A branch has at most one operation, so that no key is written twice. */
  #txn(depth: number): Fields {
    const branch = (): readonly Fields[] =>
      this.pick([
        () => [],
        () => [{ request_range: this.#fullRange() }],
        () => [{ request_put: this.#put() }],
        () => [{ request_delete_range: this.#delete() }],
        () => (depth === 0 ? [] : [{ request_txn: this.#txn(depth - 1) }]),
      ])();
    const compare = this.seldom(2) ? [] : [{ ...this.#fullRange(), version: 0 }];
    return { compare, success: branch(), failure: branch() };
  }
}

/** The parts of an answer that must be the same. */
function comparable(answer: unknown): string {
  return JSON.stringify(answer, (name, value: unknown) => {
    if (['cluster_id', 'member_id', 'raft_term', 'token'].includes(name)) return undefined;
    if (name === 'TTL') return Math.sign(Number(value));
    if (typeof value === 'bigint') return String(value);
    if (name === 'leases' || name === 'keys') return (value as []).map(comparable).toSorted();
    return value instanceof Uint8Array ? Buffer.from(value).toString() : value;
  });
}

/** Makes a call. Of a stream, it takes the first answer. */
async function ask(client: AuthClient, method: MethodName, request: Fields) {
  if (method !== 'Watch/Watch' && method !== 'Lease/LeaseKeepAlive') {
    return client.ask(method, request);
  }
  const call = client.open(method, methods[method] as never);
  call.send(request as never);
  const first = await call.next();
  call.close();
  return first === null ? call.answer : { code: 0, error: '', messages: [first] };
}

/** @returns how often each outcome and each reason for a difference came */
async function compare(clients: readonly AuthClient[]): Promise<ReadonlyMap<string, number>> {
  const seen = new Map<string, number>();
  const see = (what: string) => seen.set(what, (seen.get(what) ?? 0) + 1);
  const calls = new Calls(new Rng(seed));
  const tokens = new Map<string, readonly string[]>();
  const passwords = new Map<string, unknown>();
  let isOn = false;
  const both = async (user: string, method: MethodName, request: Fields, where: string) => {
    const [ours, theirs] = (await Promise.all(
      clients.map((client, at) => {
        client.token = tokens.get(user)?.[at];
        return ask(client, method, request);
      }),
    )) as [Answer<Fields>, Answer<Fields>];
    const reason = String(theirs.messages[0]?.['cancel_reason'] ?? '');
    see((theirs.error || reason).replace(/.*etcdserver: /, '') || `${method} ${isOn && user}`);
    if (comparable(ours) !== comparable(theirs)) {
      const known = Object.entries(differences).find(([, is]) =>
        is({ method, request, ours, theirs }),
      );
      if (known !== undefined) see(known[0]);
      else
        assert.is(
          comparable(ours),
          comparable(theirs),
          `${where}: ${user} ${method} ${comparable(request)}`,
        );
    }
    return [ours, theirs];
  };
  for (let i = 0; i < count; i++) {
    const where = `call ${i} of seed ${seed}`;
    const [user, method, request] = calls.next(isOn);
    if (calls.isTooMuch(method, request)) continue;
    // Wrong passwords are rare, because Quorate limits them.
    if (isOn && !tokens.has(user) && (passwords.has(user) || i % 100 === 0)) {
      const password = passwords.get(user) ?? 'wrong';
      const answers = await both('', 'Auth/Authenticate', { name: user, password }, where);
      const given = answers.flatMap((answer) => (answer?.messages[0]?.['token'] as string) ?? []);
      if (given.length > 0) tokens.set(user, given);
    }
    const [, theirs] = await both(user, method, request, where);
    if (/invalid auth token/.test(comparable(theirs))) tokens.delete(user);
    if (theirs?.code !== 0) continue;
    calls.succeeded(method, request);
    if (/Enable|Disable/.test(method)) isOn = method === 'Auth/AuthEnable';
    if (/UserAdd|ChangePassword/.test(method))
      passwords.set(String(request['name']), request['password']);
    if (method === 'Auth/UserDelete') passwords.delete(String(request['name']));
  }
  return seen;
}

testWithEtcd(`${count} random calls of random users have the answers of etcd`, () =>
  withDirectory(async (directory) => {
    await using etcd = await RealEtcd.start(`${directory}/etcd`, { 'bcrypt-cost': '4' });
    const options = { listen: '127.0.0.1:0', mdns: false, bcryptCost: 4 };
    await using server = await createTestServer({ ...options, data: `${directory}/quorate` });
    using ours = new AuthClient(server.addresses[0] as string);
    using theirs = new AuthClient(etcd.address);
    const seen = await compare([ours, theirs]);
    if (process.env['COUNT'] !== undefined) console.log(new Map([...seen].sort()));
    const wanted = ['permission denied', 'user name is empty', 'invalid auth token', 'KV/Txn ann'];
    for (const outcome of wanted) assert.ok(seen.has(outcome), outcome);
  }),
);

test.run();
