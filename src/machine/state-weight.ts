/**
 * Estimates the memory of the state: keys and values, streams with the index of their records, and
 * leases. These grow with use and have no fixed bound; sessions and the history of keys have one.
 * Keys and leases are counted as they change. The indexes of streams are measured in rounds, a few
 * streams at a time, so their total is that of the last complete round.
 */

import type { Command } from './commands/commands.js';
import { type KeyOp, leavesOf } from './commands/key-commands.js';
import type { StatePart, Weight } from './state-part.js';
import type { Stream } from './streams/stream.js';
import type { Streams } from './streams/streams.js';

/** See the head of the file. */
export class StateWeight {
  readonly #streams: Streams;
  readonly #parts: readonly StatePart[];
  #round: Iterator<Stream>;
  /** Bytes of record indexes: the sum of this round so far, and that of the last complete round. */
  #found = { total: 0, heap: 0 };
  #indexes: Weight = { total: 0, heap: 0 };

  constructor(parts: readonly StatePart[], streams: Streams) {
    this.#parts = parts;
    this.#streams = streams;
    this.#round = streams.all();
  }

  /** Measures up to `streamsMax` more streams. @returns whether that completed a round. */
  look(streamsMax: number): boolean {
    for (let i = 0; i < streamsMax; i++) {
      const next = this.#round.next();
      if (next.done === true) {
        this.#indexes = this.#found;
        this.#found = { total: 0, heap: 0 };
        this.#round = this.#streams.all();
        return true;
      }
      const { heldBytes, heapBytes } = next.value;
      this.#found.total += heldBytes + heapBytes;
      this.#found.heap += heapBytes;
    }
    return false;
  }

  /** The present estimate. */
  get now(): Weight {
    let { total, heap } = this.#indexes;
    for (const { weight } of this.#parts) {
      total += weight?.total ?? 0;
      heap += weight?.heap ?? 0;
    }
    return { total, heap };
  }
}

/** More than the weight of a stream or a user, of a lease or a record's key, and of a record in the
 * index of its key, bytes. */
const largeBytes = 4096;
const smallBytes = 512;
const keyedRecordBytes = 16;

/** About the most that a command can add to `Weight.heap`, bytes. */
export function heapGrowthOf(
  command: Command | KeyOp,
  hasStream: (name: string) => boolean,
): number {
  const sum = (ops: readonly KeyOp[]): number =>
    ops.reduce((bytes, op) => bytes + heapGrowthOf(op, hasStream), 0);
  switch (command.op) {
    case 'put':
    case 'add':
      return command.ttlMillis === undefined ? 0 : smallBytes;
    case 'putEach':
      return sum(command.puts);
    case 'txn':
      return sum(leavesOf(command));
    case 'writeOnce':
      return heapGrowthOf(command.write, hasStream);
    case 'grantLease':
      return smallBytes;
    case 'changeAuth':
      return largeBytes;
    case 'changeStream':
      return hasStream(command.stream) ? 0 : largeBytes;
    case 'append': {
      const { stream, records, key, delayMillis } = command;
      const keyed = key === undefined ? 0 : smallBytes + records.length * keyedRecordBytes;
      return (hasStream(stream) ? 0 : largeBytes) + keyed + (delayMillis ? smallBytes : 0);
    }
    default:
      return 0;
  }
}
