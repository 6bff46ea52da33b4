/**
 * Answers the requests that do not go through the log, from this server's own tree. Source:
 * FinalRequestProcessor.java and DataTree.java of Apache ZooKeeper 3.8.4.
 *
 * Invariants: nothing about a node is sent to a user who may not read the node. A client whom the
 * node's ACL excludes learns only that the node exists. A watch begins at exactly the state that
 * the reply shows.
 */

import { unreachable } from '../../../core/base/assert.ts';
import { WireError } from '../../../core/base/encoding/wire-error.ts';
import type { Account } from '../../../service/api/admission/client-memory.ts';
import type { LeaseId } from '../../../service/model/lease-id.ts';
import { allows, permission } from '../../../service/state/zookeeper/acl.ts';
import type { Znode } from '../../../service/state/zookeeper/znode.ts';
import {
  type AclEntry,
  type ZkError,
  zkError,
} from '../../../service/state/zookeeper/znode-commands.ts';
import {
  type EventType,
  ephemeralLoadMax,
  eventType,
} from '../../../service/state/zookeeper/znode-ops.ts';
import type { ReadableTree, ZnodeView } from '../../../service/state/zookeeper/znodes.ts';
import type { JuteWriter } from './jute.ts';
import type { Open } from './open-requests.ts';
import type { Output } from './output.ts';
import {
  beginLongReply,
  beginPart,
  beginReply,
  endParts,
  replyZxid,
  statBytes,
  writeAcl,
  writeFailedPart,
  writeStat,
  writeWritten,
} from './replies.ts';
import { type NodeRead, opCode, type Read, type SetWatches } from './requests.ts';
import { eventFrame, type Watcher, type Watches, watchBytes, watchKind } from './watches.ts';

/** A `multiRead` reads no further node once its reply has this size, bytes. Java's client accepts
 * replies of 1 MB by default. */
const multiReadBytesMax = 4 * 1024 * 1024;

/** A `multiRead` reads no further node once it has listed this many children, or has met this many
 * lists of children that are too long for it. */
const multiReadChildrenMax = 50_000;
const longListsMax = 5;

/** One request loads no further node once the ACLs of its nodes total this many bytes. */
const aclBytesMax = 32 * 1024 * 1024;

/** Listing more children than this counts as an expensive read (`isHeavy`). */
const lightChildrenMax = 100;

/** The maximum size of a list of children, bytes. The length of a frame is a signed 32-bit number,
 * and some space is left for the header. */
const listBytesMax = 2 ** 31 - 1024;

/** The parts of a connection that are needed to answer its reads. */
export interface Reader extends Watcher {
  readonly session: LeaseId;
  readonly account: Account;
  readonly out: JuteWriter;
  readonly output: Pick<Output, 'addList'>;
  readonly host: { readonly znodes: ZnodeView; readonly watches: Watches };
}

/** Whether a read may take much longer than the read of a single node. */
export function isHeavy(tree: ReadableTree, read: Read): boolean {
  if (read.kind !== 'node') return read.kind === 'ephemerals' || read.kind === 'multiRead';
  if (read.code === opCode.getAllChildrenNumber) return true;
  const node = listsChildren(read) && tree.find(read.path || '/');
  return node ? node.children > lightChildrenMax || tree.childrenOf(node) === null : false;
}

/** Estimates the most memory that the answer to a read can take beyond a small answer, bytes.
 * @param writtenBytes the size of the largest data that may be written before the read */
export function answerBytes(tree: ReadableTree, read: Read, writtenBytes = 0): number {
  if (isHeavy(tree, read)) return multiReadBytesMax;
  if (read.kind !== 'node' || read.code === opCode.exists) return 0;
  const node = tree.find(read.path || '/');
  if (node === undefined) return writtenBytes;
  if (listsChildren(read)) {
    return (tree.childrenOf(node) ?? []).reduce((sum, name) => sum + name.length, writtenBytes);
  }
  return Math.max(read.code === opCode.getData ? node.dataBytes : node.acl.length, writtenBytes);
}

/** The bytes that the answer to a read needs beyond its reserved memory; 0 if the client has plenty
 * of memory. */
export function missingBytes(reader: Reader, read: Read, reservedBytes: number): number {
  // With room for the largest answer, the estimate is skipped, which saves a lookup in the tree.
  if (reader.account.hasRoom(multiReadBytesMax)) return 0;
  return answerBytes(reader.host.znodes.tree, read) - reservedBytes;
}

/** Whether a read asks for a list of children that is so long that it would be sent in slices
 * (output.ts). */
export function isLongList(tree: ReadableTree, read: Read): boolean {
  const node = read.kind === 'node' && listsChildren(read) && tree.find(read.path || '/');
  return node ? tree.childrenOf(node) === null : false;
}

function listsChildren({ code }: NodeRead): boolean {
  return code === opCode.getChildren || code === opCode.getChildren2;
}

/** Writes the frame that answers a request, after the events that the request causes.
 * @returns the error code in the reply. */
