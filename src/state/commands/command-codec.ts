/**
 * Encodes machine commands as they are in log entries: op u8 · version u8 · body. The tables of the
 * machine's kinds of state describe the bodies (state/formats.ts). Byte fields are views. Only
 * WireError is thrown. The machine checks the contents of a command (names, sizes of keys).
 */

import { assert } from '../../base/assert.js';
import { ByteReader } from '../../base/encoding/byte-reader.js';
import { ByteWriter } from '../../base/encoding/byte-writer.js';
import { bodyReader, encode } from '../../base/encoding/format.js';
import { WireError } from '../../base/encoding/wire-error.js';
import { commandBytesMax } from '../../base/limits.js';
import type { SessionTag } from '../../base/session-tag.js';
import { sessionTag } from '../command-format.js';
import { commandFormats } from '../formats.js';
import type { AuthChange } from './auth-commands.js';
import { type Command, operationsOf } from './commands.js';
import type { KeyOp, TxnOp } from './key-commands.js';

/** The version of the layout. */
const commandVersion = 1;

/** Bytes of op and version. */
const headBytes = 2;

const writer = new ByteWriter();
const readBody = bodyReader<Command>('op', commandFormats, 'a command');

/**
 * Writes a command. The bytes never change, and share a slab with their neighbours.
 * @throws WireError when it takes more than `commandBytesMax`, holds more than `batchRecordsMax`
 * records, or a number is no safe integer.
 */
export function encodeCommand(command: Command): Uint8Array {
  const { code, body } = commandFormats[command.op];
  // A command that failed half-way may have left its bytes.
  writer.discard();
  writer.u8(code);
  writer.u8(commandVersion);
  body.write(writer, command);
  checkLength(writer.length);
  return writer.finish();
}

/**
 * Reads a command; its byte fields are views of `bytes`, which must not change afterwards.
 * @throws WireError when the bytes are not one whole command that this version knows.
 */
export function decodeCommand(bytes: Uint8Array): Command {
  if (bytes.length < headBytes) throw new WireError('a command without op and version');
  checkLength(bytes.length);
  if (bytes[1] !== commandVersion) {
    throw new WireError(`a command of unknown version ${bytes[1]}`);
  }
  const reader = new ByteReader(bytes, headBytes);
  const command = readBody(bytes[0] as number, reader);
  reader.expectEnd(command.op);
  return command;
}

/** Like `decodeCommand`, but it returns the error. */
export function tryDecodeCommand(bytes: Uint8Array): Command | WireError {
  try {
    return decodeCommand(bytes);
  } catch (error) {
    if (error instanceof WireError) return error;
    throw error;
  }
}

/** The change of users or roles in an encoded command; null: it is another command, or one that
 * this version cannot read, and so never applies. */
export function authChangeIn(bytes: Uint8Array): AuthChange | null {
  if (bytes[0] !== commandFormats.changeAuth.code) return null;
  const command = tryDecodeCommand(bytes);
  return !(command instanceof WireError) && command.op === 'changeAuth' ? command.change : null;
}

/** The payload and key of a record. */
export interface RecordContent {
  readonly data: Uint8Array;
  readonly key: string | undefined;
}

/** Returns record `offset` (from 0) of a stream; null: `onlyRecords` has removed it. */
export type RecordsOfCommand = (stream: string, offset: number) => RecordContent | null;

/** Finds the records in an encoded command. @throws WireError as `decodeCommand` does. */
export function recordsIn(bytes: Uint8Array): RecordsOfCommand {
  const command = decodeCommand(bytes);
  const write = command.op === 'writeOnce' ? command.write : command;
  if (write.op === 'append') {
    const { records, key } = write;
    return (_, offset) => (records[offset] === undefined ? null : { data: records[offset], key });
  }
  const byStream = new Map<string, RecordContent[]>();
  // All appends to one stream are in one branch, so all of them were executed.
  for (const op of operationsOf(write)) {
    if (op.op !== 'append') continue;
    const records = byStream.get(op.stream) ?? [];
    byStream.set(op.stream, records);
    for (const data of op.records) records.push({ data, key: op.key });
  }
  return (stream, offset) => byStream.get(stream)?.[offset] ?? null;
}

/**
 * Reduces a transaction to its appends to these streams. `recordsIn` finds their records as before,
 * but the result must never be applied.
 * @returns `bytes` itself if it is another command, or if nothing is saved.
 * @throws WireError as `decodeCommand` does.
 */
export function onlyRecords(bytes: Uint8Array, streams: readonly string[]): Uint8Array {
  const { txn, writeOnce } = commandFormats;
  if (bytes[0] !== txn.code && bytes[0] !== writeOnce.code) return bytes;
  const command = decodeCommand(bytes);
  const write = command.op === 'writeOnce' ? command.write : command;
  if (write.op !== 'txn') return bytes;
  const reduced = encodeCommand({ ...onlyAppends(write, new Set(streams)), tag: null });
  return reduced.length < bytes.length ? reduced : bytes;
}

/** The nesting stays, because one list of all appends might be longer than a list may be. */
function onlyAppends({ success, failure }: TxnOp, streams: ReadonlySet<string>): TxnOp {
  const kept = (op: KeyOp): readonly KeyOp[] => {
    if (op.op === 'txn') return [onlyAppends(op, streams)];
    return op.op === 'append' && streams.has(op.stream) ? [op] : [];
  };
  return {
    op: 'txn',
    compares: [],
    success: success.flatMap(kept),
    failure: failure.flatMap(kept),
  };
}

/** Replaces the tag in the bytes of a command that has one. */
export function retag(command: Uint8Array, tag: SessionTag): void {
  assert(command[headBytes] === 1, 'only a command with a tag can have another');
  command.set(encode(sessionTag, tag), headBytes);
}

function checkLength(size: number): void {
  if (size <= commandBytesMax) return;
  throw new WireError(`a command of ${size} bytes, more than the ${commandBytesMax} allowed`);
}
