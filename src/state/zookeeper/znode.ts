/**
 * A znode, and its row in the store. The key of the row is the path in UTF-8, with U+0001 in place
 * of the last slash. So the children of a node are one span, all its descendants are two, and
 * parents come before their children. Long data and long ACLs have rows of their own, with the same
 * key in other tables: a new child does not rewrite them, and a list of children skips them.
 */

import { ByteReader } from '../../base/encoding/byte-reader.js';
import type { ByteWriter } from '../../base/encoding/byte-writer.js';
import { decode, encode } from '../../base/encoding/format.js';
import type { LeaseId } from '../../base/lease-id.js';
import type { RowSpan } from '../../base/store.js';
import { type ByteText, fromUtf8Text, utf8Text } from '../../base/text/byte-text.js';
import { table, withPrefix } from '../rows/tables.js';
import { aclEntriesMax, permission } from './acl.js';
import { type AclEntry, aclFormat } from './znode-commands.js';
import type { Totals } from './znode-sections.js';

/** The longest data and the longest encoded ACL in the row of a node, bytes. */
export const inlineBytesMax = 256;

/** Estimated bytes of a node in the store, without its path, its data and its ACL. */
const nodeCost = 100;

/** About the shortest encoding of an entry of an ACL with names of its own, bytes. */
const aclEntryBytesMin = 12;

/** What a node has besides its path, data, ACL and children. */
export interface ZnodeFields {
  /** The zxids of its creation, of the last change of its data, and of that of its children. */
  czxid: number;
  mzxid: number;
  pzxid: number;
  /** The times of the first two, milliseconds since 1970. */
  ctime: number;
  mtime: number;
  /** Changes of its data, changes of its ACL, and children ever created: signed, 32 bits. */
  version: number;
  aversion: number;
  creates: number;
  /** The session of an ephemeral node; else 0. */
  owner: LeaseId;
  isContainer: boolean;
  /** 0: it has no time to live. */
  ttlMillis: number;
}

/** An ACL. It is read and decoded when it is first used: most work on a node does not need it. */
export class Acl {
  /** The length of its encoding, bytes. */
  readonly length: number;
  #bytes: Uint8Array | (() => Uint8Array);
  #entries: readonly AclEntry[] | null;

  constructor(length: number, bytes: Uint8Array | (() => Uint8Array), entries?: Acl['entries']) {
    this.length = length;
    this.#bytes = bytes;
    this.#entries = entries ?? null;
  }

  get entries(): readonly AclEntry[] {
    this.#entries ??= decode(aclFormat, this.load());
    return this.#entries;
  }

