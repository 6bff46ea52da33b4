/**
 * A model of ZooKeeper's tree and sessions, as simple as possible, for the requests that simulated
 * clients send (zookeeper-client.ts). It keeps every state of every node, so that any reply can be
 * checked by its zxid.
 */

import type { Index } from '../../../src/core/raft/types.ts';
import type { LeaseId } from '../../../src/service/model/lease-id.ts';
import type {
  ConnectSession,
  ZnodeOp,
  ZnodeWrite,
} from '../../../src/service/state/zookeeper/znode-commands.ts';
import { demand } from '../checkers/violation.ts';
import { guest } from '../env/sim-client-stream.ts';
import type { AuthModel } from './auth-model.ts';
import type { LeaseModel } from './lease-model.ts';

/** One state of a node. */
export interface ModelNode {
  readonly data: string;
  readonly version: number;
  readonly czxid: number;
  readonly mzxid: number;
  readonly pzxid: number;
  readonly owner: LeaseId;
  readonly creates: number;
  readonly children: readonly string[];
}

/** A change of a node. `type` is that of its event. */
export interface NodeChange {
  readonly zxid: number;
  readonly type: 'created' | 'deleted' | 'data' | 'children';
  readonly node: ModelNode | null;
}

/** What became of a write. */
export interface WriteOutcome {
  readonly error: number;
  readonly zxid: number;
  /** The path of its last operation. */
  readonly path: string;
}

interface ModelSession {
  attachment: number;
  sequence: number;
  readonly isGuest: boolean;
  readonly password: string;
  readonly timeoutMillis: number;
}

const latin1 = (bytes: Uint8Array | null): string => Buffer.from(bytes ?? []).toString('latin1');

function newNode(zxid: number, data: string, owner: LeaseId): ModelNode {
  const zxids = { czxid: zxid, mzxid: zxid, pzxid: zxid };
  return { ...zxids, data, version: 0, owner, creates: 0, children: [] };
}

export class ZnodeModel {
  zxid = 0;
  readonly sessions = new Map<LeaseId, ModelSession>();
  /** The changes of each path, in order. */
  readonly changes = new Map<string, readonly NodeChange[]>();
  /** By the data of its first operation, which no other write has. */
  readonly outcomes = new Map<string, WriteOutcome>();
  /** Writes that were rejected because their connection had been replaced. */
  lateWrites = 0;
  readonly #leases: LeaseModel;
  readonly #auth: AuthModel;
  #configIndex = 0;

  constructor(leases: LeaseModel, auth: AuthModel) {
    this.#auth = auth;
    this.#leases = leases;
    this.#change('/', 'created', { ...newNode(0, '', 0), children: ['zookeeper'] }, 0);
  }

  /** A node after the write with this zxid; null: it did not exist. */
  at(path: string, zxid = Number.POSITIVE_INFINITY): ModelNode | null {
    return this.changes.get(path)?.findLast((change) => change.zxid <= zxid)?.node ?? null;
  }

