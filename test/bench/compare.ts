/**
 * `make bench-compare`: the same loads on Quorate, etcd and ZooKeeper, in turn, on this machine.
 * What is not installed is named and left out. Exit code 0 when everything was measured, whatever
 * the figures; 1 when a part of it failed.
 *
 * Settings, from the environment: ONLY=goals,idle,… (compare-points.ts; by default the parts with
 * goals); SYSTEMS=quorate,etcd,… (load-client.ts); ROUNDS (3), SECONDS of each load (2), KILLS of
 * each system (21); REPORT=FILE for the tables, JSON=FILE for every figure of every round.
 */

import { writeFileSync } from 'node:fs';
import { play, type Scene } from '../demo/scene.js';
import { goalTable } from './compare-goals.js';
import { planOf, readRoundOptions } from './compare-plan.js';
import { costTable, factTable, loadTable, sizeTable } from './compare-report.js';
import { CompareRounds } from './compare-rounds.js';
import { chosenOf, everyContender, installedOf, introduce } from './contenders.js';
import { Settings } from './settings.js';

const settings = new Settings(process.env);
const options = readRoundOptions(settings);
const chosen = chosenOf(everyContender, settings);
settings.endIfFaulty('bench-compare');
const contenders = installedOf(chosen);
const plan = planOf(options, contenders);
await play(plan.seconds * 3000 + 120_000, compare);

async function compare(scene: Scene): Promise<void> {
  const { reporter } = scene;
  reporter.title('Quorate beside its peers: one machine, the same loads, in turn');
  const about = introduce(chosen, reporter);
  const minutes = (plan.seconds / 60).toFixed(1);
  reporter.say(`planned: ${minutes} minutes, with ${plan.loads} loads of ${options.seconds} s`);
  const rounds = new CompareRounds(scene, options);
  for (let round = 0; round < options.rounds; round++) {
    reporter.step(`Round ${round + 1} of ${options.rounds}`);
    await rounds.round(contenders, round);
  }
  const { rows, facts, failures } = rounds;
  const tables = [
    ...(rows.length > 0 ? [loadTable(rows, contenders), costTable(rows, contenders)] : []),
    ...(options.parts.includes('sizes') ? [sizeTable(rows, contenders)] : []),
    factTable(facts, contenders),
    goalTable(rows, facts),
  ];
  const { rounds: count, seconds } = options;
  const method = `${count} rounds, ${seconds} s for each load; 256-byte values where not said`;
  const report = [about.join('\n'), method, ...tables, ...failures].join('\n\n');
  reporter.show(`\n${report}`);
  const [reportFile, figuresFile] = [settings.text('REPORT'), settings.text('JSON')];
  if (reportFile !== '') writeFileSync(reportFile, `${report}\n`);
  const figures = { about, options, rows, facts, failures };
  if (figuresFile !== '') writeFileSync(figuresFile, `${JSON.stringify(figures, null, 2)}\n`);
  if (failures.length > 0) throw new Error(`${failures.length} parts could not be measured`);
}
