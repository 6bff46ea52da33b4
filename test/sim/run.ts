/**
 * The simulator's command. It runs many seeds and prints progress, for each failure the command
 * that replays it, and for the first failure everything needed to analyse it. `make sim` lists the
 * options.
 *
 *   --seed N  --count N  --servers N  --seconds N  --without KIND,…  --jobs N
 */

import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { BadWord, runTool } from '../bad-word.ts';
import { runBatch, type SeedRuns, WorkerLost, work, workerWord } from './batch.ts';
import { corpus, type SeedList } from './corpus.ts';
import { areMarksDue, type Mark, Marks, markNames } from './marks.ts';
import { type BatchOptions, replayCommand } from './replay.ts';
import { shrink } from './shrink.ts';
import { type FaultClass, faultClasses } from './swarm.ts';
import type { RunResult } from './world.ts';

/** Sums over a batch. */
class Totals {
  readonly marks = new Marks();
  /** Failures with the options of their runs. */
  readonly failures: { readonly failed: RunResult; readonly options: BatchOptions }[] = [];
  runs = 0;
  virtualMillis = 0;
  steps = 0;
  committed = 0;
  answers = 0;
  /** The run with the longest time from the end of all faults to the first write. */
  #slowest: RunResult | null = null;

  add(result: RunResult, options: BatchOptions): void {
    this.runs += 1;
    this.virtualMillis += result.virtualMillis;
    this.steps += result.steps;
    this.committed += result.committed;
    this.answers += result.answers;
    if (result.writtenAfterMillis > (this.#slowest?.writtenAfterMillis ?? -1)) {
      this.#slowest = result;
    }
    this.marks.add(result.marks);
    if (result.failure !== null) this.failures.push({ failed: result, options });
  }

  line(realMillis: number): string {
    const perMinute = Math.round((this.runs * 60_000) / realMillis);
    const hours = (this.virtualMillis / 3_600_000).toFixed(1);
    const { seed = 0, writtenAfterMillis = 0 } = this.#slowest ?? {};
    return (
      `${this.runs} runs (${perMinute}/min), ${hours} virtual hours, ` +
      `${this.committed} entries committed, ${this.answers} answers checked, ` +
      `first write at most ${Math.round(writtenAfterMillis)} ms after mending (seed ${seed}), ` +
      `${this.failures.length} failed`
    );
  }
}

function wholeNumber(text: string | undefined, otherwise: number): number {
  const number = Number(text === undefined || text === '' ? otherwise : text);
  if (!Number.isSafeInteger(number) || number < 0) throw new BadWord(`not a whole number: ${text}`);
  return number;
}

function kinds(text: string | undefined): readonly FaultClass[] {
  const names = (text ?? '').split(',').filter((name) => name !== '');
  for (const name of names) {
    if (!faultClasses.includes(name as FaultClass)) {
      throw new BadWord(`no kind of fault is named ${name}; there are ${faultClasses.join(', ')}`);
    }
  }
  return names as FaultClass[];
}

async function explain(failed: RunResult, options: BatchOptions): Promise<void> {
  console.log(`\nseed ${failed.seed} fails: ${failed.failure}`);
  if (process.env['SHRINK'] === '0') {
    return console.log(replayCommand({ seed: failed.seed, ...options }));
  }
  console.log('shrinking …');
  const small = await shrink(failed.seed, options);
  if (small === null) {
    console.log('it does not fail again: the simulator is not deterministic, mend that first');
    return;
  }
  console.log(`\nthe last events of the smallest run that fails:\n`);
  console.log(small.result.trace.join('\n'));
  console.log(`\nits faults: ${small.result.faults.join(', ') || 'none'}`);
  console.log(`the failure as found: ${replayCommand({ seed: failed.seed, ...options })}`);
  console.log(`the smallest:         ${replayCommand(small)}`);
}

function printMarks(totals: Totals): readonly Mark[] {
  const missing = markNames.filter((mark) => totals.marks.count(mark) === 0);
  const hit = markNames.filter((mark) => totals.marks.count(mark) > 0);
  console.log(
    `rare events: ${hit.map((mark) => `${mark} ${totals.marks.count(mark)}`).join(', ')}`,
  );
  if (missing.length > 0) console.log(`never seen: ${missing.join(', ')}`);
  return missing;
}

/** Runs all seeds and prints progress. @returns false when a seed crashed its process. */
async function runAll(runs: readonly SeedRuns[], jobs: number, totals: Totals): Promise<boolean> {
  const begun = performance.now();
  let reportedAt = begun;
  let isWhole = true;
  try {
    await runBatch(runs, jobs, (result, their) => {
      const { seed, failure } = result;
      totals.add(result, their);
      if (failure !== null) {
        console.log(`seed ${seed} fails: ${failure}\n  ${replayCommand({ ...their, seed })}`);
      }
      const now = performance.now();
      if (now - reportedAt > 5000) {
        reportedAt = now;
        console.log(totals.line(now - begun));
      }
      return totals.failures.length < 10;
    });
  } catch (error) {
    if (!(error instanceof WorkerLost)) throw error;
    console.log(error.message);
    isWhole = false;
  }
  console.log(totals.line(performance.now() - begun));
  return isWhole;
}

async function main(): Promise<void> {
  const text = { type: 'string' } as const;
  const { values } = parseArgs({
    options: { seed: text, count: text, servers: text, seconds: text, without: text, jobs: text },
  });
  const first = wholeNumber(values.seed, 1);
  const count = wholeNumber(values.count, 200);
  const servers = wholeNumber(values.servers, 0);
  const options: BatchOptions = {
    seconds: wholeNumber(values.seconds, 60),
    servers: servers === 0 ? null : servers,
    without: kinds(values.without),
  };
  const asked = Array.from({ length: count }, (_, i) => first + i);
  const lists: readonly SeedList[] = [
    ...(values.seed ? [] : corpus()),
    { seeds: asked, without: [] },
  ];
  const runs = lists.map(({ seeds, without }) => {
    return { ...options, seeds, without: [...new Set([...options.without, ...without])] };
  });
  const totals = new Totals();
  const isWhole = await runAll(runs, wholeNumber(values.jobs, availableParallelism()), totals);
  const missing = printMarks(totals);
  const [earliest] = totals.failures;
  if (earliest !== undefined) await explain(earliest.failed, earliest.options);
  if (earliest !== undefined || !isWhole) {
    process.exitCode = 1;
  } else if (missing.length > 0 && areMarksDue(count, options)) {
    console.log('a rare event that never comes is not tested: look why');
    process.exitCode = 1;
  }
}

if (process.argv.includes(workerWord)) work();
else await runTool('sim', main);
