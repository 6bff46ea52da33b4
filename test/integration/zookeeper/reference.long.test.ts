/**
 * Sends the same random requests from several sessions to Quorate and to ZooKeeper itself, and
 * compares all that each session receives: replies field by field, events, and their order.
 * Requests are sent in bursts, without waiting. Sessions end, and move to new connections. SEED and
 * COUNT choose other requests, and more.
 *
 * The differences, each with its reason:
 *  - Zxids, session ids and times are chosen by the server. A zxid or id of one must always stand
 *    for the same one of the other, and zxids must have the same order.
 *  - In ZooKeeper a rejected write uses up a zxid. So the zxid in a header is compared only for
 *    writes that succeed, and for logins.
 *  - ZooKeeper keeps children, identities and the ephemeral nodes of a session in hash tables. So
 *    lists of names, ACLs, and the events at the end of a session are sorted.
 *  - ZooKeeper answers `auth` before earlier requests. So no request is open while one is sent.
 *  - While a `setAcl` is open, ZooKeeper checks later writes against the old ACL. It ends a burst.
 *  - Debian's ZooKeeper 3.8.0 checks no ACL for `exists` and `setWatches`. So only a session that
 *    no ACL restricts sends these.
 *  - Before 3.9, a watch replaces a persistent one of its connection on the same path, and
 *    `checkWatches` finds those of other connections. So one session has only persistent watches,
 *    and `checkWatches` is not sent.
 *  - Before 3.9, `create2` in a `multi` has no Stat. It is not sent there.
 *  - ZooKeeper writes a character beyond U+FFFF as invalid UTF-8. So `sync`, which sends its path
 *    back, has valid paths only.
 *  - The servers delete empty containers at different times. These have a test of their own.
 */

import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../src/core/base/rng.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';
import { digestOf, RandomRequests } from '../../support/zookeeper/random-requests.ts';
import { RealZooKeeper, testWithZooKeeper } from '../../support/zookeeper/real-zookeeper.ts';
import { type Answer, askWord, type Hello, ZkClient } from '../../support/zookeeper/zk-client.ts';
import type { Request } from '../../support/zookeeper/zk-codec.ts';

const seed = Number(process.env['SEED'] ?? 1);
const count = Number(process.env['COUNT'] ?? 1500);

const superLogin: Request = { op: 'auth', scheme: 'digest', data: 'root:secret' };

/** The sessions. One only has persistent watches, and no ACL restricts the last one. */
const [sessions, watcher, root] = [5, 3, 4];

/** One of the two servers, with what its sessions have received. */
class Side {
  readonly clients: ZkClient[] = [];
  readonly received: (string | Answer)[][] = [];
  /** The zxids of the writes that have succeeded, in order, and the ids of all sessions. */
  readonly zxids: number[] = [0];
  readonly #ranks = new Map([[0, 0]]);
  readonly #ids = [0n];
  readonly address: string;

  constructor(address: string) {
    this.address = address;
  }

  async connect(at: number, hello: Hello = {}): Promise<void> {
    this.clients[at]?.close();
    const client = await ZkClient.connect(this.address, hello);
    client.onEvent = ({ type, path }) => void this.received[at]?.push(`${type} ${path}`);
    this.clients[at] = client;
    this.received[at] ??= [];
    if (hello.session === undefined) this.#ids.push(client.session?.id ?? 0n);
  }

