/**
 * `client.machine` in virtual time: results, snapshots, faults, and programs that are wrong.
 */

import * as fs from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { newBooks } from '../../../../src/addons/machines/ledger.ts';
import type {
  MachineOptions,
  StateMachine,
} from '../../../../src/addons/machines/machine-shapes.ts';
import { streamsOf } from '../../../../src/addons/machines/records.ts';
import { Snapshots } from '../../../../src/addons/machines/snapshots.ts';
import type { QuorateError } from '../../../../src/core/base/errors.ts';
import { until } from '../../../../src/service/client/support/abort.ts';
import { type Command, operationsOf } from '../../../../src/service/state/commands/commands.ts';
import { machineVersions } from '../../../../src/service/state/versions.ts';
import { samplesNamed } from '../../../samples/releases.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import { MemoryBackup } from '../../../support/client/memory-backup.ts';
import { MemoryCluster } from '../../../support/client/memory-cluster.ts';
import { pinnedClient } from '../../../support/client/pinned-client.ts';
import { error, world } from '../../../support/client/world.ts';

const names = streamsOf('list');

/** A machine whose state is the list of its commands. The result is the length of that list. */
function stage() {
  const { clock, cluster } = world([...'abcd'].map((name) => `${name}:1`));
  cluster.apply({ op: 'raiseVersion', version: machineVersions.newest });
  const errors: string[] = [];
  let seed = 0;
  const clientAt = (name: string) => pinnedClient(cluster, `${name}:1`, ++seed);
  const open = (name: string, more: Partial<MachineOptions<unknown[], unknown, unknown>> = {}) => {
    const onError = (thrown: unknown) =>
      void errors.push(`${name} ${(thrown as QuorateError).code}`);
    const apply = (list: unknown[], item: unknown): unknown => list.push(item);
    return clock.until(
      clientAt(name).machine('list', { initial: [] as unknown[], apply, onError, ...more }),
    );
  };
  const stream = (name: keyof typeof names) => cluster.machine.streams.find(names[name])?.state();
  return { clock, cluster, errors, clientAt, open, stream };
}

/** Whether a command of the servers appends a record with this text in it. */
function appends(command: Command, text: string): boolean {
  const records = operationsOf(command).flatMap((op) => (op.op === 'append' ? op.records : []));
  return records.some((data) => Buffer.from(data).includes(text));
}

test('all apply each command once and in one order, from the first initial state', async () => {
  const { clock, open, errors } = stage();
  const [ann, bob] = [await open('a'), await open('b', { initial: ['other'] })];
  const items = Array.from({ length: 2000 }, (_, at) => at);
  const results = await clock.until(
    Promise.all(items.map((at) => (at % 2 ? ann : bob).submit(at))),
  );
  const list = await clock.until((await open('c')).read());
  assert.equal(
    results.map((length) => list[Number(length) - 1]),
    items,
  );
  assert.equal(
    list.filter((at) => Number(at) % 2),
    items.filter((at) => at % 2),
  );
  await clock.elapse(10_000);
  assert.equal([ann.state, bob.state, errors], [list, list, []]);
  assert.is(ann.metrics().checksTotal, 1);
});

test('commands, results and reads are copies', async () => {
  const { clock, open } = stage();
  const ann = await open('a', { apply: (list, item) => list.push(item) && list });
  const command = { amount: 1 };
  const results = Promise.all([ann.submit(command), ann.submit(2)]);
  command.amount = 9;
  assert.equal(await clock.until(results), [[{ amount: 1 }], [{ amount: 1 }, 2]]);
  (await clock.until(ann.read())).push('mine');
  assert.is(await clock.until(ann.read((list) => list.length)), 2);
  assert.is((await errorOf(ann.submit(() => {}))).code, 'BAD_REQUEST');
});

test('an apply that throws rejects its submit, and leaves the same state everywhere', async () => {
  const { clock, open, errors } = stage();
  const apply = (list: unknown[], item: unknown) => {
    if (list.push(item) === 1) throw new RangeError('too early');
  };
  const [ann, bob] = [await open('a', { apply }), await open('b', { apply })];
  assert.instance(await clock.until(ann.submit(1).catch((thrown) => thrown)), RangeError);
  await clock.until(bob.submit(2));
  await clock.elapse(10_000);
  assert.equal([ann.state, bob.state, errors], [[1, 2], [1, 2], []]);
});

