/**
 * Measures the clusters of the comparison. A system has the machine to itself: its cluster is
 * started, loaded and ended before that of the next one begins. A failure ends the work with that
 * cluster, and with no other.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import type { Scene } from '../demo/scene.ts';
import { Network, whyNoLab } from '../lab/network.ts';
import type { Host } from '../support/process/servers.ts';
import { type MeasurementId, measurements } from './compare-measurements.ts';
import type { Trial } from './compare-plan.ts';
import { everyContender } from './contenders.ts';
import type { System } from './load-client.ts';
import { LoadedCluster } from './loaded-cluster.ts';
import type { Contender } from './peers/cluster.ts';
import type { Figures } from './points.ts';

const distantProgram = fileURLToPath(new URL('./compare-distant.ts', import.meta.url));

/** What one round has found with one system. */
export interface Result {
  readonly id: MeasurementId;
  readonly system: System;
  readonly round: number;
  readonly figures: Figures;
}

/** A trial as plain data, for the rounds that one cluster serves. */
export interface Order extends Omit<Trial, 'stage'> {
  readonly rounds: readonly number[];
  readonly seconds: number;
  /** @default the servers run on loopback */
  readonly hosts?: readonly Host[];
}

/** What became of an order. */
export interface Outcome {
  readonly results: readonly Result[];
  /** Why results are missing, one line; null: none is. */
  readonly failure: string | null;
}

/** Measures on a new cluster, in this process. */
export async function measureHere(scene: Scene, order: Order): Promise<Outcome> {
  const { system, ids, rounds, seconds, hosts } = order;
  const { stage } = measurements[ids[0] as MeasurementId];
  const contender = everyContender.find((one) => one.system === system) as Contender;
  const results: Result[] = [];
  const work = async (loaded: LoadedCluster): Promise<void> => {
    await stage.prepare?.(loaded);
    for (const round of rounds) {
      for (const id of ids) {
        const figures = await measurements[id].take(loaded, seconds);
        results.push({ id, system, round, figures });
        const words = Object.entries(figures).map(([name, one]) => `${name} ${one.toFixed(1)}`);
        loaded.say(`${measurements[id].name}: ${words.slice(0, 4).join(', ')}`);
      }
    }
  };
  const failure = await LoadedCluster.run(scene, [contender, stage.servers, hosts], work);
  return { results, failure };
}

/** The same with three servers in network namespaces. The clients are in a fourth, which is at no
 * distance from any server. */
export async function measureApart(
  scene: Scene,
  order: Order,
  roundTripMillis: number,
): Promise<Outcome> {
  const obstacle = await whyNoLab();
  if (obstacle !== null) return { results: [], failure: `no distant servers: ${obstacle}` };
  const [servers, clients] = [[1, 2, 3], 4];
  const network = await Network.make(clients);
  scene.atEnd(() => network.remove());
  try {
    const all = [...servers, clients];
    await network.delay(
      all.map((host) => [host]),
      all.map((from) => all.map((to) => ([from, to].includes(clients) ? 0 : roundTripMillis))),
    );
    const hosts = servers.map((at) => ({
      ip: network.address(at),
      words: network.command(at, []),
    }));
    const [file, ...words] = network.command(clients, [
      process.execPath,
      distantProgram,
      JSON.stringify({ ...order, hosts }),
    ]);
    const child = spawn(file as string, words, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
    let outcome: Outcome = { results: [], failure: `${order.system}: no result from a distance` };
    child.on('message', (sent: Outcome) => {
      outcome = sent;
    });
    await once(child, 'close');
    return outcome;
  } finally {
    await network.remove();
  }
}
