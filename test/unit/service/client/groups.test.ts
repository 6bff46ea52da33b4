/**
 * Consumer groups through the client: who gets a record, and when it is delivered again.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { DeadLetterCalls } from '../../../../src/service/client/calls/dead-letter-calls.ts';
import type { ReadOptions } from '../../../../src/service/client/types/calls.ts';
import type {
  ConsumeOptions,
  DeadLetter,
  Job,
} from '../../../../src/service/client/types/group-shapes.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import { world } from '../../../support/client/world.ts';
import { storedSections } from '../../../support/state/stream-rows.ts';

const stream = 'jobs';
const text = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString();
const numbers = (count: number): number[] => Array.from({ length: count }, (_, at) => at + 1);

/** A cluster with `count` jobs, and a way to start workers that each have their own client. */
async function queue(count: number) {
  const { clock, cluster } = world();
  const client = cluster.client();
  if (count > 0) await clock.until(client.appendBatch(numbers(count).map(String), { stream }));
  const errors: unknown[] = [];
  const worker = (handler: (job: Job) => unknown, options: ConsumeOptions = {}, at = 'a:1') => {
    const own = cluster.client({ targets: [at], clusterId: cluster.clusterId as string });
    const stop = new AbortController();
    const all = { stream, signal: stop.signal, onError: (error: unknown) => errors.push(error) };
    return { client: own, stop, ended: own.consume({ ...all, ...options }, handler) };
  };
  const sleep = (millis: number) => new Promise<void>((done) => clock.after(millis, done));
  const state = async () => (await clock.until(client.groups({ stream })))[0];
  const commands = () => cluster.applied.filter(({ op }) => op === 'consume').length;
  return { clock, cluster, client, worker, sleep, state, commands, errors };
}

test('the consumers of a group share the records, and each group gets all of them', async () => {
  const { clock, worker, sleep, state } = await queue(60);
  const got: number[][] = [[], [], []];
  for (const [at, group] of ['a', 'a', 'b'].entries()) {
    worker((job) => got[at]?.push(Number(text(job.data))) && sleep(100), { group });
  }
  await clock.elapse(7000);
  assert.equal([got[0]?.length, got[1]?.length], [30, 30]);
  assert.equal(
    got
      .slice(0, 2)
      .flat()
      .sort((a, b) => a - b),
    numbers(60),
  );
  assert.equal(got[2], numbers(60));
  const idle = { waiting: 0, held: 0, delayed: 0, trimmed: 0, isPaused: false };
  assert.equal(await state(), { name: 'a', firstOpenSeq: 61, ...idle });
});

test('fast jobs share their commands, also if each command takes long', async () => {
  for (const commandMillis of [0, 80]) {
    const { clock, cluster, worker, commands, state } = await queue(10_000);
    cluster.commandMillis = commandMillis;
    worker(() => {});
    await clock.elapse(1000 + 50 * commandMillis);
    assert.is((await state())?.firstOpenSeq, 10_001, `${commandMillis} ms`);
    assert.ok(commands() < 50, `${commands()} commands`);
  }
});

test('idle consumers write no command, and one record wakes one of them', async () => {
  const { clock, client, worker, commands } = await queue(0);
  const got: number[] = [];
  for (const _ of numbers(20)) worker((job) => got.push(job.seq));
  await clock.elapse(1000);
  const before = commands();
  await clock.elapse(30_000);
  assert.is(commands(), before);
  await clock.until(client.append('one', { stream }));
  await clock.elapse(10);
  assert.equal(got, [1]);
  await clock.elapse(1000);
  assert.is(commands(), before + 2);
});

test('a write costs nothing for the waiting consumers of other groups', async () => {
  const { clock, cluster, client } = await queue(0);
  const got: string[] = [];
  for (const at of numbers(30)) {
    void client.consume({ stream: `q${at % 10}`, group: `g${at}` }, () => got.push(`g${at}`));
  }
  await clock.elapse(1000);
  const looked = new Set<string>();
  const { groups } = cluster.machine;
  const state = groups.state.bind(groups);
  groups.state = (name) => looked.add(name.group) && state(name);
  await clock.until(Promise.all([client.put('k', 'v'), client.append('job', { stream: 'q1' })]));
  await clock.elapse(1000);
  for (const names of [got, [...looked]]) assert.equal(names.sort(), ['g1', 'g11', 'g21']);
});

