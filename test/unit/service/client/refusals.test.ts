/**
 * No loop of the library repeats a lasting refusal in silence: it fails, or slows down and reports.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ErrorCode } from '../../../../src/core/base/errors.ts';
import type { Client } from '../../../../src/service/client/client.ts';
import type { Command } from '../../../../src/service/state/commands/commands.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import { MemoryCluster } from '../../../support/client/memory-cluster.ts';
import { error, world } from '../../../support/client/world.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

/** A loop, which calls `works` when it is served, and the commands that the cluster refuses. */
interface Row {
  readonly code: ErrorCode;
  readonly refuses: (command: Command) => boolean;
  readonly loop: (client: Client, works: () => Promise<void>) => Promise<unknown>;
}

const grants: Row['refuses'] = ({ op }) => op === 'grantLease';
const consume: Row['loop'] = (client, works) => client.consume({ stream: 'jobs' }, works);

const rows: readonly Row[] = [
  { code: 'STATE_FULL', refuses: grants, loop: consume },
  { code: 'STATE_FULL', refuses: (one) => one.op === 'consume' && one.limit > 0, loop: consume },
  { code: 'TOO_LARGE', refuses: (one) => one.op === 'consume' && one.limit > 0, loop: consume },
  { code: 'STATE_FULL', refuses: grants, loop: (client, works) => client.whileLocked('l', works) },
  {
    code: 'FENCED',
    refuses: ({ op }) => op === 'append',
    loop: (client, works) => client.whileLeading('e', 'me', () => client.append('x').then(works)),
  },
];

test('a refused loop slows down, reports once a minute, and goes on when it may', async () => {
  for (const [at, { code, refuses, loop }] of rows.entries()) {
    const { clock, cluster } = world();
    const reports: string[] = [];
    const client = cluster.client({ onRefusal: (refusal) => reports.push(refusal.code) });
    await clock.until(client.append('job', { stream: 'jobs' }));
    let [tries, runs] = [0, 0];
    cluster.fate = (command) => (refuses(command) && ++tries ? error(code) : 'done');
    const ended = loop(client, () => new Promise((done) => clock.after(1000 * ++runs, done)));
    await clock.elapse(30_000);
    assert.equal([reports, runs], [[code], 0], `row ${at}`);
    assert.ok(tries < 20, `row ${at}: ${tries} tries`);
    cluster.fate = () => 'done';
    await clock.elapse(4000);
    assert.ok(runs > 0, `row ${at}`);
    await clock.until(Promise.all([client.close(), ended]));
  }
});

test('a refused watch reports, and an outage does not', async () => {
  for (const code of ['OVERLOADED', 'NO_LEADER'] as const) {
    const { clock, cluster } = world();
    const reports: string[] = [];
    const client = cluster.client({ onRefusal: (refusal) => reports.push(refusal.code) });
    cluster.readError = () => error(code);
    void client.watch({ prefix: 'k', initial: true }).next();
    await clock.elapse(30_000);
    assert.equal(reports, code === 'NO_LEADER' ? [] : [code]);
    await clock.until(client.close());
  }
});

test('a consumer beyond the limit of follows finishes its job, and fails', async () => {
  const clock = new FakeClock();
  const cluster = new MemoryCluster(clock, ['a:1'], { followsMax: 2 });
  const client = cluster.client();
  const long = { ttlMillis: 1e6, concurrency: 2 };
  for (const stream of ['a', 'b']) void client.consume({ stream, ...long }, () => {});
  await clock.elapse(100);
  await clock.until(client.append('job', { stream: 'c' }));
  const slow = () => new Promise<void>((done) => clock.after(500, done));
  const failure = await clock.until(errorOf(client.consume({ stream: 'c', ...long }, slow)));
  assert.match(failure.message, 'already has 2 open follows');
  assert.is(cluster.machine.groups.state({ stream: 'c', group: 'workers' })?.firstOpenSeq, 2);
  await clock.elapse(2000);
  const before = cluster.applied.length;
  await clock.elapse(5000);
  assert.equal(
    cluster.applied.slice(before).filter(({ op }) => op !== 'expireLeases'),
    [],
  );
  await clock.until(client.close());
});

test('a lease whose renewals are refused says why it is lost', async () => {
  const { clock, cluster } = world();
  const lease = await clock.until(cluster.client().lease({ ttlMillis: 2000 }));
  cluster.fate = ({ op }) => (op === 'renewLeases' ? error('PERMISSION_DENIED') : 'done');
  await clock.elapse(3000);
  assert.match(String(lease.signal.reason), 'rejected: PERMISSION_DENIED');
});

test.run();
