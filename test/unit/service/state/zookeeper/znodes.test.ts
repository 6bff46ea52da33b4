/**
 * ZooKeeper's tree in the machine: what the comparison with ZooKeeper itself cannot reach
 * (integration/zookeeper/reference.long.test.ts), such as time, late writes, snapshots and limits.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { containerSetting } from '../../../../../src/core/base/limits.ts';
import { StateRowError } from '../../../../../src/core/machine/row-chunks.ts';
import type { LeaseId } from '../../../../../src/service/model/lease-id.ts';
import { weightOf } from '../../../../../src/service/state/formats.ts';
import { MachineRestoring } from '../../../../../src/service/state/restoring.ts';
import type { Rows } from '../../../../../src/service/state/rows/rows.ts';
import { table } from '../../../../../src/service/state/rows/tables.ts';
import type { StateRow } from '../../../../../src/service/state/snapshots/state-rows.ts';
import { allows, permission } from '../../../../../src/service/state/zookeeper/acl.ts';
import type { Acl } from '../../../../../src/service/state/zookeeper/znode.ts';
import {
  type AclEntry,
  type ConnectSession,
  type CreateZnode,
  createMode,
  type ZnodeRequest,
  type ZnodeWrite,
  zkError,
} from '../../../../../src/service/state/zookeeper/znode-commands.ts';
import {
  ephemeralLoadMax,
  eventType,
  type ZnodeEvent,
} from '../../../../../src/service/state/zookeeper/znode-ops.ts';
import { parentOf, sequenceSuffix } from '../../../../../src/service/state/zookeeper/znode-path.ts';
import type { Znodes } from '../../../../../src/service/state/zookeeper/znodes.ts';
import { Bench, text } from '../../../../support/state/fixtures.ts';
import { timeCheckpoint } from '../../../../support/state/time-checkpoint.ts';

const containerMillis = containerSetting.initial;
const password = new Uint8Array(16).fill(1);
const open: readonly AclEntry[] = [{ permissions: permission.all, scheme: 'world', id: 'anyone' }];
const ann = { scheme: 'digest', id: 'ann:hash' };

function create(path: string, more: Partial<CreateZnode> = {}): CreateZnode {
  return { op: 'create', path, data: text(path), acl: open, mode: 0, ttlMillis: 0, ...more };
}

const remove = (path: string) => ({ op: 'delete', path, version: -1 }) as const;
const set = (path: string) => ({ op: 'setData', path, data: text('new'), version: -1 }) as const;

/** A machine with one session, and all that its listener has heard. */
class Tree extends Bench {
  readonly heard: string[] = [];
  readonly book = this.machine.znodes;
  session: LeaseId = 0;
  attachment = 1;
  sequence = 0;
  #error = 0;

  constructor() {
    super();
    this.book.listener = {
      changed: ({ type, node }) => this.heard.push(`${type} ${node.path}`),
      connected: ({ id }) => {
        this.session = id;
      },
      written: (_, error) => {
        this.#error = error;
      },
      ended: (id) => this.heard.push(`ended ${id}`),
    };
    this.connect();
  }

  /** @returns the error. */
  connect(more: Partial<ConnectSession> = {}): number {
    const asked = { password, timeoutMillis: 4000, lastZxid: 0, identities: [], ...more };
    this.attachment += 1;
    this.sequence = -1;
    return this.write({ op: 'connect', ...asked });
  }

  /** @returns the error. */
  write(request: ZnodeRequest, other: Partial<ZnodeWrite> = {}, isFull = false): number {
    const { session, attachment } = this;
    const sequence = other.sequence ?? ++this.sequence;
    this.#error = 0;
    const writes = [{ session, attachment, sequence, request, ...other }];
    this.apply({ op: 'writeZnodes', tag: null, isFull, writes });
    return this.#error;
  }