  /** Sends a burst. Then all other sessions receive their events. */
  async send(at: number, requests: readonly Request[]): Promise<void> {
    const client = this.clients[at] as ZkClient;
    const calls = requests.map((request) => {
      return new Promise<void>((done) => {
        client.send(request, (answer) => done(this.#answered(at, request, answer)));
      });
    });
    await Promise.all(calls);
    const open = this.clients.filter((each, place) => place !== at && !each.isClosed);
    await Promise.all(open.map((each) => each.call({ op: 'ping' })));
  }

  /** What each session has received since the last call, as text. */
  take(isSorted: boolean): readonly (readonly string[])[] {
    const text = (item: string | Answer): string => {
      return JSON.stringify(item, (name, value) => {
        if (name === 'ctime' || name === 'mtime') return value > 0;
        if (name === 'acl') return value.map((entry: unknown) => JSON.stringify(entry)).sort();
        if (name === 'owner') return this.#ids.indexOf(value);
        return name.endsWith('zxid') ? (this.#ranks.get(value) ?? `unknown ${value}`) : value;
      });
    };
    const all = this.received.map((items) => items.splice(0).map(text));
    return isSorted ? all.map((items) => items.sort()) : all;
  }

  #answered(at: number, { op }: Request, answer: Answer): void {
    const hasFailed = answer.error !== 0 || answer.parts?.some((part) => part.op === undefined);
    const isChange = /^(?:create|delete|setData|setAcl|multi$|close)/.test(op) && !hasFailed;
    if (isChange) {
      assert.ok(answer.zxid > (this.zxids.at(-1) as number), 'each write has a higher zxid');
      this.#ranks.set(answer.zxid, this.zxids.push(answer.zxid) - 1);
    }
    this.received[at]?.push(isChange || op === 'auth' ? answer : { ...answer, zxid: 0 });
  }
}

/** Both servers. */
class Pair {
  readonly sides: readonly Side[];
  /** How often each operation had each result, and how many events there were. */
  readonly seen = new Map<string, number>();
  sent = 0;

  constructor(addresses: readonly string[]) {
    this.sides = addresses.map((address) => new Side(address));
  }

  async connect(at: number, hello: (side: Side) => Hello = () => ({})): Promise<void> {
    await Promise.all(this.sides.map((side) => side.connect(at, hello(side))));
    if (at === root) await this.send(at, [superLogin]);
  }

  /** Sends requests to both, and compares. @returns the replies of ZooKeeper. */
  async send(at: number, requests: readonly Request[] | ((side: Side) => readonly Request[])) {
    const of = (side: Side) => (typeof requests === 'function' ? requests(side) : requests);
    const real = this.sides[1] as Side;
    const asked = of(real);
    await Promise.all(this.sides.map((side) => side.send(at, of(side))));
    const answers = (real.received[at] ?? []).filter((item) => typeof item !== 'string');
    const events = real.received.flat().filter((item) => typeof item === 'string');
    const results = answers.map(({ error }, place) => `${asked[place]?.op} ${error}`);
    for (const name of [...results, ...events.map((event) => `event ${event.split(' ')[0]}`)]) {
      this.seen.set(name, (this.seen.get(name) ?? 0) + 1);
    }
    const [ours, theirs] = this.sides.map((side) => side.take(asked[0]?.op === 'closeSession'));
    const where = `request ${this.sent} of seed ${seed}, session ${at}`;
    assert.equal(ours, theirs, `${where}: ${JSON.stringify(asked)}`);
    this.sent += asked.length;
    return answers;
  }
}

/** Removes a subtree, and so all ACLs that keep the other sessions out. */
async function clean(pair: Pair, path: string): Promise<void> {
  const [{ names = [] } = {}] = await pair.send(root, [{ op: 'getChildren', path }]);
  const below = names.filter((name) => name !== 'zookeeper');
  for (const name of below) await clean(pair, `${path === '/' ? '' : path}/${name}`);
  await pair.send(root, [{ op: path === '/' ? 'setAcl' : 'delete', path }]);
}

/** Moves a session to a new connection. The root session then sets watches from an older zxid. */
async function move(pair: Pair, at: number, random: RandomRequests, rng: Rng): Promise<void> {
  await pair.connect(at, ({ clients }) => ({ session: clients[at]?.session ?? null }));
  const some = (): readonly string[] => [random.validPath(), random.validPath()];
  if (at === watcher) {
    const [persistent, recursive] = [some(), [random.pick(['/', '/zookeeper'])]];
    await pair.send(at, [{ op: 'setWatches2', persistent, recursive }]);
  } else if (at === root) {
    const watches = { dataWatches: some(), existWatches: some(), childWatches: some() };
    const back = 1 + rng.below(30);
    await pair.send(at, ({ zxids }) => [
      { op: 'setWatches', zxid: zxids.at(-back) ?? 0, ...watches },
    ]);
  }
}

async function step(pair: Pair, random: RandomRequests, rng: Rng): Promise<void> {
  const [kind, at] = [rng.below(300), random.pick([0, 1, 2, root])];
  if (kind === 0) return clean(pair, '/');
  if (kind < 12) return move(pair, rng.below(sessions), random, rng);
  if (kind < 16) {
    await pair.send(at, [{ op: 'closeSession' }]);
    return pair.connect(at);
  }
  if (kind < 20) {
    const path = random.validPath();
    const type = rng.below(2);
    await pair.send(watcher, [{ op: 'removeWatches', path, type: 3 }]);
    return void (await pair.send(watcher, [{ op: 'addWatch', path, type }]));
  }
  const drawn = Array.from({ length: 1 + rng.below(6) }, () => random.next());
  drawn.splice(drawn.findIndex(({ op }) => op === 'setAcl') + 1 || drawn.length);
  const burst = drawn.filter(({ op }) => op !== 'exists' || at === root);
  const login = burst.find(({ op }) => op === 'auth');
  for (const { path } of await pair.send(at, login === undefined ? burst : [login])) {
    if (path !== undefined && /\d{10}$/.test(path)) random.created.unshift(path);
  }
  random.created.splice(10);
}

async function withPair(body: (pair: Pair) => Promise<void>): Promise<void> {
  await withDirectory(async (directory) => {
    const zookeeperSuperDigest = digestOf('root:secret');
    const own = { listen: '127.0.0.1:0', data: join(directory, 'ours'), mdns: false };
    await using ours = await createTestServer({ ...own, zookeeperSuperDigest });
    const setting = `DigestAuthenticationProvider.superDigest=${zookeeperSuperDigest}`;
    await using theirs = await RealZooKeeper.start(join(directory, 'theirs'), [setting]);
    const pair = new Pair([ours.addresses[0] ?? '', theirs.address]);
    try {
      for (let at = 0; at < sessions; at++) await pair.connect(at);
      await body(pair);
    } finally {
      for (const { clients } of pair.sides) for (const client of clients) client.close();
    }
  });
}

const quota = '/zookeeper/quota/q';
const stats: Request = { op: 'getData', path: `${quota}/zookeeper_stats` };

/** What random requests do not reach. Each request is sent by itself. */
const script: readonly Request[] = [
  ...['', '/', '/zookeeper', '/zookeeper/config', '/zookeeper/quota'].flatMap((path) => {
    const ops = ['getData', 'getAcl', 'getChildren2', 'create', 'delete'] as const;
    return ops.map((op) => ({ op, path }));
  }),
  { op: 'setData', path: '/zookeeper/config' },
  { op: 'getAllChildrenNumber', path: '/' },
  { op: 'createContainer', path: '/q', flags: 4, data: 'abc' },
  { op: 'create', path: '/q/', flags: 2, data: 'de' },
  { op: 'multi', ops: [{ op: 'createContainer', path: '/q/c', flags: 4 }] },
  { op: 'multi', ops: [{ op: 'createTtl', path: '/q/c/t', flags: 5, ttl: 86_400_000 }] },
  { op: 'createTtl', path: '/q/t', flags: 0, ttl: 5 },
  { op: 'create', path: quota },
  {
    op: 'create',
    path: `${quota}/zookeeper_limits`,
    data: 'count=1,bytes=-1=;byteHardLimit=10;countHardLimit=5',
  },
  { op: 'create', path: `${quota}/zookeeper_stats`, data: 'count=0,bytes=0' },
  stats,
  { op: 'create', path: '/q/x', data: 'sixsix' },
  { op: 'create', path: '/q/x', data: 'five5' },
  { op: 'create', path: '/q/y' },
  { op: 'setData', path: '/q', data: 'four', version: 7 },
  { op: 'setData', path: '/q', data: 'a' },
  stats,
  { op: 'delete', path: '/q/x' },
  stats,
  // The usage is above this limit, so even a smaller value is rejected, unless it is small enough.
  { op: 'setData', path: '/q', data: 'abc' },
  { op: 'setData', path: `${quota}/zookeeper_limits`, data: 'count=-1,bytes=-1=;byteHardLimit=3' },
  ...['xyz', 'ab', 'a'].map((data): Request => ({ op: 'setData', path: '/q', data })),
  { op: 'delete', path: `${quota}/zookeeper_limits` },
  { op: 'create', path: '/q/z', data: 'more than ten bytes' },
  stats,
  { op: 'multi', ops: [{ op: 'delete', path: '/q/c/t' }, ...['/q/c', '/q/z'].map(deletion)] },
  { op: 'multi', ops: ['/q/0000000000', '/q', `${quota}/zookeeper_stats`, quota].map(deletion) },
  { op: 'create', path: '/hidden', acl: [{ perms: 2, scheme: 'world', id: 'anyone' }] },
  ...(['getData', 'getAcl', 'setData'] as const).map((op) => ({ op, path: '/hidden' })),
  { op: 'auth', scheme: 'ip' },
  { op: 'sasl', data: '' },
  { op: 'addWatch', path: '/q', type: 2 },
];

function deletion(path: string): Request {
  return { op: 'delete', path };
}

/** Compares the answers to hellos, and the requests after which the server closes. */
async function compareEndings(pair: Pair): Promise<void> {
  const endings = pair.sides.map(async ({ address, clients }) => {
    const id = clients[0]?.session?.id ?? 0n;
    const hellos: readonly Hello[] = [
      { timeoutMillis: 1 },
      { timeoutMillis: 1_000_000 },
      { session: { id: 0x7654_3210_0000_0001n, password: Buffer.alloc(16) } },
      { session: { id: 5n, password: Buffer.alloc(16) }, lastZxid: 2 ** 50 },
      { session: { id, password: Buffer.alloc(16, 1) } },
    ];
    const seen: unknown[] = [];
    for (const hello of hellos) {
      const client = await ZkClient.connect(address, hello);
      const { session } = client;
      seen.push(session && [session.timeoutMillis, session.id === 0n, session.password.length]);
      client.close();
    }
    for (const request of [{ op: 'auth', scheme: 'what' }, { op: 'unknown' }] as const) {
      const client = await ZkClient.connect(address);
      const closed = new Promise<void>((resolve) => {
        client.onClose = resolve;
      });
      seen.push((await client.call(request)).error, await closed);
    }
    const admin = await ZkClient.connect(address);
    seen.push((await admin.call({ op: 'reconfig' })).error);
    admin.close();
    const names = async (word: string) => (await askWord(address, word)).match(/^[A-Z][^:\n]*/gm);
    for (const word of ['ruok', 'crst', 'srst']) seen.push(await askWord(address, word));
    const isReset = /^Sent: \d$/m.test(await askWord(address, 'srvr'));
    // The connection that asks is listed, and counted.
    const asker = /^ \/127\.0\.0\.1:\d+(\[0\].*recved=1.*)$/m;
    for (const word of ['cons', 'stat']) seen.push(asker.exec(await askWord(address, word))?.[1]);
    return [...seen, isReset, await names('srvr'), await names('stat')];
  });
  const [ours, theirs] = await Promise.all(endings);
  assert.equal(ours, theirs);
}

testWithZooKeeper(`${count} random requests have the replies and events of ZooKeeper`, () =>
  withPair(async (pair) => {
    for (const request of script) await pair.send(0, [request]);
    const rng = new Rng(seed);
    const random = new RandomRequests(rng);
    while (pair.sent < count) await step(pair, random, rng);
    await compareEndings(pair);
    const expected = [
      ...['created', 'deleted', 'data', 'children'].map((type) => `event ${type}`),
      ...[0, -8, -101, -108, -110, -114, -125].map((error) => `create ${error}`),
      ...['delete -103', 'delete -111', 'getData -102', 'setAcl 0', 'closeSession 0'],
    ];
    const missing = expected.filter((name) => !pair.seen.has(name));
    assert.equal(missing, [], 'the requests reach all kinds of results');
  }),
);

test.run();
