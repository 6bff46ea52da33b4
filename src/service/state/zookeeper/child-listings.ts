/**
 * Reads long lists of children in pieces, which are encoded as ZooKeeper's protocol sends them. A
 * piece is cached until a node is created or deleted in its section (znode-sections.ts). So after a
 * change, the next listing reads a few hundred rows again, and not the whole list.
 *
 * Invariant: a listing shows the children at its beginning, whatever is cached or changes later.
 */

import type { RowReader, RowSpan } from '../../../core/base/store.ts';
import { type ByteText, byteAt } from '../../../core/base/text/byte-text.ts';
import { RecentlyUsed } from '../rows/recently-used.ts';
import type { Rows } from '../rows/rows.ts';
import { overlap } from '../rows/sections.ts';
import type { ZnodeSections } from './znode-sections.ts';

/** The size of the cache of pieces, bytes. Half of it holds 200,000 names of 16 bytes. */
const cacheBytes = 8 * 1024 * 1024;

/** A piece ends at this many bytes, or at this many names. Reading a piece then takes less than a
 * millisecond. */
const pieceBytes = 16 * 1024;
const pieceNamesMax = 512;

/** Estimated heap bytes of a cached piece, without its names and its three keys. */
const pieceCost = 400;

/** The children of a node at one moment, to be read in pieces. */
export interface ChildListing {
  /** The sorted names in UTF-8, each after its length in 4 bytes, big-endian. The pieces can be
   * iterated only once, and their bytes must not be changed. */
  readonly pieces: IterableIterator<Uint8Array>;
  /** Closes the view of the disk store. Call this soon: until then the store cannot reuse space. */
  release(): void;
}

/** Some adjacent names of a list. */
interface Piece {
  readonly bytes: Uint8Array;
  /** The row key at which the list goes on. */
  readonly next: ByteText;
}

/** A piece, with the end and the version of the part of a section from which it was read. */
interface CachedPiece extends Piece {
  readonly end: ByteText | null;
  readonly version: number;
}

/** Lists the children of nodes, however many they are. */
export class ChildListings {
  readonly #rows: Rows;
  readonly #sections: ZnodeSections;
  /** The pieces, by the row key at which each begins. */
  readonly #cache = new RecentlyUsed<ByteText, CachedPiece>(cacheBytes);
  /** For each section, a version of the tree since which the section has had the same nodes. */
  readonly #versions = new WeakMap<RowSpan, number>();
  /** The version of the tree: how many nodes were created or deleted since it was opened. */
  #version = 0;

  constructor(rows: Rows, sections: ZnodeSections) {
    this.#rows = rows;
    this.#sections = sections;
  }

  /** Notes that a node was created or deleted. Call this after the sections have the change: a
   * merged section would otherwise keep the version of one of its parts. */
  changed(key: ByteText): void {
    this.#versions.set(this.#sections.of(key), ++this.#version);
  }

  /** Begins to list the nodes in a range of rows that `childrenSpan` has returned. */
  begin(children: RowSpan): ChildListing {
    const view = this.#rows.view();
    return { pieces: this.#pieces(view, children, this.#version), release: () => view.release() };
  }

  *#pieces(view: RowReader, children: RowSpan, viewVersion: number): Generator<Uint8Array> {
    const nameAt = children.from.length;
    for (let { from } = children; from !== children.end;) {
      const rest = { from, end: children.end };
      const section = this.#sections.of(from);
      const version = this.#versions.getOrInsert(section, this.#version);
      // A section that has changed since the view was taken has other nodes than the view.
      const { bytes, next } =
        version > viewVersion
          ? readPiece(view, rest, nameAt)
          : this.#cachedPiece(view, overlap(rest, section), nameAt, version);
      from = next;
      yield bytes;
    }
  }

  #cachedPiece(view: RowReader, span: RowSpan, nameAt: number, version: number): Piece {
    const { from, end } = span;
    const cached = this.#cache.get(from);
    // One half of a split section keeps its version, so the end must be compared too.
    if (cached?.version === version && cached.end === end) return cached;
    const piece = { ...readPiece(view, span, nameAt), end, version };
    const keyBytes = from.length + piece.next.length + (end?.length ?? 0);
    return this.#cache.add(from, piece, pieceCost + keyBytes + piece.bytes.length);
  }
}

/** Reads and encodes the first names in a range of rows, which must have an end.
 * @param nameAt the offset in each row key at which the name begins */
function readPiece(view: RowReader, span: RowSpan, nameAt: number): Piece {
  const keys: ByteText[] = [];
  let next = span.end as ByteText;
  let length = 0;
  const take = (key: ByteText): boolean => {
    if (length >= pieceBytes || keys.length === pieceNamesMax) {
      next = key;
      return false;
    }
    keys.push(key);
    length += 4 + key.length - nameAt;
    return true;
  };
  view.scan(span, 'ascending', take, 'borrowed');
  const bytes = new Uint8Array(length);
  const numbers = new DataView(bytes.buffer);
  let at = 0;
  for (const key of keys) {
    numbers.setInt32(at, key.length - nameAt);
    at += 4;
    for (let i = nameAt; i < key.length; i++) bytes[at++] = byteAt(key, i);
  }
  return { bytes, next };
}
