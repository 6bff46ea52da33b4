/**
 * Real servers with authentication, against clients without a login and users with a limit. These
 * cannot fill the heap or the quota, and see no data after a power cut.
 */

// Left to the soak, because integration/api/admission.long.test.ts and the tests in access cover
// these rules in one process.
// time limit: 600 s

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect as connectHttp2 } from 'node:http2';
import { createConnection } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import * as assert from 'uvu/assert';
import type { QuorateError } from '../../../../src/core/base/errors.ts';
import { connect } from '../../../../src/service/client/connect.ts';
import { idempotencyMillisMax } from '../../../../src/service/model/limits.ts';
import { anonymousMiB, Peak } from '../../../bench/process-cost.ts';
import { linux, testWith } from '../../../requirements.ts';
import { secret } from '../../../support/access/stage.ts';
import { u32 } from '../../../support/api/http2-frames.ts';
import { changeAuth } from '../../../support/client/auth-changes.ts';
import { AuthClient } from '../../../support/etcd/auth-client.ts';
import { quorate } from '../../../support/process/commands.ts';
import {
  type ServerProcess,
  type Servers,
  within,
  withServers,
} from '../../../support/process/servers.ts';
import { ZkClient } from '../../../support/zookeeper/zk-client.ts';
import { sendHttp } from '../every-request.ts';

const test = testWith(linux);

const heapOf = (mebibytes: number) => ({ NODE_OPTIONS: `--max-old-space-size=${mebibytes}` });

const quick = ['--bcrypt-cost', '4', '--stabilisation', '300'];

/** @returns the file with the secret of the cluster */
function secretFileOf({ directory }: Servers): string {
  writeFileSync(join(directory, 'secret'), secret, { mode: 0o600 });
  return join(directory, 'secret');
}

function logIn({ address }: ServerProcess, user: string) {
  return connect({ targets: [address], user, password: `${user}'s`, timeoutMillis: 60_000 });
}

test('1,500 sessions without a login claim long Cyrillic names, and a small heap lasts', () =>
  withServers(quick, async (servers) => {
    const options = { environment: heapOf(128), flags: ['--zookeeper-timeout-max', '600s'] };
    const server = await servers.add('server1', options);
    await servers.leader();
    using admin = new AuthClient(server.address);
    await admin.enable();
    const sessions: ZkClient[] = [];
    // Each address has a rate of its own, so more claims reach the log than from a single one.
    const open = (_: unknown, n: number): Promise<ZkClient> => {
      const localAddress = `127.0.0.${2 + (n % 10)}`;
      const socket = createConnection({ host: '127.0.0.1', port: server.port, localAddress });
      return ZkClient.connect(socket, { timeoutMillis: 600_000 });
    };
    try {
      while (sessions.length < 1500) {
        sessions.push(...(await Promise.all(Array.from({ length: 100 }, open))));
      }
      assert.is(sessions.filter(({ session }) => session !== null).length, 1500);
      // In parts, because the server disconnects such clients if too many of their writes wait.
      for (let first = 0; first < sessions.length; first += 100) {
        const claims = sessions
          .slice(first, first + 100)
          .flatMap((session) =>
            [2000, 1990].map((letters) =>
              session.call({ op: 'auth', scheme: 'digest', data: `${'я'.repeat(letters)}:x` }),
            ),
          );
        const answers = await within(60_000, 'the claims', Promise.all(claims));
        assert.is(answers.filter(({ error }) => error === 0).length, 200);
      }
    } finally {
      for (const session of sessions) session.close();
    }
    const write = async (): Promise<void> => {
      await using root = await logIn(server, 'root');
      await root.put('key', 'value');
    };
    await write();
    // The first start reads the claims from the log, and the second from a checkpoint.
    for (const end of ['kill', 'stop'] as const) {
      await server[end]();
      await servers.start(server, options);
      await write();
    }
  }));

