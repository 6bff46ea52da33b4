/**
 * An operator takes a lock away: what its holder, its waiters and the rest of its lease see.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { QuorateError } from '../../../../src/core/base/errors.ts';
import type { Leader } from '../../../../src/service/client/types/calls.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import { error, three, world } from '../../../support/client/world.ts';

const nameOf = ({ value }: Leader): string => Buffer.from(value).toString();

function stage() {
  const { clock, cluster } = world();
  const [holder, waiter, operator] = [1, 2, 3].map((seed) => cluster.client({}, seed));
  const codeOf = async (call: Promise<unknown>) => (await clock.until(errorOf(call))).code;
  return { clock, cluster, holder: holder!, waiter: waiter!, operator: operator!, codeOf };
}

test('the holder is told at once, the next has a higher token, and the lease stays', async () => {
  const { clock, cluster, holder, waiter, operator, codeOf } = stage();
  const lock = await clock.until(holder.lock('backup', { value: 'old' }));
  const other = await clock.until(holder.lock('other'));
  const lease = Number((await clock.until(holder.get(lock.key)))?.lease);
  await clock.until(holder.put('beside', 'it', { lease }));
  const second = waiter.lock('backup', { value: 'second' });
  const third = waiter.lock('backup', { value: 'third' });
  await clock.elapse(100);
  const released = await clock.until(operator.releaseLock('backup'));
  assert.equal([nameOf(released), released.token], ['old', lock.token]);
  await clock.elapse(10);
  assert.is((lock.signal.reason as QuorateError | undefined)?.code, 'LEASE_NOT_FOUND');
  assert.is(lock.remainingMillis, 0);
  const next = await clock.until(second);
  assert.ok(next.token > lock.token);
  assert.is(await codeOf(holder.put('a', '', { fence: lock })), 'FENCED');
  assert.is(await codeOf(holder.append('a', { fence: lock })), 'FENCED');
  await clock.elapse(60_000);
  const { holders, waiters } = await clock.until(operator.lockStatus('backup'));
  assert.equal([holders.map(nameOf), waiters.map(nameOf)], [['second'], ['third']]);
  assert.ok((await clock.until(holder.get('beside'))) !== null && !other.signal.aborted);
  await clock.until(Promise.all([lock.release(), other.release(), next.release()]));
  await clock.until((await clock.until(third)).release());
  await clock.elapse(100);
  assert.not.ok(other.signal.aborted || next.signal.aborted, 'giving it up aborts nothing');
  assert.is(cluster.machine.leases.size, 0);
});

test('only the token that holds it is released', async () => {
  const { clock, holder, waiter, operator, codeOf } = stage();
  assert.is(await codeOf(operator.releaseLock('db', { kind: 'election' })), 'NOT_FOUND');
  const first = await clock.until(holder.elect('db', 'one'));
  const waiting = waiter.elect('db', 'two');
  await clock.elapse(100);
  const release = (token?: number) =>
    operator.releaseLock('db', { kind: 'election', ...(token && { token }) });
  const { waiters } = await clock.until(operator.lockStatus('db', { kind: 'election' }));
  assert.is(await codeOf(release(waiters[0]!.token)), 'FENCED', 'it only waits');
  // Both read the same holder before one of them writes.
  const both = await clock.until(Promise.allSettled([release(), release(first.token)]));
  assert.equal(
    both.map((one) => (one.status === 'rejected' ? one.reason.code : 'ok')),
    ['ok', 'FENCED'],
  );
  const second = await clock.until(waiting);
  assert.is(await codeOf(release(first.token)), 'FENCED');
  assert.equal([first.signal.aborted, second.signal.aborted], [true, false]);
});

test('one of several holders is released by its token', async () => {
  const { clock, holder, operator, codeOf } = stage();
  const take = () => holder.lock('pool', { holders: 2 });
  const [first, second] = await clock.until(Promise.all([take(), take()]));
  const third = take();
  assert.is(await codeOf(operator.releaseLock('pool')), 'CONFLICT');
  await clock.until(operator.releaseLock('pool', { token: second.token }));
  await clock.until(third);
  await clock.elapse(10);
  assert.equal([first.signal.aborted, second.signal.aborted], [false, true]);
});

test("of a prefix, only the keys of etcd's locks are released, the oldest first", async () => {
  const { clock, holder, operator, codeOf } = stage();
  for (const id of [0xb, 0xa]) await clock.until(holder.grantLease({ id }));
  await clock.until(holder.put('jobs/0', 'plain'));
  await clock.until(holder.put('jobs/data', 'leased', { lease: 0xa }));
  await clock.until(holder.put('jobs/b', '', { lease: 0xb }));
  await clock.until(holder.put('jobs/a', '', { lease: 0xa }));
  const release = () => operator.releaseLock('jobs', { kind: 'etcd' });
  for (const key of ['jobs/b', 'jobs/a']) assert.is((await clock.until(release())).key, key);
  assert.is(await codeOf(release()), 'NOT_FOUND');
});

test('a holder is told after a change of servers, also if the history is gone', async () => {
  for (const puts of [1, 1100]) {
    const { clock, cluster, holder, operator } = stage();
    const kept = await clock.until(holder.lock('kept'));
    const lost = await clock.until(holder.lock('lost'));
    for (let at = 0; at < puts; at++) await clock.until(operator.put('a', ''));
    await clock.until(operator.compact(cluster.machine.revision));
    cluster.kill(holder.address);
    await clock.until(operator.releaseLock('lost'));
    await clock.elapse(1000);
    assert.equal([kept.signal.aborted, lost.signal.aborted], [false, true]);
    await clock.until(operator.releaseLock('kept'));
    await clock.elapse(10);
    assert.ok(kept.signal.aborted);
  }
});

test('a holder that may not watch notices it within a third of its time to live', async () => {
  const { clock, cluster, holder, operator } = stage();
  for (const address of three) {
    const { replica } = cluster.servers.get(address)!;
    const { watches } = replica;
    const watch = () => error('OVERLOADED', { expected: 1 });
    replica.watches = (listener) => Object.assign(watches(listener), { watch });
  }
  const lock = await clock.until(holder.lock('backup', { ttlMillis: 3000 }));
  await clock.elapse(10_500);
  await clock.until(operator.releaseLock('backup'));
  assert.not.ok(lock.signal.aborted);
  await clock.elapse(1000);
  assert.ok(lock.signal.aborted);
});

test.run();