  apply(index: Index, write: ZnodeWrite): void {
    const { request } = write;
    if (request.op === 'connect') return this.#connect(index, write, request);
    if (request.op === 'setConfig') {
      if (request.index > this.#configIndex) this.zxid += 1;
      this.#configIndex = Math.max(this.#configIndex, request.index);
      return;
    }
    const session = this.sessions.get(write.session);
    if (session === undefined) return;
    if (session.attachment !== write.attachment) this.lateWrites += 1;
    if (session.attachment !== write.attachment || session.sequence + 1 !== write.sequence) return;
    session.sequence += 1;
    if (request.op === 'auth') return;
    if (request.op === 'close') {
      this.#leases.leases.delete(write.session);
      this.release(write.session);
    } else if (!session.isGuest || this.#auth.admitsGuest('znodes')) {
      this.#perform(write.session, request.op === 'multi' ? request.ops : [request]);
    }
  }

  /** Whether a session is the guest's, and has an ephemeral node that it may not have. */
  isRevoked(id: LeaseId): boolean {
    if (this.sessions.get(id)?.isGuest !== true || this.#auth.admitsGuest('znodes')) return false;
    return [...this.changes.keys()].some((path) => this.at(path)?.owner === id);
  }

  /** A lease has ended. */
  release(lease: LeaseId): void {
    if (!this.sessions.delete(lease)) return;
    for (const path of [...this.changes.keys()]) {
      if (this.at(path)?.owner === lease) this.#delete(path);
    }
    this.zxid += 1;
  }

  #connect(index: Index, { session: id, attachment }: ZnodeWrite, request: ConnectSession): void {
    demand(request.lastZxid <= this.zxid, () => `a client has seen zxid ${request.lastZxid}`);
    const known = this.sessions.get(id);
    const [password, { timeoutMillis }] = [latin1(request.password), request];
    if (id === 0) {
      const isGuest = request.caller?.name === guest;
      const session = { attachment, sequence: 0, isGuest, password, timeoutMillis };
      this.sessions.set(this.#leases.grantUnused(index, timeoutMillis), session);
      this.zxid += 1;
    } else if (known?.password === password && !this.isRevoked(id)) {
      Object.assign(known, { attachment, sequence: 0 });
      this.#leases.renew(id);
    }
  }

  #perform(session: LeaseId, ops: readonly ZnodeOp[]): void {
    const [first] = ops;
    const text = latin1(first !== undefined && 'data' in first ? first.data : null);
    demand(!this.outcomes.has(text), () => `the write ${text} is applied twice`);
    const before = new Map(this.changes);
    let result: string | number = '';
    for (const op of ops) if (typeof result === 'string') result = this.#op(session, op);
    if (typeof result === 'string') {
      this.zxid += 1;
      this.outcomes.set(text, { error: 0, zxid: this.zxid, path: result });
      return;
    }
    this.changes.clear();
    for (const [path, changes] of before) this.changes.set(path, changes);
    this.outcomes.set(text, { error: result, zxid: this.zxid, path: '' });
  }

  /** @returns the path of the node, or the error. */
  #op(session: LeaseId, op: ZnodeOp): string | number {
    const zxid = this.zxid + 1;
    if (op.op === 'create') {
      const parent = this.at(parentOf(op.path));
      if (parent === null) return -101;
      const path = op.mode < 2 ? op.path : op.path + String(parent.creates).padStart(10, '0');
      if (this.at(path) !== null) return -110;
      if (parent.owner !== 0) return -108;
      this.#change(path, 'created', newNode(zxid, latin1(op.data), op.mode % 2 ? session : 0));
      const children = [...parent.children, nameOf(path)].sort();
      const changed = { ...parent, children, creates: parent.creates + 1, pzxid: zxid };
      this.#change(parentOf(path), 'children', changed);
      return path;
    }
    const node = this.at(op.path);
    if (node === null) return -101;
    if (op.version !== -1 && op.version !== node.version) return -103;
    if (op.op === 'setData') {
      const changed = { ...node, data: latin1(op.data), version: node.version + 1, mzxid: zxid };
      this.#change(op.path, 'data', changed);
    } else if (op.op === 'delete') {
      if (node.children.length > 0) return -111;
      this.#delete(op.path);
    }
    return op.path;
  }

  #delete(path: string): void {
    const parent = this.at(parentOf(path)) as ModelNode;
    const children = parent.children.filter((name) => name !== nameOf(path));
    this.#change(path, 'deleted', null);
    this.#change(parentOf(path), 'children', { ...parent, children, pzxid: this.zxid + 1 });
  }

  #change(path: string, type: NodeChange['type'], node: ModelNode | null, zxid = this.zxid + 1) {
    this.changes.set(path, [...(this.changes.get(path) ?? []), { zxid, type, node }]);
  }
}

function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/')) || '/';
}

function nameOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1);
}