test('an async apply, and a state that cannot be saved, end the participant', async () => {
  const { clock, open, errors } = stage();
  assert.match((await errorOf(open('a', { apply: async () => {} }))).message, 'must not be async');
  assert.match((await errorOf(open('a', { initial: [/x/] }))).message, 'RegExp');
  const ann = await open('a', { apply: () => Promise.resolve() });
  const bob = await open('b', { apply: (list) => list.push(/x/) });
  await clock.until(bob.submit(1));
  await clock.elapse(5000);
  assert.equal(errors, ['a BAD_REQUEST', 'b BAD_REQUEST']);
  assert.match((await errorOf(ann.read())).message, 'must be synchronous');
});

test('a batch that is appended again after its session expired is applied once', async () => {
  const { clock, cluster, open, clientAt } = stage();
  const [ann, bob] = [await open('a'), await open('b')];
  await clock.elapse(5000);
  cluster.fate = () => 'mute';
  cluster.readError = () => error('NO_LEADER');
  const result = ann.submit('once');
  await clock.elapse(10);
  const { machine, applied } = cluster;
  const [{ tag }] = applied.filter((one) => appends(one, 'once')) as [Command & { op: 'append' }];
  const meta = { index: machine.appliedIndex + 1, term: 1, timeMillis: machine.timeMillis };
  machine.apply(meta, { op: 'closeSession', session: tag?.session ?? 0 });
  cluster.skipIndex();
  cluster.fate = () => 'done';
  cluster.cut('a:1');
  await clock.elapse(1000);
  cluster.readError = null;
  assert.is(await clock.until(result), 1);
  assert.equal(await clock.until(bob.read()), ['once']);
  const { records } = await clock.until(clientAt('c').read({ stream: names.log }));
  assert.is(records.filter(({ data }) => Buffer.from(data).includes('once')).length, 2);
});

test('a restore takes participants back, and they save nothing that is lost', async () => {
  const { clock, cluster, open, errors } = stage();
  const ann = await open('a', { snapshotBytes: 1000 });
  await clock.until(ann.submit('kept'));
  const backup = new MemoryBackup(cluster);
  await clock.until(ann.submit('lost'.repeat(300)));
  await clock.elapse(500);
  const restored = new MemoryCluster(clock, ['a:1', 'b:1'], {}, backup);
  [restored.clusterId, restored.replaces] = ['1122334455667788', [backup.lost]];
  cluster.dial = (...given) => restored.dial(...given);
  cluster.cut('a:1');
  await clock.elapse(5000);
  assert.is(await clock.until(ann.submit('new')), 2);
  assert.equal([(await open('b')).state, errors], [['kept', 'new'], []]);
});

test('an idempotency key gives anybody the first result, until its time is over', async () => {
  const { clock, open } = stage();
  const once = { idempotencyKey: 'k', idempotencyMillis: 60_000 };
  const ann = await open('a', { snapshotBytes: 1 });
  assert.equal(await clock.until(Promise.all([ann.submit(1, once), ann.submit(2, once)])), [1, 1]);
  await clock.elapse(5000);
  const bob = await open('b');
  assert.is(await clock.until(bob.submit(3, once)), 1);
  await clock.elapse(60_000);
  assert.is(await clock.until(bob.submit(4, once)), 2);
});

test('a submit gets its result although its participant falls behind the trim', async () => {
  const { clock, cluster, open, stream } = stage();
  const [ann, bob] = [await open('a'), await open('b', { snapshotBytes: 2000 })];
  cluster.fate = (command) => {
    if (appends(command, 'late')) clock.afterTurn(() => cluster.kill('a:1'));
    return 'mute';
  };
  const late = ann.submit('late', { timeoutMillis: 60_000 });
  await clock.elapse(10);
  cluster.fate = () => 'done';
  await clock.until(bob.submit('x'.repeat(3000)));
  await clock.elapse(5000);
  assert.ok(Number(stream('log')?.firstSeq) > 3);
  cluster.revive('a:1');
  assert.is(await clock.until(late), 1);
  assert.equal([await clock.until(ann.read()), ann.metrics().loadedTotal], [bob.state, 2]);
});

