/**
 * The versions that a snapshot of the key-value store contains: all that may still be read or
 * watched. They come in an order in which they can be written again. First are the keys that have
 * not changed since the last compaction, by ascending key. Then come all later changes in order.
 * The first change of a key is preceded by the version before it.
 */

import { textBytes } from '../commands/byte-text.js';
import { type KeyRow, type RevisionGap, valuePartBytesMax } from '../snapshot/state-rows.js';
import type { HistoryView } from './key-history.js';
import type { TreeView } from './key-tree.js';
import type { KeyVersion } from './key-version.js';
import { storedValue } from './value-blocks.js';

/** A store, or a view of one, that does not change meanwhile. */
export interface RetainedKeys {
  readonly revision: number;
  readonly compactedRevision: number;
  readonly gap: RevisionGap | null;
  readonly tree: TreeView;
  readonly history: HistoryView;
}

/** The store at one moment. Later writes do not affect it. */
export interface FrozenKeys extends RetainedKeys {
  /** Must be called when the data is not needed any more. */
  readonly done: () => void;
}

/** Yields all versions that a snapshot needs. */
export function* retainedVersions(keys: RetainedKeys): Generator<KeyVersion> {
  const { compactedRevision, tree, history } = keys;
  // The first write has revision 2. Without a compaction, this loop would visit every key and yield
  // none, so callers that work in slices could not pause.
  const leaves = compactedRevision > 2 ? tree.leaves() : [];
  for (const entries of leaves) {
    for (const entry of entries) {
      if (entry.isLive && entry.modRevision < compactedRevision) yield entry;
    }
  }
  for (let at = history.placeOf(compactedRevision); at < history.length; at++) {
    const { now, before } = history.at(at);
    // Before a change of the compacted revision itself, nothing can be read any more.
    const isBase = before?.isLive === true && before.modRevision < compactedRevision;
    if (isBase && now.modRevision > compactedRevision) yield before;
    yield now;
  }
}

/** Yields the rows of a frozen store. */
export function* keyRows(keys: RetainedKeys): Generator<KeyRow> {
  const { revision, compactedRevision, tree, history } = keys;
  const changes = history.length - history.placeOf(compactedRevision);
  yield { kind: 'keys', revision, compactedRevision, live: tree.live, changes };
  if (keys.gap !== null) yield { kind: 'revisionGap', ...keys.gap };
  for (const version of retainedVersions(keys)) {
    const { createRevision, modRevision, valueBytes, lease } = version;
    const value = storedValue(version);
    yield {
      kind: 'keyVersion',
      key: textBytes(version.key),
      createRevision,
      modRevision,
      version: version.version,
      lease,
      subRevision: version.subRevision,
      valueBytes,
      part: value.subarray(0, valuePartBytesMax),
    };
    for (let at = valuePartBytesMax; at < valueBytes; at += valuePartBytesMax) {
      yield { kind: 'valuePart', part: value.subarray(at, at + valuePartBytesMax) };
    }
  }
}
