/**
 * `make bench-features`: the time of each feature that users call, small and large, beside the peer
 * that can do the same. In each round, each system gets new clusters of three, and all take turns.
 * Plain writes, reads, ranges and watchers are in compare.ts. Exit code 1: something has failed.
 *
 * Settings, from the environment: ONLY=import,zk-multi,… (a wrong name lists them all);
 * SYSTEMS=quorate,etcd,zookeeper,baseline; ROUNDS (1); REPORT=FILE for the table;
 * BASELINE=DIRECTORY, a built checkout of another commit, which then takes its turns too.
 */

import { writeFileSync } from 'node:fs';
import { play, type Scene } from '../demo/scene.ts';
import { markdown, shown } from './compare-report.ts';
import { chosenOf, everyContender, installedOf, inTurn, introduce } from './contenders.ts';
import { commandFeatures } from './features/command-features.ts';
import { etcdFeatures } from './features/etcd-features.ts';
import { fleetFeatures } from './features/fleet-features.ts';
import { type Feature, Site, type Timing } from './features/site.ts';
import { zookeeperFeatures } from './features/zookeeper-features.ts';
import type { System } from './load-client.ts';
import type { Contender } from './peers/cluster.ts';
import { medianOf } from './points.ts';
import { baselineBuild, ownBuild } from './quorate-client.ts';
import { Settings } from './settings.ts';
import { turns } from './turns.ts';

const all = [...etcdFeatures, ...zookeeperFeatures, ...fleetFeatures, ...commandFeatures];
const settings = new Settings(process.env);
const ids = settings.some(
  'ONLY',
  all.map(({ id }) => id),
);
const features = all.filter(({ id }) => ids.includes(id));
const rounds = settings.whole('ROUNDS', 1);
const chosen = chosenOf(everyContender, settings);
settings.endIfFaulty('bench-features');

/** The milliseconds of each round, by system and feature. NaN: it has failed. */
const results = new Map<string, number[]>();
const failures: string[] = [];

await play(rounds * 1_800_000, async (scene) => {
  scene.reporter.title('The features of Quorate beside its peers: one machine, in turn');
  const about = introduce(chosen, scene.reporter);
  for (let round = 0; round < rounds; round++) {
    scene.reporter.step(`Round ${round + 1} of ${rounds}`);
    // The large data gets clusters of its own: with streams or znodes, `etcdctl` gets no backup.
    for (const some of Map.groupBy(features, ({ name }) => name.startsWith('100 MB')).values()) {
      const isNeeded = ({ system }: Contender) => some.some((one) => timingOf(one, system));
      await measure(scene, inTurn(installedOf(chosen), round).filter(isNeeded), some);
    }
  }
  const method = `Rounds: ${rounds}. Three servers. With a ratio above 1, Quorate is slower.`;
  const report = [about.join('\n'), method, table(), ...failures].join('\n\n');
  scene.reporter.show(`\n${report}`);
  if (settings.text('REPORT') !== '') writeFileSync(settings.text('REPORT'), `${report}\n`);
  if (failures.length > 0) throw new Error(`${failures.length} features could not be measured`);
});

function timingOf(feature: Feature, system: System): Timing | undefined {
  return system === 'etcd' || system === 'zookeeper' ? feature[system] : feature.own;
}

function timesOf({ id }: Feature, system: System): readonly number[] {
  return results.get(`${system} ${id}`) ?? [];
}

async function measure(scene: Scene, contenders: readonly Contender[], some: readonly Feature[]) {
  await using stack = new AsyncDisposableStack();
  scene.atEnd(() => stack.disposeAsync());
  const sites = new Map<Contender, Site>();
  for (const contender of contenders) {
    const cluster = stack.adopt(await contender.cluster(3), (one) => one.stop());
    await cluster.start();
    await cluster.level();
    const build = contender.system === 'baseline' ? (baselineBuild as string) : ownBuild;
    const site = new Site((await cluster.leader()).address, build);
    sites.set(
      contender,
      stack.adopt(site, (one) => one.close()),
    );
  }
  for (const feature of some) {
    const time = async ([{ system, name }, site]: [Contender, Site]): Promise<void> => {
      const timing = timingOf(feature, system);
      if (timing === undefined) return;
      const millis = await turns
        .run(() => site.once(timing))
        .catch((error: Error) => {
          failures.push(`${name}, ${feature.id}: ${error.message}`);
          return Number.NaN;
        });
      results.set(`${system} ${feature.id}`, [...timesOf(feature, system), millis]);
      scene.reporter.say(`${feature.id}, ${name}: ${shown(millis)} ms`);
    };
    await Promise.all(sites.entries().map(time));
  }
}

/** A ratio is formed within each round, so that both of its times come from the same minutes. */
function table(): string {
  const lines = features.map((feature) => {
    const own = timesOf(feature, 'quorate');
    const beside = (system: System): readonly string[] => {
      const theirs = timesOf(feature, system);
      if (theirs.length === 0) return ['', ''];
      const ratios = theirs.map((millis, round) => (own[round] ?? Number.NaN) / millis);
      const range = ` (${shown(Math.min(...ratios))} to ${shown(Math.max(...ratios))})`;
      return [shown(medianOf(theirs)), shown(medianOf(ratios)) + (rounds > 1 ? range : '')];
    };
    const peer = beside(feature.zookeeper ? 'zookeeper' : 'etcd');
    return [feature.id, feature.name, shown(medianOf(own)), ...peer, ...beside('baseline')];
  });
  const head = ['ONLY', 'feature', 'Quorate, ms', 'peer, ms', 'ratio', 'baseline, ms', 'ratio'];
  const cut = (cells: readonly string[]) => cells.slice(0, baselineBuild === null ? -2 : undefined);
  return markdown(cut(head), lines.map(cut));
}