  /** Lets lease time begin to count, and then pass. */
  pass(millis: number): void {
    for (const step of [0, millis]) {
      const leaseMillis = this.machine.leases.time.leaseMillis + step;
      this.apply(timeCheckpoint(leaseMillis, this.term));
    }
  }

  has(path: string): boolean {
    return this.book.tree.find(path) !== undefined;
  }

  rows(): readonly StateRow[] {
    const { rows, done } = this.machine.freeze();
    const all = structuredClone([...{ [Symbol.iterator]: () => rows }]);
    done();
    return all;
  }
}

test('a multi that fails changes nothing, and has no events', () => {
  const tree = new Tree();
  for (const path of ['/a', '/a/b', '/c']) tree.write(create(path));
  const state = () => [tree.rows().filter(({ kind }) => kind !== 'znodeSession'), tree.book.zxid];
  const [before, weight] = [state(), tree.machine.weight];
  tree.write(set('/zookeeper'));
  const changed = state();
  assert.not.equal(changed, before, 'the comparison sees a change');
  tree.write(create('/d'));
  tree.heard.length = 0;
  const own = { acl: [{ permissions: 31, ...ann }], mode: createMode.ephemeral };
  const ops = [set('/d'), remove('/a/b'), set('/a'), create('/a/b', own), remove('/c')];
  assert.is(tree.write({ op: 'multi', ops: [...ops, remove('/x')] }), zkError.noNode);
  assert.equal(tree.heard, []);
  assert.equal(tree.book.tree.find('/d')?.loadedData, text('/d'));
  assert.equal([...tree.book.tree.ephemerals.pathsOf(tree.session)], []);
  assert.equal(tree.book.tree.childrenOf(tree.book.tree.find('/a') as never), ['b']);
  assert.is(tree.book.tree.find('/a')?.version, 0);
  assert.is(tree.write({ op: 'multi', ops }), zkError.none);
  tree.write({ op: 'multi', ops: [remove('/a/b'), remove('/d'), create('/a/b'), create('/c')] });
  tree.write({ ...set('/a'), data: text('/a') });
  tree.write({ ...set('/zookeeper'), data: null });
  assert.equal(tree.machine.weight, weight, 'nothing of either multi is left');
});

test('a frozen tree stays as it was', () => {
  const tree = new Tree();
  tree.write(create('/a'));
  const before = tree.rows();
  tree.write(create('/b'));
  tree.write(remove('/b'));
  const [expected, { rows }] = [tree.rows(), tree.machine.freeze()];
  for (const request of [set('/a'), create('/a/b'), { op: 'auth', identities: [ann] } as const]) {
    tree.write(request);
  }
  assert.not.equal(expected, before);
  assert.equal([...{ [Symbol.iterator]: () => rows }], expected);
});

test('only the newest connection of a session writes, and without gaps', () => {
  const tree = new Tree();
  const old = tree.attachment;
  tree.connect();
  assert.is(tree.write(create('/late'), { attachment: old, sequence: 1 }), zkError.sessionMoved);
  assert.is(tree.write(create('/second'), { sequence: 2 }), zkError.sessionMoved);
  assert.is(tree.write(create('/first')), zkError.none);
  assert.is(tree.write(create('/again'), { sequence: 1 }), zkError.sessionMoved);
  assert.equal(tree.heard, ['1 /first', '4 /']);
});

test('a session continues only with its password, and for a client of this cluster', () => {
  const tree = new Tree();
  const { session } = tree;
  for (const wrong of [new Uint8Array(16), password.subarray(1), Uint8Array.of(...password, 0)]) {
    assert.is(tree.connect({ password: wrong }), zkError.sessionExpired);
  }
  assert.is(tree.connect({ lastZxid: tree.book.zxid + 1 }), zkError.connectionLoss);
  assert.is(tree.connect({ lastZxid: tree.book.zxid }), zkError.none);
  assert.equal([tree.session, tree.book.zxid], [session, 1]);
  tree.write({ op: 'close' });
  assert.is(tree.connect(), zkError.sessionExpired);
  assert.is(tree.book.sessions.size, 0);
});

