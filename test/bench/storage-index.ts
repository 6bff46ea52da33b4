/**
 * What it costs a server to know where the records of one long stream stand: the real machine takes
 * so many records, written in different ways, and what memory it holds more is counted. There is no
 * log and no network here; the machine keeps nothing of a record but its place.
 */

import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { ApplyMeta } from '../../src/service/state/commands/commands.ts';
import { Machine } from '../../src/service/state/machine.ts';
import { base } from '../support/storage/wal-fixture.ts';
import { recordBytes } from './points.ts';

/** A way to write. */
interface Pattern {
  readonly name: string;
  /** Records of the n-th entry. */
  readonly records: (n: number) => number;
  /** Between two entries of the stream is based one of someone else's. */
  readonly isInTurns: boolean;
}

const patterns: readonly Pattern[] = [
  { name: 'in batches of 1,000', records: () => 1000, isInTurns: false },
  { name: 'in groups of 1 to 64', records: (n) => 1 + ((n * 37) % 64), isInTurns: false },
  { name: 'one by one, in turns with others', records: () => 1, isInTurns: true },
];

/** Memory that a pattern cost, bytes. */
export interface IndexCost {
  readonly pattern: string;
  readonly bytes: number;
}

/** Writes `records` records in each way. */
export function measureIndex(records: number): readonly IndexCost[] {
  return patterns.map((pattern) => ({ pattern: pattern.name, bytes: costOf(pattern, records) }));
}

function costOf({ records: countOf, isInTurns }: Pattern, records: number): number {
  const machine = new Machine(base);
  const record = new Uint8Array(recordBytes);
  const sizes = new Map<number, readonly Uint8Array[]>();
  const batchOf = (size: number): readonly Uint8Array[] => {
    const batch = sizes.get(size) ?? Array<Uint8Array>(size).fill(record);
    sizes.set(size, batch);
    return batch;
  };
  const before = memoryHeld();
  let { index } = base;
  const next = (): ApplyMeta => ({ index: ++index, term: 1, timeMillis: index });
  for (let left = records, n = 0; left > 0; n++) {
    const batch = batchOf(Math.min(left, countOf(n)));
    left -= batch.length;
    machine.apply(next(), { op: 'append', tag: null, stream: 'log', records: batch });
    if (isInTurns) machine.applyNoop(next());
  }
  const held = memoryHeld() - before;
  if (machine.streams.find('log')?.state().nextSeq !== records + 1)
    throw new Error('records are missing');
  return held;
}

/** What is reachable in this process, bytes. */
function memoryHeld(): number {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  collect();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}
