/**
 * ZooKeeper's data model: a tree of nodes, and the sessions that change it. It is separate from the
 * keys. A session is a lease with a password. The zxid counts the successful writes, and the
 * sessions that were opened or ended. Source: docs/adr/0080.
 *
 * Invariants: only the newest connection of a session can write, and only in its own order, without
 * gaps. An ephemeral node exists only while its session does. The listener gets the events of a
 * write before its result, and both before the next write is applied.
 */

import type { ErrorInfo } from '../../base/errors.js';
import type { LeaseId } from '../../base/lease-id.js';
import { leasesMax, leaseTtlMillisMin, scannedMax } from '../../base/limits.js';
import { decodeUtf8 } from '../../base/utf8.js';
import type { Index } from '../../raft/types.js';
import {
  type AuthBook,
  anonymous,
  type Caller,
  type Need,
  named,
  toWrite,
} from '../commands/auth-commands.js';
import type { ApplyMeta, Reply } from '../commands/commands.js';
import type { Claim } from '../commands/key-commands.js';
import { refusedWith } from '../commands/refused.js';
import {
  type ConnectSession,
  type EditZnodes,
  type WriteZnodes,
  type ZkError,
  type ZnodeOp,
  type ZnodeWrite,
  zkError,
} from '../commands/znode-commands.js';
import { type Deadline, Deadlines, type Timed } from '../deadlines.js';
import type { TreeView } from '../keys/key-tree.js';
import type { Leases } from '../leases/leases.js';
import { numbersBehind } from '../new-cluster.js';
import { StateRowError } from '../snapshot/state-rows.js';
import type { FrozenPart, StatePart, Weight } from '../state-part.js';
import { authCharsMax, charsOf, permission, withIdentities } from './acl.js';
import { applyEdit } from './znode-edits.js';
import { applyOp, eventType, remove, type WriteContext, type ZnodeEvent } from './znode-ops.js';
import { configPath, fixedPaths, isValidPath, parentOf } from './znode-path.js';
import type { ZnodeRow, ZnodeSession } from './znode-rows.js';
import { type SharedAcl, Znode, ZnodeTree } from './znode-tree.js';

/** Most sessions. `freeze` copies them, which takes a few milliseconds at this number. */
const znodeSessionsMax = 100_000;

/** The length of a session's password, bytes. */
export const passwordBytes = 16;

/** Estimated bytes of a session in V8, without its lease and the text of its identities. */
const sessionCost = 500;

/** Receives what the machine does to the tree, while it applies an entry. It may read the tree, and
 * must neither throw nor execute commands. */
export interface ZnodeListener {
  changed(event: ZnodeEvent): void;
  /** A `connect` has succeeded. */
  connected(session: Readonly<ZnodeSession>, timeoutMillis: number): void;
  /** Any other write was applied or refused. `nodes` has the result of each operation, up to the
   * one that failed, and is valid only during this call. */
  written(write: ZnodeWrite, error: ZkError, nodes: readonly Znode[]): void;
  /** A session has ended, and its ephemeral nodes are gone. */
  ended(session: LeaseId): void;
}

/** The part of the tree that only reads. */
export type ReadableTree = Pick<
  ZnodeTree,
  | 'size'
  | 'ephemeralCount'
  | 'dataBytes'
  | 'find'
  | 'ascend'
  | 'childrenOf'
  | 'countDescendants'
  | 'ephemeralsOf'
  | 'ephemeralLoadOf'
  | 'quotaTopAt'
>;

/** What a front end may use. */
export interface ZnodeBook {
  readonly zxid: number;
  readonly tree: ReadableTree;
  readonly sessions: ReadonlyMap<LeaseId, Readonly<ZnodeSession>>;
  /** Whether the members have changed since `/zookeeper/config` was written. */
  readonly isConfigOld: boolean;
  listener: ZnodeListener | null;
  /** Whether a session's user is gone, has another password, or may not write one of its ephemeral
   * nodes any more. Such a session gets no connection, so it expires. It does not end at once: its
   * client may count on a lock until then. Source: docs/adr/0104. */
  isRevoked(session: LeaseId): boolean;
}

