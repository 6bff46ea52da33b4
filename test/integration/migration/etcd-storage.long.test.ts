/**
 * etcd's snapshot and hash show one moment, whatever is applied while they are made.
 * test/integration/etcd/reference.long.test.ts compares both with etcd itself.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { etcdStorage } from '../../../src/addons/etcd/files/etcd-storage.ts';
import type { Steps } from '../../../src/addons/etcd/front/etcd-context.ts';
import { Bench } from '../../support/state/fixtures.ts';

/** Every fifth key is written again later. That leaves holes in memory, which new values take. */
function bench(): Bench {
  const made = new Bench();
  for (let i = 0; i < 1000; i++) made.put(`k${(i * 7) % 990}`, String(i).padEnd(30_000));
  made.apply({ op: 'grantLease', tag: null, lease: 5, ttlMillis: 9000 });
  made.apply({ op: 'compactKeys', tag: null, revision: 250 });
  return made;
}

/** @param made gets a write, a new lease and a compaction after each of the first steps */
function results<T>(steps: Steps<T>, made?: Bench): readonly T[] {
  const all: T[] = [];
  let count = 0;
  for (const result of steps) {
    if (result !== null) all.push(result);
    if (made === undefined || ++count > 400) continue;
    made.put(`k${(5 * count) % 1000}`, 'x'.repeat(30_000));
    made.apply({ op: 'grantLease', tag: null, lease: 5 + count, ttlMillis: 9000 });
    made.apply({ op: 'compactKeys', tag: null, revision: made.machine.revision });
    while (made.machine.sweep());
  }
  return all;
}

test('writes and compactions do not change a snapshot that has begun', () => {
  const made = bench();
  const calm = results(etcdStorage.snapshot(made.machine));
  const busy = results(etcdStorage.snapshot(made.machine), made);
  assert.equal(busy.at(-1), calm.at(-1), 'the SHA-256');
  let remaining = busy.slice(0, -1).reduce((sum, { bytes }) => sum + bytes.length, 0);
  for (const part of busy.slice(0, -1)) {
    remaining -= part.bytes.length;
    assert.ok(part.remaining === remaining && part.bytes.length <= 32 * 1024);
  }
});

test('writes and compactions do not change a hash that has begun', () => {
  const made = bench();
  const calm = results(etcdStorage.hash(made.machine, 280));
  assert.equal(results(etcdStorage.hash(made.machine, 280), made), calm);
  assert.not.equal(results(etcdStorage.hash(bench().machine, 281)), calm);
});

test.run();
