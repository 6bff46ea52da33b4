/**
 * Estimates how much memory a command may take, before it is applied.
 */

import type { HasStream } from './command-format.ts';
import { type Command, operationsOf } from './commands/commands.ts';
import type { KeyOp } from './commands/key-commands.ts';
import { addsKey, addsRecords } from './commands/op-traits.ts';
import { shortBoundBytesMax } from './keys/key-span.ts';
import { borderCopies } from './rows/sections.ts';

/** Upper estimates of heap memory in bytes: the first for a stream or a user, the second for a
 * lease. */
const largeBytes = 4096;
const smallBytes = 512;

/** Estimates the most JavaScript heap that applying a command can add to the state, in bytes. */
export function heapGrowthOf(command: Command | KeyOp, hasStream: HasStream): number {
  const sum = (ops: readonly (Command | KeyOp)[]): number =>
    ops.reduce((bytes, op) => bytes + heapGrowthOf(op, hasStream), 0);
  if (addsKey(command)) return command.ttlMillis === undefined ? 0 : smallBytes;
  if (addsRecords(command) || command.op === 'changeStream') {
    return hasStream(command.stream) ? 0 : largeBytes;
  }
  switch (command.op) {
    case 'putEach':
      return sum(command.puts);
    case 'txn':
    case 'writeOnce':
      return sum(operationsOf(command));
    case 'grantLease':
      return smallBytes;
    case 'changeAuth':
      return largeBytes;
    default:
      return 0;
  }
}

/** Estimates the memory, in bytes, that unusually long start and end keys of a command's range
 * deletions will take. A large deletion keeps both keys in memory until it is compacted. */
export function longBoundBytesOf(command: Command | KeyOp): number {
  if (command.op === 'writeOnce' || command.op === 'txn') {
    return operationsOf(command).reduce((bytes, op) => bytes + longBoundBytesOf(op), 0);
  }
  if (command.op !== 'deleteRange' || command.end === null) return 0;
  const { key, end } = command;
  const isLong = Math.max(key.length, end.length) > shortBoundBytesMax;
  return isLong ? borderCopies * (key.length + end.length) : 0;
}
