/**
 * How the comparison measures: a steady load, an idle cluster, and the loss of a leader.
 */

import { setTimeout } from 'node:timers/promises';
import { nowMicros } from './load-messages.ts';
import type { LoadedCluster } from './loaded-cluster.ts';
import { medianOf, type Point, recordBytes, type Sample } from './points.ts';
import { cpuSeconds, residentMiB } from './process-cost.ts';
import { turns } from './turns.ts';

/** How much is measured. */
export interface Effort {
  /** How long a load is measured. Warm-ups and idle times are multiples of it. */
  readonly seconds: number;
  /** How often a leader is lost in each way. */
  readonly losses: number;
}

/** What a row has found with one system. */
export interface Finding {
  readonly figure: number;
  /** The same figure for each slice, loss or server. */
  readonly parts: readonly number[];
  /** The latencies and costs of a steady load. */
  readonly sample?: Sample;
}

/** Measures one system. */
export type Take = (loaded: LoadedCluster, effort: Effort) => Promise<Finding>;

/** The turn of one system. The speed of a shared host changes within seconds. */
const sliceSeconds = 0.4;

/** A load runs for this share of its measured time before it is measured. */
const warmShare = 0.5;

/** The CPU time of idle servers is counted for so many times the seconds of a load. */
const idleTimes = 7.5;

/** The rate of a steady load. @param isSliced false: each system has one turn */
export function rateOf(point: Point, isSliced = true): Take {
  return async (loaded, { seconds }) => {
    const slices = isSliced ? Math.ceil(seconds / sliceSeconds) : 1;
    const warmMillis = 1000 * warmShare * seconds;
    const sample = await loaded.measure(point, { seconds, warmMillis, slices });
    // A system that has answered nothing is not beaten: its measurement has failed.
    if (sample.operations === 0) throw new Error(`no answer within ${seconds} s`);
    return { figure: sample.perSecond, parts: sample.sliceRates, sample };
  };
}

/** The median latency of a steady load, milliseconds. */
export function latencyOf(point: Point): Take {
  return async (loaded, effort) => {
    const { sample } = (await rateOf(point, false)(loaded, effort)) as Required<Finding>;
    return { figure: sample.p50 / 1000, parts: [], sample };
  };
}

/** The CPU time of a server without clients, per cent of a core. */
export const idleCpu: Take = async ({ pids }, { seconds }) => {
  const spent = (): number[] => pids.map((pid) => cpuSeconds([pid]) ?? Number.NaN);
  const before = spent();
  await setTimeout(1000 * idleTimes * seconds);
  const used = spent().map((after, at) => after - (before[at] as number));
  return meanOf(used.map((one) => (100 * one) / (idleTimes * seconds)));
};

/** The memory of a server, MiB. */
export const idleMemory: Take = async ({ pids }) => meanOf(residentMiB(pids) ?? []);

function meanOf(parts: readonly number[]): Finding {
  return { figure: parts.reduce((sum, one) => sum + one, 0) / parts.length, parts };
}

/** SIGSTOP silences a process and leaves its connections open, as a power failure does. */
type Loss = 'SIGKILL' | 'SIGTERM' | 'SIGSTOP';

/** The longest time without an answer to a put when the leader gets this signal, milliseconds. */
export function pauseAfter(signal: Loss): Take {
  return async (loaded, { losses }) => {
    const parts: number[] = [];
    while (parts.length < losses) parts.push(await turns.run(() => loseLeader(loaded, signal)));
    return { figure: medianOf(parts), parts };
  };
}

/** Ends the leader under a light load, waits for the next write, and starts the server again. */
async function loseLeader(loaded: LoadedCluster, signal: Loss): Promise<number> {
  const { contender, cluster, load } = loaded;
  const all = await loaded.targets();
  const leader = await cluster.leader();
  // A minimal client would never leave a silent server. So there, all clients stay at a follower.
  const isTied = signal === 'SIGSTOP';
  const place = { system: contender.system, targets: all.slice(isTied ? 1 : 0), ca: cluster.ca };
  const pace = { operation: 'put', everyMillis: 5, recordBytes, isTied } as const;
  await load.report({ type: 'pace', ...place, ...pace }, 'paced');
  // The loss is to meet every phase of the heartbeats.
  await setTimeout(300 + Math.random() * 1000);
  try {
    if (signal === 'SIGSTOP') process.kill(leader.pid, signal);
    else await leader.end(signal);
    await load.report({ type: 'killed', atMicros: nowMicros() }, 'resumed');
    return (await load.report({ type: 'stop' }, 'stopped')).gapMicros / 1000;
  } finally {
    if (signal === 'SIGSTOP') await leader.end('SIGKILL');
    await leader.start();
    await cluster.level();
  }
}
