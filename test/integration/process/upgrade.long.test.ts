/**
 * This build beside the older version (older-version.ts). A cluster is upgraded server by server
 * and under load, so each version leads while the other follows. The load comes from the older
 * library, and clients of etcd and ZooKeeper write too. upgrade.soak.test.ts has the slower cases.
 */

// time limit: 900 s
// needs the registry: it builds the older version

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as assert from 'uvu/assert';
import { silentLog } from '../../../src/core/base/log.ts';
import { newSecretText } from '../../../src/core/transport/network/network-secret.ts';
import type { Client } from '../../../src/service/client/client.ts';
import { machineVersions } from '../../../src/service/state/versions.ts';
import { connectEtcd } from '../../bench/peers/etcd-client.ts';
import { connectZooKeeper } from '../../bench/peers/zookeeper-client.ts';
import { testWith } from '../../requirements.ts';
import { unpack } from '../../samples/format-samples.ts';
import { eventually } from '../../support/process/eventually.ts';
import { buildOlderVersion, history, isSameBuild } from '../../support/process/older-version.ts';
import {
  type LogLine,
  recordsAt,
  type ServerProcess,
  Servers,
  statusAt,
} from '../../support/process/servers.ts';
import { untilAllMet } from '../../support/server/test-fleet.ts';
import { createTestServer } from '../../support/server/test-server.ts';

const test = testWith(history);

const flags = ['--stabilisation', '300', '--state-check', '500', '--snapshot-entries', '200'];

/** With these flags, a server lets another win the first election. */
const patient = ['--election-timeout-min', '20000', '--election-timeout-max', '30000'];

/** The directory of the older version, and its program. */
let [older, program] = ['', ''];

test.before(() => {
  older = buildOlderVersion();
  program = join(older, 'bin/quorate.js');
});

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

/** Waits until the servers, which must all run this build, have compared their present states. */
async function untilAlike(servers: Servers, client: Client): Promise<void> {
  const { commitIndex } = await client.status();
  // The leader rests twenty times as long as a check took, which is seconds on a busy machine.
  const checkMillis = 120_000;
  for (const { name } of servers.running) {
    await servers.until(
      `${name} has the state of the others`,
      ({ self, machine }) => self.name === name && (machine?.alikeAt ?? 0) > commitIndex,
      checkMillis,
    );
  }
}

/** Runs a job that fails once, with several handlers. Version 2 has a field for that. */
async function runJob(client: Client, stream: string): Promise<void> {
  await client.append('job', { stream });
  const stop = new AbortController();
  const options = { stream, group: 'workers', concurrency: 2, signal: stop.signal };
  await client.consume(options, () => stop.abort());
}

test('a cluster of the older version is upgraded under load, and loses nothing', async () => {
  const advice = 'this build is the older version: pin an earlier commit in older-version.ts';
  assert.not(isSameBuild(older, '.'), advice);
  const secret = newSecretText();
  const servers = new Servers(flags, secret);
  const library = pathToFileURL(join(older, 'dist/program/index.js')).href;
  const { connect } = (await import(library)) as typeof import('../../../src/index.ts');
  let client: Client | null = null;
  try {
    for (const name of ['a', 'b', 'c']) await servers.add(name, { program });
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
      await servers.start(server);
      const { commitIndex } = await operator.status();
      await servers.until(`${server.name} has caught up`, ({ self, appliedIndex }) => {
        return self.name === server.name && appliedIndex > commitIndex;
      });
      await operator.transferLeader(server.name);
      await load.goesOn();
      await useOtherProtocols(at === 2 ? a : c, server, at + 1);
    }
    await untilAlike(servers, operator);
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
});

