/**
 * Completes ranges that did not fit one answer of the store, and cannot be read in pages: ranges in
 * a transaction, and ranges that are not sorted by key. Each such range is read again from the
 * history, with higher limits.
 *
 * Invariant: a range sees the changes that its transaction has made before the range, and no
 * others. No response has a range that is cut short.
 */

import type { KeyResult } from '../../base/data.ts';
import type { ErrorInfo } from '../../base/errors.ts';
import { keyAnswerBytesMax } from '../../base/limits.ts';
import { Semaphore } from '../../base/semaphore.ts';
import type { KeysRead, Outcome } from '../../replica/api.ts';
import { keyCountOf } from '../../state/commands/built-commands.ts';
import {
  isReadOnly,
  type KeyOp,
  type RangeOp,
  type TxnOp,
  wholeRangesSince,
} from '../../state/commands/key-commands.ts';
import { replyOf } from '../common/api.ts';
import { type Call, replyDropped, whileOpen } from '../grpc/methods.ts';
import { type EtcdContext, orFail } from './etcd-context.ts';
import { etcdError, etcdErrors } from './etcd-errors.ts';
import { hasChanged } from './key-requests.ts';

/** The maximum number of keys that are read again for one response. The response is encoded in one
 * turn of the event loop, which must be shorter than an election timeout. */
const keysMax = 100_000;

/** The maximum number of responses that are completed at once. Their memory counts against no
 * client's limit until they are sent. */
const completingMax = 2;

/** Whether a range has fewer keys than the client asked for, because they do not fit one read of
 * the store. etcd never cuts a range short, so clients would not notice the missing keys. */
export function isCutShort(op: KeyOp, result: KeyResult): boolean {
  if (op.op === 'range' && result.kind === 'range') {
    return result.more && keyCountOf(result) !== (op.limit || -1);
  }
  if (op.op !== 'txn' || result.kind !== 'txn') return false;
  const ops = result.succeeded ? op.success : op.failure;
  return result.results.some((inner, at) => isCutShort(ops[at] as KeyOp, inner));
}

/** Gives the ranges of a transaction the limits up to which this server can complete them. The
 * state machine then writes nothing if they are larger. */
export function withWholeLimits(txn: TxnOp, { replica, options }: EtcdContext): TxnOp {
  if ((replica.state?.version ?? 0) < wholeRangesSince) return txn;
  const whole = { keysMax, bytesMax: Math.floor(options.responseBytesMax) };
  const limited = (op: KeyOp): KeyOp => {
    if (op.op !== 'txn') return op.op === 'range' ? { whole, ...op } : op;
    return { ...op, success: op.success.map(limited), failure: op.failure.map(limited) };
  };
  return limited(txn) as TxnOp;
}

/** An operation, its result, and the store's revision after it. */
interface Executed<Result> {
  readonly op: RangeOp | TxnOp;
  readonly result: Result;
  readonly revision: number;
}

/** Completes ranges that the store has cut short, for a few responses at a time. */
export class WholeRanges {
  readonly #context: EtcdContext;
  readonly #completing = new Semaphore(completingMax, 'bothEnds');

  constructor(context: EtcdContext) {
    this.#context = context;
  }

