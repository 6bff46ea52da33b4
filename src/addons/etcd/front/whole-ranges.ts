/**
 * Completes ranges that did not fit one answer of the store, and cannot be read in pages: ranges in
 * a transaction, and ranges that are not sorted by key. Each such range is read again from the
 * history, with higher limits.
 *
 * Invariants: a range sees the changes that its transaction has made before the range, and no
 * others. No response has a range that is cut short. A transaction whose ranges exceed the higher
 * limits too writes nothing (state/keys/key-answers.ts).
 */

import { Semaphore } from '../../../core/base/semaphore.ts';
import { replyOf } from '../../../service/api/common/api.ts';
import { type Call, noMemory, replyDropped } from '../../../service/api/grpc/methods.ts';
import type { KeyResult, RangeResult, TxnResult } from '../../../service/model/data.ts';
import { keyAnswerBytesMax } from '../../../service/model/limits.ts';
import type { GrpcError } from '../../../service/proto/grpc/grpc-status.ts';
import { keyCountOf } from '../../../service/state/commands/built-commands.ts';
import type { Reply } from '../../../service/state/commands/commands.ts';
import {
  isReadOnly,
  type KeyOp,
  leavesOf,
  type RangeOp,
  type TxnOp,
} from '../../../service/state/commands/key-commands.ts';
import type { EtcdContext } from './etcd-context.ts';
import { etcdError, etcdErrors } from './etcd-errors.ts';

/** The maximum number of keys that are read again for one response. The response is encoded in one
 * turn of the event loop, which must be shorter than an election timeout. */
const keysMax = 100_000;

/** The maximum number of responses that are completed at once. Their memory counts against no
 * client's limit until they are sent. */
const completingMax = 2;

/** Whether a range has fewer keys than the client asked for, because they do not fit one read of
 * the store. etcd never cuts a range short, so clients would not notice the missing keys. */
export function isCutShort(op: RangeOp, result: RangeResult): boolean {
  return result.more && keyCountOf(result) !== (op.limit || -1);
}

/** Gives the ranges of a transaction the limits up to which this server can complete them. */
function withLimits(op: KeyOp, bytesMax: number): KeyOp {
  if (op.op !== 'txn') return op.op === 'range' ? { whole: { keysMax, bytesMax }, ...op } : op;
  const limited = (each: KeyOp): KeyOp => withLimits(each, bytesMax);
  return { ...op, success: op.success.map(limited), failure: op.failure.map(limited) };
}

/** Gets a whole result, and the store's revision after its operation. */
type Done<Result> = (result: Result, revision: number) => void;

/** A result in which the ranges that were cut short have no keys yet, so that it takes little
 * memory while it waits. */
class Incomplete<Result extends KeyResult> {
  readonly result: Result;
  /** The ranges without keys, each with the number of keys that were changed before it. */
  readonly gaps: { range: RangeOp; gap: RangeResult; changes: number }[] = [];
  changes = 0;
  /** The bytes of the keys and values in the other ranges. */
  bytes = 0;

  constructor(op: KeyOp, result: Result) {
    this.result = this.#withGaps(op, result) as Result;
  }

  #withGaps(op: KeyOp, result: KeyResult): KeyResult {
    if (op.op === 'txn' && result.kind === 'txn') {
      const ops = result.succeeded ? op.success : op.failure;
      const results = result.results.map((one, at) => this.#withGaps(ops[at] as KeyOp, one));
      return { kind: 'txn', succeeded: result.succeeded, results };
    }
    if (op.op !== 'range' || result.kind !== 'range') {
      this.changes += result.kind === 'deleted' ? result.count : 1;
    } else if (isCutShort(op, result)) {
      const gap: RangeResult = { kind: 'range', keys: [], more: true, count: 0 };
      this.gaps.push({ range: op, gap, changes: op.revision === 0 ? this.changes : 0 });
      return gap;
    } else for (const { key, value } of result.keys) this.bytes += key.length + value.length;
    return result;
  }
}

