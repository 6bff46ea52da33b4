/**
 * ZooKeeper's data model: a tree of nodes, and the sessions that change it. The tree is separate
 * from the keys. A session is a lease with a password. The zxid counts the successful writes, and
 * the sessions that were opened or ended. Source: docs/adr/0026.
 *
 * Invariants: only the newest connection of a session can write, and only in its own order, without
 * gaps. An ephemeral node exists only while its session does, unless there are too many to delete
 * in one entry: then later entries delete the rest. The listener gets the events of a write before
 * its result, and both before the next write is applied.
 */

import type { ErrorInfo } from '../../../core/base/errors.ts';
import { type ByteText, fromUtf8Text, utf8Text } from '../../../core/base/text/byte-text.ts';
import { decodeUtf8 } from '../../../core/base/text/utf8.ts';
import { rejectedWith } from '../../../core/machine/rejected.ts';
import { StateRowError } from '../../../core/machine/row-chunks.ts';
import type { Index } from '../../../core/raft/types.ts';
import type { LeaseId } from '../../model/lease-id.ts';
import { leasesMax, leaseTtlMillisMin } from '../../model/limits.ts';
import { heldBytes, type LeaseHolders } from '../auth/lease-holders.ts';
import { type AuthView, anonymous, type Caller, type Need } from '../commands/auth-commands.ts';
import type { ApplyMeta, CommandOf, Reply } from '../commands/commands.ts';
import type { Claim } from '../commands/key-commands.ts';
import type { KeySpan } from '../keys/key-span.ts';
import type { Leases } from '../leases/leases.ts';
import { numbersBehind } from '../new-cluster.ts';
import { Rows } from '../rows/rows.ts';
import { StoredDeadlines } from '../rows/stored-deadlines.ts';
import { table } from '../rows/tables.ts';
import type { FrozenPart, StatePart, Timed, Weight } from '../state-part.ts';
import { authCharsMax, charsOf, permission, withIdentities } from './acl.ts';
import { measuredPerCommandMax } from './quotas.ts';
import { aclOf, loadOf, newZnode, type Znode } from './znode.ts';
import type { ZnodeCommand } from './znode-commands.ts';
import {
  type ConnectSession,
  type ZkError,
  type ZnodeOp,
  type ZnodeWrite,
  zkError,
} from './znode-commands.ts';
import { applyEdit } from './znode-edits.ts';
import {
  applyOp,
  ephemeralLoadMax,
  eventType,
  remove,
  type WriteContext,
  type ZnodeEvent,
} from './znode-ops.ts';
import { configPath, fixedPaths, parentOf } from './znode-path.ts';
import type { ZnodeRow, ZnodeSession } from './znode-rows.ts';
import { ZnodeTree } from './znode-tree.ts';

/** The most ZooKeeper sessions. Every checkpoint copies all sessions, which takes a few
 * milliseconds at this number. */
const znodeSessionsMax = 100_000;

/** The most users that a session remembers as having logged in. A further user replaces the
 * earliest. */
const ownersMax = 16;

/** The length of a session's password, bytes. */
export const passwordBytes = 16;

/** Estimated bytes of a session in V8, without its lease and the text of its names. */
const sessionCost = 500;

/** Once the identities and user names of all sessions have `nameCharsMax` characters, a session's
 * identities may have only `fewNameChars`. This limit is needed because sessions are accepted even
 * when memory is full, so that an operator can delete nodes. */
const [nameCharsMax, fewNameChars] = [16_000_000, 200];

/** Receives the changes of znodes and the results of writes while the state machine applies an
 * entry. A listener may read the tree, and must neither throw nor execute commands. */
