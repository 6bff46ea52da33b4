/**
 * `make bench-compare`: the same loads on Quorate, etcd, ZooKeeper and NATS, in turn, on this
 * machine. What is not installed is named and left out. Exit code 0 when everything was measured,
 * whatever the figures; 1 when a part of it failed.
 *
 * Settings, from the environment: ONLY=puts,killed,… (compare-rows.ts); SYSTEMS=quorate,etcd-npm,…
 * (load-client.ts); SECONDS of each load (2); LOSSES of the leader in each way (3); REPORT=FILE for
 * the tables, CHART=FILE for their chart as SVG, JSON=FILE for every figure; BASELINE=DIRECTORY, a
 * built checkout of another commit, which then takes its turns too. The files are rewritten after
 * each row.
 */

import { writeFileSync } from 'node:fs';
import { play, type Scene } from '../demo/scene.ts';
import { comparedContenders } from './compare-contenders.ts';
import { barsOf, type Result, tablesOf } from './compare-report.ts';
import { type RowId, rows } from './compare-rows.ts';
import { type Keep, measureApart, measureHere } from './compare-stages.ts';
import { chosenOf, installedOf, introduce } from './contenders.ts';
import { barChart } from './plots.ts';
import { Settings } from './settings.ts';

const settings = new Settings(process.env);
const chosenIds = settings.some('ONLY', Object.keys(rows) as RowId[]);
const effort = { seconds: settings.number('SECONDS', 2), losses: settings.whole('LOSSES', 3) };
const chosen = chosenOf(comparedContenders, settings);
settings.endIfFaulty('bench-compare');
const contenders = installedOf(chosen);

const results: Result[] = [];
const failures: string[] = [];

await play((3600 + 600 * effort.seconds + 200 * effort.losses) * 1000, compare);

async function compare(scene: Scene): Promise<void> {
  const { reporter } = scene;
  reporter.title('Quorate beside its peers: one machine, the same loads, in turn');
  const about = introduce(chosen, reporter, true);
  const keep: Keep = (outcome) => {
    results.push(...(outcome.results ?? []));
    if (outcome.failure !== undefined) failures.push(outcome.failure);
    writeFiles(about);
  };
  const systems = contenders.map(({ system }) => system);
  for (const [stage, ids] of Map.groupBy(chosenIds, (id) => rows[id].stage)) {
    reporter.step(stage.title);
    const measure = stage.roundTripMillis === undefined ? measureHere : measureApart;
    await measure(scene, { ids, systems, effort }, keep);
  }
  reporter.show(`\n${reportOf(about)}`);
  if (failures.length > 0) throw new Error(`${failures.length} parts could not be measured`);
}

function reportOf(about: readonly string[]): string {
  const settingsUsed = `SECONDS=${effort.seconds} LOSSES=${effort.losses}`;
  return [
    '# The comparison with etcd, ZooKeeper and NATS',
    `\`make bench-compare ${settingsUsed}\` wrote this page. [The README](README.md) has the method.`,
    about.map((line) => `- ${line}`).join('\n'),
    ...tablesOf(results, contenders),
    ...(failures.length > 0 ? ['## Not measured', ...failures] : []),
  ].join('\n\n');
}

function writeFiles(about: readonly string[]): void {
  const bars = barsOf(results, contenders);
  const files = {
    JSON: () => JSON.stringify({ about, effort, results, failures }, null, 2),
    REPORT: () => reportOf(about),
    ...(bars.length > 0 && { CHART: () => barChart('Quorate is so many times as good', bars) }),
  };
  for (const [setting, text] of Object.entries(files)) {
    if (settings.text(setting) !== '') writeFileSync(settings.text(setting), `${text()}\n`);
  }
}
