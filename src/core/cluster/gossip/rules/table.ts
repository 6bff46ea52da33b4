/**
 * The table of signed, numbered records in which servers describe themselves. Of two records of one
 * server, the record with the higher sequence number counts. The table decides which records it
 * keeps. The caller verifies signatures before it calls `take`.
 *
 * Invariants: records of the configuration's members always have space. Unknown peers share
 * `unknownPeersMax` places. Records of other clusters are never kept. The table makes no server a
 * member, and no vote depends on it.
 */

import type { MemberInfo } from '../../../raft/types.ts';
import type { MemberRecord, SignedRecord } from '../../../transport/messages/member-record.ts';

/** The most records of servers that are not members: new servers, and peers with invented keys. */
export const unknownPeersMax = 64;

/**
 * How a record relates to the table. `newer`: the record is to be kept. `ours`: it describes this
 * server. `older`: the table has an equal or newer record. `otherName`, `otherCluster`: it belongs
 * to another cluster. `otherDirectory`: it has a member's key but another incarnation (data
 * directory), so it is not from that member.
 */
export type RecordVerdict =
  'newer' | 'ours' | 'older' | 'otherName' | 'otherCluster' | 'otherDirectory';

/** The server that keeps the table. */
export interface TableOwner {
  readonly peerId: string;
  readonly clusterName: string;
}

/** The records of other servers, by peer id. */
export class RecordTable {
  readonly #owner: TableOwner;
  #clusterId: string | null = null;
  /** Incarnations of the configuration's members, by peer id. */
  #members: ReadonlyMap<string, string> = new Map();
  readonly #held = new Map<string, SignedRecord>();
  /** The peers with a record in the table that are not members, the least recently updated
   * first. */
  readonly #unknownPeers = new Set<string>();

  constructor(owner: TableOwner) {
    this.#owner = owner;
  }

  /** Notes the cluster that this server has joined, and drops the records of other clusters. */
  joined(clusterId: string): void {
    this.#clusterId = clusterId;
    for (const { record } of [...this.#held.values()]) {
      if (this.#isOfOther(record)) this.#drop(record.peerId);
    }
  }

  /** Sets the members of the active configuration. */
  configured(members: readonly MemberInfo[]): void {
    this.#members = new Map(members.map(({ peerId, incarnation }) => [peerId, incarnation]));
    for (const [peerId, { record }] of [...this.#held]) {
      const incarnation = this.#members.get(peerId);
      if (incarnation === undefined) this.#unknownPeers.add(peerId);
      else if (incarnation !== record.incarnation) this.#drop(peerId);
      else this.#unknownPeers.delete(peerId);
    }
    this.#makeSpace();
  }

  /** Compares a record with this table, without changing it. */
  validate(record: MemberRecord): RecordVerdict {
    if (record.clusterName !== this.#owner.clusterName) return 'otherName';
    if (record.peerId === this.#owner.peerId) return 'ours';
    if (this.#isOfOther(record)) return 'otherCluster';
    const incarnation = this.#members.get(record.peerId);
    if (incarnation !== undefined && incarnation !== record.incarnation) return 'otherDirectory';
    return record.sequence > this.sequenceOf(record.peerId) ? 'newer' : 'older';
  }

  /**
   * Takes a record whose signature is verified, and keeps the record if the verdict is `newer`.
   * @returns the verdict
   */
  take(signed: SignedRecord): RecordVerdict {
    const { record } = signed;
    const verdict = this.validate(record);
    if (verdict !== 'newer') return verdict;
    const { peerId } = record;
    this.#held.set(peerId, signed);
    if (!this.#members.has(peerId)) {
      // Deleting and adding moves the peer to the end of the set, so that the least recently
      // updated peer is dropped first.
      this.#unknownPeers.delete(peerId);
      this.#unknownPeers.add(peerId);
      this.#makeSpace();
    }
    return verdict;
  }

  get(peerId: string): SignedRecord | undefined {
    return this.#held.get(peerId);
  }

  /** The sequence number of a peer's record; 0: the table has no record of the peer. */
  sequenceOf(peerId: string): number {
    return this.#held.get(peerId)?.record.sequence ?? 0;
  }

  #isOfOther({ clusterId }: MemberRecord): boolean {
    return clusterId !== null && this.#clusterId !== null && clusterId !== this.#clusterId;
  }

  #makeSpace(): void {
    for (const peerId of this.#unknownPeers) {
      if (this.#unknownPeers.size <= unknownPeersMax) return;
      this.#drop(peerId);
    }
  }

  #drop(peerId: string): void {
    this.#held.delete(peerId);
    this.#unknownPeers.delete(peerId);
  }
}