export interface ZnodeListener {
  /** Whether any ZooKeeper client is connected to this server. No replicated result depends on
   * this. */
  readonly hasClients?: boolean;
  changed(event: ZnodeEvent): void;
  /** Called when a `connect` request has opened or moved a session. */
  connected(session: Readonly<ZnodeSession>, timeoutMillis: number): void;
  /** Called when a write was applied or rejected, except for a successful `connect`. `nodes` has
   * the result of each operation before the first failed one, and is valid only during this
   * call. */
  written(write: ZnodeWrite, error: ZkError, nodes: readonly Znode[]): void;
  /** Called when a session has ended, after its ephemeral nodes were deleted. */
  ended(session: LeaseId): void;
}

/** The read-only methods of the znode tree. */
export type ReadableTree = Omit<
  ZnodeTree,
  'beforeChange' | 'put' | 'remove' | 'transact' | 'flush'
>;

/** The interface of the tree and its sessions for the code that serves ZooKeeper's clients. */
export interface ZnodeView {
  readonly zxid: number;
  readonly tree: ReadableTree;
  readonly sessions: ReadonlyMap<LeaseId, Readonly<ZnodeSession>>;
  /** Whether the members have changed since `/zookeeper/config` was written. */
  readonly isConfigOld: boolean;
  listener: ZnodeListener | null;
  /**
   * Whether a session has lost its authorization: all its users were deleted or have new passwords,
   * or the session has an ephemeral node that none of the remaining users may write. Such a session
   * gets no connection, so it expires. It is not ended at once, because its client may rely on a
   * lock until the timeout. Source: docs/adr/0028.
   */
  isRevoked(session: LeaseId): boolean;
}

/** The parts of the machine that the tree depends on. */
interface ZnodeParts {
  readonly leases: Pick<Leases, 'size' | 'exists' | 'grant' | 'renew' | 'revoke'>;
  readonly rows: Rows;
  readonly auth: AuthView & { writableZnodes(user: string, path: ByteText): KeySpan | null };
  readonly holders: Pick<LeaseHolders, 'isFull' | 'add'>;
  readonly stored: { isFull(user: string): boolean };
  readonly members: { readonly newest: { readonly index: Index } | null };
  readonly policy: { readonly containerMillis: number };
}

const none: readonly Znode[] = [];

/** The tree with only ZooKeeper's built-in nodes, which readers see until the first write. All
 * state machines share this object, so it is never changed. */
const unusedTree = withFixedNodes(new ZnodeTree(new Rows()));

/** The part of the state machine that holds ZooKeeper's tree and sessions. */
export class Znodes implements ZnodeView, Timed, StatePart<ZnodeCommand, ZnodeRow> {
  /** When nodes are deleted: containers and TTL nodes, by path in UTF-8, and the remaining
   * ephemeral nodes of an ended session, by the session's id. */
  readonly deadlines: StoredDeadlines;
  readonly sessions = new Map<LeaseId, ZnodeSession>();
  listener: ZnodeListener | null = null;
  /** A hook that is called before the size of a node changes, with the node's path. */
  beforeChange: ZnodeTree['beforeChange'] = null;
  readonly #parts: ZnodeParts;
  #tree = unusedTree;
  #zxid = 0;
  #configIndex: Index = 0;
  /** The total length of the identities and user names of all sessions. */
  #nameChars = 0;
  /** During a restore: the numbers of nodes and sessions that the snapshot announces. */
  #restoring: { readonly nodes: number; readonly sessions: number } | null = null;

  constructor(parts: ZnodeParts) {
    this.#parts = parts;
    this.deadlines = new StoredDeadlines(parts.rows, table.znodeDeadlines);
  }

  get zxid(): number {
    return this.#zxid;
  }

  get tree(): ReadableTree {
    return this.#tree;
  }

  get isConfigOld(): boolean {
    return this.#configIndex < (this.#parts.members.newest?.index ?? 0);
  }

