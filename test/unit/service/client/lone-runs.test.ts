/**
 * A job that crashes or blocks its worker takes no sound job to the dead letters, and a worker that
 * closes takes none at all.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ConsumeOptions, Job } from '../../../../src/service/client/types/group-shapes.ts';
import { machineVersions } from '../../../../src/service/state/versions.ts';
import { world } from '../../../support/client/world.ts';

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

/** A cluster with jobs by queue. */
async function queues(jobs: Record<string, readonly string[]>) {
  const { clock, cluster } = world();
  cluster.apply({ op: 'raiseVersion', version: machineVersions.newest });
  const client = cluster.client();
  for (const [stream, all] of Object.entries(jobs)) {
    await clock.until(client.appendBatch(all, { stream }));
  }
  const sleep = (millis: number) => new Promise<void>((done) => clock.after(millis, done));
  const dead = async () => {
    const reads = Object.keys(jobs).map((name) => client.read({ stream: `dead/${name}/workers` }));
    const pages = await clock.until(Promise.all(reads));
    return pages.flatMap(({ records }) => records.map(({ data }) => text(data))).sort();
  };
  /** Runs a worker for all queues for ten seconds, or until its handler calls `crash`. */
  const life = async (
    options: ConsumeOptions,
    handler: (job: Job, crash: () => void) => unknown,
  ) => {
    const own = cluster.client();
    let isAlive = true;
    const crash = (): void => {
      if (!isAlive) return;
      isAlive = false;
      for (const lease of cluster.machine.leases.list(0, 99)) {
        cluster.apply({ op: 'revokeLease', tag: null, lease });
      }
      void own.close();
    };
    for (const stream of Object.keys(jobs)) {
      const all = { stream, retryMillis: 10, onError: () => {}, ...options };
      void own.consume(all, (job) => isAlive && handler(job, crash));
    }
    await clock.elapse(10_000);
    await clock.until(own.close());
  };
  return { clock, cluster, client, sleep, dead, life };
}

test('only the jobs that crash their worker become dead letters', async () => {
  const layouts = [
    { jobs: { a: ['1', 'bad', '2', '3'] }, concurrency: 4 },
    { jobs: { a: ['bad', '1', '2', 'bad', '3'] }, concurrency: 3 },
    { jobs: { a: ['bad'], b: ['1', '2'], c: ['3'] }, concurrency: 1 },
    { jobs: { a: ['1', 'bad', '2', '3'] }, concurrency: 1 },
  ];
  for (const { jobs, concurrency } of layouts) {
    for (const deliveriesMax of [1, 2, 3]) {
      const { sleep, dead, life } = await queues(jobs);
      const done = new Set<string>();
      let crashes = 0;
      for (let count = 0; count < 2 * deliveriesMax + 3; count++) {
        await life({ concurrency, deliveriesMax }, async (job, crash) => {
          await sleep(text(job.data) === 'bad' ? 50 : 300);
          if (job.signal.aborted) return;
          if (text(job.data) !== 'bad') return void done.add(text(job.data));
          crashes += 1;
          crash();
        });
      }
      const bad = Object.values(jobs)
        .flat()
        .filter((one) => one === 'bad');
      const what = JSON.stringify({ jobs, concurrency, deliveriesMax });
      assert.equal([await dead(), [...done].sort()], [bad, ['1', '2', '3']], what);
      const isSole = concurrency === 1 && Object.keys(jobs).length === 1;
      assert.ok(crashes <= bad.length * (deliveriesMax + (isSole ? 0 : 1)), what);
    }
  }
});

