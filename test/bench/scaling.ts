/**
 * `make bench-scaling`: how Quorate, etcd and ZooKeeper scale, one variable at a time. It draws a
 * plot for each, and prints its figures. The other variables stay at three servers, one client for
 * each server, 256 outstanding writes, 1,000 keys and values of 256 bytes.
 *
 * Settings, from the environment: ONLY=servers,clients,keys,values,time; SYSTEMS=quorate,etcd,…;
 * ROUNDS (3); SECONDS of each load (3); MINUTES of `time` (120); PLOTS, a directory (plots).
 */

import { spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { play, type Scene } from '../demo/scene.js';
import { counted } from '../demo/teller.js';
import { markdown } from './compare-report.js';
import { chosenOf, installedOf, inTurn, introduce, products } from './contenders.js';
import { LoadedCluster } from './loaded-cluster.js';
import type { Contender } from './peers/cluster.js';
import { etcd } from './peers/etcd-cluster.js';
import { type Axes, curveOf, plot, type Reading } from './plots.js';
import type { Point } from './points.js';
import { spread } from './points.js';
import { quorate, quorateAs } from './quorate-cluster.js';
import { Settings } from './settings.js';

/** One variable. `load` brings a cluster to one of its values, and says what to measure there. */
interface Variable {
  readonly label: string;
  readonly values: readonly number[];
  load(x: number, loaded: LoadedCluster, before: number): Promise<Point> | Point;
}

const settings = new Settings(process.env);
const names = settings.some('ONLY', ['servers', 'clients', 'keys', 'values', 'time'] as const);
const chosen = chosenOf(products, settings);
const [rounds, seconds] = [settings.whole('ROUNDS', 3), settings.number('SECONDS', 3)];
const minutes = settings.whole('MINUTES', 120);
const directory = settings.text('PLOTS') || 'plots';
if (spawnSync('gnuplot', ['--version']).error) {
  settings.reject("gnuplot is not installed: run 'bin/install-tools.sh bench'");
}
settings.endIfFaulty('bench-scaling');
const contenders = installedOf(chosen);

/** In `time`, all systems run at once. So each gets only this many writes a second. */
const pacedPerSecond = 500;
const pacedKeys = 100_000;

/** Three servers take no more clients of the library, so that plot also shows etcd's API. With
 * 10,000 clients, etcd itself answers "too many requests". */
const clientsMax: Partial<Record<Contender['system'], number>> = { quorate: 3000, etcd: 3000 };

const variables: Record<(typeof names)[number], Variable> = {
  servers: { label: 'servers', values: [3, 5, 7], load: () => spread('', 'put', 256) },
  clients: {
    label: 'clients with one write each',
    values: [10, 30, 100, 300, 1000, 3000, 10_000],
    load: (clients) => spread('', 'put', clients, { clients }),
  },
  keys: {
    label: 'keys',
    values: [1000, 10_000, 100_000, 1_000_000, 3_000_000],
    load: async (keys, loaded, before) => {
      await loaded.keys('fill', before, keys);
      return spread('', 'scatter', 256);
    },
  },
  values: {
    label: 'bytes of a value, 16 outstanding',
    values: [100, 1000, 10_000, 100_000, 1_000_000],
    load: (valueBytes) => spread('', 'put', 16, { valueBytes }),
  },
  time: {
    label: `minutes of ${pacedPerSecond} writes a second`,
    values: Array.from({ length: minutes }, (_, at) => at + 1),
    load: async (minute, loaded) => {
      if (minute === 1) await loaded.keys('fill', 0, pacedKeys);
      return spread('', 'scatter', 3, { beginsPerSecond: pacedPerSecond });
    },
  },
};

await play((120 * rounds + 2 * minutes) * 60_000, async (scene) => {
  const { reporter } = scene;
  reporter.title('How Quorate and its peers scale');
  introduce(chosen, reporter);
  mkdirSync(directory, { recursive: true });
  let failures = 0;
  for (const name of names) {
    reporter.step(name);
    const hasLibrary = contenders.includes(quorate);
    const own = name === 'clients' && hasLibrary ? [...contenders, quorateAs(etcd)] : contenders;
    const readings: Reading[] = [];
    const run = (contender: Contender) => measure(scene, name, contender, readings);
    const reasons = name === 'time' ? (await Promise.all(own.map(run))).flat() : [];
    for (let round = 0; round < rounds && name !== 'time'; round++) {
      for (const contender of inTurn(own, round)) reasons.push(...(await run(contender)));
    }
    failures += reasons.filter((reason) => reason !== null).length;
    const first = name === 'time' ? 'CPU of all servers, µs a write' : 'writes a second';
    const panels = [first, '99th percentile, ms', 'memory of a server, MiB'];
    const isLogarithmic = name !== 'time' && name !== 'servers';
    const axes = { x: variables[name].label, isLogarithmic, panels };
    const systems = own.map((contender) => contender.name);
    reporter.show(`\n${tableOf(axes, systems, readings)}\n`);
    writeFileSync(join(directory, `${name}.svg`), plot(axes, systems, readings));
  }
  if (failures > 0) throw new Error(`${failures} curves are not complete`);
});

/** Measures one system at all values of a variable. @returns for each cluster, why it failed */
async function measure(
  scene: Scene,
  name: keyof typeof variables,
  contender: Contender,
  readings: Reading[],
): Promise<(string | null)[]> {
  const { values, load } = variables[name];
  const clusters =
    name === 'servers' ? values.map((x) => [x, [x]] as const) : [[3, values] as const];
  const reasons: (string | null)[] = [];
  for (const [size, xs] of clusters) {
    const reason = await LoadedCluster.run(scene, [contender, size], async (loaded) => {
      await loaded.warmUp();
      for (const [at, x] of xs.entries()) {
        if (name === 'clients' && x > (clientsMax[contender.system] ?? x)) return;
        const point = await load(x, loaded, xs[at - 1] ?? 0);
        const sample = await loaded.measure(point, name === 'time' ? 60 : seconds, 1000);
        if (sample.operations === 0) throw new Error(`no answer at ${counted(x)}`);
        const first = name === 'time' ? (sample.serverMicros ?? 0) : sample.perSecond;
        const figures = [first, sample.p99 / 1000, loaded.memory];
        readings.push({ system: contender.name, x, figures });
        loaded.say(`${counted(x)}: ${figures.map(Math.round).join(', ')}`);
      }
    });
    reasons.push(reason);
  }
  return reasons;
}

/** The medians of a plot. */
function tableOf(axes: Axes, systems: readonly string[], readings: readonly Reading[]): string {
  const lines = [...new Set(readings.map(({ x }) => x))].map((x) => {
    const cells = systems.map((system) => {
      const medians = axes.panels.map((_, panel) => {
        const [, median] = curveOf(readings, system, panel).find(([at]) => at === x) ?? [];
        return median === undefined ? '–' : counted(Math.round(median));
      });
      return medians.join(' · ');
    });
    return [counted(x), ...cells];
  });
  return `${axes.panels.join(' · ')}\n\n${markdown([axes.x, ...systems], lines)}`;
}
