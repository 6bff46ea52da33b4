/**
 * The systems that are compared, and what each comparison says first.
 */

import type { Reporter } from '../demo/teller.ts';
import { describeMachine, machineLines } from './machine.ts';
import type { Contender } from './peers/cluster.ts';
import { etcd } from './peers/etcd-cluster.ts';
import { zookeeper } from './peers/zookeeper-cluster.ts';
import { baselineBuild } from './quorate-client.ts';
import { baseline, quorate, quorateAs } from './quorate-cluster.ts';
import type { Settings } from './settings.ts';

/** Quorate, its two peers, Quorate with their clients, and the baseline if there is one. */
export const everyContender: readonly Contender[] = [
  quorate,
  etcd,
  zookeeper,
  quorateAs(etcd),
  quorateAs(zookeeper),
  ...(baselineBuild === null
    ? []
    : [baseline, quorateAs(etcd, baseline), quorateAs(zookeeper, baseline)]),
];

/** Those that the setting SYSTEMS names; all if it is not given. */
export function chosenOf(all: readonly Contender[], settings: Settings): readonly Contender[] {
  const names = settings.some(
    'SYSTEMS',
    all.map(({ system }) => system),
  );
  return all.filter(({ system }) => names.includes(system));
}

/** Those that are installed here. */
export function installedOf(chosen: readonly Contender[]): readonly Contender[] {
  return chosen.filter(({ about }) => about() !== null);
}

/** Describes the machine and the systems. @returns these lines @throws Error if none is
 * installed */
export function introduce(chosen: readonly Contender[], reporter: Reporter): readonly string[] {
  const lines = machineLines(describeMachine()).concat(
    chosen.map(({ name, about }) => {
      return about() ?? `${name} is not installed here: left out (bin/install-tools.sh bench)`;
    }),
  );
  for (const line of lines) reporter.say(line);
  if (installedOf(chosen).length === 0) throw new Error('nothing to measure');
  return lines;
}

/** The order of a round: each round begins with another system. */
export function inTurn(contenders: readonly Contender[], round: number): readonly Contender[] {
  return contenders.map((_, n) => contenders[(n + round) % contenders.length] as Contender);
}
