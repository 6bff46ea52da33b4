/**
 * Stores the nodes of another system's tree as they are.
 *
 * Invariant: whatever it is given, the result is a sound tree, or it throws StateRowError.
 */

import type { LeaseId } from '../../base/lease-id.js';
import { containerSetting } from '../../base/limits.js';
import { utf8Text } from '../../base/text/byte-text.js';
import { oneLine } from '../../base/text/one-line.js';
import { type Rows, rowsIn } from '../rows/rows.js';
import { StateRowError } from '../snapshots/state-rows.js';
import { isQuotaTooDeep, measureUsage } from './quotas.js';
import { aclOf, deeperSpan, newZnode, pathOf, type Znode, type ZnodeFields } from './znode.js';
import type { AclEntry } from './znode-commands.js';
import { fixedPaths, isValidPath, parentOf, quotaPath } from './znode-path.js';
import { ZnodeTree } from './znode-tree.js';
import type { Znodes } from './znodes.js';

/** A node of another system. */
export interface ImportedZnode extends Readonly<ZnodeFields> {
  readonly path: string;
  readonly data: Uint8Array | null;
  readonly acl: readonly AclEntry[];
}

/** A tree that is being imported into an unused machine. */
export class ZnodeImporting {
  readonly #rows: Rows;
  readonly #znodes: Znodes;
  readonly #tree: ZnodeTree;

  /** @param passwords those of all sessions, whose leases must exist */
  constructor(
    parts: { readonly rows: Rows; readonly znodes: Znodes },
    tree: { readonly zxid: number; readonly nodes: number },
    passwords: ReadonlyMap<LeaseId, Uint8Array>,
  ) {
    this.#rows = parts.rows;
    this.#znodes = parts.znodes;
    this.#tree = new ZnodeTree(parts.rows);
    this.#znodes.restore({ kind: 'znodeTree', ...tree, configIndex: 0, sessions: passwords.size });
    for (const [id, password] of passwords) {
      const unattached = { attachment: 0, sequence: 0, identities: [], owners: [] };
      this.#znodes.restore({ kind: 'znodeSession', id, password, ...unattached });
    }
  }

  /** Adds a node, after its parent. */
  add(node: ImportedZnode): void {
    const tree = this.#tree;
    const { path } = node;
    const parent = tree.find(parentOf(path));
    if (!this.#isSound(node, parent)) {
      throw new StateRowError(`the znode ${oneLine(path, 200)} cannot be`);
    }
    if (parent !== undefined) tree.put(parent, { ...parent, children: parent.children + 1 });
    tree.put(undefined, newZnode(path, node, aclOf(node.acl)), node.data);
    // A node that still has children at its deadline stays.
    const isUsedContainer = node.isContainer && node.creates > 0;
    const ttlMillis = isUsedContainer ? containerSetting.initial : node.ttlMillis;
    if (ttlMillis > 0) this.#znodes.deadlines.set(utf8Text(path), ttlMillis);
  }

  /** Measures the usage of quotas, which ZooKeeper changes without a transaction. */
  finish(): void {
    const tree = this.#tree;
    for (const [key] of rowsIn(this.#rows, deeperSpan(quotaPath))) {
      measureUsage(tree, tree.find(pathOf(key)) as Znode);
    }
    tree.flush();
  }

  #isSound(node: ImportedZnode, parent: Znode | undefined): boolean {
    const { path, owner } = node;
    if (!isValidPath(path) || isQuotaTooDeep(path) || this.#tree.find(path)) return false;
    if (path !== '/' && parent?.owner !== 0) return false;
    if (owner !== 0 && !this.#znodes.sessions.has(owner)) return false;
    const mayEnd = owner !== 0 || node.isContainer || node.ttlMillis > 0;
    return !mayEnd || !fixedPaths.includes(path);
  }
}
