/**
 * The rules of the bootstrap record: its bytes, when the record is well formed, which signatures
 * count, and the base of the log that it defines. Everything here depends only on the record, so
 * all bootstrap members, and all that join later, start from the same bytes.
 *
 * The base is at index n for n bootstrap members. So their ids 1 … n never collide with the log
 * indexes that later become members' ids (docs/adr/0004).
 */

import type { Signer } from '../../../base/signer.ts';
import { utf8Bytes } from '../../../base/text/utf8.ts';
import type { LogBase, MemberInfo } from '../../../raft/types.ts';
import type {
  BootstrapMember,
  BootstrapRecord,
  BootstrapSignature,
  SignedBootstrap,
} from '../../../wire/bootstrap-record.ts';

/** Returns the SHA-256 of bytes, in hex. Passed in, because pure code may not import Node's
 * crypto. */
export type Hash = (bytes: Uint8Array) => string;

/** The format version of a bootstrap record. A server signs no record of another version. */
const recordFormat = 1;

/** A prefix of the signed bytes, so that the signature of a bootstrap record is valid for nothing
 * else (domain separation). */
const domain = 'quorate bootstrap record\n';

/** Most voters of a new cluster, as in the default policy. */
const votersMax = 5;

/** Longest list of names in a configuration's reason, UTF-16 units. */
const reasonCharsMax = 1024;

/** Creates a record of these bootstrap members, in any order. */
export function bootstrapRecord(
  clusterName: string,
  bootstrapMembers: readonly BootstrapMember[],
  nonce: string,
): BootstrapRecord {
  return {
    format: recordFormat,
    clusterName,
    bootstrapMembers: bootstrapMembers.toSorted(byPeerId),
    nonce,
  };
}

/** The order of bootstrap members: by peer id, code unit by code unit. */
export function byPeerId(one: { peerId: string }, other: { peerId: string }): number {
  if (one.peerId === other.peerId) return 0;
  return one.peerId < other.peerId ? -1 : 1;
}

/** The canonical bytes of a bootstrap record, which are signed and hashed. */
export function recordBytes(record: BootstrapRecord): Uint8Array {
  const { format, clusterName, nonce } = record;
  const bootstrapMembers = record.bootstrapMembers.map(({ peerId, incarnation, name }) => {
    return { peerId, incarnation, name };
  });
  return utf8Bytes(domain + JSON.stringify({ format, clusterName, bootstrapMembers, nonce }));
}

/** The id of the cluster that the record creates. */
export function clusterIdOf(record: BootstrapRecord, hash: Hash): string {
  return hash(recordBytes(record));
}

/** Why this record must not be signed, one line; null when it is well formed. */
export function validateRecord(record: BootstrapRecord): string | null {
  const { format, bootstrapMembers } = record;
  if (format !== recordFormat) return `its format is ${format}, not ${recordFormat}`;
  if (bootstrapMembers.length === 0) return 'it names no bootstrap member';
  const isSorted = bootstrapMembers.every((bootstrapMember, at) => {
    const before = bootstrapMembers[at - 1];
    return before === undefined || byPeerId(before, bootstrapMember) < 0;
  });
  if (!isSorted) return 'its bootstrap members are not sorted, or one is named twice';
  const names = new Set(bootstrapMembers.map(({ name }) => name));
  return names.size < bootstrapMembers.length ? 'two of its bootstrap members have one name' : null;
}

/** The log base (index, term and first configuration) from which every member of the cluster that
 * this record founds starts its log. */
export function bootstrapBase(record: BootstrapRecord): LogBase {
  const { bootstrapMembers } = record;
  const members: MemberInfo[] = bootstrapMembers.map(({ peerId, incarnation, name }, at) => {
    return { id: at + 1, peerId, incarnation, name };
  });
  // The number of voters is kept odd. A server that is left over stays a learner until two learners
  // can become voters at once.
  const votersCount = Math.min(
    votersMax,
    bootstrapMembers.length - 1 + (bootstrapMembers.length % 2),
  );
  const ids = members.map(({ id }) => id);
  const names = bootstrapMembers.map(({ name }) => name).join(', ');
  return {
    index: bootstrapMembers.length,
    term: 0,
    configurationIndex: bootstrapMembers.length,
    configuration: {
      voters: ids.slice(0, votersCount),
      votersOutgoing: [],
      learners: ids.slice(votersCount),
      learnersNext: [],
      members,
      reason: `created by ${names.length <= reasonCharsMax ? names : `${bootstrapMembers.length} servers`}`,
    },
  };
}

/** The member id of a bootstrap member; 0: the record does not name this peer. */
export function bootstrapMemberId(record: BootstrapRecord, peerId: string): number {
  return (
    record.bootstrapMembers.findIndex((bootstrapMember) => bootstrapMember.peerId === peerId) + 1
  );
}

/** Signs the record as this server. */
export function signRecord(record: BootstrapRecord, signer: Signer): BootstrapSignature {
  const signature = signer.sign(recordBytes(record)).toHex();
  return { peerId: signer.self, signature };
}

/**
 * Merges two lists of signatures into at most one valid signature per bootstrap member, in the
 * order of the members. The `known` signatures are not verified: they were checked before, or are
 * this server's own.
 */
export function mergedSignatures(
  record: BootstrapRecord,
  known: readonly BootstrapSignature[],
  offered: readonly BootstrapSignature[],
  signer: Signer,
): readonly BootstrapSignature[] {
  const bytes = recordBytes(record);
  return record.bootstrapMembers.flatMap(({ peerId }) => {
    const isTheirs = (each: BootstrapSignature): boolean => each.peerId === peerId;
    const trusted = known.find(isTheirs);
    if (trusted !== undefined) return [trusted];
    const holds = offered.find(
      (each) => isTheirs(each) && signer.verify(peerId, bytes, bytesOf(each.signature)),
    );
    return holds === undefined ? [] : [holds];
  });
}

/** Whether all bootstrap members have signed. Does not check the signatures. */
export function isCertificate({ record, signatures }: SignedBootstrap): boolean {
  return signatures.length === record.bootstrapMembers.length;
}

/** Decodes hexadecimal digits. Returns no bytes if they are malformed; no signature is empty. */
function bytesOf(hex: string): Uint8Array {
  return /^(?:[0-9a-f]{2})+$/.test(hex) ? Uint8Array.fromHex(hex) : new Uint8Array(0);
}
