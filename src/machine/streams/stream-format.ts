/**
 * The byte formats of streams: commands, replies and snapshot rows. Appends are the most frequent
 * commands, so they are encoded and decoded by hand, with records as views. After op and version
 * they contain (little-endian):
 *
 *     tag · flags u8 (1 expectSeq, 2 fence, 4 view, 8 claim, 16 lastOfKey, 32 delay, 64 key,
 *     128 existedAt) · the numbers, u64 each (of a claim its create revision) · key of the claim
 *     (u32 length), and u8: 1 if it is a znode · key of the records (u32 length, UTF-8) · stream
 *     (the same) · count u32 · end u32 × count · records
 *
 * `end` is where a record ends within `records`, so that each one is found in one step. All errors
 * are WireErrors.
 */

import { batchRecordsMax, commandBytesMax, streamViewsReported } from '../../base/limits.js';
import { decodeUtf8, utf8Length } from '../../base/utf8.js';
import { ByteReader } from '../../encoding/byte-reader.js';
import type { ByteWriter } from '../../encoding/byte-writer.js';
import {
  flag,
  list,
  maybe,
  numbers,
  optional,
  record,
  text,
  u8,
  u16,
  u64,
  u64OrNull,
  union,
  type Variants,
} from '../../encoding/format.js';
import { WireError } from '../../encoding/wire-error.js';
import { type CommandFormats, place, type RowFormats, sessionTag } from '../command-format.js';
import type {
  Append,
  Retention,
  StreamChange,
  StreamCommand,
  StreamReply,
  StreamState,
  StreamView,
} from '../commands/commands.js';
import type { AppendOp } from '../commands/key-commands.js';
import type { SessionTag } from '../commands/session-tag.js';
import {
  type ListState,
  type OffsetIndexState,
  type StreamRows,
  streamPartMax,
  type TimeIndexState,
  type Trim,
} from '../snapshot/state-rows.js';

/** The op code of an append. */
export const appendCode = 3;

const two32 = 0x1_0000_0000;
const highMax = 0x1f_ffff;

/** The version of the command layout (wire/log/command-codec). */
export const commandVersion = 1;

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

/** Bytes of op, version and the flag for a tag; bytes of the tag. */
const headBytes = 3;
const tagBytes = 24;

/** The size of an encoded append, bytes. */
function appendBytes(append: Append): number {
  const { tag, stream, records, key, conditions } = append;
  const count = records.length;
  let size = headBytes + 9 + utf8Length(stream) + 4 * count;
  for (let i = 0; i < count; i++) size += (records[i] as Uint8Array).length;
  if (tag !== null) size += tagBytes;
  if (key !== undefined) size += 4 + utf8Length(key);
  const claim = conditions?.claim === undefined ? 0 : 5 + conditions.claim.key.length;
  return size + numberBytes(flagsOf(append)) + claim;
}

/** @throws WireError when there are more than `batchRecordsMax` records, or a number is not a safe
 * integer. */
function writeAppend(writer: ByteWriter, append: Omit<Append, 'op'>): void {
  const { tag, stream, records } = append;
  const count = records.length;
  if (count > batchRecordsMax) {
    throw new WireError(`an append of ${count} records, more than the ${batchRecordsMax} allowed`);
  }
  sessionTag.write(writer, tag);
  writeOptions(writer, append);
  writer.utf8(stream, commandBytesMax, 'stream');
  writer.u32(count);
  let end = 0;
  for (let i = 0; i < count; i++) {
    end += (records[i] as Uint8Array).length;
    writer.u32(end);
  }
  for (let i = 0; i < count; i++) writer.raw(records[i] as Uint8Array);
}

/**
 * Decodes an append. Its records are views of `bytes`, which must not change afterwards.
 * @throws WireError when the bytes are not exactly one append.
 */
export function decodeAppend(bytes: Uint8Array): Append {
  const nameAt = nameOfAppend(bytes);
  const ends = endsBehind(bytes, nameAt);
  const count = u32At(bytes, ends - 4);
  if (count > batchRecordsMax) throw new WireError(`an append of ${count} records`);
  const data = ends + 4 * count;
  const records: Uint8Array[] = [];
  let start = 0;
  for (let i = 0; i < count; i++) {
    const end = u32At(bytes, ends + 4 * i);
    if (end < start) throw new WireError('ends of records that fall');
    records.push(view(bytes, data + start, end - start));
    start = end;
  }
  if (data + start !== bytes.length) throw new WireError('bytes that belong to no record');
  const tag = bytes[2] === 0 ? null : tagAt(bytes, headBytes);
  const stream = streamOf(bytes, nameAt + 4, ends - 4);
  const options = optionsOf(bytes);
  if (options === null) return { op: 'append', tag, stream, records };
  return { op: 'append', tag, stream, records, ...options };
}

