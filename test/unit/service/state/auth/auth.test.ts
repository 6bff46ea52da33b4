/**
 * Users and roles in the machine: which keys a user may use, and that a command needs the
 * permissions at its place in the log. The reference test compares the rest with etcd.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import type { KeyRange } from '../../../../../src/service/model/data.ts';
import {
  type AuthChange,
  action,
  anonymous,
  type Caller,
  type NameRange,
  named,
  type Permission,
  toUseLease,
} from '../../../../../src/service/state/commands/auth-commands.ts';
import type { UntaggedCommand } from '../../../../../src/service/state/commands/built-commands.ts';
import { prefixed } from '../../../../../src/service/state/commands/built-commands.ts';
import type { Command } from '../../../../../src/service/state/commands/commands.ts';
import { isWithin, SpanSet, spanOf } from '../../../../../src/service/state/keys/key-span.ts';
import type { Machine } from '../../../../../src/service/state/machine.ts';
import { MachineRestoring } from '../../../../../src/service/state/restoring.ts';
import type { StateRow } from '../../../../../src/service/state/snapshots/state-rows.ts';
import type { ZnodeRequest } from '../../../../../src/service/state/zookeeper/znode-commands.ts';
import { Bench, outcome, text } from '../../../../support/state/fixtures.ts';
import { stateHash } from '../../../../support/state/state-hash.ts';

const range = (key: string, end: string | null = null): KeyRange => {
  return { key: text(key), end: end === null ? null : text(end) };
};

const put = (key: string, lease = 0) => {
  return { op: 'put', key: text(key), value: text('1'), lease, prevKv: false } as const;
};

/** A machine with the users root and ann, who has the role app. Authentication is still off. */
class Users extends Bench {
  constructor(...permissions: Permission[]) {
    super();
    for (const user of ['root', 'ann']) this.change({ kind: 'addUser', user, hash: '' });
    this.change({ kind: 'grantRole', user: 'root', role: 'root' });
    this.change({ kind: 'addRole', role: 'app' });
    this.change({ kind: 'grantRole', user: 'ann', role: 'app' });
    for (const permission of permissions) {
      this.change({ kind: 'grantPermission', role: 'app', permission });
    }
  }

  change(change: AuthChange): void {
    const reply = this.apply({ op: 'changeAuth', tag: null, change });
    assert.is(reply.kind === 'authChanged' && reply.error, null);
  }

  enable(): this {
    this.change({ kind: 'enable', tokenKey: text('key') });
    return this;
  }

  get ann(): Caller {
    const passwordIndex = this.machine.auth.state.users.get('ann')?.passwordIndex ?? -1;
    return { name: 'ann', passwordIndex };
  }

  /** Opens a session. @returns a function that applies a command in it */
  session(caller: Caller): (order: UntaggedCommand) => string {
    const { index: session } = this.apply({ op: 'registerCaller', caller });
    let sequence = 0;
    return (order) => {
      const tag = { session, sequence: ++sequence, acknowledgedBelow: 1 };
      return outcome(this.apply({ ...order, tag } as Command));
    };
  }
}

function restored(machine: Machine, edit = (rows: StateRow[]) => rows): Machine {
  const frozen = machine.freeze();
  const restoring = new MachineRestoring(frozen);
  for (const row of edit([...{ [Symbol.iterator]: () => frozen.rows }])) restoring.take(row);
  return restoring.finish();
}

test('a range is allowed exactly if each key in it is in a permission', () => {
  const rng = new Rng(1);
  const bounds = ['a', 'a\0', 'b', 'b\0', 'b\0\0', 'bb', 'c', 'd'];
  // A key of each gap between two bounds.
  const keys = bounds.flatMap((key) => [key, `${key}\0`, `${key}\0\0`]);
  const anyRange = (): KeyRange => {
    const at = rng.below(bounds.length);
    const ends = [null, '', ...bounds.slice(at + 1)];
    return range(bounds[at] as string, ends[rng.below(ends.length)]);
  };
  const seen = new Set<boolean>();
  for (let round = 0; round < 300; round++) {
    const accesses = ['read', 'write', 'readWrite'] as const;
    const given = Array.from({ length: rng.below(6) }, () => {
      return { access: accesses[rng.below(3)] ?? 'read', ...anyRange() };
    });
    const { ann, machine } = new Users(...given).enable();
    const granted = machine.auth.state.roles.get('app') ?? [];
    for (let check = 0; check < 20; check++) {
      const wanted = { access: check % 2 === 0 ? 'read' : 'write', range: anyRange() } as const;
      const fitting = granted.filter(({ access }) => [wanted.access, 'readWrite'].includes(access));
      const isAllowed = keys
        .filter((key) => isWithin(key, spanOf(wanted.range)))
        .every((key) => fitting.some((each) => isWithin(key, spanOf(each))));
      assert.is(machine.auth.denial(ann, [wanted]) === null, isAllowed, `round ${round}`);
      seen.add(isAllowed);
    }
  }
  assert.is(seen.size, 2);
});

