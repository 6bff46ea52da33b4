/**
 * One version of a key: the result of a write, or a deletion. Versions in the store never change,
 * so the index, the history, frozen states and answers can share them. There are two exceptions,
 * which no reader notices: a value may move in memory, and `previous` is cut after a compaction.
 */

import type { LeaseId } from '../../base/lease-id.js';
import { type ByteText, textBytes } from '../commands/byte-text.js';
import type { KeyValue } from '../commands/key-commands.js';
import {
  noBlock,
  storedValue,
  type ValueBlock,
  type ValueOwner,
  valueBytesOf,
} from './value-blocks.js';

/** The numbers of a version. For a deletion, only the two revisions of the change are set. */
export interface VersionNumbers {
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: LeaseId;
  /** Number of earlier changes in its revision. etcd's hashes and files contain it. */
  readonly subRevision: number;
}

/** One version of one key. */
export class KeyVersion implements ValueOwner, VersionNumbers {
  readonly key: ByteText;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: LeaseId;
  readonly subRevision: number;
  block: ValueBlock = noBlock;
  slot = 0;
  /** The previous version of the key; null: there is none, or it was compacted. */
  previous: KeyVersion | null;

  constructor(key: ByteText, numbers: VersionNumbers, previous: KeyVersion | null) {
    this.key = key;
    this.createRevision = numbers.createRevision;
    this.modRevision = numbers.modRevision;
    this.version = numbers.version;
    this.lease = numbers.lease;
    this.subRevision = numbers.subRevision;
    this.previous = previous;
  }

  /** Length of the value. */
  get valueBytes(): number {
    return valueBytesOf(this);
  }

  /** False for a deletion. */
  get isLive(): boolean {
    return this.version > 0;
  }
}

/** Returns the version that deletes a live one. */
export function deletionOf(old: KeyVersion, modRevision: number, subRevision: number): KeyVersion {
  const numbers = { createRevision: 0, modRevision, version: 0, lease: 0, subRevision };
  return new KeyVersion(old.key, numbers, old);
}

/**
 * Returns the version of a key at a revision; null: the key did not exist.
 * @param changes how many changes of the next revision count too
 */
export function versionAt(newest: KeyVersion, revision: number, changes = 0): KeyVersion | null {
  let at: KeyVersion | null = newest;
  while (at !== null && at.modRevision > revision) {
    if (at.modRevision === revision + 1 && at.subRevision < changes) break;
    at = at.previous;
  }
  return at?.isLive === true ? at : null;
}

/** Estimated bytes per key in an answer, in addition to key and value. */
const rowBytes = 48;

/** Bytes of a key and its value in an answer. */
export function answerBytesOf(key: { readonly length: number }, valueBytes: number): number {
  return rowBytes + key.length + valueBytes;
}

/** Converts a version to a result. The value is copied: a view would keep its whole block. */
export function keyValueOf(of: KeyVersion): KeyValue {
  return resultOf(of, storedValue(of).slice());
}

/** Converts versions to results. Their values are copied into one buffer: a buffer for each value
 * would cost more than all the rest of a long range. */
export function keyValuesOf(versions: readonly KeyVersion[], withValues: boolean): KeyValue[] {
  if (!withValues) return versions.map((of) => resultOf(of, noBlock.bytes));
  if (versions.length === 1) return versions.map(keyValueOf);
  const values = new Uint8Array(versions.reduce((sum, of) => sum + of.valueBytes, 0));
  let end = 0;
  return versions.map((of) => {
    const value = values.subarray(end, end + of.valueBytes);
    value.set(storedValue(of));
    end += value.length;
    return resultOf(of, value);
  });
}

function resultOf(of: KeyVersion, value: Uint8Array): KeyValue {
  const { createRevision, modRevision, version, lease } = of;
  return { key: textBytes(of.key), value, createRevision, modRevision, version, lease };
}
