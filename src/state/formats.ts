/**
 * The commands and the snapshot rows of all kinds of state in the machine. A new kind needs a line
 * in `stateRows` (snapshot/state-rows.ts), one in `commands`, and one in `MachineParts`
 * (machine.ts), which implements it; the compiler checks that.
 */

import type {
  CommandFormat,
  CommandTable,
  CommandWeight,
  HasStream,
  RowFormat,
} from './command-format.js';
import { authCommands } from './commands/auth-commands.js';
import {
  alarmCommands,
  lifecycleCommands,
  listingCommands,
  policyCommands,
  sessionCommands,
  versionCommands,
} from './commands/cluster-commands.js';
import type { Command } from './commands/commands.js';
import { groupCommands } from './commands/group-commands.js';
import { leaseCommands } from './commands/lease-commands.js';
import { idempotencyCommands, keyCommands } from './keys/key-format.js';
import { type Kind, type StateRow, stateRows } from './snapshots/state-rows.js';
import { streamCommands } from './streams/stream-format.js';
import { znodeCommands } from './zookeeper/znode-commands.js';

const commands = {
  policy: policyCommands,
  // No command changes members: configurations do.
  members: {},
  lifecycle: lifecycleCommands,
  listings: listingCommands,
  alarms: alarmCommands,
  leases: leaseCommands,
  store: {},
  keys: keyCommands,
  sessions: sessionCommands,
  streams: streamCommands,
  groups: groupCommands,
  idempotency: idempotencyCommands,
  auth: authCommands,
  znodes: znodeCommands,
  version: versionCommands,
  storedRows: {},
} satisfies Record<Kind, CommandTable>;

/** All kinds, in the order of their rows. */
export const kinds = Object.keys(stateRows) as readonly Kind[];

type Op = { [K in Kind]: keyof (typeof commands)[K] }[Kind];

/** Command formats by op. */
export const commandFormats: Readonly<Record<Op, CommandFormat>> = Object.assign(
  {},
  ...Object.values(commands),
);

/** Row formats by kind of row, in the order of the rows. */
export const rowFormats: Readonly<Record<StateRow['kind'], RowFormat>> = Object.assign(
  {},
  ...Object.values(stateRows),
);

/** The kind of state that each command (by op) and each row (by kind of row) belongs to. */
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
