/**
 * What the comparison measures of every system, alike. `append` is what a system has to keep one
 * more value: Quorate appends a record to a stream, the others put it under a key of their tree. A
 * batch is kept whole or not at all: there the others have a transaction of as many puts. The
 * clients of every load are spread evenly over the servers.
 */

import { type Point, pressureOf } from './points.js';

/** Parts that can be asked for alone. */
export type Part = (typeof parts)[number];

/** Every part, in the order in which they are measured. */
export const parts = [
  'goals',
  'writes',
  'reads',
  'sizes',
  'idle',
  'memory',
  'keys',
  'stream',
  'joins',
  'failover',
] as const;

/** Keys, records or appends of the parts that need many. */
export const million = 1_000_000;

/** A load. Without a number of clients, each server has one. */
export function spread(
  name: string,
  operation: Point['operation'],
  outstanding: number,
  more: Partial<Point> = {},
): Point {
  const usual = { isSpread: true, batchRecords: 1, groupRecordsMax: null, floor: null };
  return { name, operation, outstanding, ...usual, ...more };
}

function append(outstanding: number, more?: Partial<Point>): Point {
  return spread('append', 'append', outstanding, more);
}

/** The loads that have a goal (compare-goals.ts). */
export const goalLoads = {
  single: append(1),
  busy: append(64),
  full: append(256),
  batches: spread('batch of 64, by record', 'batch', 16, { batchRecords: 64 }),
  eight: append(16, { clients: 8 }),
  hundred: append(100, { clients: 100 }),
  thousand: append(1000, { clients: 1000 }),
};

/** Other sizes of a cluster, and the loads on each; the skeleton has three servers, always. */
export const otherSizes = [5, 7] as const;
export const sizeLoads: readonly Point[] = [goalLoads.busy, goalLoads.full];

/**
 * It has no goal, but a steady load shows waits that a full load hides. It runs first, so that it
 * does not measure how a thousand clients leave.
 */
const paced = spread('append, paced', 'append', 3, { beginsPerSecond: 1000 });

/** Loads on three servers. */
const loadsOf: Readonly<Partial<Record<Part, readonly Point[]>>> = {
  goals: [paced, ...Object.values(goalLoads)],
  sizes: sizeLoads,
  writes: [
    append(16),
    append(256, { clients: 8 }),
    spread('append, 4 KiB', 'append', 64, { valueBytes: 4096 }),
    spread('put', 'put', 256),
    spread('put', 'put', 1000, { clients: 100 }),
  ],
  reads: [
    ...[1, 64, 256].map((outstanding) => spread('read, linearizable', 'get', outstanding)),
    spread('read, stale', 'stale-get', 256),
    spread('9 reads to 1 put', 'mixed', 64),
    spread('range of 10,000 keys', 'list', 1),
    ...[3, 1000].map((clients) => spread('event to 1,000 watchers', 'notify', 1, { clients })),
  ],
};

/** The loads on three servers that belong to these parts. */
export function loadsOfParts(wanted: readonly Part[]): readonly Point[] {
  return [...new Set(wanted.flatMap((part) => loadsOf[part] ?? []))];
}

/** Before the first measured load of a cluster: the code of all servers and clients is compiled. */
export const warmUps: readonly Point[] = [
  spread('warm-up', 'mixed', 64),
  spread('warm-up', 'append', 64, { clients: 30 }),
];

/** The load behind which memory is looked at: the fastest way to so many. */
export const memoryLoad: Point = append(1024, { clients: 9 });

/** What is in the log before a server joins. */
export const joinLoad: Point = append(64);

/** A point in words. */
export function wordsOf(point: Point): string {
  const { name, beginsPerSecond, clients } = point;
  const pressure = `${pressureOf(point)}${beginsPerSecond === undefined ? ' outstanding' : ''}`;
  return `${name}: ${pressure}${clients === undefined ? '' : `, ${clients} clients`}`;
}
