/**
 * Encodes signed records. The signed payload is protobuf, so that older servers can read the
 * records of newer ones, and ignore what they do not know. Payloads are passed on unchanged: only
 * the author writes one. `decodeRecord` checks the limits of every field. The caller has to check
 * the signature.
 */

import * as proto from '../../../proto/generated/core/quorate/peer/v1/peer.ts';
import { withAddressList } from '../../base/encoding/address-list.ts';
import type { Format } from '../../base/encoding/format.ts';
import { joinBytes } from '../../base/encoding/join-bytes.ts';
import { validated } from '../../base/encoding/schemas.ts';
import { utf8Bytes } from '../../base/text/utf8.ts';
import { copyOf, encode } from '../../wire/protobuf.ts';
import { decodeRare, encodeRare } from '../../wire/rare-messages.ts';
import { frameCodec } from './frame-codec.ts';
import { type MemberRecord, memberRecord, type SignedRecord } from './member-record.ts';

/** Largest encoded member record, without its signature, bytes. */
export const recordBytesMax = 4096;

/** Largest signature, bytes: Ed25519 has 64. */
const signatureBytesMax = 128;

/** Precedes a member record's bytes when they are signed, so that a signature which the key made
 * for another purpose is never valid for a record. */
const signedPrefix = utf8Bytes('quorate member record 1\n');

const message = { type: proto.MemberRecord, name: 'record', bytesMax: recordBytesMax };

/** Encodes a member record into the payload that its author then signs.
 * @throws WireError if a peer would reject it */
export function encodeRecord(record: MemberRecord): Uint8Array {
  let cut = withAddressList(record);
  // Very long addresses may not all fit beside a leader's lists of members. Dropping the last
  // addresses keeps the record within the size that peers accept.
  const isTooLong = (): boolean => encode(message.type, cut).length > recordBytesMax;
  while (cut.addresses.length > 1 && isTooLong()) {
    cut = { ...cut, addresses: cut.addresses.slice(0, -1) };
  }
  // Beside the longest tags, even the longest list of unhealthy members may not fit.
  while (cut.unhealthy.length > 0 && isTooLong()) {
    cut = { ...cut, unhealthy: cut.unhealthy.slice(0, -1) };
  }
  const payload = encodeRare(message, cut);
  decodeRecord(payload);
  return payload;
}

/** Decodes the payload of a member record.
 * @throws WireError if it is malformed or exceeds a limit */
export function decodeRecord(payload: Uint8Array): MemberRecord {
  const { tags, stalled, ...rest } = decodeRare(message, payload);
  const hasTags = Object.keys(tags).length > 0;
  const record = { ...rest, ...(hasTags && { tags }), ...(stalled.length > 0 && { stalled }) };
  return validated(memberRecord, record, message.name);
}

/** The bytes that a signature of `payload` covers. */
export function signedBytes(payload: Uint8Array): Uint8Array {
  return joinBytes([signedPrefix, payload]);
}

/** The binary format of a signed member record: the payload, then the signature. Reading copies
 * both, so that the record can outlive the frame in which it came. */
export const signedRecord: Format<SignedRecord> = {
  write: (into, { payload, signature }) => {
    into.bytes(payload, recordBytesMax, 'a record');
    into.bytes(signature, signatureBytesMax, 'a signature');
  },
  read: (reader) => {
    const payload = copyOf(reader.bytes(recordBytesMax, 'a record'));
    const signature = copyOf(reader.bytes(signatureBytesMax, 'a signature'));
    return { record: decodeRecord(payload), payload, signature };
  },
};

const codec = frameCodec(signedRecord, 'a record', 2 * recordBytesMax);

/** Encodes a signed member record for the broadcast. */
export const encodeSignedRecord: (signed: SignedRecord) => Uint8Array = codec.encode;

/** Decodes a signed member record from the broadcast. @throws WireError if it is malformed */
export const decodeSignedRecord = codec.decode;