test('embedded programs of both versions get the messages of each other', async () => {
  const library = pathToFileURL(join(older, 'dist/program/index.js')).href;
  const { connect, createServer } = (await import(
    library
  )) as typeof import('../../../src/index.ts');
  using directory = fs.mkdtempDisposableSync(join(tmpdir(), 'quorate-upgrade-'));
  const secret = newSecretText();
  const optionsOf = (id: string) => ({ id, secret, data: join(directory.path, id), mdns: false });
  const listen = '127.0.0.1:0';
  await using old = await createServer({ ...optionsOf('old'), listen, log: silentLog });
  await using young = await createTestServer({ ...optionsOf('young'), peers: old.addresses });
  const got: string[] = [];
  for (const [name, server] of Object.entries({ old, young })) {
    server.handle('topic', (data, from) => got.push(`${name} ${data} ${from}`) && name);
    await server.ready();
  }
  await untilAllMet([old, young]);
  for (const server of [old, young]) {
    await server.broadcast('topic', 'all');
    for (const name of ['old', 'young']) assert.is(await server.call(name, 'topic', 'one'), name);
  }
  const from = (name: string) => got.filter((one) => one.endsWith(name)).sort();
  for (const name of ['old', 'young']) {
    const expected = ['old all', 'old one', 'young all', 'young one'];
    assert.equal(
      from(name),
      expected.map((one) => `${one} ${name}`),
    );
  }

  // A program that has joined during the upgrade gets its user when the older server is gone.
  await using joined = await connect({ targets: young.addresses, secret, join: true });
  young.handle('who', (_data, _from, user) => user);
  await young.flush();
  const usersOf = (...senders: readonly Pick<Client, 'call'>[]) =>
    Promise.all(senders.map((sender) => sender.call('young', 'who')));
  assert.equal(await usersOf(old, young, joined), [null, null, null]);
  await old.stop({ leave: true });
  await eventually('the user', async () => (await joined.call('young', 'who')) !== null);
  assert.equal(await usersOf(young, joined), ['root', 'root']);
});

test('an older server joins a new cluster only if it has its state machine', async () => {
  const servers = new Servers(flags);
  try {
    const young = await servers.add('young');
    const isRaised = async () =>
      (await statusAt(young.address)).machine?.version === machineVersions.newest;
    await eventually('the newest version', isRaised);
    const joiner = await servers.place('joiner');
    await servers.start(joiner, { program });
    const hasIt = machineVersions.common === machineVersions.newest;
    const advice = /of the state machine, but this server has only \d+: upgrade it/;
    if (hasIt) await joiner.says('ready to serve client requests');
    else await eventually('the refusal', () => advice.test(JSON.stringify(joiner.lines)));
    assert.is((await statusAt(young.address)).members.length, hasIt ? 2 : 1);
  } finally {
    await servers.stopAll();
  }
});

test('version 2 of the state machine works under an older leader, and ends with it', async () => {
  const secret = newSecretText();
  const servers = new Servers(flags, secret);
  try {
    // The older leader waits for the third member, which stays down.
    unpack('9', 'three', servers.directory);
    const [old, young] = [await servers.place('a'), await servers.place('b')];
    await Promise.all([servers.start(old, { program }), servers.start(young, { flags: patient })]);
    const client = await servers.client({ only: young });
    const load = new Load(client);
    await load.goesOn();
    await runJob(client, 'jobs');
    assert.is((await client.status()).machine?.version, 2);
    // The sample has users, who must not wait for a newer leader to be limited.
    await young.says('ready to serve client requests');
    assert.ok((await client.auth({ timeoutMillis: 30_000, signal: undefined })).isEnabled);
    await client.transferLeader(young.name);
    await load.goesOn();
    const count = await load.end();
    for (const { address } of servers.all) {
      assert.is((await recordsAt(address, secret)).length, count);
      assert.is((await statusAt(address, secret)).machine?.version, 3);
    }
  } finally {
    await servers.stopAll();
  }
});

test('a server of 0.2.0 is refused whoever dials, and both servers say what to do', async () => {
  const servers = new Servers();
  try {
    // The older version has the protocol of 0.2.0, so a copy with that number stands in for it.
    const copy = join(servers.directory, 'program');
    fs.cpSync(older, copy, { recursive: true });
    const { version } = JSON.parse(fs.readFileSync(join(copy, 'package.json'), 'utf8'));
    for (const file of fs.globSync(join(copy, 'dist/program/main*.js'))) {
      fs.writeFileSync(file, fs.readFileSync(file, 'utf8').replaceAll(`"${version}"`, '"0.2.0"'));
    }
    const tooOld = { program: join(copy, 'bin/quorate.js') };
    const where = ({ reason }: LogLine) => /version 0.2.0. is too old.*stop all/.test(`${reason}`);
    for (const oldDials of [true, false]) {
      const [old, young] = [
        await servers.place(`o${oldDials}`),
        await servers.place(`y${oldDials}`),
      ];
      const alone = { peers: [] };
      await servers.start(oldDials ? young : old, oldDials ? alone : { ...tooOld, ...alone });
      if (oldDials) await servers.start(old, { ...tooOld, peers: [young.address] });
      else await servers.start(young, { peers: [old.address] });
      await young.says('handshake rejected', { where });
      await old.says('a server rejected the connection from this one', { where });
      assert.is((await statusAt((oldDials ? young : old).address)).members.length, 1);
      await Promise.all([old.kill(), young.kill()]);
    }
  } finally {
    await servers.stopAll();
  }
});

test.run();