test('the error of a submit says whether the command may be applied', async () => {
  const { clock, cluster, open } = stage();
  const ann = await open('a');
  const codeOf = async (call: Promise<unknown>) => (await errorOf(clock.until(call))).code;
  const [before, large, after] = [1, 'x'.repeat(2 ** 20 - 500), 2].map((item) => ann.submit(item));
  const huge = ann.submit('x'.repeat(2 ** 20));
  assert.is(await codeOf(huge), 'TOO_LARGE');
  assert.equal(await clock.until(Promise.all([before, large, after])), [1, 2, 3]);
  cluster.fate = () => error('STATE_FULL');
  assert.is(await codeOf(ann.submit('full')), 'STATE_FULL');
  cluster.fate = () => 'lost';
  assert.is(await codeOf(ann.submit('late')), 'TIMEOUT');
  cluster.fate = () => 'done';
  assert.is(await clock.until(ann.read((list) => list.at(-1))), 'late');
  const unsent = errorOf(ann.submit('unsent'));
  await clock.until(ann.close());
  assert.is((await unsent).code, 'STOPPING');
});

/** Submits 1.2 MB, which make a snapshot of five pieces due. */
function fill(machine: StateMachine<unknown[], unknown, unknown>): Promise<unknown> {
  return Promise.all([...'wxyz'].map((letter) => machine.submit(letter.repeat(300_000))));
}

function isPiece(command: Command): boolean {
  return command.op === 'append' && command.stream === names.snapshots;
}

for (const successor of ['starts', 'runs']) {
  test(`a participant that ${successor} completes the snapshot of a crashed one`, async () => {
    const { clock, cluster, open, stream, errors } = stage();
    const ann = await open('a', { snapshotBytes: 1000 });
    const running = successor === 'runs' ? await open('b', { snapshotBytes: 1_250_000 }) : null;
    cluster.fate = (command) => {
      if (isPiece(command) && stream('snapshots')?.nextSeq === 5) cluster.kill('a:1');
      return 'done';
    };
    await clock.until(fill(ann));
    await clock.elapse(3000);
    cluster.fate = () => 'done';
    assert.equal([stream('snapshots')?.nextSeq, stream('log')?.firstSeq], [6, 1]);
    const bob = running ?? (await open('b'));
    await clock.until(bob.submit('later'.repeat(20_000)));
    await clock.elapse(60_000);
    // The initial snapshot has two pieces and a head. No piece of the next one was written twice.
    const { firstSeq, nextSeq } = stream('snapshots') ?? {};
    assert.equal([firstSeq, nextSeq, bob.metrics().savedTotal], [4, 10, 1]);
    assert.equal([(await open('c')).state, errors], [bob.state, []]);
  });
}

test('a snapshot that a full store has interrupted goes on where it stopped', async () => {
  const { clock, cluster, open, stream, errors } = stage();
  const ann = await open('a');
  const isFull = () => Number(stream('snapshots')?.nextSeq) >= 6;
  cluster.fate = (command) => (isPiece(command) && isFull() ? error('STATE_FULL') : 'done');
  await clock.until(fill(ann));
  await clock.elapse(60_000);
  cluster.fate = () => 'done';
  await clock.elapse(20_000);
  assert.equal([stream('snapshots')?.firstSeq, [...new Set(errors)]], [4, ['a STATE_FULL']]);
  assert.equal((await open('c')).state, ann.state);
});

test('a slow snapshot is begun once, and the machine then rests', async () => {
  const { clock, cluster, open, errors } = stage();
  const all = [await open('a'), await open('b'), await open('c')] as const;
  let dueMillis: number | null = null;
  cluster.fate = (command) => {
    if (!isPiece(command)) return 'done';
    dueMillis ??= clock.monotonicMillis() + 8000;
    if (clock.monotonicMillis() < dueMillis) return error('OVERLOADED');
    dueMillis = null;
    return 'done';
  };
  await clock.until(fill(all[0]));
  await clock.elapse(120_000);
  const begun = cluster.applied.filter((one) => appends(one, '"saves":true'));
  const saved = all.map((one) => one.metrics().savedTotal).sort();
  assert.equal([begun.length, saved, errors], [1, [0, 0, 1], []]);
});

for (const [begins, ends] of [
  ['12', '12'],
  ['12', '21'],
  ['21', '12'],
  ['21', '21'],
] as const) {
  test(`of two snapshots that begin ${begins} and end ${ends}, one stays whole`, async () => {
    const { clock, open, clientAt } = stage();
    const ann = await open('a');
    for (const item of [1, 2]) await clock.until(ann.submit(item));
    await clock.until(ann.close());
    const savers = new Map<string, () => Promise<unknown>>();
    for (const which of begins) {
      const [client, gate] = [clientAt('b'), new AbortController()];
      const txn: typeof client.txn = (...given) =>
        until(gate.signal, () => {}).then(() => client.txn(...given));
      const program = { apply: () => {}, version: 1 };
      const deps = { names, program, keys: { txn }, streams: client };
      const snapshots = new Snapshots(deps as never, new AbortController().signal);
      const ledger = { state: [1, 2].slice(0, Number(which)), books: newBooks(1) };
      const saving = snapshots.save(await snapshots.encode(ledger, true), Number(which) + 1);
      await clock.elapse(100);
      savers.set(which, () => {
        gate.abort();
        return saving;
      });
    }
    for (const which of ends) await clock.until(Promise.resolve(savers.get(which)?.()));
    assert.equal((await open('c')).state, [1, 2]);
  });
}

