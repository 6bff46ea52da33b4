/**
 * Holds ZooKeeper's nodes during an import, while the transaction log is applied to them. The nodes
 * are rows in the temporary store, apart from the state machine's tables, so that they need not fit
 * into memory.
 */

import { deserialize, serialize } from 'node:v8';
import { numberKey, rowsIn, withPrefix } from '../../../core/base/store-keys.ts';
import { fromUtf8Text, utf8Text } from '../../../core/base/text/byte-text.ts';
import type { LeaseId } from '../../../service/model/lease-id.ts';
import { noValue, type Rows } from '../../../service/state/rows/rows.ts';
import type { ZnodeFields } from '../../../service/state/zookeeper/znode.ts';
import type { AclEntry } from '../../../service/state/zookeeper/znode-commands.ts';

/** A node as ZooKeeper stores it. Its owner may be one of `specialOwner`. */
export interface StoredNode extends Readonly<Omit<ZnodeFields, 'isContainer' | 'ttlMillis'>> {
  readonly data: Uint8Array | null;
  /** The node's ACL; undefined if the snapshot lacks it, because the ACL was created while the
   * snapshot was written. */
  readonly acl: readonly AclEntry[] | undefined;
}

/** The nodes of a ZooKeeper import, by their paths. */
export class StoredNodes {
  readonly #rows: Rows;
  /** The key prefixes of two tables: the nodes by path, and the paths at which each owner has ever
   * had a node. */
  readonly #nodes: string;
  readonly #owned: string;

  /** @param number separates these nodes from the nodes of other snapshots that were read into the
   * same rows */
  constructor(rows: Rows, number = 0) {
    this.#rows = rows;
    this.#nodes = `N${numberKey(number)}`;
    this.#owned = `O${numberKey(number)}`;
  }

  get(path: string): StoredNode | undefined {
    const row = this.#rows.get(this.#nodes + utf8Text(path));
    return row === null ? undefined : deserialize(row);
  }

  set(path: string, node: StoredNode): void {
    const key = utf8Text(path);
    this.#rows.put(this.#nodes + key, serialize(node));
    if (node.owner !== 0) this.#rows.put(this.#owned + numberKey(node.owner) + key, noValue);
  }

  /** Changes a node, if it exists. */
  update(path: string, change: Partial<StoredNode>): void {
    const node = this.get(path);
    if (node !== undefined) this.set(path, { ...node, ...change });
  }

  delete(path: string): void {
    this.#rows.delete(this.#nodes + utf8Text(path));
  }

  /** All nodes, parents first: a parent's path is the start of its children's. */
  *entries(): Generator<readonly [path: string, node: StoredNode]> {
    for (const [key, row] of rowsIn(this.#rows, withPrefix(this.#nodes))) {
      yield [fromUtf8Text(key.slice(this.#nodes.length)), deserialize(row)];
    }
  }

  /** The paths of a session's ephemeral nodes. */
  *pathsOf(owner: LeaseId): Generator<string> {
    const prefix = this.#owned + numberKey(owner);
    for (const [key] of rowsIn(this.#rows, withPrefix(prefix))) {
      const path = fromUtf8Text(key.slice(prefix.length));
      if (this.get(path)?.owner === owner) yield path;
    }
  }
}
