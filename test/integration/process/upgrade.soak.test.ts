/**
 * A cluster of an older version (older-version.ts) is upgraded to this build, server by server and
 * under load. Each version leads while the other follows, and this build reads the older one's
 * snapshots and logs. The load comes from the older library. Clients of etcd and ZooKeeper write
 * too.
 */

// Left to the soak, because it builds the older version. Run it after a change of a format.
// time limit: 900 s
// needs the registry: it builds the older version

import * as fs from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as assert from 'uvu/assert';
import type { Client } from '../../../src/client/client.ts';
import { connect as connectNow } from '../../../src/client/connect.ts';
import { newSecretText } from '../../../src/transport/network/network-secret.ts';
import { connectEtcd } from '../../bench/peers/etcd-client.ts';
import { connectZooKeeper } from '../../bench/peers/zookeeper-client.ts';
import { testWith } from '../../requirements.ts';
import { eventually } from '../../support/process/eventually.ts';
import { buildOlderVersion, history, isSameBuild } from '../../support/process/older-version.ts';
import { recordsAt, type ServerProcess, Servers } from '../../support/process/servers.ts';
import { SeenEvents, TestFleet, untilAllMet } from '../../support/server/test-fleet.ts';

const test = testWith(history);

const flags = ['--stabilisation', '300', '--state-check', '500', '--snapshot-entries', '200'];

/** Appends numbered records, and counts them in a key, until it is ended. No call may fail. */
class Load {
  readonly #client: Client;
  readonly #running: Promise<void>;
  #count = 0;
  #isClosed = false;
  #written = (): void => {};

  constructor(client: Client) {
    this.#client = client;
    this.#running = this.#run();
    this.#running.catch(() => {});
  }