test('a command needs the permissions at its place in the log', () => {
  const bench = new Users({ access: 'write', ...range('a', 'c') });
  const [nobody, ann] = [bench.session(anonymous), bench.session(bench.ann)];
  const certified = bench.session({ name: 'ann', passwordIndex: 0 });
  const all = (): string => [nobody, ann, certified].map((as) => as(put('a'))).join(' ');
  assert.is(all(), 'put put put');
  bench.enable();
  assert.is(all(), 'UNAUTHENTICATED put put');
  bench.change({ kind: 'setPassword', user: 'ann', hash: '' });
  assert.is(all(), 'UNAUTHENTICATED LOGIN_EXPIRED put');
  bench.change({ kind: 'revokePermission', role: 'app', range: range('a', 'c') });
  const { revision } = bench.machine;
  assert.is(all(), 'UNAUTHENTICATED LOGIN_EXPIRED PERMISSION_DENIED');
  assert.is(bench.machine.revision, revision);
  assert.is(outcome(bench.put('a', '2')), 'put', 'a command without a caller');
});

test('the certificate of a deleted user allows nothing', () => {
  const bench = new Users().enable();
  const certified = bench.session({ name: 'ann', passwordIndex: 0 });
  const grant = (): string => certified({ op: 'grantLease', lease: 0, ttlMillis: 9000 });
  assert.is(grant(), 'leaseGranted');
  bench.change({ kind: 'deleteUser', user: 'ann' });
  assert.is(grant(), 'PERMISSION_DENIED');
});

test('of puts that share an entry, only those without a permission are rejected', () => {
  const bench = new Users({ access: 'write', ...range('a', 'c') }).enable();
  const { index: session } = bench.apply({ op: 'registerCaller', caller: bench.ann });
  const tag = { session, sequence: 1, acknowledgedBelow: 1 };
  const reply = bench.apply({ op: 'putEach', tag, puts: [put('a'), put('c'), put('b')] });
  const outcomes = reply.kind === 'putEach' ? reply.replies.map(outcome) : [];
  assert.equal(outcomes, ['put', 'PERMISSION_DENIED', 'put']);
});

test("a user's write rate limits puts alike, in whichever command a server sends them", () => {
  const bench = new Users({ access: 'write', ...range('a') }).enable();
  bench.change({ kind: 'setLimits', user: 'ann', limits: { storedBytes: 1_000_000 } });
  const { index: session } = bench.apply({ op: 'registerCaller', caller: bench.ann });
  const tag = { session, sequence: 1, acknowledgedBelow: 1 };
  const large = { ...put('a'), value: new Uint8Array(500_000) };
  while (tag.sequence < 20 && outcome(bench.apply({ ...large, tag })) === 'put') tag.sequence += 1;
  const shared = bench.apply({ op: 'shared', writes: [{ ...put('a'), tag }] });
  const replies = [
    ...(shared.kind === 'shared' ? shared.replies : []),
    bench.apply({ ...put('a'), tag }),
    // Old logs have this command, and it must be rejected again when they are applied again.
    bench.apply({ op: 'putEach', tag, puts: [put('a'), put('a')] }),
  ];
  assert.equal(replies.map(outcome), ['OVERLOADED', 'OVERLOADED', 'OVERLOADED']);
});