  get weight(): Weight {
    if (this.#zxid === 0) return { heap: 0, total: 0 };
    const heap = this.sessions.size * sessionCost + this.#nameChars + this.#tree.heapBytes;
    return { heap, total: heap + this.#tree.totals.bytes };
  }

  apply(meta: ApplyMeta, command: ZnodeCommand): Reply {
    if (command.op === 'editZnodes') return this.#edit(meta, command);
    const { writes, isFull } = command;
    const limits = { isFull, scans: { left: measuredPerCommandMax } };
    for (const write of writes) {
      const { request } = write;
      if (request.op === 'connect') this.#connect(meta, write, request);
      else if (request.op === 'setConfig') this.#setConfig(meta, request);
      else this.#write(meta, write, limits);
    }
    return { kind: 'znodesWritten', zxid: this.#zxid, index: meta.index, term: meta.term };
  }

  /** Checks that a writer still holds its lock. Returns null if the lock's znode still exists with
   * the claimed czxid, and FENCED otherwise. */
  validateClaim({ key, createRevision: czxid }: Claim): ErrorInfo | null {
    const node = this.#tree.find(decodeUtf8(key) ?? '');
    const isOrphan = node !== undefined && node.owner !== 0 && !this.sessions.has(node.owner);
    if (!isOrphan && node?.czxid === czxid) return null;
    const message = `the znode with czxid ${czxid} does not exist any more: nothing was written`;
    return { code: 'FENCED', message };
  }

  isRevoked(session: LeaseId): boolean {
    const { auth } = this.#parts;
    if (auth.state.tokenKey === null) return false;
    const { ephemerals } = this.#tree;
    const owners = this.sessions.get(session)?.owners ?? [];
    const valid = owners.filter((owner) => auth.denial(owner, []) === null);
    // Clients get their session before they log in. So a session that never had a user is valid, as
    // long as it has no ephemeral nodes.
    if (valid.length === 0) return owners.length > 0 || ephemerals.loadOf(session) > 0;
    // The loop skips to the end of each permitted range instead of checking every node, because
    // each change of a user makes servers run this check for all sessions.
    for (let path = ephemerals.firstFrom(session, '/'); path !== null;) {
      const first = path;
      const [span] = valid.flatMap(({ name }) => auth.writableZnodes(name, first) ?? []);
      if (span === undefined) return true;
      path = span.end === null ? null : ephemerals.firstFrom(session, span.end);
    }
    return false;
  }

  /** The work to delete the ephemeral nodes of a lease's session, where 1 is a node with a short
   * path and ACL. 0 if the lease is no session. */
  ephemeralLoadOf(lease: LeaseId): number {
    return this.sessions.has(lease) ? this.#tree.ephemerals.loadOf(lease) : 0;
  }

  /** Ends the ZooKeeper session of a lease that has ended, if any, and deletes its ephemeral nodes
   * with one zxid. Some nodes are left to later entries only if the session was imported with too
   * many, or if their parents have very many long ACLs. */
  release(lease: LeaseId): void {
    const session = this.sessions.get(lease);
    if (session !== undefined) this.#end(session, ephemeralLoadMax);
  }

  expire(uptimeMillis: number): void {
    let loadLeft = ephemeralLoadMax;
    for (const id of this.deadlines.expire(uptimeMillis)) {
      if (id.startsWith('/')) {
        this.deadlines.delete(id);
        const path = fromUtf8Text(id);
        if (this.#tree.find(path)?.children === 0) loadLeft -= this.#remove([path], loadLeft);
      } else loadLeft -= this.#removeEphemerals(BigInt(id), loadLeft);
      if (loadLeft <= 0) return;
    }
  }

  /** Begins a new cluster. Clients may have seen later states of the old cluster, such as a lock
   * that they took. So all sessions end, and zxids continue far above the old zxids. */
  beginAnew(floor: number): void {
    this.#ensureTree();
    this.#zxid = numbersBehind(this.#zxid, floor);
    let loadLeft = ephemeralLoadMax;
    for (const session of [...this.sessions.values()]) {
      loadLeft -= this.#end(session, loadLeft);
      this.#parts.leases.revoke(session.id);
    }
  }

  flush(): void {
    this.#tree.flush();
  }

  freeze(): FrozenPart {
    if (this.#zxid === 0) return { rows: [] };
    const [zxid, configIndex] = [this.#zxid, this.#configIndex];
    const counts = { nodes: this.#tree.totals.count, sessions: this.sessions.size };
    const rows: ZnodeRow[] = [{ kind: 'znodeTree', zxid, configIndex, ...counts }];
    for (const session of this.sessions.values()) rows.push({ kind: 'znodeSession', ...session });
    return { rows };
  }

  restore(row: ZnodeRow): void {
    if (!this.#restore(row)) throw new StateRowError(`a row of kind ${row.kind} that cannot be`);
  }

  restored(): void {
    const { nodes = fixedPaths.length, sessions = 0 } = this.#restoring ?? {};
    const stored = new ZnodeTree(this.#parts.rows);
    if (this.#restoring !== null || stored.totals.count > 0) this.#open(stored);
    this.#restoring = null;
    if (this.#tree.totals.count !== nodes || fixedPaths.some((path) => !this.#tree.find(path))) {
      throw new StateRowError('a tree without all its znodes');
    }
    if (this.sessions.size !== sessions) throw new StateRowError('a tree without all its sessions');
  }

  /** Replaces the shared empty tree by this machine's own, and stores the built-in nodes. Call this
   * before any write that needs no session. */
  #ensureTree(): void {
    if (this.#tree !== unusedTree) return;
    // The built-in nodes are stored before `#open` sets the `beforeChange` hook. Readers have
    // already seen them with the same size, so no change must be reported.
    this.#open(withFixedNodes(new ZnodeTree(this.#parts.rows)));
  }

  #open(tree: ZnodeTree): void {
    this.#tree = tree;
    tree.beforeChange = (path) => this.beforeChange?.(path);
  }

  #connect({ index }: ApplyMeta, write: ZnodeWrite, request: ConnectSession): void {
    const { leases } = this.#parts;
    const error = this.#connectError(write.session, request);
    if (error !== zkError.none) return this.listener?.written(write, error, none);
    let session = this.sessions.get(write.session);
    if (session === undefined) {
      this.#ensureTree();
      const id = leases.grant(0, Math.max(request.timeoutMillis, leaseTtlMillisMin), index);
      const password = Uint8Array.from(request.password);
      session = { id, password, attachment: 0, sequence: 0, identities: [], owners: [] };
      this.sessions.set(id, session);
      this.#zxid += 1;
    }
    session.attachment = write.attachment;
    session.sequence = 0;
    this.#identify(session, request.identities, request.caller);
    this.#chargeUser(session);
    const timeoutMillis = leases.renew(session.id);
    this.listener?.connected(session, timeoutMillis);
  }

  #connectError(id: LeaseId, request: ConnectSession): ZkError {
    const { lastZxid, password, identities, caller } = request;
    // A client that has seen a higher zxid comes from another cluster. Accepting it would let the
    // client see the state go back in time.
    if (lastZxid > this.#zxid) return zkError.connectionLoss;
    if (this.#withIdentities([], identities) === null) return zkError.authFailed;
    if (id !== 0) {
      const session = this.sessions.get(id);
      const isOwn = session !== undefined && isPassword(session, password);
      if (!isOwn) return zkError.sessionExpired;
      return this.isRevoked(id) ? zkError.noAuth : zkError.none;
    }
    if (password.length !== passwordBytes) return zkError.badArguments;
    const isFull = this.sessions.size >= znodeSessionsMax || this.#parts.leases.size >= leasesMax;
    return isFull || this.#hasTooMany(caller, id) ? zkError.quotaExceeded : zkError.none;
  }

  /** Adds identities to those of a connection; null: they exceed the limit for one connection, or
   * the limit for all sessions together. */
  #withIdentities(...lists: Parameters<typeof withIdentities>): ReturnType<typeof withIdentities> {
    const all = withIdentities(...lists);
    return all && this.#nameChars >= nameCharsMax && charsOf(all) > fewNameChars ? null : all;
  }

  /** Whether a user may not take on this session, because the user has too many sessions and
   * leases. */
  #hasTooMany(caller: Caller | undefined, session: LeaseId): boolean {
    const { auth, holders } = this.#parts;
    const isChecked = caller !== undefined && auth.state.tokenKey !== null;
    return isChecked && holders.isFull(caller.name, session);
  }

  /** Counts a session towards the limit of its user, unless it already counts for an earlier
   * user. */
  #chargeUser({ id, caller }: ZnodeSession): void {
    if (caller !== undefined) this.#parts.holders.add(id, caller.name, heldBytes.session);
  }

  #write(
    { timeMillis }: ApplyMeta,
    write: ZnodeWrite,
    { isFull: isStateFull, scans }: Pick<WriteContext, 'isFull' | 'scans'>,
  ): void {
    const { request } = write;
    const session = this.sessions.get(write.session);
    if (session === undefined) return this.listener?.written(write, zkError.sessionExpired, none);
    // Only the session's newest connection may write. Otherwise a write that a dead server had sent
    // could be applied after newer writes.
    const isMoved = session.attachment !== write.attachment;
    // A gap means that the leader has rejected an earlier write of this connection. Applying this
    // write would break ZooKeeper's order of a client's writes.
    const hasGap = write.sequence !== session.sequence + 1;
    if (isMoved || hasGap) return this.listener?.written(write, zkError.sessionMoved, none);
    session.sequence = write.sequence;
    let error: ZkError = zkError.none;
    const nodes: Znode[] = [];
    if (request.op === 'close') this.#parts.leases.revoke(session.id);
    else if (request.op === 'auth') {
      const identities = this.#withIdentities(session.identities, request.identities);
      if (identities === null || this.#hasTooMany(request.caller, session.id)) {
        error = zkError.authFailed;
      } else {
        this.#identify(session, identities, request.caller ?? session.caller);
        this.#chargeUser(session);
      }
    } else {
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

  /** Applies an operator's edits of znodes, all or none. The machine has checked that the sender is
   * root. */
  #edit(
    { index, term, timeMillis }: ApplyMeta,
    { isSuper, edits }: CommandOf<'editZnodes'>,
  ): Reply {
    this.#ensureTree();
    const context = {
      tree: this.#tree,
      zxid: this.#zxid + 1,
      timeMillis,
      isFull: false,
      scans: { left: measuredPerCommandMax },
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
    if (error !== null) return rejectedWith({ index, term, timeMillis }, error);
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
    this.#ensureTree();
    const old = this.#tree.find(configPath) as Znode;
    const changed = { ...old, mzxid: this.#zxid + 1, mtime: timeMillis };
    const node = this.#tree.put(old, changed, config.data);
    this.#commit({ zxid: node.mzxid, events: [{ type: eventType.dataChanged, node }] });
  }

  /** Ends a session, but not its lease, and deletes its ephemeral nodes up to the work `loadMax`.
   * @returns the work done */
  #end(session: ZnodeSession, loadMax: number): number {
    this.#nameChars -= nameCharsOf(session);
    this.sessions.delete(session.id);
    const load = this.#removeEphemerals(session.id, loadMax);
    this.listener?.ended(session.id);
    return load;
  }

  /** Deletes ephemeral nodes of an ended session up to the work `loadMax`, and schedules the rest
   * for `expire`. @returns the work done */
  #removeEphemerals(session: LeaseId, loadMax: number): number {
    const { ephemerals } = this.#tree;
    const load = this.#remove(loadMax > 0 ? ephemerals.pathsOf(session) : [], loadMax);
    if (ephemerals.loadOf(session) > 0) this.deadlines.set(String(session), 1);
    else this.deadlines.delete(String(session));
    return load;
  }

  /** Deletes childless nodes with one zxid, until the work reaches `loadMax`. The work is the sum
   * of the nodes' `loadOf`, or that of their parents' long ACLs if higher, because a watcher of a
   * parent is checked against the parent's ACL. @returns the work done */
  #remove(paths: Iterable<string>, loadMax: number): number {
    const context = { tree: this.#tree, zxid: this.#zxid + 1, events: [] };
    let [load, parentsLoad, lastParent] = [0, 0, ''];
    for (const path of paths) {
      const node = this.#tree.find(path) as Znode;
      const parent = remove(context, node);
      load += loadOf(path, node.acl);
      if (parent.path !== lastParent) parentsLoad += loadOf('', parent.acl) - 1;
      lastParent = parent.path;
      if (Math.max(load, parentsLoad) >= loadMax) break;
    }
    this.#commit(context);
    return Math.max(load, parentsLoad);
  }

  #commit({ zxid, events }: Pick<WriteContext, 'zxid' | 'events'>): void {
    this.#zxid = zxid;
    for (const event of events) {
      if (event.node.isContainer || event.node.ttlMillis > 0) this.#schedule(event);
      this.listener?.changed(event);
    }
  }

  /** Sets or removes the deadline of a container or TTL node after an event. At its deadline, the
   * node is deleted if it has no children. */
  #schedule({ type, node: { path, ttlMillis, isContainer, children } }: ZnodeEvent): void {
    const { deadlines } = this;
    const id = utf8Text(path);
    if (type === eventType.deleted) deadlines.delete(id);
    else if (type !== eventType.childrenChanged) {
      if (ttlMillis > 0) deadlines.set(id, ttlMillis);
    } else if (children === 0 && (isContainer || !deadlines.has(id))) {
      deadlines.set(id, this.#parts.policy.containerMillis);
    }
  }

  #identify(session: ZnodeSession, identities: ZnodeSession['identities'], caller?: Caller): void {
    this.#nameChars -= nameCharsOf(session);
    session.identities = identities;
    if (session.caller !== caller) session.caller = caller;
    if (caller !== undefined) {
      const others = session.owners.filter(({ name }) => name !== caller.name);
      session.owners = [...others, caller].slice(-ownersMax);
    }
    this.#nameChars += nameCharsOf(session);
  }

  /** Restores one snapshot row. @returns false if the row contradicts earlier rows. */
  #restore(row: ZnodeRow): boolean {
    if (row.kind === 'znodeTree') {
      if (this.#restoring !== null || row.zxid === 0) return false;
      this.#restoring = { nodes: row.nodes, sessions: row.sessions };
      this.#zxid = row.zxid;
      this.#configIndex = row.configIndex;
      return true;
    }
    const { id, attachment, sequence, owners } = row;
    if (this.#restoring === null) return false;
    if (this.sessions.has(id) || !this.#parts.leases.exists(id)) return false;
    const password = Uint8Array.from(row.password);
    const session = { id, password, attachment, sequence, identities: [], owners };
    this.sessions.set(id, session);
    this.#nameChars += nameCharsOf(session);
    this.#identify(session, row.identities, row.caller);
    return true;
  }
}

function nameCharsOf({ identities, owners }: ZnodeSession): number {
  return owners.reduce((sum, { name }) => sum + name.length, charsOf(identities));
}

/** Whether `given` is a session's password. The comparison takes constant time. */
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

/** Adds the nodes of a new ZooKeeper ensemble to an empty tree. */
function withFixedNodes(tree: ZnodeTree): ZnodeTree {
  const times = { czxid: 0, mzxid: 0, pzxid: 0, ctime: 0, mtime: 0, ttlMillis: 0 };
  for (const path of fixedPaths) {
    const isConfig = path === configPath;
    const counts = { version: 0, aversion: isConfig ? -1 : 0, creates: 0 };
    const permissions = isConfig ? permission.read : permission.all;
    const acl = aclOf([{ permissions, scheme: 'world', id: 'anyone' }]);
    const parent = tree.find(parentOf(path));
    if (parent !== undefined) tree.put(parent, { ...parent, children: parent.children + 1 });
    const fields = { ...times, ...counts, owner: 0, isContainer: false };
    tree.put(undefined, newZnode(path, fields, acl), new Uint8Array(0));
  }
  return tree;
}
