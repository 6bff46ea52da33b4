/**
 * Decodes ZooKeeper's requests into plain data. Source: zookeeper.jute, ZooDefs.java and
 * MultiOperationRecord.java of Apache ZooKeeper 3.9.
 */

import { WireError } from '../../../core/base/encoding/wire-error.ts';
import type { LeaseId } from '../../../service/model/lease-id.ts';
import {
  type AclEntry,
  type CreateZnode,
  createMode,
  type ZkError,
  type ZnodeOp,
  type ZnodeRequest,
  zkError,
} from '../../../service/state/zookeeper/znode-commands.ts';
import { ttlMillisMax } from '../../../service/state/zookeeper/znode-ops.ts';
import type { JuteReader } from './jute.ts';

/** The maximum size of a connection's first frame, the connect request, bytes. With a password of
 * the usual length, the request has 45 bytes. */
export const connectBytesMax = 256;

/** The codes of ZooKeeper's operations. */
export const opCode = {
  create: 1,
  delete: 2,
  exists: 3,
  getData: 4,
  setData: 5,
  getAcl: 6,
  setAcl: 7,
  getChildren: 8,
  sync: 9,
  ping: 11,
  getChildren2: 12,
  check: 13,
  multi: 14,
  create2: 15,
  reconfig: 16,
  checkWatches: 17,
  removeWatches: 18,
  createContainer: 19,
  createTtl: 21,
  multiRead: 22,
  auth: 100,
  setWatches: 101,
  sasl: 102,
  getEphemerals: 103,
  getAllChildrenNumber: 104,
  setWatches2: 105,
  addWatch: 106,
  whoAmI: 107,
  closeSession: -11,
} as const;

/** The names of ZooKeeper's operations, by their codes. */
export const opNames = new Map<number, string>(
  Object.entries(opCode).map(([name, code]) => [code, name]),
);

/** A read of one node. */
export interface NodeRead {
  readonly kind: 'node';
  readonly code: number;
  readonly path: string;
  readonly watches: boolean;
}

/** The watches that a client had on its former connection. */
export interface SetWatches {
  readonly kind: 'setWatches';
  /** The last zxid that the client has seen. */
  readonly zxid: number;
  readonly data: readonly string[];
  readonly exists: readonly string[];
  readonly children: readonly string[];
  readonly persistent: readonly string[];
  readonly recursive: readonly string[];
}

/** A request that this server answers by itself, without a write to the log. */
export type Read =
  | NodeRead
  | SetWatches
  | { readonly kind: 'multiRead'; readonly reads: readonly NodeRead[] }
  /** A request that changes or checks a watch: `addWatch`, `checkWatches` or `removeWatches`. */
  | { readonly kind: 'watch'; readonly code: number; readonly path: string; readonly type: number }
  | { readonly kind: 'ephemerals'; readonly prefix: string }
  | { readonly kind: 'whoAmI' }
  /** A `sync` is answered when this server has applied all entries that were committed at its
   * arrival. */
  | { readonly kind: 'sync'; readonly path: string }
  /**
   * A write that is denied, because the user lacks the permission for the operation at index `at`.
   */
  | { readonly kind: 'denied'; readonly write: Write; readonly at: number }
  /** A request whose answer is known without reading the tree. `token` is the SASL token to send
   * back. */
  | { readonly kind: 'known'; readonly error: ZkError; readonly token?: Uint8Array | null };

/** A request that goes through the log. */
export interface Write {
  readonly kind: 'write';
  readonly code: number;
  readonly request: ZnodeRequest;
  /** The operation code of each part of a `multi`; undefined for other requests. */
  readonly codes?: readonly number[];
  /** The token to send back in the reply; set only for the last step of a SASL exchange. */
  readonly token?: Uint8Array;
}

/** A request to prove an identity. */
export type Proof =
  | { readonly kind: 'auth'; readonly scheme: string; readonly bytes: Uint8Array | null }
  | { readonly kind: 'sasl'; readonly bytes: Uint8Array | null };

/** The first request of a connection. */
export interface Connect {
  readonly lastZxid: number;
  readonly timeoutMillis: number;
  /** The id of the session to continue; 0 asks for a new session. */
  readonly session: LeaseId;
  readonly password: Uint8Array;
  /** Whether the client accepts a read-only server, which has no leader; null if the client is too
   * old to send this field. */
  readonly mayBeReadOnly: boolean | null;
}

/** Reads the connect request, the first frame of a connection. @throws WireError */
export function readConnect(reader: JuteReader): Connect {
  reader.int();
  return {
    lastZxid: zxidOf(reader.long()),
    timeoutMillis: reader.int(),
    session: reader.long(),
    password: reader.buffer() ?? new Uint8Array(0),
    mayBeReadOnly: reader.remaining > 0 ? reader.boolean() : null,
  };
}

/** Decodes the body of a request. A malformed request is answered with ZooKeeper's marshalling
 * error. */
export function readRequest(code: number, reader: JuteReader): Read | Write | Proof {
  try {
    const op = code === opCode.check ? null : readOp(code, reader);
    return op === null ? readOther(code, reader) : { kind: 'write', code, request: op };
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return { kind: 'known', error: zkError.marshalling };
  }
}

