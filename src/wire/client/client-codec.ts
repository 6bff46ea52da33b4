/**
 * Encodes the native client protocol: each frame is one request or reply. It begins with type u8 ·
 * id u64. The numbers of types never change, and a new message gets a new one. Bytes at the end of
 * a frame have no length of their own. Commands have the same bytes as in the log, so a server
 * passes them on without decoding. Only WireError is thrown.
 */

import {
  batchRecordsMax,
  commandBytesMax,
  frameBytesMax,
  groupsMax,
  keyBytesMax,
  loginBytesMax,
  recordKeyBytesMax,
  streamsListedMax,
} from '../../base/limits.js';
import { oneLine } from '../../base/one-line.js';
import { authReportFormat } from '../../machine/auth/auth-format.js';
import type { GroupState } from '../../machine/commands/group-commands.js';
import type { RangeOp, TxnOp } from '../../machine/commands/key-commands.js';
import { reply as machineReply } from '../../machine/formats.js';
import { keyOp, keyResult, keyValue } from '../../machine/keys/key-format.js';
import { streamState } from '../../machine/streams/stream-format.js';
import { ByteReader } from '../bytes/byte-reader.js';
import { ByteWriter } from '../bytes/byte-writer.js';
import {
  bytes,
  type Fields,
  type Format,
  flag,
  leaseId,
  leaseIds,
  list,
  maybe,
  numbers,
  optional,
  record,
  rest,
  text,
  u32,
  u64,
  union,
  word,
} from '../bytes/format.js';
import {
  error,
  messageBytesMax,
  readLine,
  readLines,
  writeLines,
} from '../bytes/refusal-format.js';
import { nameBytesMax } from '../bytes/text-limits.js';
import { WireError } from '../bytes/wire-error.js';
import type {
  ClientReply,
  ClientRequest,
  Consistency,
  FollowOrigin,
  LeaseStatus,
  Login,
  NamedRecord,
  NamedStream,
  PrefixPosition,
  ReadRange,
  StreamRecord,
  WatchRow,
} from './client-messages.js';
import { decodeStatus, encodeStatus } from './cluster-status-codec.js';
import { decodeReport, encodeReport, type OperatorReport } from './report-codec.js';
import { decodeWelcome, encodeWelcome } from './welcome-codec.js';

/** Most addresses in a `goAway`, of all servers together. */
const goAwayAddressesMax = 256;

/** Longest name of a stream that is read, bytes; the machine's own limit is lower. */
const streamBytesMax = 1024;

/** Longest text that sets a policy, bytes. */
const policyTextBytesMax = 4096;

const headBytes = 9;

const id = { id: u64 };

/** The id of a message that expects no answer, or answers no request. */
const noId: Fields<{ readonly id: 0 }> = {
  id: {
    write: (writer, value) => writer.u64(value),
    read: (reader) => {
      if (reader.u64() !== 0) throw new WireError('a notice with the id of a request');
      return 0;
    },
  },
};

const stream = text(streamBytesMax, 'stream');
const name = text(nameBytesMax, 'name');
const key = bytes(keyBytesMax, 'key');

/** A value with a codec of its own, up to the end of the frame. */
function whole<T>(encode: (value: T) => Uint8Array, decode: (bytes: Uint8Array) => T): Format<T> {
  return {
    write: (writer, value) => rest.write(writer, encode(value)),
    read: (reader) => decode(rest.read(reader)),
  };
}

const consistency: Format<Consistency> = {
  write: (writer, value) => {
    if (typeof value === 'string') return writer.u8(value === 'linearizable' ? 1 : 0);
    writer.u8(2);
    writer.u64(value.maxStalenessMillis);
  },
  read: (reader) => {
    const kind = reader.u8();
    if (kind === 2) return { maxStalenessMillis: reader.u64() };
    if (kind > 2) throw new WireError(`a freshness of unknown kind ${kind}`);
    return kind === 1 ? 'linearizable' : 'stale';
  },
};

/** A flag, then a sequence (0) or a time (1). */
const start: Format<ReadRange['from']> = {
  write: (writer, from) => {
    writer.u8('seq' in from ? 0 : 1);
    writer.u64('seq' in from ? from.seq : from.timeMillis);
  },
  read: (reader) => (flag.read(reader) ? { timeMillis: reader.u64() } : { seq: reader.u64() }),
};

const recordKey = maybe(text(recordKeyBytesMax, 'key'));
const readRange = record<ReadRange>({
  from: start,
  backwards: flag,
  limit: u64,
  bytesMax: u64,
  key: recordKey,
  existedAt: maybe(u64),
});
const position = record<PrefixPosition>({ index: u64, stream, seq: u64, beganAt: optional(u64) });

