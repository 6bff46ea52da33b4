/**
 * Encodes the handshake as JSON, at most four kilobytes, because it comes from unknown peers. Every
 * decoded field is within its limit and pattern. The membership layer checks whether the handshake
 * fits (cluster, version, incarnation).
 */

import { addressBytesMax, encodeAddressed, readAddressList } from '../bytes/address-list.js';
import { decodeJson, type JsonFields } from '../bytes/json-fields.js';
import { hexIdDigits, nameBytesMax } from '../bytes/text-limits.js';
import type { Handshake, RestoredReport, ServerRun } from './handshake.js';

/** Largest handshake, bytes. */
export const handshakeBytesMax = 4096;

const versionBytesMax = 64;

/** Hexadecimal digits of `ServerRun.word`. */
const runIdDigits = 16;

/** Writes a handshake. @throws WireError when a field other than the addresses is outside its
 * limits. */
export function encodeHandshake(handshake: Handshake): Uint8Array {
  const { clusterName, clusterId, memberId, incarnation, name, version, protocol } = handshake;
  const { addresses, reachedYouAt, run, formerClusterId, restored } = handshake;
  const self = { clusterName, clusterId, memberId, incarnation, name, version, protocol };
  const bytes = encodeAddressed(
    { ...self, addresses, reachedYouAt, run, formerClusterId, restored },
    handshakeBytesMax,
    'handshake',
  );
  // Checked by reading it, so that an invalid field fails here and not at the peer.
  decodeHandshake(bytes);
  return bytes;
}

/** Reads a handshake. @throws WireError when it is too large, malformed or has a field out of
 * bounds. */
export function decodeHandshake(bytes: Uint8Array): Handshake {
  const fields = decodeJson(bytes, handshakeBytesMax, 'handshake');
  return {
    clusterName: fields.label('clusterName', nameBytesMax),
    clusterId: fields.hexOrNull('clusterId', hexIdDigits.min, hexIdDigits.max),
    memberId: fields.counterOrNull('memberId', 1),
    incarnation: fields.hex('incarnation', hexIdDigits.min, hexIdDigits.max),
    name: fields.label('name', nameBytesMax),
    version: fields.label('version', versionBytesMax),
    protocol: fields.counter('protocol'),
    addresses: readAddressList(fields),
    ...(fields.has('reachedYouAt')
      ? { reachedYouAt: fields.line('reachedYouAt', addressBytesMax) }
      : {}),
    ...(fields.has('run') ? { run: runOf(fields.object('run')) } : {}),
    ...(fields.has('formerClusterId') && { formerClusterId: idOf(fields, 'formerClusterId') }),
    ...(fields.has('restored') && { restored: restoredOf(fields.object('restored')) }),
  };
}

function restoredOf(fields: JsonFields): RestoredReport {
  return {
    clusterId: idOf(fields, 'clusterId'),
    index: fields.counter('index'),
    group: fields.lines('group', handshakeBytesMax, nameBytesMax),
  };
}

function idOf(fields: JsonFields, name: string): string {
  return fields.hex(name, hexIdDigits.min, hexIdDigits.max);
}

function runOf(fields: JsonFields): ServerRun {
  return { word: fields.hex('word', runIdDigits, runIdDigits), heard: fields.flag('heard') };
}