test('each write of a shared entry has the permissions of its own session', () => {
  const bench = new Users({ access: 'write', ...range('a') }).enable();
  const { index: ann } = bench.apply({ op: 'registerCaller', caller: bench.ann });
  const root = bench.register();
  const write = (session: number, sequence: number, key: string) =>
    ({ ...put(key), tag: { session, sequence, acknowledgedBelow: 1 } }) as const;
  const writes = [write(root, 1, 'c'), write(ann, 1, 'c'), write(root, 2, 'c'), write(ann, 2, 'a')];
  const reply = bench.apply({ op: 'shared', writes });
  const outcomes = reply.kind === 'shared' ? reply.replies.map(outcome) : [];
  assert.equal(outcomes, ['put', 'PERMISSION_DENIED', 'put', 'put']);
});

test('a user needs a permission for every part of a command, and root for all others', () => {
  const bench = new Users({ access: 'write', ...range('w') }, { access: 'read', ...range('r') });
  const ann = bench.enable().session(bench.ann);
  for (const lease of [1, 2])
    assert.is(ann({ op: 'grantLease', lease, ttlMillis: 9000 }), 'leaseGranted');
  bench.apply({ ...put('other', 2), tag: null });
  const compare = (key: string) =>
    ({ ...range(key), relation: '=', target: { of: 'version', number: 0 } }) as const;
  const txn = { op: 'txn', compares: [compare('r')], success: [put('w')], failure: [] } as const;
  const append = { op: 'append', stream: 'log', records: [text('r')] } as const;
  const once = { op: 'writeOnce', key: text('id'), ttlMillis: 1000 } as const;
  const denied: readonly UntaggedCommand[] = [
    put('r'),
    put('w', 2),
    { ...put('w'), prevKv: true },
    { ...put('w'), sequential: true },
    { op: 'deleteRange', ...range('w'), prevKv: true },
    { op: 'deleteRange', ...range('w', 'x'), prevKv: false },
    { ...txn, compares: [compare('w')] },
    { ...txn, failure: [{ ...txn, success: [put('r')] }] },
    { ...txn, failure: [append] },
    { ...once, write: put('r') },
    { op: 'revokeLease', lease: 2 },
    append,
    { op: 'compactKeys', revision: 2 },
    { op: 'skipRevisions', revision: 1000 },
    { op: 'changeAuth', change: { kind: 'grantRole', user: 'ann', role: 'root' } },
  ];
  for (const [at, order] of denied.entries()) assert.is(ann(order), 'PERMISSION_DENIED', `${at}`);
  const allowed = [put('w', 1), txn, { ...once, write: put('w') }, { op: 'revokeLease', lease: 1 }];
  assert.is((allowed as UntaggedCommand[]).map(ann).join(' '), 'put txn put leaseRevoked');
});

test('streams, groups and actions have their own permissions', () => {
  const append = { op: 'append', stream: 's', records: [text('r')] } as const;
  const claim = { key: text('k'), createRevision: 1 };
  const conditions = { expectSeq: null, fence: null, view: null, claim };
  const group = { stream: 's', group: 'g' };
  const none = { acknowledged: [], returned: [], retries: [], limit: 1, createAt: 1, lease: 1 };
  const consume = { op: 'consume', ...group, ...none, trims: false } as const;
  const acknowledge = { op: 'acknowledge', ...group, lease: 1, seq: 1 } as const;
  const read = (names: NameRange) => ({ access: 'read', ...names }) as const;
  const write = (names: NameRange) => ({ access: 'write', ...names }) as const;
  const [stream, ofGroup] = [named('streams', 's'), write(named('groups', 'g'))];
  const rows: readonly (readonly [UntaggedCommand, ...Permission[]])[] = [
    [append, write(stream)],
    [{ ...append, conditions }, write(stream), read(range('k'))],
    [
      { ...append, conditions: { ...conditions, claim: { ...claim, isZnode: true } } },
      write(stream),
      read(named('znodes', 'k')),
    ],
    [{ op: 'changeStream', stream: 's', change: { kind: 'trim', beforeSeq: 1 } }, write(stream)],
    [consume, read(stream), ofGroup],
    [{ ...consume, trims: true }, read(stream), ofGroup, write(stream)],
    [{ op: 'txn', compares: [], success: [acknowledge], failure: [] }, read(stream), ofGroup],
    [{ op: 'pauseGroup', ...group }, read(stream), ofGroup],
    [{ op: 'resumeGroup', ...group }, read(stream), ofGroup],
    [{ op: 'deleteGroup', ...group }, read(stream), ofGroup],
    [
      { op: 'txn', compares: [], success: [{ op: 'add', key: text('k'), amount: 1 }], failure: [] },
      read(range('k')),
      write(range('k')),
    ],
    [{ op: 'compactKeys', revision: 1 }, write(action('storage'))],
    [{ op: 'setAlarm', type: 'NOSPACE', member: 1n, isRaised: false }, write(action('alarms'))],
    [{ op: 'setListings', index: 0, listings: [] }, write(action('members'))],
  ];
  const isDenied = (order: UntaggedCommand, permissions: readonly Permission[]): boolean => {
    const bench = new Users();
    for (const [at, permission] of permissions.entries()) {
      bench.change({ kind: 'addRole', role: `${at}` });
      bench.change({ kind: 'grantPermission', role: `${at}`, permission });
      bench.change({ kind: 'grantRole', user: 'ann', role: `${at}` });
    }
    return bench.enable().session(bench.ann)(order) === 'PERMISSION_DENIED';
  };
  for (const [order, ...needed] of rows) {
    assert.not(isDenied(order, needed), order.op);
    for (const one of needed) {
      const { space, ...ofKeys } = one;
      const elsewhere = space ? ofKeys : { ...one, space: 'streams' as const };
      assert.ok(isDenied(order, needed.with(needed.indexOf(one), elsewhere)), order.op);
    }
  }
});

