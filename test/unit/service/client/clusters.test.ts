/**
 * Clients that can reach several clusters: they stay in their own, wait for it while it is down,
 * and go over only to one that replaced it. What was open learns of that, and nothing is wrong in
 * silence.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ErrorCode, QuorateError } from '../../../../src/core/base/errors.ts';
import { Rng } from '../../../../src/core/base/rng.ts';
import type { ClientDialer, ClientStream } from '../../../../src/core/transport/transport.ts';
import { type Client, createClient } from '../../../../src/service/client/client.ts';
import { connectWith } from '../../../../src/service/client/connect.ts';
import { ClientCore } from '../../../../src/service/client/core.ts';
import { type ConnectOptions, resolveOptions } from '../../../../src/service/client/options.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import { MemoryBackup } from '../../../support/client/memory-backup.ts';
import { MemoryCluster } from '../../../support/client/memory-cluster.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

const idA = 'a'.repeat(64);
const idB = 'b'.repeat(64);
const idC = 'c'.repeat(64);

/** Several clusters, and which of them answers at an address. */
class Clusters implements ClientDialer {
  readonly clock = new FakeClock();
  readonly at = new Map<string, MemoryCluster>();

  /** A cluster that answers at these addresses from now on, whoever did before. */
  add(clusterId: string, addresses: readonly string[], from?: MemoryBackup): MemoryCluster {
    const cluster = new MemoryCluster(this.clock, addresses, {}, from);
    cluster.clusterId = clusterId;
    for (const address of addresses) this.move(address, cluster);
    return cluster;
  }

  /** An address leads to another cluster from now on. */
  move(address: string, cluster: MemoryCluster): void {
    this.at.get(address)?.cut(address);
    this.at.set(address, cluster);
  }

  client(options: Partial<ConnectOptions> = {}): Client {
    const targets = ['a:1'];
    const settings = resolveOptions({ targets, preferLeader: false, inOrder: true, ...options });
    const core = new ClientCore(settings, { dialer: this, clock: this.clock, rng: new Rng(3) });
    core.link.open();
    return createClient(core);
  }

  dial(address: string, signal: AbortSignal): Promise<ClientStream> {
    const cluster = this.at.get(address);
    return cluster === undefined
      ? Promise.reject(new Error(`${address}: connection refused`))
      : cluster.dial(address, signal);
  }

  async stop(): Promise<void> {}

  /** What a call ends with. */
  async codeOf(call: Promise<unknown>): Promise<ErrorCode> {
    return (await this.clock.until(errorOf(call))).code;
  }
}

/** What a reader was given, and the error that ended it. */
class Reading<T> {
  readonly items: T[] = [];
  error: QuorateError | null = null;

  constructor(source: AsyncIterable<T>) {
    void (async () => {
      for await (const item of source) this.items.push(item);
    })().catch((error: QuorateError) => {
      this.error = error;
    });
  }
}

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

test('during an outage a program waits, though a learned address leads elsewhere', async () => {
  const clusters = new Clusters();
  const { clock } = clusters;
  // Its servers say that they are at home:1 too, which means another machine to each who hears it.
  const own = clusters.add(idA, ['a:1', 'home:1']);
  const other = clusters.add(idB, ['home:1']);
  const client = clusters.client();
  const watch = new Reading(client.watch({ prefix: '' }));
  const follow = new Reading(client.follow());
  await clock.until(client.put('k', '1'));
  await clock.elapse(100);
  own.kill('a:1');
  const late = await clock.until(errorOf(client.put('k', '2')));
  assert.is(late.code, 'UNREACHABLE');
  assert.match(late.message, /^nothing was written/);
  await clock.elapse(60_000);
  own.revive('a:1');
  await clock.until(client.put('k', '3'));
  await clock.elapse(100);
  assert.equal(other.applied, []);
  assert.is(client.address, 'a:1');
  assert.is(client.clusterId, idA);
  assert.is(watch.error ?? follow.error, null);
  assert.is(watch.items.length, 2);
});