test('identities end with their connection, and their number is limited', () => {
  const tree = new Tree();
  tree.write({ op: 'auth', identities: [ann] });
  tree.write(create('/a', { acl: [{ permissions: 31, scheme: 'auth', id: '' }] }));
  assert.is(tree.write(set('/a')), zkError.none);
  tree.connect();
  assert.is(tree.write(set('/a')), zkError.noAuth);
  const errors = Array.from({ length: 33 }, (_, at) => {
    return tree.write({ op: 'auth', identities: [{ scheme: 'digest', id: `u${at}:x` }] });
  });
  assert.equal(errors.slice(31), [zkError.none, zkError.authFailed]);
});

test('a session expires with its ephemeral nodes, in one zxid, and not early', () => {
  const tree = new Tree();
  for (const path of ['/b', '/a']) tree.write(create(path, { mode: createMode.ephemeral }));
  tree.write(create('/c'));
  tree.pass(3000);
  tree.connect();
  tree.pass(4000);
  assert.ok(tree.has('/a'), 'a new connection renews the session');
  const { zxid } = tree.book;
  tree.heard.length = 0;
  tree.pass(1);
  assert.equal(tree.heard, ['2 /a', '4 /', '2 /b', '4 /', `ended ${tree.session}`]);
  assert.equal([tree.book.zxid, tree.has('/c')], [zxid + 1, true]);
  assert.is(tree.write(create('/d', { mode: createMode.ephemeral })), zkError.sessionExpired);
});

test('a container is deleted after its last child, but not while it has one', () => {
  const tree = new Tree();
  const container = { mode: createMode.container };
  tree.session = 0;
  tree.connect({ timeoutMillis: 1e6 });
  for (const path of ['/unused', '/a', '/a/b']) tree.write(create(path, container));
  tree.write({ op: 'multi', ops: [create('/a/b/c'), remove('/a/b/c')] });
  tree.write(create('/a/b/d'));
  tree.pass(containerMillis + 1);
  tree.write(remove('/a/b/d'));
  tree.pass(containerMillis);
  assert.ok(tree.has('/a/b'));
  tree.pass(1);
  assert.equal([tree.has('/a/b'), tree.has('/a')], [false, true]);
  tree.pass(containerMillis + 1);
  assert.equal([tree.has('/a'), tree.has('/unused')], [false, true]);
});

test('the policy says how long an empty container stays', () => {
  const tree = new Tree();
  const words = [{ name: 'container-ms', value: '50' }];
  tree.apply({ op: 'setPolicy', words, expectedIndex: null });
  tree.write(create('/a', { mode: createMode.container }));
  tree.write({ op: 'multi', ops: [create('/a/b'), remove('/a/b')] });
  tree.pass(50);
  assert.ok(tree.has('/a'));
  tree.pass(1);
  assert.not(tree.has('/a'));
});

/** Ephemeral nodes with this load in all. Their paths are long, so they are few. */
function ephemerals(name: string, load: number): ZnodeRequest {
  const node = create(`/${name}`.padEnd(9900, '-'), { mode: createMode.ephemeralSequential });
  return { op: 'multi', ops: Array.from({ length: load / 100 }, () => node) };
}

test('the ephemeral nodes of a session are limited, and large sessions expire one by one', () => {
  const tree = new Tree();
  const own = create('/own', { mode: createMode.ephemeral });
  assert.is(tree.write(ephemerals('a', ephemeralLoadMax + 100)), zkError.quotaExceeded);
  assert.is(tree.write(ephemerals('a', ephemeralLoadMax)), zkError.none);
  assert.equal([tree.write(own), tree.write(create('/b'))], [zkError.quotaExceeded, zkError.none]);
  tree.write(remove([...tree.book.tree.ephemerals.pathsOf(tree.session)][0] as string));
  assert.is(tree.write(own), zkError.none);
  tree.session = 0;
  tree.connect();
  assert.is(tree.write(ephemerals('c', 100)), zkError.none);
  tree.pass(4001);
  assert.equal([tree.book.sessions.size, tree.book.tree.totals.ephemerals], [1, 1]);
  tree.pass(0);
  assert.is(tree.book.sessions.size, 0);
});

