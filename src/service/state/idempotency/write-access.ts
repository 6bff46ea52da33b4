/**
 * Recognises the repeat of a write whose writer has got a name, or has lost it. A program may write
 * without a name while authentication is off, and turning it on or off changes that. For each
 * idempotency key of such a writer or of a user, one row says what its write has accessed:
 *
 *     table · "a" · length of the key · key · owner → the access
 *
 * Invariant: a write gets the reply of another writer only if both access the same data. So nobody
 * gets data that the own write would not have returned. Source: docs/adr/0017.
 */

import { numberInKey, numberKey, rowsIn, withPrefix } from '../../../core/base/store-keys.ts';
import { type ByteText, byteText, textBytes, utf8Text } from '../../../core/base/text/byte-text.ts';
import { operationsOf, type WriteOnce } from '../commands/commands.ts';
import type { Rows } from '../rows/rows.ts';
import { table } from '../rows/tables.ts';

/** Estimated bytes of a row, without its key's text and its value. */
const rowCost = 50;

/** What the writes with idempotency keys have accessed. */
export class WriteAccess {
  readonly #rows: Rows;

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  /** Notes the access of a write. @returns the estimated bytes of the new row */
  add(key: ByteText, owner: number, command: WriteOnce): number {
    const access = accessOf(command);
    this.#rows.put(prefixOf(key) + numberKey(owner), textBytes(access));
    return rowCost + key.length + access.length;
  }

  /** Deletes the row of an idempotency key, if it has one. @returns the row's estimated bytes */
  delete(key: ByteText, owner: number): number {
    const rowKey = prefixOf(key) + numberKey(owner);
    const access = this.#rows.get(rowKey);
    if (access === null) return 0;
    this.#rows.delete(rowKey);
    return rowCost + key.length + access.length;
  }

  /** Whether an owner has used the key for a write with the same access as this one. */
  isSame(key: ByteText, owner: number, command: WriteOnce): boolean {
    const access = this.#rows.get(prefixOf(key) + numberKey(owner));
    return access !== null && byteText(access) === accessOf(command);
  }

  /** The first owner for which `isSame` is true; 0: there is none. */
  ownerOf(key: ByteText, command: WriteOnce): number {
    const prefix = prefixOf(key);
    let wanted: ByteText | undefined;
    for (const [rowKey, access] of rowsIn(this.#rows, withPrefix(prefix))) {
      wanted ??= accessOf(command);
      if (byteText(access) === wanted) return numberInKey(rowKey, prefix.length);
    }
    return 0;
  }
}

function prefixOf(key: ByteText): string {
  return `${table.replies}a${numberKey(key.length)}${key}`;
}

/** The keys and streams that a write changes or returns. Values, conditions, leases and fences are
 * left out, because a restarted program may have others. */
function accessOf(command: WriteOnce): ByteText {
  const all = operationsOf(command).flatMap((op) => {
    if (op.op === 'append') return `append ${utf8Text(op.stream)}`;
    if (!('key' in op) || !(op.key instanceof Uint8Array)) return [];
    const end = 'end' in op && op.end !== null ? ` ${byteText(op.end)}` : '';
    const returns = 'prevKv' in op && op.prevKv ? '?' : '';
    const pattern = 'sequential' in op && op.sequential ? '*' : '';
    return `${op.op}${returns}${pattern} ${op.key.length} ${byteText(op.key)}${end}`;
  });
  return [...new Set(all)]
    .sort()
    .map((one) => `${one.length} ${one}`)
    .join('');
}
