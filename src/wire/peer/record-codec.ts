/**
 * Encodes signed records. The signed payload is JSON, so that older servers can read the records of
 * newer ones, and ignore what they do not know. Payloads are passed on unchanged: only the author
 * writes one. `decodeRecord` checks the limits of every field. The caller has to check the
 * signature.
 */

import {
  diskFitnesses,
  localHealthMax,
  type MemberRecord,
  type SignedRecord,
  type Standbys,
  type StateHash,
  standbysMax,
} from '../../membership/gossip/table.js';
import { encodeAddressed, readAddressList } from '../bytes/address-list.js';
import { ByteReader } from '../bytes/byte-reader.js';
import { ByteWriter } from '../bytes/byte-writer.js';
import { decodeJson, type JsonFields } from '../bytes/json-fields.js';
import { hexIdDigits, nameBytesMax, peerIdBytesMax, zoneBytesMax } from '../bytes/text-limits.js';
import { WireError } from '../bytes/wire-error.js';

/** Largest payload, bytes. */
export const recordBytesMax = 4096;

/** Largest signature, bytes: Ed25519 has 64. */
const signatureBytesMax = 128;

const versionBytesMax = 64;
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
 * comes over several links, and comparing its bytes costs a twentieth of parsing its JSON.
 */
const readLately: (SignedRecord | null)[] = Array.from({ length: 64 }, () => null);

/** Writes the payload, which is then signed. @throws WireError when a field other than the
 * addresses is outside its limits. */
export function encodeRecord(record: MemberRecord): Uint8Array {
  const payload = encodeAddressed(record, recordBytesMax, 'a record');
  // Checked by reading it, so that an invalid field fails here and not at the peer.
  decodeRecord(payload);
  return payload;
}

/** Reads a payload. @throws WireError when it is malformed or has a field out of bounds. */
export function decodeRecord(payload: Uint8Array): MemberRecord {
  const fields = decodeJson(payload, recordBytesMax, 'record');
  const sequence = fields.counter('sequence', 1);
  if (sequence > sequenceMax) throw new WireError('record.sequence is beyond all clocks');
  return {
    peerId: fields.label('peerId', peerIdBytesMax),
    incarnation: fields.hex('incarnation', hexIdDigits.min, hexIdDigits.max),
    sequence,
    clusterName: fields.label('clusterName', nameBytesMax),
    clusterId: fields.hexOrNull('clusterId', hexIdDigits.min, hexIdDigits.max),
    memberId: fields.counterOrNull('memberId', 1),
    name: fields.label('name', nameBytesMax),
    version: fields.label('version', versionBytesMax),
    machineVersion: fields.has('machineVersion') ? fields.counter('machineVersion', 1) : 1,
    addresses: readAddressList(fields),
    zone: fields.lineOrNull('zone', zoneBytesMax),
    loopDelayMillis: Math.min(fields.counter('loopDelayMillis'), loopDelayMillisMax),
    localHealth: Math.min(fields.counter('localHealth'), localHealthMax),
    disk: fields.oneOf('disk', diskFitnesses),
    ...(fields.has('diskPercent') ? { diskPercent: fields.counter('diskPercent') } : {}),
    standbys: fields.has('standbys') ? standbysFrom(fields.objectOrNull('standbys')) : null,
    stateHash: fields.has('stateHash') ? stateHashFrom(fields.objectOrNull('stateHash')) : null,
    ...(fields.has('backupAt') ? { backupAt: fields.counter('backupAt') } : {}),
    leaving: fields.flag('leaving'),
  };
}

function standbysFrom(fields: JsonFields | null): Standbys | null {
  if (fields === null) return null;
  return { term: fields.counter('term', 1), ids: fields.counters('ids', standbysMax, 1) };
}

function stateHashFrom(fields: JsonFields | null): StateHash | null {
  if (fields === null) return null;
  return { index: fields.counter('index'), hash: fields.hex('hash', hashDigits, hashDigits) };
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
