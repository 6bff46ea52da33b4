/**
 * Reads and writes the store's rows as records of LMDB. LMDB limits the length of keys, so the rows
 * form a trie. A key is cut into segments of `segmentLength`, and a last segment that is shorter,
 * perhaps empty. The key of a record is the name of a node followed by one segment. A record with a
 * last segment holds the row's value. A record with a full segment is a branch, and holds the name
 * of the node where such keys continue. No node but the root is empty.
 *
 * A key that is shorter than a segment is simply one record in the root.
 */

import type { Scan } from '../../base/store.ts';
import type { RecordCursor } from './record-cursor.ts';
import type { RecordWriter } from './record-writer.ts';

/** The length of the segments into which a long key is cut, bytes. An inner page of LMDB still
 * holds four keys of this length. */
export const segmentLength = 1000;

/** The name of the trie's root node, which is the prefix of the keys of its records. */
const rootNode = '\x02';

/** A string that sorts after every possible segment of a key. */
const segmentsEnd = '\xff'.repeat(segmentLength + 1);

/** The name of a trie node other than the root: a prefix byte, and the node's number in 6 bytes. */
function nodeName(number: number): Buffer {
  const name = Buffer.alloc(7, 3);
  name.writeUIntBE(number, 1, 6);
  return name;
}

/** The node to which the branch at the cursor leads. */
function childNode(cursor: RecordCursor): string {
  return String.fromCharCode(...cursor.payload);
}

/** Returns the value of a row, following the trie for a long key; null: the row does not exist. */
export function getRow(cursor: RecordCursor, key: string): Uint8Array | null {
  let node = rootNode;
  let offset = 0;
  for (; key.length - offset >= segmentLength; offset += segmentLength) {
    if (!cursor.seek(node + key.slice(offset, offset + segmentLength))) return null;
    node = childNode(cursor);
  }
  return cursor.seek(node + key.slice(offset)) ? cursor.value() : null;
}

/** A trie node on the path from the root to a scan's current position. */
interface Level {
  readonly node: string;
  /** The prefix that the keys of all rows in this node share. */
  readonly prefix: string;
  /** The key segment at which the scan begins in this node; null: the scan begins at the node's
   * edge. */
  readonly start: string | null;
  /** The key of a record at which the scan ends in this node; null: the scan goes on to the node's
   * edge. It includes the node's name, because V8 compares a slice of a key much more slowly. */
  readonly stop: string | null;
  /** The parent node's level; null for the root. `branch` is the key of the parent's record that
   * leads to this node. */
  readonly parent: Level | null;
  readonly branch: string;
}

/** The keys at which a scan begins and ends; null: at an end of the store. */
type Bounds = readonly [first: string | null, last: string | null];

/** Passes the rows of a span to `take`, in the order of their keys, until `take` returns false. */
export function scanRows(cursor: RecordCursor, [span, direction, take, use]: Scan): void {
  const isUp = direction === 'ascending';
  const bounds: Bounds = isUp ? [span.from, span.end] : [span.end, span.from];
  const [start, stop] = [segmentAt(bounds[0], 0), stopIn(rootNode, bounds[1], 0)];
  let level: Level = { node: rootNode, prefix: '', start, stop, parent: null, branch: '' };
  enter(cursor, level, isUp);
  for (;;) {
    const { key } = cursor;
    if (key.startsWith(level.node)) {
      const segment = key.slice(level.node.length);
      if (segment.length === segmentLength) {
        if (isBranchBeyond(key, level, isUp)) return;
        level = levelBelow(level, cursor, bounds);
        enter(cursor, level, isUp);
        continue;
      }
      if (isBeyond(key, level, isUp) || !take(level.prefix + segment, cursor.value(use))) return;
    } else {
      if (level.parent === null) return;
      cursor.seek(level.branch);
      level = level.parent;
    }
    if (isUp) cursor.next();
    else cursor.previous();
  }
}

/** The level to which the branch at the cursor leads. */
function levelBelow(parent: Level, cursor: RecordCursor, [first, last]: Bounds): Level {
  const segment = cursor.key.slice(parent.node.length);
  const prefix = parent.prefix + segment;
  const start = segmentAt(segment === parent.start ? first : null, prefix.length);
  const node = childNode(cursor);
  const stop = stopIn(node, cursor.key === parent.stop ? last : null, prefix.length);
  return { node, prefix, start, stop, parent, branch: cursor.key };
}

/** Moves to the first record of a node that a scan visits, or out of the node if there is none. */
function enter(cursor: RecordCursor, { node, start }: Level, isUp: boolean): void {
  const exists = cursor.seek(node + (start ?? (isUp ? '' : segmentsEnd)));
  // A descending scan starts before the span's end, which is exclusive. But a branch record at
  // exactly that segment may lead to keys within the span, so it is not skipped.
  if (!isUp && !(exists && start?.length === segmentLength)) cursor.previous();
}

function segmentAt(key: string | null, offset: number): string | null {
  return key?.slice(offset, offset + segmentLength) ?? null;
}

/** The key of the record in a node that has the segment of `last` from `offset` on. */
function stopIn(node: string, last: string | null, offset: number): string | null {
  return last === null ? null : node + segmentAt(last, offset);
}

/** Whether a scan ends before the row in the record with this key. */
function isBeyond(key: string, { stop }: Level, isUp: boolean): boolean {
  return stop !== null && (isUp ? key >= stop : key < stop);
}

/** Whether a scan ends before all keys of a branch. Checking this first saves descending through
 * the nodes of a long key. */
function isBranchBeyond(key: string, { stop }: Level, isUp: boolean): boolean {
  return stop !== null && (isUp ? key > stop : key < stop);
}

/** Adds or replaces a row. */
export function putRow(records: RecordWriter, key: string, value: Uint8Array): void {
  let node = rootNode;
  let offset = 0;
  for (; key.length - offset >= segmentLength; offset += segmentLength) {
    const branch = node + key.slice(offset, offset + segmentLength);
    if (records.cursor.seek(branch)) {
      node = childNode(records.cursor);
    } else {
      // Consecutive node numbers keep the nodes of one long key on neighbouring pages.
      const name = nodeName(records.totals.nextNode++);
      records.put(branch, name);
      node = name.toString('latin1');
    }
  }
  records.put(node + key.slice(offset), value);
}

/** Removes a row if it exists, and the branches to nodes that it leaves empty. */
export function removeRow(records: RecordWriter, key: string): void {
  const { cursor } = records;
  const path: { branch: string; child: string }[] = [];
  let node = rootNode;
  let offset = 0;
  for (; key.length - offset >= segmentLength; offset += segmentLength) {
    const branch = node + key.slice(offset, offset + segmentLength);
    if (!cursor.seek(branch)) return;
    node = childNode(cursor);
    path.push({ branch, child: node });
  }
  records.remove(node + key.slice(offset));
  for (const { branch, child } of path.reverse()) {
    cursor.seek(child);
    if (cursor.key.startsWith(child)) return;
    records.remove(branch);
  }
}
