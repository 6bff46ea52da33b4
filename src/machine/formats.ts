/**
 * The byte formats of all kinds of state in the machine: commands, replies and snapshot rows. A new
 * kind needs a line in `formats` and one in `MachineParts` (machine.ts), which implements it; the
 * compiler checks that. The order of the lines is the order of the rows.
 */

import {
  type Format,
  record,
  u64,
  union,
  type Variant,
  type Variants,
} from '../encoding/format.js';
import { error } from '../encoding/rejection-format.js';
import { authFormat } from './auth/auth-format.js';
import {
  memberFormat,
  policyFormat,
  sessionFormat,
  versionFormat,
} from './cluster/cluster-format.js';
import { alarmFormat, listingFormat } from './cluster/etcd-format.js';
import type { HasStream } from './command-format.js';
import { type CommandFormat, type CommandWeight, place, type RowFormat } from './command-format.js';
import type { Command, Reply } from './commands/commands.js';
import { groupFormat } from './groups/group-format.js';
import { idempotencyFormat } from './idempotency/idempotency-format.js';
import { keyFormat } from './keys/key-format.js';
import { leaseFormat } from './leases/lease-format.js';
import type { StateRow } from './snapshot/state-rows.js';
import { storedFormat } from './store/stored-format.js';
import { streamFormat } from './streams/stream-format.js';
import { znodeFormat } from './znodes/znode-format.js';

/** A stored reply may be of any kind. This one breaks the circular reference to `reply`. */
const anyReply: Format<Reply> = {
  write: (writer, value) => reply.write(writer, value),
  read: (reader) => reply.read(reader),
};

const keptReply = { code: 8, place: 'among', body: record({ reply: anyReply }) } as const;
const longReply = { code: 24, place: 'among', body: record({ bytes: u64 }) } as const;

const formats = {
  policy: policyFormat,
  members: memberFormat,
  listings: listingFormat,
  alarms: alarmFormat,
  leases: leaseFormat,
  keys: keyFormat,
  sessions: { ...sessionFormat, rows: { ...sessionFormat.rows, reply: keptReply, longReply } },
  streams: streamFormat,
  groups: groupFormat,
  idempotency: idempotencyFormat,
  auth: authFormat,
  znodes: znodeFormat,
  version: versionFormat,
  storedRows: storedFormat,
};

/** The name of a kind of state. */
export type Kind = keyof typeof formats;

/** All kinds, in the order of their rows. */
export const kinds = Object.keys(formats) as readonly Kind[];

/** The tables that each kind of state has. */
interface Entries {
  readonly commands: CommandFormat<never>;
  readonly replies: Variant<object>;
  readonly rows: RowFormat<never>;
}

type Names<Table extends keyof Entries> = {
  [K in Kind]: keyof (typeof formats)[K][Table];
}[Kind];

/** Merges the tables of all kinds into one. */
function merged<Table extends keyof Entries>(table: Table): Record<Names<Table>, Entries[Table]> {
  return Object.assign({}, ...Object.values(formats).map((kind) => kind[table]));
}

/** Command formats by op. */
export const commandFormats: Readonly<Record<Command['op'], CommandFormat<never>>> =
  merged('commands');

/** Row formats by kind of row, in the order of the rows. */
export const rowFormats: Readonly<Record<StateRow['kind'], RowFormat<never>>> = merged('rows');

const replyFormats: Readonly<Record<Reply['kind'], Variant<object>>> = {
  ...merged('replies'),
  rejected: { code: 6, body: record({ ...place, error }) },
};

/** A reply of any kind. */
export const reply: Format<Reply> = union<Reply, 'kind'>(
  'kind',
  replyFormats as Variants<Reply, 'kind'>,
  'a reply',
);

/** The kind of state that each command (by op) and each row (by kind of row) belongs to. */
export const kindOf = {
  command: ownersOf('commands') as Readonly<Record<Command['op'], Kind>>,
  row: ownersOf('rows') as Readonly<Record<StateRow['kind'], Kind>>,
};

function ownersOf(table: keyof Entries): Readonly<Record<string, string>> {
  const owners = Object.entries(formats).flatMap(([kind, tables]) =>
    Object.keys(tables[table]).map((name) => [name, kind]),
  );
  return Object.fromEntries(owners);
}

/** Returns the effect of a command on disk and memory use. */
export function weightOf(command: Command, hasStream: HasStream): CommandWeight {
  const { weight } = commandFormats[command.op];
  return typeof weight === 'string' ? weight : weight(command as never, hasStream);
}
