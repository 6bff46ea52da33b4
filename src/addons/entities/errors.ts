/**
 * Turns the errors of a host's reads and commits into outcomes of tasks.
 *
 * Invariant: a task fails only if it was certainly not stored. Every doubt gives `again`.
 */

import { hasCode, QuorateError } from '../../core/base/errors.ts';
import { isTemporary } from '../../service/client/calls/holding-loop.ts';
import { failureError } from '../../service/client/fleet/sends.ts';
import type { Activation } from './activation.ts';
import type { Change } from './changes.ts';
import { Discarded } from './output-gate.ts';
import { again, type Outcome } from './protocol.ts';
import type { Run } from './run.ts';
import { isRefusal, LostHold } from './shard-store.ts';

const discarded = again('an earlier commit of the entity has failed');
const resultsExpired = again('the lease for remembered results has ended');

/** The outcome of a task whose reads have failed.
 * @param isInDoubt whether an earlier attempt may have been stored */
export function outcomeOfRead(error: unknown, entity: Activation, isInDoubt: boolean): Outcome {
  if (error instanceof Discarded) return discarded;
  if (hasCode(error, 'PERMISSION_DENIED')) entity.deps.report(error);
  else if (error instanceof QuorateError && !entity.shard.lock.signal.aborted) {
    const { code, message } = error;
    const isFinal = !isInDoubt && code !== 'COMPACTED' && !isTemporary(error);
    if (isFinal) return { failed: { code, message } };
  }
  return inDoubt(error);
}

/** The outcome of a run whose commit has failed. A commit follows the search for an earlier result,
 * so a refusal is final. */
export function outcomeOfCommit(error: unknown, entity: Activation, run: Run): Outcome {
  if (error instanceof Discarded) return discarded;
  if (error instanceof LostHold) return { repeat: 'alike' };
  if (!isRefusal(error) || entity.shard.lock.signal.aborted) return inDoubt(error);
  const foreign = [...run.effects, ...(run.branch?.changes ?? [])];
  // The lease of the remembered results is gone, and the next attempt gets a new one.
  if (error.code === 'LEASE_NOT_FOUND' && !foreign.some(mayHaveLease)) return resultsExpired;
  const failed = { code: error.code, message: `${run.subject} stored nothing: ${error.message}` };
  if (error.code !== 'PERMISSION_DENIED') return { failed };
  if (foreign.length > 0 || run.branch !== null) {
    const advice =
      'its host stores what its calls, sends and "also" write: grant that to the host, or call ' +
      'with commitAlone';
    return { failed: { ...failed, message: `${failed.message}; ${advice}` } };
  }
  entity.deps.report(failureError(failed));
  return inDoubt(error);
}

/** Whether the commit of a task with this outcome may have been stored, or may still be. */
export function mayBeStored(outcome: Outcome): boolean {
  return 'again' in outcome && outcome.again.code === 'TIMEOUT';
}

function inDoubt(error: unknown): Outcome {
  return { again: { code: 'TIMEOUT', message: String((error as Error).message) } };
}

function mayHaveLease(change: Change): boolean {
  if (!('op' in change)) return false;
  const { op } = change.op;
  return op?.$case === 'txn' || (op?.$case === 'put' && op.value.lease !== '0');
}
