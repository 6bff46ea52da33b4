/**
 * How simulated servers create a cluster: alone, with a record like that of
 * src/service/server/data-directory/bootstrap.ts but without randomness, or together, with the file
 * in their data directory (src/service/server/data-directory/data-directory.ts).
 */

import {
  bootstrapBase,
  bootstrapRecord,
  clusterIdOf,
  signRecord,
} from '../../../src/core/cluster/bootstrap/rules/bootstrap-record.ts';
import type { LogBase } from '../../../src/core/raft/types.ts';
import type { BootstrapMember, SignedBootstrap } from '../../../src/core/wire/bootstrap-record.ts';
import { sha256 } from '../checkers/bootstrap-checker.ts';
import { simSigner } from './sim-signer.ts';

/** The name of the cluster in every world. */
export const clusterName = 'sim';

/** Parameters of a server in a world with joint creation. */
export interface BootstrapHabits {
  /** EXPECT of this server; `peers`: it has none, and may sign with its PEERS; null: it only
   * joins. */
  readonly expect: number | 'peers' | null;
  readonly randomHex: () => string;
}

/** Creates the record of a cluster with one bootstrap member. */
export function bootstrappedAlone(bootstrapMember: BootstrapMember): {
  readonly clusterId: string;
  readonly base: LogBase;
  readonly signed: SignedBootstrap;
} {
  const record = bootstrapRecord(clusterName, [bootstrapMember], 'c0ffeec0ffeec0ff');
  const signatures = [signRecord(record, simSigner(bootstrapMember.peerId))];
  const signed = { record, signatures };
  return { clusterId: clusterIdOf(record, sha256), base: bootstrapBase(record), signed };
}

/** The base of a log with this many bootstrap members. Only their identities are placeholders. */
export function baseOf(bootstrapMembers: number): LogBase {
  const nobodies = Array.from({ length: bootstrapMembers }, (_, i) => {
    return { peerId: `p${i}`, incarnation: '', name: '' };
  });
  return bootstrapBase(bootstrapRecord(clusterName, nobodies, ''));
}