test('small calls without a login that unpack to a million records are rejected', () =>
  withServers(quick, async (servers) => {
    const secretFile = secretFileOf(servers);
    const options = { environment: heapOf(256), flags: ['--secret-file', secretFile] };
    const server = await servers.add('server1', options);
    const enable = ['auth', 'enable', '-t', server.address, '--secret-file', secretFile];
    const { code, err } = await quorate(enable);
    assert.is(code, 0, err);
    using peak = new Peak(() => anonymousMiB(Number(server.pid)));
    const before = peak.take();
    // Each pair of bytes is an empty record. Decoded, they would take 100 MB.
    const packed = gzipSync(Buffer.alloc(2_000_000, Buffer.of(0x12, 0)));
    const session = connectHttp2(`http://${server.address}`);
    const headers = { 'content-type': 'application/grpc', 'grpc-encoding': 'gzip' };
    const call = async (): Promise<unknown> => {
      const path = '/quorate.v1.Quorate/Append';
      const stream = session.request({ ...headers, ':method': 'POST', ':path': path });
      // The call is never ended, so the server would have to keep what it has decoded.
      stream.write(Buffer.of(1, ...u32(packed.length), ...packed));
      return (await once(stream, 'response'))[0]['grpc-status'];
    };
    try {
      const calls = Promise.all(Array.from({ length: 10 }, call));
      const unauthenticated = '16';
      assert.equal(await within(60_000, 'the answers', calls), Array(10).fill(unauthenticated));
      assert.is((await sendHttp(server.address, '/livez')).resume().statusCode, 200);
      const grown = peak.take() - before;
      assert.ok(grown < 64, `the server has grown by ${grown} MiB`);
    } finally {
      session.destroy();
    }
  }));

test("the replies to a user's idempotent writes stay within her limit, and others write", () =>
  withServers(quick, async (servers) => {
    const flags = ['--state-bytes-max', '50000000', '--secret-file', secretFileOf(servers)];
    const server = await servers.add('server1', { flags });
    await using operator = await connect({ targets: [server.address], secret });
    await operator.setPolicy('history-mib=1');
    using admin = new AuthClient(server.address);
    await admin.enable('ann');
    const limits = { requestsPerSecond: 0, storedBytes: 2_000_000, watches: 0 };
    await changeAuth(operator, { kind: 'setLimits', user: 'ann', limits });
    await using ann = await logIn(server, 'ann');
    const overwrite = (n: number, idempotencyMillis = idempotencyMillisMax): Promise<string> => {
      const options = { prevKv: true, idempotencyKey: `key${n}`, idempotencyMillis };
      return ann.put('ann/one', Buffer.alloc(900_000, n), options).then(
        () => 'ok',
        ({ code }: QuorateError) => code,
      );
    };
    assert.is(await overwrite(0, 9e12), 'BAD_REQUEST', 'no reply is kept for centuries');
    const outcomes: string[] = [];
    for (let n = 0; n < 5; n++) outcomes.push(await overwrite(n));
    // Her key and two previous values exceed the limit.
    assert.equal(outcomes, ['ok', 'ok', 'ok', 'STATE_FULL', 'STATE_FULL']);
    await using root = await logIn(server, 'root');
    const { revision } = await root.delete('ann/one');
    await changeAuth(operator, { kind: 'deleteUser', user: 'ann' });
    await root.compact(revision);
    for (let n = 0; n < 10; n++) await root.put(`other/${n}`, Buffer.alloc(1_000_000));
  }));

/** The interfaces on which a client without a login gets an answer. */
async function shownBy({ address }: ServerProcess): Promise<readonly string[]> {
  const page = async (path: string, body?: object) => text(await sendHttp(address, path, body));
  const get = await quorate(['get', 'password', '--stale', '--timeout', '5', '-t', address]);
  const json = await page('/v1/get?text', { key: 'password', stale: true });
  // By now a server without a leader offers read-only sessions, if it ever does.
  const session = await ZkClient.connect(address, { isReadOnly: true });
  const { data } = await session.call({ op: 'getData', path: '/password' });
  session.close();
  const shown = {
    library: get.out.includes('swordfish'),
    json: json.includes('swordfish'),
    zooKeeper: data === 'swordfish',
    metrics: /^quorate_/m.test(await page('/metrics')),
  };
  return Object.entries(shown).flatMap(([name, isShown]) => (isShown ? [name] : []));
}

test('after a power cut, a lone server whose checkpoint has no users shows nothing', () =>
  withServers(quick, async (servers) => {
    const options = { flags: ['--snapshot-entries', '100', '--log-level', 'debug'] };
    for (const name of ['a', 'b', 'c']) await servers.add(name, options);
    await servers.untilVoters(3);
    const first = servers.byName('a');
    const client = await servers.client({ only: first });
    await client.put('password', 'swordfish');
    const session = await ZkClient.connect(first.address);
    await session.call({ op: 'create', path: '/password', data: 'swordfish' });
    session.close();
    const from = first.lines.length;
    for (let n = 0; n < 110; n++) await client.put('other', `${n}`);
    await first.says('checkpoint written', { from });
    assert.equal(await shownBy(first), ['library', 'json', 'zooKeeper', 'metrics']);
    using admin = new AuthClient(first.address);
    await admin.enable();
    assert.equal(await shownBy(first), [], 'before the power cut');
    await Promise.all(servers.all.map((server) => server.kill()));
    await servers.start(first, options);
    assert.equal(await shownBy(first), [], 'after the power cut');
    assert.ok(first.isRunning);
  }));

test.run();
