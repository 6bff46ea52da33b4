/**
 * One server with etcd's flags in a container of 512 MiB. Nobody tells it or Node.js how much
 * memory to use: both find the limit themselves. The server must keep within it, and never exit.
 */

// Left to the soak, because it writes millions of keys, and integration/api/admission.long.test.ts
// covers the budget.
// runs alone: the deletion of a million keys must end within the time limit of a request
// time limit: 1800 s

import { setTimeout as pause } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { mebibyte } from '../../../../src/core/base/text/units.ts';
import { anonymousMiB, Peak } from '../../../bench/process-cost.ts';
import { namespaces, root, testWith } from '../../../requirements.ts';
import { AuthClient, bytes, methods } from '../../../support/etcd/auth-client.ts';
import { type Host, Servers, within } from '../../../support/process/servers.ts';
import { EtcdMember } from '../etcd-member.ts';

const test = testWith(root, namespaces('--mount'));

const limitMiB = 512;

/** Shows the limit in the files of both versions of cgroups, to one process. Nothing enforces it,
 * so that the test can say by how much it was exceeded. */
const showLimit = `
set -e
mount -t tmpfs none /sys/fs/cgroup
cd /sys/fs/cgroup
first=$(sed -n 's/^[0-9]*:memory://p' /proc/self/cgroup)
second=$(sed -n 's/^0:://p' /proc/self/cgroup)
for group in memory "memory$first" ".$second"; do
  mkdir -p "$group"
  for file in limit_in_bytes soft_limit_in_bytes max high; do
    echo ${limitMiB * mebibyte} >"$group/memory.$file"
  done
done
exec "$@"`;
const container: Host = {
  ip: '127.0.0.1',
  words: ['unshare', '--mount', 'sh', '-c', showLimit, 'sh'],
};

const prefix = { key: bytes('/keys/'), range_end: bytes('/keys0') };

/** A test after which the server must run, and have kept the limit. */
function inContainer(
  name: string,
  flags: readonly string[],
  body: (client: AuthClient, member: EtcdMember) => Promise<void>,
): void {
  test(name, async () => {
    const servers = new Servers();
    const member = await EtcdMember.place(servers, 'm1', container);
    try {
      await member.start({ flags });
      await member.untilServing();
      const metrics = await (await fetch(`http://${member.clientAddress}/metrics`)).text();
      const limit = /^quorate_\w*limit\w*\{[^}]*"memory"[^}]*\} (\S+)/m.exec(metrics)?.[1];
      assert.is(Number(limit), limitMiB * mebibyte, 'the server has found the limit');
      using peak = new Peak(() => anonymousMiB(Number(member.pid)));
      using client = new AuthClient(member.clientAddress);
      await within(600_000, name, body(client, member));
      const highest = Math.round(peak.take());
      console.log(`${highest} MiB: ${name}`);
      assert.ok(member.isRunning);
      assert.ok(highest > 0 && highest <= limitMiB, `the server took ${highest} MiB`);
    } catch (error) {
      console.log(member.tail());
      throw error;
    } finally {
      await servers.stopAll();
    }
  });
}

/** Puts keys below the prefix, until there are enough or a write fails. */
async function fill(client: AuthClient, keys: number, valueBytes: number, lease = 0) {
  const value = Buffer.alloc(valueBytes, 'v');
  const perTxn = Math.min(128, Math.ceil(200_000 / valueBytes));
  let [next, written, outcome] = [0, 0, 'ok'];
  const lane = async (): Promise<void> => {
    while (next < keys && outcome === 'ok') {
      const success = Array.from({ length: Math.min(perTxn, keys - next) }, () => {
        const key = bytes(`/keys/${String(next++).padStart(9, '0')}`);
        return { request_put: { key, value, lease } };
      });
      const own = await client.outcome('KV/Txn', { success });
      if (own === 'ok') written += success.length;
      else outcome = own;
    }
  };
  await Promise.all(Array.from({ length: 4 }, lane));
  return { written, outcome };
}

async function countOf(client: AuthClient, range: object): Promise<number> {
  const { messages, error } = await client.ask('KV/Range', { ...range, count_only: true });
  assert.is(error, '');
  return Number(messages[0]?.['count']);
}

/** Holds about a million small keys. The default follows the disk, and would take too long. */
const quota = ['--quota-backend-bytes', `${128 * mebibyte}`];

for (const [how, lease, remove] of [
  ['by their prefix', 0, ['KV/DeleteRange', prefix]],
  ['with their lease', 7, ['Lease/LeaseRevoke', { ID: 7 }]],
] as const) {
  const name = `small keys that have filled the store are deleted ${how}`;
  inContainer(name, quota, async (client, member) => {
    const precious = { key: bytes('precious') };
    await client.must('KV/Put', precious);
    if (lease !== 0) await client.must('Lease/LeaseGrant', { ID: lease, TTL: 3600 });
    const { written, outcome } = await fill(client, 20_000_000, 8, lease);
    assert.is(outcome, 'mvcc: database space exceeded');
    assert.ok(written > 500_000, `${written} keys fitted`);
    const from = member.lines.length;
    await client.must(remove[0], remove[1]);
    assert.is(await countOf(client, prefix), 0);
    await member.says('the data is far from its limit again', { from, millis: 300_000 });
    await client.must('KV/Put', { key: bytes('again') });
    await member.kill();
    await member.start({ flags: quota });
    await member.untilServing();
    using after = new AuthClient(member.clientAddress);
    assert.equal([await countOf(after, prefix), await countOf(after, precious)], [0, 1]);
  });
}

inContainer('with default settings, 200 MB of keys are overwritten often', [], async (client) => {
  for (const valueBytes of [100_000, 99_000, 101_000, 98_000]) {
    assert.equal(await fill(client, 2150, valueBytes), { written: 2150, outcome: 'ok' });
  }
});

inContainer('a watch gets the previous values of 400,000 deleted keys', [], async (client) => {
  const keys = 400_000;
  assert.is((await fill(client, keys, 30)).outcome, 'ok');
  const watch = client.open('Watch/Watch', methods['Watch/Watch']);
  watch.send({ create_request: { ...prefix, prev_kv: true } });
  assert.is((await watch.next())?.created, true);
  await client.must('KV/DeleteRange', prefix);
  let seen = 0;
  while (seen < keys) {
    const response = await watch.next();
    assert.ok(response !== null && !response.canceled, `the watch ended after ${seen} events`);
    assert.ok(response.events.every(({ prev_kv }) => prev_kv?.value.length === 30));
    seen += response.events.length;
  }
  assert.is(seen, keys);
});

inContainer('twenty clients list 40 MB each, and do not read it', [], async (client, member) => {
  assert.is((await fill(client, 4000, 10_000)).outcome, 'ok');
  const readers = Array.from({ length: 20 }, () => new AuthClient(member.clientAddress));
  try {
    for (const reader of readers) {
      const list = reader.open('KV/Range', methods['KV/Range'], { isUnary: true });
      list.setPaused(true);
      list.send(prefix);
    }
    // The server gets time to produce their answers. Nothing shows that it has chosen not to.
    await pause(15_000);
    const { messages, error } = await client.call('KV/Range', methods['KV/Range'], prefix);
    assert.is(messages[0]?.kvs.length, 4000, error);
  } finally {
    for (const reader of readers) reader.close();
  }
});

test.run();
