/**
 * The operations on single znodes. If a request has several errors, the order of the checks decides
 * which error the client gets, so the order is ZooKeeper's. Source: PrepRequestProcessor.java and
 * DataTree.java of Apache ZooKeeper 3.8.
 *
 * Invariants: an operation that fails changes nothing. Every node but the root has a parent, which
 * is not ephemeral and knows the number of its children.
 */

import { assert, unreachable } from '../../../core/base/assert.ts';
import type { LeaseId } from '../../model/lease-id.ts';
import { type Need, named, toRead, toWrite } from '../commands/auth-commands.ts';
import { prefixed } from '../commands/built-commands.ts';
import { allows, permission, storedAcl } from './acl.ts';
import { countUsage, exceedsQuota, isQuotaTooDeep, measureUsage } from './quotas.ts';
import { aclOf, changed, loadOf, newZnode, type Znode } from './znode.ts';
import {
  addsData,
  type CreateZnode,
  createMode,
  type Identity,
  type ZkError,
  type ZnodeOp,
  zkError,
} from './znode-commands.ts';
import {
  fixedPaths,
  isValidPath,
  parentOf,
  quotaTopOf,
  sequenceSuffix,
  statsName,
} from './znode-path.ts';
import type { ZnodeTree } from './znode-tree.ts';

/** ZooKeeper's longest time to live, milliseconds. */
export const ttlMillisMax = 2 ** 40 - 1;

/** The most ephemeral nodes of one session; a node with a long path or ACL counts as several
 * (`loadOf`). The limit exists because the end of a session deletes all its nodes in one step. */
export const ephemeralLoadMax = 25_000;

/** The kinds of watch events, by ZooKeeper's numbers. */
export const eventType = { created: 1, deleted: 2, dataChanged: 3, childrenChanged: 4 } as const;

/** The kind of a watch event, by ZooKeeper's number. */
export type EventType = (typeof eventType)[keyof typeof eventType];

/** A change of a znode, as a watch reports it. */
export interface ZnodeEvent {
  readonly type: EventType;
  readonly node: Znode;
}

/** What the operations of one ZooKeeper write share: the tree, the zxid, the session and
 * budgets. */
export interface WriteContext {
  readonly tree: ZnodeTree;
  readonly zxid: number;
  readonly timeMillis: number;
  readonly isFull: boolean;
  readonly session: { readonly id: LeaseId; readonly identities: readonly Identity[] };
  /** Tells whether the session's user has the needed permissions; null: authentication is off. */
  readonly isPermitted: ((need: Need) => boolean) | null;
  /** How many more rows the whole command may scan to measure the subtrees of new quotas. */
  readonly scans: { left: number };
  /** Into how many more characters the request's ACL entries of the scheme `auth` may expand. */
  readonly authChars: { left: number };
  /** The watch events of the write. Each operation appends its events. */
  readonly events: ZnodeEvent[];
}

/** Carries out an operation. @returns the node after it (a deleted one as it was), or the error. */
export function applyOp(context: WriteContext, op: ZnodeOp): Znode | ZkError {
  if (context.isPermitted?.(needOf(op)) === false) return zkError.noAuth;
  const { isFull, tree } = context;
  if ((isFull && addsData(op)) || tree.isTransactionFull) return zkError.quotaExceeded;
  switch (op.op) {
    case 'create':
      return create(context, op);
    case 'setData':
      return setData(context, op);
    case 'delete':
      return deleteNode(context, op);
    case 'setAcl':
      return setAcl(context, op);
    case 'check': {
      const node = permitted(context, op.path, permission.read);
      return typeof node === 'number' || fits(node.version, op) ? node : zkError.badVersion;
    }
    default:
      return unreachable(op);
  }
}

/** The role-based permissions that an operation on a znode needs, in addition to the ACL. */
export function needOf(op: ZnodeOp): Need {
  if (op.op === 'create' && isSequential(op.mode)) return [toWrite(prefixed('znodes', op.path))];
  return [(op.op === 'check' ? toRead : toWrite)(named('znodes', op.path))];
}

/** Deletes a node without children, without any check. @returns its parent */
export function remove(
  context: Pick<WriteContext, 'tree' | 'zxid' | 'events'>,
  node: Znode,
): Znode {
  const { tree, events } = context;
  const found = tree.find(parentOf(node.path));
  assert(found !== undefined && found.children > 0, 'a node has a parent that counts it');
  assert(node.children === 0, 'a node with children is not deleted');
  const parent = tree.put(
    found,
    changed(found, { children: found.children - 1, pzxid: context.zxid }),
  );
  tree.remove(node);
  countUsage(tree, node.path, { count: -1, bytes: -node.dataBytes });
  events.push({ type: eventType.deleted, node }, { type: eventType.childrenChanged, node: parent });
  return parent;
}