const question: Format<RangeOp | TxnOp> = {
  write: (writer, op) => keyOp.write(writer, op),
  read: (reader) => {
    const op = keyOp.read(reader);
    if (op.op !== 'range' && op.op !== 'txn') throw new WireError('a write among questions');
    return op;
  },
};

const secret = text(loginBytesMax, 'a name, a password or a token');

/** A flag, then a name and a password (0) or a token (1). */
const login: Format<Login> = {
  write: (writer, value) => {
    flag.write(writer, 'token' in value);
    const parts = 'token' in value ? [value.token] : [value.user, value.password];
    for (const part of parts) secret.write(writer, part);
  },
  read: (reader) => {
    if (flag.read(reader)) return { token: secret.read(reader) };
    return { user: secret.read(reader), password: secret.read(reader) };
  },
};

const origin = record<FollowOrigin>({ sharedIndex: u64, index: u64, term: u64, timeMillis: u64 });
const place = record({ entriesAfter: u64, fileOffset: u64 });

const request = union<ClientRequest, 'type'>(
  'type',
  {
    command: { code: 1, body: record({ ...id, command: rest }) },
    read: { code: 2, body: record({ ...id, stream, range: readRange, consistency }) },
    follow: {
      code: 3,
      body: record({
        ...id,
        stream,
        fromSeq: u64,
        credit: u64,
        origin: maybe(origin),
        key: recordKey,
        existedAt: maybe(u64),
      }),
    },
    followPrefix: { code: 30, body: record({ ...id, prefix: stream, position, credit: u64 }) },
    awaitGroup: { code: 31, body: record({ ...id, stream, group: stream }) },
    groups: { code: 32, body: record({ ...id, stream, consistency }) },
    auth: { code: 50, body: record({ ...id, consistency }) },
    login: { code: 51, body: record({ ...noId, login }) },
    credit: { code: 4, body: record({ ...id, amount: u64 }) },
    cancel: { code: 5, body: record(id) },
    status: { code: 8, body: record(id) },
    transferLeader: { code: 9, body: record({ ...id, to: name }) },
    removeMember: { code: 10, body: record({ ...id, name, force: flag }) },
    consoleLink: { code: 90, body: record(id) },
    plan: { code: 11, body: record(id) },
    why: { code: 12, body: record({ ...id, name }) },
    history: { code: 13, body: record(id) },
    policy: { code: 14, body: record(id) },
    setPolicy: { code: 15, body: record({ ...id, text: text(policyTextBytesMax, 'policy') }) },
    leave: { code: 16, body: record({ ...id, name }) },
    tail: { code: 19, body: record({ ...id, stream, consistency }) },
    streams: {
      code: 20,
      body: record({ ...id, prefix: stream, after: stream, limit: u64, consistency }),
    },
    readKeys: { code: 21, body: record({ ...id, op: question, consistency }) },
    seen: { code: 22, body: record({ ...noId, index: u64 }) },
    lease: { code: 40, body: record({ ...id, lease: leaseId, withKeys: flag, consistency }) },
    leases: { code: 41, body: record({ ...id, after: leaseId, limit: u64, consistency }) },
    watch: {
      code: 42,
      body: record({
        ...id,
        key,
        end: optional(key),
        only: word([null, 'put', 'delete'] as const),
        previous: flag,
        revision: u64,
        credit: u64,
      }),
    },
    progress: { code: 43, body: record(id) },
    backup: { code: 60, body: record({ ...id, backup: u64, after: optional(place), consistency }) },
  },
  'a request',
);

type Records = Extract<ClientReply, { readonly type: 'records' }>;

/** Bytes of the stream's id, next and first sequence, flag and count, before the records. */
const tableHeadBytes = 29;

/** Bytes of a record's numbers, of the length of its data, and of the flag for its key. */
const recordHeadBytes = 37;

/** Encoded by hand, because readers receive mostly these. */
const streamRecord: Format<StreamRecord> = {
  write: (writer, each) => {
    writer.u64(each.seq);
    writer.u64(each.index);
    writer.u64(each.term);
    writer.u64(each.timeMillis);
    writer.bytes(each.data, commandBytesMax, 'record');
    recordKey.write(writer, each.key as string);
  },
  read: (reader) => {
    const read = {
      seq: reader.u64(),
      index: reader.u64(),
      term: reader.u64(),
      timeMillis: reader.u64(),
      data: reader.bytes(commandBytesMax, 'record'),
    };
    const named = recordKey.read(reader);
    return named === undefined ? read : { ...read, key: named };
  },
};

