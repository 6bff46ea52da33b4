/**
 * Carries out an operator's changes of znodes, by the same operations as those of a client.
 *
 * Invariant: a new node gets the ACL of its parent, so the node is as well protected as its parent.
 */

import type { ErrorCode, ErrorInfo } from '../../../core/base/errors.ts';
import { allows, permission } from './acl.ts';
import type { Znode } from './znode.ts';
import {
  createMode,
  type ZkError,
  type ZnodeEdit,
  type ZnodeOp,
  zkError,
} from './znode-commands.ts';
import { applyOp, type WriteContext } from './znode-ops.ts';
import { fixedPaths, isValidPath, parentOf } from './znode-path.ts';

/** The most missing ancestors that one edit creates. Each ancestor takes as much space as its
 * path. */
const newAncestorsMax = 8;

/** The highest ten-digit suffix of a name that is taken for the counter of a sequential node.
 * Higher numbers are more likely timestamps or ids. */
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

/** Applies an operator's edit of one znode. @returns null, or the error. A failed edit may have
 * created ancestors, so the caller must roll back. */
export function applyEdit(context: WriteContext, edit: ZnodeEdit): ErrorInfo | null {
  const isAllowed = isValidPath(edit.path) && !fixedPaths.includes(edit.path);
  const result = isAllowed ? resultOf(context, edit) : zkError.badArguments;
  if (typeof result !== 'number') return null;
  const [code, what] = errors[result] ?? ['BAD_REQUEST', 'has an invalid or a reserved path'];
  return { code, message: `the znode ${JSON.stringify(edit.path.slice(0, 200))} ${what}` };
}

function resultOf(context: WriteContext, { path, data, expected }: ZnodeEdit) {
  const node = context.tree.find(path);
  // Comparing the zxid needs permission to read the node. Otherwise a guessed zxid would reveal
  // when a protected node has changed.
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
  // If the name looks like that of a sequential node, the parent's counter is moved past it.
  // Otherwise a later sequential create could get the same name, and fail.
  const next = Number(/\d{10}$/.exec(path.slice(-10))?.[0] ?? -1) + 1;
  if (typeof node !== 'number' && next > 0 && next <= sequenceMax) {
    const counting = context.tree.find(above) as Znode;
    context.tree.put(counting, { ...counting, creates: Math.max(counting.creates, next) });
  }
  return node;
}
