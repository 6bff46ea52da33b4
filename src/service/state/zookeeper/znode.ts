/**
 * A znode, and its row in the store. The key of the row is the path in UTF-8, with U+0001 in place
 * of the last slash. So the children of a node are one span, all its descendants are two, and
 * parents come before their children. Long data and long ACLs have rows of their own, with the same
 * key in other tables: a new child does not rewrite these rows, and a list of children skips them.
 */

import { ByteReader } from '../../../core/base/encoding/byte-reader.ts';
import type { ByteWriter } from '../../../core/base/encoding/byte-writer.ts';
import { decode, encode } from '../../../core/base/encoding/format.ts';
import type { RowSpan } from '../../../core/base/store.ts';
import { withPrefix } from '../../../core/base/store-keys.ts';
import { type ByteText, fromUtf8Text, utf8Text } from '../../../core/base/text/byte-text.ts';
import type { LeaseId } from '../../model/lease-id.ts';
import { table } from '../rows/tables.ts';
import { aclEntriesMax, permission } from './acl.ts';
import { type AclEntry, aclFormat } from './znode-commands.ts';
import type { Totals } from './znode-sections.ts';

/** The longest data, and the longest encoded ACL, that is stored in a znode's own row, in bytes. */
export const inlineBytesMax = 256;

/** Estimated bytes of a node in the store, without its path, its data and its ACL. */
const nodeCost = 100;

/** About the shortest encoding of an ACL entry other than `world:anyone`, in bytes. */
const aclEntryBytesMin = 12;

/** The metadata of a znode: zxids, times, versions and kind. Not its path, data, ACL or
 * children. */
export interface ZnodeFields {
  /** The zxids of the node's creation, of the last change of its data, and of the last change of
   * its list of children. */
  czxid: number;
  mzxid: number;
  pzxid: number;
  /** The times of the node's creation and of the last change of its data, milliseconds since
   * 1970. */
  ctime: number;
  mtime: number;
  /** Three signed 32-bit counters: changes of the node's data, changes of its ACL, and children
   * ever created. */
  version: number;
  aversion: number;
  creates: number;
  /** The session that owns the node, if the node is ephemeral; else 0. */
  owner: LeaseId;
  isContainer: boolean;
  /** The node's time to live; 0: it has none. */
  ttlMillis: number;
}

/** An access control list that is read and decoded only on first use, because most work on a node
 * does not need the list. */
export class Acl {
  /** The length of the encoded ACL, in bytes. */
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

