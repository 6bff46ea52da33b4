/**
 * The commands that change ZooKeeper's tree and sessions, with their reply and ZooKeeper's error
 * codes. Source: zookeeper.jute and KeeperException.java of Apache ZooKeeper 3.8.
 */

import type { LeaseId } from '../../base/lease-id.js';
import type { Index, Term } from '../../raft/types.js';
import type { Caller } from './auth-commands.js';
import type { SessionTag } from './session-tag.js';

/** ZooKeeper's error codes, as its clients get them. */
export const zkError = {
  none: 0,
  /** In a failed `multi`: an earlier operation has failed. */
  notTried: -2,
  connectionLoss: -4,
  marshalling: -5,
  unimplemented: -6,
  badArguments: -8,
  noNode: -101,
  noAuth: -102,
  badVersion: -103,
  noChildrenForEphemerals: -108,
  nodeExists: -110,
  notEmpty: -111,
  sessionExpired: -112,
  invalidAcl: -114,
  authFailed: -115,
  sessionMoved: -118,
  notReadOnly: -119,
  noWatcher: -121,
  reconfigDisabled: -123,
  quotaExceeded: -125,
} as const;

/** One of the codes of `zkError`. */
export type ZkError = (typeof zkError)[keyof typeof zkError];

/** The kinds of nodes, by ZooKeeper's numbers. */
export const createMode = {
  persistent: 0,
  ephemeral: 1,
  sequential: 2,
  ephemeralSequential: 3,
  container: 4,
  ttl: 5,
  ttlSequential: 6,
} as const;

/** Who a client is, such as `ip` `10.0.0.1` or `digest` `user:hash`. */
export interface Identity {
  readonly scheme: string;
  readonly id: string;
}

/** An entry of an access control list (ACL). `permissions` has the bits of znodes/acl.ts. */
export interface AclEntry extends Identity {
  readonly permissions: number;
}

/** Creates a node. */
export interface CreateZnode {
  readonly op: 'create';
  readonly path: string;
  /** Null is not the same as empty. */
  readonly data: Uint8Array | null;
  readonly acl: readonly AclEntry[];
  /** One of `createMode`. */
  readonly mode: number;
  /** 0 unless the mode has a time to live. */
  readonly ttlMillis: number;
}

/** A node and its expected version, a signed number of 32 bits. −1 matches any version. */
interface Expected {
  readonly path: string;
  readonly version: number;
}

/** Replaces the data of a node. */
export interface SetZnodeData extends Expected {
  readonly op: 'setData';
  readonly data: Uint8Array | null;
}

/** An operation on one node. For `setAcl`, the version is that of the ACL. */
export type ZnodeOp =
  | CreateZnode
  | SetZnodeData
  | ({ readonly op: 'delete' } & Expected)
  | ({ readonly op: 'check' } & Expected)
  | ({ readonly op: 'setAcl'; readonly acl: readonly AclEntry[] } & Expected);

/** Opens a session if the write names none. Otherwise it moves the session to a new connection. */
export interface ConnectSession {
  readonly op: 'connect';
  /** The password that a new session gets, or that an existing one must have. */
  readonly password: Uint8Array;
  /** Only for a new session. */
  readonly timeoutMillis: number;
  /** The highest zxid that the client has seen. */
  readonly lastZxid: number;
  /** What the connection itself proves: its address and its certificate. */
  readonly identities: readonly Identity[];
  /** The user of its certificate. @default none */
  readonly caller?: Caller;
}

/** What a write does. */
export type ZnodeRequest =
  | ZnodeOp
  | ConnectSession
  /** All operations succeed, or none has an effect. Each sees the earlier ones. */
  | { readonly op: 'multi'; readonly ops: readonly ZnodeOp[] }
  /** Adds identities that the server has verified. `caller`: the user from now on. */
  | { readonly op: 'auth'; readonly identities: readonly Identity[]; readonly caller?: Caller }
  /** Changes nothing. A server that has applied it has all earlier writes. */
  | { readonly op: 'sync' }
  | { readonly op: 'close' }
  /** Writes `/zookeeper/config`, unless it shows this configuration or a newer one. It belongs to
   * no session. */
  | { readonly op: 'setConfig'; readonly index: Index; readonly data: Uint8Array };

/** A request, and the connection that it came from. */
export interface ZnodeWrite {
  /** The id of the session and of its lease; 0: none yet. */
  readonly session: LeaseId;
  /** Identifies the connection among those of all servers. */
  readonly attachment: number;
  /** Counts the writes of the connection. Its `connect` has 0. */
  readonly sequence: number;
  readonly request: ZnodeRequest;
}

/** The writes that one server got in one turn of its event loop. Each succeeds or fails by itself.
 * The server learns the results from its own machine (`ZnodeListener`), not from the reply. */
export interface WriteZnodes {
  readonly op: 'writeZnodes';
  readonly tag: SessionTag | null;
  /** The state is at its memory limit: operations that add to it fail with `quotaExceeded`. */
  readonly isFull: boolean;
  readonly writes: readonly ZnodeWrite[];
}

/** Sets, creates or deletes a node. */
export interface ZnodeEdit {
  readonly path: string;
  /** Null: deletes it. */
  readonly data: Uint8Array | null;
  /** The zxid of its last write; 0: it must not exist; null: any. */
  readonly expected: number | null;
}

/** Changes from `quorate.v1`. They belong to no session of ZooKeeper. All succeed, or none. */
export interface EditZnodes {
  readonly op: 'editZnodes';
  readonly tag: SessionTag | null;
  /** True: ACLs do not apply. False: it has the rights of `world:anyone`. */
  readonly isSuper: boolean;
  readonly edits: readonly ZnodeEdit[];
}

/** The reply to `WriteZnodes` and `EditZnodes`. */
export interface ZnodeReply {
  readonly kind: 'znodesWritten';
  /** The zxid after the last write. */
  readonly zxid: number;
  readonly index: Index;
  readonly term: Term;
}

/** Whether a request may make the tree larger. */
export function addsData(request: ZnodeRequest): boolean {
  if (request.op === 'multi') return request.ops.some(addsData);
  return request.op === 'create' || request.op === 'setData' || request.op === 'setAcl';
}