test('the check of a large lease looks at one key for each permission, and misses none', () => {
  const bench = new Users();
  const { leases } = bench.machine;
  bench.apply({ op: 'grantLease', tag: null, lease: 1, ttlMillis: 9000 });
  for (let at = 0; at < 100; at++) bench.apply({ ...put(`${'ac'[at % 2]}${at}`, 1), tag: null });
  const spans = new SpanSet([range('a', 'b'), range('c', 'd')].map(spanOf));
  let looks = 0;
  const spanWith = (key: string) => {
    looks += 1;
    return spans.spanWith(key);
  };
  assert.equal([leases.isWithin(1, { spanWith }), looks], [true, 2]);
  for (const key of ['0', 'b', 'd']) {
    bench.apply({ ...put(key, 1), tag: null });
    assert.not(leases.isWithin(1, spans), key);
    bench.apply({ ...put(key), tag: null });
    assert.ok(leases.isWithin(1, spans), key);
  }
});

test('a snapshot has the users of its moment, and the callers of sessions', () => {
  const bench = new Users(
    { access: 'read', ...range('a', '') },
    { access: 'write', ...named('streams', 'a') },
  );
  const { index: session } = bench.enable().apply({ op: 'registerCaller', caller: bench.ann });
  const copy = restored(bench.machine);
  assert.is(stateHash(copy), stateHash(bench.machine));
  assert.is(copy.weight.total, bench.machine.weight.total);
  const frozen = bench.machine.freeze();
  const meta = bench.meta();
  bench.change({ kind: 'deleteRole', role: 'app' });
  const kinds = [...{ [Symbol.iterator]: () => frozen.rows }].map(({ kind }) => kind).join(' ');
  assert.match(kinds, /auth role permission permission user userRole user userRole$/);
  const tag = { session, sequence: 1, acknowledgedBelow: 1 };
  assert.is(outcome(copy.apply(meta, { ...put('a'), tag })), 'PERMISSION_DENIED');
  for (const lost of ['auth', 'role', 'user', 'userRole']) {
    const without = (rows: StateRow[]) => rows.filter(({ kind }) => kind !== lost);
    assert.throws(() => restored(copy, without), /out of order|without/, lost);
  }
});

test('only root ends a session of ZooKeeper', () => {
  const users = new Users().enable();
  const asked = { password: new Uint8Array(16), timeoutMillis: 4000, lastZxid: 0, identities: [] };
  const request = { op: 'connect', ...asked } as const;
  const writes = [{ session: 0, attachment: 1, sequence: 0, request }];
  users.apply({ op: 'writeZnodes', tag: null, isFull: false, writes });
  const { sessions } = users.machine.znodes;
  const [lease = 0] = sessions.keys();
  users.session(users.ann)({ op: 'revokeLease', lease });
  assert.is(sessions.size, 1);
  users.session({ name: 'root', passwordIndex: 0 })({ op: 'revokeLease', lease });
  assert.is(sessions.size, 0);
});

