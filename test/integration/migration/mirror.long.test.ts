/**
 * `quorate mirror` with etcd itself: whenever it is ready, both have the same keys and leases.
 */

import { EventEmitter, once } from 'node:events';
import { rmSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { type MirrorState, mirror } from '../../../src/addons/etcd/migrate/mirror.ts';
import { MirrorTarget } from '../../../src/addons/etcd/migrate/mirror-target.ts';
import type { Client } from '../../../src/service/client/client.ts';
import { connect } from '../../../src/service/client/connect.ts';
import { RealEtcd, testWithEtcd } from '../../support/etcd/real-etcd.ts';
import { quorate } from '../../support/process/commands.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';
import { Contents } from './contents.ts';

/** A mirror that runs until the end of an `await using` block. */
class Running extends EventEmitter {
  /** The message of its error; empty if it has ended without one. */
  readonly ended: Promise<string>;
  #goesOn = true;

  constructor({ client, etcd }: Stage, mayOverwrite = false) {
    super();
    const report = (now: MirrorState): boolean => {
      this.emit(now.state, now);
      return this.#goesOn;
    };
    const from = { url: `http://${etcd.address}` };
    this.ended = mirror(client, { from, mayOverwrite, idleMillis: 0, report }).then(
      () => '',
      (error: Error) => error.message,
    );
  }

  async next(state: MirrorState['state']): Promise<void> {
    const reported = once(this, state, { signal: AbortSignal.timeout(60_000) });
    await Promise.race([reported, this.ended.then(assert.unreachable)]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#goesOn = false;
    await this.ended;
  }
}

interface Stage {
  readonly directory: string;
  readonly etcd: RealEtcd;
  readonly address: string;
  readonly client: Client;
}

function withStage(use: (stage: Stage) => Promise<void>, start = RealEtcd.start): Promise<void> {
  return withDirectory(async (directory) => {
    await using etcd = await start(`${directory}/etcd`);
    const data = `${directory}/quorate`;
    await using server = await createTestServer({ data });
    const address = server.addresses[0] as string;
    await using client = await connect({ targets: [address] });
    await use({ directory, etcd, address, client });
  });
}

async function assertEqual({ etcd, address }: Stage, running?: Running): Promise<void> {
  // The first round may have begun before the last write.
  await running?.next('ready');
  await running?.next('ready');
  using theirs = new Contents(etcd.address);
  using ours = new Contents(address);
  const revision = await theirs.revision();
  const keysOf = async (contents: Contents): Promise<{ mod_revision: number }[]> =>
    JSON.parse(await contents.keys());
  const [mine, others] = [await keysOf(ours), await keysOf(theirs)];
  const kept = ['key', 'value', 'lease'];
  assert.is(JSON.stringify(mine, kept), JSON.stringify(others, kept));
  assert.equal(await ours.leases(), await theirs.leases());
  assert.ok(mine.every(({ mod_revision }) => mod_revision > revision));
}

testWithEtcd('it copies, follows, and survives a restart and a compaction of etcd', () =>
  withStage(async (stage) => {
    const { directory, etcd, client } = stage;
    using theirs = new Contents(etcd.address);
    await theirs.putMany('K', 3, 'x');
    await theirs.put('Kleased', '', await theirs.grant(500));
    await theirs.grant(600);
    await using running = new Running(stage);
    await theirs.random(6, 150);
    await assertEqual(stage, running);
    await theirs.random(7, 150);
    await etcd.ctl('del', '--prefix', 'K1');
    await assertEqual(stage, running);

    // At another address, so that the mirror cannot see these changes before they are compacted.
    await Promise.all([running.next('waiting'), etcd.kill()]);
    {
      await using hidden = await RealEtcd.startOld(`${directory}/etcd`);
      using unseen = new Contents(hidden.address);
      await hidden.ctl('del', '--prefix', 'K2');
      await unseen.put('K3/0', 'y');
      await unseen.put('K3/1', 'x', await unseen.grant(700));
      await unseen.compact(await unseen.revision());
    }
    const unchanged = await client.get('K4/0');
    assert.ok(unchanged);
    await Promise.all([running.next('copying'), etcd.start()]);
    await assertEqual(stage, running);
    assert.equal(await client.get('K4/0'), unchanged);

    // The compaction is at the only change that the mirror has missed: a deletion. Old versions of
    // etcd omit its event.
    await Promise.all([running.next('waiting'), etcd.kill()]);
    {
      await using hidden = await RealEtcd.startOld(`${directory}/etcd`);
      using unseen = new Contents(hidden.address);
      await hidden.ctl('del', 'K4/0');
      await unseen.compact(await unseen.revision());
    }
    await etcd.start();
    await assertEqual(stage, running);
  }, RealEtcd.startOld),
);

testWithEtcd('it renews leases while etcd is down, and stops when another client writes', () =>
  withStage(async (stage) => {
    const { etcd, client } = stage;
    using theirs = new Contents(etcd.address);
    await using running = new Running(stage);
    await running.next('ready');
    const { revision } = await client.range({ prefix: '' });
    await theirs.put('short', '', await theirs.grant(2));
    for await (const _ of client.watch({ key: 'short', revision })) break;
    await etcd.kill();
    await client.grantLease({ id: 1, ttlMillis: 2500 });
    // Without renewals, the shorter lease ends before this one.
    while ((await client.leases()).leases.includes(1)) await running.next('waiting');
    assert.ok(await client.get('short'));
    await client.put('mine', '');
    assert.match(await running.ended, /^another client has changed keys/);
  }),
);

testWithEtcd('a lease whose id is granted again gets its new duration, and keeps its keys', () =>
  withStage(async (stage) => {
    const { directory, etcd } = stage;
    using theirs = new Contents(etcd.address);
    await theirs.put('first', '', await theirs.grant(500, 1));
    await theirs.grant(500, 2);
    await using running = new Running(stage);
    await assertEqual(stage, running);

    // At another address, so that the mirror never sees that the leases have ended.
    await Promise.all([running.next('waiting'), etcd.kill()]);
    {
      await using hidden = await RealEtcd.start(`${directory}/etcd`);
      using unseen = new Contents(hidden.address);
      for (const id of ['1', '2']) await hidden.ctl('lease', 'revoke', id);
      await unseen.put('second', '', await unseen.grant(900, 1));
      await unseen.grant(900, 2);
    }
    await etcd.start();
    await assertEqual(stage, running);
  }),
);

test('it does not overwrite a key that another client has just written', () =>
  withDirectory(async (data) => {
    await using server = await createTestServer({ data });
    await using client = await connect({ targets: server.addresses });
    const target = new MirrorTarget(client, new AbortController().signal);
    await target.begin(1, false);
    await client.put('mine', '');
    const deletion = { key: Buffer.from('mine'), value: Buffer.of(), lease: 0, version: 0 };
    const rejection = await target.apply([deletion], async () => 0).catch(String);
    assert.match(String(rejection), /another client has changed keys/);
    assert.ok(await client.get('mine'));
  }));

testWithEtcd('the command replaces keys only if it may, and names what does not fit', () =>
  withStage(async (stage) => {
    const { etcd, address, client } = stage;
    using theirs = new Contents(etcd.address);
    await client.put('same', '1');
    await client.put('other', '', { ttlMillis: 500_000 });
    await theirs.put('a', '');
    await theirs.put('same', '1');
    assert.match(await new Running(stage).ended, /already has keys \(2\) or leases \(1\)/);
    const words = ['--from', etcd.address, '--overwrite', '--until-ready', '--idle', '1ms'];
    const { code, out, err } = await quorate(['mirror', ...words, '-t', address]);
    assert.is(code, 0, err);
    assert.match(out, /^copied 2 of 2 keys\n(.*\n)?ready at revision 3 of etcd: .*safe to switch/);
    await assertEqual(stage);

    await theirs.put('large', new Uint8Array(1_200_000));
    assert.match(await new Running(stage, true).ended, /^the value of key large has 1200000 bytes/);
    await theirs.put('k'.repeat(2_100_000), '');
    assert.match(await new Running(stage, true).ended, /^key k+… has 2100000 bytes/);
    await etcd.kill();
    assert.match(await new Running(stage, true).ended, /^cannot read etcd at .*ECONNREFUSED/);
  }),
);

testWithEtcd('it does not follow an etcd that has lost its data', () =>
  withStage(async (stage) => {
    const { directory, etcd, client } = stage;
    await etcd.ctl('put', 'a', '1');
    await using running = new Running(stage);
    await running.next('ready');
    await etcd.kill();
    rmSync(`${directory}/etcd`, { recursive: true });
    await etcd.start();
    assert.match(await running.ended, /was replaced or restored/);
    assert.ok(await client.get('a'));
  }),
);

test.run();
