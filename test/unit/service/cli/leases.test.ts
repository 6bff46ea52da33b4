/**
 * The commands about leases against a cluster in memory: what they print, for people and as JSON,
 * and how one that keeps a lease alive ends.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { readLeaseId } from '../../../../src/service/cli/common/arguments.ts';
import { keepalivePauseMillis } from '../../../../src/service/cli/locks/lease-commands.ts';
import { CommandStage, closeStages } from '../../../support/cli/command-stage.ts';

test.after(closeStages);

test('a lease is granted, renewed, looked at, listed and revoked', async () => {
  const stage = new CommandStage();
  const say = (line: string) => stage.command(`lease ${line}`);
  assert.equal(await say('ls'), ['no leases']);
  assert.equal(await say('grant --ttl 90s --id 7'), ['lease 0000000000000007 granted for 90 s']);
  const taken = await say('grant --ttl 90s --id 7');
  assert.match(taken[0] ?? '', /^error: lease 0000000000000007 already exists/);
  assert.equal(await say('grant --ttl 1500ms --id 9 --json'), [
    '{"lease":"0000000000000009","ttlMillis":1500}',
  ]);
  assert.equal(await say('keep-alive 7 --once'), ['lease 0000000000000007 renewed for 90 s']);
  assert.equal(await say('ls --stale'), ['0000000000000007', '0000000000000009']);
  const [name, supervisor, keys] = await say('info 7');
  assert.equal([name, keys], ['lease    0000000000000007', 'keys     none']);
  assert.match(supervisor ?? '', /^expires {2}in (90|89\.\d) s \(TTL 90 s\)$/);
  const row = JSON.parse((await say('info 7 --stale --json'))[0] ?? '');
  assert.equal(Object.keys(row), ['lease', 'ttlMillis', 'remainingMillis', 'keys', 'more']);
  assert.equal(await say('revoke 7'), ['lease 0000000000000007 revoked, 0 keys deleted']);
  assert.match((await say('revoke 7'))[0] ?? '', /^error: lease 0000000000000007 does not exist/);
  assert.match((await say('info 7'))[0] ?? '', /^error: /);
});

test('the ids of etcd are read, listed in order, and exact in JSON', async () => {
  const stage = new CommandStage();
  const ids = [
    '-08000000000000000',
    '-000000000000005',
    '0000000000000007',
    '04000000000000000',
    '04000000000000001',
  ];
  for (const id of ids) {
    await stage.client.copyLease(readLeaseId(id), 90_000);
  }
  assert.equal(await stage.command('lease ls --stale'), ids);
  assert.equal(await stage.client.leases({ after: 2n ** 62n }), {
    leases: [2n ** 62n + 1n],
    more: false,
  });
  await stage.client.put('a', '', { lease: 2n ** 62n + 1n });
  assert.is((await stage.client.get('a'))?.lease, 2n ** 62n + 1n);
  assert.equal(await stage.command('lease keep-alive 7 --once'), [
    'lease 0000000000000007 renewed for 90 s',
  ]);
  const [revoked] = await stage.command('lease revoke 04000000000000001 --json');
  assert.is(revoked, '{"lease":"04000000000000001","keys":1,"revision":3}');
  for (const wrong of ['0', '9223372036854775808', '1.5']) assert.throws(() => readLeaseId(wrong));
});

test('a lease is left alone for a third of its life, but no longer than timers can', () => {
  const day = 24 * 60 * 60 * 1000;
  assert.is(keepalivePauseMillis(60_000), 20_000);
  assert.is(keepalivePauseMillis(90 * day), day);
});

test('a lease is kept alive until it is gone', async () => {
  const stage = new CommandStage();
  await stage.client.grantLease({ id: 7, ttlMillis: 1000 });
  setTimeout(() => void stage.client.revokeLease(7), 1400);
  const lines = await stage.command('lease keep-alive 7');
  assert.is(lines.at(-1), 'error: lease 0000000000000007 does not exist or has expired');
  assert.ok(lines.length >= 4, 'it would have ended after a second');
});

test.run();
