/**
 * Stores the znodes. A map finds a node by its path, and a `KeyTree` has the nodes in order. The
 * key of a node is its path with U+0001 in place of the last slash. So the children of a node are
 * one range, all its descendants are two, and parents come before their children.
 *
 * Invariant: a node that a frozen state or an open transaction may need is never changed. A copy
 * takes its place.
 */

import type { LeaseId } from '../../base/lease-id.js';
import type { AclEntry } from '../commands/znode-commands.js';
import { KeyTree, type TreeView } from '../keys/key-tree.js';
import {
  noBlock,
  storedValue,
  ValueBlocks,
  type ValueOwner,
  valueBytesOf,
} from '../keys/value-blocks.js';
import type { Weight } from '../state-part.js';
import { charsOf, keyOf } from './acl.js';
import { limitsName, type Place, pathCharsMax, quotaTopOf } from './znode-path.js';
import type { ZnodeFields } from './znode-rows.js';

/** Estimated bytes in V8 of a node without its path, and of an entry of an ACL without its id. */
const nodeCost = 400;
const aclEntryCost = 150;

/** An ACL that all nodes with equal entries share. */
export interface SharedAcl {
  /** Null: it would be too long for a Map (`pathCharsMax`), so equal ACLs are not found. */
  readonly key: string | null;
  readonly entries: readonly AclEntry[];
  nodes: number;
}

/** A node. Only the tree's owner changes it, after `ZnodeTree.own`. */
export class Znode implements ZnodeFields {
  readonly place: Place;
  readonly key: string;
  czxid: number;
  mzxid: number;
  pzxid: number;
  ctime: number;
  mtime: number;
  version: number;
  aversion: number;
  creates: number;
  readonly owner: LeaseId;
  readonly isContainer: boolean;
  readonly ttlMillis: number;
  children = 0;
  acl: SharedAcl;
  value: ValueOwner | null = null;
  /** How often the tree had been frozen when this object was made. */
  epoch = 0;

  constructor(place: Place, fields: Readonly<ZnodeFields>, acl: SharedAcl, key = keyAt(place)) {
    this.place = place;
    this.key = key;
    this.czxid = fields.czxid;
    this.mzxid = fields.mzxid;
    this.pzxid = fields.pzxid;
    this.ctime = fields.ctime;
    this.mtime = fields.mtime;
    this.version = fields.version;
    this.aversion = fields.aversion;
    this.creates = fields.creates;
    this.owner = fields.owner;
    this.isContainer = fields.isContainer;
    this.ttlMillis = fields.ttlMillis;
    this.acl = acl;
  }

  get path(): string {
    return this.place.path;
  }

  /** A view of its data, valid until the next write. */
  get data(): Uint8Array | null {
    return this.value === null ? null : storedValue(this.value);
  }

  get dataBytes(): number {
    return this.value === null ? 0 : valueBytesOf(this.value);
  }

  /** The changes of its children: each was created, and all but the present ones were deleted. */
  get cversion(): number {
    return (2 * this.creates - this.children) | 0;
  }

  /** For `KeyTree`: deleted nodes are removed from it at once, and have no revision. */
  get isLive(): boolean {
    return true;
  }

  get modRevision(): number {
    return 0;
  }
}

/** What is needed to end a transaction. */
interface Transaction {
  /** Each change as the node before and after it; undefined: there was none. */
  readonly steps: (readonly [Znode | undefined, Znode | undefined])[];
  readonly newValues: ValueOwner[];
  readonly oldValues: ValueOwner[];
}

