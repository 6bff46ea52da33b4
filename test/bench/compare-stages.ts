/**
 * Starts the clusters of a stage, and measures its rows. Only one cluster has load at a time. If a
 * measurement fails, only its own figure is missing.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import type { Scene } from '../demo/scene.ts';
import { Network, whyNoLab } from '../lab/network.ts';
import type { Host } from '../support/process/servers.ts';
import { comparedContenders } from './compare-contenders.ts';
import { type Result, shown } from './compare-report.ts';
import { isIn, type RowId, rows } from './compare-rows.ts';
import type { Effort } from './compare-works.ts';
import { inTurn } from './contenders.ts';
import type { System } from './load-client.ts';
import { LoadedCluster, startServing } from './loaded-cluster.ts';
import type { Contender } from './peers/cluster.ts';

const distantProgram = fileURLToPath(new URL('./compare-distant.ts', import.meta.url));

/** Rows of one stage, as plain data. */
export interface Order {
  readonly ids: readonly RowId[];
  /** Those that are chosen and installed. */
  readonly systems: readonly System[];
  readonly effort: Effort;
  /** @default the servers run on loopback */
  readonly hosts?: readonly Host[];
}

/** What has become of a part of an order. */
export interface Outcome {
  readonly results?: readonly Result[];
  /** Why results are missing, in one line. */
  readonly failure?: string;
}

/** Takes each outcome as soon as it is known. */
export type Keep = (outcome: Outcome) => void;

/** Measures on new clusters, in this process. */
export async function measureHere(scene: Scene, order: Order, keep: Keep): Promise<void> {
  const { ids, systems, effort, hosts } = order;
  const { stage } = rows[ids[0] as RowId];
  await using stack = new AsyncDisposableStack();
  scene.atEnd(() => stack.disposeAsync());
  const attempt = <T>(loaded: LoadedCluster, what: string, work: Promise<T>): Promise<T | null> =>
    work.catch((error: Error) => {
      if (scene.isEnding) throw error;
      const failure = `${loaded.contender.name}, ${what}: ${error.message}`;
      scene.reporter.fail(failure, '');
      keep({ failure });
      loaded.endLoad();
      return null;
    });

  const wanted = comparedContenders.filter(
    ({ system }) => systems.includes(system) && ids.some((id) => isIn(rows[id], system)),
  );
  const all: LoadedCluster[] = [];
  for (const [make, contenders] of Map.groupBy(wanted, ({ cluster }) => cluster)) {
    const cluster = stack.adopt(await make(3, { hosts, hasTls: true }), (one) => one.stop());
    const clients = contenders.map((contender) => new LoadedCluster(contender, cluster));
    for (const loaded of clients) stack.defer(() => loaded.endLoad());
    const started = startServing(contenders[0] as Contender, cluster);
    const outcome = await attempt(clients[0] as LoadedCluster, 'the start', started);
    if (outcome !== null) all.push(...clients);
  }
  await Promise.all(all.map((one) => attempt(one, 'the warm-up', stage.prepare(one, effort))));

  for (const [at, id] of ids.entries()) {
    const row = rows[id];
    const take = async (loaded: LoadedCluster): Promise<Result[]> => {
      const { system, name } = loaded.contender;
      const finding = await attempt(loaded, row.name, row.take(loaded, effort));
      if (finding === null) return [];
      scene.reporter.say(`${row.name}: ${shown(finding.figure)} with ${name}`);
      return [{ id, system, ...finding }];
    };
    const taking = all.filter(({ contender }) => isIn(row, contender.system));
    keep({ results: (await Promise.all(inTurn(taking, at).map(take))).flat() });
  }
}

/** The same with three servers in network namespaces. The clients are in a fourth, which is at no
 * distance from any server. */
export async function measureApart(scene: Scene, order: Order, keep: Keep): Promise<void> {
  const { roundTripMillis = 0 } = rows[order.ids[0] as RowId].stage;
  const obstacle = await whyNoLab();
  if (obstacle !== null) return keep({ failure: `no distant servers: ${obstacle}` });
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
    child.on('message', keep);
    const [code] = await once(child, 'close');
    if (code !== 0) keep({ failure: `the process for distant servers has ended with ${code}` });
  } finally {
    await network.remove();
  }
}
