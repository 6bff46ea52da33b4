/**
 * Encodes machine commands as they are in log entries: op u8 · version u8 · body. The tables of the
 * machine's kinds of state describe the bodies (state/formats.ts). The byte fields of a decoded
 * command share memory with the input. Only WireError is thrown. The machine checks the contents of
 * a command (names, sizes of keys).
 */

import { assert } from '../../../core/base/assert.ts';
import { ByteReader } from '../../../core/base/encoding/byte-reader.ts';
import { ByteWriter } from '../../../core/base/encoding/byte-writer.ts';
import { bodyReader, encode } from '../../../core/base/encoding/format.ts';
import { WireError } from '../../../core/base/encoding/wire-error.ts';
import { unlessThrown } from '../../../core/base/errors.ts';
import { commandBytesMax } from '../../../core/base/limits.ts';
import { tryDecode } from '../../../core/machine/state-machine.ts';
import type { SessionTag } from '../../model/sessions/session-tag.ts';
import { commandVersion, headBytes, sessionTag } from '../command-format.ts';
import { commandFormats } from '../formats.ts';
import type { AuthChange } from './auth-commands.ts';
import { type Command, type KeptRecords, operationsOf } from './commands.ts';
import type { AppendOp } from './key-commands.ts';
import { sharedAppends } from './shared-entry.ts';

const writer = new ByteWriter();
const readBody = bodyReader<Command>('op', commandFormats, 'a command');

/**
 * Encodes a command. The returned bytes never change, and share a buffer with other commands.
 * @throws WireError when the command takes more than `commandBytesMax`, holds more than
 * `batchRecordsMax` records, or a number is no safe integer.
 */
export function encodeCommand(command: Command): Uint8Array {
  const { code, body } = commandFormats[command.op];
  // The writer is shared. An earlier call that threw half-way may have left bytes in it, which
  // would end up in front of this command.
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

const decoder = { decode: decodeCommand };

/** Like `decodeCommand`, but returns a WireError instead of throwing it. */
export function tryDecodeCommand(bytes: Uint8Array): Command | WireError {
  return tryDecode(decoder, bytes);
}

/** Whether an encoded command renews leases. */
export function isKeepalive(command: Uint8Array): boolean {
  return command[0] === commandFormats.renewLeases.code;
}

/** Returns the change of users or roles in an encoded command. Null: the bytes are another command,
 * or a command that this version cannot decode and therefore never applies. */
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

/** Returns record number `offset` (from 0) among those that one command has for `stream`; null: the
 * record was removed from the command by `onlyRecords`. In a shared entry, the records of rejected
 * and repeated appends count too. */
export type RecordsOfCommand = (stream: string, offset: number) => RecordContent | null;

/** The key of the empty records that stand in for removed ones, so that later records keep their
 * offsets. No real record has this key. */
const gapKey = '';
const gap: RecordContent = { data: new Uint8Array(0), key: gapKey };

/** Finds the records in an encoded command. @throws WireError as `decodeCommand` does. */
export function recordsIn(bytes: Uint8Array): RecordsOfCommand {
  if (bytes[0] === commandFormats.shared.code) return recordsInShared(bytes);
  const command = decodeCommand(bytes);
  const write = command.op === 'writeOnce' ? command.write : command;
  if (write.op === 'append') {
    const { records, key } = write;
    return (_, offset) => (records[offset] === undefined ? null : { data: records[offset], key });
  }
  const byStream = new Map<string, (RecordContent | null)[]>();
  // The entry does not say which branch was executed. But all appends to one stream must be in one
  // branch, so if a stream has records from this entry, all its appends were executed.
  for (const op of operationsOf(write)) {
    if (op.op !== 'append') continue;
    const records = byStream.getOrInsert(op.stream, []);
    for (const data of op.records) records.push(op.key === gapKey ? null : { data, key: op.key });
  }
  return (stream, offset) => byStream.get(stream)?.[offset] ?? null;
}

/** Decodes the appends to a stream only when a record of that stream is asked for. */
function recordsInShared(bytes: Uint8Array): RecordsOfCommand {
  const appends = sharedAppends(bytes);
  const decoded = new Map<string, readonly RecordContent[]>();
  const contentsOf = (append: Uint8Array): RecordContent[] => {
    const { records, key } = decodeCommand(append) as AppendOp;
    return records.map((data) => ({ data, key }));
  };
  return (stream, offset) => {
    if (!decoded.has(stream)) decoded.set(stream, appends.get(stream)?.flatMap(contentsOf) ?? []);
    return decoded.get(stream)?.[offset] ?? null;
  };
}

/**
 * Shrinks an encoded transaction or shared entry to the given records, to save space in the log.
 * `recordsIn` finds these records as before, but the result must never be applied. Successive
 * records with the same key share an append, so that a record takes the space that the cleaner
 * expects (streams/retained-records.ts).
 * @returns `bytes` itself if the command is neither, or if no space would be saved.
 * @throws WireError as `decodeCommand` does.
 */
export function onlyRecords(bytes: Uint8Array, kept: readonly KeptRecords[]): Uint8Array {
  const { txn, writeOnce, shared } = commandFormats;
  if (bytes[0] !== txn.code && bytes[0] !== writeOnce.code && bytes[0] !== shared.code)
    return bytes;
  const recordAt = recordsIn(bytes);
  const success: (AppendOp & { readonly records: Uint8Array[] })[] = [];
  const add = (stream: string, { data, key }: RecordContent): void => {
    const last = success.at(-1);
    if (last?.stream === stream && last.key === key) last.records.push(data);
    else success.push({ op: 'append', stream, records: [data], ...(key !== undefined && { key }) });
  };
  for (const { stream, spans } of kept) {
    let offset = 0;
    for (const [from, end] of spans) {
      for (; offset < end; offset++)
        add(stream, (offset >= from && recordAt(stream, offset)) || gap);
    }
  }
  // The gaps can make a command exceed its limit. Nothing would be saved then.
  const command = { op: 'txn', tag: null, compares: [], success, failure: [] } as const;
  const reduced = unlessThrown(() => encodeCommand(command)) ?? bytes;
  return reduced.length < bytes.length ? reduced : bytes;
}

/** Overwrites the session tag of an encoded command in place. The command must already have a
 * tag. */
export function retag(command: Uint8Array, tag: SessionTag): void {
  assert(command[headBytes] === 1, 'only a command with a tag can have another');
  command.set(encode(sessionTag, tag), headBytes);
}

function checkLength(size: number): void {
  if (size <= commandBytesMax) return;
  throw new WireError(`a command of ${size} bytes, more than the ${commandBytesMax} allowed`);
}
