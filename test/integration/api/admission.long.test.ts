/**
 * Attacks every protocol in the same ways. Memory stays within the budget, writes without a
 * permission never reach the disk, and other clients are served. Source: docs/adr/0030.
 */

// time limit: 600 s

import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { mebibyte } from '../../../src/core/base/text/units.ts';
import { liveBytes } from '../../support/api/live-memory.ts';
import { AuthClient } from '../../support/etcd/auth-client.ts';
import { within } from '../../support/process/servers.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { ZkClient } from '../../support/zookeeper/zk-client.ts';
import { type Login, type ProtocolClient, protocols } from './protocol-clients.ts';

const memoryBytesMax = 256 * mebibyte;
const budgetBytes = memoryBytesMax / 4;
const large = 'v'.repeat(500_000);

const data = mkdtempSync(join(tmpdir(), 'quorate-admission-'));
const settings = { data, mdns: false, console: 'write', bcryptCost: 4, memoryBytesMax } as const;
const server = await createTestServer({ ...settings });
const address = server.addresses[0] as string;
const admin = await new AuthClient(address).enable('ann');
const root: Login = { name: 'root', token: admin.token as string };
/** She may write only below `ann/`. */
const ann: Login = { name: 'ann', token: (await admin.logIn('ann')).token as string };
const open: ProtocolClient[] = [];

test.after.each(() => {
  for (const client of open.splice(0)) client.close();
});

test.after(async () => {
  admin.close();
  await server[Symbol.asyncDispose]();
  rmSync(data, { recursive: true });
});

function isOnDisk(text: string): boolean {
  return readdirSync(data, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .some(({ parentPath, name }) => readFileSync(join(parentPath, name)).includes(text));
}

/** What the budget counts. */
async function countedBytes(): Promise<number> {
  const page = await fetch(`http://${address}/metrics`, { headers: { authorization: root.token } });
  return Number(
    /^quorate_\w*used\w*\{[^}]*client-memory[^}]*\} (\S+)/m.exec(await page.text())?.[1],
  );
}

function times<T>(length: number, make: (n: number) => T): Promise<Awaited<T>[]> {
  return within(60_000, 'the answers', Promise.all(Array.from({ length }, (_, n) => make(n))));
}

for (const [row, [name, connectTo]] of Object.entries(protocols).entries()) {
  const connect = async (login: Login | null): Promise<ProtocolClient> => {
    const client = await connectTo(address, login);
    open.push(client);
    return client;
  };
  const put = async (login: Login | null, key: string, value: string): Promise<boolean> =>
    within(20_000, 'the answer', (await connect(login)).put(`${row}${key}`, value));

  test(`${name}: only those with a permission write, however long the text is`, async () => {
    for (const login of [null, ann]) {
      for (const rest of ['', 'я'.repeat(1000), 'я'.repeat(100_000)]) {
        assert.not(await put(login, 'forbidden', `forbidden value${rest}`));
      }
    }
    assert.not(await put(root, 'forbidden', 'forbidden value'.padEnd(17 * mebibyte)));
    assert.ok(await put(root, 'large', `allowed value ${row}${large}`));
    assert.equal([isOnDisk(`allowed value ${row}`), isOnDisk('forbidden value')], [true, false]);
  });

  test(`${name}: a request without a login is not decoded if it is large`, async () => {
    const [stranger, before] = [await connect(null), await liveBytes()];
    assert.equal(await times(10, () => stranger.put('a', large)), Array(10).fill(false));
    assert.ok((await liveBytes()) - before < budgetBytes / 4);
  });

  test(`${name}: clients that do not read wait within the budget, and lose nothing`, async () => {
    assert.ok(await put(root, 'read', large));
    const before = await liveBytes();
    const readers = await times(4, () => connect(root));
    for (const reader of readers) reader.setPaused(true);
    // Together they ask for 120 MB.
    for (const reader of readers) for (let n = 0; n < 60; n++) void reader.get(`${row}read`);
    for (let [last, now] = [0, 1]; now !== last; await setTimeout(100)) {
      [last, now] = [now, await countedBytes()];
      assert.ok(now <= budgetBytes, `${now} bytes are counted`);
    }
    // Each stream of a client has read up to 128 KiB.
    const taken = (await liveBytes()) - before - 240 * 128 * 1024;
    assert.ok(taken <= budgetBytes, `${taken} bytes are taken`);
    const other = await connect(root);
    assert.ok(await other.put(`${row}other`, large), 'another client is served');
    // On a busy machine, they may have been silent long enough to be disconnected. So a new one
    // asks for more than its share, and begins to read late.
    for (const reader of readers) reader.close();
    const late = await connect(root);
    late.setPaused(true);
    const answers = times(40, () => late.get(`${row}read`));
    await setTimeout(200);
    late.setPaused(false);
    const lengths = await answers;
    assert.equal(
      lengths.filter((length) => length < large.length),
      [],
    );
  });
}

test('a large message needs a login, also for a method that needs none', async () => {
  using stranger = new AuthClient(address);
  const login = { name: 'n'.repeat(5000), password: '' };
  assert.is(await stranger.outcome('Auth/Authenticate', login), 'user name is empty');
  const json = await fetch(`http://${address}/v3/auth/authenticate`, {
    method: 'POST',
    body: JSON.stringify(login),
  });
  assert.match(await json.text(), 'user name is empty');
  const session = await ZkClient.connect(address);
  const claim = await session.call({ op: 'auth', scheme: 'digest', data: `${login.name}:` });
  assert.equal([claim.error, session.isClosed], [-4, true]);
});

test("without a login, ZooKeeper's sessions are written at a limited rate", async () => {
  const session = await ZkClient.connect(address);
  const claim = { op: 'auth', scheme: 'digest', data: `я:${'p'.repeat(3900)}` } as const;
  const begunAt = performance.now();
  // Each counts as nine. 2,000 may come at once, and then 200 a second.
  const answers = await times(320, () => session.call(claim));
  session.close();
  assert.ok(answers.every(({ error }) => error === 0) && performance.now() - begunAt > 4000);
});

test('when all clients have left, nothing is counted but the request that asks', async () => {
  const isFree = async (): Promise<void> => {
    while ((await countedBytes()) > 16 * 1024) await setTimeout(50);
  };
  await within(10_000, 'the memory is free', isFree());
});

test.run();
