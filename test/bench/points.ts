/**
 * A point is one load at one pressure. This measures it once: its rate, latencies and CPU time.
 */

import type { System } from './load-client.ts';
import type { LoadOrder, LoadResult } from './load-messages.ts';
import type { LoadProcess } from './load-process.ts';
import { cpuSeconds, threadSeconds } from './process-cost.ts';
import { turns } from './turns.ts';

/** Bytes of every record and value. */
export const recordBytes = 256;

/** What is measured at one point. */
export interface Point {
  readonly name: string;
  readonly operation: LoadOrder['operation'];
  /** Clients, which share the outstanding operations. @default 1; if spread, one for each server */
  readonly clients?: number;
  /** Clients ask one server each, in turn. @default false */
  readonly isSpread?: boolean;
  readonly outstanding: number;
  /** An open loop: so many operations begin a second, come what may. @default a closed loop */
  readonly beginsPerSecond?: number;
  /** @default 256 */
  readonly valueBytes?: number;
  /** Records of one operation. */
  readonly batchRecords: number;
  /** Null: the client's default. */
  readonly groupRecordsMax: number | null;
}

/** What one round found at a point. Latencies in microseconds; costs null where not known. */
export interface Sample extends LoadResult {
  readonly perSecond: number;
  /** CPU of all servers together per operation, microseconds. */
  readonly serverMicros: number | null;
  /** The same of the leader, and of its busiest thread. */
  readonly leaderMicros: number | null;
  readonly threadMicros: number | null;
  /** CPU of the load process per operation, microseconds. */
  readonly clientMicros: number;
}

/** What a measurement of the comparison may find. Latencies are milliseconds. */
export type Figure =
  | ('rate' | 'p50' | 'p99' | 'p999' | 'p99Before' | 'seconds' | 'cpuPercent' | 'memoryMiB')
  | `${'servers' | 'leader' | 'thread' | 'client'}Micros`
  | `${'killed' | 'stopped'}Millis`
  | `${'read' | 'follow'}MBs`;

/** What one of them has found. */
export type Figures = Readonly<Partial<Record<Figure, number>>>;

/** The figures of a load. A batch counts by its records, but its latency is that of the whole. */
export function figuresOf(sample: Sample, { batchRecords }: Point): Figures {
  const millis = (micros: number): number =>
    sample.operations > 0 ? micros / 1000 : Number.POSITIVE_INFINITY;
  const each = (micros: number | null): number => (micros ?? Number.NaN) / batchRecords;
  return {
    rate: sample.perSecond * batchRecords,
    p50: millis(sample.p50),
    p99: millis(sample.p99),
    serversMicros: each(sample.serverMicros),
    p999: millis(sample.p999),
    leaderMicros: each(sample.leaderMicros),
    threadMicros: each(sample.threadMicros),
    clientMicros: each(sample.clientMicros),
  };
}

/** A load. Without a number of clients, each server has one. */
export function spread(
  name: string,
  operation: Point['operation'],
  outstanding: number,
  more: Partial<Point> = {},
): Point {
  const usual = { isSpread: true, batchRecords: 1, groupRecordsMax: null };
  return { name, operation, outstanding, ...usual, ...more };
}

/** What to measure, and with what: processes that have worked before, so that their code is
 * compiled. */
export interface Measuring {
  readonly system: System;
  /** Of the servers, the leader first where that matters. */
  readonly targets: readonly string[];
  /** The leader first, where its costs matter. */
  readonly pids: readonly number[];
  readonly load: LoadProcess;
  readonly seconds: number;
  readonly warmMillis: number;
  /** Called when the measured time begins. */
  readonly begins?: (() => void) | undefined;
  /** Between the slices of the time, other systems have their turns. @default 1 */
  readonly slices?: number;
}

/** Each slice but the first runs this long before it is measured, milliseconds: until the calls
 * that began together have spread out. */
const rampMillis = 200;

/** Measures one point once, with fresh clients. */
export async function measurePoint(point: Point, measuring: Measuring): Promise<Sample> {
  const { system, targets, pids, load, seconds, warmMillis, slices = 1 } = measuring;
  const { operation, isSpread = false, outstanding, beginsPerSecond = null } = point;
  const { clients = isSpread ? targets.length : 1 } = point;
  const { batchRecords, groupRecordsMax, valueBytes = recordBytes } = point;
  const order = {
    ...{ system, clients, isSpread, targets, operation, outstanding, beginsPerSecond },
    ...{ batchRecords, recordBytes: valueBytes, groupRecordsMax },
    measuredMillis: (seconds * 1000) / slices,
  };
  // Each count is subtracted when a slice begins, and added when it ends.
  let [sign, serverSeconds] = [1, 0];
  const threads = new Map<string, number>();
  const count = (): void => {
    sign = -sign;
    serverSeconds += sign * (cpuSeconds(pids) ?? Number.NaN);
    for (const [id, all] of threadSeconds(pids[0] ?? 0)) {
      threads.set(id, (threads.get(id) ?? 0) + sign * all);
    }
    if (sign < 0) measuring.begins?.();
  };
  const measureSlice = async (at: number): Promise<LoadResult> => {
    const slice = { warmMillis: at === 1 ? warmMillis : rampMillis, goesOn: at < slices };
    const soFar = await load.measure({ type: 'load', ...order, ...slice }, count);
    await load.report({ type: 'rest' }, 'rests');
    return soFar;
  };
  let result = await turns.run(() => measureSlice(1));
  for (let at = 2; at <= slices; at++) result = await turns.run(() => measureSlice(at));
  const perOperation = (micros: number): number => micros / Math.max(1, result.operations);
  const isKnown = !Number.isNaN(serverSeconds);
  // A thread that has ended within a slice has a negative count.
  const spent = [...threads.values()].filter((one) => one >= 0);
  return {
    ...result,
    leaderMicros: isKnown ? perOperation(spent.reduce((sum, one) => sum + one, 0) * 1e6) : null,
    threadMicros: isKnown ? perOperation(Math.max(...spent) * 1e6) : null,
    perSecond: result.operations / result.seconds,
    serverMicros: isKnown ? perOperation(serverSeconds * 1e6) : null,
    clientMicros: perOperation(result.cpuMicros),
  };
}

/** The middle value; of an even number of them the mean of the two in the middle. */
export function medianOf(values: readonly number[]): number {
  const sorted = [...values].sort((one, other) => one - other);
  const middle = Math.floor(sorted.length / 2);
  const upper = sorted[middle] ?? Number.NaN;
  return sorted.length % 2 === 1 ? upper : ((sorted[middle - 1] ?? upper) + upper) / 2;
}