test('programs that create a machine at the same time share the pieces of its state', async () => {
  const { clock, clientAt, stream } = stage();
  const options = { initial: [...'xyz'].map((letter) => letter.repeat(300_000)), apply: () => {} };
  const opening = [...'abc'].map((name) => clientAt(name).machine('list', options));
  for (const { state } of await clock.until(Promise.all(opening)))
    assert.equal(state, options.initial);
  assert.is(stream('snapshots')?.nextSeq, 6);
});

for (const ends of ['closes at once', 'is killed after a check']) {
  test(`a program that changes the past of one that ${ends} needs force, once`, async () => {
    const { clock, cluster, open, errors } = stage();
    const ann = await open('a');
    await clock.until(ann.submit(200));
    await (ends === 'closes at once' ? clock.until(ann.close()) : clock.elapse(5000));
    cluster.kill('a:1');
    const apply = (list: unknown[], amount: unknown) => list.push(Number(amount) - 20);
    for (const version of [1, 2]) {
      const { code, message } = await errorOf(open('b', { apply, version }));
      assert.equal([code, /host:1; the old commands give/.test(message)], ['DAMAGED', true]);
    }
    await clock.until((await open('b')).close());
    await clock.until((await open('b', { apply, force: true })).close());
    assert.equal([(await open('b', { apply })).state, errors], [[180], []]);
  });
}

test('results expire at a close or in time, and no batch is applied again', async () => {
  const { clock, cluster, open, clientAt, stream } = stage();
  const apply = (list: unknown[], item: unknown) => list.push(item) && 'r'.repeat(100_000);
  const [ann, bob] = [await open('a', { apply }), await open('b', { apply })];
  await clock.until(ann.submit('closes'));
  await clock.until(ann.close());
  await clock.until(bob.submit('is killed'));
  await clock.until(bob.submit('has a key', { idempotencyKey: 'k', idempotencyMillis: 400_000 }));
  await clock.until(bob.submit('is the last'));
  cluster.kill('b:1');
  const operator = clientAt('d');
  const { records } = await clock.until(operator.read({ stream: names.log }));
  const batches = records
    .map(({ data }) => data)
    .filter((data) => Buffer.from(data).includes('"batch"'));
  const kept: number[] = [];
  for (const millis of [0, 300_000, 100_000]) {
    await clock.elapse(millis);
    // The repeats also make the log so long that a snapshot is due.
    await clock.until(operator.appendBatch(Array(300).fill(batches).flat(), { stream: names.log }));
    const next = await open('c', { apply, snapshotBytes: 1 });
    await clock.until(next.close());
    assert.equal([next.state.length, next.metrics().savedTotal], [4, 1]);
    kept.push(Math.floor(Number(stream('snapshots')?.bytes) / 100_000));
  }
  assert.equal(kept, [2, 1, 0]);
});

test('a submit whose result has expired says that its command was applied', async () => {
  const { clock, cluster, open } = stage();
  const [ann, bob] = [await open('a'), await open('b', { snapshotBytes: 2000 })];
  cluster.fate = (command) => {
    if (appends(command, 'late')) clock.afterTurn(() => cluster.kill('a:1'));
    return 'mute';
  };
  const late = errorOf(ann.submit('late', { timeoutMillis: 1e6 }));
  await clock.elapse(10);
  cluster.fate = () => 'done';
  await clock.elapse(302_000);
  await clock.until(bob.submit('x'.repeat(3000)));
  await clock.elapse(5000);
  cluster.revive('a:1');
  assert.match((await clock.until(late)).message, 'was applied, but its result has expired');
  assert.is(await clock.until(ann.submit('next')), 3);
});