test('a record of a consumer that is cut off goes to another one after its signal', async () => {
  const { clock, cluster, worker, sleep } = await queue(1);
  const events: string[] = [];
  let late: Promise<unknown> | undefined;
  const slow = async (job: Job) => {
    job.signal.addEventListener('abort', () => events.push('aborted'));
    await sleep(5000);
    late = errorOf(job.ack([{ put: 'result', value: 'first' }])).then(({ code }) => code);
  };
  worker(slow, { ttlMillis: 2000 }, 'b:1');
  await clock.elapse(100);
  const [lease = 0] = cluster.machine.leases.list(0, 1);
  cluster.fate = (one) => (one.op === 'renewLeases' && one.leases[0] === lease ? 'lost' : 'done');
  worker((job) => events.push(`delivery ${job.deliveries}`));
  await clock.elapse(1800);
  assert.equal(events, []);
  await clock.elapse(4000);
  assert.equal([...events, await late], ['aborted', 'delivery 2', 'FENCED']);
});

test('a consumer continues after an outage that is longer than its lease', async () => {
  const { clock, cluster, client, worker } = await queue(0);
  const got: string[] = [];
  worker((job) => got.push(text(job.data)), { ttlMillis: 1000 });
  await clock.elapse(100);
  cluster.fate = () => 'lost';
  await clock.elapse(20_000);
  cluster.fate = () => 'done';
  await clock.until(client.append('after', { stream }));
  await clock.elapse(30_000);
  assert.equal(got, ['after']);
});

test('a long job keeps its record, but only until ackTimeoutMillis', async () => {
  const { clock, worker, sleep } = await queue(1);
  const begun: number[] = [];
  const start = clock.monotonicMillis();
  const handler = (job: Job) => {
    begun.push(Math.round((clock.monotonicMillis() - start) / 1000));
    return job.deliveries === 1 && sleep(100_000);
  };
  for (const _ of [1, 2]) worker(handler, { ackTimeoutMillis: 60_000 });
  await clock.elapse(120_000);
  assert.equal(begun, [0, 60]);
});

test('a failing record is retried ever later, and then becomes a dead letter', async () => {
  const { clock, client, worker, state, errors } = await queue(0);
  await clock.until(client.append('poison', { stream, key: 'k' }));
  const times: number[] = [];
  const failing = () => {
    times.push(clock.monotonicMillis());
    throw new Error('no');
  };
  worker(failing, { deliveriesMax: 3 });
  await clock.elapse(10_000);
  const pauses = times.slice(1).map((time, at) => Math.floor((time - (times[at] ?? 0)) / 1000));
  assert.equal([pauses, errors.length], [[1, 2], 3]);
  const { records } = await clock.until(client.read({ stream: 'dead/jobs/workers' }));
  assert.equal(
    records.map(({ data, key }) => [text(data), key]),
    [['poison', 'k']],
  );
  assert.is((await state())?.firstOpenSeq, 2);
});

/** Makes dead letters of all jobs. @returns the stage, and a function that lists the letters */
async function allDead(count: number, handler: (job: Job) => unknown) {
  const stage = await queue(count);
  const { stop, ended } = stage.worker(handler, { deliveriesMax: 1 });
  await stage.clock.elapse(5000);
  stop.abort();
  await stage.clock.until(ended);
  const list = async () => {
    const all: DeadLetter[] = [];
    for await (const letter of stage.client.deadLetters({ stream })) all.push(letter);
    return all.map(({ data, failure }) => [text(data), failure?.seq, failure?.error]);
  };
  return { ...stage, letters: () => stage.clock.until(list()) };
}

test('a dead letter has its last error and its original number', async () => {
  const { clock, client, letters } = await allDead(4, (job) => {
    if (job.seq === 2) throw new RangeError('two\nlines');
    if (job.seq === 3) throw Object.create(null);
    return job.seq === 4 && job.retry();
  });
  await clock.until(client.append('foreign', { stream: 'dead/jobs/workers' }));
  assert.equal(await letters(), [
    ['2', 2, 'RangeError: two lines'],
    ['3', 3, 'the handler has thrown something that is no error'],
    ['4', 4, 'its last consumer ended, took too long, or asked for a retry'],
    ['foreign', undefined, undefined],
  ]);
});

