/**
 * The file that `etcdctl snapshot save` writes: a bbolt file, and then its SHA-256. Source: etcd's
 * directory `server/storage`. These buckets matter:
 *
 *     key    position → `KeyValue`, for each version of each key. A deletion has only the key
 *     lease  id, 8 bytes big-endian → `StoredLease`
 *     meta   `compactionNames` → position
 *     auth…  see etcd-users.ts
 *
 * A position is: revision u64 · `_` · number within the revision u64 · `t` for a deletion. Its
 * numbers are big-endian, so positions sort by age.
 */

import { WireError } from '../../../core/base/encoding/wire-error.ts';
import { revisionSkippedMax } from '../../../service/model/limits.ts';
import type { Machine } from '../../../service/state/machine.ts';
import { fixedPaths } from '../../../service/state/zookeeper/znode-path.ts';

/** The keys in etcd's bucket `meta` that hold the revisions of the last finished and the last
 * scheduled compaction. */
export const compactionNames = ['finishedCompactRev', 'scheduledCompactRev'];

/** The length of a key in etcd's bucket `key` (revision and sub-revision), bytes. The key of a
 * deletion has one more byte. */
export const positionBytes = 17;

/** The characters `_` and `t` of a position. */
const marks = { number: 0x5f, deletion: 0x74 };

/** Encodes a key of etcd's bucket `key`: the revision, the number of the change within the
 * revision, and a mark for a deletion. */
export function positionOf(revision: number, number: number, isDeletion: boolean): Uint8Array {
  const bytes = Buffer.allocUnsafe(positionBytes + Number(isDeletion));
  // Each number is written in two halves, because bigints would take longer than the rest of a key.
  bytes.writeUInt32BE(Math.floor(revision / 2 ** 32), 0);
  bytes.writeUInt32BE(revision % 2 ** 32, 4);
  bytes[8] = marks.number;
  bytes.writeUInt32BE(0, 9);
  bytes.writeUInt32BE(number, 13);
  if (isDeletion) bytes[positionBytes] = marks.deletion;
  return bytes;
}

/** Reads the revision from a key of etcd's bucket `key`.
 * @throws WireError if the key is malformed, or the revision is too high */
export function revisionOf(position: Uint8Array): number {
  const { length } = position;
  const isDeletion = length === positionBytes + 1 && position[positionBytes] === marks.deletion;
  if (length !== positionBytes && !isDeletion) throw new WireError('an invalid revision');
  const revision = numberAt(position, 0);
  if (revision > revisionSkippedMax) throw new WireError(`revision ${revision} is too high`);
  return revision;
}

/** Reads the sub-revision (the number of a change within its revision) from a valid key of etcd's
 * bucket `key`.
 * @throws WireError if the number is too high */
export function subRevisionOf(position: Uint8Array): number {
  const number = numberAt(position, 9);
  if (number < 0 || number >= 2 ** 32) throw new WireError(`a revision with ${number} changes`);
  return number;
}

/** Reads a signed big-endian number of 64 bits, without a bigint. Beyond 2^53 it is rounded. */
function numberAt(bytes: Uint8Array, from: number): number {
  let number = ((bytes[from] as number) << 24) >> 24;
  for (let at = from + 1; at < from + 8; at++) number = number * 256 + (bytes[at] as number);
  return number;
}

/** The contents of a snapshot file of etcd. */
export interface EtcdSummary {
  readonly format: 'etcd';
  readonly file: string;
  readonly bytes: number;
  readonly sha256: string;
  readonly revision: number;
  /** The oldest revision that can be read after a restore. */
  readonly oldestRevision: number;
  readonly keys: number;
  readonly leases: number;
}

/** The numbers of the streams and znodes of a state, which such a file cannot hold. */
export function leftOutOf({ streams, znodes }: Pick<Machine, 'streams' | 'znodes'>) {
  return { streams: streams.size, znodes: znodes.tree.totals.count - fixedPaths.length };
}

/** Summarizes a file with the keys and leases of `machine`. */
export function etcdSummary(
  about: Pick<EtcdSummary, 'file' | 'bytes' | 'sha256' | 'revision'>,
  { keyChanges, keyCount: keys, leases }: Machine,
): EtcdSummary {
  const oldestRevision = Math.min(Math.max(1, keyChanges.compactedRevision), about.revision);
  return { format: 'etcd', ...about, oldestRevision, keys, leases: leases.size };
}
