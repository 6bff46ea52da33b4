/**
 * Checks bootstraps. A run of a server (peer id and incarnation) signs only one record, and sends
 * its signature only when it is on disk. No server answers "never" to a record that all have
 * signed, or signs one after that answer. A log begins only with the base of a record that all have
 * signed, under its cluster id. No two such records contain the same peer id.
 * A world has one cluster at a time: there are never enough servers for two (swarm.ts).
 */

import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import {
  bootstrapBase,
  clusterIdOf,
  type Hash,
} from '../../../src/core/cluster/bootstrap/rules/bootstrap-record.ts';
import type { LogBase, Membership } from '../../../src/core/raft/types.ts';
import type { ControlMessage } from '../../../src/core/transport/messages/peer-messages.ts';
import type { BootstrapRecord, SignedBootstrap } from '../../../src/core/wire/bootstrap-record.ts';
import { demand } from './violation.ts';

/** SHA-256, hex. */
export const sha256: Hash = (bytes) => createHash('sha256').update(bytes).digest('hex');

/** Whether a message of the control channel, which is JSON, may belong to a bootstrap. */
export function isOfBootstrap({ buffer, byteOffset, length }: Uint8Array): boolean {
  return Buffer.from(buffer, byteOffset, length).includes('"bootstrap');
}

/** One run of a server: the identity in its data directory. */
export interface ServerRun {
  readonly peerId: string;
  readonly incarnation: string;
}

/** Checks signatures, messages and logs of a bootstrap. */
export class BootstrapChecker {
  /** The existing cluster; null: no log was created yet. */
  clusterId: string | null = null;
  readonly #records = new Map<string, BootstrapRecord>();
  /** The id of the record that a run has signed, as on its disk. */
  readonly #signedBy = new Map<string, string>();
  /** Each "never": peer id and record id. */
  readonly #nevers = new Set<string>();
  /** The cluster of each peer id in a record that all have signed. A directory that has started
   * over cannot belong to another one, because what it signed before can never be complete. */
  readonly #homes = new Map<string, string>();

  /** Called when a signature is on the disk of a run. */
  signed(run: ServerRun, { record, signatures }: SignedBootstrap): void {
    const id = clusterIdOf(record, sha256);
    const key = keyOf(run);
    const before = this.#signedBy.get(key);
    demand(before === undefined || before === id, () => `${key} has signed two bootstrap records`);
    demand(
      signatures.some(({ peerId }) => peerId === run.peerId),
      () => `${key} holds a bootstrap record that it has not signed`,
    );
    demand(
      !this.#nevers.has(`${run.peerId} ${id}`),
      () => `${key} has signed a bootstrap record of which it said never`,
    );
    this.#records.set(id, record);
    this.#signedBy.set(key, id);
    if (!this.#isComplete(id)) return;
    for (const bootstrapMember of record.bootstrapMembers) {
      const home = this.#homes.get(bootstrapMember.peerId);
      demand(
        home === undefined || home === id,
        () => `two clusters are created over ${bootstrapMember.peerId}: ${home} and ${id}`,
      );
      this.#homes.set(bootstrapMember.peerId, id);
    }
  }

  /** Called when a run sends a message. */
  said(run: ServerRun, message: ControlMessage): void {
    if (message.type === 'bootstrapRejected') {
      demand(
        !message.never || !this.#isComplete(message.recordId),
        () => `${keyOf(run)} says never of a record that all have signed: ${message.reason}`,
      );
      if (message.never) this.#nevers.add(`${run.peerId} ${message.recordId}`);
    } else if (message.type === 'bootstrapOffer') {
      const { record, signatures } = message.bootstrap;
      if (!signatures.some(({ peerId }) => peerId === run.peerId)) return;
      demand(
        this.#signedBy.get(keyOf(run)) === clusterIdOf(record, sha256),
        () => `${keyOf(run)} gives its signature away before that is on its disk`,
      );
    }
  }

  /** Called when a log was created or opened for a membership. */
  opened({ clusterId }: Membership, base: LogBase): void {
    const record = this.#records.get(clusterId);
    demand(
      record !== undefined && this.#isComplete(clusterId),
      () => `a log of cluster ${clusterId}, which not all its bootstrap members have signed`,
    );
    demand(
      isDeepStrictEqual(base, bootstrapBase(record)),
      () => `a log of cluster ${clusterId} begins otherwise than its record says`,
    );
    const known = this.clusterId;
    demand(known === null || known === clusterId, () => `clusters ${known} and ${clusterId}`);
    this.clusterId = clusterId;
  }

  /** Called when all signers were given up before anything was written. All may start over. */
  givenUp(): void {
    this.clusterId = null;
  }

  /** The record that a run has signed, if it is on disk; null: none. */
  recordOf(run: ServerRun): BootstrapRecord | null {
    return this.#records.get(this.#signedBy.get(keyOf(run)) ?? '') ?? null;
  }

  /** The record of the existing cluster; null: there is none. */
  get bootstrapped(): BootstrapRecord | null {
    return this.#records.get(this.clusterId ?? '') ?? null;
  }

  #isComplete(id: string): boolean {
    const bootstrapMembers = this.#records.get(id)?.bootstrapMembers ?? [];
    return (
      bootstrapMembers.length > 0 &&
      bootstrapMembers.every((one) => this.#signedBy.get(keyOf(one)) === id)
    );
  }
}

function keyOf({ peerId, incarnation }: ServerRun): string {
  return `${peerId} ${incarnation}`;
}