test('a learned address that led to another cluster is tried again, but rarely', async () => {
  const clusters = new Clusters();
  const { clock } = clusters;
  const own = clusters.add(idA, ['a:1', 'b:1']);
  const other = clusters.add(idB, ['b:1']);
  const client = clusters.client({ timeoutMillis: 70_000 });
  await clock.until(client.put('k', '1'));
  own.kill('a:1');
  const written = client.put('k', '2');
  await clock.elapse(60_000);
  assert.ok(other.dials.length <= 20, `${other.dials.length} dials in a minute`);
  clusters.move('b:1', own);
  await clock.until(written);
  assert.is(client.address, 'b:1');
  assert.equal(other.applied, []);
});

test('a copy at the same address is rejected, and ends who listens', async () => {
  const clusters = new Clusters();
  const { clock } = clusters;
  const own = clusters.add(idA, ['a:1']);
  const client = clusters.client();
  await clock.until(client.append('one'));
  const backup = new MemoryBackup(own);
  const watch = new Reading(client.watch({ prefix: '' }));
  const follow = new Reading(client.follow());
  await clock.elapse(100);
  const copy = clusters.add(idB, ['a:1'], backup);
  await clock.elapse(4500);
  assert.is(watch.error ?? follow.error, null, 'its own cluster may come back');
  await clock.elapse(1000);
  for (const { error } of [watch, follow]) {
    assert.is(error?.code, 'WRONG_CLUSTER');
    for (const part of ['a:1', idA, idB]) assert.ok(error?.message.includes(part), part);
  }
  assert.is(await clusters.codeOf(client.append('two')), 'WRONG_CLUSTER');
  assert.is(await clusters.codeOf(client.get('k')), 'WRONG_CLUSTER');
  assert.is(await clusters.codeOf(client.lock('l')), 'WRONG_CLUSTER');
  assert.is(copy.applied.length, 0);
  // Nothing is decided for good: its own cluster may have been there all the time.
  clusters.move('a:1', own);
  await clock.until(client.append('three'));
  assert.equal(own.texts(), ['one', 'three']);
});

test('one address among several that leads elsewhere changes nothing', async () => {
  const clusters = new Clusters();
  const { clock } = clusters;
  const targets = ['a:1', 'b:1', 'c:1'];
  const own = clusters.add(idA, targets);
  const client = clusters.client({ targets });
  const watch = new Reading(client.watch({ prefix: '' }));
  await clock.until(client.put('k', '1'));
  // It lost its disk, and began a cluster by itself.
  const wiped = clusters.add(idB, ['a:1']);
  for (let round = 0; round < 10; round++) {
    for (const address of ['b:1', 'c:1']) own.cut(address);
    await clock.until(client.put('k', `${round}`));
    await clock.elapse(1000);
  }
  assert.equal(wiped.applied, []);
  assert.is(watch.error, null);
  assert.is(watch.items.length, 11);
});

test('a load balancer before two clusters leads back to the own one', async () => {
  const clusters = new Clusters();
  const { clock } = clusters;
  const blue = clusters.add(idA, ['a:1']);
  const green = clusters.add(idB, ['b:1']);
  let dials = 0;
  const balanced: ClientDialer = {
    dial: (_, signal) => {
      dials += 1;
      return dials % 3 === 1 ? blue.dial('a:1', signal) : green.dial('b:1', signal);
    },
    stop: async () => {},
  };
  const settings = resolveOptions({ targets: ['any:1'], preferLeader: false });
  const client = await clock.until(
    connectWith(settings, { dialer: balanced, clock, rng: new Rng(5) }),
  );
  const watch = new Reading(client.watch({ prefix: '' }));
  for (let round = 0; round < 10; round++) {
    blue.cut('a:1');
    const begun = clock.monotonicMillis();
    await clock.until(client.put('k', `${round}`));
    assert.ok(clock.monotonicMillis() - begun < 1000);
  }
  await clock.elapse(100);
  assert.equal(green.applied, []);
  assert.is(watch.items.length, 10);
});

