/**
 * From a real ZooKeeper to Quorate and back: every node keeps its data, numbers and ACL, and a
 * client keeps its session. Directories that lack a transaction are rejected with one line.
 */

// time limit: 240 s

import * as fs from 'node:fs';
import { basename, dirname } from 'node:path';
import { gzipSync } from 'node:zlib';
import { Command } from 'commander';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { importZnodes } from '../../../src/addons/zookeeper/cli/zk-migration.ts';
import { adler32, filesOf } from '../../../src/addons/zookeeper/migrate/zookeeper-files.ts';
import { importZooKeeper } from '../../../src/addons/zookeeper/migrate/zookeeper-import.ts';
import { QuorateError } from '../../../src/core/base/errors.ts';
import { Rng } from '../../../src/core/base/rng.ts';
import type { Znodes } from '../../../src/service/state/zookeeper/znodes.ts';
import { ImportRows } from '../../../src/service/tools/import-rows.ts';
import { withStoreIn } from '../../../src/service/tools/temporary-store.ts';
import { CommandStage, closeStages } from '../../support/cli/command-stage.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';
import { timeCheckpoint } from '../../support/state/time-checkpoint.ts';
import { digestOf, RandomRequests } from '../../support/zookeeper/random-requests.ts';
import { RealZooKeeper, testWithZooKeeper } from '../../support/zookeeper/real-zookeeper.ts';
import { type Hello, ZkClient } from '../../support/zookeeper/zk-client.ts';
import type { Request } from '../../support/zookeeper/zk-codec.ts';

const superDigest = digestOf('super:secret');
const timeoutMillis = 600_000;
const settings = [
  `DigestAuthenticationProvider.superDigest=${superDigest}`,
  `maxSessionTimeout=${timeoutMillis}`,
  'snapCount=200',
];

/** A client that no ACL restricts. */
async function connect(address: string, hello: Hello = {}): Promise<ZkClient> {
  const client = await ZkClient.connect(address, { timeoutMillis, ...hello });
  const { error } = await client.call({ op: 'auth', scheme: 'digest', data: 'super:secret' });
  assert.is(error, 0, 'it has a session');
  return client;
}

/** All that a client can see of a node and its descendants. */
async function contentsOf(client: ZkClient, path = '/'): Promise<readonly unknown[]> {
  const ops = ['getData', 'getAcl', 'getChildren'] as const;
  const [node, acl, children] = await Promise.all(ops.map((op) => client.call({ op, path })));
  const paths = children?.names?.map((name) => `${path === '/' ? '' : path}/${name}`) ?? [];
  const below = await Promise.all(paths.sort().map((child) => contentsOf(client, child)));
  return [[path, node?.error, node?.data, node?.stat, acl?.acl], ...below.flat()];
}