/** The parts of the machine that the tree depends on. */
interface ZnodeParts {
  readonly leases: Pick<Leases, 'size' | 'exists' | 'grant' | 'renew' | 'revoke'>;
  readonly auth: AuthBook;
  readonly stored: { isFull(user: string): boolean };
  readonly members: { readonly newest: { readonly index: Index } | null };
  readonly policy: { readonly containerMillis: number };
}

const none: readonly Znode[] = [];

/** The tree and the sessions of a machine. */
export class Znodes implements ZnodeBook, Timed, StatePart<WriteZnodes | EditZnodes, ZnodeRow> {
  readonly deadlines = new Deadlines<Deadline<string>>();
  readonly sessions = new Map<LeaseId, ZnodeSession>();
  listener: ZnodeListener | null = null;
  readonly #parts: ZnodeParts;
  #tree = firstTree();
  #zxid = 0;
  #configIndex: Index = 0;
  #identityChars = 0;
  /** While rows are restored: the ACLs so far, and how many nodes there must be. */
  #restoring: { readonly acls: SharedAcl[]; readonly nodes: number } | null = null;

  constructor(parts: ZnodeParts) {
    this.#parts = parts;
  }

  get zxid(): number {
    return this.#zxid;
  }

  get tree(): ReadableTree {
    return this.#tree;
  }

  /** See `ZnodeTree`. */
  set beforeChange(listener: ZnodeTree['beforeChange']) {
    this.#tree.beforeChange = listener;
  }

  get isConfigOld(): boolean {
    return this.#configIndex < (this.#parts.members.newest?.index ?? 0);
  }

