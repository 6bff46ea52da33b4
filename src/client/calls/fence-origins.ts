/**
 * Ties the numeric fences and the views that a client uses to the stream on which it used them. A
 * new stream of the same name has no fence, and begins with view 1. Without this, it would accept a
 * writer that the deleted stream had locked out.
 *
 * Invariant: after a successful append, the same token is only sent for the same stream.
 */

import type { Reply } from '../../machine/commands/commands.js';
import type { KeyOp, KeyResult } from '../../machine/commands/key-commands.js';

/** The last tokens that a stream has accepted, and the entry of that append. */
interface Origin {
  readonly fence: number | null;
  readonly view: number | null;
  readonly index: number;
}

/** The origins of one client, by the name of their stream. */
export class FenceOrigins {
  readonly #origins = new Map<string, Origin>();

  /** Adds the origin to the appends of an operation, unless they name a stream's id or bring
   * another token: then the writer has taken over anew. */
  tied<Op extends KeyOp>(op: Op): Op {
    if (this.#origins.size === 0) return op;
    if (op.op === 'txn') {
      const [success, failure] = [op.success, op.failure].map((ops) =>
        ops.map((one) => this.tied(one)),
      );
      return { ...op, success, failure };
    }
    if (op.op !== 'append' || op.conditions === undefined) return op;
    const { fence, view, existedAt } = op.conditions;
    const origin = this.#origins.get(op.stream);
    if (origin === undefined || existedAt !== undefined) return op;
    const isOld =
      fence === null ? view !== null && view === origin.view : fence <= (origin.fence ?? 0);
    return isOld ? { ...op, conditions: { ...op.conditions, existedAt: origin.index } } : op;
  }

  /** Notes the appends of an operation that has succeeded in an entry. */
  accepted(op: KeyOp, result: KeyResult | Reply, index: number): void {
    if (op.op === 'txn' && result.kind === 'txn') {
      const ops = result.succeeded ? op.success : op.failure;
      for (const [at, inner] of result.results.entries()) {
        // A repeated idempotency key may bring the results of another transaction.
        if (at < ops.length) this.accepted(ops[at] as KeyOp, inner, index);
      }
    }
    if (op.op !== 'append') return;
    const { stream, conditions } = op;
    const { fence = null, view = null } = conditions ?? {};
    if (fence === null && view === null) return;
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
