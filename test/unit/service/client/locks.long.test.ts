/**
 * Locks and elections against a cluster in memory and in virtual time: who has what when, who is
 * woken, what becomes of it when a client or a server is gone, and what an old holder may write.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { QuorateError } from '../../../../src/core/base/errors.ts';
import { Rng } from '../../../../src/core/base/rng.ts';
import type { Leadership, Lock } from '../../../../src/service/client/calls/lock-calls.ts';
import type { Client } from '../../../../src/service/client/client.ts';
import type { ConnectOptions } from '../../../../src/service/client/options.ts';
import type { LeaseId } from '../../../../src/service/model/lease-id.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import type { Fate, MemoryCluster } from '../../../support/client/memory-cluster.ts';
import { error, three, world } from '../../../support/client/world.ts';

const textOf = (leader: { readonly value: Uint8Array } | null): string | null =>
  leader && Buffer.from(leader.value).toString();

let seeds = 0;

/** A client with chance of its own, as programs have it. */
function clientOf(cluster: MemoryCluster, options: Partial<ConnectOptions> = {}): Client {
  seeds += 1;
  return cluster.client(options, seeds);
}

/** Locks whose holders renew them without success. */
class CutOff {
  readonly #leases = new Set<LeaseId>();

  constructor(cluster: MemoryCluster) {
    cluster.fate = (command) => {
      const isLost = command.op === 'renewLeases' && command.leases.some((id) => this.has(id));
      return isLost ? 'lost' : 'done';
    };
  }

  has(lease: LeaseId): boolean {
    return this.#leases.has(lease);
  }

  async add(client: Client, { key }: Lock): Promise<void> {
    this.#leases.add((await client.get(key))?.lease ?? 0);
  }
}

/** How a promise stands, without waiting for it. */
function watched<T>(promise: Promise<T>): { isDone: boolean; value: T | undefined } {
  const state: { isDone: boolean; value: T | undefined } = { isDone: false, value: undefined };
  promise.then(
    (value) => Object.assign(state, { isDone: true, value }),
    () => Object.assign(state, { isDone: true }),
  );
  return state;
}

test('a lock is free, held, waited for and given on, with a greater token each time', async () => {
  const { clock, cluster } = world();
  const [first, second] = [clientOf(cluster), clientOf(cluster)];
  const lock = await clock.until(first.lock('backup'));
  assert.ok(lock.token > 1 && lock.remainingMillis > 9000);
  const waiting = second.lock('backup');
  const state = watched(waiting);
  await clock.elapse(60_000);
  assert.not.ok(state.isDone || lock.signal.aborted);
  await clock.until(lock.release());
  await clock.until(lock.release());
  const next = await clock.until(waiting);
  assert.ok(next.token > lock.token);
  assert.not.ok(next.signal.aborted);
  await clock.until(next.release());
  assert.is(cluster.machine.leases.size, 0, 'nothing is left behind');
});

test('a lock that nobody else wants is had in one round trip', async () => {
  const { clock, cluster } = world();
  const client = clientOf(cluster);
  await clock.until(client.put('warm', 'up'));
  const [asked, applied] = [cluster.asked.length, cluster.applied.length];
  await clock.until(client.lock('backup'));
  assert.is(cluster.asked.length, asked, 'no read');
  assert.equal(
    cluster.applied.slice(applied, applied + 2).map(({ op }) => op),
    ['grantLease', 'txn'],
  );
});

test('two that draw the same number for their leases do not share one', async () => {
  const { clock, cluster } = world();
  const lock = await clock.until(cluster.client({}, 7).lock('backup'));
  const waiting = cluster.client({}, 7).lock('backup');
  const state = watched(waiting);
  await clock.elapse(1000);
  assert.not.ok(state.isDone);
  await clock.until(lock.release());
  await clock.until((await clock.until(waiting)).release());
  assert.is(cluster.machine.leases.size, 0);
});

test('waiters have it in the order in which they came, and a release wakes one', async () => {
  const { clock, cluster } = world();
  const client = clientOf(cluster);
  const order: number[] = [];
  const locks: Promise<Lock>[] = [];
  for (let i = 0; i < 20; i++) {
    locks.push(client.lock('backup'));
    void (locks[i] as Promise<Lock>).then(() => order.push(i));
  }
  for (let i = 0; i < 20; i++) {
    const lock = await clock.until(locks[i] as Promise<Lock>);
    await clock.elapse(500);
    assert.is(order.length, i + 1, 'one at a time');
    const asked = cluster.asked.length;
    await clock.until(lock.release());
    await clock.elapse(500);
    const reads = cluster.asked.length - asked;
    assert.ok(reads <= readsEachMax, `${reads} questions for one release`);
  }
  assert.equal(
    order,
    [...order].sort((a, b) => a - b),
  );
});