  /** Waits for so many writes that every server takes a snapshot. */
  async goesOn(): Promise<void> {
    const goal = this.#count + 200;
    const reached = new Promise<void>((resolve) => {
      this.#written = () => void (this.#count >= goal && resolve());
    });
    await Promise.race([reached, this.#running]);
  }

  /** @returns the number of records */
  async end(): Promise<number> {
    this.#isClosed = true;
    await this.#running;
    return this.#count;
  }

  async #run(): Promise<void> {
    for (; !this.#isClosed; this.#count += 10, this.#written()) {
      const writes = Array.from({ length: 10 }, (_, at) => [
        this.#client.append(`${this.#count + at}`),
        this.#client.add('count', 1),
      ]);
      await Promise.all(writes.flat());
    }
  }
}

/** Writes key and znode `key` at one server, and reads all up to it at another. */
async function useOtherProtocols(from: ServerProcess, to: ServerProcess, key: number) {
  for (const connect of [connectEtcd, connectZooKeeper]) {
    const at = ({ address }: ServerProcess) =>
      connect({ targets: [address], isTied: true, groupRecordsMax: null, closed: () => {} });
    const [writer, reader] = [await at(from), await at(to)];
    await writer.put(key, new Uint8Array(1000));
    for (let each = 0; each <= key; each++) assert.ok((await reader.get(each, true)) > 1000);
    await Promise.all([writer.close(), reader.close()]);
  }
}

/** The flags with which a server listens on all interfaces. */
const everywhere = ({ port }: ServerProcess): string[] => ['--listen', `0.0.0.0:${port}`];

/** The name, size and time of each file in a data directory. */
function filesOf({ data }: ServerProcess): readonly string[] {
  const names = fs.readdirSync(data, { recursive: true, encoding: 'utf8' }).sort();
  return names.flatMap((name) => {
    const stats = fs.statSync(join(data, name));
    return stats.isFile() ? [`${name} ${stats.size} ${stats.mtimeMs}`] : [];
  });
}

/** Asserts that a member of several refuses to start without its secret or `--open`. */
async function assertRefuses(server: ServerProcess): Promise<void> {
  const [before, from] = [filesOf(server), server.lines.length];
  server.launch({ flags: everywhere(server) });
  assert.is(await server.exit(), 1);
  await eventually('it says why', () => server.lines.length > from);
  assert.match(server.lines.splice(from).at(-1)?.msg ?? '', /SECRET.*OPEN=1.*quorate secret new/);
  assert.equal(filesOf(server), before);
}

async function upgradeUnderLoad(secret: string | undefined): Promise<void> {
  const older = buildOlderVersion();
  const advice = 'this build is the older version: pin an earlier commit in older-version.ts';
  assert.not(isSameBuild(older, '.'), advice);
  const servers = new Servers(secret === undefined ? [...flags, '--open'] : flags, secret);
  const program = join(older, 'bin/quorate.js');
  const library = pathToFileURL(join(older, 'dist/program/index.js')).href;
  const { connect } = (await import(library)) as typeof import('../../../src/index.ts');
  let client: Client | null = null;
  try {
    for (const name of ['a', 'b', 'c']) {
      const server = await servers.place(name);
      await servers.start(server, { program, flags: everywhere(server) });
    }
    await servers.untilVoters(3);
    const [a, b, c] = servers.all as [ServerProcess, ServerProcess, ServerProcess];
    const targets = [a.address, b.address, c.address];
    client = await connect({ targets, secret, timeoutMillis: 30_000 });
    const lock = await client.lock('held', { ttlMillis: 5000 });
    const load = new Load(client);
    const operator = await servers.client();
    await useOtherProtocols(a, b, 0);
    await load.goesOn();
    for (const [at, server] of [a, b, c].entries()) {
      assert.is(await server.stop(), 0);
      // The first time, an old server leads afterwards.
      await load.goesOn();
      await assertRefuses(server);
      await servers.start(server, { flags: everywhere(server) });
      const { commitIndex } = await operator.status();
      await servers.until(`${server.name} has caught up`, ({ self, appliedIndex }) => {
        return self.name === server.name && appliedIndex > commitIndex;
      });
      await operator.transferLeader(server.name);
      await load.goesOn();
      await useOtherProtocols(at === 2 ? a : c, server, at + 1);
    }
    const { commitIndex } = await operator.status();
    // The leader rests twenty times as long as a check took, which is seconds on a busy machine.
    const checkMillis = 120_000;
    for (const { name } of servers.all) {
      await servers.until(
        `${name} has the state of the others`,
        ({ self, machine }) => self.name === name && (machine?.alikeAt ?? 0) > commitIndex,
        checkMillis,
      );
    }
    const count = await load.end();
    assert.is(lock.signal.aborted, false);
    const expected = Array.from({ length: count }, (_, at) => `${at}`);
    for (const { address } of servers.all) assert.equal(await recordsAt(address, secret), expected);
    assert.is(Buffer.from((await operator.get('count'))?.value ?? []).toString(), `${count}`);
    const errors = servers.all.flatMap(({ lines }) =>
      lines.filter((line) => Number(line['level']) >= 50),
    );
    assert.equal(errors, []);
  } finally {
    await client?.close();
    await servers.stopAll();
  }
}

test('an open cluster of the older version is upgraded under load, and loses nothing', () =>
  upgradeUnderLoad(undefined));

test('so is a cluster with a secret', () => upgradeUnderLoad(newSecretText()));

test('old and new servers send each other snapshots, as rows', async () => {
  const compacting = ['--snapshot-entries', '10', '--segment-bytes-max', '4MiB'];
  const servers = new Servers([...flags, ...compacting, '--log-level', 'debug']);
  const program = join(buildOlderVersion(), 'bin/quorate.js');
  try {
    const old = await servers.add('old', { program });
    const client = await servers.client();
    for (let at = 0; at < 60; at++) await client.put(`key ${at}`, Buffer.alloc(2e5, at));
    await old.says('log compacted');
    const young = [await servers.add('young1'), await servers.add('young2')];
    for (const server of young) await server.says('snapshot installed');
    await young[0]?.says('receiving a snapshot', { where: ({ as }) => as === 'rows' });
    await servers.untilVoters(3);
    // Without the old server, only new ones can send.
    await old.stop();
    const added = await servers.add('old2', { program });
    await added.says('snapshot installed');
    for (const server of [...young, added]) {
      const found = await (await servers.client({ only: server })).get('key 7');
      assert.ok(Buffer.alloc(2e5, 7).equals(found?.value ?? Buffer.alloc(0)), server.name);
    }
  } finally {
    await servers.stopAll();
  }
});

test('shards and machines are refused until no member has the older version', async () => {
  const servers = new Servers(flags);
  try {
    const old = await servers.add('old', { program: join(buildOlderVersion(), 'bin/quorate.js') });
    const outcomesAt = async ({ address }: ServerProcess): Promise<string> => {
      await using client = await connectNow({ targets: [address], preferLeader: false });
      const shards = client.shards('rooms', { count: 2, onError: () => {} }, () => {});
      const calls = [shards.ready(), client.machine('m', { initial: {}, apply: () => {} })];
      const said = calls.map((call) =>
        call.then(
          () => 'works',
          ({ code, message }) => `${code} ${message}`,
        ),
      );
      return (await Promise.all(said)).join('\n');
    };
    assert.match(await outcomesAt(old), /^(UPGRADE_PENDING .*upgrade all servers\n?){2}$/);
    const young = await servers.add('young');
    await servers.until('both are members', ({ members }) => members.length === 2);
    assert.match(await outcomesAt(young), /^(UPGRADE_PENDING .*waits for old .*\n?){2}$/);
    await old.stop();
    await servers.start(old);
    await servers.until('version 2 is active', ({ machine }) => machine?.version === 2);
    assert.is(await outcomesAt(old), 'works\nworks');
  } finally {
    await servers.stopAll();
  }
});

test('an open server of the older version that is alone is closed, with its data', async () => {
  const servers = new Servers();
  try {
    const server = await servers.place('a');
    const program = join(buildOlderVersion(), 'bin/quorate.js');
    await servers.start(server, { program, flags: [...everywhere(server), '--open'] });
    await (await servers.client()).append('kept');
    assert.is(await server.stop(), 0);
    const environment = { XDG_CONFIG_HOME: servers.directory };
    await servers.start(server, { flags: everywhere(server), environment });
    const { file } = await server.says('this server has made a secret for its cluster');
    assert.match(await recordsAt(server.address).then(String, String), 'needs its secret');
    assert.equal(await recordsAt(server.address, fs.readFileSync(String(file), 'utf8')), ['kept']);
  } finally {
    await servers.stopAll();
  }
});

test('members and messages are refused until the last old member is upgraded', async () => {
  const servers = new Servers(flags);
  await using fleet = new TestFleet();
  try {
    const program = join(buildOlderVersion(), 'bin/quorate.js');
    const old = await servers.add('old', { program });
    const options = { peers: [old.address], role: 'replica', tags: { http: '80' } } as const;
    const [a, b] = [await fleet.start('a', options), await fleet.start('b', options)];
    await using atOld = await connectNow({ targets: [old.address] });
    await using atNew = await connectNow({ server: a });
    const attempts: Promise<unknown>[] = [
      a.broadcast('who'),
      a.call('b', 'who'),
      (async () => a.setTags({}))(),
      ...[a, atNew, atOld].map((source) => source.watchMembers().next()),
    ];
    const errors = await Promise.all(
      attempts.map((one) =>
        one.then(
          () => null,
          (error) => error,
        ),
      ),
    );
    assert.equal(new Set(errors.map((error) => error?.code)), new Set(['UPGRADE_PENDING']));
    assert.match(errors[0].message, 'wait for old: upgrade or remove them');
    assert.is(await old.stop(), 0);
    await servers.start(old);
    await eventually('both know of the upgrade', () =>
      [a, b].every((server) => server.status().machine?.version === 2),
    );
    await untilAllMet([a, b], 3);
    b.handle('who', (_, from) => from);
    assert.is(await a.call('b', 'who'), 'a');
    const seen = new SeenEvents(atOld.watchMembers());
    await seen.until('a', 'join');
    assert.equal(seen.events.find(({ member }) => member.name === 'a')?.member.tags, options.tags);
  } finally {
    await servers.stopAll();
  }
});

test.run();
