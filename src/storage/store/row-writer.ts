/**
 * Writes rows as records. row-reader.ts describes the trie that they form.
 */

import type { RecordWriter } from './record-writer.js';
import { childNode, nodeName, rootNode, segmentLength } from './row-reader.js';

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