test('the keys of a lease are checked once, however many puts of a transaction name it', () => {
  const bench = new Users({ access: 'write', ...range('a', 'z') }).enable();
  const leases = bench.machine.leases;
  const asked: unknown[] = [];
  leases.isWithin = (lease) => {
    asked.push(lease);
    return true;
  };
  const success = [put('a', 1), put('b', 2), put('c', 1), put('d', 2)];
  bench.session(bench.ann)({ op: 'txn', compares: [], success, failure: [] });
  assert.equal(asked, [1, 2]);
});

test('a znode is not written if its permission has ended since it was proposed', () => {
  const users = new Users({ access: 'write', ...prefixed('znodes', '/') }).enable();
  const { znodes } = users.machine;
  const write = (sequence: number, request: ZnodeRequest): void => {
    const [session = 0] = znodes.sessions.keys();
    const writes = [{ session, attachment: 1, sequence, request }];
    users.apply({ op: 'writeZnodes', tag: null, isFull: false, writes });
  };
  const acl = [{ permissions: 31, scheme: 'world', id: 'anyone' }];
  const create = { op: 'create', data: null, acl, mode: 0, ttlMillis: 0 } as const;
  const asked = { password: new Uint8Array(16), timeoutMillis: 4000, lastZxid: 0 };
  write(0, { op: 'connect', ...asked, identities: [], caller: users.ann });
  write(1, { ...create, path: '/a' });
  users.change({ kind: 'revokeRole', user: 'ann', role: 'app' });
  write(2, { ...create, path: '/b' });
  assert.equal([znodes.tree.find('/a')?.path, znodes.tree.find('/b')], ['/a', undefined]);
});

test('a session of ZooKeeper cannot go on once its user may not have its ephemeral node', () => {
  const permission = { access: 'write', ...named('znodes', '/a') } as const;
  const rows: readonly (readonly [AuthChange, isRevoked: boolean, hasLoggedIn?: boolean])[] = [
    [{ kind: 'addRole', role: 'other' }, false],
    [{ kind: 'addRole', role: 'other' }, true, false],
    [{ kind: 'revokePermission', role: 'app', range: permission }, true],
    [{ kind: 'revokeRole', user: 'ann', role: 'app' }, true],
    [{ kind: 'setPassword', user: 'ann', hash: '' }, true],
    [{ kind: 'deleteUser', user: 'ann' }, true],
  ];
  for (const [change, isRevoked, hasLoggedIn = true] of rows) {
    const users = new Users(permission);
    const { sessions } = users.machine.znodes;
    const write = (attachment: number, sequence: number, request: ZnodeRequest): void => {
      const [session = 0] = sessions.keys();
      const writes = [{ session, attachment, sequence, request }];
      users.apply({ op: 'writeZnodes', tag: null, isFull: false, writes });
    };
    const asked = { password: new Uint8Array(16), timeoutMillis: 4000, lastZxid: 0 };
    const connect = { op: 'connect', ...asked, identities: [] } as const;
    const acl = [{ permissions: 31, scheme: 'world', id: 'anyone' }];
    write(1, 0, connect);
    write(1, 1, { op: 'auth', identities: [], ...(hasLoggedIn && { caller: users.ann }) });
    write(1, 2, { op: 'create', path: '/a', data: null, acl, mode: 1, ttlMillis: 0 });
    // This connection has not logged in yet.
    write(2, 0, connect);
    users.enable().change(change);
    write(3, 0, connect);
    const [[id, { attachment }] = [0, { attachment: 0 }]] = sessions;
    assert.is(attachment, isRevoked ? 2 : 3, change.kind);
    assert.is(restored(users.machine).znodes.isRevoked(id), isRevoked, change.kind);
  }
});

