/**
 * The commands that change ZooKeeper's tree and sessions, with their reply and ZooKeeper's error
 * codes. Source: zookeeper.jute and KeeperException.java of Apache ZooKeeper 3.8.
 */

import type { Format, UnionOf, ValueOf } from '../../../core/base/encoding/format.ts';
import {
  bytes,
  flag,
  list,
  maybe,
  optional,
  record,
  text,
  u8,
  u32,
  u64,
  union,
} from '../../../core/base/encoding/format.ts';
import { WireError } from '../../../core/base/encoding/wire-error.ts';
import { commandBytesMax } from '../../../core/base/limits.ts';
import { logPosition } from '../../../core/machine/core-commands.ts';
import { leaseId } from '../../model/lease-formats.ts';
import { txnOpsMax } from '../../model/limits.ts';
import { type CommandTable, sessionTag } from '../command-format.ts';
import { caller } from '../commands/auth-commands.ts';
import { quotaPath } from './znode-path.ts';

/** ZooKeeper's error codes, as its clients get them. */
export const zkError = {
  none: 0,
  /** The result of an operation in a `multi` that was not tried, because an earlier operation
   * failed. */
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

/** An error code of ZooKeeper; 0 means success. */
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

/** An entry of an access control list (ACL). `permissions` has the bits of `permission` in
 * acl.ts. */
export interface AclEntry extends Identity {
  readonly permissions: number;
}

const i32: Format<number> = {
  write: (writer, value) => writer.u32(value >>> 0),
  read: (reader) => reader.u32() | 0,
};

// The format allows any length that fits into a command. The state machine checks the real limits,
// so that a client gets an error for a long path instead of a failed decoding.
const name = text(commandBytesMax, 'a path or an identity');

/** The byte format of a znode's data, or of a session's password. */
export const blob = bytes(commandBytesMax, 'the data of a znode');
const data = optional(blob);
const many = <T>(of: Format<T>): Format<readonly T[]> => list(u32, of, commandBytesMax, 'items');

/** The byte format of a list of client identities. */
export const identities = many(record<Identity>({ scheme: name, id: name }));

/** The byte format of an access control list. */
export const aclFormat = many<AclEntry>({
  write: (writer, { permissions, scheme, id }) => {
    i32.write(writer, permissions);
    // Most entries are for `world:anyone`, so a flag replaces these two strings.
    const isWorld = scheme === 'world' && id === 'anyone';
    flag.write(writer, isWorld);
    if (isWorld) return;
    name.write(writer, scheme);
    name.write(writer, id);
  },
  read: (reader) => {
    const permissions = i32.read(reader);
    if (flag.read(reader)) return { permissions, scheme: 'world', id: 'anyone' };
    const [scheme, id] = [name.read(reader), name.read(reader)];
    if (scheme === 'world' && id === 'anyone') throw new WireError('an ACL in its long form');
    return { permissions, scheme, id };
  },
});

/** The fields that name a node and the version that it must have. Version −1 matches any
 * version. */
const expected = { path: name, version: i32 };

const ops = {
  /** Creates a node. */
  create: {
    code: 1,
    body: record({
      path: name,
      /** The node's data. ZooKeeper distinguishes null from empty data. */
      data,
      acl: aclFormat,
      /** The kind of node, such as ephemeral or sequential: a value of `createMode`. */
      mode: u8,
      /** The node's time to live; 0 unless `mode` is one of the two TTL modes. */
      ttlMillis: u64,
    }),
  },
  /** Replaces the data of a node. */
  setData: { code: 2, body: record({ path: name, data, version: i32 }) },
  delete: { code: 3, body: record(expected) },
  check: { code: 4, body: record(expected) },
  /** Replaces the ACL of a node. `version` is the expected version of the ACL, not of the data. */
  setAcl: { code: 5, body: record({ ...expected, acl: aclFormat }) },
};

/** An operation on one node. */
export type ZnodeOp = UnionOf<'op', typeof ops>;

/** Creates a node. */
export type CreateZnode = Extract<ZnodeOp, { readonly op: 'create' }>;

const requests = {
  ...ops,
  /** A transaction: all operations succeed, or none has an effect. Each operation sees the earlier
   * ones. */
  multi: { code: 6, body: record({ ops: many(union<ZnodeOp, 'op'>('op', ops, 'an op')) }) },
  /** Opens a session if the write names none. Otherwise moves the session to a new connection. */
  connect: {
    code: 7,
    body: record({
      /** The password that a new session gets, or that an existing one must have. */
      password: blob,
      /** The session timeout. It is ignored if the session exists already. */
      timeoutMillis: u32,
      /** The highest zxid that the client has seen. */
      lastZxid: u64,
      /** The identities that the connection itself proves: its IP address and its certificate. */
      identities,
      /** The user that the connection's client certificate names. @default none */
      caller: maybe(caller),
    }),
  },
  /** Adds to a session the identities that the server has verified. `caller`, if given, becomes the
   * session's user. */
  auth: { code: 8, body: record({ identities, caller: maybe(caller) }) },
  close: { code: 10, body: record({}) },
  /** Writes `/zookeeper/config`, unless that node already shows the configuration of log entry
   * `index`, or a newer one. This request belongs to no session. */
  setConfig: { code: 11, body: record({ index: u64, data: blob }) },
};

/** A request that changes ZooKeeper's state: an operation on nodes, or a change of a session. */
export type ZnodeRequest = UnionOf<'op', typeof requests>;

/** The request that opens a ZooKeeper session, or moves a session to a new connection. */
export type ConnectSession = Extract<ZnodeRequest, { readonly op: 'connect' }>;

const write = record({
  /** The id of the ZooKeeper session, which is also the id of its lease; 0: no session yet. */
  session: leaseId,
  /** An id of the client's connection, unique among all servers. Only a session's newest connection
   * may write. */
  attachment: u64,
  /** The number of this write within its connection. The `connect` request has 0. */
  sequence: u64,
  request: union<ZnodeRequest, 'op'>('op', requests, 'a write of znodes'),
});

/** A request, and the connection that it came from. */
export type ZnodeWrite = ValueOf<typeof write>;

const edit = record({
  path: name,
  /** The node's new data; null: the node is deleted. */
  data,
  /** The zxid that the node's last write must have; 0: the node must not exist; null: no check. */
  expected: optional(u64),
});

/** An operator's change of one znode, outside any ZooKeeper session: sets, creates or deletes
 * it. */
export type ZnodeEdit = ValueOf<typeof edit>;

/** The commands about znodes. */
export const znodeCommands = {
  /**
   * Writes of clients. Each succeeds or fails by itself. The server learns the results from a
   * `ZnodeListener`, not from the reply. `isFull`: the storage quota is reached, so operations that
   * add data fail with `quotaExceeded`.
   */
  writeZnodes: {
    code: 70,
    // A batch that adds no data counts as `frees`, and an `isFull` batch as `keeps`. Otherwise an
    // operator could not connect and delete nodes when space has run out.
    weight: ({ isFull, writes }: { isFull: boolean; writes: readonly ZnodeWrite[] }) => {
      if (!writes.some((one) => addsData(one.request))) return 'frees';
      return isFull ? 'keeps' : 'adds';
    },
    body: record({ tag: sessionTag, isFull: flag, writes: many(write) }),
  },
  /** Changes of znodes through the `quorate.v1` API, outside any ZooKeeper session. All edits
   * succeed, or none. With `isSuper`, ACLs do not apply; otherwise the edits have the rights of
   * `world:anyone`. */
  editZnodes: {
    code: 71,
    weight: ({ edits }: { edits: readonly ZnodeEdit[] }) =>
      edits.every((one) => one.data === null) ? 'frees' : 'adds',
    body: record({ tag: sessionTag, isSuper: flag, edits: list(u32, edit, txnOpsMax, 'edits') }),
  },
} satisfies CommandTable;

/** A command that changes ZooKeeper's tree or sessions. */
export type ZnodeCommand = UnionOf<'op', typeof znodeCommands>;

/** The format of the reply to `writeZnodes` and `editZnodes`: the zxid after the last write. */
export const znodeReplies = {
  znodesWritten: { code: 70, body: record({ ...logPosition, zxid: u64 }) },
};

/** The reply to a command about znodes. */
export type ZnodeReply = UnionOf<'kind', typeof znodeReplies>;

/** Whether a request may make the tree larger. */
export function addsData(request: ZnodeRequest): boolean {
  if (request.op === 'multi') return request.ops.some(addsData);
  return request.op === 'create' || request.op === 'setData' || request.op === 'setAcl';
}

/** Whether a request takes little time, whatever the tree holds. Closing a session deletes its
 * ephemeral nodes, and a new quota measures its subtree. */
export function isQuickRequest(request: ZnodeRequest): boolean {
  if (request.op === 'multi') return request.ops.every(isQuickRequest);
  return request.op === 'create' ? !request.path.startsWith(quotaPath) : request.op !== 'close';
}
