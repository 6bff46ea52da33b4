/**
 * `make bench-compare`: the same loads on Quorate, etcd and ZooKeeper, in turn, on this machine.
 * What is not installed is named and left out. Exit code 0 when everything was measured, whatever
 * the figures; 1 when a part of it failed.
 *
 * Settings, from the environment: ONLY=writes,reads,spread,memory,keys,sizes,joins,failover;
 * SYSTEMS=quorate,etcd,…; API=etcd or API=zookeeper to use Quorate through that API;
 * ROUNDS (3), SECONDS of each load (2), KILLS of each system (21); REPORT=FILE for the tables,
 * JSON=FILE for every figure of every round.
 */

import { writeFileSync } from 'node:fs';
import { play, type Scene } from '../demo/scene.js';
import { planOf, readRoundOptions } from './compare-plan.js';
import { costTable, factTable, loadTable, sizeTable } from './compare-report.js';
import { CompareRounds } from './compare-rounds.js';
import { describeMachine, machineLines } from './machine.js';
import type { Contender } from './peers/cluster.js';
import { etcd } from './peers/etcd-cluster.js';
import { zookeeper } from './peers/zookeeper-cluster.js';
import { quorate } from './quorate-cluster.js';
import { Settings } from './settings.js';
import { skeleton } from './skeleton/cluster.js';

const all: readonly Contender[] = [quorate, etcd, zookeeper, skeleton];

const settings = new Settings(process.env);
const options = readRoundOptions(settings);
const systems = settings.some(
  'SYSTEMS',
  all.map(({ system }) => system),
);
settings.endIfFaulty('bench-compare');
const chosen = all.filter(({ system }) => systems.includes(system));
const contenders = chosen.filter(({ about }) => about() !== null);
const plan = planOf(options, contenders);
await play(plan.seconds * 3000 + 120_000, compare);

async function compare(scene: Scene): Promise<void> {
  const { reporter } = scene;
  const machine = describeMachine();
  const about = [...machineLines(machine), ...contenders.map((one) => one.about() as string)];
  reporter.title('Quorate beside its peers: one machine, the same loads, in turn');
  for (const line of about) reporter.say(line);
  for (const { name } of chosen.filter((one) => !contenders.includes(one))) {
    reporter.say(`${name} is not installed here: left out ('make bench-deps' installs it)`);
  }
  if (contenders.length === 0) throw new Error('nothing to measure');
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
  ];
  const { rounds: count, seconds } = options;
  const method = `${count} rounds, ${seconds} s for each load; 256-byte values where not said`;
  const report = [about.join('\n'), method, ...tables, ...failures].join('\n\n');
  reporter.show(`\n${report}`);
  const [reportFile, figuresFile] = [settings.text('REPORT'), settings.text('JSON')];
  if (reportFile !== '') writeFileSync(reportFile, `${report}\n`);
  const figures = { machine, about, options, rows, facts, failures };
  if (figuresFile !== '') writeFileSync(figuresFile, `${JSON.stringify(figures, null, 2)}\n`);
  if (failures.length > 0) throw new Error(`${failures.length} parts could not be measured`);
}
