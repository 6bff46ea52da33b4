/**
 * The byte formats of the commands about streams, and of their replies. After op and version, an
 * append contains (little-endian):
 *
 *     tag · flags u8 (1 expectSeq, 2 fence, 4 view, 8 claim, 16 lastOfKey, 32 delay, 64 key,
 *     128 existedAt) · the numbers, u64 each (of a claim its create revision) · key of the claim
 *     (u32 length), and u8: 1 if it is a znode · key of the records (u32 length, UTF-8) · stream
 *     (the same) · count u32 · end u32 × count · records
 *
 * `end` is where a record ends within `records`. Decoded records are views.
 */

import type { Retention, StreamState, StreamView } from '../../base/data.js';
import { batchRecordsMax, commandBytesMax, streamViewsReported } from '../../base/limits.js';
import type { ByteReader } from '../../encoding/byte-reader.js';
import type { ByteWriter } from '../../encoding/byte-writer.js';
import type { Format } from '../../encoding/format.js';
import {
  flag,
  list,
  maybe,
  optional,
  record,
  text,
  u8,
  u32,
  u64,
  u64OrNull,
  union,
  type Variants,
} from '../../encoding/format.js';
import { type CommandFormats, logPosition, sessionTag } from '../command-format.js';
import type {
  Append,
  ChangeStream,
  DeleteStream,
  StreamChange,
  StreamCommand,
  StreamReply,
} from '../commands/commands.js';
import type { AppendOp } from '../commands/key-commands.js';

const hasExpectSeq = 1;
const hasFence = 2;
const hasView = 4;
const hasClaim = 8;
const hasLastOfKey = 16;
const hasDelay = 32;
const hasKey = 64;
const hasExistedAt = 128;

/** The flags that stand for a condition. */
const hasConditions = 255 - hasDelay - hasKey;

/** The optional fields of an append. */
type AppendOptions = Pick<AppendOp, 'key' | 'delayMillis' | 'conditions'>;

const streamName = text(commandBytesMax, 'stream');
const ends = list(u32, u32, batchRecordsMax, 'records');

const append: Format<Omit<Append, 'op'>> = {
  write: (writer, command) => {
    sessionTag.write(writer, command.tag);
    writeOptions(writer, command);
    streamName.write(writer, command.stream);
    const offsets: number[] = [];
    for (const { length } of command.records) offsets.push((offsets.at(-1) ?? 0) + length);
    ends.write(writer, offsets);
    writer.ensure(offsets.at(-1) ?? 0);
    for (const one of command.records) writer.raw(one);
  },
  read: (reader) => {
    const tag = sessionTag.read(reader);
    const options = readOptions(reader);
    const stream = streamName.read(reader);
    // An end that falls gives a negative length, which the reader rejects.
    const records = ends.read(reader).map((end, at, all) => reader.raw(end - (all[at - 1] ?? 0)));
    return { tag, stream, records, ...options };
  },
};

function flagsOf({ key, delayMillis, conditions }: AppendOptions): number {
  const flags = (key === undefined ? 0 : hasKey) | (delayMillis === undefined ? 0 : hasDelay);
  if (conditions === undefined) return flags;
  const { expectSeq, fence, view, claim, lastOfKey, existedAt } = conditions;
  return (
    flags |
    (expectSeq === null ? 0 : hasExpectSeq) |
    (fence === null ? 0 : hasFence) |
    (view === null ? 0 : hasView) |
    (claim === undefined ? 0 : hasClaim) |
    (existedAt === undefined ? 0 : hasExistedAt) |
    (lastOfKey === undefined ? 0 : hasLastOfKey)
  );
}

function writeOptions(writer: ByteWriter, options: AppendOptions): void {
  const flags = flagsOf(options);
  writer.u8(flags);
  if (flags === 0) return;
  const { expectSeq, fence, view: number, claim, lastOfKey, existedAt } = options.conditions ?? {};
  const { key, delayMillis } = options;
  const revision = claim?.createRevision;
  for (const each of [expectSeq, fence, number, revision, lastOfKey, delayMillis, existedAt]) {
    if (each !== undefined && each !== null) writer.u64(each);
  }
  if (claim !== undefined) {
    writer.bytes(claim.key, commandBytesMax, 'key');
    flag.write(writer, claim.isZnode === true);
  }
  if (key !== undefined) writer.utf8(key, commandBytesMax, 'key');
}

/** Null: there are no optional fields. */
function readOptions(reader: ByteReader): AppendOptions | null {
  const flags = reader.u8();
  if (flags === 0) return null;
  const next = (bit: number): number | null => ((flags & bit) === 0 ? null : reader.u64());
  const always = { expectSeq: next(hasExpectSeq), fence: next(hasFence), view: next(hasView) };
  const createRevision = next(hasClaim);
  const lastOfKey = next(hasLastOfKey);
  const delayMillis = next(hasDelay);
  const existedAt = next(hasExistedAt);
  const conditions = {
    ...always,
    ...(createRevision !== null && {
      claim: {
        key: reader.bytes(commandBytesMax, 'key'),
        createRevision,
        ...(flag.read(reader) && { isZnode: true }),
      },
    }),
    ...(lastOfKey !== null && { lastOfKey }),
    ...(existedAt !== null && { existedAt }),
  };
  return {
    ...((flags & hasKey) !== 0 && { key: reader.utf8(commandBytesMax, 'key') }),
    ...(delayMillis !== null && { delayMillis }),
    ...((flags & hasConditions) !== 0 && { conditions }),
  };
}

const asked = optional(u64);

const changes = union<StreamChange, 'kind'>(
  'kind',
  {
    seal: { code: 1, body: record({ view: asked }) },
    openView: { code: 2, body: record({ after: u64 }) },
    trim: { code: 3, body: record({ beforeSeq: u64 }) },
    setRetention: {
      code: 4,
      body: record({ recordsMax: asked, bytesMax: asked, ageMillisMax: asked }),
    },
  },
  'a change of a stream',
);

/** The commands about streams. */
export const streamCommands: CommandFormats<StreamCommand> = {
  append: { code: 3, weight: 'adds', body: append },
  changeStream: {
    code: 8,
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

/** The format of a retention. */
export const retention = record<Retention>({
  recordsMax: u64OrNull,
  bytesMax: u64OrNull,
  ageMillisMax: u64OrNull,
});

/** The format of a view. */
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
