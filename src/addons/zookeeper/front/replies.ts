/**
 * Encodes ZooKeeper's replies to `connect` and to writes. A reply has a body (a Jute record) only
 * if it has no error. Source: zookeeper.jute and MultiResponse.java of Apache ZooKeeper 3.9.
 */

import type { LeaseId } from '../../../service/model/lease-id.ts';
import { cversionOf, type Znode } from '../../../service/state/zookeeper/znode.ts';
import {
  type AclEntry,
  type ZkError,
  zkError,
} from '../../../service/state/zookeeper/znode-commands.ts';
import type { JuteWriter } from './jute.ts';
import { opCode, type Write } from './requests.ts';

/** The answer to a `connect`. For a session that has expired, the timeout and the id are 0. */
export interface Connected {
  readonly timeoutMillis: number;
  readonly id: LeaseId;
  readonly password: Uint8Array;
  /** Whether the server is in read-only mode; null if the client is too old to know this field. */
  readonly isReadOnly: boolean | null;
}

/** Writes the frame that answers a `connect`. */
export function writeConnected(out: JuteWriter, answer: Connected): void {
  out.beginFrame();
  out.int(0);
  out.int(answer.timeoutMillis);
  out.long(answer.id);
  out.buffer(answer.password);
  if (answer.isReadOnly !== null) out.boolean(answer.isReadOnly);
  out.endFrame();
}

/** The zxid for the reply to a request with this operation code. Replies to `auth` and `sasl` have
 * 0, as in ZooKeeper: they come before `setWatches`, and Go's client would take any other zxid as
 * the last change that it has seen. */
export function replyZxid(code: number, zxid: number): number {
  return code === opCode.auth || code === opCode.sasl ? 0 : zxid;
}

/** Begins the frame of a reply. */
export function beginReply(out: JuteWriter, xid: number, zxid: number, error: ZkError): void {
  out.beginFrame();
  out.int(xid);
  out.long(zxid);
  out.int(error);
}

/** Begins a successful reply whose body has `bytes` bytes. The length is written in advance,
 * because not all of the body passes through `out`. */
export function beginLongReply(out: JuteWriter, xid: number, zxid: number, bytes: number): void {
  const headerBytes = 16;
  out.int(headerBytes + bytes);
  out.int(xid);
  out.long(zxid);
  out.int(zkError.none);
}

/** The length of a `Stat`, bytes. */
export const statBytes = 68;

/** Writes the `Stat` of a node. */
export function writeStat(out: JuteWriter, node: Znode): void {
  out.long(node.czxid);
  out.long(node.mzxid);
  out.long(node.ctime);
  out.long(node.mtime);
  out.int(node.version);
  out.int(cversionOf(node));
  out.int(node.aversion);
  out.long(node.owner);
  out.int(node.dataBytes);
  out.int(node.children);
  out.long(node.pzxid);
}

/** Writes an ACL: the number of its entries, then the entries. */
export function writeAcl(out: JuteWriter, entries: readonly AclEntry[]): void {
  out.int(entries.length);
  for (const { permissions, scheme, id } of entries) {
    out.int(permissions);
    out.string(scheme);
    out.string(id);
  }
}

/** Writes the header of a part of a `multi` that has succeeded. */
export function beginPart(out: JuteWriter, code: number): void {
  out.int(code);
  out.boolean(false);
  out.int(zkError.none);
}

/** Writes a part of a `multi` that has an error in place of its result. */
export function writeFailedPart(out: JuteWriter, error: ZkError): void {
  out.int(-1);
  out.boolean(false);
  out.int(error);
  out.int(error);
}

/** Ends the parts of a `multi`. */
export function endParts(out: JuteWriter): void {
  out.int(-1);
  out.boolean(true);
  out.int(-1);
}

/** The result that the state machine has reported for a write (`ZnodeListener.written`), and the
 * xid of the request. */
export interface Written {
  readonly xid: number;
  readonly zxid: number;
  readonly error: ZkError;
  readonly nodes: readonly Znode[];
}

/** Writes the frame that answers a write. */
export function writeWritten(out: JuteWriter, write: Write, written: Written): void {
  const { xid, zxid, error, nodes } = written;
  const { code, codes, token } = write;
  // The header of a reply to `multi` never has an error: the errors are in the results of its
  // operations.
  beginReply(out, xid, replyZxid(code, zxid), codes === undefined ? error : zkError.none);
  if (codes !== undefined) writeParts(out, codes, written);
  else if (error === zkError.none) {
    if (token !== undefined) out.buffer(token);
    else writeResult(out, code, nodes[0] as Znode);
  }
  out.endFrame();
}

function writeParts(out: JuteWriter, codes: readonly number[], { error, nodes }: Written): void {
  for (const [at, code] of codes.entries()) {
    if (error === zkError.none) {
      const hasStat = code === opCode.createContainer || code === opCode.createTtl;
      beginPart(out, hasStat ? opCode.create2 : code);
      writeResult(out, code, nodes[at] as Znode);
    } else if (at < nodes.length) writeFailedPart(out, zkError.none);
    else writeFailedPart(out, at === nodes.length ? error : zkError.notTried);
  }
  endParts(out);
}

function writeResult(out: JuteWriter, code: number, node: Znode): void {
  switch (code) {
    case opCode.create:
      return out.string(node.path);
    case opCode.create2:
    case opCode.createContainer:
    case opCode.createTtl:
      out.string(node.path);
      return writeStat(out, node);
    case opCode.setData:
    case opCode.setAcl:
      return writeStat(out, node);
    default:
  }
}

/** Writes the frame that answers a ping. */
export function writePong(out: JuteWriter, zxid: number): void {
  const pingXid = -2;
  beginReply(out, pingXid, zxid, zkError.none);
  out.endFrame();
}
