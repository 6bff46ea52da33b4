/**
 * The formats of this machine's commands, replies and rows, as the core takes them.
 */

import type { MachineFormats } from '../../core/machine/state-machine.ts';
import { decodeCommand, encodeCommand, isKeepalive } from './commands/command-codec.ts';
import type { Command, Reply } from './commands/commands.ts';
import { reply } from './reply-format.ts';
import { stateRow } from './snapshots/state-codec.ts';

export const machineFormats: MachineFormats<Command, Reply> = {
  encode: encodeCommand,
  decode: decodeCommand,
  // Otherwise clients would lose their locks under overload. Renewals of leases are few, because a
  // server combines them, and they are in no session's order.
  isUrgent: isKeepalive,
  reply,
  row: stateRow,
};