/** Sends random writes without waiting, so that ZooKeeper's snapshots overlap with them. */
async function fill(address: string): Promise<ZkClient> {
  const clients = await Promise.all([1, 2, 3].map(() => connect(address)));
  const [first, second] = clients as [ZkClient, ZkClient];
  const quota = '/zookeeper/quota/box';
  const fixed: readonly Request[] = [
    { op: 'createContainer', path: '/box', flags: 4 },
    { op: 'create', path: quota },
    { op: 'create', path: `${quota}/zookeeper_limits`, data: 'count=9,bytes=-1' },
    { op: 'create', path: `${quota}/zookeeper_stats`, data: 'count=0,bytes=0' },
    { op: 'createTtl', path: '/timed', flags: 5, ttl: 3_600_000 },
    { op: 'create', path: '/large', data: 'x'.repeat(900_000) },
  ];
  for (const request of fixed) assert.is((await first.call(request)).error, 0);
  const random = new RandomRequests(new Rng(1));
  const isWrite = /^{"op":"(create2?|delete|setData|setAcl|multi)"/;
  const calls = Array.from({ length: 4000 }, () => random.next())
    .filter((request) => isWrite.test(JSON.stringify(request)))
    // Containers would disappear while the test runs.
    .filter((request) => !/"flags":[4-6]|"op":"create[CT]/.test(JSON.stringify(request)))
    .map((request, at) => clients[at % 3]?.call(request));
  await Promise.all(calls);
  await second.call({ op: 'create', path: '/box/gone', flags: 1 });
  await first.call({ op: 'create', path: '/box/mine', flags: 1, data: 'lock' });
  await second.call({ op: 'closeSession' });
  return first;
}

/** The imported state after a change to a copy of the directory, or the message of the
 * rejection. */
async function imported(
  directory: string,
  change: (files: Files) => void,
  rows?: ImportRows,
): Promise<unknown> {
  const copy = `${directory}-copy`;
  fs.rmSync(copy, { recursive: true, force: true });
  fs.cpSync(directory, copy, { recursive: true });
  const named = (kind: 'snapshot' | 'log') => filesOf(copy, kind).map(({ file }) => file);
  change({ snapshots: named('snapshot'), logs: named('log') });
  try {
    const { machine } = await importZooKeeper({ directory: copy }, rows);
    const { tree } = machine.znodes;
    const nodes = [...tree.all()].map((node) => ({ ...node, data: textOf(tree.dataOf(node)) }));
    const withDeadlines = nodes
      .map(({ path }) => path)
      .filter((path) => (machine.znodes as Znodes).deadlines.has(path));
    // Sessions stay, because lease time stands still. A node's full duration begins at the import.
    const isTimedThere = [0, 3_600_000, 3_600_001].map((uptimeMillis) => {
      const meta = { index: machine.appliedIndex + 1, term: 1, timeMillis: 0 };
      machine.apply(meta, { ...timeCheckpoint(uptimeMillis, 1), leaseMillis: 0 });
      return tree.find('/timed') !== undefined;
    });
    return { nodes, isTimedThere, withDeadlines };
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    return error.message;
  }
}

function textOf(data: Uint8Array | null): string | null {
  return data && Buffer.from(data).toString();
}

interface Files {
  readonly snapshots: readonly string[];
  readonly logs: readonly string[];
}

function remove(files: readonly string[]): void {
  for (const file of files) fs.rmSync(file);
}

function flip(file: string, at: number): void {
  const bytes = fs.readFileSync(file);
  bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
  fs.writeFileSync(file, bytes);
}

/** The offset of the checksum that follows the nodes of a snapshot. They end with the path "/", but
 * the zxid 0x12f in a node has the same bytes. So only the checksum itself identifies the place. */
function checksumOfNodesIn(snapshot: Buffer): number {
  for (let from = 0; ;) {
    const pathAt = snapshot.indexOf('000000012f00000000', from, 'hex');
    assert.ok(pathAt >= 0, 'the nodes of the snapshot have no checksum');
    from = pathAt + 5;
    if (snapshot.readUInt32BE(from + 4) === adler32(snapshot.subarray(0, from))) return from;
  }
}

/** Changes that lose nothing. */
const harmless: Readonly<Record<string, (files: Files) => void>> = {
  'only the first snapshot': ({ snapshots }) => remove(snapshots.slice(1)),
  'a snapshot that has nearly all later transactions': ({ snapshots }) => {
    fs.copyFileSync(snapshots.at(-2) as string, snapshots[0] as string);
    remove(snapshots.slice(1));
  },
  'no snapshot': ({ snapshots }) => remove(snapshots),
  'an incomplete snapshot': ({ snapshots }) => fs.truncateSync(snapshots.at(-1) as string, 100),
  'a damaged snapshot': ({ snapshots }) => flip(snapshots.at(-1) as string, 500_000),
  'a time to live as version 3.5.3 wrote it': ({ snapshots }) => {
    const file = snapshots.at(-2) as string;
    remove(snapshots.filter((other) => other !== file));
    const bytes = fs.readFileSync(file);
    const ownerAt = bytes.indexOf('ff0000000036ee80', 0, 'hex');
    const checksumAt = checksumOfNodesIn(bytes);
    bytes.writeUInt8(0x80, ownerAt);
    bytes.writeBigUInt64BE(BigInt(adler32(bytes.subarray(0, checksumAt))), checksumAt);
    fs.writeFileSync(file, bytes);
  },
  'a compressed snapshot': ({ snapshots }) => {
    const file = snapshots.at(-2) as string;
    fs.writeFileSync(`${file}.gz`, gzipSync(fs.readFileSync(file)));
    remove(snapshots);
  },
};

/** Changes that are rejected, in a directory with only the first snapshot. */
const harmful: readonly (readonly [RegExp, (files: Files) => void])[] = [
  [/lacks the transactions after zxid 0x/, ({ logs }) => remove(logs.slice(1, 2))],
  [/log\.1: the checksum at byte 16 is wrong/, ({ logs }) => flip(logs[0] as string, 30)],
  [/log\.1: it is damaged at byte 16/, ({ logs }) => flip(logs[0] as string, 27)],
  // The length reaches into the zeros at the end.
  [/it is damaged at byte 16/, ({ logs }) => flip(logs.at(-1) as string, 24)],
  [/snapshot\.0fffff: /, ({ snapshots }) => fs.writeFileSync(`${snapshots[0]}fffff`, 'ZKSN')],
  [/has no log, .* --log-dir/, ({ logs }) => remove(logs)],
  [
    /has no snapshot, and the log lacks/,
    (all) => remove([all.snapshots[0], all.logs[0]] as string[]),
  ],
];

async function checkChanges(directory: string): Promise<void> {
  const expected = await imported(directory, ({ snapshots }) => {
    assert.ok(snapshots.length >= 3, snapshots.map((file) => basename(file)).join());
  });
  const { withDeadlines, isTimedThere } = expected as Record<string, unknown>;
  assert.equal(withDeadlines, ['/box', '/timed']);
  assert.equal(isTimedThere, [true, true, false]);
  for (const [name, change] of Object.entries(harmless)) {
    const found = await imported(directory, change);
    // A diff of the whole state would hide the message.
    assert.not.type(found, 'string', `${name}: ${found}`);
    assert.equal(found, expected, name);
  }
  for (const [message, change] of harmful) {
    const rejection = await imported(directory, (files) => {
      remove(files.snapshots.slice(1));
      change(files);
    });
    assert.match(String(rejection), message);
  }
  for (const directories of [
    { directory: `${directory}-not` },
    { directory, logDir: `${directory}-not` },
  ]) {
    assert.match(
      String(await importZooKeeper(directories).catch(String)),
      '-not does not exist: name',
    );
  }
  await withStoreIn(dirname(directory), async (store) => {
    const rows = new ImportRows(store, 20_000);
    assert.equal(await imported(directory, () => {}, rows), expected, 'through a store');
    assert.ok(rows.unwrittenBytes < 40_000, `${rows.unwrittenBytes} bytes are in memory`);
  });
}

testWithZooKeeper('nodes and sessions move from ZooKeeper to Quorate, and back', () =>
  withDirectory(async (directory) => {
    const [theirs, data, back] = [
      `${directory}/zookeeper`,
      `${directory}/quorate`,
      `${directory}/back`,
    ];
    await using zooKeeper = await RealZooKeeper.start(theirs, settings);
    const before = await fill(zooKeeper.address);
    const { session } = before;
    const contents = await contentsOf(before);
    const { zxid: lastZxid } = await before.call({ op: 'ping' });
    await zooKeeper.kill();
    await checkChanges(theirs);

    const stage = new CommandStage();
    const flags = { dataDir: theirs, data, segmentBytesMax: 1 << 23 };
    const [said] = await stage.run((context) => importZnodes.run?.(flags, context, new Command()));
    assert.match(said as string, `zxid 0x${lastZxid.toString(16)}: ${contents.length} znodes`);
    const options = { listen: '127.0.0.1:0', mdns: false, zookeeperSuperDigest: superDigest };
    const server = await createTestServer({ ...options, data });
    const ours = await connect(server.addresses[0] as string, { session, lastZxid });
    assert.equal(await contentsOf(ours), contents);
    const made = await ours.call({ op: 'create2', path: '/box/n', flags: 3 });
    assert.is(made.path, '/box/n0000000002');
    assert.ok(made.zxid > lastZxid + 1e11);
    const changed = await contentsOf(ours);
    await server[Symbol.asyncDispose]();

    const exporting = ['zk', 'export', back, '--data', data];
    assert.match((await stage.command(exporting)).join(), 'extendedTypesEnabled');
    assert.match((await stage.command(exporting)).join(), 'is not empty');
    await using again = await RealZooKeeper.start(back, settings);
    const after = await connect(again.address, { session, lastZxid: made.zxid + 1000 });
    assert.equal(await contentsOf(after), changed);
    await after.call({ op: 'closeSession' });
    const other = await connect(again.address);
    assert.equal((await other.call({ op: 'getChildren', path: '/box' })).names, []);
  }),
);

test.after(closeStages);
test.run();
