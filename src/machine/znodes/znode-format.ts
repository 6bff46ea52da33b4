/**
 * The byte formats of ZooKeeper's tree: the command, its reply and the snapshot rows. The frequent
 * parts of the command are written by hand, for speed.
 */

import { commandBytesMax, txnOpsMax } from '../../base/limits.js';
import {
  bytes,
  type Format,
  flag,
  leaseId,
  list,
  maybe,
  optional,
  record,
  text,
  u32,
  u64,
  union,
  type Variants,
} from '../../encoding/format.js';
import { WireError } from '../../encoding/wire-error.js';
import { caller as callerFormat } from '../auth/auth-format.js';
import { type CommandFormats, place, type RowFormats, sessionTag } from '../command-format.js';
import {
  type AclEntry,
  addsData,
  type CreateZnode,
  type EditZnodes,
  type Identity,
  type SetZnodeData,
  type WriteZnodes,
  type ZnodeEdit,
  type ZnodeOp,
  type ZnodeReply,
  type ZnodeRequest,
  type ZnodeWrite,
} from '../commands/znode-commands.js';
import type { ZnodeRow } from './znode-rows.js';

const i32: Format<number> = {
  write: (writer, value) => writer.u32(value >>> 0),
  read: (reader) => reader.u32() | 0,
};

// Only the size of the command limits these. The machine answers what is too long with an error.
const name = text(commandBytesMax, 'a path or an identity');
const blob = bytes(commandBytesMax, 'the data of a znode');
const data = optional(blob);
const many = <T>(of: Format<T>): Format<readonly T[]> => list(u32, of, commandBytesMax, 'items');

const identities = many(record<Identity>({ scheme: name, id: name }));
const caller = maybe(callerFormat);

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

const create: Format<Omit<CreateZnode, 'op'>> = {
  write: (writer, op) => {
    name.write(writer, op.path);
    data.write(writer, op.data);
    aclFormat.write(writer, op.acl);
    writer.u8(op.mode);
    writer.u64(op.ttlMillis);
  },
  read: (reader): CreateZnode => ({
    op: 'create',
    path: name.read(reader),
    data: data.read(reader),
    acl: aclFormat.read(reader),
    mode: reader.u8(),
    ttlMillis: reader.u64(),
  }),
};

const setData: Format<Omit<SetZnodeData, 'op'>> = {
  write: (writer, op) => {
    name.write(writer, op.path);
    data.write(writer, op.data);
    i32.write(writer, op.version);
  },
  read: (reader): SetZnodeData => {
    return {
      op: 'setData',
      path: name.read(reader),
      data: data.read(reader),
      version: i32.read(reader),
    };
  },
};

const ops: Variants<ZnodeOp, 'op'> = {
  create: { code: 1, body: create },
  setData: { code: 2, body: setData },
  delete: { code: 3, body: record({ path: name, version: i32 }) },
  check: { code: 4, body: record({ path: name, version: i32 }) },
  setAcl: { code: 5, body: record({ path: name, version: i32, acl: aclFormat }) },
};

const request = union<ZnodeRequest, 'op'>(
  'op',
  {
    ...ops,
    multi: { code: 6, body: record({ ops: many(union<ZnodeOp, 'op'>('op', ops, 'an op')) }) },
    connect: {
      code: 7,
      body: record({ password: blob, timeoutMillis: u32, lastZxid: u64, identities, caller }),
    },
    auth: { code: 8, body: record({ identities, caller }) },
    sync: { code: 9, body: record({}) },
    close: { code: 10, body: record({}) },
    setConfig: { code: 11, body: record({ index: u64, data: blob }) },
  },
  'a write of znodes',
);

const write: Format<ZnodeWrite> = {
  write: (writer, one) => {
    writer.i64(one.session);
    writer.u64(one.attachment);
    writer.u64(one.sequence);
    request.write(writer, one.request);
  },
  read: (reader) => ({
    session: reader.i64(),
    attachment: reader.u64(),
    sequence: reader.u64(),
    request: request.read(reader),
  }),
};

const edit = record<ZnodeEdit>({ path: name, data, expected: optional(u64) });

const commands: CommandFormats<WriteZnodes | EditZnodes> = {
  writeZnodes: {
    code: 70,
    // An operator must be able to connect and to delete nodes when space has run out.
    weight: ({ isFull, writes }) => {
      if (!writes.some((one) => addsData(one.request))) return 'frees';
      return isFull ? 'keeps' : 'adds';
    },
    body: record({ tag: sessionTag, isFull: flag, writes: many(write) }),
  },
  editZnodes: {
    code: 71,
    weight: ({ edits }) => (edits.every((one) => one.data === null) ? 'frees' : 'adds'),
    body: record({ tag: sessionTag, isSuper: flag, edits: list(u32, edit, txnOpsMax, 'edits') }),
  },
};

const replies: Variants<ZnodeReply, 'kind'> = {
  znodesWritten: { code: 70, body: record({ ...place, zxid: u64 }) },
};

const rows: RowFormats<ZnodeRow> = {
  znodeTree: { code: 70, body: record({ zxid: u64, configIndex: u64, nodes: u64, sessions: u64 }) },
  znodeSession: {
    code: 71,
    body: record({
      id: leaseId,
      password: blob,
      attachment: u64,
      sequence: u64,
      identities,
      caller,
      owners: many(callerFormat),
    }),
  },
};

/** Encodes and decodes the command, reply and rows of znodes. */
export const znodeFormat = { commands, replies, rows };