test('clients go over to a cluster that replaced theirs, and hear what they lost', async () => {
  const clusters = new Clusters();
  const { clock } = clusters;
  const own = clusters.add(idA, ['a:1']);
  const client = clusters.client();
  await clock.until(client.put('k', 'kept'));
  await clock.until(client.appendBatch(['r1', 'r2'], { stream: 'lost' }));
  await clock.until(client.append('r1', { stream: 'quiet' }));
  const backup = new MemoryBackup(own);
  const watch = new Reading(client.watch({ key: 'k' }));
  const lost = new Reading(client.follow({ stream: 'lost' }));
  const quiet = new Reading(client.follow({ stream: 'quiet' }));
  const onlyNew = new Reading(client.follow({ stream: 'lost', from: 4 }));
  const lock = await clock.until(client.lock('l'));
  await clock.until(client.put('k', 'lost'));
  await clock.until(client.append('r3', { stream: 'lost' }));
  await clock.elapse(100);
  // Its answer never comes.
  own.fate = (command) => (command.op === 'append' ? 'lost' : 'done');
  const doubtful = errorOf(client.append('doubtful', { stream: 'lost' }));
  await clock.elapse(100);

  const next = clusters.add(idB, ['a:1'], backup);
  next.replaces = [backup.lost];
  const unsent = client.append('new', { stream: 'lost' });
  const error = await clock.until(doubtful);
  assert.is(error.code, 'SESSION_EXPIRED');
  assert.match(error.message, /replaced cluster a+.* may or may not have been done/);
  assert.is((await clock.until(unsent)).seq, 3);
  assert.is(client.clusterId, idB);
  assert.is(lock.signal.reason.code, 'LEASE_NOT_FOUND');
  await clock.elapse(100);
  assert.is(watch.error?.code, 'COMPACTED');
  assert.is(watch.error?.hints.expected, next.machine.revision);
  for (const { error } of [lost, onlyNew]) {
    assert.is(error?.code, 'TRIMMED');
    assert.is(error?.hints.expected, 3);
  }
  // Anyone who was given nothing but what is still there goes on.
  await clock.until(client.append('r2', { stream: 'quiet' }));
  await clock.elapse(100);
  assert.equal(
    quiet.items.map(({ seq, data }) => [seq, textOf(data)]),
    [
      [1, 'r1'],
      [2, 'r2'],
    ],
  );
  assert.is(quiet.error, null);
  // There is no way back.
  clusters.move('a:1', own);
  assert.is(await clusters.codeOf(client.append('never')), 'WRONG_CLUSTER');
});

test('where nobody knows how far two logs are alike, the last record tells', async () => {
  const clusters = new Clusters();
  const { clock } = clusters;
  const own = clusters.add(idA, ['a:1']);
  const client = clusters.client();
  for (const stream of ['whole', 'lost']) await clock.until(client.append('r1', { stream }));
  const backup = new MemoryBackup(own);
  const whole = new Reading(client.follow({ stream: 'whole' }));
  const lost = new Reading(client.follow({ stream: 'lost' }));
  await clock.until(client.append('r2', { stream: 'lost' }));
  await clock.elapse(100);
  // As after force-new-cluster.
  const next = clusters.add(idB, ['a:1'], backup);
  next.replaces = [{ ...backup.lost, sharedIndex: 1 }];
  await clock.until(client.append('r2', { stream: 'whole' }));
  await clock.elapse(100);
  assert.is(whole.error, null);
  assert.is(whole.items.length, 2);
  assert.equal([lost.error?.code, lost.error?.hints.expected], ['TRIMMED', 1]);
});

test('a client that was away finds the cluster that replaced the one after its own', async () => {
  const clusters = new Clusters();
  const { clock } = clusters;
  const own = clusters.add(idA, ['a:1']);
  const client = clusters.client();
  await clock.until(client.append('one'));
  const first = new MemoryBackup(own);
  own.kill('a:1');
  await clock.elapse(3_600_000);
  const second = new MemoryBackup(clusters.add(idB, ['a:1'], first));
  const last = clusters.add(idC, ['a:1'], second);
  last.replaces = [second.lost, first.lost];
  await clock.until(client.append('two'));
  assert.equal(last.texts(), ['one', 'two']);
});