/**
 * Returns record `offset` (from 0) of an encoded append as a view, without decoding the others.
 * @throws WireError when the bytes are not an append or have no such record.
 */
export function peekRecord(bytes: Uint8Array, offset: number): Uint8Array {
  const ends = endsBehind(bytes, nameOfAppend(bytes));
  const count = u32At(bytes, ends - 4);
  if (!(offset >= 0 && offset < count)) throw new WireError(`no record ${offset} of ${count}`);
  const data = ends + 4 * count;
  const start = offset === 0 ? 0 : u32At(bytes, ends + 4 * (offset - 1));
  const end = u32At(bytes, ends + 4 * offset);
  if (start > end) throw new WireError('ends of records that fall');
  return view(bytes, data + start, end - start);
}

/** The key of the records of an encoded append, without decoding them; undefined: they have
 * none. */
export function peekKey(bytes: Uint8Array): string | undefined {
  return optionsOf(bytes)?.key;
}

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

/** Each flag except `hasKey` stands for one number. */
function numberBytes(flags: number): number {
  let bytes = 0;
  for (let rest = flags & ~hasKey; rest > 0; rest >>= 1) bytes += 8 * (rest & 1);
  return bytes;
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

/** Decodes the optional fields, after `nameOfAppend` has checked the flags; null: there are
 * none. */
function optionsOf(bytes: Uint8Array): AppendOptions | null {
  const at = headBytes + (bytes[2] === 0 ? 0 : tagBytes);
  const flags = bytes[at] as number;
  if (flags === 0) return null;
  const reader = new ByteReader(bytes, at + 1);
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

/** Returns the position of the length of the stream's name. */
function nameOfAppend(bytes: Uint8Array): number {
  if (bytes.length < headBytes || bytes[0] !== appendCode || bytes[1] !== commandVersion) {
    throw new WireError('not an append command');
  }
  const tagFlag = bytes[2] as number;
  if (tagFlag > 1) throw new WireError(`a flag of value ${tagFlag}`);
  const flagsAt = headBytes + (tagFlag === 1 ? tagBytes : 0);
  return flagsAt + optionsLength(bytes, flagsAt);
}

/** The size of the optional fields with their flags. */
function optionsLength(bytes: Uint8Array, at: number): number {
  const flags = bytes[at] ?? 0;
  let length = 1 + numberBytes(flags);
  if ((flags & hasClaim) !== 0) length += 5 + u32At(bytes, at + length);
  if ((flags & hasKey) !== 0) length += 4 + u32At(bytes, at + length);
  return length;
}

/** Returns the start of the complete table of ends. The four bytes before it are the count. */
function endsBehind(bytes: Uint8Array, nameAt: number): number {
  // Bytes after the end count as zero, and positions only grow, so one check at the end is enough.
  const ends = nameAt + 8 + u32At(bytes, nameAt);
  if (ends + 4 * u32At(bytes, ends - 4) > bytes.length) throw new WireError('an append is cut');
  return ends;
}

/** Name and bytes of the last decoded stream: often the next append is for the same one. */
let lastStream = '';
let lastStreamBytes = new Uint8Array(0);

function streamOf(bytes: Uint8Array, start: number, end: number): string {
  const known = lastStreamBytes;
  let same = end - start === known.length;
  for (let i = 0; same && i < known.length; i++) same = bytes[start + i] === known[i];
  if (same) return lastStream;
  const stream = decodeUtf8(bytes, start, end);
  if (stream === null) throw new WireError('the name of a stream is not well-formed UTF-8');
  lastStream = stream;
  lastStreamBytes = new Uint8Array(bytes.subarray(start, end));
  return stream;
}

function tagAt(bytes: Uint8Array, at: number): SessionTag {
  return {
    session: u64At(bytes, at),
    sequence: u64At(bytes, at + 8),
    acknowledgedBelow: u64At(bytes, at + 16),
  };
}

/** Bytes beyond the end count as zero. */
function u32At(bytes: Uint8Array, at: number): number {
  return (
    ((bytes[at] as number) |
      ((bytes[at + 1] as number) << 8) |
      ((bytes[at + 2] as number) << 16) |
      ((bytes[at + 3] as number) << 24)) >>>
    0
  );
}

function u64At(bytes: Uint8Array, at: number): number {
  const high = u32At(bytes, at + 4);
  if (high > highMax) throw new WireError('a number above 2^53 - 1');
  return high * two32 + u32At(bytes, at);
}

/** Without `subarray`: that of a Buffer returns a Buffer, which is slower to create and to read. */
function view(bytes: Uint8Array, start: number, count: number): Uint8Array {
  if (start + count > bytes.length) throw new WireError('a record is cut');
  return new Uint8Array(bytes.buffer, bytes.byteOffset + start, count);
}

// ---- everything else ----

const streamName = text(commandBytesMax, 'stream');

/** Longest name of a stream in a snapshot, bytes (commands/stream-name.ts). */
const nameBytesMax = 255;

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

const commands: CommandFormats<StreamCommand> = {
  append: {
    code: appendCode,
    weight: 'adds',
    bytesOf: appendBytes,
    body: { write: writeAppend, read: (reader) => decodeAppend(reader.takeAll()) },
  },
  changeStream: {
    code: 8,
    weight: ({ stream, change }, hasStream) => {
      if (change.kind === 'trim') return 'frees';
      if (change.kind === 'openView' || !hasStream(stream)) return 'adds';
      return change.kind === 'setRetention' ? 'frees' : 'keeps';
    },
    body: record({ tag: sessionTag, stream: streamName, change: changes, existedAt: maybe(u64) }),
  },
  deleteStream: {
    code: 33,
    weight: 'frees',
    body: record({ tag: sessionTag, stream: streamName, existedAt: maybe(u64) }),
  },
};

const retention = record<Retention>({
  recordsMax: u64OrNull,
  bytesMax: u64OrNull,
  ageMillisMax: u64OrNull,
});

const streamView = record<StreamView>({ view: u64, firstSeq: u64, endSeq: u64OrNull });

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

const appended: Variants<StreamReply, 'kind'>['appended']['body'] = {
  write: (writer, { index, term, firstSeq, lastSeq }) => {
    writer.u64(index);
    writer.u64(term);
    writer.u64(firstSeq);
    writer.u64(lastSeq);
  },
  read: (reader) => {
    const [index, term] = [reader.u64(), reader.u64()];
    return { index, term, firstSeq: reader.u64(), lastSeq: reader.u64() };
  },
};

const replies: Variants<StreamReply, 'kind'> = {
  appended: { code: 3, body: appended },
  streamChanged: { code: 8, body: record({ ...place, state: streamState }) },
  streamDeleted: { code: 33, body: record({ ...place, records: u64, groups: u64 }) },
};

const listState = record<ListState>({ front: u64, tailAt: u64, tail: numbers });

const offsets = record<OffsetIndexState>({
  firstSeq: u64,
  nextSeq: u64,
  lastIndex: u64,
  runs: listState,
});

const times = record<TimeIndexState>({
  totalBytes: u64,
  frontBytes: u64,
  totalCharged: u64,
  frontCharged: u64,
  lastMillis: u64,
  marks: listState,
});

const storedName = text(nameBytesMax, 'stream name');

const rows: RowFormats<StreamRows> = {
  streamTable: { code: 11, body: record({ lastOwner: u64, firstGarbage: u64, nextGarbage: u64 }) },
  deletions: {
    code: 12,
    body: record({ count: u64, lastIndex: u64, index: u64, recordIndex: u64 }),
  },
  aging: { code: 23, body: record({ after: storedName }) },
  reading: { code: 22, body: record({ index: u64, uptimeMillis: u64 }) },
  stream: {
    code: 9,
    body: record({
      name: storedName,
      id: u64,
      owner: u64,
      fence: u64,
      retention,
      lastKeyedSeq: u64,
      lastDelayedSeq: u64,
      lastTrim: optional(record<Trim>({ recordIndex: u64, index: u64 })),
      offsets,
      times,
    }),
  },
  views: {
    code: 10,
    place: 'among',
    body: record({ views: list(u16, streamView, streamPartMax, 'views') }),
  },
};

/** Encodes and decodes the commands, replies and rows of streams. */
export const streamFormat = { commands, replies, rows };
