/**
 * The keys of each lease, in the table `leaseKeys` by lease and key. A row contains the position of
 * the key's version, and the length of its value.
 *
 * Invariant: a key has a row here if and only if its newest version contains that lease. The rows
 * of keys that a large deletion covers stay as long as these versions do, and readers skip such
 * rows.
 */

import { ByteReader } from '../../../core/base/encoding/byte-reader.ts';
import { ByteWriter } from '../../../core/base/encoding/byte-writer.ts';
import { numberKey, rowsIn, withPrefix } from '../../../core/base/store-keys.ts';
import type { ByteText } from '../../../core/base/text/byte-text.ts';
import type { LeaseId } from '../../model/lease-id.ts';
import { firstKeyIn, type Rows } from '../rows/rows.ts';
import { table } from '../rows/tables.ts';
import { deletedBy, type KeySections } from './key-sections.ts';
import type { KeyVersion } from './key-version.ts';

/** A key of a lease. */
export type LeasedKey = Pick<KeyVersion, 'key' | 'valueBytes'>;

/** An index of the keys that are attached to each lease. */
export class LeaseKeys {
  readonly #rows: Rows;
  readonly #sections: KeySections;
  readonly #writer = new ByteWriter(4096, 16);

  constructor(rows: Rows, sections: KeySections) {
    this.#rows = rows;
    this.#sections = sections;
  }

  /** Adds a key to the index of its lease, if any. Call it when a version becomes the key's
   * newest. */
  add({ lease, key, position, valueBytes }: KeyVersion): void {
    if (lease === 0) return;
    this.#writer.varint(position);
    this.#writer.varint(valueBytes);
    this.#rows.put(prefixOf(lease) + key, this.#writer.finish());
  }

  /** Removes a key from the index of its lease. Call it when the version is replaced or removed. */
  remove({ lease, key }: KeyVersion): void {
    if (lease !== 0) this.#rows.delete(prefixOf(lease) + key);
  }

  /** The lowest or the highest key of a lease, even if a range tombstone has deleted that key;
   * empty: the lease has no keys. */
  outermost(lease: LeaseId, direction: 'ascending' | 'descending'): ByteText {
    const prefix = prefixOf(lease);
    return firstKeyIn(this.#rows, withPrefix(prefix), direction)?.slice(prefix.length) ?? '';
  }

  /** Yields the keys of a lease in order, from a key on. The store may change between two steps. */
  *of(lease: LeaseId, from: ByteText = ''): Generator<LeasedKey> {
    const prefix = prefixOf(lease);
    const { end } = withPrefix(prefix);
    for (let next: ByteText | null = from; next !== null;) {
      const rows = rowsIn(this.#rows, { from: prefix + next, end });
      next = null;
      for (const [rowKey, row] of rows) {
        const key = rowKey.slice(prefix.length);
        const section = this.#sections.of(key);
        const reader = new ByteReader(row);
        if (deletedBy(section, { position: reader.varint(), lease }) === 0) {
          yield { key, valueBytes: reader.varint() };
        } else if (section.count === 0) {
          const rest = { from: key, end: null };
          next =
            this.#sections.firstWithKeys(rest, 'ascending', Number.POSITIVE_INFINITY)?.from ?? null;
          break;
        }
      }
    }
  }
}

function prefixOf(lease: LeaseId): string {
  return table.leaseKeys + numberKey(lease);
}