export function answerRead(reader: Reader, { xid, code }: Open, read: Read): ZkError {
  const { out, host } = reader;
  const { zxid, tree } = host.znodes;
  let error: ZkError = zkError.none;
  switch (read.kind) {
    case 'node': {
      const node = find(reader, read);
      if (typeof node === 'number') error = node;
      else if (isLongList(tree, read)) return writeLongList(reader, xid, read.code, node);
      beginReply(out, xid, zxid, error);
      if (typeof node !== 'number') writeNode(reader, read.code, node);
      break;
    }
    case 'denied':
      error = zkError.noAuth;
      // An array of empty slots is enough: a failed write's reply needs only the number of
      // operations before the error.
      writeWritten(out, read.write, { xid, zxid, error, nodes: new Array(read.at) });
      return error;
    case 'multiRead':
      beginReply(out, xid, zxid, error);
      writeParts(reader, read.reads);
      break;
    case 'setWatches':
      setWatches(reader, read);
      beginReply(out, xid, zxid, error);
      break;
    case 'watch':
      error = changeWatch(reader, read);
      beginReply(out, xid, zxid, error);
      // Java's client expects an error record in the reply to `addWatch`, and closes the connection
      // without it.
      if (read.code === opCode.addWatch && error === zkError.none) out.int(0);
      break;
    case 'ephemerals': {
      const prefix = ['', '/'].includes(read.prefix.trim()) ? '' : read.prefix;
      const isWanted = (path: string) => path.startsWith(prefix) && reader.access.mayRead(path);
      // Listing too many ephemeral nodes is refused. Only a session that was imported from
      // ZooKeeper can exceed this limit.
      if (tree.ephemerals.loadOf(reader.session) > ephemeralLoadMax) error = zkError.quotaExceeded;
      beginReply(out, xid, zxid, error);
      if (error !== zkError.none) break;
      out.strings([...tree.ephemerals.pathsOf(reader.session)].filter(isWanted));
      break;
    }
    case 'whoAmI':
      beginReply(out, xid, zxid, error);
      writeIdentities(reader);
      break;
    case 'sync':
      if (!reader.access.isLoggedIn) error = zkError.noAuth;
      beginReply(out, xid, zxid, error);
      if (error === zkError.none) out.string(read.path);
      break;
    case 'known':
      error = read.error;
      beginReply(out, xid, replyZxid(code, zxid), error);
      if (read.token !== undefined) out.buffer(read.token);
      break;
    default:
      unreachable(read);
  }
  out.endFrame();
  return error;
}

/** Finds the node of a read, checks the permissions, and sets the watch that the read asks for.
 * Returns an error code if the read fails. */
function find(reader: Reader, { code, path, watches }: NodeRead): Znode | ZkError {
  const { znodes, watches: all } = reader.host;
  // Every user may ask whether the root exists, because client recipes that create a path do so.
  const isForAll = code === opCode.exists && path === '/' && reader.access.isLoggedIn;
  if (!isForAll && !reader.access.mayRead(path || '/')) return zkError.noAuth;
  if (watches && !mayWatch(reader, path)) return zkError.quotaExceeded;
  // As in ZooKeeper, the empty path also names the root.
  const node = znodes.tree.find(path || '/');
  if (node === undefined) {
    if (code !== opCode.exists) return zkError.noNode;
    if (path.includes('\0')) return zkError.badArguments;
    if (watches) all.add(reader, path, watchKind.data);
    return zkError.noNode;
  }
  const needed = code === opCode.getAcl ? permission.read | permission.admin : permission.read;
  if (!allows(node.acl.entries, needed, reader.identities)) return zkError.noAuth;
  const isData = code === opCode.getData || code === opCode.exists;
  if (watches) all.add(reader, path, isData ? watchKind.data : watchKind.children);
  return node;
}

function mayWatch({ watched, access, account }: Reader, path: string): boolean {
  return watched.has(path) || (account.hasKeptRoom(watchBytes(path)) && access.mayWatch(watched));
}

/** Writes the result of a read of one node. If the read lists children, the list must not be long
 * (`isLongList`). */
function writeNode(reader: Reader, code: number, node: Znode): void {
  const { out } = reader;
  const { tree } = reader.host.znodes;
  if (code === opCode.getAllChildrenNumber) return out.int(tree.totalsBelow(node).count);
  if (code === opCode.getData) out.buffer(tree.dataOf(node));
  else if (code === opCode.getAcl) writeAcl(out, visibleAcl(reader, node));
  else if (code !== opCode.exists) out.strings(tree.childrenOf(node) as readonly string[]);
  if (code !== opCode.getChildren) writeStat(out, node);
}

/** Writes the whole reply to `getChildren` for a list that is sent in slices.
 * @returns the error code in the reply */
function writeLongList(reader: Reader, xid: number, code: number, node: Znode): ZkError {
  const { out, output } = reader;
  const { zxid, tree } = reader.host.znodes;
  const hasStat = code === opCode.getChildren2;
  // The list begins with a count of 4 bytes, and each name with a length of 4 bytes.
  const bytes = 4 * (1 + node.children) + tree.nameBytesBelow(node) + (hasStat ? statBytes : 0);
  if (bytes > listBytesMax) {
    beginReply(out, xid, zxid, zkError.quotaExceeded);
    out.endFrame();
    return zkError.quotaExceeded;
  }
  beginLongReply(out, xid, zxid, bytes);
  out.int(node.children);
  output.addList(() => tree.listChildren(node));
  if (hasStat) writeStat(out, node);
  return zkError.none;
}