function readOther(code: number, reader: JuteReader): Read | Write | Proof {
  switch (code) {
    case opCode.exists:
    case opCode.getData:
    case opCode.getChildren:
    case opCode.getChildren2:
      return { kind: 'node', code, path: reader.string(), watches: reader.boolean() };
    case opCode.getAcl:
    case opCode.getAllChildrenNumber:
      return { kind: 'node', code, path: reader.string(), watches: false };
    case opCode.multi:
      return readMulti(reader);
    case opCode.multiRead:
      return { kind: 'multiRead', reads: eachPart(reader, (part) => readPart(part, reader)) };
    case opCode.sync:
      return { kind: 'sync', path: reader.string() };
    case opCode.closeSession:
      return { kind: 'write', code, request: { op: 'close' } };
    case opCode.setWatches:
    case opCode.setWatches2:
      return readSetWatches(code, reader);
    case opCode.addWatch:
    case opCode.checkWatches:
    case opCode.removeWatches:
      return { kind: 'watch', code, path: reader.string(), type: reader.int() };
    case opCode.getEphemerals:
      return { kind: 'ephemerals', prefix: reader.string() };
    case opCode.whoAmI:
      return { kind: 'whoAmI' };
    case opCode.auth:
      reader.int();
      return { kind: 'auth', scheme: reader.string(), bytes: reader.buffer() };
    case opCode.sasl:
      return { kind: 'sasl', bytes: reader.buffer() };
    case opCode.reconfig:
      // `reconfig` is refused, because the cluster manages its own members.
      return { kind: 'known', error: zkError.reconfigDisabled };
    default:
      return { kind: 'known', error: zkError.unimplemented };
  }
}

/** Reads a write or a check of one node; null if `code` belongs to another kind of request. */
function readOp(code: number, reader: JuteReader): ZnodeOp | null {
  switch (code) {
    case opCode.create:
    case opCode.create2:
    case opCode.createContainer:
    case opCode.createTtl:
      return readCreate(code, reader);
    case opCode.setData:
      return { op: 'setData', path: reader.string(), data: reader.buffer(), version: reader.int() };
    case opCode.delete:
      return { op: 'delete', path: reader.string(), version: reader.int() };
    case opCode.check:
      return { op: 'check', path: reader.string(), version: reader.int() };
    case opCode.setAcl:
      return { op: 'setAcl', path: reader.string(), acl: readAcl(reader), version: reader.int() };
    default:
      return null;
  }
}

/** The create mode that stands for invalid flags or an invalid time to live. The state machine
 * rejects such a request, in order with the other writes. */
const invalidMode = 255;

function readCreate(code: number, reader: JuteReader): CreateZnode {
  const [path, data, acl, flags] = [
    reader.string(),
    reader.buffer(),
    readAcl(reader),
    reader.int(),
  ];
  const ttl = code === opCode.createTtl ? Number(reader.long()) : -1;
  const isValid = flags >= 0 && flags <= createMode.ttlSequential && ttl !== 0;
  const mode = isValid ? flags : invalidMode;
  const ttlMillis = Math.min(Math.max(ttl, 0), ttlMillisMax + 1);
  return { op: 'create', path, data, acl, mode, ttlMillis };
}

/** Reads an ACL. */
export function readAcl(reader: JuteReader): readonly AclEntry[] {
  return reader.vector(() => {
    return { permissions: reader.int(), scheme: reader.string(), id: reader.string() };
  });
}

function readMulti(reader: JuteReader): Write {
  const codes: number[] = [];
  const ops = eachPart(reader, (code) => {
    const op = code === opCode.setAcl ? null : readOp(code, reader);
    if (op === null) throw new WireError(`operation ${code} in a multi`);
    codes.push(code);
    return op;
  });
  return { kind: 'write', code: opCode.multi, request: { op: 'multi', ops }, codes };
}

function readPart(code: number, reader: JuteReader): NodeRead {
  if (code !== opCode.getData && code !== opCode.getChildren) {
    throw new WireError(`operation ${code} in a multiRead`);
  }
  const path = reader.string();
  // The watch flag is skipped, because ZooKeeper sets no watches in a `multiRead`.
  reader.boolean();
  return { kind: 'node', code, path, watches: false };
}

/** Reads the parts of a `multi` or `multiRead`. Each has a header: its code, whether the list has
 * ended, and an unused error. */
function eachPart<T>(reader: JuteReader, read: (code: number) => T): readonly T[] {
  const parts: T[] = [];
  for (;;) {
    const [code, isEnd] = [reader.int(), reader.boolean(), reader.int()];
    if (isEnd) return parts;
    parts.push(read(code));
  }
}

function readSetWatches(code: number, reader: JuteReader): SetWatches {
  const paths = (): readonly string[] => reader.vector(() => reader.string());
  return {
    kind: 'setWatches',
    zxid: zxidOf(reader.long()),
    data: paths(),
    exists: paths(),
    children: paths(),
    persistent: code === opCode.setWatches2 ? paths() : [],
    recursive: code === opCode.setWatches2 ? paths() : [],
  };
}

/** Clamps a client's zxid to a safe integer. Quorate's zxids are safe integers, so comparisons with
 * them keep their result. */
function zxidOf(long: number | bigint): number {
  return Math.min(Math.max(Number(long), 0), Number.MAX_SAFE_INTEGER);
}