/** Who is woken looks once. */
const readsEachMax = 1;

test('a waiter that gives up leaves its place, and nobody in front of it is touched', async () => {
  const { clock, cluster } = world();
  const client = clientOf(cluster);
  const lock = await clock.until(client.lock('backup', { value: 'host7' }));
  const abort = new AbortController();
  const second = client.lock('backup', { signal: abort.signal });
  const reason = second.catch((error: unknown) => error);
  const third = client.lock('backup');
  const state = watched(third);
  await clock.elapse(1000);
  abort.abort(new Error('enough'));
  assert.is(((await clock.until(reason)) as Error).message, 'enough');
  await clock.elapse(1000);
  assert.is(cluster.machine.leases.size, 2);
  assert.not.ok(state.isDone, 'the first still holds it');
  await clock.until(lock.release());
  await clock.until(third);
});

test('who does not wait for ever is told who holds it', async () => {
  const { clock, cluster } = world();
  const client = clientOf(cluster);
  await clock.until(client.lock('backup', { value: 'host7' }));
  const began = clock.monotonicMillis();
  const at = await clock.until(errorOf(client.lock('backup', { waitMillis: 0 })));
  assert.equal([at.code, at.retry], ['LOCKED', 'same']);
  assert.match(at.message, /host7/);
  assert.ok(clock.monotonicMillis() - began < 50);
  assert.is(
    (await clock.until(errorOf(client.lock('backup', { waitMillis: 3000 })))).code,
    'LOCKED',
  );
  const waitedMillis = clock.monotonicMillis() - began;
  assert.ok(waitedMillis >= 3000 && waitedMillis < 3100, `${waitedMillis}`);
  await clock.elapse(100);
  assert.is(cluster.machine.leases.size, 1, 'their places are free');
});

test('an old holder has lost it before another has it, and writes nothing more', async () => {
  const { clock, cluster } = world();
  const [old, next] = [clientOf(cluster), clientOf(cluster)];
  const lock = await clock.until(old.lock('backup', { ttlMillis: 3000 }));
  await clock.until(old.put('owner', 'old', { fence: lock }));
  const waiting = next.lock('backup');
  await clock.elapse(1000);
  const cutOff = new CutOff(cluster);
  await clock.until(cutOff.add(next, lock));
  const state = watched(waiting);
  while (!lock.signal.aborted) {
    assert.not.ok(state.isDone, 'two hold it');
    await clock.elapse(10);
  }
  const taken = await clock.until(waiting);
  assert.ok(taken.token > lock.token);
  const late: (() => Promise<unknown>)[] = [
    () => old.put('owner', 'old', { fence: lock }),
    () => old.put('owner', 'old', { fence: lock, expectedModRevision: 1 }),
    () => old.putSequential('owner', 'old', { fence: lock }),
    () => old.delete('owner', { fence: lock }),
    () => old.txn({ do: [{ put: 'owner', value: 'old' }] }, { fence: lock }),
    () => old.txn({ do: [{ range: 'owner' }] }, { fence: lock }),
    () => old.append('old', { fence: lock }),
    () => old.appendBatch(['old'], { fence: lock }),
  ];
  for (const write of late) assert.is((await clock.until(errorOf(write()))).code, 'FENCED');
  assert.is(textOf(await clock.until(next.get('owner'))), 'old');
  await clock.until(next.put('owner', 'next', { fence: taken }));
  assert.is((await clock.until(next.append('next', { fence: taken }))).seq, 1);
});

