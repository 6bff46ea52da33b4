/**
 * Encodes errors, in replies and in the frames of the client and peer protocols. Each error code
 * has a fixed number, which is never used again. Layout, little-endian: code u8 · flags u8 (1
 * leader, 2 retryAfterMillis, 4 expected) · message · those.
 */

import { assert } from '../base/assert.js';
import type { ErrorCode, ErrorDetails, ErrorInfo } from '../base/errors.js';
import { isOneLine, oneLine } from '../base/one-line.js';
import { addressBytesMax, addressesMax, addressList } from './address-list.js';
import type { ByteReader } from './byte-reader.js';
import type { ByteWriter } from './byte-writer.js';
import type { Format } from './format.js';
import { nameBytesMax } from './text-limits.js';
import { WireError } from './wire-error.js';

/** Longest message of an error, bytes; a longer one is cut. */
export const messageBytesMax = 1024;

/** By number: the order is part of the format. */
const errorCodes: readonly (ErrorCode | null)[] = [
  null,
  'NOT_LEADER',
  'NO_LEADER',
  'OVERLOADED',
  'LEADER_CHANGED',
  'TIMEOUT',
  'DISCONNECTED',
  'STOPPING',
  'NOT_MEMBER',
  'SESSION_EXPIRED',
  'OUT_OF_ORDER',
  'REPLY_FORGOTTEN',
  'TOO_LARGE',
  'BAD_REQUEST',
  'NOT_FOUND',
  'CONFLICT',
  'CHANGE_IN_PROGRESS',
  'CHANGE_REFUSED',
  'WRONG_CLUSTER',
  'DAMAGED',
  'DISK_FAILED',
  'SEALED',
  'FENCED',
  'TRIMMED',
  'UPGRADE_PENDING',
  'COMPACTED',
  'FUTURE_REVISION',
  'DUPLICATE_KEY',
  'TOO_MANY_OPS',
  'LEASE_NOT_FOUND',
  'LOCKED',
  'STATE_FULL',
  'BEHIND',
  'UNAUTHENTICATED',
  'LOGIN_EXPIRED',
  'PERMISSION_DENIED',
];

const hasLeader = 1;
const hasRetryAfter = 2;
const hasExpected = 4;

/** An error. */
export const error: Format<ErrorInfo> = { write: writeError, read: readError };

/** Writes an error. A message or a list of addresses over its limit is cut. */
function writeError(writer: ByteWriter, rejected: ErrorInfo): void {
  const code = errorCodes.indexOf(rejected.code);
  assert(code > 0, `every code has its number: ${rejected.code}`);
  const { leader, retryAfterMillis, expected } = rejected;
  writer.u8(code);
  writer.u8(
    (leader === undefined ? 0 : hasLeader) |
      (retryAfterMillis === undefined ? 0 : hasRetryAfter) |
      (expected === undefined ? 0 : hasExpected),
  );
  writer.utf8(oneLine(rejected.message, messageBytesMax), messageBytesMax, 'message');
  if (leader !== undefined) {
    writer.utf8(oneLine(leader.name, nameBytesMax), nameBytesMax, 'leader name');
    writeLines(writer, addressList(leader.addresses));
  }
  if (retryAfterMillis !== undefined) writer.u64(Math.ceil(retryAfterMillis));
  if (expected !== undefined) writer.u64(expected);
}

/** Reads an error. @throws WireError when its bytes are cut, too long or of an unknown code. */
function readError(reader: ByteReader): ErrorInfo {
  const number = reader.u8();
  const code = errorCodes[number] ?? null;
  if (code === null) throw new WireError(`an error of unknown code ${number}`);
  const flags = reader.u8();
  if (flags > 7) throw new WireError(`an error with unknown flags ${flags}`);
  const message = readLine(reader, messageBytesMax, 'message');
  const details: { -readonly [Key in keyof ErrorDetails]: ErrorDetails[Key] } = {};
  if ((flags & hasLeader) !== 0) {
    const name = readLine(reader, nameBytesMax, 'leader name');
    details.leader = { name, addresses: readLines(reader, addressesMax) };
  }
  if ((flags & hasRetryAfter) !== 0) details.retryAfterMillis = reader.u64();
  if ((flags & hasExpected) !== 0) details.expected = reader.u64();
  return { code, message, ...details };
}

/** Reads a string that must be one line (one-line.ts). @throws WireError when it is not. */
function readLine(reader: ByteReader, bytesMax: number, name: string): string {
  const line = reader.utf8(bytesMax, name);
  if (!isOneLine(line)) throw new WireError(`${name} holds control characters`);
  return line;
}

/** Writes a u32 count and as many strings of at most `addressBytesMax` bytes. */
function writeLines(writer: ByteWriter, lines: readonly string[]): void {
  writer.u32(lines.length);
  for (const line of lines) writer.utf8(line, addressBytesMax, 'address');
}

/** Reads what `writeLines` wrote. */
function readLines(reader: ByteReader, countMax: number): readonly string[] {
  const count = reader.u32();
  if (count > countMax) throw new WireError(`${count} addresses, more than ${countMax}`);
  const lines: string[] = [];
  for (let i = 0; i < count; i++) lines.push(readLine(reader, addressBytesMax, 'address'));
  return lines;
}