function writeParts(reader: Reader, parts: readonly NodeRead[]): void {
  const { out } = reader;
  const { tree } = reader.host.znodes;
  const end = out.length + multiReadBytesMax;
  let [children, aclBytes] = [0, 0];
  for (const part of parts) {
    const isFull = out.length >= end || children >= multiReadChildrenMax || aclBytes >= aclBytesMax;
    const node = isFull ? undefined : tree.find(part.path || '/');
    aclBytes += node?.acl.length ?? 0;
    if (listsChildren(part)) children += node?.children ?? 0;
    const found = isFull ? zkError.quotaExceeded : find(reader, part);
    if (typeof found === 'number') writeFailedPart(out, found);
    else if (isLongList(tree, part)) {
      writeFailedPart(out, zkError.quotaExceeded);
      // A list that is too long was still read up to the size limit of a list, even if it has only
      // a few long names. So it is charged a fixed share of the budget.
      children += multiReadChildrenMax / longListsMax;
    } else {
      beginPart(out, part.code);
      writeNode(reader, part.code, found);
    }
  }
  endParts(out);
}

function visibleAcl({ identities }: Reader, { acl: { entries } }: Znode): readonly AclEntry[] {
  // Only clients with the permission `admin` see password hashes, because a hash allows guessing
  // the password.
  const showsHashes = allows(entries, permission.admin, identities);
  return entries.map((entry) =>
    entry.scheme === 'digest' && !showsHashes ? { ...entry, id: `${userOf(entry.id)}:x` } : entry,
  );
}

function writeIdentities({ out, identities }: Reader): void {
  out.int(identities.length);
  for (const { scheme, id } of identities) {
    out.string(scheme);
    out.string(scheme === 'digest' ? userOf(id) : id);
  }
}

function userOf(digest: string): string {
  return digest.slice(0, digest.indexOf(':'));
}

/** Handles `setWatches` after a reconnect: sends the events that the client has missed, and sets
 * its other watches again. */
function setWatches(reader: Reader, request: SetWatches): void {
  const { znodes, watches } = reader.host;
  const { created, deleted, dataChanged, childrenChanged } = eventType;
  let aclBytes = 0;
  const restore = (paths: readonly string[], kind: number, missed: Missed): void => {
    for (const path of paths) {
      const node = znodes.tree.find(path);
      aclBytes += node?.acl.length ?? 0;
      if (aclBytes > aclBytesMax) throw new WireError('watches on too many nodes with long ACLs');
      const type = reader.access.mayRead(path) ? missed(node) : null;
      if (type === null) watches.add(reader, path, kind);
      else if (node === undefined || allows(node.acl.entries, permission.read, reader.identities)) {
        reader.out.raw(eventFrame(type, path));
      }
    }
  };
  const since = (field: 'mzxid' | 'pzxid', type: EventType): Missed => {
    return (node) => {
      if (node === undefined) return deleted;
      return node[field] > request.zxid ? type : null;
    };
  };
  // This call makes the restored watches count towards the user's limit. Its result is ignored: the
  // watches cannot be rejected, because clients ignore the reply to `setWatches`.
  reader.access.mayWatch(reader.watched);
  restore(request.data, watchKind.data, since('mzxid', dataChanged));
  restore(request.exists, watchKind.data, (node) => (node === undefined ? null : created));
  restore(request.children, watchKind.children, since('pzxid', childrenChanged));
  restore(request.persistent, watchKind.persistent, () => null);
  restore(request.recursive, watchKind.recursive, () => null);
}

/** Returns the event that a watch has missed, given the node as it is now; null if no event was
 * missed. */
type Missed = (node: Znode | undefined) => EventType | null;

const { data, children, persistent, recursive } = watchKind;

/** The kinds of watches by ZooKeeper's numbers: by the mode of `addWatch`, and by the type in
 * `checkWatches` and `removeWatches`. */
const kindByMode: readonly number[] = [persistent, recursive];
const anyKind = data | children | persistent | recursive;
const kindsByType: readonly number[] = [0, children, data, anyKind, persistent, recursive];

function changeWatch(reader: Reader, { code, path, type }: Read & { kind: 'watch' }): ZkError {
  const { watches } = reader.host;
  const kinds = (code === opCode.addWatch ? kindByMode : kindsByType)[type] ?? 0;
  if (kinds === 0) return zkError.marshalling;
  if (code === opCode.addWatch && !reader.access.mayRead(path)) return zkError.noAuth;
  if (code === opCode.addWatch && !mayWatch(reader, path)) return zkError.quotaExceeded;
  if (code === opCode.addWatch) watches.add(reader, path, kinds);
  else if ((watches.kindsOf(reader, path) & kinds) === 0) return zkError.noWatcher;
  else if (code === opCode.removeWatches) watches.remove(reader, path, kinds);
  return zkError.none;
}