  /** Returns its encoding. The first call must come before the node's row gets another ACL. */
  load(): Uint8Array {
    if (typeof this.#bytes === 'function') this.#bytes = this.#bytes();
    return this.#bytes;
  }
}

/** A node at one moment. A change replaces it by another object. */
export interface Znode extends Readonly<ZnodeFields> {
  readonly path: string;
  /** The key of its row. */
  readonly key: ByteText;
  readonly children: number;
  readonly acl: Acl;
  readonly dataBytes: number;
  /** Undefined: it is longer than `inlineBytesMax`. Use `ZnodeTree.dataOf`. */
  readonly loadedData: Uint8Array | null | undefined;
}

/** Reads the row of a node in the table of long data or of long ACLs. */
type ReadLong = (letter: string, key: ByteText) => Uint8Array;

/** The ACL of most nodes. They share this object. */
const openAcl = encoded([{ permissions: permission.all, scheme: 'world', id: 'anyone' }]);

/** The bits of the flags in a row. */
const flag = { hasData: 1, isEphemeral: 2, isContainer: 4, hasTtl: 8, hasOpenAcl: 16 } as const;

/** Encodes an ACL. */
export function aclOf(entries: readonly AclEntry[]): Acl {
  const { permissions, scheme, id } = entries[0] ?? {};
  const isOpen = permissions === permission.all && scheme === 'world' && id === 'anyone';
  return isOpen && entries.length === 1 ? openAcl : encoded(entries);
}

/** The changes of a node's children: each was created, and all but the present ones were
 * deleted. */
export function cversionOf({ creates, children }: Znode): number {
  return (2 * creates - children) | 0;
}

/** The work to delete a node, in nodes with a short path and a short ACL. */
export function loadOf(path: string, acl: Acl): number {
  return 1 + Math.floor(path.length / 100) + Math.floor(acl.length / inlineBytesMax);
}

/** The key of the row for a path, which must begin with a slash. */
export function keyOf(path: string): ByteText {
  if (path === '/') return table.znodes;
  const text = utf8Text(path);
  const slash = text.lastIndexOf('/');
  // A sum of strings would keep its parts, and so a longer string that `path` may be a slice of.
  return [table.znodes, text.slice(0, slash), '\u0001', text.slice(slash + 1)].join('');
}

/** The path for the key of a row. */
export function pathOf(key: ByteText): string {
  return fromUtf8Text(key.slice(1).replace('\u0001', '/')) || '/';
}

/** The rows of a node's children. @param stem its path in UTF-8; empty for the root */
export function childrenSpan(stem: ByteText): RowSpan {
  return withPrefix(`${table.znodes}${stem}\u0001`);
}

/** The rows of its other descendants. */
export function deeperSpan(stem: ByteText): RowSpan {
  return withPrefix(`${table.znodes}${stem}/`);
}

/** A path in UTF-8, without a slash at its end: only the root has one. */
export function stemOf(path: string): ByteText {
  return path === '/' ? '' : utf8Text(path);
}

/** What a node adds to the totals of its section. */
export function totalsOf(node: Znode): Totals {
  return totals(node.key, flagsOf(node), node.dataBytes, node.acl.length);
}

/** The same for a row, of which it reads only the beginning. */
export function totalsOfRow(key: ByteText, row: Uint8Array): Totals {
  const reader = new ByteReader(row);
  return totals(key, reader.u8(), reader.u32(), reader.u32());
}

/** The value of a node's row. */
export function encodeZnode(node: Znode): Uint8Array {
  return encode(rowWriter, node);
}

/** Decodes the row of a node. The result has no view of it. */
export function decodeZnode(key: ByteText, row: Uint8Array, readLong: ReadLong): Znode {
  const reader = new ByteReader(row);
  const [flags, dataBytes, aclBytes] = [reader.u8(), reader.u32(), reader.u32()];
  const inline = (bytes: number): Uint8Array => new Uint8Array(reader.raw(bytes));
  const readData = () => (dataBytes > inlineBytesMax ? undefined : inline(dataBytes));
  const readAcl = () =>
    new Acl(aclBytes, aclBytes > inlineBytesMax ? longAclLoader(key, readLong) : inline(aclBytes));
  return {
    path: pathOf(key),
    key,
    czxid: reader.u64(),
    mzxid: reader.u64(),
    pzxid: reader.u64(),
    ctime: reader.u64(),
    mtime: reader.u64(),
    version: reader.u32() | 0,
    aversion: reader.u32() | 0,
    creates: reader.u32() | 0,
    children: reader.u32(),
    owner: flags & flag.isEphemeral ? reader.i64() : 0,
    isContainer: (flags & flag.isContainer) !== 0,
    ttlMillis: flags & flag.hasTtl ? reader.u64() : 0,
    acl: flags & flag.hasOpenAcl ? openAcl : readAcl(),
    dataBytes,
    loadedData: flags & flag.hasData ? readData() : null,
  };
}

/** A node without children and data. */
export function newZnode(path: string, fields: Readonly<ZnodeFields>, acl: Acl): Znode {
  const key = keyOf(path);
  return znodeOf(fields, { path, key, children: 0, acl, dataBytes: 0, loadedData: null });
}

/** A copy of a node with some changes. A spread of the node takes several times as long. */
export function changed(node: Znode, changes: Partial<Znode>): Znode {
  return Object.assign(znodeOf(node, node), changes);
}

/** All nodes have their fields in one order, so that V8 gives them one shape. */
function znodeOf(fields: Readonly<ZnodeFields>, rest: Omit<Znode, keyof ZnodeFields>): Znode {
  return {
    path: rest.path,
    key: rest.key,
    czxid: fields.czxid,
    mzxid: fields.mzxid,
    pzxid: fields.pzxid,
    ctime: fields.ctime,
    mtime: fields.mtime,
    version: fields.version,
    aversion: fields.aversion,
    creates: fields.creates,
    children: rest.children,
    owner: fields.owner,
    isContainer: fields.isContainer,
    ttlMillis: fields.ttlMillis,
    acl: rest.acl,
    dataBytes: rest.dataBytes,
    loadedData: rest.loadedData,
  };
}

/** Estimated bytes of a node in V8, once its ACL is decoded. */
export function heapBytesOf({ key, acl, loadedData }: Znode): number {
  const entries = Math.min(Math.floor(acl.length / aclEntryBytesMin), aclEntriesMax);
  const aclBytes = acl === openAcl ? 0 : 300 + 100 * entries + 2 * acl.length;
  return 500 + 3 * key.length + aclBytes + (loadedData?.length ?? 0);
}

const rowWriter = {
  write(writer: ByteWriter, node: Znode): void {
    const { acl, dataBytes, loadedData } = node;
    writer.u8(flagsOf(node));
    writer.u32(dataBytes);
    writer.u32(acl.length);
    writer.u64(node.czxid);
    writer.u64(node.mzxid);
    writer.u64(node.pzxid);
    writer.u64(node.ctime);
    writer.u64(node.mtime);
    writer.u32(node.version >>> 0);
    writer.u32(node.aversion >>> 0);
    writer.u32(node.creates >>> 0);
    writer.u32(node.children);
    if (node.owner !== 0) writer.i64(node.owner);
    if (node.ttlMillis > 0) writer.u64(node.ttlMillis);
    if (acl !== openAcl && acl.length <= inlineBytesMax) writer.raw(acl.load());
    if (loadedData) writer.raw(loadedData);
  },
};

function flagsOf({ loadedData, owner, isContainer, ttlMillis, acl }: Znode): number {
  return (
    (loadedData === null ? 0 : flag.hasData) |
    (owner === 0 ? 0 : flag.isEphemeral) |
    (isContainer ? flag.isContainer : 0) |
    (ttlMillis > 0 ? flag.hasTtl : 0) |
    (acl === openAcl ? flag.hasOpenAcl : 0)
  );
}

function totals(key: ByteText, flags: number, dataBytes: number, aclBytes: number): Totals {
  const pathBytes = Math.max(key.length - 1, 1);
  const ephemerals = flags & flag.isEphemeral ? 1 : 0;
  // The rows of its session and of its deadline repeat its path.
  const paths = 1 + ephemerals + (flags & (flag.isContainer | flag.hasTtl) ? 2 : 0);
  const bytes = nodeCost + paths * pathBytes + dataBytes + aclBytes;
  return { count: 1, ephemerals, pathBytes, dataBytes, bytes };
}

function encoded(entries: readonly AclEntry[]): Acl {
  const bytes = new Uint8Array(encode(aclFormat, entries));
  return new Acl(bytes.length, bytes, entries);
}

/** A function of its own, because a closure in `decodeZnode` would keep the row in memory. */
function longAclLoader(key: ByteText, readLong: ReadLong): () => Uint8Array {
  return () => new Uint8Array(readLong(table.znodeAcls, key));
}
