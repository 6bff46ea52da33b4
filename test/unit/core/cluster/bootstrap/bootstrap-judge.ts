/**
 * Checks bootstraps: an incarnation signs once, a signature leaves after it is on disk, "never" is
 * kept, no two records that all have signed name a common server, and nobody is in a cluster but
 * one that all its bootstrap members have signed.
 */

import { createHash } from 'node:crypto';
import * as assert from 'uvu/assert';
import { clusterIdOf } from '../../../../../src/core/cluster/bootstrap/rules/bootstrap-record.ts';
import type {
  BootstrapRecord,
  SignedBootstrap,
} from '../../../../../src/core/wire/bootstrap-record.ts';

/** SHA-256, hex. */
export const hash = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');

/** What survives a crash of a server. */
export interface Directory {
  readonly peerId: string;
  incarnation: string;
  signed: SignedBootstrap | null;
  clusterId: string | null;
}

/** All that was ever on a disk or said for good. */
export class BootstrapChecker {
  /** Records that someone has signed, by id. */
  readonly records = new Map<string, BootstrapRecord>();
  readonly #signers = new Map<string, Set<string>>();
  readonly #signedBy = new Map<string, string>();
  readonly #nevers = new Set<string>();

  /** The directory holds a signature now. */
  signed({ peerId, incarnation, signed }: Directory): void {
    const { record, signatures } = signed as SignedBootstrap;
    const id = clusterIdOf(record, hash);
    assert.ok(signatures.some((each) => each.peerId === peerId));
    const run = `${peerId} ${incarnation}`;
    const before = this.#signedBy.get(run);
    assert.ok(before === undefined || before === id, 'an incarnation signed twice');
    assert.not.ok(this.#nevers.has(`${peerId} ${id}`), 'signed what it said it never would');
    this.#signedBy.set(run, id);
    this.records.set(id, record);
    const signers = this.#signers.get(id) ?? new Set();
    this.#signers.set(id, signers.add(peerId));
  }

  /** A server sends signatures. */
  offered({ peerId, incarnation }: Directory, { record, signatures }: SignedBootstrap): void {
    if (!signatures.some((each) => each.peerId === peerId)) return;
    const id = clusterIdOf(record, hash);
    assert.is(this.#signedBy.get(`${peerId} ${incarnation}`), id, 'not on disk before it left');
  }

  /** A server says that it will never sign. */
  never({ peerId }: Directory, recordId: string): void {
    assert.not.ok(this.isComplete(recordId), 'said never of a record that all have signed');
    this.#nevers.add(`${peerId} ${recordId}`);
  }

  /** Whether all bootstrap members of the record have had their signatures on disk. */
  isComplete(recordId: string): boolean {
    const bootstrapMembers = this.records.get(recordId)?.bootstrapMembers ?? [];
    const signers = this.#signers.get(recordId);
    return (
      bootstrapMembers.length > 0 &&
      bootstrapMembers.every(({ peerId }) => signers?.has(peerId) === true)
    );
  }

  /** Checks all records, and where all servers are. */
  clusters(directories: readonly Directory[]): void {
    const home = new Map<string, string>();
    for (const [id, { bootstrapMembers }] of this.records) {
      if (!this.isComplete(id)) continue;
      for (const { peerId } of bootstrapMembers) {
        assert.is(home.get(peerId) ?? id, id, 'two clusters over a common server');
        home.set(peerId, id);
      }
    }
    for (const { peerId, clusterId } of directories) {
      if (clusterId === null) continue;
      assert.ok(this.isComplete(clusterId), 'in a cluster that not all have signed');
      assert.is(
        home.get(peerId) ?? clusterId,
        clusterId,
        'a bootstrap member is in another cluster',
      );
    }
  }
}
