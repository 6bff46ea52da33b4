/**
 * Encodes the messages of peer.proto. Their limits are checked by a schema, after each decoding.
 */

import * as v from 'valibot';
import { addressBytesMax, addressesMax } from '../../base/encoding/address-list.js';
import { counter, hex, label, line, list, withinSize } from '../../base/encoding/schemas.js';
import { hexIdDigits, nameBytesMax, peerIdBytesMax } from '../../base/encoding/text-limits.js';
import { WireError } from '../../base/encoding/wire-error.js';
import { decode, encode, type MessageType, type Writable } from '../protobuf.js';

/** A message of peer.proto, with its name for errors. */
export interface RareMessage<T> {
  readonly type: MessageType<T>;
  readonly name: string;
  readonly bytesMax: number;
}

/** @throws WireError if it is too large */
export function encodeRare<T>(message: RareMessage<T>, value: NoInfer<Writable<T>>): Uint8Array {
  return withinSize(encode(message.type, value), message.bytesMax, message.name);
}

/**
 * Decodes a message, which a schema must check next. Fields that are not set are left out.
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

/** No message of peer.proto contains itself, so the depth is limited. */
function withoutNulls<T>(value: T): T {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value;
  if (Array.isArray(value)) return value.map(withoutNulls) as T;
  const fields = Object.entries(value).filter(([, each]) => each !== null && each !== undefined);
  return Object.fromEntries(fields.map(([key, each]) => [key, withoutNulls(each)])) as T;
}

/** The id of a cluster, an incarnation or a bootstrap record. */
export const hexId = hex(hexIdDigits.min, hexIdDigits.max);

/** The name of a server or a cluster. */
export const name = label(nameBytesMax);

/** A peer id. */
export const peerId = label(peerIdBytesMax);

/** The version of a program. */
export const version = label(64);

/** The addresses of one server. */
export const addresses = list(line(addressBytesMax), addressesMax);

/** A server that creates or joins a cluster. */
export const server = v.object({ peerId, incarnation: hexId, name });

/** Most bootstrap members of one cluster: EXPECT goes to 99. */
const bootstrapMembersMax = 128;

/**
 * A bootstrap record with its signatures, in a message or a file. Membership checks whether it may
 * be signed, and whether a signature is valid.
 */
export const signedBootstrap = v.object({
  record: v.object({
    format: counter,
    clusterName: name,
    bootstrapMembers: list(server, bootstrapMembersMax),
    nonce: hexId,
  }),
  // Ed25519 takes 128 digits, RSA up to 1024.
  signatures: list(v.object({ peerId, signature: hex(2, 2048) }), bootstrapMembersMax),
});
