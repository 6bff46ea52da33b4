/**
 * Carries out an operator's changes of znodes, by the same operations as those of a client.
 *
 * Invariant: a new node gets the ACL of its parent, so it is as protected as its place in the tree.
 */

import type { ErrorCode, ErrorInfo } from '../../base/errors.js';
import { allows, permission } from './acl.js';
import type { Znode } from './znode.js';
import {
  createMode,
  type ZkError,
  type ZnodeEdit,
  type ZnodeOp,
  zkError,
} from './znode-commands.js';
import { applyOp, type WriteContext } from './znode-ops.js';
import { fixedPaths, isValidPath, parentOf } from './znode-path.js';

/** Most ancestors that one edit creates. Each takes as much space as its path. */
const newAncestorsMax = 8;

/** Higher numbers in names are times or ids, not those of sequential nodes. */
const sequenceMax = 1_000_000_000;

const errors: Readonly<Partial<Record<ZkError, readonly [ErrorCode, string]>>> = {
  [zkError.badVersion]: ['CONFLICT', 'exists already, or someone has changed it meanwhile'],
  [zkError.noNode]: ['NOT_FOUND', 'or its parent does not exist'],
  [zkError.noAuth]: ['PERMISSION_DENIED', 'is protected by an ACL'],
  [zkError.invalidAcl]: ['BAD_REQUEST', 'cannot get the ACL of its parent'],
  [zkError.notEmpty]: ['CONFLICT', 'has children: delete them first'],
  [zkError.noChildrenForEphemerals]: ['BAD_REQUEST', 'would be the child of an ephemeral node'],
  [zkError.quotaExceeded]: ['STATE_FULL', 'would exceed a quota'],
};

/** Applies one edit. @returns null, or why it failed. It may have created ancestors then. */
export function applyEdit(context: WriteContext, edit: ZnodeEdit): ErrorInfo | null {
  const isAllowed = isValidPath(edit.path) && !fixedPaths.includes(edit.path);
  const result = isAllowed ? resultOf(context, edit) : zkError.badArguments;
  if (typeof result !== 'number') return null;
  const [code, what] = errors[result] ?? ['BAD_REQUEST', 'has an invalid or a reserved path'];
  return { code, message: `the znode ${JSON.stringify(edit.path.slice(0, 200))} ${what}` };
}

function resultOf(context: WriteContext, { path, data, expected }: ZnodeEdit) {
  const node = context.tree.find(path);
  // Otherwise a guess would show when a protected node has changed.
  const isHidden = node && !allows(node.acl.entries, permission.read, context.session.identities);
  if (expected && isHidden) return zkError.noAuth;
  if (expected !== null && expected !== (node?.mzxid ?? 0)) return zkError.badVersion;
  if (data !== null && node === undefined) return create(context, path, data, newAncestorsMax);
  const op: ZnodeOp =
    data === null
      ? { op: 'delete', path, version: -1 }
      : { op: 'setData', path, data, version: -1 };
  return applyOp(context, op);
}

function create(
  context: WriteContext,
  path: string,
  data: Uint8Array,
  ancestors: number,
): ReturnType<typeof applyOp> {
  const above = parentOf(path);
  const parent =
    context.tree.find(above) ??
    (ancestors > 0 ? create(context, above, new Uint8Array(0), ancestors - 1) : zkError.noNode);
  if (typeof parent === 'number') return parent;
  const { entries: acl } = parent.acl;
  const mode = createMode.persistent;
  const node = applyOp(context, { op: 'create', path, data, acl, mode, ttlMillis: 0 });
  // The copy of a sequential node must not take a name that its parent will give out later.
  const next = Number(/\d{10}$/.exec(path.slice(-10))?.[0] ?? -1) + 1;
  if (typeof node !== 'number' && next > 0 && next <= sequenceMax) {
    const counting = context.tree.find(above) as Znode;
    context.tree.put(counting, { ...counting, creates: Math.max(counting.creates, next) });
  }
  return node;
}
