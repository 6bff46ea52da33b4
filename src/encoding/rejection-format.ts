/**
 * Encodes errors, in replies and in the frames of the client and peer protocols. Layout,
 * little-endian: the code's number in `errorTable`, u8 · flags u8 (1 leader, 2 retryAfterMillis,
 * 4 expected) · message · those.
 */

import { type ErrorCode, type ErrorInfo, errorTable } from '../base/errors.js';
import { isOneLine, oneLine } from '../base/one-line.js';
import { addressBytesMax, addressesMax, withAddressList } from './address-list.js';
import { checked, type Format, list, record, text, u32 } from './format.js';
import { nameBytesMax } from './text-limits.js';
import { WireError } from './wire-error.js';

/** Longest message of an error, bytes; a longer one is cut. */
export const messageBytesMax = 1024;

const codesByNumber = new Map<number, ErrorCode>(
  Object.entries(errorTable).map(([code, { number }]) => [number, code as ErrorCode]),
);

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
    const { retryAfterMillis, expected } = info;
    writer.u8(errorTable[info.code].number);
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
    const code = codesByNumber.get(number);
    if (code === undefined) throw new WireError(`an error of unknown code ${number}`);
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
