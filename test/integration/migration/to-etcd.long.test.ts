/**
 * `quorate snapshot save --format etcd`: etcd itself starts from the file, and answers like the
 * cluster that it comes from.
 */

import * as fs from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { RealEtcd, testWithEtcd } from '../../support/etcd/real-etcd.ts';
import { quorate } from '../../support/process/commands.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';
import { Contents } from './contents.ts';

/** Runs a command that must succeed. @returns what it printed. */
async function run(...words: string[]): Promise<string> {
  const { code, out, err } = await quorate(words, { millis: 60_000 });
  assert.is(code, 0, err);
  return out;
}

testWithEtcd('etcd has the keys, the history and the leases, and goes on from there', () =>
  withDirectory(async (directory) => {
    const data = `${directory}/quorate`;
    await using server = await createTestServer({ data });
    const address = server.addresses[0] as string;
    using ours = new Contents(address);
    // More leaves than one branch has.
    await ours.putMany('K', 3, 'x'.repeat(2100));
    await ours.random(4, 150);
    await ours.put(
      'Klarge',
      new Uint8Array(100_000).fill(7),
      await ours.grant(500, 2n ** 62n + 9n),
    );
    const first = await ours.revision();
    await ours.compact(first);
    await ours.random(5, 100);
    const last = await ours.revision();
    await run('append', '-c', 'a record', '-t', address);
    const out = await run('snapshot', 'save', `${directory}/db`, '--format', 'etcd', '-t', address);
    assert.match(out, `contains a snapshot of etcd with revisions ${first} to ${last}, `);
    assert.match(out, /\netcd cannot hold streams \(1\), .*\n$/);
    assert.equal(fs.readdirSync(directory), ['db', 'quorate']);
    assert.is(fs.statSync(`${directory}/db`).mode & 0o777, 0o600);

    await using etcd = await RealEtcd.restore(`${directory}/db`);
    using theirs = new Contents(etcd.address);
    for (const at of [first - 1, first, first + 5, 0]) {
      assert.is(await theirs.keys(at), await ours.keys(at), `revision ${at}`);
    }
    assert.is(await theirs.events(first, last), await ours.events(first, last));
    assert.equal(await theirs.leases(), await ours.leases());
    // A compaction makes bbolt rearrange the pages.
    for (const each of [ours, theirs]) {
      await each.putMany('K', 2, 'y');
      await each.compact(last + 2);
    }
    await etcd.kill();
    await etcd.start();
    using again = new Contents(etcd.address);
    assert.is(await again.keys(), await ours.keys());
  }),
);

testWithEtcd('there and back without a write, the revision does not go back', () =>
  withDirectory(async (directory) => {
    await using old = await RealEtcd.start(`${directory}/old`);
    using before = new Contents(old.address);
    await before.put('a', '1');
    await before.put('a', '2');
    await old.ctl('snapshot', 'save', `${directory}/there`);
    assert.match(
      await run('snapshot', 'verify', `${directory}/there`),
      /revisions 1 to 3, 1 key, /,
    );
    const data = ['--data', `${directory}/quorate`];
    const earliest = Date.now() * 1000;
    const restored = await run('snapshot', 'restore', `${directory}/there`, ...data);
    const revision = Number(/continue at (\d+),/.exec(restored)?.[1]);
    assert.ok(revision >= earliest && revision <= Date.now() * 1000, restored);
    await run('snapshot', 'save', `${directory}/back`, '--format', 'etcd', ...data);
    assert.match(await run('snapshot', 'verify', `${directory}/back`), `1 to ${revision}, 1 key, `);

    await using etcd = await RealEtcd.restore(`${directory}/back`);
    using after = new Contents(etcd.address);
    assert.is(await after.revision(), revision);
    assert.is(await after.keys(2), await before.keys(2));
    await after.put('b', '');
    assert.is(JSON.parse(await after.events(2, revision + 1)).length, 3);
  }),
);

test.run();