test('what a server without a cluster was asked is not done in the one it joins', async () => {
  const clusters = new Clusters();
  const { clock } = clusters;
  const own = clusters.add(idA, ['a:1']);
  const bound = clusters.client({ clusterId: idB });
  const client = clusters.client();
  own.clusterId = null;
  own.cut('a:1');
  assert.is((await clock.until(client.status())).clusterId, null);
  own.clusterId = idA;
  await clock.until(client.append('one'));
  assert.is(client.clusterId, idA);
  own.clusterId = null;
  own.cut('a:1');
  await clock.elapse(1);
  // For a client with a cluster such a server is none.
  const error = await clock.until(errorOf(client.status()));
  assert.is(error.code, 'UNREACHABLE');
  assert.match(error.message, /has not joined a cluster yet/);
  assert.equal(own.texts(), ['one']);
  assert.is(await clusters.codeOf(bound.append('two')), 'UNREACHABLE');
});

test('a program may name its cluster, or none', async () => {
  const clusters = new Clusters();
  const { clock } = clusters;
  const own = clusters.add(idA, ['a:1']);
  const other = clusters.add(idB, ['b:1']);
  const deps = { dialer: clusters, clock, rng: new Rng(5) };
  const named = { clusterId: idB.slice(0, 8), preferLeader: false };
  const wrong = connectWith(resolveOptions({ ...named, targets: ['a:1'] }), deps);
  const error = await clock.until(errorOf(wrong));
  assert.is(error.code, 'WRONG_CLUSTER');
  const right = resolveOptions({ ...named, targets: ['a:1', 'b:1'], inOrder: true });
  const client = await clock.until(connectWith(right, deps));
  assert.is(client.clusterId, idB);
  for (const clusterId of ['', 'production', 'ABCDEF0123', 'a'.repeat(65)]) {
    assert.throws(() => resolveOptions({ clusterId }), /clusterId must be/);
  }

  const free = clusters.client({ clusterId: 'any', targets: ['a:1', 'b:1'] });
  await clock.until(free.append('one'));
  const watch = new Reading(free.watch({ prefix: '' }));
  const follow = new Reading(free.follow());
  await clock.elapse(100);
  own.kill('a:1');
  await clock.until(free.append('two'));
  assert.is(free.clusterId, idB);
  assert.equal([...own.texts(), ...other.texts()], ['one', 'two']);
  for (const { error } of [watch, follow]) assert.is(error?.code, 'WRONG_CLUSTER');
});

test('who moves to a younger cluster does not wait for what it saw in the old one', async () => {
  const clusters = new Clusters();
  const { clock } = clusters;
  const old = clusters.add(idA, ['a:1']);
  clusters.add(idB, ['b:1']);
  const client = clusters.client({ clusterId: 'any', targets: ['a:1', 'b:1'] });
  for (let i = 0; i < 20; i++) await clock.until(client.put('k', `${i}`));
  old.kill('a:1');
  assert.is(await clock.until(client.get('k', { consistency: 'stale' })), null);
  assert.is(client.clusterId, idB);
});

test('pages of one moment are not taken from two clusters', async () => {
  const clusters = new Clusters();
  const { clock } = clusters;
  for (const [id, address] of [[idA, 'a:1'] as const, [idB, 'b:1'] as const]) {
    clusters.add(id, [address]);
    const writer = clusters.client({ targets: [address] });
    const value = address.padEnd(1_000_000);
    for (let i = 0; i < 6; i++) await clock.until(writer.put(`k${i}`, value));
  }
  const client = clusters.client({ clusterId: 'any', targets: ['a:1', 'b:1'] });
  const pages = client.rangeAll({ prefix: '' })[Symbol.asyncIterator]();
  // As much as one answer takes.
  for (let i = 0; i < 4; i++) await clock.until(pages.next());
  clusters.at.get('a:1')?.kill('a:1');
  assert.is(await clusters.codeOf(pages.next()), 'COMPACTED');
});

test.run();