test('a time to live counts from the last change, and ends only a node without children', () => {
  const tree = new Tree();
  tree.session = 0;
  tree.connect({ timeoutMillis: 1e6 });
  const timed = { mode: createMode.ttl, ttlMillis: 1000 };
  for (const path of ['/a', '/parent', '/again']) tree.write(create(path, timed));
  tree.write({ op: 'multi', ops: [create('/parent/child'), remove('/again'), create('/again')] });
  tree.pass(900);
  tree.write(set('/a'));
  tree.pass(1000);
  assert.ok(tree.has('/a'));
  tree.pass(1);
  assert.equal(['/a', '/parent', '/again'].map(tree.has, tree), [false, true, true]);
  tree.write(remove('/parent/child'));
  tree.pass(containerMillis + 1);
  assert.not(tree.has('/parent'));
});

test('a full state rejects what adds to it, and still connects and deletes', () => {
  const tree = new Tree();
  tree.write(create('/a'));
  const errors = [create('/b'), set('/a'), remove('/a')].map((one) => tree.write(one, {}, true));
  assert.equal(errors, [zkError.quotaExceeded, zkError.quotaExceeded, zkError.none]);
  const weigh = (request: ZnodeRequest, isFull: boolean): string => {
    const writes = [{ session: 1, attachment: 1, sequence: 1, request }];
    return weightOf({ op: 'writeZnodes', tag: null, isFull, writes }, () => false);
  };
  assert.is(weigh({ op: 'multi', ops: [remove('/a'), set('/a')] }, false), 'adds');
  assert.is(weigh(set('/a'), true), 'keeps');
  assert.is(weigh(remove('/a'), false), 'frees');
});

test('a new cluster ends all sessions, and its zxids continue far above', () => {
  const tree = new Tree();
  tree.write(create('/lock', { mode: createMode.ephemeral }));
  tree.write(create('/data'));
  tree.machine.beginAnew(0);
  assert.equal([tree.has('/lock'), tree.has('/data')], [false, true]);
  assert.is(tree.connect({ lastZxid: 1e9 }), zkError.sessionExpired);
});

test('a new cluster deletes the nodes of many sessions in steps, and they fence nothing', () => {
  const tree = new Tree();
  for (const name of ['a', 'b', 'c']) {
    tree.session = 0;
    tree.connect();
    tree.write(ephemerals(name, ephemeralLoadMax));
  }
  const [path = ''] = tree.book.tree.ephemerals.pathsOf(tree.session);
  const claim = { key: text(path), createRevision: tree.book.zxid, isZnode: true };
  const claimError = () => (tree.book as Znodes).validateClaim(claim as never)?.code;
  assert.is(claimError(), undefined);
  tree.machine.beginAnew(0);
  const left = () => tree.book.tree.totals.ephemerals;
  assert.equal([tree.book.sessions.size, left(), claimError()], [0, 500, 'FENCED']);
  tree.pass(2);
  assert.is(left(), 250);
  tree.pass(0);
  assert.equal([left(), tree.machine.leases.hasFresh], [0, false]);
});

test('the configuration node shows the newest configuration that was written', () => {
  const tree = new Tree();
  assert.ok(tree.book.isConfigOld);
  for (const index of [5, 5, 4]) tree.write({ op: 'setConfig', index, data: text(`v${index}`) });
  assert.equal(tree.book.tree.find('/zookeeper/config')?.loadedData, text('v5'));
  assert.equal([tree.heard, tree.book.isConfigOld], [['3 /zookeeper/config'], false]);
});