test('what is done under a fence does what it does without', async () => {
  const { clock, cluster } = world();
  const client = clientOf(cluster);
  const fence = await clock.until(client.lock('backup'));
  const put = await clock.until(client.put('a', '1', { fence }));
  assert.equal([put.version, put.createRevision], [1, put.revision]);
  const expectedModRevision = put.revision;
  const wrong = client.put('a', '2', { fence, expectedModRevision: 1 });
  const conflict = await clock.until(errorOf(wrong));
  assert.equal([conflict.code, conflict.hints.expected], ['CONFLICT', expectedModRevision]);
  assert.is((await clock.until(client.put('a', '2', { fence, expectedModRevision }))).version, 2);
  const words = { if: [{ keys: 'a', version: 9 }], else: [{ range: 'a' }] };
  for (const options of [{ fence }, {}]) {
    const read = await clock.until(client.txn(words, options));
    assert.is(read.succeeded, false);
    assert.is(read.results[0]?.kind === 'range' && read.results[0].keys.length, 1);
  }
  const write = { ...words, else: [{ delete: 'a', prevKv: true }] };
  const written = await clock.until(client.txn(write, { fence }));
  assert.is(written.results[0]?.kind === 'deleted' && written.results[0].count, 1);
  const { key, token } = fence;
  const made = await clock.until(client.putSequential('job/', 'x', { fence: { key, token } }));
  assert.is(Buffer.from(made.key).toString(), `job/${String(made.revision).padStart(16, '0')}`);
  for (const bad of [{ key, token: 0 }, { key: '', token }, { key } as { key: string; token: 1 }]) {
    assert.is(
      (await clock.until(errorOf(client.put('a', '', { fence: bad })))).code,
      'BAD_REQUEST',
    );
  }
});

test('a lock outlives the server that was asked for it', async () => {
  const { clock, cluster } = world();
  const [holder, waiter] = [clientOf(cluster), clientOf(cluster)];
  const lock = await clock.until(holder.lock('backup', { ttlMillis: 3000 }));
  const waiting = waiter.lock('backup', { ttlMillis: 3000 });
  const state = watched(waiting);
  await clock.elapse(1000);
  cluster.kill(three[0] as string);
  await clock.elapse(20_000);
  assert.not.ok(lock.signal.aborted || state.isDone);
  await clock.until(lock.release());
  const next = await clock.until(waiting);
  assert.ok(next.token > lock.token);
});

test('who waits is patient with a cluster that is away for long', async () => {
  const { clock, cluster } = world();
  const [client, other] = [clientOf(cluster), clientOf(cluster)];
  const lock = await clock.until(client.lock('backup'));
  const waiting = other.lock('backup');
  await clock.elapse(500);
  cluster.fate = () => 'lost';
  cluster.readError = () => error('NO_LEADER');
  await clock.elapse(40_000);
  assert.ok(lock.signal.aborted);
  cluster.fate = () => 'done';
  cluster.readError = null;
  assert.ok((await clock.until(waiting)).token > lock.token);
});

/** Ways to take a name with a lease of one second. */
const takers: Record<string, (client: Client) => Promise<Lock | Leadership>> = {
  lock: (client) => client.lock('a', { ttlMillis: 1000 }),
  semaphore: (client) => client.lock('a', { ttlMillis: 1000, holders: 2 }),
  'lock without waiting': (client) => client.lock('a', { ttlMillis: 1000, waitMillis: 0 }),
  election: (client) => client.elect('a', 'me', { ttlMillis: 1000 }),
};

/** What happens to the grant and to the key during an election. */
const elections: Record<string, readonly [grant: Fate, key: Fate]> = {
  'nothing is done': ['lost', 'lost'],
  'the lease expires without its key': ['mute', 'lost'],
  'the lease expires with its key': ['mute', 'mute'],
  'only the answer about the key is late': ['done', 'mute'],
};

for (const [kind, take] of Object.entries(takers)) {
  for (const [what, [grant, key]] of Object.entries(elections)) {
    test(`${kind}: it is taken after an election in which ${what}`, async () => {
      const { clock, cluster } = world();
      const client = clientOf(cluster);
      await clock.until(client.put('session', 'open'));
      cluster.fate = ({ op }) => (op === 'grantLease' ? grant : op === 'txn' ? key : 'lost');
      const taking = take(client);
      watched(taking);
      await clock.elapse(2500);
      cluster.fate = () => 'done';
      const held = await clock.until(taking);
      await clock.elapse(100);
      const { keys } = await clock.until(client.range({ from: 'election/', to: 'lock0' }));
      assert.equal(
        keys.map(({ createRevision }) => createRevision),
        [held.token],
      );
      assert.is(cluster.machine.leases.size, 1);
      await clock.elapse(5000);
      assert.not.ok(held.signal.aborted);
    });
  }
}

