/**
 * Creates a cluster with a single member, from the same kind of bootstrap record that several
 * servers sign together (cluster/bootstrap/rules/bootstrap-record.ts). Also provides the hash
 * function and the random values for both ways.
 */

import { hash, randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { hasCode, QuorateError } from '../../../core/base/errors.ts';
import type { Log } from '../../../core/base/log.ts';
import {
  bootstrapBase,
  bootstrapRecord,
  clusterIdOf,
  type Hash,
} from '../../../core/cluster/bootstrap/rules/bootstrap-record.ts';
import type { LogBase, Membership } from '../../../core/raft/types.ts';
import { type Identity, loadBootstrap } from '../../../core/storage/directory/directory-files.ts';
import type { CheckedDirectory } from '../../../core/storage/disk/checked-file.ts';
import { promised } from '../../../core/storage/disk/disk-errors.ts';
import type { BootstrapMember, SignedBootstrap } from '../../../core/wire/bootstrap-record.ts';

/** SHA-256, hex. */
export const sha256: Hash = (bytes) => hash('sha256', bytes, 'hex');

/** Random bytes, hex. */
export function randomHex(bytes = 16): string {
  return randomBytes(bytes).toString('hex');
}

/** Creates the membership and the start of the log for a new cluster with this server as its only
 * voter. The cluster's id is the hash of its bootstrap record. */
export function bootstrapAlone(
  clusterName: string,
  self: BootstrapMember,
): { readonly membership: Membership; readonly base: LogBase } {
  const record = bootstrapRecord(clusterName, [self], randomHex());
  const clusterId = clusterIdOf(record, sha256);
  const membership = { clusterName, clusterId, memberId: 1, joinIndex: 0 };
  return { membership, base: bootstrapBase(record) };
}

/** The server and the cluster to which a data directory must belong. */
interface Owner {
  readonly serverName: string;
  /** The cluster that the directory must belong to; null: any. */
  readonly clusterName: string | null;
}

/**
 * Reads the bootstrap record that this server has signed to create a cluster with others; null:
 * none. The record binds a server that is in no cluster yet, so such a server must not start if the
 * record is unreadable. A member no longer needs the record, and starts even if it is damaged.
 *
 * @throws QuorateError when it is damaged, or binds the directory to another name or cluster.
 */
export async function readBootstrap(
  { serverName, clusterName }: Owner,
  checked: CheckedDirectory,
  { incarnation, membership }: Identity,
  log: Log,
): Promise<SignedBootstrap | null> {
  const { directory } = checked;
  const signed = await promised<SignedBootstrap | null>((done) => loadBootstrap(checked, done), {
    // This advice is safe, because with a new directory the server is a new one that has signed
    // nothing.
    DAMAGED: 'move the directory away and start this server again',
  }).catch((error: unknown) => {
    const isDamage = hasCode(error, 'DAMAGED');
    if (!isDamage || membership === null) throw error;
    return setAside(directory, log);
  });
  const bootstrapMember = signed?.record.bootstrapMembers.find(
    (each) => each.incarnation === incarnation,
  );
  if (signed === null || bootstrapMember === undefined) return null;
  const other = signed.record.clusterName;
  if (membership === null && clusterName !== null && other !== clusterName) {
    throw new QuorateError(
      'WRONG_CLUSTER',
      `data directory ${directory} was used to create cluster "${other}", not ` +
        `"${clusterName}": use another directory, or --cluster ${other}`,
    );
  }
  if (membership === null && bootstrapMember.name !== serverName) {
    throw new QuorateError(
      'WRONG_CLUSTER',
      `data directory ${directory} was used by server "${bootstrapMember.name}", not ` +
        `"${serverName}": use another directory, or --id ${bootstrapMember.name}`,
    );
  }
  return signed;
}

/** Renames a member's damaged bootstrap record. Otherwise the file would block this server's start
 * after an eviction, when it is no member any more. */
function setAside(directory: string, log: Log): null {
  const file = `${directory}/bootstrap.json`;
  fs.renameSync(file, `${file}.damaged`);
  log.warn({ file }, 'a damaged bootstrap record was set aside; a member no longer needs it');
  return null;
}