/** See the head of the file. It does not keep parents and children consistent: its owner does. */
export class ZnodeTree {
  /** Called before a node is added or removed, or gets other data. */
  beforeChange: ((path: string) => void) | null = null;
  readonly #byPath = new Map<string, Znode>();
  readonly #sorted = new KeyTree<Znode>();
  readonly #values = new ValueBlocks();
  readonly #acls = new Map<string, SharedAcl>();
  /** The ephemeral nodes of each session that has any, and the sum of their `loadOf`. */
  readonly #ephemerals = new Map<LeaseId, { readonly paths: Set<string>; load: number }>();
  /** The paths for which limits are stored. */
  readonly #quotaTops = new Set<string>();
  #ephemeralCount = 0;
  #pathChars = 0;
  #aclBytes = 0;
  #epoch = 0;
  #transaction: Transaction | null = null;

  get size(): number {
    return this.#byPath.size;
  }

  get ephemeralCount(): number {
    return this.#ephemeralCount;
  }

  /** The size of all paths and data, as ZooKeeper estimates it. */
  get dataBytes(): number {
    return this.#pathChars + this.#values.liveBytes;
  }

  get weight(): Weight {
    const heap = this.size * nodeCost + 2 * this.#pathChars + this.#aclBytes;
    return { heap, total: heap + this.#values.liveBytes };
  }

  find(path: string): Znode | undefined {
    return this.#byPath.get(path);
  }

  /** The names of a node's children, sorted. */
  childrenOf({ path, children }: Znode): readonly string[] {
    const names: string[] = [];
    if (children === 0) return names;
    const from = `${stemOf(path)}\u0001`;
    this.#sorted.ascend(from, ({ key }) => names.push(key.slice(from.length)) < children);
    return names;
  }

  countDescendants({ path, children }: Znode): number {
    // The digit 0 is the character after the slash.
    return children + this.#sorted.count(`${stemOf(path)}/`, `${stemOf(path)}0`);
  }

  /** Passes the nodes to `take` in the order of their keys, until it returns false. */
  ascend(fromKey: string, take: (node: Znode) => boolean): void {
    this.#sorted.ascend(fromKey, take);
  }

  /** Passes all descendants of a node to `take`, parents before their children. */
  eachDescendant({ path }: Znode, take: (node: Znode) => void): void {
    for (const from of [`${stemOf(path)}\u0001`, `${stemOf(path)}/`]) {
      this.#sorted.ascend(from, (node) => {
        if (!node.key.startsWith(from)) return false;
        take(node);
        return true;
      });
    }
  }

  /** The paths of a session's ephemeral nodes, sorted. */
  ephemeralsOf(session: LeaseId): readonly string[] {
    return [...(this.#ephemerals.get(session)?.paths ?? [])].sort();
  }

  /** The work to delete a session's ephemeral nodes: the sum of their `loadOf`. */
  ephemeralLoadOf(session: LeaseId): number {
    return this.#ephemerals.get(session)?.load ?? 0;
  }

  /** The nearest path, from this one upwards, for which limits are stored; null: there is none. */
  quotaTopAt(place: Place): string | null {
    if (this.#quotaTops.size === 0) return null;
    for (let at: Place | null = place; at !== null; at = at.parent) {
      if (this.#quotaTops.has(at.path)) return at.path;
    }
    return null;
  }

  /** The shared form of an ACL. Give it to a node before you ask for the next one. */
  share(entries: readonly AclEntry[]): SharedAcl {
    const key = entries.map(keyOf).join('');
    if (key.length > pathCharsMax) return { key: null, entries, nodes: 0 };
    return this.#acls.get(key) ?? { key, entries, nodes: 0 };
  }

  /** Adds a node, with a copy of the data. */
  add(node: Znode, data: Uint8Array | null): void {
    node.epoch = this.#epoch;
    this.setData(node, data);
    this.#replace(undefined, node);
  }

  remove(node: Znode): void {
    this.beforeChange?.(node.path);
    this.#release(node.value);
    this.#replace(node, undefined);
  }

  /** Returns the node for a change: itself, or a copy that has taken its place. */
  own(node: Znode): Znode {
    const isFree = node.epoch === this.#epoch && this.#transaction === null;
    return isFree ? node : this.withAcl(node, node.acl);
  }

  /** Replaces a node by a copy with this ACL, and returns the copy. */
  withAcl(node: Znode, acl: SharedAcl): Znode {
    const copy = new Znode(node.place, node, acl, node.key);
    copy.children = node.children;
    copy.value = node.value;
    copy.epoch = this.#epoch;
    this.#replace(node, copy);
    return copy;
  }

  /** Gives an owned node a copy of the data. */
  setData(node: Znode, data: Uint8Array | null): void {
    this.beforeChange?.(node.path);
    this.#release(node.value);
    node.value = null;
    if (data === null) return;
    node.value = { block: noBlock, slot: 0 };
    this.#values.place(node.value, data.length).set(data);
    this.#transaction?.newValues.push(node.value);
    this.#values.tidy();
  }

  /** Runs `work`, and takes back its changes if it returns false. */
  transact(work: () => boolean): void {
    const transaction: Transaction = { steps: [], newValues: [], oldValues: [] };
    this.#transaction = transaction;
    const isKept = work();
    this.#transaction = null;
    for (const value of isKept ? transaction.oldValues : transaction.newValues) {
      this.#release(value);
    }
    if (isKept) return;
    for (const [before, after] of transaction.steps.reverse()) this.#replace(after, before);
  }

  /** The nodes at this moment. Call `done` when they are not needed any more. */
  freeze(): { readonly nodes: TreeView<Znode>; readonly done: () => void } {
    this.#epoch += 1;
    return { nodes: this.#sorted.freeze(), done: this.#values.read() };
  }

  #release(value: ValueOwner | null): void {
    if (value === null) return;
    if (this.#transaction === null) this.#values.release(value);
    else this.#transaction.oldValues.push(value);
  }

  #replace(before: Znode | undefined, after: Znode | undefined): void {
    this.#transaction?.steps.push([before, after]);
    if (after !== undefined) {
      this.#byPath.set(after.path, after);
      this.#sorted.set(after);
      this.#countAcl(after.acl, 1);
      if (before === undefined) this.#count(after, 1);
    }
    if (before === undefined) return;
    this.#countAcl(before.acl, -1);
    if (after !== undefined) return;
    this.#byPath.delete(before.path);
    this.#sorted.remove(before.key);
    this.#count(before, -1);
  }

  #count({ path, owner }: Znode, step: 1 | -1): void {
    this.#pathChars += step * path.length;
    const top = quotaTopOf(path, limitsName);
    if (top !== null) this.#quotaTops[step === 1 ? 'add' : 'delete'](top);
    if (owner === 0) return;
    this.#ephemeralCount += step;
    const own = this.#ephemerals.get(owner) ?? { paths: new Set(), load: 0 };
    own.paths[step === 1 ? 'add' : 'delete'](path);
    own.load += step * loadOf(path);
    if (own.load === 0) this.#ephemerals.delete(owner);
    else this.#ephemerals.set(owner, own);
  }

  #countAcl(acl: SharedAcl, step: 1 | -1): void {
    acl.nodes += step;
    if (acl.nodes !== (step === 1 ? 1 : 0)) return;
    this.#aclBytes += step * (acl.entries.length * aclEntryCost + 2 * charsOf(acl.entries));
    if (acl.key === null) return;
    if (step === 1) this.#acls.set(acl.key, acl);
    else this.#acls.delete(acl.key);
  }
}

/** The work to delete a node, in nodes with a short path. */
export function loadOf(path: string): number {
  return 1 + Math.floor(path.length / 100);
}

/** A path without a slash at its end: only the root has one. */
function stemOf(path: string): string {
  return path === '/' ? '' : path;
}

function keyAt({ path }: Place): string {
  if (path === '/') return '';
  const slash = path.lastIndexOf('/');
  return `${path.slice(0, slash)}\u0001${path.slice(slash + 1)}`;
}
