/**
 * Leases that a client keeps, against a cluster in memory and in virtual time: how often they are
 * renewed, when they are lost, and that they are never believed in longer than they live.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { QuorateError } from '../../../../src/core/base/errors.ts';
import type { LeaseId } from '../../../../src/service/model/lease-id.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import type { MemoryCluster } from '../../../support/client/memory-cluster.ts';
import { error, three, world } from '../../../support/client/world.ts';

const keepalives = ({ applied }: MemoryCluster): readonly (readonly LeaseId[])[] =>
  applied.flatMap((command) => (command.op === 'renewLeases' ? [command.leases] : []));

test('a lease is granted, looked at, listed and revoked', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const granted = await clock.until(client.grantLease({ id: 7, ttlMillis: 5000 }));
  assert.equal(granted, { id: 7, ttlMillis: 5000 });
  assert.is((await clock.until(errorOf(client.grantLease({ id: 7 })))).code, 'CONFLICT');
  const { id: lease } = await clock.until(client.grantLease());
  assert.equal(await clock.until(client.leases()), { leases: [lease, 7].toSorted(), more: false });
  assert.equal(await clock.until(client.leases({ after: 0, limit: 1 })), {
    leases: [Math.min(lease, 7)],
    more: true,
  });
  await clock.elapse(2000);
  const status = await clock.until(client.leaseStatus(7, { withKeys: true }));
  assert.is(status.id, 7);
  assert.ok(
    status.remainingMillis > 2900 && status.remainingMillis <= 3250,
    `${status.remainingMillis}`,
  );
  assert.equal(await clock.until(client.renewLeases([7, 99])), [5000, 0]);
  assert.equal(await clock.until(client.revokeLease(7)), { keys: 0, revision: 1 });
  assert.is((await clock.until(errorOf(client.leaseStatus(7)))).code, 'LEASE_NOT_FOUND');
  assert.is((await clock.until(errorOf(client.revokeLease(7)))).code, 'LEASE_NOT_FOUND');
});

test('options that are none are rejected before anything is sent', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const wrong: (() => Promise<unknown>)[] = [
    () => client.grantLease({ ttlMillis: 0 }),
    () => client.grantLease({ ttlMillis: 1.5 }),
    () => client.grantLease({ id: -1 }),
    () => client.revokeLease(0.5),
    () => client.renewLeases([1.5]),
    () => client.renewLeases(Array.from({ length: 10_001 }, (_, i) => i)),
  ];
  for (const call of wrong) assert.is((await clock.until(errorOf(call()))).code, 'BAD_REQUEST');
  assert.is(cluster.applied.length, 0);
});

test('all leases of a client are kept by one keepalive each third of their life', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const leases = await clock.until(Promise.all(Array.from({ length: 50 }, () => client.lease())));
  await clock.elapse(60_000);
  assert.ok(leases.every(({ signal }) => !signal.aborted));
  assert.is(cluster.machine.leases.size, 50);
  const sent = keepalives(cluster);
  assert.ok(sent.length >= 15 && sent.length <= 18, `${sent.length} keepalives in a minute`);
  assert.ok(sent.every((each) => each.length === 50));
  await clock.until(Promise.all(leases.map((lease) => lease.revoke())));
  assert.is(cluster.machine.leases.size, 0);
  assert.ok(
    leases.every(({ signal }) => !signal.aborted),
    'what is given back is not lost',
  );
});

test('a lease whose servers are gone is lost before it ends there', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const lease = await clock.until(client.lease({ ttlMillis: 3000 }));
  await clock.elapse(5000);
  for (const address of three) cluster.kill(address);
  assert.ok(lease.remainingMillis > 1900);
  const began = clock.monotonicMillis();
  while (!lease.signal.aborted) {
    assert.ok(cluster.machine.leases.state(lease.id) !== null, 'it ended while it was believed in');
    await clock.elapse(10);
  }
  const { reason } = lease.signal;
  assert.ok(reason instanceof QuorateError && reason.code === 'LEASE_NOT_FOUND');
  assert.is(lease.remainingMillis, 0);
  const afterMillis = clock.monotonicMillis() - began;
  assert.ok(afterMillis > 1800 && afterMillis <= 3000, `lost after ${afterMillis} ms`);
  await clock.elapse(2000);
  assert.is(cluster.machine.leases.size, 0);
});

test('a lease is lost at the moment at which its life has ended', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const lease = await clock.until(client.lease({ ttlMillis: 20_000 }));
  cluster.fate = () => 'lost';
  while (lease.remainingMillis > 5) await clock.elapse(lease.remainingMillis - 4);
  assert.not.ok(lease.signal.aborted);
  await clock.elapse(6);
  assert.ok(lease.signal.aborted);
});

test('a grant that arrives too late is repeated, unless the caller chose the number', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  await clock.until(client.put('session', 'open'));
  cluster.fate = () => 'mute';
  const any = client.lease({ ttlMillis: 1000 });
  const chosen = errorOf(client.lease({ ttlMillis: 1000, id: 777 }));
  await clock.elapse(2500);
  cluster.fate = () => 'done';
  const lease = await clock.until(any);
  assert.is((await clock.until(chosen)).code, 'LEASE_NOT_FOUND');
  await clock.elapse(5000);
  assert.ok(lease.remainingMillis > 0);
  assert.equal(cluster.machine.leases.list(0, 9), [lease.id]);
});

test('a short lease is kept beside long ones', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  await clock.until(client.lease({ ttlMillis: 60_000 }));
  await clock.elapse(1010);
  const short = await clock.until(client.lease({ ttlMillis: 1000 }));
  await clock.elapse(10_000);
  assert.not.ok(short.signal.aborted);
});

test('keepalives whose fate is unknown are asked for again, and the lease lives on', async () => {
  const { clock, cluster } = world();
  const client = cluster.client({ attemptTimeoutMillis: 200 });
  const lease = await clock.until(client.lease({ ttlMillis: 3000 }));
  let count = 0;
  cluster.fate = (command) => {
    if (command.op !== 'renewLeases') return 'done';
    count += 1;
    return (['lost', error('LEADER_CHANGED'), 'mute', 'done'] as const)[count % 4] ?? 'done';
  };
  await clock.elapse(60_000);
  assert.not.ok(lease.signal.aborted);
  assert.ok(count > 40);
});

test('a lease that someone else revoked is lost with the next keepalive', async () => {
  const { clock, cluster } = world();
  const [client, other] = [cluster.client(), cluster.client()];
  const lease = await clock.until(client.lease({ ttlMillis: 3000 }));
  await clock.until(other.revokeLease(lease.id));
  assert.not.ok(lease.signal.aborted);
  await clock.elapse(1200);
  assert.ok(lease.signal.aborted);
  await clock.until(lease.revoke());
});

test('a lease whose revocation failed is not held, and can be revoked again', async () => {
  const { clock, cluster } = world();
  const client = cluster.client({ timeoutMillis: 1000 });
  const lease = await clock.until(client.lease({ ttlMillis: 60_000 }));
  cluster.fate = ({ op }) => (op === 'revokeLease' ? error('NO_LEADER') : 'done');
  assert.is((await clock.until(errorOf(lease.revoke()))).code, 'TIMEOUT');
  assert.is(lease.remainingMillis, 0);
  assert.is(cluster.machine.leases.size, 1);
  cluster.fate = () => 'done';
  await clock.until(lease.revoke());
  assert.is(cluster.machine.leases.size, 0);
});

test('a client that is closed gives its leases back', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const lease = await clock.until(client.lease());
  const { id: other } = await clock.until(client.grantLease());
  await clock.until(client.close());
  assert.ok(lease.signal.aborted);
  await clock.elapse(100);
  assert.equal(cluster.machine.leases.list(0, 10), [other], 'but those that it did not keep');
});

test('what a process that was paused believes is right at once', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const lease = await clock.until(client.lease({ ttlMillis: 3000 }));
  const { monotonicMillis } = clock;
  // It was stopped for a minute and goes on in the middle of a turn: no timer had its say yet.
  clock.monotonicMillis = () => monotonicMillis.call(clock) + 60_000;
  assert.is(lease.remainingMillis, 0);
});

test("a put with lease 'keep' keeps the lease, and does not create a key without one", async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const lease = await clock.until(client.grantLease({ ttlMillis: 1000 }));
  await clock.until(client.put('a', '1', { lease }));
  await clock.until(client.put('a', '2', { lease: 'keep' }));
  assert.is((await clock.until(client.get('a')))?.lease, lease.id);
  await clock.elapse(2000);
  const late = await clock.until(errorOf(client.put('a', '3', { lease: 'keep' })));
  assert.is(late.code, 'NOT_FOUND');
});

test.run();
