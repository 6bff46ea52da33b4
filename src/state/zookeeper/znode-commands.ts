/**
 * The commands that change ZooKeeper's tree and sessions, with their reply and ZooKeeper's error
 * codes. Source: zookeeper.jute and KeeperException.java of Apache ZooKeeper 3.8.
 */

import type { Format, UnionOf, ValueOf } from '../../base/encoding/format.js';
import {
  bytes,
  flag,
  leaseId,
  list,
  maybe,
  optional,
  record,
  text,
  u8,
  u32,
  u64,
  union,
} from '../../base/encoding/format.js';
import { WireError } from '../../base/encoding/wire-error.js';
import { commandBytesMax, txnOpsMax } from '../../base/limits.js';
import { type CommandTable, logPosition, sessionTag } from '../command-format.js';
import { caller } from '../commands/auth-commands.js';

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

const i32: Format<number> = {
  write: (writer, value) => writer.u32(value >>> 0),
  read: (reader) => reader.u32() | 0,
};

// Only the size of the command limits these. The machine answers what is too long with an error.
const name = text(commandBytesMax, 'a path or an identity');

/** The data of a node, or a password. */
export const blob = bytes(commandBytesMax, 'the data of a znode');
const data = optional(blob);
const many = <T>(of: Format<T>): Format<readonly T[]> => list(u32, of, commandBytesMax, 'items');

/** A list of identities. */
export const identities = many(record<Identity>({ scheme: name, id: name }));

/** An ACL. */
export const aclFormat = many<AclEntry>({
  write: (writer, { permissions, scheme, id }) => {
    i32.write(writer, permissions);
    // Most entries are for everyone.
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

/** A node and its expected version. −1 matches any version. */
const expected = { path: name, version: i32 };

const ops = {
  /** Creates a node. */
  create: {
    code: 1,
    body: record({
      path: name,
      /** Null is not the same as empty. */
      data,
      acl: aclFormat,
      /** One of `createMode`. */
      mode: u8,
      /** 0 unless the mode has a time to live. */
      ttlMillis: u64,
    }),
  },
  /** Replaces the data of a node. */
  setData: { code: 2, body: record({ path: name, data, version: i32 }) },
  delete: { code: 3, body: record(expected) },
  check: { code: 4, body: record(expected) },
  /** The version is that of the ACL. */
  setAcl: { code: 5, body: record({ ...expected, acl: aclFormat }) },
};

/** An operation on one node. */
export type ZnodeOp = UnionOf<'op', typeof ops>;

/** Creates a node. */
export type CreateZnode = Extract<ZnodeOp, { readonly op: 'create' }>;

const requests = {
  ...ops,
  /** All operations succeed, or none has an effect. Each sees the earlier ones. */
  multi: { code: 6, body: record({ ops: many(union<ZnodeOp, 'op'>('op', ops, 'an op')) }) },
  /** Opens a session if the write names none. Otherwise moves the session to a new connection. */
  connect: {
    code: 7,
    body: record({
      /** The password that a new session gets, or that an existing one must have. */
      password: blob,
      /** Only for a new session. */
      timeoutMillis: u32,
      /** The highest zxid that the client has seen. */
      lastZxid: u64,
      /** What the connection itself proves: its address and its certificate. */
      identities,
      /** The user of its certificate. @default none */
      caller: maybe(caller),
    }),
  },
  /** Adds identities that the server has verified. `caller`: the user from now on. */
  auth: { code: 8, body: record({ identities, caller: maybe(caller) }) },
  close: { code: 10, body: record({}) },
  /** Writes `/zookeeper/config`, unless it shows this configuration or a newer one. It belongs to
   * no session. */
  setConfig: { code: 11, body: record({ index: u64, data: blob }) },
};

/** What a write does. */
export type ZnodeRequest = UnionOf<'op', typeof requests>;

/** Opens a session, or moves it. */
export type ConnectSession = Extract<ZnodeRequest, { readonly op: 'connect' }>;

const write = record({
  /** The id of the session and of its lease; 0: none yet. */
  session: leaseId,
  /** Identifies the connection among those of all servers. */
  attachment: u64,
  /** Counts the writes of the connection. Its `connect` has 0. */
  sequence: u64,
  request: union<ZnodeRequest, 'op'>('op', requests, 'a write of znodes'),
});

/** A request, and the connection that it came from. */
export type ZnodeWrite = ValueOf<typeof write>;

const edit = record({
  path: name,
  /** Null: deletes it. */
  data,
  /** The zxid of its last write; 0: it must not exist; null: any. */
  expected: optional(u64),
});

/** Sets, creates or deletes a node. */
export type ZnodeEdit = ValueOf<typeof edit>;

/** The commands about znodes. */
export const znodeCommands = {
  /** The writes that one server got in one turn of its event loop. Each succeeds or fails by
   * itself. The server learns the results from its machine (`ZnodeListener`), not from the reply.
   * `isFull`: the state is at its limit, so operations that add to it fail with `quotaExceeded`. */
  writeZnodes: {
    code: 70,
    // An operator must be able to connect and to delete nodes when space has run out.
    weight: ({ isFull, writes }: { isFull: boolean; writes: readonly ZnodeWrite[] }) => {
      if (!writes.some((one) => addsData(one.request))) return 'frees';
      return isFull ? 'keeps' : 'adds';
    },
    body: record({ tag: sessionTag, isFull: flag, writes: many(write) }),
  },
  /** Changes from `quorate.v1`. They belong to no session of ZooKeeper. All succeed, or none. With
   * `isSuper`, ACLs do not apply. Without it, they have the rights of `world:anyone`. */
  editZnodes: {
    code: 71,
    weight: ({ edits }: { edits: readonly ZnodeEdit[] }) =>
      edits.every((one) => one.data === null) ? 'frees' : 'adds',
    body: record({ tag: sessionTag, isSuper: flag, edits: list(u32, edit, txnOpsMax, 'edits') }),
  },
} satisfies CommandTable;

/** One of `znodeCommands`. */
export type ZnodeCommand = UnionOf<'op', typeof znodeCommands>;

/** The reply to both has the zxid after the last write. */
export const znodeReplies = {
  znodesWritten: { code: 70, body: record({ ...logPosition, zxid: u64 }) },
};

/** One of `znodeReplies`. */
export type ZnodeReply = UnionOf<'kind', typeof znodeReplies>;

/** Whether a request may make the tree larger. */
export function addsData(request: ZnodeRequest): boolean {
  if (request.op === 'multi') return request.ops.some(addsData);
  return request.op === 'create' || request.op === 'setData' || request.op === 'setAcl';
}
