/**
 * The command that repeats a run exactly: with the same time, servers and kinds of faults, and with
 * the mutant, if one was active.
 */

import type { FaultClass } from './swarm.ts';

/** Options shared by the runs of a batch. */
export interface BatchOptions {
  readonly seconds: number;
  readonly servers: number | null;
  readonly without: readonly FaultClass[];
}

/** One run of a batch. */
export interface SeedRun extends BatchOptions {
  readonly seed: number;
}

/** The command that repeats a run. @param mutant see test/mutants/register.ts; undefined: none. */
export function replayCommand(
  { seed, seconds, servers, without }: SeedRun,
  mutant: string | undefined = process.env['MUTANT'],
): string {
  const words: [string, string | number][] = [
    ['seed', seed],
    ['count', 1],
    ['seconds', seconds],
  ];
  if (servers !== null) words.push(['servers', servers]);
  if (without.length > 0) words.push(['without', without.join(',')]);
  if (!mutant) {
    const settings = words.map(([name, value]) => `${name.toUpperCase()}=${value}`);
    return ['make sim', ...settings].join(' ');
  }
  const preloads = '--import ./test/mutants/register.ts';
  const flags = words.map(([name, value]) => `--${name} ${value}`);
  return [`MUTANT=${mutant} node ${preloads} test/sim/run.ts`, ...flags].join(' ');
}
