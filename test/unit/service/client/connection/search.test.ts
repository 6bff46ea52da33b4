/**
 * The search for a server, in virtual time: which target is dialled when, who is waited for, and
 * who is given up.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { QuorateError } from '../../../../../src/core/base/errors.ts';
import { Rng } from '../../../../../src/core/base/rng.ts';
import { Search } from '../../../../../src/service/client/connection/search.ts';
import { Targets } from '../../../../../src/service/client/connection/targets.ts';
import { three } from '../../../../support/client/world.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

/** What becomes of a dial: it is rejected; a server of another cluster answers; nobody accepts it;
 * it is accepted, and answered so many milliseconds later. */
type Fate = 'rejected' | 'foreign' | 'rejects' | 'ignored' | number;

/** What the names of targets stand for. Each other target is one server. */
type Names = Record<string, readonly string[] | 'hangs'>;

/** A search among three servers that writes down what it does. */
function searching(fates: Readonly<Record<string, Fate>>, names: Names = {}) {
  const clock = new FakeClock();
  const reported: string[] = [];
  const report = (what: string): void => void reported.push(`${clock.monotonicMillis()} ${what}`);
  const found = { address: null as string | null };
  const settings = { dialTimeoutMillis: 1500, timeoutMillis: 5000 };
  const search = new Search(settings, {
    clock,
    targets: new Targets(three, true, new Rng(1)),
    reach: async (address, signal, accepted) => {
      report(`dial ${address}`);
      signal.addEventListener('abort', () => report(`give up ${address}`));
      const fate = fates[address];
      if (fate === 'rejected') throw new Error('rejected');
      if (fate === 'foreign') throw new QuorateError('WRONG_CLUSTER', 'another cluster');
      if (fate === 'rejects') throw new QuorateError('UNAUTHENTICATED', 'another secret');
      if (typeof fate !== 'number') return new Promise(() => {});
      accepted();
      await new Promise<void>((resolve) => clock.after(fate, resolve));
      if (signal.aborted) throw new Error('aborted');
      found.address = address;
      search.end();
    },
    resolve: async (address) => {
      const addresses = names[address] ?? ['192.0.2.1:1'];
      return addresses === 'hangs' ? new Promise(() => {}) : addresses;
    },
    failed: () => {},
    rejected: ({ message }) => report(message),
    isNeeded: () => found.address === null,
    isInUse: () => false,
  });
  return { clock, search, reported, found };
}

test('where nobody accepts the connection, the next server is dialled soon', async () => {
  const { clock, search, reported, found } = searching({ 'a:1': 'ignored', 'b:1': 3 });
  search.begin();
  await clock.elapse(5000);
  assert.is(found.address, 'b:1');
  assert.equal(reported, ['0 dial a:1', '500 dial b:1', '503 give up a:1', '503 give up b:1']);
});

test('a busy server is waited for while others are dialled beside it, ever later', async () => {
  const { clock, search, reported, found } = searching({ 'a:1': 2000, 'b:1': 9000, 'c:1': 9000 });
  search.begin();
  await clock.elapse(9000);
  assert.is(found.address, 'a:1');
  assert.equal(reported.slice(0, 2), ['0 dial a:1', '1500 dial b:1']);
  assert.equal(
    reported.filter((line) => line.includes('dial')).length,
    2,
    'the third server would have had its time after 4500 ms',
  );
});

test('while all servers are busy, none is dialled twice', async () => {
  const { clock, search, reported, found } = searching({
    'a:1': 60_000,
    'b:1': 60_000,
    'c:1': 60_000,
  });
  search.begin();
  await clock.elapse(59_000);
  assert.equal(reported, ['0 dial a:1', '1500 dial b:1', '4500 dial c:1']);
  await clock.elapse(2000);
  assert.is(found.address, 'a:1');
});

test('a server that rejects costs no time, and a round without success is paused for', async () => {
  const { clock, search, reported } = searching({
    'a:1': 'rejected',
    'b:1': 'rejected',
    'c:1': 'rejected',
  });
  search.begin();
  await clock.elapse(10);
  assert.equal(reported, ['0 dial a:1', '0 dial b:1', '0 dial c:1']);
  await clock.elapse(10_000);
  assert.ok(
    reported.length >= 3 * 10 && reported.length <= 3 * 25,
    `${reported.length} dials in 10 s`,
  );
});

test('servers of another cluster are still known as such while they are busy', async () => {
  const fates: Record<string, Fate> = { 'a:1': 'foreign', 'b:1': 'foreign', 'c:1': 'foreign' };
  const { clock, search } = searching(fates);
  search.begin();
  await clock.elapse(4000);
  assert.is(search.lostCluster, null, 'its own cluster may only be down');
  // The time limit of a request that began a moment before the search.
  await clock.elapse(990);
  assert.is(search.lostCluster?.code, 'WRONG_CLUSTER');
  for (const address of three) fates[address] = 'ignored';
  await clock.elapse(10_000);
  assert.is(search.lostCluster?.code, 'WRONG_CLUSTER');
});

test('a search that nobody needs any more ends, and the next one begins at once', async () => {
  const { clock, search, reported, found } = searching({ 'a:1': 'ignored', 'b:1': 3 });
  search.begin();
  found.address = 'elsewhere';
  await clock.elapse(60_000);
  assert.equal(reported, ['0 dial a:1']);
  found.address = null;
  search.begin();
  await clock.elapse(10);
  assert.is(found.address, 'b:1');
});

test('a rejected secret is reported once every server has failed, and not before', async () => {
  for (const [last, isReported] of [
    ['rejected', true],
    [100, false],
  ] as const) {
    const { clock, search, reported } = searching({
      'a:1': 'rejects',
      'b:1': 'rejected',
      'c:1': last,
    });
    search.begin();
    await clock.elapse(200);
    search.end();
    assert.is(reported.includes('0 another secret'), isReported);
  }
});

const several = ['10.0.0.1:1', '10.0.0.2:1', '10.0.0.3:1'];

test('each address of a name is a target, so one bad server hides no other', async () => {
  const fates = { '10.0.0.1:1': 'foreign', '10.0.0.2:1': 60_000, '10.0.0.3:1': 1 } as const;
  const { clock, search, reported, found } = searching(fates, { 'a:1': several });
  search.begin();
  await clock.elapse(5000);
  assert.is(found.address, '10.0.0.3:1');
  assert.not.match(reported.join(), 'dial a:1');
});

test('a name is looked up again in each round', async () => {
  const down = Object.fromEntries([...several, ...three].map((one) => [one, 'rejected'] as const));
  const names = { 'a:1': several };
  const { clock, search, found } = searching({ ...down, '10.0.0.9:1': 1 }, names);
  search.begin();
  await clock.elapse(3000);
  names['a:1'] = ['10.0.0.1:1', '10.0.0.9:1'];
  await clock.elapse(3000);
  assert.is(found.address, '10.0.0.9:1');
});

test('a name with one address of each IP version is dialled as one server', async () => {
  const { clock, search, found } = searching({ 'a:1': 1 }, { 'a:1': ['[::1]:1', '127.0.0.1:1'] });
  search.begin();
  await clock.elapse(100);
  assert.is(found.address, 'a:1');
});

test('names whose lookups hang hide no other target', async () => {
  const { clock, search, found } = searching({ 'c:1': 1 }, { 'a:1': 'hangs', 'b:1': 'hangs' });
  search.begin();
  await clock.elapse(1100);
  assert.is(found.address, 'c:1');
});

test.run();