test('dead letters return to their queue once, also if two programs retry them', async () => {
  const { clock, client, cluster, letters } = await allDead(5, () => assert.unreachable());
  assert.is(await clock.until(client.retryDeadLetters({ stream, limit: 2 })), 2);
  assert.equal(
    (await letters()).map(([data, seq]) => `${data}:${seq}`),
    ['3:3', '4:4', '5:5'],
  );
  const both = [client, cluster.client({}, 8)].map((one) => one.retryDeadLetters({ stream }));
  assert.equal(await clock.until(Promise.all(both)), [3, 3]);
  const { records } = await clock.until(client.read({ stream, from: 6 }));
  const errors = await clock.until(client.read({ stream: 'dead/jobs/workers.errors' }));
  assert.equal(
    records.map(({ data }) => Number(text(data))),
    numbers(5),
  );
  assert.equal([await letters(), errors.records], [[], []]);
});

test('a retry that another one overtakes appends nothing, wherever that happens', async () => {
  const deadLetterStream = 'dead/jobs/workers';
  // The reads are the first letter, its failure, and the next page of letters.
  for (const overtakenAfter of [1, 2]) {
    const { clock, client } = await allDead(3, () => assert.unreachable());
    let reads = 0;
    const read = async (options: ReadOptions) => {
      const page = await client.read({ ...options, limit: 1 });
      if (++reads === overtakenAfter) await client.retryDeadLetters({ stream });
      return page;
    };
    const streams = { read, append: client.append.bind(client), trim: client.trim.bind(client) };
    const slow = new DeadLetterCalls(streams, client);
    await clock.until(slow.retryDeadLetters({ stream: 'other', deadLetterStream }));
    const counts = [stream, 'other'].map(
      async (name) => (await client.read({ stream: name })).records.length,
    );
    assert.equal(await clock.until(Promise.all(counts)), [6, 0]);
  }
});

test('no dead-letter stream can be the stream of failures of another queue', async () => {
  const { clock, client } = await queue(0);
  const taken = client.retryDeadLetters({ stream, group: 'workers.errors' });
  assert.is((await clock.until(errorOf(taken))).code, 'BAD_REQUEST');
});

test('a mistyped queue is not taken for one without dead letters', async () => {
  const { clock, client } = await allDead(1, () => assert.unreachable());
  for (const wrong of [{ stream: 'jobz' }, { stream, group: 'wrkers' }]) {
    for (const call of [client.deadLetters(wrong).next(), client.retryDeadLetters(wrong)].map(
      errorOf,
    )) {
      assert.is((await clock.until(call)).code, 'NOT_FOUND');
    }
  }
});

test('dead letters are not retried into other groups, unless that is asked for', async () => {
  const { clock, client, worker, letters } = await allDead(1, () => assert.unreachable());
  worker(() => {}, { group: 'audit' });
  await clock.elapse(1000);
  assert.is((await clock.until(errorOf(client.retryDeadLetters({ stream })))).code, 'CONFLICT');
  assert.is((await letters()).length, 1);
  assert.is(await clock.until(client.retryDeadLetters({ stream, toAllGroups: true })), 1);
});

test('a record that crashes its consumers takes no other one to the dead letters', async () => {
  const { clock, cluster, client, worker, sleep } = await queue(200);
  const done = new Set<number>();
  for (let life = 0; life < 5; life++) {
    const { client: own } = worker(
      async ({ seq }) => {
        if (seq !== 100) return done.add(seq);
        // Like a crash: it reports nothing more, and its lease ends.
        const [lease] = (await client.leases()).leases;
        await client.revokeLease(lease as number);
        await own.close();
        return sleep(1e9);
      },
      { deliveriesMax: 3 },
    );
    await clock.elapse(2000);
    await clock.until(own.close());
  }
  const { records } = await clock.until(client.read({ stream: 'dead/jobs/workers' }));
  assert.equal([records.map(({ data }) => text(data)), done.size], [['100'], 199]);
  assert.is(cluster.machine.leases.size, 0);
});

