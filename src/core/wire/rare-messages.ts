/**
 * Encodes and decodes the infrequent messages between servers, which peer.proto defines. Their
 * limits are checked by a schema, after each decoding.
 */

import { addressBytesMax, addressesMax } from '../base/encoding/address-list.ts';
import { hex, label, line, list, withinSize } from '../base/encoding/schemas.ts';
import { hexIdDigits, nameBytesMax, peerIdBytesMax } from '../base/encoding/text-limits.ts';
import { WireError } from '../base/encoding/wire-error.ts';
import { decode, encode, type MessageType, type Writable } from './protobuf.ts';

/** A message type of peer.proto, with its name for errors and its largest size. */
export interface RareMessage<T> {
  readonly type: MessageType<T>;
  readonly name: string;
  readonly bytesMax: number;
}

/** Encodes a message of peer.proto. @throws WireError if the message is too large */
export function encodeRare<T>(message: RareMessage<T>, value: NoInfer<Writable<T>>): Uint8Array {
  return withinSize(encode(message.type, value), message.bytesMax, message.name);
}

/**
 * Decodes a message of peer.proto, which a schema must check next. Fields that are not set are left
 * out.
 * @throws WireError if it is too large or malformed
 */
export function decodeRare<T>({ type, name, bytesMax }: RareMessage<T>, bytes: Uint8Array): T {
  withinSize(bytes, bytesMax, name);
  try {
    return withoutNulls(decode(type, bytes));
  } catch (cause) {
    throw new WireError(`${name} is malformed`, { cause });
  }
}

/** Copies a decoded message without its unset fields. No message of peer.proto contains itself, so
 * the depth of the recursion is limited. */
function withoutNulls<T>(value: T): T {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value;
  if (Array.isArray(value)) return value.map(withoutNulls) as T;
  const fields = Object.entries(value).filter(([, each]) => each !== null && each !== undefined);
  return Object.fromEntries(fields.map(([key, each]) => [key, withoutNulls(each)])) as T;
}

/** The schema for the hexadecimal id of a cluster, an incarnation or a bootstrap record. */
export const hexId = hex(hexIdDigits.min, hexIdDigits.max);

/** The schema for the name of a server or a cluster. */
export const name = label(nameBytesMax);

/** The schema for a libp2p peer id. */
export const peerId = label(peerIdBytesMax);

/** The schema for the version of a server's program. */
export const version = label(64);

/** The schema for the addresses of one server. */
export const addresses = list(line(addressBytesMax), addressesMax);
