/**
 * Runs steps of the soak, and keeps their results in the directory of one commit.
 *
 * Invariants: a step has a result only if it has ended by itself or at its time limit. A result is
 * never replaced, so a failure cannot be hidden by another try.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import type { Step } from './steps.ts';

/** How long a step has after SIGTERM to stop its servers, milliseconds. */
const stopMillisMax = 30_000;

/** What became of a step. */
export interface Result {
  /** One line; null: it has passed. */
  readonly failure: string | null;
  readonly counts: string;
  readonly minutes: number;
  readonly endedAt: string;
  readonly node: string;
}

/** What a step runs with. */
export interface StepOptions {
  readonly env: NodeJS.ProcessEnv;
  readonly limitMillis: number;
  /** Stops the step, which then has no result. */
  readonly signal: AbortSignal;
  /** Called after the step. If it throws, the step has no result either. */
  readonly checkFiles: () => void;
}

export class Results {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
    fs.mkdirSync(directory, { recursive: true });
  }

  /** Null: the step has not run to its end. */
  of(step: Step): Result | null {
    const path = this.#pathOf(step, 'json');
    return fs.existsSync(path) ? JSON.parse(fs.readFileSync(path, 'utf8')) : null;
  }

  logOf(step: Step): string {
    return this.#pathOf(step, 'log');
  }

  /** Runs a step, unless it has a result. @returns null if it was interrupted */
  async run(step: Step, options: StepOptions): Promise<Result | null> {
    const earlier = this.of(step);
    if (earlier !== null || options.signal.aborted) return earlier;
    const begunAt = performance.now();
    const error = await execute(step.command, this.logOf(step), options);
    if (options.signal.aborted) return null;
    options.checkFiles();
    const counts = step.counts ? step.counts(fs.readFileSync(this.logOf(step), 'utf8')) : '';
    const result: Result = {
      failure: error ?? (counts === undefined ? 'it has printed no counts' : null),
      counts: counts ?? '',
      minutes: (performance.now() - begunAt) / 60_000,
      endedAt: new Date().toISOString(),
      node: process.versions.node,
    };
    fs.writeFileSync(this.#pathOf(step, 'new'), JSON.stringify(result), { flush: true });
    fs.renameSync(this.#pathOf(step, 'new'), this.#pathOf(step, 'json'));
    return result;
  }

  /** Writes the report on all steps, in Markdown. @returns its path and its verdict */
  report(commit: string, steps: readonly Step[]): { path: string; verdict: string } {
    const results = steps.map((step) => this.of(step));
    const ended = results.filter((result) => result !== null);
    const failed = ended.filter(({ failure }) => failure !== null).length;
    const missing = steps.length - ended.length;
    const word = failed > 0 ? 'failed' : missing > 0 ? 'incomplete' : 'passed';
    const passed = ended.length - failed;
    const verdict = `${word}: ${passed} passed, ${failed} failed, ${missing} not run`;
    const lines = [
      `# Soak of ${commit}\n`,
      `${verdict}\n`,
      '| step | command | result | counts | minutes | ended | Node |',
      '|---|---|---|---|---|---|---|',
      ...steps.map((step, at) => rowOf(step, results[at] ?? null)),
    ];
    const path = join(this.#directory, 'report.md');
    fs.writeFileSync(path, `${lines.join('\n')}\n`);
    return { path, verdict };
  }

  #pathOf({ name }: Step, extension: string): string {
    return join(this.#directory, `${name}.${extension}`);
  }
}

function rowOf({ name, command }: Step, result: Result | null): string {
  const cells = result === null ? ['not run', '', '', '', ''] : cellsOf(result);
  return tableRow([name, `\`${command}\``, ...cells]);
}

/** The columns `result`, `counts`, `minutes`, `ended` and `Node` of a table. */
export function cellsOf({ failure, counts, minutes, endedAt, node }: Result): readonly string[] {
  const outcome = failure === null ? 'passed' : `**failed**: ${failure}`;
  return [outcome, counts, minutes.toFixed(1), endedAt.slice(0, 16), node];
}

/** One row of a table in Markdown. */
export function tableRow(cells: readonly string[]): string {
  return `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
}

/** Runs a command in a process group of its own. @returns why it has failed, or null */
async function execute(command: string, log: string, options: StepOptions): Promise<string | null> {
  const output = fs.openSync(log, 'w');
  // `make` and the runners inherit this pipe, so `close` waits until they have cleaned up.
  const stdio = ['ignore', output, output, 'pipe'] as const;
  const child = spawn('sh', ['-c', command], {
    env: options.env,
    detached: true,
    stdio: [...stdio],
  });
  fs.closeSync(output);
  const signalAll = (name: NodeJS.Signals): void => {
    try {
      process.kill(-(child.pid as number), name);
    } catch {
      // All have ended.
    }
  };
  let killing: NodeJS.Timeout | null = null;
  const stop = (): void => {
    signalAll('SIGTERM');
    killing ??= setTimeout(() => {
      signalAll('SIGKILL');
      child.stdio[3]?.destroy();
    }, stopMillisMax);
  };
  const limit = setTimeout(stop, options.limitMillis);
  options.signal.addEventListener('abort', stop);
  const [code, signal] = await once(child, 'close');
  options.signal.removeEventListener('abort', stop);
  clearTimeout(limit);
  // What a step has left running must not disturb the next one.
  signalAll('SIGKILL');
  if (killing === null) return code === 0 ? null : `it ended with ${signal ?? `code ${code}`}`;
  clearTimeout(killing);
  return 'it has reached its time limit';
}
