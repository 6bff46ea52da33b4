/**
 * `make bench-store`: the goals for the state on disk. Each benchmark runs alone within an hour,
 * and deletes its data. Exit code 0 when everything was measured, whatever the figures; else 1.
 *
 * Settings, from the environment:
 * ONLY=size,join,memory,restart,puts,deletion,disk,kubernetes,replace; PERCENT of the real sizes
 * and times (100); SYSTEMS=quorate,etcd; ROUNDS (3) of the benchmarks that compare; BASELINE, as in
 * compare.ts.
 */

import { statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { table } from '../../src/service/cli/text/table.ts';
import { play, type Scene } from '../demo/scene.ts';
import { chosenOf, installedOf, inTurn, introduce } from './contenders.ts';
import type { Contender } from './peers/cluster.ts';
import { etcd } from './peers/etcd-cluster.ts';
import { medianOf } from './points.ts';
import { baselineBuild } from './quorate-client.ts';
import { baseline, quorate } from './quorate-cluster.ts';
import { Settings } from './settings.ts';
import { compared } from './store-compared.ts';
import { kubernetes } from './store-kubernetes.ts';
import { large } from './store-large.ts';
import type { Benchmark, Figure } from './store-load.ts';
import { replace } from './store-replace.ts';

const benchmarks: Readonly<Record<string, Benchmark>> = {
  ...large,
  ...compared,
  kubernetes,
  replace,
};

const settings = new Settings(process.env);
const names = settings.some('ONLY', Object.keys(benchmarks));
const scale = settings.number('PERCENT', 100) / 100;
const rounds = settings.whole('ROUNDS', 3);
const chosen = chosenOf([quorate, etcd, ...(baselineBuild === null ? [] : [baseline])], settings);
settings.endIfFaulty('bench-store');

await play(names.length * 3_600_000, async (scene) => {
  scene.reporter.title(`The state on disk, at ${scale * 100} % of the real sizes`);
  introduce(chosen, scene.reporter);
  for (const name of names) await run(scene, benchmarks[name] as Benchmark);
});

async function run(scene: Scene, benchmark: Benchmark): Promise<void> {
  scene.reporter.step(benchmark.title);
  checkSpace(benchmark.diskBytes * scale);
  const contenders =
    benchmark.work === null
      ? [quorate]
      : installedOf(chosen).filter(({ takes }) => takes(benchmark.work ?? 'put'));
  const found = new Map<Contender, (readonly Figure[])[]>(contenders.map((one) => [one, []]));
  for (let round = 0; round < (benchmark.work === null ? 1 : rounds); round++) {
    for (const contender of inTurn(contenders, round)) {
      const figures = await benchmark.measure({ scene, contender, scale });
      const shown = figures.map(({ value, unit }) => `${format(value)} ${unit}`);
      scene.reporter.say(`${contender.name}: ${shown.join(', ')}`);
      found.get(contender)?.push(figures);
    }
  }
  const head = ['median (range)', ...contenders.map(({ name }) => name), 'goal'];
  scene.reporter.show(`\n${await table(head, rowsOf(found))}`);
}

/** @throws Error if the disk lacks the space. Every cluster needs some for its empty logs. */
function checkSpace(dataBytes: number): void {
  const { bavail, bsize } = statfsSync(tmpdir());
  const [free, needed] = [(bavail * bsize) / 1e9, Math.ceil(dataBytes / 1e9) + 2];
  if (free >= needed) return;
  const todo = 'set TMPDIR to a larger disk, or lower PERCENT';
  throw new Error(`this needs ${needed} GB in ${tmpdir()}, which has ${free.toFixed(0)}: ${todo}`);
}

function rowsOf(found: ReadonlyMap<Contender, readonly (readonly Figure[])[]>): string[][] {
  const valuesOf = (contender: Contender, at: number): number[] =>
    (found.get(contender) ?? []).map((figures) => figures[at]?.value ?? Number.NaN);
  const [[first = []] = []] = found.values();
  return first.map(({ what, unit, most, timesEtcdMax }, at) => {
    const cells = [...found.keys()].map((contender) => {
      const values = valuesOf(contender, at);
      const range = ` (${format(Math.min(...values))} to ${format(Math.max(...values))})`;
      return `${format(medianOf(values))} ${unit}${values.length > 1 ? range : ''}`;
    });
    const own = medianOf(valuesOf(quorate, at));
    const goal = most === undefined ? '' : `at most ${most}: ${verdict(own <= most)}`;
    if (timesEtcdMax === undefined || !found.has(etcd)) return [what, ...cells, goal];
    const isReached = own <= timesEtcdMax * medianOf(valuesOf(etcd, at));
    return [what, ...cells, `at most ${timesEtcdMax} times etcd's: ${verdict(isReached)}`];
  });
}

function verdict(isReached: boolean): string {
  return isReached ? 'reached' : 'MISSED';
}

function format(value: number): string {
  return value.toLocaleString('en-US', { maximumFractionDigits: value < 10 ? 2 : 0 });
}
