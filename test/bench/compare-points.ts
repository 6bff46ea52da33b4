/**
 * What the comparison measures of every system, alike. `append` is what a system has to keep one
 * more value: Quorate appends a record to a stream, the others put it under a key of their tree. A
 * batch is kept whole or not at all: there the others have a transaction of as many puts.
 */

import { type Point, pressureOf } from './points.js';

/** Parts that can be asked for alone. */
export type Part = (typeof parts)[number];

/** Every part, in the order in which they are measured. */
export const parts = [
  'writes',
  'reads',
  'spread',
  'memory',
  'keys',
  'sizes',
  'joins',
  'failover',
] as const;

type Load = Pick<Point, 'name' | 'operation' | 'outstanding'> & Partial<Point>;

function pointOf(load: Load): Point {
  return { batchRecords: 1, groupRecordsMax: null, floor: null, ...load };
}

const appends = [1, 16, 64, 256, 1024].map((outstanding) =>
  pointOf({ name: 'append', operation: 'append', outstanding }),
);

const appendsOfEight = appends
  .filter(({ outstanding }) => outstanding >= 8)
  .map((point): Point => ({ ...point, clients: 8 }));

/** A load whose clients are spread evenly over the servers. */
function spread(
  name: string,
  operation: Load['operation'],
  outstanding: number,
  clients = 3,
): Point {
  return pointOf({ name: `${name}, spread`, operation, outstanding, clients, isSpread: true });
}

/** Loads on three servers. */
const loadsOf: Readonly<Partial<Record<Part, readonly Point[]>>> = {
  writes: [
    ...appends,
    ...appendsOfEight,
    pointOf({ name: 'append, paced', operation: 'append', outstanding: 1, beginsPerSecond: 1000 }),
    pointOf({
      name: 'batch of 64, by record',
      operation: 'batch',
      outstanding: 16,
      batchRecords: 64,
    }),
    pointOf({ name: 'append, 4 KiB', operation: 'append', outstanding: 64, valueBytes: 4096 }),
    pointOf({ name: 'put', operation: 'put', outstanding: 256 }),
  ],
  reads: [
    pointOf({ name: 'read, linearizable', operation: 'get', outstanding: 1 }),
    pointOf({ name: 'read, linearizable', operation: 'get', outstanding: 64 }),
    pointOf({ name: 'read, linearizable', operation: 'get', outstanding: 256 }),
    pointOf({
      name: 'read, stale, of all servers',
      operation: 'stale-get',
      outstanding: 256,
      clients: 3,
      isSpread: true,
    }),
    pointOf({ name: '9 reads to 1 put', operation: 'mixed', outstanding: 64 }),
  ],
  spread: [
    ...[1, 64, 256].map((outstanding) => spread('put', 'put', outstanding)),
    spread('put', 'put', 1000, 100),
    ...[1, 64, 256].map((outstanding) => spread('read, linearizable', 'get', outstanding)),
    spread('read, stale', 'stale-get', 256),
    spread('range of 10,000 keys', 'list', 1),
    ...[3, 1000].map((clients) => spread('event to 1,000 watchers', 'notify', 1, clients)),
  ],
};

/** The loads on three servers that belong to these parts. */
export function loadsOfParts(wanted: readonly Part[]): readonly Point[] {
  return parts.filter((part) => wanted.includes(part)).flatMap((part) => loadsOf[part] ?? []);
}

/** Other sizes of a cluster, and the loads on each; the skeleton has three servers, always. */
export const otherSizes = [5, 7] as const;
export const sizeLoads: readonly Point[] = appends.filter(({ outstanding }) =>
  [64, 256].includes(outstanding),
);

/** Before the first measured load of a cluster: the code of all servers and clients is compiled. */
export const warmUps: readonly Point[] = [
  pointOf({ name: 'warm-up', operation: 'append', outstanding: 64 }),
  spread('warm-up', 'mixed', 64),
];

/** The load behind which memory is looked at: the fastest way to so many. */
export const memoryLoad: Point = pointOf({
  name: 'before memory is looked at',
  operation: 'append',
  outstanding: 1024,
  clients: 8,
});
export const keysLoad: Point = spread('before memory is looked at', 'fill', 1024, 9);
export const memoryOperations = 1_000_000;

/** What is in the log before a server joins. */
export const joinLoad: Point = pointOf({
  name: 'before a join',
  operation: 'append',
  outstanding: 64,
});

/** A point in words. */
export function wordsOf(point: Point): string {
  const { name, beginsPerSecond, clients = 1 } = point;
  const pressure = `${pressureOf(point)}${beginsPerSecond === undefined ? ' outstanding' : ''}`;
  return `${name}: ${pressure}, ${clients} client${clients > 1 ? 's' : ''}`;
}
