/**
 * The file format of bbolt, the database in which etcd keeps its state. A file consists of pages of
 * one size; a long page takes the place of several. The pages form B+ trees, called buckets. The
 * values of the root bucket describe the other buckets. Numbers are little-endian, as on all usual
 * machines. Source: bbolt's directory `internal/common`.
 *
 *     page    id u64 · kind u16 · number of elements u16 · further pages u32 · content
 *     meta    pages 0 and 1, see `metaAt`. The one with the higher transaction counts
 *     branch  elements: distance to the key u32 · length of the key u32 · page of the child u64
 *     leaf    elements: 1 for a bucket u32 · distance to the key u32 · its length u32 · length of
 *             the value u32. The value follows its key
 *     bucket  root page u64 · sequence u64. If the root is 0, the only leaf follows
 */

/** The length of a page's header, bytes. An element of a page and the description of a bucket have
 * the same length. */
export const headBytes = 16;

/** The byte offsets of the fields in a page's header. */
export const pageAt = { kind: 8, count: 10, overflow: 12 } as const;

/** The values of the field `kind` in a page's header. */
export const pageKind = { branch: 1, leaf: 2, meta: 4, freeList: 16 } as const;

/** The byte offsets of the fields in a meta page, from the start of the page. */
export const metaAt = {
  magic: 16,
  version: 20,
  pageBytes: 24,
  root: 32,
  freeList: 48,
  pages: 56,
  transaction: 64,
  checksum: 72,
} as const;

/** The number in the meta pages that identifies a bbolt file. */
export const magic = 0xed0c_daed;

/** The version of the format; it has not changed since etcd 3.0. */
export const formatVersion = 2;

/** An entry of a bucket. */
export interface BoltEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}
