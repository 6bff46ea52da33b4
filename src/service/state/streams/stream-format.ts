/**
 * The byte formats of the commands about streams, and of their replies.
 */

import {
  added,
  flag,
  list,
  maybe,
  optional,
  record,
  text,
  u8,
  u64,
  u64OrNull,
  union,
  type Variants,
} from '../../../core/base/encoding/format.ts';
import { commandBytesMax } from '../../../core/base/limits.ts';
import { logPosition } from '../../../core/machine/core-commands.ts';
import type { Retention, StreamState, StreamView } from '../../model/data.ts';
import { streamViewsReported } from '../../model/limits.ts';
import { type CommandFormats, sessionTag } from '../command-format.ts';
import type {
  Append,
  ChangeStream,
  DeleteStream,
  StreamChange,
  StreamCommand,
  StreamReply,
} from '../commands/commands.ts';
import { append } from '../keys/key-format.ts';

const streamName = text(commandBytesMax, 'stream');
const asked = optional(u64);
const force = added(flag);

const changes = union<StreamChange, 'kind'>(
  'kind',
  {
    seal: { code: 1, body: record({ view: asked }) },
    openView: { code: 2, body: record({ after: u64 }) },
    trim: { code: 3, body: record({ force, beforeSeq: u64 }) },
    setRetention: {
      code: 4,
      body: record({ force, recordsMax: asked, bytesMax: asked, ageMillisMax: asked }),
    },
  },
  'a change of a stream',
);

/** The commands about streams. */
export const streamCommands: CommandFormats<StreamCommand> = {
  append: {
    code: 3,
    weight: 'adds',
    body: record<Omit<Append, 'op'>>({ tag: sessionTag, ...append }),
  },
  changeStream: {
    code: 8,
    since: ({ change }) => ('force' in change && change.force !== undefined ? 2 : 1),
    weight: ({ stream, change }, hasStream) => {
      if (change.kind === 'trim') return 'frees';
      if (change.kind === 'openView' || !hasStream(stream)) return 'adds';
      return change.kind === 'setRetention' ? 'frees' : 'keeps';
    },
    body: record<Omit<ChangeStream, 'op'>>({
      tag: sessionTag,
      stream: streamName,
      change: changes,
      existedAt: maybe(u64),
    }),
  },
  deleteStream: {
    code: 33,
    weight: 'frees',
    body: record<Omit<DeleteStream, 'op'>>({
      tag: sessionTag,
      stream: streamName,
      existedAt: maybe(u64),
    }),
  },
};

/** The byte format of a stream's retention limits: records, bytes and age. */
export const retention = record<Retention>({
  force,
  recordsMax: u64OrNull,
  bytesMax: u64OrNull,
  ageMillisMax: u64OrNull,
});

/** The byte format of a view: a numbered range of a stream's records. */
export const streamView = record<StreamView>({ view: u64, firstSeq: u64, endSeq: u64OrNull });

/** The format of a stream's state. */
const streamState = record<StreamState>({
  id: u64,
  firstSeq: u64,
  nextSeq: u64,
  bytes: u64,
  fence: u64,
  retention,
  views: list(u8, streamView, streamViewsReported, 'views'),
});

/** The replies to `streamCommands`. */
export const streamReplies: Variants<StreamReply, 'kind'> = {
  appended: { code: 3, body: record({ ...logPosition, firstSeq: u64, lastSeq: u64 }) },
  streamChanged: { code: 8, body: record({ ...logPosition, state: streamState }) },
  streamDeleted: { code: 33, body: record({ ...logPosition, records: u64, groups: u64 }) },
};
