/**
 * Reads and observes the first key of a queue (lock-turn.ts): the leader of an election, or the
 * oldest holder of a lock.
 */

import { compareBytes } from '../../../core/base/byte-order.ts';
import { readNotWanted } from '../../../core/base/errors.ts';
import type { KeyValue } from '../../model/data.ts';
import type { IsWanted, KeysRead, Outcome, ReplicaApi } from '../../serving/api.ts';
import { wholeRange } from '../../state/commands/built-commands.ts';
import { type Call, isFull } from '../grpc/methods.ts';
import { replyOf } from './api.ts';
import { type LockQueue, shortened } from './lock-turn.ts';

/** While this many bytes wait to be sent to an observer of an election, no further leader is read
 * for it. */
const queuedBytesMax = 256 * 1024;

/** The first key of a lock's queue at a revision. `first` is undefined if the queue is empty. */
export interface Leader {
  readonly first: KeyValue | undefined;
  readonly revision: number;
}

/** The queue of a lock, and the revision at which to read it; 0 or missing: the current
 * revision. */
type QueueAt = LockQueue & { readonly revision?: number };

type Answer = (outcome: Outcome<Leader>) => void;

/** Reads the first key of a queue: the leader of an election, or the oldest holder of a lock. */
export function readLeader(
  replica: ReplicaApi,
  queue: QueueAt,
  answer: Answer,
  isWanted?: IsWanted,
): void {
  const { keys, isSequential, revision = 0 } = queue;
  const sortBy = isSequential ? 'key' : 'create';
  const op = { ...wholeRange(keys), sortBy, limit: 1, revision } as const;
  const isKnown = revision > 0 && revision <= replica.revision;
  const read = (outcome: Outcome<KeysRead>): void => {
    if (!outcome.ok) return answer(outcome);
    const [first] = replyOf(outcome.value.result, 'range').keys;
    answer({ ok: true, value: { first, revision: revision || outcome.value.revision } });
  };
  replica.readKeys(op, isKnown ? 'stale' : 'linearizable', read, isWanted);
}

/**
 * Reads the leader of an election, and reads it again at each revision that may have changed it.
 * Reads no faster than the client of `call` takes the responses.
 * @param report gets each result, and must end the call after an error
 * @returns a function that stops the observation
 */
export function observeLeader<R>(
  replica: ReplicaApi,
  queue: QueueAt,
  call: Call<R>,
  report: Answer,
): () => void {
  /** The beginning of the current leader's key; undefined: there is no leader. A whole key could be
   * long, and the memory budget for clients does not count it. */
  let first: Uint8Array | undefined;
  /** The revision to read when the client has taken its waiting responses; null: no read is
   * postponed. */
  let postponed: number | null = null;
  const mayReport = (): boolean => !call.isClosed && !isFull(call, queuedBytesMax);
  const watches = replica.watches({
    mayReport,
    reported: (_id, { revision, rows }) => {
      // Only a change of the first key, or any change of an empty queue, can change the leader.
      const matters = rows.some(
        ({ pair }) => !first || compareBytes(shortened(queue, pair.key), first) === 0,
      );
      if (matters) readAt(revision);
    },
    lost: () => readAt(0),
  });
  const readAt = (revision: number): void => {
    watches.stop();
    postponed = null;
    const answer: Answer = (outcome) => {
      if (!outcome.ok && outcome.error === readNotWanted) postponed = revision;
      if (call.isClosed || postponed !== null) return;
      const isGone = !outcome.ok && /^(?:COMPACTED|FUTURE_REVISION)$/.test(outcome.error.code);
      if (isGone && revision > 0) return readAt(0);
      report(outcome);
      if (!outcome.ok || call.isClosed) return;
      first = outcome.value.first && shortened(queue, outcome.value.first.key);
      const from = { revision: outcome.value.revision + 1, only: null, previous: false };
      const error = watches.watch(0, { ...queue.keys, ...from });
      if (error !== null) report({ ok: false, error });
    };
    readLeader(replica, { ...queue, revision }, answer, mayReport);
  };
  call.onDrained(() => (postponed === null ? watches.drained() : readAt(postponed)));
  readAt(queue.revision ?? 0);
  return () => watches.stop();
}