test('a session of ZooKeeper with two users needs one of them for each ephemeral node', () => {
  const users = new Users({ access: 'write', ...named('znodes', '/a') });
  const permission = { access: 'write', ...named('znodes', '/b') } as const;
  users.change({ kind: 'addUser', user: 'bob', hash: null });
  users.change({ kind: 'addRole', role: 'b' });
  users.change({ kind: 'grantPermission', role: 'b', permission });
  users.change({ kind: 'grantRole', user: 'bob', role: 'b' });
  const { sessions } = users.enable().machine.znodes;
  const acl = [{ permissions: 31, scheme: 'world', id: 'anyone' }];
  const asked = { password: new Uint8Array(16), timeoutMillis: 4000, lastZxid: 0 };
  const requests: readonly ZnodeRequest[] = [
    { op: 'connect', ...asked, identities: [], caller: users.ann },
    { op: 'create', path: '/a', data: null, acl, mode: 1, ttlMillis: 0 },
    { op: 'auth', identities: [], caller: { name: 'bob', passwordIndex: 0 } },
    { op: 'create', path: '/b', data: null, acl, mode: 1, ttlMillis: 0 },
  ];
  for (const [sequence, request] of requests.entries()) {
    const [session = 0] = sessions.keys();
    const writes = [{ session, attachment: 1, sequence, request }];
    users.apply({ op: 'writeZnodes', tag: null, isFull: false, writes });
  }
  const [id = 0] = sessions.keys();
  assert.is(users.machine.znodes.tree.totals.ephemerals, 2);
  assert.is(restored(users.machine).znodes.isRevoked(id), false);
  users.change({ kind: 'revokeRole', user: 'ann', role: 'app' });
  assert.is(restored(users.machine).znodes.isRevoked(id), true);
});

test('a lease that holds records needs the permissions of their consumer', () => {
  const toGroup = { access: 'write', ...named('groups', 'g') } as const;
  const users = new Users({ access: 'readWrite', ...named('streams', 's') }, toGroup).enable();
  const mayRenew = () => users.machine.auth.denial(users.ann, [toUseLease(7)]) === null;
  const asAnn = users.session(users.ann);
  const nothing = { acknowledged: [], returned: [], retries: [], trims: false };
  asAnn({ op: 'grantLease', lease: 7, ttlMillis: 5000 });
  asAnn({ op: 'append', stream: 's', records: [text('job')] });
  asAnn({ op: 'consume', stream: 's', group: 'g', lease: 7, createAt: 1, limit: 1, ...nothing });
  assert.ok(mayRenew());
  users.change({ kind: 'revokePermission', role: 'app', range: toGroup });
  assert.not.ok(mayRenew());
});

test('a consumer cannot put records on the lease of another user', () => {
  const toGroup = { access: 'write', ...named('groups', 'g') } as const;
  const users = new Users({ access: 'readWrite', ...named('streams', 's') }, toGroup);
  users.apply({ op: 'grantLease', tag: null, lease: 7, ttlMillis: 5000 });
  users.apply({ ...put('k', 7), tag: null });
  const asAnn = users.enable().session(users.ann);
  const rest = { createAt: 1, limit: 1, acknowledged: [], returned: [], retries: [], trims: false };
  asAnn({ op: 'append', stream: 's', records: [text('job')] });
  const reply = asAnn({ op: 'consume', stream: 's', group: 'g', lease: 7, ...rest });
  assert.match(reply, 'PERMISSION_DENIED');
});

test('the permission to list leases is checked once for each revision', () => {
  const users = new Users({ access: 'read', ...range('a') });
  users.apply({ op: 'grantLease', tag: null, lease: 7, ttlMillis: 5000 });
  const { auth, leases } = users.enable().machine;
  const passwordIndex = auth.state.users.get('root')?.passwordIndex ?? -1;
  const asRoot = users.session({ name: 'root', passwordIndex });
  const list = leases.list.bind(leases);
  let scans = 0;
  leases.list = (...args) => {
    scans += 1;
    return list(...args);
  };
  const mayList = () => auth.denial(users.ann, [{ access: 'read', lease: 'all' }]) === null;
  asRoot(put('a', 7));
  assert.equal([mayList(), mayList(), scans], [true, true, 1]);
  asRoot(put('b', 7));
  assert.equal([mayList(), mayList(), scans], [false, false, 2]);
  asRoot({ op: 'revokeLease', lease: 7 });
  assert.ok(mayList());
});

test.run();
