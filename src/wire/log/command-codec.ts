/**
 * Encodes machine commands as they are in log entries: op u8 · version u8 · body. The tables of the
 * machine's kinds of state describe the bodies (machine/formats.ts). Byte fields are views. Only
 * WireError is thrown. The machine checks the contents of a command (names, sizes of keys).
 */

import { assert } from '../../base/assert.js';
import { commandBytesMax } from '../../base/limits.js';
import type { Command } from '../../machine/commands/commands.js';
import { leavesOf } from '../../machine/commands/key-commands.js';
import type { SessionTag } from '../../machine/commands/session-tag.js';
import { commandFormats } from '../../machine/formats.js';
import {
  appendCode,
  commandVersion,
  decodeAppend,
  peekKey,
  peekRecord,
} from '../../machine/streams/stream-format.js';
import { ByteReader } from '../bytes/byte-reader.js';
import { ByteWriter } from '../bytes/byte-writer.js';
import { bodyReader } from '../bytes/format.js';
import { WireError } from '../bytes/wire-error.js';

/** op, version, flag of the tag; and the tag itself. */
const headBytes = 3;
const tagBytes = 24;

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

/** The payload and key of a record. */
export interface RecordContent {
  readonly data: Uint8Array;
  readonly key: string | undefined;
}

/**
 * Returns the records of one stream in an encoded command, by their offset from 0. The result
 * throws WireError for a record that does not exist.
 */
export function recordsIn(bytes: Uint8Array, stream: string): (offset: number) => RecordContent {
  if (bytes[0] === appendCode) {
    const key = peekKey(bytes);
    return (offset) => ({ data: peekRecord(bytes, offset), key });
  }
  const command = decodeCommand(bytes);
  const write = command.op === 'writeOnce' ? command.write : command;
  // All appends to one stream are in one branch, so all of them were executed.
  const ops = write.op === 'txn' || write.op === 'append' ? leavesOf(write) : [];
  const records = ops.flatMap((op) =>
    op.op === 'append' && op.stream === stream
      ? op.records.map((data) => ({ data, key: op.key }))
      : [],
  );
  return (offset) => {
    const found = records[offset];
    if (found === undefined) throw new WireError(`no record ${offset} of ${records.length}`);
    return found;
  };
}

/** Replaces the tag in the bytes of a command that has one. */
export function retag(command: Uint8Array, tag: SessionTag): void {
  assert(command[headBytes - 1] === 1, 'only a command with a tag can have another');
  const view = new DataView(command.buffer, command.byteOffset + headBytes, tagBytes);
  for (const [i, value] of [tag.session, tag.sequence, tag.acknowledgedBelow].entries()) {
    view.setUint32(8 * i, value % two32, true);
    view.setUint32(8 * i + 4, Math.floor(value / two32), true);
  }
}

function checkLength(size: number): void {
  if (size <= commandBytesMax) return;
  throw new WireError(`a command of ${size} bytes, more than the ${commandBytesMax} allowed`);
}