test('a delayed record waits, also in a later group, and blocks no other', async () => {
  const { clock, client, worker } = await queue(0);
  await clock.until(client.append('later', { stream, delayMillis: 5000 }));
  await clock.until(client.append('now', { stream }));
  const got: string[] = [];
  worker((job) => got.push(text(job.data)));
  await clock.elapse(4900);
  assert.equal(got, ['now']);
  await clock.elapse(600);
  assert.equal(got, ['now', 'later']);
});

test('an acknowledgement and its actions are done together or not at all', async () => {
  const { clock, client, worker, state } = await queue(1);
  await clock.until(client.put('sum', 'no number'));
  // The handler ignores the error: the record must not count as done.
  worker((job) => job.ack([{ add: 'sum', amount: 7 }]).catch(() => client.delete('sum')));
  await clock.elapse(500);
  assert.is((await state())?.delayed, 1);
  await clock.elapse(3000);
  assert.is(text((await clock.until(client.get('sum')))?.value), '7');
  assert.is((await state())?.firstOpenSeq, 2);
});

test('records behind a slow job go to another consumer, as their first delivery', async () => {
  const { clock, worker, sleep } = await queue(500);
  const deliveries: number[] = [];
  worker((job) => deliveries.push(job.deliveries) && job.seq === 300 && sleep(60_000));
  await clock.elapse(10);
  worker((job) => deliveries.push(job.deliveries));
  await clock.elapse(1000);
  assert.equal(deliveries, new Array(500).fill(1));
});

test('a stop waits for running handlers; a close does not, but keeps finished work', async () => {
  const { clock, cluster, worker, sleep, state } = await queue(100);
  const first = worker(() => sleep(1000), { concurrency: 3 });
  await clock.elapse(500);
  first.stop.abort();
  await clock.until(first.ended);
  assert.equal([(await state())?.firstOpenSeq, cluster.machine.leases.size], [4, 0]);
  const second = worker((job) => job.seq === 50 && second.client.close());
  await clock.until(second.ended);
  assert.equal([(await state())?.firstOpenSeq, (await state())?.held], [50, 0]);
});

test('deleteAcknowledged keeps what another group needs; a trim by hand is counted', async () => {
  const { clock, client, worker, sleep, state } = await queue(10);
  const slow = worker((job) => job.seq > 4 && sleep(1e6), { group: 'a' });
  await clock.elapse(1000);
  await clock.until(slow.client.close());
  worker(() => {}, { group: 'b', deleteAcknowledged: true });
  await clock.elapse(1000);
  assert.is((await clock.until(client.tail({ stream }))).firstSeq, 5);
  await clock.until(client.trim(9, { stream }));
  const got: number[] = [];
  worker((job) => got.push(job.seq), { group: 'a' });
  await clock.elapse(1000);
  assert.equal([got, (await state())?.trimmed], [[9, 10], 4]);
});

test('a new group begins where it is told; a deleted one ends its consumers', async () => {
  const { clock, client, worker } = await queue(5);
  const got: number[] = [];
  const { ended } = worker((job) => got.push(job.seq), { from: 'end' });
  await clock.elapse(100);
  await clock.until(client.append('new', { stream }));
  await clock.elapse(1000);
  const [error] = await clock.until(
    Promise.all([errorOf(ended), client.deleteGroup('workers', { stream })]),
  );
  assert.equal([got, error.code], [[6], 'NOT_FOUND']);
});

test('the consumers of a paused group finish, wait quietly, and go on at the resume', async () => {
  const { clock, client, worker, sleep, state, commands, errors } = await queue(6);
  const got: number[] = [];
  for (const at of ['a:1', 'b:1']) worker((job) => got.push(job.seq) && sleep(1000), {}, at);
  await clock.elapse(500);
  await clock.until(client.pauseGroup('workers', { stream }));
  await clock.elapse(1000);
  const before = commands();
  await clock.until(client.append('7', { stream }));
  await clock.elapse(60_000);
  const { firstOpenSeq, waiting, held, isPaused } = (await state())!;
  assert.equal([got.length, firstOpenSeq, waiting, held, isPaused], [2, 3, 5, 0, true]);
  assert.is(commands(), before, 'no consumer has asked');
  await clock.until(client.resumeGroup('workers', { stream }));
  await clock.elapse(20);
  assert.equal([got.toSorted(), errors], [numbers(4), []]);
  assert.is((await clock.until(errorOf(client.pauseGroup('none', { stream })))).code, 'NOT_FOUND');
});