  get weight(): Weight {
    if (this.#zxid === 0) return { heap: 0, total: 0 };
    const { heap, total } = this.#tree.weight;
    const sessions = this.sessions.size * sessionCost + this.#identityChars;
    return { heap: heap + sessions, total: total + sessions };
  }

  apply(meta: ApplyMeta, command: WriteZnodes | EditZnodes): Reply {
    if (command.op === 'editZnodes') return this.#edit(meta, command);
    const { writes, isFull } = command;
    const limits = { isFull, scans: { left: scannedMax(this.#tree.size) } };
    for (const write of writes) {
      const { request } = write;
      if (request.op === 'connect') this.#connect(meta, write, request);
      else if (request.op === 'setConfig') this.#setConfig(meta, request);
      else this.#write(meta, write, limits);
    }
    return { kind: 'znodesWritten', zxid: this.#zxid, index: meta.index, term: meta.term };
  }

  /** Returns the error for a claim that does not hold; null: its node still exists as created. */
  claimFault({ key, createRevision: czxid }: Claim): ErrorInfo | null {
    if (this.#tree.find(decodeUtf8(key) ?? '')?.czxid === czxid) return null;
    const message = `the znode with czxid ${czxid} does not exist any more: nothing was written`;
    return { code: 'FENCED', message };
  }

  isRevoked(session: LeaseId): boolean {
    const { auth } = this.#parts;
    if (auth.state.tokenKey === null) return false;
    const owner = this.sessions.get(session)?.owner;
    const need = this.#tree.ephemeralsOf(session).map((path) => toWrite(named('znodes', path)));
    // Clients get their session before they log in.
    if (owner === undefined) return need.length > 0;
    return auth.denial(owner, need) !== null;
  }

  /** A lease has ended. If it was a session, one zxid ends it and deletes its ephemeral nodes. */
  release(lease: LeaseId): void {
    const session = this.sessions.get(lease);
    if (session === undefined) return;
    this.#identify(session, []);
    this.sessions.delete(lease);
    this.#remove(this.#tree.ephemeralsOf(lease));
    this.listener?.ended(lease);
  }

  expire(uptimeMillis: number): void {
    for (const { id: path } of this.deadlines.expire(uptimeMillis)) {
      this.deadlines.delete(path);
      if (this.#tree.find(path)?.children === 0) this.#remove([path]);
    }
  }

  /** Begins a new cluster. Clients may have seen later states of the old one, such as a lock that
   * they took. So all sessions end, and zxids continue far above. */
  beginAnew(floor: number): void {
    this.#zxid = numbersBehind(this.#zxid, floor);
    for (const id of [...this.sessions.keys()]) this.#parts.leases.revoke(id);
  }

  freeze(): FrozenPart {
    if (this.#zxid === 0) return { rows: [] };
    const { nodes, done } = this.#tree.freeze();
    const [zxid, configIndex] = [this.#zxid, this.#configIndex];
    const first: ZnodeRow[] = [{ kind: 'znodeTree', zxid, configIndex, nodes: nodes.live }];
    for (const session of this.sessions.values()) first.push({ kind: 'znodeSession', ...session });
    return { rows: rowsOf(first, nodes, this.deadlines.freeze()), done };
  }

  restore(row: ZnodeRow): void {
    if (!this.#restore(row)) throw new StateRowError(`a row of kind ${row.kind} that cannot be`);
  }

  restored(): void {
    const nodes = this.#restoring?.nodes ?? fixedPaths.length;
    this.#restoring = null;
    if (this.#tree.size !== nodes || fixedPaths.some((path) => !this.#tree.find(path))) {
      throw new StateRowError('a tree without all its znodes');
    }
  }

  #connect({ index }: ApplyMeta, write: ZnodeWrite, request: ConnectSession): void {
    const { leases } = this.#parts;
    const error = this.#connectError(write.session, request);
    if (error !== zkError.none) return this.listener?.written(write, error, none);
    let session = this.sessions.get(write.session);
    if (session === undefined) {
      const id = leases.grant(0, Math.max(request.timeoutMillis, leaseTtlMillisMin), index);
      const password = Uint8Array.from(request.password);
      session = { id, password, attachment: 0, sequence: 0, identities: [] };
      this.sessions.set(id, session);
      this.#zxid += 1;
    }
    session.attachment = write.attachment;
    session.sequence = 0;
    this.#identify(session, request.identities, request.caller);
    session.owner ??= request.caller;
    const timeoutMillis = leases.renew(session.id);
    this.listener?.connected(session, timeoutMillis);
  }

  #connectError(id: LeaseId, { lastZxid, password, identities }: ConnectSession): ZkError {
    // The client has seen a state that this log does not lead to: it belongs to another cluster.
    if (lastZxid > this.#zxid) return zkError.connectionLoss;
    if (withIdentities([], identities) === null) return zkError.authFailed;
    if (id !== 0) {
      const session = this.sessions.get(id);
      const isOwn = session !== undefined && isPassword(session, password);
      if (!isOwn) return zkError.sessionExpired;
      return this.isRevoked(id) ? zkError.noAuth : zkError.none;
    }
    if (password.length !== passwordBytes) return zkError.badArguments;
    const isFull = this.sessions.size >= znodeSessionsMax || this.#parts.leases.size >= leasesMax;
    return isFull ? zkError.quotaExceeded : zkError.none;
  }

  #write(
    { timeMillis }: ApplyMeta,
    write: ZnodeWrite,
    { isFull: isStateFull, scans }: Pick<WriteContext, 'isFull' | 'scans'>,
  ): void {
    const { request } = write;
    const session = this.sessions.get(write.session);
    if (session === undefined) return this.listener?.written(write, zkError.sessionExpired, none);
    // Otherwise a write that a dead server had sent could be applied after newer ones.
    const isMoved = session.attachment !== write.attachment;
    // The leader has refused an earlier write of this connection.
    const hasGap = write.sequence !== session.sequence + 1;
    if (isMoved || hasGap) return this.listener?.written(write, zkError.sessionMoved, none);
    session.sequence = write.sequence;
    let error: ZkError = zkError.none;
    const nodes: Znode[] = [];
    if (request.op === 'close') this.#parts.leases.revoke(session.id);
    else if (request.op === 'auth') {
      const identities = withIdentities(session.identities, request.identities);
      if (identities === null) error = zkError.authFailed;
      else this.#identify(session, identities, request.caller ?? session.caller);
      session.owner = session.caller ?? session.owner;
    } else if (request.op !== 'sync') {
      const zxid = this.#zxid + 1;
      const [tree, isPermitted] = [this.#tree, this.#permissionsOf(session)];
      const user = isPermitted === null ? undefined : session.caller?.name;
      const isFull = isStateFull || (user !== undefined && this.#parts.stored.isFull(user));
      const context = {
        tree,
        zxid,
        timeMillis,
        isFull,
        scans,
        authChars: { left: authCharsMax },
        session,
        isPermitted,
        events: [],
      };
      if (request.op === 'multi') error = applyAll(context, request.ops, nodes);
      else error = applyOne(context, request as ZnodeOp, nodes);
      if (error === zkError.none) this.#commit(context);
    }
    this.listener?.written(write, error, nodes);
  }

  /** The machine has checked that the sender is root. */
  #edit({ index, term, timeMillis }: ApplyMeta, { isSuper, edits }: EditZnodes): Reply {
    const context = {
      tree: this.#tree,
      zxid: this.#zxid + 1,
      timeMillis,
      isFull: false,
      scans: { left: scannedMax(this.#tree.size) },
      authChars: { left: 0 },
      session: { id: 0, identities: isSuper ? [{ scheme: 'super', id: '' }] : [] },
      isPermitted: null,
      events: [],
    };
    let error: ErrorInfo | null = null;
    this.#tree.transact(() =>
      edits.every((edit) => {
        error = applyEdit(context, edit);
        return error === null;
      }),
    );
    if (error !== null) return refusedWith({ index, term, timeMillis }, error);
    this.#commit(context);
    return { kind: 'znodesWritten', zxid: this.#zxid, index, term };
  }

  #permissionsOf({ caller = anonymous }: ZnodeSession): WriteContext['isPermitted'] {
    const { auth } = this.#parts;
    return auth.state.tokenKey === null ? null : (need: Need) => auth.denial(caller, need) === null;
  }

  #setConfig({ timeMillis }: ApplyMeta, config: { index: Index; data: Uint8Array }): void {
    if (config.index <= this.#configIndex) return;
    this.#configIndex = config.index;
    const node = this.#tree.own(this.#tree.find(configPath) as Znode);
    this.#tree.setData(node, config.data);
    node.mzxid = this.#zxid + 1;
    node.mtime = timeMillis;
    this.#commit({ zxid: node.mzxid, events: [{ type: eventType.dataChanged, node }] });
  }

  /** Deletes nodes without children, with one zxid. */
  #remove(paths: readonly string[]): void {
    const context = { tree: this.#tree, zxid: this.#zxid + 1, events: [] };
    for (const path of paths) remove(context, this.#tree.find(path) as Znode);
    this.#commit(context);
  }

  #commit({ zxid, events }: Pick<WriteContext, 'zxid' | 'events'>): void {
    this.#zxid = zxid;
    for (const event of events) {
      if (event.node.isContainer || event.node.ttlMillis > 0) this.#schedule(event);
      this.listener?.changed(event);
    }
  }

  /** Decides when a container or a node with a time to live is deleted, if it has no child then. */
  #schedule({ type, node: { path: id, ttlMillis, isContainer, children } }: ZnodeEvent): void {
    const { deadlines } = this;
    if (type === eventType.deleted) deadlines.delete(id);
    else if (type !== eventType.childrenChanged) {
      if (ttlMillis > 0) deadlines.set({ id, ttlMillis, endMillis: null });
    } else if (children === 0 && (isContainer || deadlines.get(id) === undefined)) {
      deadlines.set({ id, ttlMillis: this.#parts.policy.containerMillis, endMillis: null });
    }
  }

  #identify(session: ZnodeSession, identities: ZnodeSession['identities'], caller?: Caller): void {
    this.#identityChars += charsOf(identities) - charsOf(session.identities);
    session.identities = identities;
    if (session.caller !== caller) session.caller = caller;
  }

  /** @returns false if the row contradicts earlier ones. */
  #restore(row: ZnodeRow): boolean {
    if (row.kind === 'znodeTree') {
      if (this.#restoring !== null || row.zxid === 0) return false;
      this.#restoring = { acls: [], nodes: row.nodes };
      this.#tree = new ZnodeTree();
      this.#zxid = row.zxid;
      this.#configIndex = row.configIndex;
      return true;
    }
    if (this.#restoring === null) return false;
    const { acls } = this.#restoring;
    if (row.kind === 'znodeAcl') return acls.push(this.#tree.share(row.entries)) > 0;
    if (row.kind === 'znode') return this.#restoreNode(row, acls[row.acl]);
    if (row.kind === 'znodeDeadline') {
      const { id, ttlMillis, endMillis } = row;
      const node = this.#tree.find(id);
      const mayEnd = node !== undefined && (node.isContainer || node.ttlMillis > 0);
      return mayEnd && this.deadlines.restore({ id, ttlMillis, endMillis });
    }
    const { id, attachment, sequence } = row;
    if (this.sessions.has(id) || !this.#parts.leases.exists(id)) return false;
    const password = Uint8Array.from(row.password);
    const session = { id, password, attachment, sequence, identities: [], owner: row.owner };
    this.sessions.set(id, session);
    this.#identify(session, row.identities, row.caller);
    return true;
  }

  #restoreNode(row: ZnodeRow & { kind: 'znode' }, acl: SharedAcl | undefined): boolean {
    const tree = this.#tree;
    const { path, owner } = row;
    const parent = tree.find(parentOf(path));
    if (acl === undefined || !isValidPath(path) || tree.find(path) !== undefined) return false;
    if (path !== '/' && parent?.owner !== 0) return false;
    if (owner !== 0 && !this.sessions.has(owner)) return false;
    const mayEnd = owner !== 0 || row.isContainer || row.ttlMillis > 0;
    if (mayEnd && fixedPaths.includes(path)) return false;
    if (parent !== undefined) parent.children += 1;
    tree.add(new Znode({ path, parent: parent?.place ?? null }, row, acl), row.data);
    return true;
  }
}

/** Whether this is the password of a session. The time taken does not show where they differ. */
export function isPassword({ password }: Readonly<ZnodeSession>, given: Uint8Array): boolean {
  const difference = password.reduce((bits, byte, at) => bits | (byte ^ (given[at] ?? 0)), 0);
  return difference === 0 && given.length === password.length;
}

function applyOne(context: WriteContext, op: ZnodeOp, nodes: Znode[]): ZkError {
  const result = applyOp(context, op);
  if (typeof result === 'number') return result;
  nodes.push(result);
  return zkError.none;
}

function applyAll(context: WriteContext, ops: readonly ZnodeOp[], nodes: Znode[]): ZkError {
  let error: ZkError = zkError.none;
  context.tree.transact(() =>
    ops.every((op) => {
      error = applyOne(context, op, nodes);
      return error === zkError.none;
    }),
  );
  return error;
}

/** The tree of a new ZooKeeper ensemble. */
function firstTree(): ZnodeTree {
  const tree = new ZnodeTree();
  const times = { czxid: 0, mzxid: 0, pzxid: 0, ctime: 0, mtime: 0, ttlMillis: 0 };
  for (const path of fixedPaths) {
    const isConfig = path === configPath;
    const counts = { version: 0, aversion: isConfig ? -1 : 0, creates: 0 };
    const permissions = isConfig ? permission.read : permission.all;
    const acl = tree.share([{ permissions, scheme: 'world', id: 'anyone' }]);
    const parent = tree.find(parentOf(path));
    if (parent !== undefined) parent.children += 1;
    const fields = { ...times, ...counts, owner: 0, isContainer: false };
    tree.add(new Znode({ path, parent: parent?.place ?? null }, fields, acl), new Uint8Array(0));
  }
  return tree;
}

function* rowsOf(
  first: readonly ZnodeRow[],
  nodes: TreeView<Znode>,
  deadlines: Iterable<Deadline<string>>,
): Generator<ZnodeRow> {
  yield* first;
  const numbers = new Map<SharedAcl, number>();
  for (const leaf of nodes.leaves()) {
    for (const node of leaf) {
      const { acl } = node;
      if (!numbers.has(acl)) {
        numbers.set(acl, numbers.size);
        yield { kind: 'znodeAcl', entries: acl.entries };
      }
      yield rowOf(node, numbers.get(acl) as number);
    }
  }
  for (const deadline of deadlines) yield { kind: 'znodeDeadline', ...deadline };
}

function rowOf(node: Znode, acl: number): ZnodeRow {
  const { path, data, czxid, mzxid, pzxid, ctime, mtime } = node;
  const { version, aversion, creates, owner, isContainer, ttlMillis } = node;
  return {
    kind: 'znode',
    path,
    data,
    acl,
    czxid,
    mzxid,
    pzxid,
    ctime,
    mtime,
    version,
    aversion,
    creates,
    owner,
    isContainer,
    ttlMillis,
  };
}