test('a lock whose leases all expire on their way fails at its time limit', async () => {
  const { clock, cluster } = world();
  const client = clientOf(cluster);
  await clock.until(client.put('session', 'open'));
  cluster.commandMillis = 1500;
  const beganMillis = clock.monotonicMillis();
  const taking = client.lock('a', { ttlMillis: 1000, timeoutMillis: 8000 });
  const { code } = await clock.until(errorOf(taking));
  const tookMillis = clock.monotonicMillis() - beganMillis;
  assert.is(code, 'TIMEOUT');
  assert.ok(tookMillis >= 8000 && tookMillis <= 8200, `${tookMillis} ms`);
});

test('a waiter does not wait for the place that it had before an outage', async () => {
  const { clock, cluster } = world();
  const [holder, waiter] = [clientOf(cluster), clientOf(cluster)];
  const lock = await clock.until(holder.lock('a'));
  const waiting = waiter.lock('a');
  await clock.elapse(500);
  // No lease expires at the servers.
  cluster.stopLeases();
  for (const address of three) cluster.kill(address);
  await clock.elapse(60_000);
  for (const address of three) cluster.revive(address);
  await clock.until(lock.release());
  const state = watched(waiting);
  await clock.elapse(5000);
  assert.ok(state.value !== undefined);
  assert.is(cluster.machine.leases.size, 1);
});

test('a client that is closed gives its locks back, those that it waits for too', async () => {
  const { clock, cluster } = world();
  const [client, other] = [clientOf(cluster), clientOf(cluster)];
  const lock = await clock.until(client.lock('a'));
  await clock.until(other.lock('b'));
  const waiting = errorOf(client.lock('b'));
  await clock.elapse(100);
  await clock.until(client.close());
  await clock.until(waiting);
  assert.ok(lock.signal.aborted);
  await clock.elapse(100);
  assert.is(cluster.machine.leases.size, 1);
  await clock.until(other.lock('a'));
});

test('names do not get into the way of longer ones', async () => {
  const { clock, cluster } = world();
  const client = clientOf(cluster);
  for (const name of ['a', 'a/b', 'a/0', 'a/0000000000000002', '/a', 'ä ö']) {
    await clock.until(client.lock(name, { waitMillis: 0 }));
  }
  for (const name of ['', 'a/', 'a//b', 'a\n', 'x'.repeat(256), 7 as unknown as string]) {
    assert.is((await clock.until(errorOf(client.lock(name)))).code, 'BAD_REQUEST');
  }
  await clock.until(client.elect('a', 'me', { waitMillis: 0 }));
});

test('what was waited for may be forgotten: who waits or observes looks again', async () => {
  const { clock, cluster } = world();
  const [holder, other] = [clientOf(cluster), clientOf(cluster)];
  let forgotten = 0;
  for (const { replica } of cluster.servers.values()) {
    const { watches } = replica;
    replica.watches = (listener) => {
      const own = watches(listener);
      const watch = own.watch.bind(own);
      // Of a revision that was compacted away long ago.
      own.watch = (id, what) => watch(id, ++forgotten <= 4 ? { ...what, revision: 1 } : what);
      return own;
    };
  }
  await clock.until(holder.put('a', ''));
  await clock.until(holder.compact(2));
  const lock = await clock.until(holder.elect('db', 'one'));
  const waiting = other.elect('db', 'two');
  const seen: (string | null)[] = [];
  void (async () => {
    for await (const leader of other.observe('db')) seen.push(textOf(leader));
  })().catch(() => {});
  await clock.elapse(1000);
  await clock.until(lock.resign());
  await clock.until(waiting);
  await clock.elapse(1000);
  assert.equal(seen, ['one', 'two']);
  assert.ok(forgotten > 4);
});

test('one leads, and proclaims; others see it, and who comes next', async () => {
  const { clock, cluster } = world();
  const [one, two, observer] = [clientOf(cluster), clientOf(cluster), clientOf(cluster)];
  assert.is(await clock.until(observer.leader('db')), null);
  const seen: (string | null)[] = [];
  const abort = new AbortController();
  const observing = (async () => {
    for await (const leader of observer.observe('db', { signal: abort.signal })) {
      seen.push(textOf(leader));
    }
  })();
  await clock.elapse(100);
  const first = await clock.until(one.elect('db', 'one'));
  const waiting = two.elect('db', 'two');
  await clock.elapse(100);
  await clock.until(first.proclaim('one, ready'));
  assert.is(textOf(await clock.until(observer.leader('db'))), 'one, ready');
  await clock.elapse(100);
  await clock.until(first.resign());
  const second = await clock.until(waiting);
  await clock.elapse(100);
  assert.is((await clock.until(errorOf(first.proclaim('still me')))).code, 'FENCED');
  assert.is((await clock.until(observer.leader('db')))?.token, second.token);
  await clock.until(second.resign());
  await clock.elapse(100);
  abort.abort(new Error('seen enough'));
  assert.is(await clock.until(observing.catch((error: Error) => error.message)), 'seen enough');
  assert.equal(seen, [null, 'one', 'one, ready', 'two', null]);
});