for (const path of samplesNamed('machine.jsonl')) {
  test(`the machine in ${path} opens, is compared with its votes, and goes on`, async () => {
    const { clock, clientAt, stream } = stage();
    const client = clientAt('a');
    for (const line of fs.readFileSync(path, 'utf8').trim().split('\n')) {
      const { name, firstSeq, records } = JSON.parse(line);
      const trimmed = Array.from({ length: firstSeq - 1 }, () => ({ text: '' }));
      for (const { text, key } of [...trimmed, ...records]) {
        await clock.until(client.append(text, { stream: name, ...(key && { key }) }));
      }
      await clock.until(client.trim(firstSeq, { stream: name, force: true }));
    }
    const open = (fee: number) => {
      const apply = (accounts: Map<string, number>, { name = '', amount = 0 }) =>
        accounts.set(name, (accounts.get(name) ?? 0) + amount - fee).get(name);
      return clock.until(client.machine('list', { initial: new Map(), apply, snapshotBytes: 1 }));
    };
    assert.is((await errorOf(open(1))).code, 'DAMAGED');
    const before = Number(stream('snapshots')?.nextSeq);
    for (const ann of [215, 220]) {
      const bank = await open(0);
      const first = bank.submit({ name: 'bob', amount: 7 }, { idempotencyKey: 'first' });
      const results = await clock.until(
        Promise.all([first, bank.submit({ name: 'ann', amount: 5 })]),
      );
      assert.equal([results, bank.state.get('bob')], [[7, ann], 7]);
      await clock.until(bank.close());
    }
    assert.ok(Number(stream('snapshots')?.firstSeq) >= before);
  });
}

test('a participant whose state is outvoted ends, and saves no snapshot', async () => {
  const { clock, open, errors, stream } = stage();
  const ann = await open('a', { snapshotBytes: 1000 });
  const [bob] = [await open('b'), await open('c')];
  (ann.state as unknown[]).push('changed outside of apply');
  await clock.until(bob.submit('x'.repeat(1000)));
  await clock.elapse(5000);
  assert.equal([...new Set(errors)].sort(), ['a DAMAGED', 'b DAMAGED', 'c DAMAGED']);
  assert.match((await errorOf(ann.submit(1))).message, /diverged from that of host:\d, host:\d;/);
  assert.is(await clock.until(bob.submit(2)), 2);
  assert.equal([(await open('a')).state, stream('log')?.firstSeq], [bob.state, 1]);
});

test('with an apply that is not deterministic, all participants end', async () => {
  const { clock, open } = stage();
  let calls = 0;
  const apply = (list: unknown[]) => list.push(++calls);
  const both = [await open('a', { apply }), await open('b', { apply })] as const;
  const loop = (async () => {
    for await (const _ of both[1].changes());
  })();
  await clock.until(both[0].submit(1));
  assert.is((await errorOf(clock.until(loop))).code, 'DAMAGED');
  await clock.elapse(1000);
  assert.ok(both[0].signal.aborted);
});

test('an old program runs beside a new one, and ends before a new command', async () => {
  const { clock, open, errors } = stage();
  const old = await open('a');
  const apply = (list: unknown[], _: unknown, { seq = 0, version = 0 }) =>
    list.push(version === 1 ? _ : seq);
  const next = await open('b', { version: 2, apply, snapshotBytes: 1 });
  await clock.until(next.submit('old', { version: 1 }));
  await clock.elapse(5000);
  assert.equal([(await open('c')).state, errors], [['old'], []]);
  await clock.until(next.submit('new'));
  await clock.elapse(5000);
  assert.equal([old.state, next.state], [['old'], ['old', 2]]);
  assert.equal(errors.sort(), ['a UPGRADE_PENDING', 'c UPGRADE_PENDING']);
  assert.is((await errorOf(open('d'))).code, 'UPGRADE_PENDING');
  assert.is((await errorOf(next.submit('newer', { version: 3 }))).code, 'BAD_REQUEST');
});

test('a foreign record is skipped by all, and deleted records are an error', async () => {
  const { clock, open, errors, clientAt } = stage();
  const [ann, operator] = [await open('a'), clientAt('b')];
  await clock.until(operator.append('hello', { stream: names.log }));
  assert.is(await clock.until(ann.submit(1)), 1);
  assert.is((await errorOf(clock.until(operator.trim(3, { stream: names.log })))).code, 'CONFLICT');
  await clock.until(operator.trim(3, { stream: names.log, force: true }));
  assert.is((await errorOf(open('b'))).code, 'NOT_FOUND');
  await clock.until(operator.deleteStream(names.log));
  assert.is((await errorOf(open('b'))).code, 'NOT_FOUND');
  await clock.until(operator.deleteStream(names.snapshots));
  assert.equal([(await open('b')).state, errors], [[], ['a BAD_REQUEST', 'a NOT_FOUND']]);
});

test.run();
