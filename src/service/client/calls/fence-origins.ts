/**
 * Ties the numeric fencing tokens and view numbers that a client uses to the stream on which it
 * used them. After a deletion, a new stream of the same name has no fence, and begins with view 1.
 * Without this tie, the new stream would accept a writer that the deleted stream had locked out.
 *
 * Invariant: after a successful append, the same token is only sent for the same stream.
 */

import type { Writable } from '../../../core/wire/protobuf.ts';
import type * as v1 from '../../../proto/generated/quorate/v1/quorate.ts';

type Append = Writable<v1.AppendRequest>;
type Txn = Writable<v1.TxnRequest>;

/**
 * The last fencing token and view with which this client has appended to a stream, and the log
 * index of that append, which identifies the stream.
 */
interface Origin {
  readonly fence: number | null;
  readonly view: number | null;
  readonly index: number;
}

/** Remembers, by stream name, on which stream a client has used its fencing token or view. */
export class FenceOrigins {
  readonly #origins = new Map<string, Origin>();

  /**
   * Restricts an append to the stream that has accepted its fencing token or view before. An append
   * stays unchanged if it names a stream id or has a new token, as after a new takeover.
   */
  tied(append: Append): Append {
    const { stream = '', fencingToken: fence, view, streamId } = append;
    const origin = this.#origins.get(stream);
    if (origin === undefined || streamId !== undefined) return append;
    const isOld = fence === undefined ? view === origin.view : fence <= (origin.fence ?? 0);
    return isOld ? { ...append, streamId: origin.index } : append;
  }

  /** Restricts each append of a transaction to the stream that has accepted its token before. */
  tiedIn(txn: Txn): Txn {
    if (this.#origins.size === 0) return txn;
    const tied = (one: Writable<v1.Op>): Writable<v1.Op> => {
      const { op } = one;
      if (op?.$case === 'txn') return { op: { ...op, value: this.tiedIn(op.value) } };
      return op?.$case === 'append' ? { op: { ...op, value: this.tied(op.value) } } : one;
    };
    return { ...txn, success: txn.success?.map(tied), failure: txn.failure?.map(tied) };
  }

  /** Remembers the tokens of the appends that a transaction has executed at log index `index`. */
  acceptedIn(txn: Txn, { succeeded, results }: v1.TxnResponse, index: number): void {
    const ops = (succeeded ? txn.success : txn.failure) ?? [];
    // With a repeated idempotency key, the results may be those of another transaction. So a result
    // may have no matching operation.
    for (const [at, { result }] of results.entries()) {
      const op = ops[at]?.op;
      if (op?.$case === 'append') this.accepted(op.value, index);
      if (op?.$case === 'txn' && result?.$case === 'txn')
        this.acceptedIn(op.value, result.value, index);
    }
  }

  /** Remembers the fencing token and view of an append that has succeeded at log index `index`. */
  accepted({ stream = '', fencingToken: fence, view }: Append, index: number): void {
    if (fence === undefined && view === undefined) return;
    const known = this.#origins.get(stream);
    this.#origins.set(stream, {
      fence: fence ?? known?.fence ?? null,
      view: view ?? known?.view ?? null,
      index,
    });
  }

  /**
   * Forgets the tokens of a stream. Called when this client has deleted the stream or opened a view
   * of it, so that its later tokens are new ones.
   */
  forget(stream: string): void {
    this.#origins.delete(stream);
  }
}
