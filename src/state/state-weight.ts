/**
 * Estimates how much memory a command may take, before it is applied.
 */

import type { HasStream } from './command-format.js';
import { type Command, operationsOf } from './commands/commands.js';
import type { KeyOp } from './commands/key-commands.js';
import { shortBoundBytesMax } from './keys/key-span.js';
import { borderCopies } from './rows/sections.js';

/** More than the weight of a stream or a user, and of a lease, bytes. */
const largeBytes = 4096;
const smallBytes = 512;

/** About the most that a command can add to `Weight.heap`, bytes. */
export function heapGrowthOf(command: Command | KeyOp, hasStream: HasStream): number {
  const sum = (ops: readonly (Command | KeyOp)[]): number =>
    ops.reduce((bytes, op) => bytes + heapGrowthOf(op, hasStream), 0);
  switch (command.op) {
    case 'put':
    case 'add':
      return command.ttlMillis === undefined ? 0 : smallBytes;
    case 'putEach':
      return sum(command.puts);
    case 'txn':
    case 'writeOnce':
      return sum(operationsOf(command));
    case 'grantLease':
      return smallBytes;
    case 'changeAuth':
      return largeBytes;
    case 'changeStream':
    case 'append':
      return hasStream(command.stream) ? 0 : largeBytes;
    default:
      return 0;
  }
}

/** The memory for the long bounds in a command's deletions, bytes. A large deletion keeps its
 * bounds until it is compacted. */
export function longBoundBytesOf(command: Command | KeyOp): number {
  if (command.op === 'writeOnce' || command.op === 'txn') {
    return operationsOf(command).reduce((bytes, op) => bytes + longBoundBytesOf(op), 0);
  }
  if (command.op !== 'deleteRange' || command.end === null) return 0;
  const { key, end } = command;
  const isLong = Math.max(key.length, end.length) > shortBoundBytesMax;
  return isLong ? borderCopies * (key.length + end.length) : 0;
}
