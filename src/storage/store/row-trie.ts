/**
 * Reads and writes rows as records. LMDB limits the length of keys, so the rows form a trie. A key is cut
 * into segments of `segmentLength`, and a last one that is shorter, perhaps empty. The key of a
 * record is the name of a node followed by one segment. With a last segment, it holds the row's
 * value. With a full one, it is a branch, and holds the name of the node where such keys continue.
 * No node but the root is empty.
 *
 * A key that is shorter than a segment is simply one record in the root.
 */

import type { RowSpan, Scan } from '../../base/store.js';
import type { RecordCursor } from './record-cursor.js';
import type { RecordWriter } from './record-writer.js';

/** An inner page of LMDB still holds four keys of this length. */
export const segmentLength = 1000;

/** The name of the root. */
const rootNode = '\x02';

/** Follows all segments. */
const segmentsEnd = '\xff'.repeat(segmentLength + 1);

/** The name of another node: a prefix, and its number in 6 bytes. */
function nodeName(number: number): Buffer {
  const name = Buffer.alloc(7, 3);
  name.writeUIntBE(number, 1, 6);
  return name;
}

/** The node to which the branch at the cursor leads. */
function childNode(cursor: RecordCursor): string {
  return String.fromCharCode(...cursor.payload);
}

/** See `RowReader.get`. */
export function getRow(cursor: RecordCursor, key: string): Uint8Array | null {
  let node = rootNode;
  let offset = 0;
  for (; key.length - offset >= segmentLength; offset += segmentLength) {
    if (!cursor.seek(node + key.slice(offset, offset + segmentLength))) return null;
    node = childNode(cursor);
  }
  return cursor.seek(node + key.slice(offset)) ? cursor.value() : null;
}

/** A node on the path of a scan. */
interface Level {
  readonly node: string;
  /** What all keys in the node begin with. */
  readonly prefix: string;
  /** The segment at which the scan begins in this node; null: it covers the whole node. */
  readonly start: string | null;
  /** The same for the segment at which it ends. */
  readonly stop: string | null;
  /** The level above, and the key of its branch that leads here. */
  readonly parent: Level | null;
  readonly branch: string;
}

/** The keys at which a scan begins and ends; null: at an end of the store. */
type Bounds = readonly [first: string | null, last: string | null];

/** See `RowReader.scan`. */
export function scanRows(cursor: RecordCursor, [span, direction, take, use]: Scan): void {
  const isUp = direction === 'ascending';
  const bounds: Bounds = isUp ? [span.from, span.end] : [span.end, span.from];
  const [start, stop] = [segmentAt(bounds[0], 0), segmentAt(bounds[1], 0)];
  let level: Level = { node: rootNode, prefix: '', start, stop, parent: null, branch: '' };
  enter(cursor, level, isUp);
  for (;;) {
    if (cursor.key.startsWith(level.node)) {
      const segment = cursor.key.slice(level.node.length);
      if (segment.length === segmentLength) {
        if (isBranchBeyond(segment, level, isUp)) return;
        level = levelBelow(level, cursor, bounds);
        enter(cursor, level, isUp);
        continue;
      }
      const key = level.prefix + segment;
      if (isBeyond(key, span, isUp) || !take(key, cursor.value(use))) return;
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
  const stop = segmentAt(segment === parent.stop ? last : null, prefix.length);
  return { node: childNode(cursor), prefix, start, stop, parent, branch: cursor.key };
}

/** Moves to the first record of a node that a scan visits, or out of the node if there is none. */
function enter(cursor: RecordCursor, { node, start }: Level, isUp: boolean): void {
  const exists = cursor.seek(node + (start ?? (isUp ? '' : segmentsEnd)));
  // The end of a span is not part of it, but a branch there may lead to keys below it.
  if (!isUp && !(exists && start?.length === segmentLength)) cursor.previous();
}

function segmentAt(key: string | null, offset: number): string | null {
  return key?.slice(offset, offset + segmentLength) ?? null;
}

/** Whether a scan ends before this key. */
function isBeyond(key: string, { from, end }: RowSpan, isUp: boolean): boolean {
  return isUp ? end !== null && key >= end : key < from;
}

/** Whether it ends before all keys of a branch. That saves the way down to a long one. */
function isBranchBeyond(segment: string, { stop }: Level, isUp: boolean): boolean {
  return stop !== null && (isUp ? segment > stop : segment < stop);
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
      // Numbers in sequence keep the nodes of one long key on neighbouring pages.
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
