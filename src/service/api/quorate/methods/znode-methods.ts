/**
 * The methods about ZooKeeper's tree, for clients that have no session of ZooKeeper.
 *
 * Invariant: a caller who is not authenticated has only the rights of `world:anyone`. A search
 * finds only the names that such a caller could list.
 */

import { type ByteText, textBytes, utf8Text } from '../../../../core/base/text/byte-text.ts';
import { decodeUtf8 } from '../../../../core/base/text/utf8.ts';
import type { Decoded } from '../../../../core/wire/protobuf.ts';
import type * as v1 from '../../../../proto/generated/quorate/v1/quorate.ts';
import type { LeaseId } from '../../../model/lease-id.ts';
import type { Reply } from '../../../state/commands/commands.ts';
import { allows, permission } from '../../../state/zookeeper/acl.ts';
import { childrenSpan, deeperSpan, stemOf, type Znode } from '../../../state/zookeeper/znode.ts';
import type { ZnodeEdit } from '../../../state/zookeeper/znode-commands.ts';
import { isValidPath, parentOf } from '../../../state/zookeeper/znode-path.ts';
import { sessionOf } from '../../auth/guarded-calls.ts';
import { expect, failure, type Methods, orFail, replyWith } from '../calls.ts';
import { type BrowsingDeps, browsing, nameOf, rowsMax, View } from './browsing.ts';

/** The most data in a znode that EditZnodes writes, bytes. With their default settings, ZooKeeper's
 * clients can still read a node of this size. */
const znodeBytesMax = 1_000_000;

/** ZooKeeper's letters for the permission bits of an ACL, from the lowest bit on. */
const letters = [...'rwcda'];

/** A key or a znode that a search visits. Its value is only valid until the search pauses. */
export interface TreeNode {
  readonly key: ByteText;
  readonly value: Uint8Array;
  /** The revision of the key's last write, or the zxid of the znode's last write. */
  readonly revision: number;
  /** The lease of the key, or the session of an ephemeral znode; 0: none. */
  readonly lease: LeaseId;
}

/** A traversal of the keys or znodes with a prefix. */
export interface Walk {
  /** The znode whose path is the prefix without its last slash; null: there is none, or keys are
   * visited. */
  readonly top: TreeNode | null;
  /** Visits the nodes from a position on, until `take` returns false. `node` is null for a znode
   * that the caller may not see, or that lacks the prefix. */
  visit(from: ByteText, take: (position: ByteText, node: TreeNode | null) => boolean): void;
}

/** The handlers of GetZnode and EditZnodes. */
export function znodeMethods(deps: BrowsingDeps) {
  return {
    getZnode: browsing(deps, 'root', ({ path }, view) => {
      const node = find(view, nameOf(path));
      if (node === undefined) return {};
      const { mzxid: zxid, version, children, owner } = node;
      const acl = node.acl.entries.slice(0, 10).map(({ scheme, id, permissions }) => {
        // The id of a `digest` entry ends in the hash of a password, which nobody may see.
        const who = scheme === 'digest' ? id.split(':', 1)[0] : id;
        return `${scheme}:${who}:${letters.filter((_, bit) => permissions & (1 << bit)).join('')}`;
      });
      const lasting = node.ttlMillis > 0 ? 'with a time to live' : 'persistent';
      const kind = owner !== 0 ? 'ephemeral' : node.isContainer ? 'container' : lasting;
      const data = view.copy(treeNode(view, node).value);
      return { exists: true, data, zxid, version, children, kind, lease: String(owner), acl };
    }),

    editZnodes: {
      rule: 'root',
      handle: (request, call) => {
        const edits = request.edits.map(editOf);
        const isSuper = new View(deps, call).isAuthenticated;
        const answer = (reply: Reply) => replyWith(call, () => expect(reply, 'znodesWritten'));
        sessionOf(call).execute({ op: 'editZnodes', isSuper, edits }, orFail(call, answer));
      },
    },
  } satisfies Partial<Methods>;
}

/** Converts an edit of a request to that of the state machine.
 * @throws GrpcFailure if its data is too large */
function editOf(edit: Decoded<v1.EditZnodesRequest_Edit>): ZnodeEdit {
  if (edit.data.length > znodeBytesMax) {
    const message = `a znode may have ${znodeBytesMax} bytes at most`;
    throw failure({ code: 'TOO_LARGE', message });
  }
  const data = edit.delete ? null : edit.data;
  return { path: decodeUtf8(edit.path) ?? '', data, expected: edit.expectZxid };
}

