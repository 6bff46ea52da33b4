/**
 * What a batch reports when a seed crashes its process or hangs: the seed, and the command that
 * replays it. Also tests when a batch must contain all rare events.
 */

// own process: it changes how its process starts workers

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { runBatch, type SeedRuns, WorkerLost } from './batch.ts';
import { areMarksDue } from './marks.ts';
import { replayCommand } from './replay.ts';

const lists: readonly SeedRuns[] = [
  { seeds: [3], seconds: 1, servers: 3, without: ['wipe', 'together'] },
  { seeds: [4, 5], seconds: 1, servers: null, without: [] },
];

/** Runs the lists in one worker that executes `code` first. */
async function lossOf(code: string, silenceMillis?: number): Promise<readonly [number[], string]> {
  const before = [...process.execArgv];
  process.execArgv.push('--import', `data:text/javascript,${encodeURIComponent(code)}`);
  const seeds: number[] = [];
  const reported = ({ seed }: { readonly seed: number }): boolean => seeds.push(seed) > 0;
  try {
    await runBatch(lists, 1, reported, silenceMillis);
  } catch (error) {
    assert.instance(error, WorkerLost);
    return [seeds, (error as Error).message];
  } finally {
    process.execArgv = before;
  }
  throw new Error('the worker lived on');
}

test('a seed that ends its process is named, with the command that replays it', async () => {
  const [seeds, message] = await lossOf('process.once("message", () => process.exit(7))');
  assert.equal(seeds, []);
  assert.is(
    message,
    'seed 3 fails: its process ended in the middle of it (7)\n' +
      '  make sim SEED=3 COUNT=1 SECONDS=1 SERVERS=3 WITHOUT=wipe,together',
  );
});

test('an unhandled rejection is the fault of the seed in which it came', async () => {
  // The worker sends the result of a seed and then runs the next one. It ends without a message, as
  // after a real rejection.
  const code = `const { send } = process;
    process.once('uncaughtException', () => process.exit(1));
    process.send = function (told) {
      send.call(this, told);
      if (told.result.seed === 4) Promise.reject(new Error('nobody hears this'));
      return true;
    };`;
  const [seeds, message] = await lossOf(code);
  assert.equal(seeds, [3, 4]);
  assert.match(message, /^seed 5 fails: .*\n {2}make sim SEED=5 COUNT=1 SECONDS=1$/);
});

test('a seed that hangs is named, with the command that replays it', async () => {
  const [, message] = await lossOf('process.once("message", () => { for (;;); })', 3000);
  assert.match(message, /^seed 3 fails: it hangs: .* for 3000 ms\n {2}make sim SEED=3 COUNT=1/);
});

test('with a rule broken on purpose the command breaks it again', () => {
  const run = { seed: 21, seconds: 60, servers: 5, without: ['wipe', 'locks'] } as const;
  assert.is(
    replayCommand(run, 'half-is-a-majority'),
    'MUTANT=half-is-a-majority node --import ./test/mutants/register.ts ' +
      'test/sim/run.ts --seed 21 --count 1 --seconds 60 --servers 5 --without wipe,locks',
  );
});

test('rare events must have come in large batches of worlds as they are drawn', () => {
  const drawn = { seconds: 60, servers: null, without: [] } as const;
  assert.is(areMarksDue(1000, drawn), true);
  assert.is(areMarksDue(999, drawn), false);
  assert.is(areMarksDue(1000, { ...drawn, without: ['locks'] }), false);
  assert.is(areMarksDue(1000, { ...drawn, servers: 1 }), false);
});

test.run();
