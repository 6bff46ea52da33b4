/**
 * Encodes machine commands as they are in log entries: op u8 · version u8 · body. The tables of the
 * machine's kinds of state describe the bodies (machine/formats.ts). Byte fields are views. Only
 * WireError is thrown. The machine checks the contents of a command (names, sizes of keys).
 */

import { assert } from '../../base/assert.js';
import { commandBytesMax } from '../../base/limits.js';
import { ByteReader } from '../../encoding/byte-reader.js';
import { ByteWriter } from '../../encoding/byte-writer.js';
import { bodyReader } from '../../encoding/format.js';
import { WireError } from '../../encoding/wire-error.js';
import type { AuthChange } from '../../machine/commands/auth-commands.js';
import type { Command } from '../../machine/commands/commands.js';
import { type KeyOp, leavesOf, type TxnOp } from '../../machine/commands/key-commands.js';
import type { SessionTag } from '../../machine/commands/session-tag.js';
import { commandFormats } from '../../machine/formats.js';
import {
  appendCode,
  commandVersion,
  decodeAppend,
  peekKey,
  peekRecord,
} from '../../machine/streams/stream-format.js';

/** op, version, and the flag of the tag. */
const headBytes = 3;

const two32 = 0x1_0000_0000;

const writer = new ByteWriter();
const readBody = bodyReader<Command>('op', commandFormats, 'a command');

/**
 * Writes a command. The bytes never change, and share a slab with their neighbours.
 * @throws WireError when it takes more than `commandBytesMax`, holds more than `batchRecordsMax`
 * records, or a number is no safe integer.
 */
export function encodeCommand(command: Command): Uint8Array {
  const { code, bytesOf, body } = commandFormats[command.op];
  // A command that failed half-way may have left its bytes.
  writer.discard();
  if (bytesOf !== undefined) {
    const size = bytesOf(command as never);
    checkLength(size);
    writer.ensure(size);
  }
  writer.u8(code);
  writer.u8(commandVersion);
  body.write(writer, command as never);
  checkLength(writer.length);
  return writer.finish();
}

/**
 * Reads a command; its byte fields are views of `bytes`, which must not change afterwards.
 * @throws WireError when the bytes are not one whole command that this version knows.
 */
export function decodeCommand(bytes: Uint8Array): Command {
  if (bytes.length < 2) throw new WireError('a command without op and version');
  checkLength(bytes.length);
  if (bytes[1] !== commandVersion) {
    throw new WireError(`a command of unknown version ${bytes[1]}`);
  }
  // Appends are the most frequent commands, and need no reader.
  if (bytes[0] === appendCode) return decodeAppend(bytes);
  const reader = new ByteReader(bytes, 2);
  const command = readBody(bytes[0] as number, reader);
  reader.expectEnd(command.op);
  return command;
}

/** The change of users or roles in an encoded command; null: it is another command, or one that
 * this version cannot read, and so never applies. */
export function authChangeIn(bytes: Uint8Array): AuthChange | null {
  if (bytes[0] !== commandFormats.changeAuth.code) return null;
  try {
    const command = decodeCommand(bytes);
    return command.op === 'changeAuth' ? command.change : null;
  } catch (error) {
    if (error instanceof WireError) return null;
    throw error;
  }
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
  if (bytes[0] === appendCode) {
    const key = peekKey(bytes);
    return (_, offset) => ({ data: peekRecord(bytes, offset), key });
  }
  const command = decodeCommand(bytes);
  const write = command.op === 'writeOnce' ? command.write : command;
  const byStream = new Map<string, RecordContent[]>();
  // All appends to one stream are in one branch, so all of them were executed.
  for (const op of write.op === 'txn' || write.op === 'append' ? leavesOf(write) : []) {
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
  assert(command[headBytes - 1] === 1, 'only a command with a tag can have another');
  writeU64(command, headBytes, tag.session);
  writeU64(command, headBytes + 8, tag.sequence);
  writeU64(command, headBytes + 16, tag.acknowledgedBelow);
}

/** Not by a DataView, which takes longer to make than this takes. */
function writeU64(bytes: Uint8Array, at: number, value: number): void {
  const high = Math.floor(value / two32);
  for (let i = 0; i < 4; i++) {
    bytes[at + i] = value >>> (8 * i);
    bytes[at + 4 + i] = high >>> (8 * i);
  }
}

function checkLength(size: number): void {
  if (size <= commandBytesMax) return;
  throw new WireError(`a command of ${size} bytes, more than the ${commandBytesMax} allowed`);
}
