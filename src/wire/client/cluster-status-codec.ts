/**
 * The answer to `status` as JSON: it is rare, for operators and their scripts, and can get new
 * fields, which older servers do not send. Input is checked and built again field by field.
 */

import { type CertificateExpiry, certificateKinds } from '../../base/certificate-expiry.js';
import { oneLine } from '../../base/one-line.js';
import { diskFitnesses } from '../../membership/gossip/table.js';
import { readAddressList, withAddressList } from '../bytes/address-list.js';
import { decodeJson, encodeJson, type JsonFields } from '../bytes/json-fields.js';
import { nameBytesMax, peerIdBytesMax, zoneBytesMax } from '../bytes/text-limits.js';
import type { ClusterStatus, MemberStatus, OtherCluster } from './client-messages.js';

/** Largest status, bytes: a thousand members with all their addresses. */
const statusBytesMax = 1024 * 1024;

const membersMax = 1024;
const otherClustersMax = 64;
const lineBytesMax = 4096;

/** Writes a status. @throws WireError when it is too large. */
export function encodeStatus(status: ClusterStatus): Uint8Array {
  const { self } = status;
  // It quotes messages of other servers, and may name many of them.
  const waitingFor = self.waitingFor === null ? null : oneLine(self.waitingFor, lineBytesMax);
  const alarm = self.alarm === null ? null : oneLine(self.alarm, lineBytesMax);
  const machine = status.machine && {
    ...status.machine,
    waitsFor: status.machine.waitsFor && oneLine(status.machine.waitsFor, lineBytesMax),
  };
  const reported = {
    ...status,
    machine,
    members: status.members.map(withAddressList),
    otherClusters: status.otherClusters.map(withAddressList),
    self: { ...self, waitingFor, alarm },
  };
  return encodeJson(reported, statusBytesMax, 'status');
}

/** Reads a status. @throws WireError when a field is missing or not what it should be. */
export function decodeStatus(bytes: Uint8Array): ClusterStatus {
  const fields = decodeJson(bytes, statusBytesMax, 'status');
  const leader = fields.objectOrNull('leader');
  return {
    cluster: fields.line('cluster', nameBytesMax),
    clusterId: fields.lineOrNull('clusterId', nameBytesMax),
    version: fields.line('version', nameBytesMax),
    term: fields.counter('term'),
    leader:
      leader === null
        ? null
        : { name: leader.line('name', nameBytesMax), memberId: leader.counter('memberId') },
    commitIndex: fields.counter('commitIndex'),
    appliedIndex: fields.counter('appliedIndex'),
    lastIndex: fields.counter('lastIndex'),
    // Older versions do not send it. No term in their log is later than their own.
    lastTerm: fields.counter(fields.has('lastTerm') ? 'lastTerm' : 'term'),
    faultTolerance: fields.counter('faultTolerance'),
    joint: fields.flag('joint'),
    configurationIndex: fields.has('configurationIndex') ? fields.counter('configurationIndex') : 0,
    machine: fields.has('machine') ? machineStatus(fields.objectOrNull('machine')) : null,
    members: fields.objects('members', membersMax).map(memberStatus),
    otherClusters: fields.has('otherClusters')
      ? fields.objects('otherClusters', otherClustersMax).map(otherCluster)
      : [],
    ...(fields.has('backup') ? { backup: backupStatus(fields.object('backup')) } : {}),
    self: selfStatus(fields.object('self')),
  };
}

function backupStatus(fields: JsonFields): NonNullable<ClusterStatus['backup']> {
  return {
    ageMillis: fields.counterOrNull('ageMillis'),
    server: fields.lineOrNull('server', nameBytesMax),
  };
}

function machineStatus(fields: JsonFields | null): ClusterStatus['machine'] {
  if (fields === null) return null;
  return {
    version: fields.counter('version', 1),
    waitsFor: fields.lineOrNull('waitsFor', lineBytesMax),
    alikeAt: fields.counter('alikeAt'),
  };
}

