/**
 * Reads and observes the first key of a queue (lock-turn.ts): the leader of an election, or the
 * oldest holder of a lock.
 */

import type { KeyValue } from '../../base/data.js';
import { readNotWanted } from '../../base/errors.js';
import type { IsWanted, KeysRead, Outcome, ReplicaApi } from '../../replica/api.js';
import { wholeRange } from '../../state/commands/built-commands.js';
import { compareBytes } from '../../state/commands/byte-order.js';
import { type Call, isFull } from '../grpc/methods.js';
import { replyOf } from './api.js';
import { type LockQueue, shortened } from './lock-turn.js';

/** While this many bytes wait for an observer, further values stay in the store. */
const queuedBytesMax = 256 * 1024;

/** The first key of a queue at a revision; undefined: it is empty. */
export interface Leader {
  readonly first: KeyValue | undefined;
  readonly revision: number;
}

/** A queue, and a revision; 0: the current one. */
type QueueAt = LockQueue & { readonly revision?: number };

type Answer = (outcome: Outcome<Leader>) => void;

/** Reads the leader. */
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
 * Reads the leader, and then again at each revision that may have changed it, as fast as the client
 * of a call reads.
 * @param report must end the call after an error
 * @returns a function that ends this
 */
export function observeLeader<R>(
  replica: ReplicaApi,
  queue: QueueAt,
  call: Call<R>,
  report: Answer,
): () => void {
  /** Only the beginning of the key, because no account counts it. */
  let first: Uint8Array | undefined;
  /** The revision that is read when the client has room again. */
  let postponed: number | null = null;
  const mayReport = (): boolean => !call.isClosed && !isFull(call, queuedBytesMax);
  const watches = replica.watches({
    mayReport,
    reported: (_id, { revision, rows }) => {
      // Changes behind the first key do not matter.
      const matters = rows.some(
        ({ pair }) => !first || compareBytes(shortened(queue, pair.key), first) === 0,
      );
      if (matters) readAt(revision);
    },
    ended: () => readAt(0),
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