function create(context: WriteContext, op: CreateZnode): Znode | ZkError {
  const { tree, session } = context;
  const { mode, ttlMillis, data } = op;
  const hasTtl = mode === createMode.ttl || mode === createMode.ttlSequential;
  const isKnown = mode <= createMode.ttlSequential && hasTtl === ttlMillis > 0;
  if (!isKnown || ttlMillis > ttlMillisMax || !hasParent(op.path)) return zkError.badArguments;
  const entries = storedAcl(op.acl, session.identities, context.authChars);
  if (entries === null) return zkError.invalidAcl;
  const found = permittedParent(context, op.path, permission.create);
  if (typeof found === 'number') return found;
  const path = isSequential(mode) ? op.path + sequenceSuffix(found.creates) : op.path;
  if (!isValidPath(path) || isQuotaTooDeep(path)) return zkError.badArguments;
  if (tree.find(path) !== undefined) return zkError.nodeExists;
  if (found.owner !== 0) return zkError.noChildrenForEphemerals;
  const growth = { count: 1, bytes: data?.length ?? 0 };
  if (exceedsQuota(tree, path, growth)) return zkError.quotaExceeded;
  const fresh = newZnode(path, newFields(context, op), aclOf(entries));
  if (exceedsEphemerals(tree, fresh, 0)) return zkError.quotaExceeded;
  if (context.scans.left <= 0 && quotaTopOf(path, statsName) !== null) return zkError.quotaExceeded;

  const [children, creates] = [found.children + 1, (found.creates + 1) | 0];
  const parent = tree.put(found, changed(found, { children, creates, pzxid: context.zxid }));
  const node = tree.put(undefined, fresh, data);
  context.scans.left -= measureUsage(tree, node);
  countUsage(tree, path, growth);
  context.events.push({ type: eventType.created, node });
  context.events.push({ type: eventType.childrenChanged, node: parent });
  return node;
}

/** Whether an ephemeral node would take its session above `ephemeralLoadMax`.
 * @param before the node's `loadOf` before the change; 0 for a new node */
function exceedsEphemerals(tree: ZnodeTree, { owner, path, acl }: Znode, before: number): boolean {
  if (owner === 0) return false;
  const growth = loadOf(path, acl) - before;
  return growth > 0 && tree.ephemerals.loadOf(owner) + growth > ephemeralLoadMax;
}

function newFields({ zxid, timeMillis, session }: WriteContext, { mode, ttlMillis }: CreateZnode) {
  return {
    czxid: zxid,
    mzxid: zxid,
    pzxid: zxid,
    ctime: timeMillis,
    mtime: timeMillis,
    version: 0,
    aversion: 0,
    creates: 0,
    owner: isEphemeral(mode) ? session.id : 0,
    isContainer: mode === createMode.container,
    ttlMillis,
  };
}

function setData(context: WriteContext, op: ZnodeOp & { op: 'setData' }): Znode | ZkError {
  const { tree } = context;
  const found = permitted(context, op.path, permission.write);
  if (typeof found === 'number') return found;
  const growth = { count: 0, bytes: (op.data?.length ?? 0) - found.dataBytes };
  if (exceedsQuota(tree, op.path, growth)) return zkError.quotaExceeded;
  if (!fits(found.version, op)) return zkError.badVersion;
  const version = (found.version + 1) | 0;
  const next = changed(found, { version, mzxid: context.zxid, mtime: context.timeMillis });
  const node = tree.put(found, next, op.data);
  countUsage(tree, op.path, growth);
  context.events.push({ type: eventType.dataChanged, node });
  return node;
}

function deleteNode(context: WriteContext, op: ZnodeOp & { op: 'delete' }): Znode | ZkError {
  if (!hasParent(op.path) || fixedPaths.includes(op.path)) return zkError.badArguments;
  const parent = permittedParent(context, op.path, permission.delete);
  if (typeof parent === 'number') return parent;
  const node = context.tree.find(op.path);
  if (node === undefined) return zkError.noNode;
  if (!fits(node.version, op)) return zkError.badVersion;
  if (node.children > 0) return zkError.notEmpty;
  remove(context, node);
  return node;
}

function setAcl(context: WriteContext, op: ZnodeOp & { op: 'setAcl' }): Znode | ZkError {
  const { tree, session } = context;
  if (!isValidPath(op.path)) return zkError.badArguments;
  const entries = storedAcl(op.acl, session.identities, context.authChars);
  if (entries === null) return zkError.invalidAcl;
  const found = permitted(context, op.path, permission.admin);
  if (typeof found === 'number') return found;
  if (!fits(found.aversion, op)) return zkError.badVersion;
  const node = changed(found, { acl: aclOf(entries), aversion: (found.aversion + 1) | 0 });
  if (exceedsEphemerals(tree, node, loadOf(op.path, found.acl))) return zkError.quotaExceeded;
  return tree.put(found, node);
}

/** Returns the node at `path` if its ACL gives the client the `needed` permission; else the
 * error. */
function permitted(context: WriteContext, path: string, needed: number): Znode | ZkError {
  const { tree, session } = context;
  const node = tree.find(path);
  if (node === undefined) return isValidPath(path) ? zkError.noNode : zkError.badArguments;
  return allows(node.acl.entries, needed, session.identities) ? node : zkError.noAuth;
}

function permittedParent(context: WriteContext, path: string, needed: number): Znode | ZkError {
  const parent = permitted(context, parentOf(path), needed);
  return parent === zkError.badArguments ? zkError.noNode : parent;
}

function hasParent(path: string): boolean {
  return path.includes('/') && !path.includes('\0');
}

function isEphemeral(mode: number): boolean {
  return mode === createMode.ephemeral || mode === createMode.ephemeralSequential;
}

function isSequential(mode: number): boolean {
  const { sequential, ephemeralSequential, ttlSequential } = createMode;
  return mode === sequential || mode === ephemeralSequential || mode === ttlSequential;
}

function fits(actual: number, { version }: { readonly version: number }): boolean {
  return version === -1 || version === actual;
}
