/**
 * The byte formats of consumer groups: commands, replies and snapshot rows. Fields are encoded in
 * the order in which they are listed.
 */

import { leasesPerCommandMax } from '../../base/limits.js';
import {
  flag,
  list,
  maybe,
  numbers,
  optional,
  record,
  text,
  u16,
  u64,
  u64OrNull,
  type Variants,
} from '../../encoding/format.js';
import { type CommandFormats, place, type RowFormats, sessionTag } from '../command-format.js';
import type { GroupCommand, GroupReply, RecordRetry } from '../commands/group-commands.js';
import type { GroupRow, LostGroupRow, OpenSetState } from '../snapshot/state-rows.js';

/** The machine's own limit for names is lower. */
const name = text(1024, 'name');
const names = { stream: name, group: name };
const retry = record<RecordRetry>({ seq: u64, delayMillis: u64 });

const commands: CommandFormats<GroupCommand> = {
  consume: {
    code: 30,
    // Not `adds`: consumers must be able to empty a queue when memory is short.
    weight: ({ limit }) => (limit === 0 ? 'frees' : 'keeps'),
    body: record({
      tag: sessionTag,
      ...names,
      lease: u64,
      createAt: optional(u64),
      acknowledged: numbers,
      returned: numbers,
      retries: list(u16, retry, leasesPerCommandMax, 'retries'),
      trims: flag,
      limit: u64,
      isFull: maybe(flag),
    }),
  },
  deleteGroup: { code: 31, weight: 'frees', body: record({ tag: sessionTag, ...names }) },
};

const replies: Variants<GroupReply, 'kind'> = {
  delivered: { code: 30, body: record({ ...place, seqs: numbers, deliveries: u64 }) },
  groupDeleted: { code: 31, body: record(place) },
};

const openSet = record<OpenSetState>({ size: u64, first: u64OrNull });

const rows: RowFormats<GroupRow | LostGroupRow> = {
  group: {
    code: 30,
    body: record({
      ...names,
      owner: u64,
      nextSeq: u64,
      trimmed: u64,
      ready: openSet,
      delayed: openSet,
    }),
  },
  heldRecord: { code: 31, place: 'among', body: record({ seq: u64, deliveries: u64, lease: u64 }) },
  lostGroup: { code: 32, body: record({ lease: u64, ...names }) },
};

/** Encodes and decodes the commands, replies and rows of consumer groups. */
export const groupFormat = { commands, replies, rows };