test('rows that contradict each other are rejected', () => {
  const tree = new Tree();
  tree.write(create('/a'));
  tree.write(create('/a/b', { mode: createMode.ephemeral }));
  const rows = tree.rows();
  const restore = (kept: readonly StateRow[]) => {
    const restoring = new MachineRestoring(tree.machine.freeze());
    for (const row of kept) restoring.take(row);
    return restoring.finish();
  };
  assert.is(restore(rows).znodes.tree.find('/a')?.children, 1);
  for (const [at, row] of rows.entries()) {
    if (!row.kind.startsWith('znode') && row.kind !== 'lease') continue;
    const rejected = (error: unknown) => error instanceof StateRowError;
    assert.throws(() => restore(rows.toSpliced(at, 1)), rejected, `without row ${at}`);
    assert.throws(() => restore(rows.toSpliced(at, 0, row)), rejected, `row ${at} twice`);
  }
});

test('an unused tree has no rows', () => {
  const { rows } = new Bench().machine.freeze();
  assert.not([...{ [Symbol.iterator]: () => rows }].some(({ kind }) => kind.startsWith('znode')));
});

test('an entry of the scheme ip allows its network', () => {
  const cases = [
    ['10.1.2.3', '10.1.2.3', true],
    ['10.1.2.3', '10.1.2.4', false],
    ['200.1.0.0/17', '200.1.127.9', true],
    ['200.1.0.0/17', '200.1.128.9', false],
    ['1.2.3.4/0', '200.1.1.1', true],
    ['0.0.0.0/0', '::1', false],
  ] as const;
  for (const [network, host, isAllowed] of cases) {
    const acl = [{ permissions: 1, scheme: 'ip', id: network }];
    assert.is(allows(acl, 1, [{ scheme: 'ip', id: host }]), isAllowed, `${network} ${host}`);
    assert.not(allows(acl, 1, [{ scheme: 'sasl', id: host }]));
  }
});

test('entries of the scheme auth cannot multiply a long identity', () => {
  const tree = new Tree();
  tree.write({ op: 'auth', identities: [{ scheme: 'digest', id: `${'a'.repeat(1000)}:hash` }] });
  const acl = Array.from({ length: 1000 }, (_, at) => ({
    permissions: at,
    scheme: 'auth',
    id: '',
  }));
  assert.is(tree.write(create('/few', { acl: acl.slice(0, 4) })), zkError.none);
  assert.is(tree.write(create('/many', { acl })), zkError.invalidAcl);
  const ops = acl.map((entry, at) => create(`/${at}`, { acl: [entry, ...acl.slice(-2)] }));
  assert.is(tree.write({ op: 'multi', ops }), zkError.invalidAcl);
  assert.is(tree.write({ op: 'multi', ops: ops.slice(0, 600) }), zkError.none);
});

test('a long ACL survives a snapshot, and one that is too long is rejected', () => {
  const tree = new Tree();
  const long = (at: number) => ({ permissions: at, scheme: 'sasl', id: 'a'.repeat(1000) });
  const acl = [...open, ...Array.from({ length: 17 }, (_, at) => long(at))];
  for (const request of [create('/a', { acl }), create('/b', { acl }), set('/a')]) {
    assert.is(tree.write(request), zkError.none);
  }
  const tooLong = Array.from({ length: 66 }, (_, at) => long(at));
  assert.is(tree.write(create('/c', { acl: tooLong })), zkError.invalidAcl);
  const restoring = new MachineRestoring(tree.machine.freeze());
  for (const row of tree.rows()) restoring.take(row);
  const restored = restoring.finish();
  assert.equal(restored.znodes.tree.find('/b')?.acl.entries, acl);
  assert.equal([...{ [Symbol.iterator]: () => restored.freeze().rows }], tree.rows());
});