test('a lost record is not even delivered while another handler runs', async () => {
  const { cluster, sleep, dead, life } = await queues({ a: ['bad', 'sound'] });
  const options = { concurrency: 2, deliveriesMax: 2 };
  // The sound record uses up its deliveries first: it fails once, and is then lost.
  await life(options, async (job, crash) => {
    if (job.seq === 1) return sleep(1e6);
    if (job.deliveries === 1) throw new Error('bad luck');
    crash();
  });
  // The crash comes before the worker could give a record back.
  cluster.commandMillis = 20;
  const done: number[] = [];
  for (const _ of [1, 2, 3]) {
    await life(options, (job, crash) =>
      job.seq === 1 ? sleep(30).then(crash) : done.push(job.seq),
    );
  }
  assert.equal([await dead(), done], [['bad'], [2]]);
});

test('no other queue of the client begins a job beside a lone run', async () => {
  const { client, sleep, life } = await queues({ a: ['lost'], b: ['first'] });
  await life(
    { deliveriesMax: 1 },
    (job, crash) => text(job.data) === 'lost' && sleep(100).then(crash),
  );
  const events: string[] = [];
  await life({ deliveriesMax: 1 }, async (job) => {
    events.push(`${text(job.data)} begins`);
    if (text(job.data) === 'lost') await client.append('later', { stream: 'b' });
    await sleep(1000);
    events.push(`${text(job.data)} ends`);
  });
  assert.equal(events, ['lost begins', 'lost ends', 'later begins', 'later ends']);
});

test('a record that fails without a crash gets no further delivery, and stops nobody', async () => {
  const ways = [
    () => Promise.reject(new Error('no')),
    (job: Job) => job.retry({ delayMillis: 0 }),
    (job: Job) => job.ack([{ append: 'x', stream: 'out', expectSeq: 9 }]).catch(() => {}),
    (job: Job) => new Promise((done) => job.signal.addEventListener('abort', done)),
  ];
  for (const fail of ways) {
    const { dead, life } = await queues({ a: ['failing'] });
    const deliveries: number[] = [];
    const options = { concurrency: 2, deliveriesMax: 2, ackTimeoutMillis: 1000 };
    await life(options, (job) => deliveries.push(job.deliveries) && fail(job));
    assert.equal([deliveries, await dead()], [[1, 2], ['failing']], String(fail));
  }
});

test('a handler that hangs delays a lone run only until it has timed out', async () => {
  const { sleep, life } = await queues({ a: ['hanging', 'lost'] });
  const options = { concurrency: 3, deliveriesMax: 2, ackTimeoutMillis: 2000 };
  await life(options, (job, crash) => {
    if (job.seq === 1) return sleep(1e6);
    return job.deliveries === 1 ? job.retry({ delayMillis: 0 }) : crash();
  });
  const begun: number[] = [];
  await life(options, (job) => begun.push(job.seq) && job.seq === 1 && sleep(1e6));
  assert.equal(begun, [1, 2]);
});

test('an orderly close counts as no delivery', async () => {
  const { sleep, dead, life } = await queues({ a: ['long', 'longer'] });
  const deliveries: number[] = [];
  for (const _ of [1, 2, 3]) {
    await life(
      { concurrency: 2, deliveriesMax: 1 },
      (job) => deliveries.push(job.deliveries) && sleep(1e6),
    );
  }
  assert.equal([deliveries, await dead()], [Array(6).fill(1), []]);
});

test('a retry of dead letters takes none that a group of theirs still needs', async () => {
  const { clock, client, life } = await queues({ a: ['failing'] });
  await life({ deliveriesMax: 1 }, () => assert.unreachable());
  const stop = new AbortController();
  const audit = { stream: 'dead/a/workers', group: 'audit', signal: stop.signal, onError() {} };
  await clock.until(client.consume(audit, (job) => job.retry().then(() => stop.abort())));
  const refused = await clock.until(
    client.retryDeadLetters({ stream: 'a' }).catch((error) => error),
  );
  assert.equal(
    [refused.code, (await clock.until(client.tail({ stream: 'a' }))).nextSeq],
    ['CONFLICT', 2],
  );
  await clock.until(client.deleteGroup('audit', { stream: audit.stream }));
  assert.is(await clock.until(client.retryDeadLetters({ stream: 'a' })), 1);
});

test.run();