function memberStatus(fields: JsonFields): MemberStatus {
  return {
    name: fields.line('name', nameBytesMax),
    memberId: fields.counter('memberId'),
    peerId: fields.line('peerId', peerIdBytesMax),
    role: fields.oneOf('role', ['voter', 'learner', 'standby']),
    health: fields.oneOf('health', ['alive', 'suspect', 'dead', 'left', 'unknown']),
    addresses: readAddressList(fields),
    matchIndex: fields.counterOrNull('matchIndex'),
    silentMillis: fields.has('silentMillis') ? fields.counterOrNull('silentMillis') : null,
    zone: fields.has('zone') ? fields.lineOrNull('zone', zoneBytesMax) : null,
    disk: fields.has('disk') ? fields.oneOf('disk', [...diskFitnesses, null]) : null,
    version: fields.has('version') ? fields.lineOrNull('version', nameBytesMax) : null,
    clockOffsetMillis: fields.has('clockOffsetMillis')
      ? fields.integerOrNull('clockOffsetMillis')
      : null,
    snapshot: fields.has('snapshot') ? snapshotOf(fields.objectOrNull('snapshot')) : null,
  };
}

function snapshotOf(fields: JsonFields | null): MemberStatus['snapshot'] {
  if (fields === null) return null;
  return { index: fields.counter('index'), percent: fields.counter('percent') };
}

function otherCluster(fields: JsonFields): OtherCluster {
  return {
    cluster: fields.line('cluster', nameBytesMax),
    clusterId: fields.line('clusterId', nameBytesMax),
    servers: fields.counter('servers'),
    server: fields.line('server', nameBytesMax),
    addresses: readAddressList(fields),
    seenMillis: fields.counter('seenMillis'),
  };
}

function selfStatus(fields: JsonFields): ClusterStatus['self'] {
  return {
    name: fields.line('name', nameBytesMax),
    memberId: fields.counterOrNull('memberId'),
    peerId: fields.line('peerId', peerIdBytesMax),
    ...(fields.has('run') ? { run: runOf(fields.object('run')) } : {}),
    role: fields.oneOf('role', ['leader', 'follower', 'candidate', 'joining']),
    waitingFor: fields.lineOrNull('waitingFor', lineBytesMax),
    leaderless: fields.has('leaderless') ? leaderless(fields.objectOrNull('leaderless')) : null,
    alarm: fields.has('alarm') ? fields.lineOrNull('alarm', lineBytesMax) : null,
    gossipSent: fields.has('gossipSent') ? gossipSent(fields.objectOrNull('gossipSent')) : null,
    clients: fields.has('clients') ? fields.counterOrNull('clients') : null,
    scrub: fields.has('scrub') ? scrubStatus(fields.objectOrNull('scrub')) : null,
    ...(fields.has('open') && { open: fields.line('open', lineBytesMax) }),
    ...(fields.has('certificates') && {
      certificates: fields.objects('certificates', certificateKinds.length).map(expiry),
    }),
  };
}

function expiry(fields: JsonFields): CertificateExpiry {
  return { of: fields.oneOf('of', certificateKinds), validUntil: fields.counter('validUntil') };
}

function runOf(fields: JsonFields): NonNullable<ClusterStatus['self']['run']> {
  return { id: fields.line('id', nameBytesMax), hasServed: fields.flag('hasServed') };
}

function scrubStatus(fields: JsonFields | null): ClusterStatus['self']['scrub'] {
  if (fields === null) return null;
  const damagedPlaces = fields.has('damagedPlaces') ? fields.counter('damagedPlaces') : 0;
  return { rounds: fields.counter('rounds'), percent: fields.counter('percent'), damagedPlaces };
}

function leaderless(fields: JsonFields | null): ClusterStatus['self']['leaderless'] {
  if (fields === null) return null;
  const lastLeader = fields.lineOrNull('lastLeader', nameBytesMax);
  return { millis: fields.counter('millis'), lastLeader };
}

function gossipSent(fields: JsonFields | null): ClusterStatus['self']['gossipSent'] {
  if (fields === null) return null;
  return { frames: fields.counter('frames'), bytes: fields.counter('bytes') };
}