test('a long ACL is read once for the repeated checks of a client, and again for another', () => {
  let reads = 0;
  const counted = {
    permissions: permission.read,
    scheme: ann.scheme,
    get id() {
      reads += 1;
      return ann.id;
    },
  };
  const [acl, identities] = [Array.from({ length: 100 }, () => counted), [ann]];
  assert.ok(allows(acl, permission.read, identities));
  assert.not(allows(acl, permission.write, identities));
  assert.ok(allows(acl, permission.read, identities));
  assert.is(reads, 100);
  assert.not(allows(acl, permission.read, [{ ...ann, id: 'bob:hash' }]));
  assert.ok(allows(acl, permission.read, identities));
  assert.is(reads, 200);
});

test('a sequence that has overflowed is written as Java does', () => {
  const suffixes = [7, 2 ** 31 - 1, -(2 ** 31), -5].map(sequenceSuffix);
  assert.equal(suffixes, ['0000000007', '2147483647', '-2147483648', '-000000005']);
});

test('one command may set only so many quotas that it scans 100,000 rows', () => {
  const tree = new Tree();
  const nodes = Array.from({ length: 10_000 }, (_, n) => create(`/a/${n}`));
  const stats = '/zookeeper/quota/a/zookeeper_stats';
  const setting = (count: number): ZnodeRequest => {
    const ops = Array.from({ length: count }, () => [create(stats), remove(stats)]).flat();
    return { op: 'multi', ops };
  };
  const ops = [create('/a'), create('/zookeeper/quota/a'), ...nodes];
  assert.is(tree.write({ op: 'multi', ops }), zkError.none);
  assert.is(tree.write(setting(101)), zkError.quotaExceeded);
  assert.is(tree.write(setting(100)), zkError.none);
});

const longEntry = (at: number) => ({ permissions: at, scheme: 'sasl', id: 'a'.repeat(1000) });
const longAcl = [...open, ...Array.from({ length: 60 }, (_, at) => longEntry(at))];

test('one multi cannot load any number of long ACLs', () => {
  const tree = new Tree();
  const paths = Array.from({ length: 200 }, (_, at) => `/${at}`);
  for (const path of paths) tree.write(create(path, { acl: longAcl }));
  assert.is(tree.write({ op: 'multi', ops: paths.map(set) }), zkError.quotaExceeded);
  assert.is(tree.write({ op: 'multi', ops: paths.map(() => set('/0')) }), zkError.none);
});

test('a multi reads each node once, even if they do not fit into the cache', () => {
  const tree = new Tree();
  const paths = Array.from({ length: 100 }, (_, at) => `/${at}`);
  for (const path of paths) tree.write(create(path, { acl: longAcl }));
  const acls = new Set();
  Object.assign(tree.book.listener ?? {}, {
    changed: ({ node }: ZnodeEvent) => acls.add(node.acl),
  });
  assert.is(tree.write({ op: 'multi', ops: [...paths, ...paths].map(set) }), zkError.none);
  assert.is(acls.size, paths.length);
});

test('a session below many long ACLs ends in steps, and reads only its own ACLs', () => {
  const tree = new Tree();
  const paths = Array.from({ length: 300 }, (_, at) => `/${at}/e`);
  const more = { acl: longAcl.slice(0, 2), mode: createMode.ephemeral };
  for (const path of paths) {
    tree.write({
      op: 'multi',
      ops: [create(parentOf(path), { acl: longAcl }), create(path, more)],
    });
  }
  const rows = tree.machine.rows as Rows;
  const get = rows.get.bind(rows);
  rows.get = (key) => {
    assert.ok(key[0] !== table.znodeAcls || key.endsWith('e'), key);
    return get(key);
  };
  const deleted: Acl[] = [];
  const changed = ({ type, node }: ZnodeEvent) =>
    type === eventType.deleted && deleted.push(node.acl);
  Object.assign(tree.book.listener ?? {}, { changed });
  tree.write({ op: 'close' });
  assert.ok(deleted.length > 50 && deleted.length < 150, `${deleted.length} nodes`);
  for (let step = 0; step < 3; step++) tree.pass(10);
  assert.equal(
    deleted.map(({ entries }) => entries),
    paths.map(() => more.acl),
  );
});

test.run();
