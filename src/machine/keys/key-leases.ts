/**
 * The interfaces between keys and leases within one machine. Both depend only on the log, so they
 * are equal on every replica. Keys are `ByteText` here (byte-text.ts).
 *
 * Invariant, after each command: a key is attached to a lease if and only if the key's newest
 * version contains that lease.
 */

import type { LeaseId } from '../../base/lease-id.js';
import type { ByteText } from '../commands/byte-text.js';

/** A version of a key. Leases hold these and not the names: see `hashedCharsMax`. */
export interface Attached {
  readonly key: ByteText;
}

/** The part of the leases that the key-value store uses. */
export interface LeaseAttachments {
  /** Whether the lease exists, so that keys can be attached. */
  exists(lease: LeaseId): boolean;
  /** The lease must exist, and the version must not be attached to any. */
  attach(lease: LeaseId, version: Attached): void;
  /** This version must be attached to this lease. */
  detach(lease: LeaseId, version: Attached): void;
}

/** The part of the key-value store that leases use. */
export interface KeyDeletion {
  /**
   * Deletes keys in one revision, by ascending key. Missing keys are skipped; if all are missing,
   * there is no new revision. Calls `detach` for each deleted key.
   * @returns the number of deleted keys.
   */
  deleteKeys(keys: Iterable<ByteText>): number;
  /** Does the work of a large deletion in steps. No command may be applied before the last one. */
  prepareDeletion(deleted: LeaseId): Iterator<void>;
  /**
   * Deletes the keys if exactly that was prepared. The keys of a lease are not detached from it.
   * `commit` must follow.
   * @returns their number; null: nothing was done.
   */
  deletePrepared(deleted: LeaseId): number | null;
  commit(): number;
}
