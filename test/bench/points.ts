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
  readonly operation: LoadOrder['operation'];
  /** Clients, which share the outstanding operations. @default 1; if spread, one for each server */
  readonly clients?: number;
  /** Clients ask one server each, in turn. @default false */
  readonly isSpread?: boolean;
  readonly outstanding: number;
  /** @default 256 */
  readonly valueBytes?: number;
  /** Records of one operation. */
  readonly batchRecords: number;
  /** Null: the client's default. */
  readonly groupRecordsMax: number | null;
}

/** What a load has found. Latencies in microseconds; costs null where not known. */
export interface Sample extends LoadResult {
  readonly perSecond: number;
  /** The rate in each slice. */
  readonly sliceRates: readonly number[];
  /** CPU of all servers together per operation, microseconds. */
  readonly serverMicros: number | null;
  /** The same of the busiest thread of any server. */
  readonly threadMicros: number | null;
  /** CPU of the load process per operation, microseconds. */
  readonly clientMicros: number;
}

/** A load. Without a number of clients, each server has one. */
export function spread(
  operation: Point['operation'],
  outstanding: number,
  more: Partial<Point> = {},
): Point {
  const usual = { isSpread: true, batchRecords: 1, groupRecordsMax: null };
  return { operation, outstanding, ...usual, ...more };
}

/** What to measure, and with what: processes that have worked before, so that their code is
 * compiled. */
export interface Measuring {
  readonly system: System;
  /** Of the servers, the leader first where that matters. */
  readonly targets: readonly string[];
  /** The servers' certificate, as PEM. @default no TLS */
  readonly ca?: string | undefined;
  readonly pids: readonly number[];
  readonly load: LoadProcess;
  readonly seconds: number;
  readonly warmMillis: number;
  /** Between the slices of the time, other systems have their turns. @default 1 */
  readonly slices?: number;
}

/** Each slice but the first runs this long before it is measured, milliseconds: until the calls
 * that began together have spread out. */
const rampMillis = 200;

/** Measures one point once, with fresh clients. */
export async function measurePoint(point: Point, measuring: Measuring): Promise<Sample> {
  const { system, targets, ca, pids, load, seconds, warmMillis, slices = 1 } = measuring;
  const { operation, isSpread = false, outstanding } = point;
  const { clients = isSpread ? targets.length : 1 } = point;
  const { batchRecords, groupRecordsMax, valueBytes = recordBytes } = point;
  const order = {
    ...{ system, clients, isSpread, targets, ca, operation, outstanding },
    ...{ batchRecords, recordBytes: valueBytes, groupRecordsMax },
    measuredMillis: (seconds * 1000) / slices,
  };
  // Each count is subtracted when a slice begins, and added when it ends.
  let [sign, serverSeconds] = [1, 0];
  const threads = new Map<string, number>();
  const count = (): void => {
    sign = -sign;
    serverSeconds += sign * (cpuSeconds(pids) ?? Number.NaN);
    for (const [id, all] of pids.flatMap((pid) => [...threadSeconds(pid)])) {
      threads.set(id, (threads.get(id) ?? 0) + sign * all);
    }
  };
  const sliceRates: number[] = [];
  let before = { operations: 0, seconds: 0 };
  const measureSlice = async (at: number): Promise<LoadResult> => {
    const slice = { warmMillis: at === 1 ? warmMillis : rampMillis, goesOn: at < slices };
    const soFar = await load.measure({ type: 'load', ...order, ...slice }, count);
    await load.report({ type: 'rest' }, 'rests');
    sliceRates.push((soFar.operations - before.operations) / (soFar.seconds - before.seconds));
    before = soFar;
    return soFar;
  };
  let result = await turns.run(() => measureSlice(1));
  for (let at = 2; at <= slices; at++) result = await turns.run(() => measureSlice(at));
  const perOperation = (micros: number): number => micros / Math.max(1, result.operations);
  const isKnown = !Number.isNaN(serverSeconds);
  return {
    ...result,
    sliceRates,
    threadMicros: isKnown ? perOperation(Math.max(...threads.values()) * 1e6) : null,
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