  /** Completes the ranges of a result and calls `done`, or fails the call. A read-only operation
   * may be executed again, and then has a later revision. */
  complete<Result extends KeyResult>(
    executed: Executed<Result>,
    call: Call<object>,
    done: (result: Result, revision: number) => void,
  ): void {
    const { op, result, revision } = executed;
    if (call.isClosed) return;
    if (!isCutShort(op, result)) return done(result, revision);
    const { replica, clock } = this.#context;
    // A write cannot be repeated, so its result waits in memory for a permit, and counts against
    // its client's limit. The result of a read is dropped during the wait, and read again. So no
    // closure may refer to `executed` or `result`, or that result would stay in memory.
    const written = isReadOnly(op) ? null : executed;
    let endWait = (): void => undefined;
    const finish = (first: Executed<Result>): void => {
      const answer = orFail(call, (whole: Result) => {
        if (!isCutShort(op, whole)) return done(whole, first.revision);
        // The state machine rejects nearly all such writes (`withWholeLimits`). For the others,
        // `tooManyKeys` would tell the client that nothing was written.
        call.fail(hasChanged(whole) ? etcdErrors.rangesLost : etcdErrors.tooManyKeys);
      });
      withWholeRanges(this.#context, first, (outcome) => {
        clock.afterTurn(permit.release);
        answer(outcome);
      });
    };
    const readAgain = (outcome: Outcome<KeysRead>): void => {
      if (outcome.ok) return finish({ op, ...outcome.value } as Executed<Result>);
      permit.release();
      call.fail(etcdError(outcome.error));
    };
    const permit = this.#completing.permit(() => {
      call.onCancelled(() => undefined);
      endWait();
      // A stale read is enough, because this server's state is at least as new as at the first
      // read.
      if (written === null) replica.readKeys(op, 'stale', readAgain, whileOpen(call));
      else finish(written);
    });
    if (permit.acquire()) return finish(executed);
    if (written !== null) {
      if (call.account?.tryReserveKept(keyAnswerBytesMax) === false) {
        permit.release();
        return call.fail(replyDropped);
      }
      const endHold = replica.state?.keyChanges.hold(revision - 1);
      endWait = () => {
        endHold?.();
        call.account?.releaseKept(keyAnswerBytesMax);
      };
    }
    call.onCancelled(() => {
      endWait();
      permit.release();
    });
  }
}

/**
 * Reads the ranges that were cut short again, and passes the completed result to `done`. A range
 * stays cut short if it exceeds the higher limits too. If a read fails after a write, the error is
 * TIMEOUT: other errors would tell the client that nothing was written.
 */
export function withWholeRanges<Result extends KeyResult>(
  { replica, clock, options }: EtcdContext,
  { op, result, revision }: Executed<Result>,
  done: (outcome: Outcome<Result>) => void,
): void {
  if (!isCutShort(op, result)) return done({ ok: true, value: result });
  const cut: { range: RangeOp; found: KeyResult; changes: number }[] = [];
  let changes = 0;
  const find = (each: KeyOp, found: KeyResult): void => {
    if (each.op === 'txn' && found.kind === 'txn') {
      const ops = found.succeeded ? each.success : each.failure;
      for (const [at, inner] of found.results.entries()) find(ops[at] as KeyOp, inner);
    } else if (found.kind === 'put') changes += 1;
    else if (found.kind === 'deleted') changes += found.count;
    else if (each.op === 'range' && isCutShort(each, found))
      cut.push({ range: each, found, changes });
  };
  find(op, result);
  const before = changes > 0 ? revision - 1 : revision;
  const whole = new Map<KeyResult, KeyResult>();
  const completed = (found: KeyResult): KeyResult =>
    found.kind === 'txn'
      ? { ...found, results: found.results.map(completed) }
      : (whole.get(found) ?? found);
  const left = { keysMax, bytesMax: options.responseBytesMax };
  const oldest = Math.min(...cut.map(({ range }) => range.revision || before));
  const release = replica.state?.keyChanges.hold(oldest);
  const finish = (error?: ErrorInfo): void => {
    release?.();
    if (error === undefined) done({ ok: true, value: completed(result) as Result });
    else done({ ok: false, error: changes > 0 ? { ...error, code: 'TIMEOUT' } : error });
  };
  const readNext = (): void => {
    const next = cut[whole.size];
    if (next === undefined) return finish();
    const { range, found } = next;
    const local = { ...left, changes: range.revision === 0 ? next.changes : 0 };
    replica.readKeys(
      { ...range, revision: range.revision || before, local, page: 'next' },
      'stale',
      (outcome) => {
        if (!outcome.ok) return finish(outcome.error);
        if (isCutShort(range, outcome.value.result)) return finish();
        const again = replyOf(outcome.value.result, 'range');
        whole.set(found, again);
        // Only a transaction has further ranges to read, and its keys are never encoded.
        left.keysMax -= again.keys.length;
        for (const { key, value } of again.keys) left.bytesMax -= key.length + value.length;
        clock.afterTurn(readNext);
      },
    );
  };
  readNext();
}
