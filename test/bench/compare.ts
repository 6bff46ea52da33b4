/**
 * `make bench-compare`: the same loads on Quorate, etcd and ZooKeeper, in turn, on this machine.
 * What is not installed is named and left out. Exit code 0 when everything was measured, whatever
 * the figures; 1 when a part of it failed.
 *
 * Settings, from the environment: ONLY=range,idle,… (compare-rows.ts); SYSTEMS=quorate,etcd,…
 * (load-client.ts); ROUNDS (3), SECONDS of each load (2); REPORT=FILE for the tables, CHART=FILE
 * for their chart as SVG, JSON=FILE for every figure of every round; BASELINE=DIRECTORY, a built
 * checkout of another commit, which then takes its turns too.
 */

import { writeFileSync } from 'node:fs';
import { play, type Scene } from '../demo/scene.ts';
import {
  comparisonsOf,
  readRoundOptions,
  type Trial,
  trialsOf,
  withBaseline,
} from './compare-plan.ts';
import { chartOf, comparisonTable, costTable } from './compare-report.ts';
import { measureApart, measureHere, type Result } from './compare-rounds.ts';
import { chosenOf, everyContender, installedOf, inTurn, introduce } from './contenders.ts';
import { baselineBuild } from './quorate-client.ts';
import { Settings } from './settings.ts';

const settings = new Settings(process.env);
const options = readRoundOptions(settings);
const chosen = chosenOf(everyContender, settings);
settings.endIfFaulty('bench-compare');
const contenders = installedOf(chosen);
const ofRows = comparisonsOf(options);
const comparisons = baselineBuild === null ? ofRows : withBaseline(ofRows);

/** A round of all rows takes a quarter of an hour. */
await play(options.rounds * (3600 + 200 * options.seconds) * 1000, compare);

async function compare(scene: Scene): Promise<void> {
  const { reporter } = scene;
  reporter.title('Quorate beside its peers: one machine, the same loads, in turn');
  const about = introduce(chosen, reporter);
  const { results, failures } = await measure(scene);
  const method = `${options.rounds} rounds, ${options.seconds} s for each load`;
  const reportOf = (rows: typeof comparisons): string => {
    const tables = [comparisonTable(rows, results), costTable(results, contenders)];
    return [about.join('\n'), method, ...tables, ...failures].join('\n\n');
  };
  reporter.show(`\n${reportOf(comparisons)}`);
  const files = {
    REPORT: () => reportOf(ofRows.map(({ goal: _goal, ...row }) => row)),
    JSON: () => JSON.stringify({ about, options, results, failures }, null, 2),
    CHART: () => chartOf(comparisons, results),
  };
  for (const [setting, text] of Object.entries(files)) {
    if (settings.text(setting) !== '') writeFileSync(settings.text(setting), `${text()}\n`);
  }
  if (failures.length > 0) throw new Error(`${failures.length} parts could not be measured`);
}

async function measure(scene: Scene) {
  const [results, failures] = [[] as Result[], [] as string[]];
  const all = Array.from({ length: options.rounds }, (_, round) => round);
  for (const round of all) {
    const systems = inTurn(contenders, round).map(({ system }) => system);
    const trials = trialsOf(comparisons, systems).filter(({ stage }) => !(stage.isSlow && round));
    const groups = [
      ...Map.groupBy(trials, (one) => (one.stage.isShared ? one.stage : one)).values(),
    ];
    for (const [at, group] of groups.entries()) {
      scene.reporter.step(
        `Round ${round + 1} of ${all.length}, part ${at + 1} of ${groups.length}`,
      );
      const { stage } = group[0] as Trial;
      const order = {
        trials: group.map(({ system, ids }) => ({ system, ids })),
        rounds: stage.isSlow ? all : [round],
        seconds: options.seconds,
      };
      const { roundTripMillis: millis } = stage;
      const outcome = await (millis
        ? measureApart(scene, order, millis)
        : measureHere(scene, order));
      results.push(...outcome.results);
      failures.push(...outcome.failures);
    }
  }
  return { results, failures };
}
