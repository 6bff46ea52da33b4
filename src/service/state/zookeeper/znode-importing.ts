/**
 * Stores the nodes of another system's tree as they are.
 *
 * Invariant: whatever the input, either the result is a valid tree, or the import throws
 * StateRowError.
 */

import { containerSetting } from '../../../core/base/limits.ts';
import { rowsIn } from '../../../core/base/store-keys.ts';
import { utf8Text } from '../../../core/base/text/byte-text.ts';
import { oneLine } from '../../../core/base/text/one-line.ts';
import { StateRowError } from '../../../core/machine/row-chunks.ts';
import type { LeaseId } from '../../model/lease-id.ts';
import type { Rows } from '../rows/rows.ts';
import { isQuotaTooDeep, measureUsage } from './quotas.ts';
import { aclOf, deeperSpan, newZnode, pathOf, type Znode, type ZnodeFields } from './znode.ts';
import type { AclEntry } from './znode-commands.ts';
import { fixedPaths, isValidPath, parentOf, quotaPath } from './znode-path.ts';
import { ZnodeTree } from './znode-tree.ts';
import type { Znodes } from './znodes.ts';

/** A znode as it was exported from ZooKeeper, with its data, ACL and stat. */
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

  /** @param passwords the passwords of all imported sessions, by id. Their leases must exist
   * already. */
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

  /** Adds an imported node. Its parent must have been added before. */
  add(node: ImportedZnode): void {
    const tree = this.#tree;
    const { path } = node;
    const parent = tree.find(parentOf(path));
    if (!this.#isSound(node, parent)) {
      throw new StateRowError(`the znode ${oneLine(path, 200)} cannot be`);
    }
    if (parent !== undefined) tree.put(parent, { ...parent, children: parent.children + 1 });
    tree.put(undefined, newZnode(path, node, aclOf(node.acl)), node.data);
    // The deadline is set whether or not the node has children, which are added later. A node that
    // has children at its deadline is not deleted.
    const isUsedContainer = node.isContainer && node.creates > 0;
    const ttlMillis = isUsedContainer ? containerSetting.initial : node.ttlMillis;
    if (ttlMillis > 0) this.#znodes.deadlines.set(utf8Text(path), ttlMillis);
  }

  /** Completes the import. The usage of each quota is measured again, because ZooKeeper changes the
   * usage without a transaction, so the exported value may be stale. */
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
