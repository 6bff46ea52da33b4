/**
 * Collects the formats of the commands and snapshot rows of all kinds of state (keys, leases,
 * streams, …) in the state machine. A new kind needs a line in `stateRows`
 * (snapshots/state-rows.ts), a line in `commands`, and a field in `MachineParts` (machine.ts) that
 * implements the kind. The compiler checks all three.
 */

import type {
  CommandFormat,
  CommandTable,
  CommandWeight,
  HasStream,
  RowFormat,
} from './command-format.ts';
import { authCommands } from './commands/auth-commands.ts';
import {
  alarmCommands,
  lifecycleCommands,
  listingCommands,
  policyCommands,
  sessionCommands,
  versionCommands,
} from './commands/cluster-commands.ts';
import type { Command } from './commands/commands.ts';
import { groupCommands } from './commands/group-commands.ts';
import { leaseCommands } from './commands/lease-commands.ts';
import { sharedCommands } from './commands/shared-entry.ts';
import { idempotencyCommands, keyCommands } from './keys/key-format.ts';
import { type Kind, type StateRow, stateRows } from './snapshots/state-rows.ts';
import { streamCommands } from './streams/stream-format.ts';
import { znodeCommands } from './zookeeper/znode-commands.ts';

const commands = {
  policy: policyCommands,
  // Members have no commands: they change only by Raft's configuration entries.
  members: {},
  lifecycle: lifecycleCommands,
  listings: listingCommands,
  alarms: alarmCommands,
  leases: leaseCommands,
  store: {},
  keys: keyCommands,
  sessions: { ...sessionCommands, ...sharedCommands },
  streams: streamCommands,
  groups: groupCommands,
  idempotency: idempotencyCommands,
  auth: authCommands,
  znodes: znodeCommands,
  version: versionCommands,
  storedRows: {},
} satisfies Record<Kind, CommandTable>;

/** The names of all kinds of state (keys, leases, …), in the order of their rows in a snapshot. */
export const kinds = Object.keys(stateRows) as readonly Kind[];

type Op = { [K in Kind]: keyof (typeof commands)[K] }[Kind];

/** The format of every command, by its `op`. */
export const commandFormats: Readonly<Record<Op, CommandFormat>> = Object.assign(
  {},
  ...Object.values(commands),
);

/** The format of every kind of snapshot row, in the order in which a snapshot has the rows. */
export const rowFormats: Readonly<Record<StateRow['kind'], RowFormat>> = Object.assign(
  {},
  ...Object.values(stateRows),
);

/** Maps each command (by `op`) and each snapshot row (by `kind`) to the part of the state machine
 * that handles it, such as `leases`. */
export const kindOf = {
  command: ownersOf<Op>(commands),
  row: ownersOf<StateRow['kind']>(stateRows),
};

function ownersOf<Name extends string>(tables: Record<Kind, object>): Readonly<Record<Name, Kind>> {
  const owners = kinds.flatMap((kind) => Object.keys(tables[kind]).map((name) => [name, kind]));
  return Object.fromEntries(owners);
}

/** Returns the effect of a command on disk and memory use. */
export function weightOf(command: Command, hasStream: HasStream): CommandWeight {
  const { weight } = commandFormats[command.op];
  return typeof weight === 'string' ? weight : weight(command as never, hasStream);
}