const prefixRecord: Format<NamedRecord> = {
  write: (writer, each) => {
    streamRecord.write(writer, each);
    stream.write(writer, each.stream);
  },
  read: (reader) => ({ ...streamRecord.read(reader), stream: stream.read(reader) }),
};

const records = record<Omit<Records, 'type'>>({
  ...id,
  streamId: u64,
  nextSeq: u64,
  firstSeq: u64,
  complete: flag,
  records: list(u32, streamRecord, batchRecordsMax, 'records'),
});

/** The length of a records reply without its keys, bytes. @throws WireError when that is over a
 * frame. */
function recordsBytes({ records: rows }: Records): number {
  let size = headBytes + tableHeadBytes + rows.length * recordHeadBytes;
  for (let i = 0; i < rows.length; i++) size += (rows[i] as StreamRecord).data.length;
  checkSize(size, frameBytesMax, 'records');
  return size;
}

const answer: Format<Extract<ClientReply, { readonly type: 'keysRead' }>['result']> = {
  write: (writer, result) => keyResult.write(writer, result),
  read: (reader) => {
    const result = keyResult.read(reader);
    if (result.kind === 'range' || result.kind === 'txn') return result;
    throw new WireError('the result of a write among answers');
  },
};

const kinds: readonly WatchRow['kind'][] = ['put', 'delete', 'previous'];
const watchRow = record<WatchRow>({ kind: word(kinds), pair: keyValue });
const watched = {
  revision: u64,
  more: flag,
  rows: list(u32, watchRow, Number.POSITIVE_INFINITY, 'rows'),
};

/** Bytes of a row's kind, lengths and numbers. */
const rowHeadBytes = 41;

/** How much of a watch's credit a row uses, bytes; both sides compute it alike. */
export function watchedBytes({ pair }: WatchRow): number {
  return rowHeadBytes + pair.key.length + pair.value.length;
}

const group = record<GroupState>({
  name: stream,
  firstOpenSeq: u64,
  waiting: u64,
  held: u64,
  delayed: u64,
  trimmed: u64,
});
const named = record<NamedStream>({ name: stream, state: streamState });
const leaseStatus = record<LeaseStatus>({
  lease: leaseId,
  ttlMillis: u64,
  remainingMillis: u64,
  more: flag,
  keys: list(u32, key, Number.POSITIVE_INFINITY, 'keys'),
});

const message: Format<string> = {
  write: (writer, value) =>
    writer.utf8(oneLine(value, messageBytesMax), messageBytesMax, 'message'),
  read: (reader) => readLine(reader, messageBytesMax, 'message'),
};

const addresses: Format<readonly string[]> = {
  write: (writer, value) => writeLines(writer, value.slice(0, goAwayAddressesMax)),
  read: (reader) => readLines(reader, goAwayAddressesMax),
};

/** A report as JSON (report-codec.ts). */
function report<R extends OperatorReport>(type: R['type']): Format<Omit<R, 'type'> & Asked> {
  return {
    write: (writer, value) => {
      writer.u64(value.id);
      rest.write(writer, encodeReport({ ...value, type } as unknown as R));
    },
    read: (reader) => ({ id: reader.u64(), ...(decodeReport(type, rest.read(reader)) as R) }),
  };
}

interface Asked {
  readonly id: number;
}

type Report<Type> = Extract<OperatorReport, { readonly type: Type }>;

const reply = union<ClientReply, 'type'>(
  'type',
  {
    refused: { code: 1, body: record({ ...id, error }) },
    commandReply: { code: 2, body: record({ ...id, reply: machineReply }) },
    records: { code: 3, body: records },
    prefixRecords: {
      code: 30,
      body: record({
        ...id,
        beganAt: u64,
        records: list(u32, prefixRecord, batchRecordsMax, 'records'),
      }),
    },
    deliverable: { code: 31, body: record(id) },
    groups: { code: 32, body: record({ ...id, groups: list(u32, group, groupsMax, 'groups') }) },
    auth: { code: 50, body: record({ ...id, report: authReportFormat }) },
    status: { code: 5, body: record({ ...id, status: whole(encodeStatus, decodeStatus) }) },
    done: { code: 6, body: record({ ...id, message }) },
    goAway: { code: 7, body: record({ ...noId, error, addresses }) },
    plan: { code: 8, body: report<Report<'plan'>>('plan') },
    why: { code: 9, body: report<Report<'why'>>('why') },
    history: { code: 10, body: report<Report<'history'>>('history') },
    policy: { code: 11, body: report<Report<'policy'>>('policy') },
    tail: { code: 13, body: record({ ...id, state: streamState }) },
    streams: {
      code: 14,
      body: record({ ...id, more: flag, streams: list(u32, named, streamsListedMax, 'streams') }),
    },
    keysRead: { code: 15, body: record({ ...id, revision: u64, result: answer }) },
    shown: { code: 16, body: record({ ...noId, index: u64 }) },
    lease: { code: 40, body: record({ ...id, state: leaseStatus }) },
    leases: { code: 41, body: record({ ...id, more: flag, leases: leaseIds }) },
    watched: { code: 42, body: record({ ...id, ...watched }) },
    progress: { code: 43, body: record({ ...id, revision: u64, behind: numbers }) },
    watchedAlike: { code: 44, body: record({ ...id, others: numbers, ...watched }) },
    welcome: {
      code: 45,
      body: {
        write: (writer, value) => {
          noId.id.write(writer, value.id);
          rest.write(writer, encodeWelcome(value));
        },
        read: (reader) => ({ id: noId.id.read(reader), ...decodeWelcome(rest.read(reader)) }),
      },
    },
    backup: { code: 60, body: record({ ...id, frame: rest }) },
  },
  'a reply',
);

