/**
 * `make bench-profile`: where the CPU time of an operation goes. Three servers and one client run
 * under a profiler; the time of the measured seconds alone is summed by the part of the program
 * that used it, for the leader, the followers and the client.
 *
 * Settings, from the environment: OPERATION (append), OUTSTANDING (64), SECONDS (4), GROUP (records
 * that the client may put into one command), FUNCTIONS: how many of the dearest to list (0),
 * CLIENTS (1; more are spread over the servers), SYSTEM=quorate-etcd to use etcd's API, which
 * has no appends.
 */

import { mkdirSync, readdirSync } from 'node:fs';
import * as path from 'node:path';
import { play, type Scene } from '../demo/scene.ts';
import type { ServerProcess } from '../support/process/servers.ts';
import { markdown } from './compare-report.ts';
import { addProfile, type Spent } from './cpu-profile.ts';
import type { LoadOrder } from './load-messages.ts';
import { nowMicros } from './load-messages.ts';
import { LoadProcess } from './load-process.ts';
import { recordBytes } from './points.ts';
import { secret } from './quorate-client.ts';

const environment = process.env;
const operation = (environment['OPERATION'] || 'append') as LoadOrder['operation'];
const outstanding = Number(environment['OUTSTANDING'] || 64);
const clients = Number(environment['CLIENTS'] || 1);
const seconds = Number(environment['SECONDS'] || 4);
const functions = Number(environment['FUNCTIONS'] || 0);
const group = environment['GROUP'] ? Number(environment['GROUP']) : null;
const warmMillis = 4000;
const profiler = new URL('./profiled.mjs', import.meta.url).href;

await play(120_000 + seconds * 2000, profile);

async function profile(scene: Scene): Promise<void> {
  const servers = scene.servers(['--stabilisation', '300'], secret);
  const directoryOf = (name: string): string => path.join(servers.directory, 'profiles', name);
  const optionsOf = (name: string): Readonly<Record<string, string>> => {
    mkdirSync(directoryOf(name), { recursive: true });
    const directory = { PROFILE_FOLDER: directoryOf(name), QUORATE_MODULES: '1' };
    return { NODE_OPTIONS: `--import ${profiler}`, ...directory };
  };
  for (const name of ['server1', 'server2', 'server3']) {
    await servers.add(name, { environment: optionsOf(name) });
  }
  await servers.untilVoters(3);
  const leader = await servers.leader();
  const load = new LoadProcess(optionsOf('client'));
  const moments: number[] = [];
  const order: LoadOrder = {
    type: 'load',
    goesOn: false,
    system: (environment['SYSTEM'] || 'quorate') as LoadOrder['system'],
    targets: servers.running.map(({ address }) => address),
    operation,
    clients,
    isSpread: clients > 1,
    outstanding,
    batchRecords: 64,
    recordBytes,
    groupRecordsMax: group,
    warmMillis,
    measuredMillis: seconds * 1000,
  };
  const result = await load.measure(order, () => moments.push(nowMicros()));
  // A profile is written by a process that ends by itself.
  await load.finish();
  await Promise.all(servers.all.map((server: ServerProcess) => server.stop()));
  const followers = servers.all.filter((server) => server !== leader).map(({ name }) => name);
  const sides = [[leader.name], followers, ['client']].map((names) => {
    const spent: Spent = { parts: new Map(), functions: new Map() };
    for (const name of names) {
      for (const file of readdirSync(directoryOf(name))) {
        addProfile(spent, path.join(directoryOf(name), file), moments[0] ?? 0, moments[1] ?? 0);
      }
    }
    return spent;
  });
  const rate = Math.round(result.operations / result.seconds);
  scene.reporter.show(`${operation}, ${outstanding} outstanding: ${rate}/s under the profiler\n`);
  scene.reporter.show(partsTable(sides, result.operations));
  const names = ['leader', 'followers', 'client'];
  sides.forEach((side, at) => {
    if (functions > 0) scene.reporter.show(`\n${names[at]}\n${dearest(side, result.operations)}`);
  });
}

function partsTable(sides: readonly Spent[], operations: number): string {
  const isWork = (part: string): boolean => part !== 'idle';
  const parts = [...new Set(sides.flatMap((side) => [...side.parts.keys()]))].filter(isWork);
  const sum = (part: string): number =>
    sides.reduce((all, side) => all + (side.parts.get(part) ?? 0), 0);
  const cells = (of: (side: Spent) => number): string[] =>
    sides.map((side) => (of(side) / operations).toFixed(2));
  const whole = parts.reduce((micros, part) => micros + sum(part), 0);
  const share = (part: string): string => `${((sum(part) / whole) * 100).toFixed(1)} %`;
  const lines = parts
    .sort((one, other) => sum(other) - sum(one))
    .map((part) => [part, share(part), ...cells(({ parts: spent }) => spent.get(part) ?? 0)]);
  const all = cells(({ parts: spent }) =>
    [...spent].reduce((total, [part, micros]) => total + (isWork(part) ? micros : 0), 0),
  );
  const head = ['µs of an operation', 'share', 'leader', 'both followers', 'client'];
  return markdown(head, [...lines, ['all', '100 %', ...all]]);
}

function dearest(side: Spent, operations: number): string {
  return [...side.functions]
    .sort(([, one], [, other]) => other - one)
    .slice(0, functions)
    .map(([name, micros]) => `${(micros / operations).toFixed(2).padStart(7)}  ${name}`)
    .join('\n');
}
