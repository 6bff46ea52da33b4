/**
 * The ephemeral nodes of each session, as rows:
 *
 *     table · session         → the sum of their `loadOf`
 *     table · session · path  → nothing
 */

import type { LeaseId } from '../../base/lease-id.js';
import { type ByteText, fromUtf8Text, utf8Text } from '../../base/text/byte-text.js';
import { addToCounter, counterAt } from '../rows/counters.js';
import { firstKeyIn, noValue, type Rows, rowsIn } from '../rows/rows.js';
import { numberKey, table, withPrefix } from '../rows/tables.js';
import { loadOf, type Znode } from './znode.js';

/** The ephemeral nodes of one tree. */
export class Ephemerals {
  readonly #rows: Rows;

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  /** The work to delete a session's nodes: the sum of their `loadOf`. */
  loadOf(session: LeaseId): number {
    return counterAt(this.#rows, prefixOf(session));
  }

  /** The paths of a session's nodes, sorted. The caller may delete those that it has received. */
  *pathsOf(session: LeaseId): Generator<string> {
    const prefix = prefixOf(session);
    for (const [key] of rowsIn(this.#rows, { ...withPrefix(prefix), from: `${prefix}/` })) {
      yield fromUtf8Text(key.slice(prefix.length));
    }
  }

  /** The first path of a session that is not before `from`, both in UTF-8; null: there is none. */
  firstFrom(session: LeaseId, from: ByteText): ByteText | null {
    const prefix = prefixOf(session);
    const key = firstKeyIn(this.#rows, { ...withPrefix(prefix), from: prefix + from });
    return key?.slice(prefix.length) ?? null;
  }

  /** Follows the change of an ephemeral node. Undefined: it did not, or does not exist. */
  replace(before: Znode | undefined, after: Znode | undefined): void {
    const { owner, path } = (after ?? before) as Znode;
    const growth = (after ? loadOf(path, after.acl) : 0) - (before ? loadOf(path, before.acl) : 0);
    if (growth === 0) return;
    const prefix = prefixOf(owner);
    addToCounter(this.#rows, prefix, growth);
    if (before === undefined) this.#rows.put(prefix + utf8Text(path), noValue);
    else if (after === undefined) this.#rows.delete(prefix + utf8Text(path));
  }
}

function prefixOf(session: LeaseId): ByteText {
  return table.ephemerals + numberKey(session);
}