const writer = new ByteWriter();

/** Writes a request. @throws WireError when it does not fit a frame, or a field is over its limit
 * or no safe integer. */
export function encodeRequest(value: ClientRequest): Uint8Array {
  const isCommand = value.type === 'command';
  if (isCommand) checkSize(value.command.length, commandBytesMax, 'a command');
  return encode(request, value, isCommand ? headBytes + value.command.length : 0);
}

/** Reads a request; byte fields are views. @throws WireError when the frame is not one whole
 * request. */
export function decodeRequest(frame: Uint8Array): ClientRequest {
  const value = decode(request, frame);
  if (value.type === 'command') checkSize(value.command.length, commandBytesMax, 'a command');
  return value;
}

/** Writes a reply. @throws WireError when it does not fit a frame or a number is no safe
 * integer. */
export function encodeReply(value: ClientReply): Uint8Array {
  return encode(reply, value, value.type === 'records' ? recordsBytes(value) : 0);
}

/** Neighbouring small fields of a long reply share one copy of this many bytes. A buffer for each
 * field took more than half of the time of a client that reads a stream. */
const pieceBytes = 4096;

/** The first so many small fields of a reply get a copy of their own. */
const ownCopiesMax = 16;

/** Copies byte fields that fill less than half of their buffer. A program may keep a value for
 * long, and a view would keep the whole reply in memory. */
class CopyingReader extends ByteReader {
  readonly #frame: Uint8Array;
  /** The last shared copy, and where in the frame it begins. */
  #piece: Uint8Array | null = null;
  #pieceAt = 0;
  #smallFields = 0;

  constructor(frame: Uint8Array) {
    super(frame);
    this.#frame = frame;
  }

  override bytes(bytesMax: number, name: string): Uint8Array {
    const view = super.bytes(bytesMax, name);
    if (view.length * 2 >= view.buffer.byteLength) return view;
    const end = this.position;
    const start = end - view.length;
    const isSmall = view.length > 0 && view.length * 4 <= pieceBytes;
    if (!isSmall || ++this.#smallFields <= ownCopiesMax) return this.#copy(start, end);
    if (this.#piece === null || end > this.#pieceAt + pieceBytes) {
      this.#piece = this.#copy(start, start + pieceBytes);
      this.#pieceAt = start;
    }
    return this.#piece.subarray(start - this.#pieceAt, end - this.#pieceAt);
  }

  /** Not `frame.slice`, which does not copy a Buffer. */
  #copy(start: number, end: number): Uint8Array {
    return Uint8Array.prototype.slice.call(this.#frame, start, end);
  }
}

/** Reads a reply. @throws WireError when the frame is not one whole reply. */
export function decodeReply(frame: Uint8Array): ClientReply {
  return decode(reply, frame, CopyingReader);
}

/** @param size of a large message, so that it is written without a copy; else 0. */
function encode<T>(format: Format<T>, value: T, size: number): Uint8Array {
  // A message that failed half-way may have left its bytes.
  writer.discard();
  writer.ensure(size);
  format.write(writer, value);
  checkSize(writer.length, frameBytesMax, 'a message');
  return writer.finish();
}

function decode<T>(
  format: Format<T>,
  frame: Uint8Array,
  Reader: new (frame: Uint8Array) => ByteReader = ByteReader,
): T {
  checkSize(frame.length, frameBytesMax, 'a message');
  const reader = new Reader(frame);
  const value = format.read(reader);
  reader.expectEnd('a message');
  return value;
}

function checkSize(size: number, max: number, what: string): void {
  if (size > max) throw new WireError(`${what}: ${size}, more than the ${max} allowed`);
}