/** Lists one page of the children of a znode.
 * @param prefix the znode's path, with a slash at the end
 * @param from the position of a page, or the path of a child */
export function znodeDirectory(view: View, prefix: ByteText, from: ByteText) {
  const parent = find(view, prefix.slice(0, -1) || '/');
  const entries: v1.DirectoryResponse_Entry[] = [];
  let next: Uint8Array | null = null;
  if (parent === undefined) return { entries };
  const first = childrenSpan(stemOf(parent.path)).from;
  const start: ByteText = from.startsWith(prefix) ? first + from.slice(prefix.length) : from;
  view.znodes.tree.ascend(start > first ? start : first, (node) => {
    if (!node.key.startsWith(first)) return false;
    const key = utf8Text(node.path);
    const [count, valueBytes] = mayRead(view, node) ? [node.children, node.dataBytes] : [0, 0];
    const below = count > 0 ? view.copy(`${key}/`) : null;
    if (entries.length === rowsMax) next = view.copy(node.key);
    else entries.push({ key: view.copy(key), prefix: below, count, valueBytes });
    return next === null;
  });
  return { entries, next };
}

/** Returns a traversal of the znodes whose paths have a prefix. */
export function znodeWalk(view: View, prefix: ByteText): Walk {
  const stem = prefix.slice(0, Math.max(0, prefix.lastIndexOf('/')));
  const top = prefix === `${stem}/` ? find(view, stem) : undefined;
  // The root znode sorts before its children, so a traversal of the whole tree begins at the empty
  // position.
  const first: ByteText = stem === '' ? '' : childrenSpan(stem).from;
  const end = deeperSpan(stem).end as string;
  return {
    top: top === undefined ? null : treeNode(view, top),
    visit: (from, take) => {
      const mayList = listPermissions(view);
      view.znodes.tree.ascend(from > first ? from : first, (node) => {
        if (node.key >= end) return false;
        const isListed = view.isAuthenticated || mayList(parentOf(node.path));
        const isShown = isListed && mayRead(view, node) && utf8Text(node.path).startsWith(prefix);
        // Nodes that are not shown are passed as null. Otherwise a search could not pause among
        // many hidden nodes.
        return take(node.key, isShown ? treeNode(view, node) : null);
      });
    },
  };
}

/** Returns a function that tells whether the caller may learn that a znode path exists, or what is
 * below a path with a slash at its end. Do not keep the function across an `await`: it caches
 * ACLs. */
export function znodeVisibility(view: View): (name: ByteText) => boolean {
  const mayList = listPermissions(view);
  return (name) => {
    if (view.isAuthenticated) return true;
    const path = decodeUtf8(textBytes(name.replace(/\/$/, '') || '/')) ?? '';
    return isValidPath(path) && mayList(path);
  };
}

/** Returns a function that tells whether the caller may list a znode and all its ancestors. Do not
 * keep the function across an `await`: it caches ACLs. */
function listPermissions(view: View): (path: string) => boolean {
  const known = new Map<string, boolean>();
  const isReadable = (node: Znode | undefined) => node !== undefined && mayRead(view, node);
  return (path) => {
    const unknown: string[] = [];
    let at = path;
    for (; !known.has(at) && unknown.at(-1) !== '/'; at = parentOf(at)) unknown.push(at);
    let isOpen = known.get(at) ?? true;
    for (const one of unknown.reverse()) {
      isOpen &&= isReadable(view.znodes.tree.find(one));
      known.set(one, isOpen);
    }
    return isOpen;
  };
}

/** The znode at a path; undefined: there is none.
 * @throws GrpcFailure if its ACL hides it from the caller */
function find(view: View, name: ByteText): Znode | undefined {
  const path = decodeUtf8(textBytes(name)) ?? '';
  const node = isValidPath(path) ? view.znodes.tree.find(path) : undefined;
  if (node === undefined || mayRead(view, node)) return node;
  const message = 'the ACL of this znode hides it: only a signed-in operator can see it';
  throw failure({ code: 'PERMISSION_DENIED', message });
}

function treeNode(view: View, node: Znode): TreeNode {
  const value = view.znodes.tree.dataOf(node) ?? new Uint8Array(0);
  return { key: utf8Text(node.path), value, revision: node.mzxid, lease: node.owner };
}

function mayRead({ isAuthenticated }: View, { acl }: Znode): boolean {
  return isAuthenticated || allows(acl.entries, permission.read, []);
}