/** Completes ranges that the store has cut short, for a few responses at a time. */
export class WholeRanges {
  readonly #context: EtcdContext;
  readonly #completing = new Semaphore(completingMax, 'bothEnds');

  constructor(context: EtcdContext) {
    this.#context = context;
  }

  /** Executes a transaction that may write, and calls `done` with all keys of its ranges. */
  write(txn: TxnOp, call: Call<object>, done: Done<TxnResult>): void {
    const { replica, options } = this.#context;
    const op = withLimits(txn, Math.floor(options.responseBytesMax)) as TxnOp;
    // A compaction may come before the reply does. The transaction itself can cause one.
    const release = this.#hold(op, replica.revision);
    const answer = (reply: Reply): void => {
      const result = replyOf(reply, 'txn');
      this.complete(op, { result, revision: result.revision }, call, done);
      release?.();
    };
    this.#context.execute(op, call, answer, (error) => {
      release?.();
      call.fail(etcdError(error));
    });
  }

  /** Completes the ranges of a result and calls `done`, or fails the call. After a write, no error
   * may tell the client that nothing was written. */
  complete<Result extends KeyResult>(
    op: RangeOp | TxnOp,
    { result, revision }: { readonly result: Result; readonly revision: number },
    call: Call<object>,
    done: Done<Result>,
  ): void {
    // No closure may refer to `result`, or it would stay in memory during the wait for a permit.
    const part = new Incomplete(op, result);
    if (part.gaps.length === 0) return done(result, revision);
    if (call.isClosed) return;
    const { replica, clock, options } = this.#context;
    const hasWritten = part.changes > 0;
    const before = revision - Number(hasWritten);
    const release = this.#hold(op, before);
    const left = { keysMax, bytesMax: options.responseBytesMax };
    let keptBytes = 0;
    const end = (error?: GrpcError): void => {
      release?.();
      call.account?.releaseKept(keptBytes);
      keptBytes = 0;
      clock.afterTurn(permit.release);
      if (error !== undefined) call.fail(error);
    };
    const fail = (error: GrpcError): void => end(hasWritten ? etcdErrors.timedOut : error);
    const readNext = (): void => {
      const next = part.gaps.shift();
      if (next === undefined || call.isClosed) end();
      if (call.isClosed) return;
      if (next === undefined) return done(part.result, revision);
      const { range, gap, changes } = next;
      const at = { revision: range.revision || before, local: { ...left, changes } };
      replica.readKeys({ ...range, ...at, page: 'next' }, 'stale', (outcome) => {
        if (!outcome.ok) return fail(etcdError(outcome.error));
        const whole = Object.assign(gap, replyOf(outcome.value.result, 'range'));
        if (isCutShort(range, whole)) return fail(etcdErrors.tooManyKeys);
        // Only a transaction has further ranges to read, and its keys are never encoded.
        left.keysMax -= whole.keys.length;
        for (const { key, value } of whole.keys) left.bytesMax -= key.length + value.length;
        clock.afterTurn(readNext);
      });
    };
    const permit = this.#completing.permit(readNext);
    if (permit.acquire()) return readNext();
    // The keys in the reply to a write are views of the leader's whole message.
    const bytes = isReadOnly(op) ? part.bytes : keyAnswerBytesMax;
    if (call.account?.tryReserveKept(bytes) === false)
      return end(hasWritten ? replyDropped : noMemory);
    keptBytes = bytes;
    call.onCancelled(() => end());
  }

  /** Keeps `revision`, and the revisions that the ranges of `op` name, readable despite
   * compactions. @returns a function that ends the hold */
  #hold(op: KeyOp, revision: number) {
    const named = leavesOf(op).map((leaf) => (leaf.op === 'range' && leaf.revision) || revision);
    const oldest = named.reduce((a, b) => Math.min(a, b), revision);
    return this.#context.replica.state?.keyChanges.hold(oldest);
  }
}
