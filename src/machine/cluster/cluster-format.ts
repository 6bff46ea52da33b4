/**
 * The byte formats of sessions, members, the policy and the machine's version: commands, replies
 * and snapshot rows. Fields are encoded in the order in which they are listed.
 */

import { commandBytesMax } from '../../base/limits.js';
import {
  type Format,
  flag,
  list,
  optional,
  record,
  text,
  u16,
  u32,
  u64,
  type Variants,
} from '../../encoding/format.js';
import { caller } from '../auth/auth-format.js';
import { type CommandFormats, place, type RowFormats } from '../command-format.js';
import type {
  PolicySetting,
  SessionCommand,
  SessionReply,
  SetPolicy,
  VersionCommand,
  VersionReply,
} from '../commands/commands.js';
import type { CallerRow, MemberRow, PolicyRow, SessionRow } from '../snapshot/state-rows.js';

/** Longest text in a row, UTF-8 bytes: that of a configuration (wire/log/configuration-codec). */
const textBytesMax = 16 * 1024;

const line = text(textBytesMax, 'text');
const ids = list(u16, u64, 0xffff, 'members');
const empty = record({});

/** Most settings that a reader accepts. The machine's own limit is lower. */
const wordsMax = 0xffff;

function words(count: Format<number>, bytesMax: number): Format<readonly PolicySetting[]> {
  const word = record<PolicySetting>({
    name: text(bytesMax, 'name'),
    value: text(bytesMax, 'value'),
  });
  return list(count, word, wordsMax, 'words');
}

const sessionCommands: CommandFormats<SessionCommand> = {
  // `frees`, because a client needs a session to free space. The number of sessions is limited.
  registerSession: { code: 1, weight: 'frees', body: empty },
  registerCaller: { code: 51, weight: 'frees', body: record({ caller }) },
  closeSession: { code: 2, weight: 'frees', body: record({ session: u64 }) },
};

const sessionReplies: Variants<SessionReply, 'kind'> = {
  session: { code: 1, body: record({ ...place, session: u64 }) },
  closed: { code: 2, body: record(place) },
};

const sessionRows: RowFormats<SessionRow | CallerRow> = {
  session: { code: 7, body: record({ id: u64, nextSequence: u64, firstKept: u64 }) },
  caller: { code: 55, place: 'among', body: record({ caller }) },
};

const memberRows: RowFormats<MemberRow> = {
  tombstone: {
    code: 2,
    body: record({ id: u64, peerId: line, name: line, removedAtIndex: u64, mayRejoin: flag }),
  },
  history: {
    code: 3,
    body: record({
      index: u64,
      term: u64,
      timeMillis: u64,
      reason: line,
      voters: ids,
      votersOutgoing: ids,
      learners: ids,
      learnersNext: ids,
    }),
  },
};

const policyCommands: CommandFormats<SetPolicy> = {
  setPolicy: {
    code: 6,
    weight: 'keeps',
    body: record({ expectedIndex: optional(u64), words: words(u32, commandBytesMax) }),
  },
};

const policyReplies = { policySet: { code: 7, body: record(place) } };

const policyRows: RowFormats<PolicyRow> = {
  policy: { code: 1, place: 'once', body: record({ index: u64, words: words(u16, textBytesMax) }) },
};

const versionCommands: CommandFormats<VersionCommand> = {
  raiseVersion: { code: 64, weight: 'keeps', body: record({ version: u64 }) },
  checkState: { code: 65, weight: 'keeps', body: empty },
};

const versionReplies: Variants<VersionReply, 'kind'> = {
  versionRaised: { code: 64, body: record({ ...place, version: u64 }) },
  stateChecked: { code: 65, body: record(place) },
};

/** Formats of client sessions. */
export const sessionFormat = {
  commands: sessionCommands,
  replies: sessionReplies,
  rows: sessionRows,
};

/** Formats of present and past members. No command changes members: configurations do. */
export const memberFormat = { commands: {}, replies: {}, rows: memberRows };

/** Formats of the operator's policy. */
export const policyFormat = { commands: policyCommands, replies: policyReplies, rows: policyRows };

/** Formats of the machine's active version. Its value is in the header of a snapshot. */
export const versionFormat = { commands: versionCommands, replies: versionReplies, rows: {} };
