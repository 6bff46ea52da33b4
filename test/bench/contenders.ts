/**
 * The systems that are compared, and what each comparison says first.
 */

import type { Reporter } from '../demo/teller.ts';
import { describeMachine, machineLines } from './machine.ts';
import type { Contender } from './peers/cluster.ts';
import { etcd } from './peers/etcd-cluster.ts';
import { zookeeper } from './peers/zookeeper-cluster.ts';
import { baselineBuild } from './quorate-client.ts';
import { baseline, quorate } from './quorate-cluster.ts';
import type { Settings } from './settings.ts';

/** Quorate, the two peers whose clients it serves, and the baseline if there is one. */
export const everyContender: readonly Contender[] = [
  quorate,
  etcd,
  zookeeper,
  ...(baselineBuild === null ? [] : [baseline]),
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
export function introduce(
  chosen: readonly Contender[],
  reporter: Reporter,
  hasTls = false,
): readonly string[] {
  const lines = machineLines(describeMachine()).concat(
    chosen.map(({ name, about }) => {
      return about() ?? `${name} is not installed here: left out (bin/install-tools.sh bench)`;
    }),
    hasTls
      ? 'All connections are encrypted: by TLS, or among Quorate and its library by the secret'
      : 'No TLS: only Quorate encrypts, among its servers and to its library',
  );
  for (const line of lines) reporter.say(line);
  if (installedOf(chosen).length === 0) throw new Error('nothing to measure');
  return lines;
}

/** The order of a round: each round begins with another system. */
export function inTurn<T>(systems: readonly T[], round: number): readonly T[] {
  return systems.map((_, n) => systems[(n + round) % systems.length] as T);
}
