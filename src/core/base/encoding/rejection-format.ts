/**
 * Encodes errors, in replies and in the frames between servers.
 */

import { type ErrorCode, type ErrorInfo, errorTable } from '../errors.ts';
import { isOneLine, oneLine } from '../text/one-line.ts';
import { addressBytesMax, addressesMax, withAddressList } from './address-list.ts';
import { checked, type Format, list, maybe, record, text, u32, u64 } from './format.ts';
import { nameBytesMax } from './text-limits.ts';
import { WireError } from './wire-error.ts';

/** Longest message of an error, bytes; a longer one is cut. */
export const messageBytesMax = 1024;

const codesByNumber = new Map<number, ErrorCode>(
  Object.entries(errorTable).map(([code, { number }]) => [number, code as ErrorCode]),
);

const code: Format<ErrorCode> = {
  write: (writer, name) => writer.u8(errorTable[name].number),
  read: (reader) => {
    const number = reader.u8();
    const name = codesByNumber.get(number);
    if (name === undefined) throw new WireError(`an error of unknown code ${number}`);
    return name;
  },
};

/** The format of one line of text (one-line.ts). Writing truncates a text that is over `bytesMax`.
 * Reading rejects control characters. */
export function line(bytesMax: number, name: string): Format<string> {
  const { write, read } = checked(
    text(bytesMax, name),
    isOneLine,
    `${name} holds control characters`,
  );
  return { write: (writer, value) => write(writer, oneLine(value, bytesMax)), read };
}

const leader = record({
  name: line(nameBytesMax, 'leader name'),
  addresses: list(u32, line(addressBytesMax, 'address'), addressesMax, 'addresses'),
});

/** The format of an error. Writing truncates a message or a list of addresses that is too long. */
export const error = record<ErrorInfo>({
  code,
  message: line(messageBytesMax, 'message'),
  leader: maybe({ ...leader, write: (writer, of) => leader.write(writer, withAddressList(of)) }),
  retryAfterMillis: maybe({ ...u64, write: (writer, millis) => writer.u64(Math.ceil(millis)) }),
  expected: maybe(u64),
});