test('over random pauses, losses and deaths tokens grow, and no old holder writes', async () => {
  for (let seed = 1; seed <= 12; seed++) await storm(seed);
});

/** Clients take a lock, write under it, and are cut off, for two minutes. */
async function storm(seed: number): Promise<void> {
  const { clock, cluster } = world();
  const rng = new Rng(seed);
  const cutOff = new CutOff(cluster);
  let isClosed = false;
  let rejected = 0;
  const work = async (client: Client): Promise<void> => {
    while (!isClosed) {
      const lock = await client.lock('one', { ttlMillis: 1000 });
      if (rng.below(3) === 0) await cutOff.add(client, lock);
      for (let left = rng.below(5); left > 0; left--) {
        await new Promise<void>((go) => clock.after(rng.below(1500), go));
        // On purpose without a look at the signal.
        await client.append(`${lock.token}`, { fence: lock }).catch((error: QuorateError) => {
          assert.is(error.code, 'FENCED');
          rejected += 1;
        });
      }
      await lock.release();
    }
  };
  const all = [1, 2, 3].map(() => work(clientOf(cluster)));
  await clock.elapse(120_000);
  isClosed = true;
  await clock.until(Promise.all(all));
  const tokens = cluster.texts().map(Number);
  assert.ok(
    tokens.length > 20 && rejected > 0,
    `seed ${seed}: ${tokens.length}, ${rejected} rejected`,
  );
  assert.equal(
    tokens,
    tokens.toSorted((a, b) => a - b),
    `seed ${seed}: an old holder wrote`,
  );
}

test('a client whose server has gone gives its locks back at another one', async () => {
  const { clock, cluster } = world();
  const client = clientOf(cluster);
  await clock.until(client.lock('a'));
  cluster.cut(client.address);
  await clock.until(client.close());
  assert.is(cluster.machine.leases.size, 0);
});

test('a client that is closed before its lock is confirmed does not hold it', async () => {
  const { clock, cluster } = world();
  const client = clientOf(cluster);
  let closing: Promise<void> | undefined;
  cluster.fate = ({ op }) => {
    if (op === 'grantLease') closing ??= client.close();
    return 'done';
  };
  assert.is((await clock.until(errorOf(client.lock('a')))).code, 'DISCONNECTED');
  await clock.until(closing as Promise<void>);
  assert.is(cluster.machine.leases.size, 0);
});

test('without any server, closing waits one second for its locks', async () => {
  const { clock, cluster } = world();
  const client = clientOf(cluster);
  await clock.until(client.lock('a'));
  for (const address of cluster.servers.keys()) cluster.kill(address);
  const closing = watched(client.close());
  await clock.elapse(1010);
  assert.ok(closing.isDone);
});

test('closing revokes a lease only once, also if no reply comes', async () => {
  const { clock, cluster } = world();
  const client = clientOf(cluster);
  await clock.until(client.lease({ id: 42 }));
  const sessions = new Set<unknown>();
  cluster.fate = (command) => {
    if (command.op !== 'revokeLease') return 'done';
    sessions.add(command.tag?.session);
    return 'lost';
  };
  await clock.until(client.close());
  await clock.elapse(100);
  assert.is(sessions.size, 1);
});

test('a client does not revoke a lost lease whose id others may use', async () => {
  const { clock, cluster } = world();
  const [client, other] = [clientOf(cluster), clientOf(cluster)];
  const lease = await clock.until(client.lease({ id: 42, ttlMillis: 2000 }));
  cluster.fate = ({ op }) => (op === 'renewLeases' ? 'lost' : 'done');
  await clock.elapse(5000);
  await clock.until(other.grantLease({ id: 42 }));
  await clock.until(lease.revoke());
  await clock.until(client.close());
  assert.is(cluster.machine.leases.size, 1);
});

test.run();
