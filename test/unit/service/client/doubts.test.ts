/**
 * Writes in doubt: after a time-out or an abort, a fresh read shows for good whether the write was
 * done. session-property.long.test.ts checks the same with random faults.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { errorOf } from '../../../support/caught-errors.ts';
import { error, world } from '../../../support/client/world.ts';

/** A client whose put of `a` has timed out, and is still lost each time it is sent. */
async function inDoubt() {
  const { clock, cluster } = world();
  const client = cluster.client();
  cluster.fate = ({ op }) => (op === 'put' ? 'lost' : 'done');
  const failed = await clock.until(errorOf(client.put('a', '1', { timeoutMillis: 100 })));
  assert.is(failed.code, 'TIMEOUT');
  return { clock, cluster, client };
}

for (const consistency of ['linearizable', { maxStalenessMillis: 1000 }] as const) {
  test(`a read waits for a write that timed out: ${JSON.stringify(consistency)}`, async () => {
    const { clock, cluster, client } = await inDoubt();
    cluster.fate = () => 'done';
    assert.is((await clock.until(client.get('a', { consistency })))?.version, 1);
  });
}

test('a stale read and the status do not wait; a fresh read says why it failed', async () => {
  const { clock, client } = await inDoubt();
  assert.is(await clock.until(client.get('a', { consistency: 'stale' }), 10), null);
  await clock.until(client.status(), 10);
  const failed = await clock.until(errorOf(client.get('a')));
  assert.is(failed.code, 'NO_LEADER');
  assert.match(failed.message, /earlier write .* in doubt.*a stale read/);
});

test('a read does not wait for a write whose caller still waits', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  cluster.fate = ({ op }) => (op === 'put' ? 'lost' : 'done');
  void errorOf(client.put('a', '1'));
  await clock.elapse(10);
  assert.is(await clock.until(client.get('a'), 10), null);
});

test('an aborted write does not move to the next session, where a read could miss it', async () => {
  const { clock, cluster } = world();
  const [client, stop] = [cluster.client(), new AbortController()];
  await clock.until(client.append('first'));
  const first = cluster.applied.at(-1);
  assert.ok(first?.op === 'append' && first.tag);
  const meta = { index: cluster.machine.appliedIndex + 1, term: 1, timeMillis: 0 };
  cluster.machine.apply(meta, { op: 'closeSession', session: first.tag.session });
  cluster.skipIndex();
  cluster.commandMillis = 100;
  const aborted = client.append('aborted', { signal: stop.signal }).catch(() => {});
  const kept = client.append('kept');
  await clock.elapse(50);
  stop.abort();
  await clock.until(Promise.all([aborted, kept, client.read()]));
  assert.equal(cluster.texts(), ['first', 'kept']);
});

test('a read waits for an earlier write in doubt, also if a later one is dropped', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  await clock.until(client.append('first'));
  let fateOfDelete = error('OVERLOADED');
  // Only the first rounds repeat more than the first write.
  cluster.commandMillis = 200;
  cluster.fate = ({ op }) => (op === 'put' ? error('LEADER_CHANGED') : fateOfDelete);
  const limit = { timeoutMillis: 100 };
  const writes = [errorOf(client.put('a', '1', limit)), errorOf(client.delete('b', limit))];
  await clock.until(Promise.all(writes));
  fateOfDelete = error('STATE_FULL');
  const read = client.get('a');
  await clock.elapse(1000);
  cluster.fate = () => 'done';
  assert.is((await clock.until(read))?.version, 1);
});

for (const code of ['TIMEOUT', 'LEADER_CHANGED', 'DISCONNECTED'] as const) {
  test(`a write that was never sent is not in doubt because of another's ${code}`, async () => {
    const { clock, cluster } = world();
    cluster.fate = () => error(code, { message: 'its outcome is unknown' });
    const failed = await clock.until(errorOf(cluster.client().append('x')));
    assert.equal([failed.code, failed.retry], ['NO_LEADER', 'same']);
    assert.not.match(failed.message, /unknown/);
  });
}

test.run();
