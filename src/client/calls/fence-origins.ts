/**
 * Ties the numeric fences and the views that a client uses to the stream on which it used them. A
 * new stream of the same name has no fence, and begins with view 1. Without this, it would accept a
 * writer that the deleted stream had locked out.
 *
 * Invariant: after a successful append, the same token is only sent for the same stream.
 */

import type * as v1 from '../../proto/generated/quorate/v1/quorate.js';
import type { Writable } from '../../proto/protobuf.js';

type Append = Writable<v1.AppendRequest>;
type Txn = Writable<v1.TxnRequest>;

/** The last tokens that a stream has accepted, and the entry of that append. */
interface Origin {
  readonly fence: number | null;
  readonly view: number | null;
  readonly index: number;
}

/** The origins of one client, by the name of their stream. */
export class FenceOrigins {
  readonly #origins = new Map<string, Origin>();

  /** Adds the origin to an append, unless it names a stream's id or brings another token: then the
   * writer has taken over anew. */
  tied(append: Append): Append {
    const { stream = '', fencingToken: fence, view, streamId } = append;
    const origin = this.#origins.get(stream);
    if (origin === undefined || streamId !== undefined) return append;
    const isOld = fence === undefined ? view === origin.view : fence <= (origin.fence ?? 0);
    return isOld ? { ...append, streamId: origin.index } : append;
  }

  /** The same for all appends of a transaction. */
  tiedIn(txn: Txn): Txn {
    if (this.#origins.size === 0) return txn;
    const tied = (one: Writable<v1.Op>): Writable<v1.Op> => {
      const { op } = one;
      if (op?.$case === 'txn') return { op: { ...op, value: this.tiedIn(op.value) } };
      return op?.$case === 'append' ? { op: { ...op, value: this.tied(op.value) } } : one;
    };
    return { ...txn, success: txn.success?.map(tied), failure: txn.failure?.map(tied) };
  }

  /** Notes the appends of a transaction that has succeeded in an entry. */
  acceptedIn(txn: Txn, { succeeded, results }: v1.TxnResponse, index: number): void {
    const ops = (succeeded ? txn.success : txn.failure) ?? [];
    // A repeated idempotency key may bring the results of another transaction.
    for (const [at, { result }] of results.entries()) {
      const op = ops[at]?.op;
      if (op?.$case === 'append') this.accepted(op.value, index);
      if (op?.$case === 'txn' && result?.$case === 'txn')
        this.acceptedIn(op.value, result.value, index);
    }
  }

  /** The same for one append. */
  accepted({ stream = '', fencingToken: fence, view }: Append, index: number): void {
    if (fence === undefined && view === undefined) return;
    const known = this.#origins.get(stream);
    this.#origins.set(stream, {
      fence: fence ?? known?.fence ?? null,
      view: view ?? known?.view ?? null,
      index,
    });
  }

  /** This client has deleted a stream, or opened a view of it. So it knows that tokens are new. */
  forget(stream: string): void {
    this.#origins.delete(stream);
  }
}