test('consume rejects with what onError throws', async () => {
  const { clock, worker } = await queue(1);
  const thrown = new Error('fatal');
  const onError = (error: unknown) => assert.unreachable(String(error));
  const { ended } = worker(() => Promise.reject(thrown), { onError });
  assert.match(String(await clock.until(ended.catch((error) => error))), 'fatal');
});

test('consume rejects if an asynchronous onError does', async () => {
  const { clock, worker } = await queue(1);
  const onError = (error: unknown) => Promise.reject(error);
  const { ended } = worker(() => Promise.reject(new Error('fatal')), { onError });
  assert.match(String(await clock.until(ended.catch((error) => error))), 'fatal');
});

test('a fence that an ack has used is not accepted by a new stream of that name', async () => {
  const { clock, client, worker, errors } = await queue(1);
  worker((job) => job.ack([{ append: 'old writer', stream: 'out', fence: 5 }]));
  await clock.elapse(100);
  await clock.until(client.deleteStream('out'));
  await clock.until(client.append('new writer', { stream: 'out', fence: 1 }));
  await clock.until(client.append('2', { stream }));
  await clock.elapse(100);
  assert.is((await clock.until(client.tail({ stream: 'out' }))).nextSeq, 2);
  assert.is((errors[0] as { code: string }).code, 'NOT_FOUND');
});

test('a record is not acknowledged after an ack with wrong actions', async () => {
  const { clock, worker, state } = await queue(1);
  worker((job) => job.ack([{ add: 'sum', amount: 1.5 }]).catch(() => {}));
  await clock.elapse(500);
  assert.is((await state())?.delayed, 1);
});

test('a handler whose lease is lost gets its signal, and a stop waits for it', async () => {
  const { clock, cluster, worker, sleep } = await queue(1);
  const events: string[] = [];
  const { stop, ended } = worker(
    async (job) => {
      job.signal.addEventListener('abort', () => events.push('aborted'));
      cluster.fate = () => 'lost';
      await job.ack([{ put: 'k', value: 'v' }]).catch(() => {});
      await sleep(20_000);
      // Nobody waits for this error.
      void job.ack();
      events.push('returned');
    },
    { ttlMillis: 1000 },
  );
  await clock.elapse(10_000);
  stop.abort();
  await clock.until(ended);
  assert.equal(events, ['aborted', 'returned']);
});

test('a trim frees the delays of its records', async () => {
  const { clock, cluster, client, worker, state } = await queue(0);
  for (const data of 'abc') await clock.until(client.append(data, { stream, delayMillis: 1e12 }));
  worker(() => {});
  await clock.elapse(1000);
  await clock.until(client.trim(3, { stream }));
  await clock.elapse(1000);
  const delays = storedSections(cluster.machine).replaceAll(/[^D]/g, '');
  assert.equal([delays.length, (await state())?.delayed, (await state())?.trimmed], [1, 1, 2]);
});

test('deleteAcknowledged deletes what a transaction has acknowledged', async () => {
  const { clock, client, worker } = await queue(1);
  const options = { concurrency: 4, deleteAcknowledged: true };
  worker((job) => job.ack([{ put: 'done', value: '' }]), options);
  await clock.elapse(1000);
  assert.is((await clock.until(client.tail({ stream }))).firstSeq, 2);
});

test("a job's idempotency key is the same in each delivery, and in no other job", async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const keys: string[] = [];
  for (const _ of ['before a purge', 'after it']) {
    await clock.until(client.txn({ do: ['a', 'b'].map((stream) => ({ append: 'job', stream })) }));
    for (const [stream, group] of ['ax', 'ay', 'bx']) {
      const done = new AbortController();
      const consuming = client.consume({ stream, group, signal: done.signal }, (job) => {
        keys.push(job.idempotencyKey);
        return job.deliveries === 1 ? job.retry({ delayMillis: 0 }) : done.abort();
      });
      await clock.until(consuming);
    }
    for (const stream of 'ab') await clock.until(client.deleteStream(stream));
  }
  assert.equal(
    keys,
    [...new Set(keys)].flatMap((key) => [key, key]),
  );
  assert.is(keys.length, 12);
});

test.run();
