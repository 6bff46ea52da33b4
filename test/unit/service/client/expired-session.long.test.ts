/**
 * Sessions that the servers closed: a client that was idle for long is not told that its next write
 * may have been done, for it was not; and where nobody can know, it is told just that.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../src/core/base/rng.ts';
import type { Command } from '../../../../src/service/state/commands/commands.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import type { Fate, MemoryCluster } from '../../../support/client/memory-cluster.ts';
import { error, world } from '../../../support/client/world.ts';

/** The servers close a session, as they do when there are too many. */
function close(cluster: MemoryCluster, session: number): void {
  const { machine } = cluster;
  const meta = { index: machine.appliedIndex + 1, term: 1, timeMillis: machine.timeMillis };
  machine.apply(meta, { op: 'closeSession', session });
  cluster.skipIndex();
}

/** The session that a command belongs to; 0: none. */
function sessionOf(command: Command): number {
  return 'tag' in command ? (command.tag?.session ?? 0) : 0;
}

/** How often a session was opened. */
function registrations({ applied }: MemoryCluster): number {
  return applied.filter(({ op }) => op === 'registerSession').length;
}

test('a client whose session was closed while it was idle writes on, in order', async () => {
  const { clock, cluster } = world();
  const client = cluster.client({ groupRecordsMax: 2 });
  await clock.until(client.append('x'));
  const [register] = cluster.applied;
  assert.is(register?.op, 'registerSession');
  close(cluster, 2);
  const calls = ['a', 'b', 'c', 'd', 'e'].map((text) => client.append(text));
  const put = client.put('k', '1');
  const last = client.append('f', { expectSeq: 7 });
  const results = await clock.until(Promise.all(calls));
  assert.equal(
    results.map(({ seq }) => seq),
    [2, 3, 4, 5, 6],
  );
  assert.is((await clock.until(put)).version, 1);
  assert.is((await clock.until(last)).seq, 7);
  assert.equal(cluster.texts(), ['x', 'a', 'b', 'c', 'd', 'e', 'f']);
  assert.is(registrations(cluster), 2);
});

test('a session closed in the midst of writes: those behind go on under a new one', async () => {
  const { clock, cluster } = world();
  const client = cluster.client({ groupRecordsMax: 1 });
  let left = 10;
  cluster.fate = (command) => {
    if (command.op === 'append') left -= 1;
    if (left === 0) close(cluster, sessionOf(command));
    return 'done';
  };
  const texts = Array.from({ length: 30 }, (_, i) => `r${i}`);
  await clock.until(Promise.all(texts.map((text) => client.append(text))));
  assert.equal(cluster.texts(), texts);
  assert.is(registrations(cluster), 2);
});

test('what was given up meanwhile is not written under the new session', async () => {
  const { clock, cluster } = world();
  const client = cluster.client({ groupRecordsMax: 1 });
  await clock.until(client.append('x'));
  close(cluster, 2);
  cluster.fate = (command) => (command.op === 'registerSession' ? 'lost' : 'done');
  const stop = new AbortController();
  const calls = [client.append('a'), client.append('c')];
  const aborted = client.append('b', { signal: stop.signal }).catch((error: Error) => error);
  const late = errorOf(client.append('d', { timeoutMillis: 300 }));
  await clock.elapse(100);
  stop.abort(new Error('enough'));
  assert.is(((await clock.until(aborted)) as Error).message, 'enough');
  const { code, message } = await clock.until(late);
  assert.is(code, 'NO_LEADER');
  assert.match(message, /^nothing was written/);
  cluster.fate = () => 'done';
  await clock.until(Promise.all(calls));
  assert.equal(cluster.texts(), ['x', 'a', 'c']);
});

test('a closed session fails what may have been done; later writes get a new one', async () => {
  const { clock, cluster } = world();
  const client = cluster.client({ groupRecordsMax: 1 });
  await clock.until(client.append('x'));
  // Done, but the answer is lost; then the session is gone, and with it what it remembers.
  cluster.fate = (command) => (command.op === 'append' ? 'mute' : 'done');
  const calls = [errorOf(client.append('y')), errorOf(client.append('z'))];
  await clock.elapse(100);
  close(cluster, 2);
  cluster.fate = () => 'done';
  for (const error of await clock.until(Promise.all(calls))) {
    assert.equal([error.code, error.retry], ['SESSION_EXPIRED', 'never']);
    assert.match(error.message, /may or may not have been done/);
  }
  assert.is((await clock.until(client.append('later'))).seq, 4);
  assert.equal(cluster.texts(), ['x', 'y', 'z', 'later']);
});

const seeds = Number(process.env['SEEDS'] ?? 200);

test(`closed sessions and losses: nothing done twice or out of order, ${seeds} seeds`, async () => {
  const first = Number(process.env['SEED'] ?? 1);
  let unknown = 0;
  for (let seed = first; seed < first + seeds; seed++) {
    try {
      unknown += await storm(new Rng(seed));
    } catch (error) {
      throw new Error(`SEED=${seed} SEEDS=1: ${String(error)}`, { cause: error });
    }
  }
  assert.ok(seeds < 50 || unknown > 0, 'no outcome was unknown: nothing was tried');
});

/** Writes while sessions are closed at random, and in two of three worlds answers and commands are
 * lost too. @returns of how many writes the outcome is unknown. */
async function storm(rng: Rng): Promise<number> {
  const { clock, cluster } = world();
  const losses = rng.below(3) * 40;
  const troubles: readonly Fate[] = ['lost', 'mute', error('LEADER_CHANGED'), error('OVERLOADED')];
  const fateOf = (): Fate =>
    rng.below(1000) < losses ? (troubles[rng.below(troubles.length)] as Fate) : 'done';
  cluster.fate = (command) => {
    if (rng.below(40) === 0) close(cluster, sessionOf(command));
    return fateOf();
  };
  const client = cluster.client({
    timeoutMillis: 100_000_000,
    attemptTimeoutMillis: 200,
    groupRecordsMax: rng.between(1, 3),
    inflightCommandsMax: rng.between(1, 16),
  });
  const calls: Promise<number>[] = [];
  while (calls.length < 100) {
    for (let burst = rng.between(1, 10); burst > 0; burst--) {
      const text = `${calls.length}`;
      const call = client.append(text).then(
        ({ seq }) => {
          assert.is(cluster.texts()[seq - 1], text, 'it stands where its caller was told');
          return 0;
        },
        (error: { code?: string }) => {
          assert.is(error.code, 'SESSION_EXPIRED');
          return 1;
        },
      );
      calls.push(call);
    }
    await clock.elapse(rng.between(0, 20));
  }
  const failed = await clock.until(Promise.all(calls), 600_000);
  const done = cluster.texts().map(Number);
  assert.ok(
    done.every((number, at) => at === 0 || number > (done[at - 1] as number)),
    `once and in order: ${done}`,
  );
  const isMissing = (_: number, number: number): boolean => !done.includes(number);
  assert.ok(failed.filter(isMissing).every((isUnknown) => isUnknown === 1));
  const unknown = failed.reduce((sum, each) => sum + each, 0);
  if (losses === 0) assert.is(unknown, 0, 'without a loss everything is known');
  await clock.until(client.close());
  return unknown;
}

test.run();
