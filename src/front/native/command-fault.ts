/**
 * The checks of a command before it goes into the log. The state machine must be able to read it,
 * or every server would have to halt. Its records must be within the limit, and it must not set an
 * unchecked policy. The state machine checks the rest, in the same way on all servers.
 */

import type { ErrorInfo } from '../../base/errors.js';
import type { Command } from '../../machine/commands/commands.js';
import { leavesOf } from '../../machine/commands/key-commands.js';
import { WireError } from '../../wire/bytes/wire-error.js';
import { decodeCommand } from '../../wire/log/command-codec.js';

/** Reads a command, or returns why it must not be passed on. */
export function checkedCommand(bytes: Uint8Array, recordBytesMax: number): Command | ErrorInfo {
  let command: Command;
  try {
    command = decodeCommand(bytes);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return { code: 'BAD_REQUEST', message: `not a command: ${error.message}` };
  }
  if (command.op === 'setPolicy') {
    // A policy is checked together with the settings in effect, which the state machine cannot do.
    return {
      code: 'BAD_REQUEST',
      message: 'clients cannot send this command: use the request that sets the policy',
    };
  }
  if (command.op === 'writeZnodes' || command.op === 'editZnodes') {
    // It states the identities of clients, which only a server can verify.
    return { code: 'BAD_REQUEST', message: 'only a server can send this command' };
  }
  if (command.op === 'expireLeases') {
    return { code: 'BAD_REQUEST', message: 'only the leader can send this command' };
  }
  if (command.op === 'raiseVersion' || command.op === 'checkState') {
    return { code: 'BAD_REQUEST', message: 'only the leader can send this command' };
  }
  // A command within the limit has no record beyond it.
  if (bytes.length <= recordBytesMax) return command;
  const largest = largestPart(command);
  if (largest <= recordBytesMax) return command;
  const message = `a record of ${largest} bytes; this server takes at most ${recordBytesMax}`;
  return { code: 'TOO_LARGE', message };
}

/** The size of the largest record or value. */
function largestPart(command: Command): number {
  if (command.op === 'putEach') {
    return Math.max(0, ...command.puts.map(({ value }) => value?.length ?? 0));
  }
  const write = command.op === 'writeOnce' ? command.write : command;
  if (write.op !== 'put' && write.op !== 'txn' && write.op !== 'append') return 0;
  let largest = 0;
  // The recursion is limited, because deeper transactions cannot be decoded.
  for (const op of leavesOf(write)) {
    if (op.op === 'put') largest = Math.max(largest, op.value?.length ?? 0);
    if (op.op === 'append')
      for (const { length } of op.records) largest = Math.max(largest, length);
  }
  return largest;
}
