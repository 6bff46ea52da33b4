/**
 * Encodes errors, in replies and in the frames of the client and peer protocols. Each error code
 * has a fixed number, which is never used again. Layout, little-endian: code u8 · flags u8 (1
 * leader, 2 retryAfterMillis, 4 expected) · message · those.
 */

import { assert } from '../base/assert.js';
import type { ErrorCode, ErrorInfo } from '../base/errors.js';
import { isOneLine, oneLine } from '../base/one-line.js';
import { addressBytesMax, addressesMax, withAddressList } from './address-list.js';
import { checked, type Format, list, record, text, u32 } from './format.js';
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

/** One line of text (one-line.ts). A longer one is cut. */
function line(bytesMax: number, name: string): Format<string> {
  const { write, read } = checked(
    text(bytesMax, name),
    isOneLine,
    `${name} holds control characters`,
  );
  return { write: (writer, value) => write(writer, oneLine(value, bytesMax)), read };
}

const message = line(messageBytesMax, 'message');

const leader = record({
  name: line(nameBytesMax, 'leader name'),
  addresses: list(u32, line(addressBytesMax, 'address'), addressesMax, 'addresses'),
});

/** An error. A message or a list of addresses over its limit is cut. */
export const error: Format<ErrorInfo> = {
  write: (writer, info) => {
    const code = errorCodes.indexOf(info.code);
    assert(code > 0, `every code has its number: ${info.code}`);
    const { retryAfterMillis, expected } = info;
    writer.u8(code);
    writer.u8(
      (info.leader === undefined ? 0 : hasLeader) |
        (retryAfterMillis === undefined ? 0 : hasRetryAfter) |
        (expected === undefined ? 0 : hasExpected),
    );
    message.write(writer, info.message);
    if (info.leader !== undefined) leader.write(writer, withAddressList(info.leader));
    if (retryAfterMillis !== undefined) writer.u64(Math.ceil(retryAfterMillis));
    if (expected !== undefined) writer.u64(expected);
  },
  read: (reader) => {
    const number = reader.u8();
    const code = errorCodes[number] ?? null;
    if (code === null) throw new WireError(`an error of unknown code ${number}`);
    const flags = reader.u8();
    if (flags > 7) throw new WireError(`an error with unknown flags ${flags}`);
    return {
      code,
      message: message.read(reader),
      ...((flags & hasLeader) !== 0 && { leader: leader.read(reader) }),
      ...((flags & hasRetryAfter) !== 0 && { retryAfterMillis: reader.u64() }),
      ...((flags & hasExpected) !== 0 && { expected: reader.u64() }),
    };
  },
};
