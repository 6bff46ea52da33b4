/**
 * Encodes signed records. The signed payload is protobuf, so that older servers can read the
 * records of newer ones, and ignore what they do not know. Payloads are passed on unchanged: only
 * the author writes one. `decodeRecord` checks the limits of every field. The caller has to check
 * the signature.
 */

import * as v from 'valibot';
import { withAddressList } from '../../encoding/address-list.js';
import { ByteReader } from '../../encoding/byte-reader.js';
import { ByteWriter } from '../../encoding/byte-writer.js';
import {
  counter,
  hex,
  line,
  list,
  positive,
  type Schema,
  validated,
} from '../../encoding/schemas.js';
import { zoneBytesMax } from '../../encoding/text-limits.js';
import * as proto from '../../generated/quorate/peer/v1/peer.js';
import {
  diskFitnesses,
  localHealthMax,
  type MemberRecord,
  type SignedRecord,
  standbysMax,
} from '../../membership/gossip/table.js';
import {
  addresses,
  decodeRare,
  encodeRare,
  hexId,
  name,
  peerId,
  version,
} from './rare-messages.js';

/** Largest payload, bytes. */
export const recordBytesMax = 4096;

/** Largest signature, bytes: Ed25519 has 64. */
const signatureBytesMax = 128;

/** Hexadecimal digits of a state's hash. */
const hashDigits = 32;

const loopDelayMillisMax = 3_600_000;

/** Above it, there is little space to raise a sequence. No clock gets there for 280,000 years. */
const sequenceMax = Number.MAX_SAFE_INTEGER - 2 ** 32;

/** Precedes the payload when it is signed, so that no other signature of the key is valid. */
const signedPrefix = 'quorate member record 1\n';

const writer = new ByteWriter(8192);

/**
 * Records that were read recently, each at a place that depends on its signature. Every record
 * comes over several links, and comparing its bytes costs far less than decoding it.
 */
const readLately: (SignedRecord | null)[] = Array.from({ length: 64 }, () => null);

const message = { type: proto.MemberRecord, name: 'record', bytesMax: recordBytesMax };

const cappedAt = (max: number) => v.pipe(counter, v.toMaxValue(max));

const schema: Schema<MemberRecord> = v.object({
  peerId,
  incarnation: hexId,
  sequence: v.pipe(positive, v.maxValue(sequenceMax, 'is beyond all clocks')),
  clusterName: name,
  clusterId: v.nullish(hexId, null),
  memberId: v.nullish(positive, null),
  name,
  version,
  machineVersion: positive,
  addresses,
  zone: v.nullish(line(zoneBytesMax), null),
  loopDelayMillis: cappedAt(loopDelayMillisMax),
  localHealth: cappedAt(localHealthMax),
  disk: v.picklist(diskFitnesses),
  diskPercent: v.exactOptional(counter),
  standbys: v.nullish(v.object({ term: positive, ids: list(positive, standbysMax) }), null),
  stateHash: v.nullish(v.object({ index: counter, hash: hex(hashDigits, hashDigits) }), null),
  backupAt: v.exactOptional(counter),
  leaving: v.boolean(),
});

/** Writes the payload, which is then signed. @throws WireError if a peer would reject it */
export function encodeRecord(record: MemberRecord): Uint8Array {
  const payload = encodeRare(message, withAddressList(record));
  decodeRecord(payload);
  return payload;
}

/** Reads a payload. @throws WireError if it is malformed or exceeds a limit */
export function decodeRecord(payload: Uint8Array): MemberRecord {
  return validated(schema, decodeRare(message, payload), message.name);
}

/** The bytes that a signature of `payload` covers. */
export function signedBytes(payload: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(signedPrefix.length + payload.length);
  for (let i = 0; i < signedPrefix.length; i++) bytes[i] = signedPrefix.charCodeAt(i);
  bytes.set(payload, signedPrefix.length);
  return bytes;
}

/** Writes a record for publication. */
export function encodeSignedRecord(signed: SignedRecord): Uint8Array {
  writer.discard();
  writeSignedRecord(writer, signed);
  return writer.finish();
}

/** Reads a published record. @throws WireError when it is not whole. */
export function decodeSignedRecord(bytes: Uint8Array): SignedRecord {
  const reader = new ByteReader(bytes);
  const signed = readSignedRecord(reader);
  reader.expectEnd('a record');
  return signed;
}

/** Writes the payload, then the signature. */
export function writeSignedRecord(into: ByteWriter, { payload, signature }: SignedRecord): void {
  into.bytes(payload, recordBytesMax, 'a record');
  into.bytes(signature, signatureBytesMax, 'a signature');
}

/**
 * Reads what `writeSignedRecord` wrote. The record is a copy, so it can outlive its frame. If it
 * was read recently, the same object is returned again.
 */
export function readSignedRecord(reader: ByteReader): SignedRecord {
  const payload = reader.bytes(recordBytesMax, 'a record');
  const signature = reader.bytes(signatureBytesMax, 'a signature');
  const place = (signature[0] ?? 0) % readLately.length;
  const known = readLately[place] ?? null;
  if (known !== null && isSame(known.payload, payload) && isSame(known.signature, signature)) {
    return known;
  }
  const copy = payload.slice();
  const signed = { record: decodeRecord(copy), payload: copy, signature: signature.slice() };
  readLately[place] = signed;
  return signed;
}

function isSame(one: Uint8Array, other: Uint8Array): boolean {
  if (one.length !== other.length) return false;
  for (let i = 0; i < one.length; i++) if (one[i] !== other[i]) return false;
  return true;
}