  /** Returns the encoded ACL, reading it from the store if necessary. The first call must come
   * before the node gets another ACL, which overwrites the row. */
  load(): Uint8Array {
    if (typeof this.#bytes === 'function') this.#bytes = this.#bytes();
    return this.#bytes;
  }
}

/** A znode at one moment. The object is immutable: a change creates another object. */
export interface Znode extends Readonly<ZnodeFields> {
  readonly path: string;
  /** The key of the node's row in the store. */
  readonly key: ByteText;
  readonly children: number;
  readonly acl: Acl;
  readonly dataBytes: number;
  /** The node's data; null: it has none. Undefined: the data is longer than `inlineBytesMax`, and
   * must be read with `ZnodeTree.dataOf`. */
  readonly loadedData: Uint8Array | null | undefined;
}

/** Reads the row of a node in the table of long data or of long ACLs. */
type ReadLong = (letter: string, key: ByteText) => Uint8Array;

/** The ACL that allows everything to everyone. Most nodes have this ACL, and share this object. */
const openAcl = encoded([{ permissions: permission.all, scheme: 'world', id: 'anyone' }]);

/** The bits of the flags in a row. */
const flag = { hasData: 1, isEphemeral: 2, isContainer: 4, hasTtl: 8, hasOpenAcl: 16 } as const;

/** Encodes an ACL. */
export function aclOf(entries: readonly AclEntry[]): Acl {
  const { permissions, scheme, id } = entries[0] ?? {};
  const isOpen = permissions === permission.all && scheme === 'world' && id === 'anyone';
  return isOpen && entries.length === 1 ? openAcl : encoded(entries);
}

/** ZooKeeper's `cversion`: the number of changes of a node's list of children. Each child was
 * created once, and all but the present children were deleted once. */
export function cversionOf({ creates, children }: Znode): number {
  return (2 * creates - children) | 0;
}

/** The work to delete a node, where 1 is a node with a short path and a short ACL. */
export function loadOf(path: string, acl: Acl): number {
  return 1 + Math.floor(path.length / 100) + Math.floor(acl.length / inlineBytesMax);
}

/** The key of the row for a path, which must begin with a slash. */
export function keyOf(path: string): ByteText {
  if (path === '/') return table.znodes;
  const text = utf8Text(path);
  const slash = text.lastIndexOf('/');
  // `join` makes a flat copy. A concatenation with `+` would keep its parts in memory, and with
  // them a longer string of which `path` may be a slice.
  return [table.znodes, text.slice(0, slash), '\u0001', text.slice(slash + 1)].join('');
}

/** The path for the key of a row. */
export function pathOf(key: ByteText): string {
  return fromUtf8Text(key.slice(1).replace('\u0001', '/')) || '/';
}

/** The key range of the rows of a node's children.
 * @param stem the node's path in UTF-8; empty for the root */
export function childrenSpan(stem: ByteText): RowSpan {
  return withPrefix(`${table.znodes}${stem}\u0001`);
}

/** The key range of the rows of a node's descendants below its children.
 * @param stem the node's path in UTF-8; empty for the root */
export function deeperSpan(stem: ByteText): RowSpan {
  return withPrefix(`${table.znodes}${stem}/`);
}

/** A node's path in UTF-8 without a trailing slash, so the result is empty for the root. */
export function stemOf(path: string): ByteText {
  return path === '/' ? '' : utf8Text(path);
}

/** What one znode adds to the count and the sizes of the tree. */
export function totalsOf(node: Znode): Totals {
  return totals(node.key, flagsOf(node), node.dataBytes, node.acl.length);
}

/** What the znode in a row adds to the count and the sizes of the tree. Only the row's header is
 * read. */
export function totalsOfRow(key: ByteText, row: Uint8Array): Totals {
  const reader = new ByteReader(row);
  return totals(key, reader.u8(), reader.u32(), reader.u32());
}

/** Encodes a znode as the value of its row. */
export function encodeZnode(node: Znode): Uint8Array {
  return encode(rowWriter, node);
}

/** Decodes the row of a znode. The result keeps no reference to the row's bytes. */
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

/** Creates a znode that has no children and no data yet. */
export function newZnode(path: string, fields: Readonly<ZnodeFields>, acl: Acl): Znode {
  const key = keyOf(path);
  return znodeOf(fields, { path, key, children: 0, acl, dataBytes: 0, loadedData: null });
}

/** Returns a copy of a node with some fields changed. An object spread takes several times as
 * long. */
export function changed(node: Znode, changes: Partial<Znode>): Znode {
  return Object.assign(znodeOf(node, node), changes);
}

/** Builds a znode with its fields in a fixed order, so that V8 gives all znodes one hidden
 * class. */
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
  // The path is stored again in the index of ephemeral nodes, and twice for a deadline, so these
  // copies must count too.
  const paths = 1 + ephemerals + (flags & (flag.isContainer | flag.hasTtl) ? 2 : 0);
  const bytes = nodeCost + paths * pathBytes + dataBytes + aclBytes;
  return { count: 1, ephemerals, pathBytes, dataBytes, bytes };
}

function encoded(entries: readonly AclEntry[]): Acl {
  const bytes = new Uint8Array(encode(aclFormat, entries));
  return new Acl(bytes.length, bytes, entries);
}

/** Returns a function that reads a long ACL when it is needed. This is not a closure in
 * `decodeZnode`, because such a closure would keep the node's row in memory. */
function longAclLoader(key: ByteText, readLong: ReadLong): () => Uint8Array {
  return () => new Uint8Array(readLong(table.znodeAcls, key));
}
