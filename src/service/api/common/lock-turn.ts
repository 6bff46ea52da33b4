/**
 * Waits at the server until a client has its turn in the queue of a lock. The queue is a range of
 * keys with leases, and the key that was created first holds the lock. With n holders, the first n
 * keys do.
 *
 * Invariants: a client gets its turn only if its key was in the queue, with fewer than n older
 * keys. A call that stops waiting deletes its key, unless a repeat of the call has written the key
 * since, or an earlier call may have got the lock with that key. If the key stays, the call's error
 * says so.
 */

import { joinBytes } from '../../../core/base/encoding/join-bytes.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import { utf8Bytes } from '../../../core/base/text/utf8.ts';
import type { KeyRange, KeyResult } from '../../model/data.ts';
import type { LeaseId } from '../../model/lease-id.ts';
import type { ClientWatches, KeysRead, Outcome, WatchListener } from '../../serving/api.ts';
import { conditional, noKeys, prefixEnd, wholeRange } from '../../state/commands/built-commands.ts';
import type { Claim, RangeOp } from '../../state/commands/key-commands.ts';
import { type Backend, replyOf } from './api.ts';

/** How many bytes of a key after the lock's name `shortened` keeps. The keys of real clients have
 * far fewer. */
const suffixBytesMax = 256;

/** The queue of a lock: a range with one key for each client that holds the lock or waits for
 * it. */
export interface LockQueue {
  readonly keys: KeyRange;
  /** How many clients may hold the lock at once. A number above 1 needs `isSequential`. */
  readonly holders: number;
  /** True if the keys sort in the order of their creation, so that no read needs to sort the
   * queue. */
  readonly isSequential: boolean;
}

/** The queue of a lock or an election of etcd's clients: all keys with the prefix `name/`. */
export function etcdQueueOf(name: Uint8Array): LockQueue {
  const key = joinBytes([name, utf8Bytes('/')]);
  return { keys: { key, end: prefixEnd(key) }, holders: 1, isSequential: false };
}

/** What follows the lock's name in the key that an etcd client with this lease puts into the
 * queue. */
export function etcdSuffixOf(lease: LeaseId): string {
  return `/${lease.toString(16)}`;
}

/** Copies only the beginning of another client's key in a lock's queue. Any key may be put into a
 * queue, and thousands of waiting calls must not each keep a copy of a long key. */
export function shortened({ keys }: LockQueue, key: Uint8Array): Uint8Array {
  return new Uint8Array(key.subarray(0, keys.key.length + suffixBytesMax));
}

/** The key that one client has in the queue of a lock. */
export interface QueueEntry extends Claim {
  /** The revision at which the waiting call has created the key, or has written it again as a
   * repeat of an earlier call. Null: the client deletes the key itself, so a failed wait does
   * not. */
  readonly modRevision: number | null;
}

const entryLost: ErrorInfo = {
  code: 'LEASE_NOT_FOUND',
  message: 'the place in the queue of the lock is lost: its lease has ended, or it was deleted',
};

/** The error of a wait for a lock whose key may still be in the queue. TIMEOUT tells the client
 * that the outcome is unknown, while the other errors of a wait say that nothing was done. */
export const mayBeQueued: ErrorInfo = {
  code: 'TIMEOUT',
  message: 'the lease may still get the lock: repeat the call with it, or revoke it',
};

const tooLong: ErrorInfo = {
  code: 'TOO_LARGE',
  message: 'the keys in the queue of the lock are too long to be read: use a shorter name',
};

function hasDeleted(result: KeyResult): boolean {
  return result.kind === 'txn' ? result.results.some(hasDeleted) : result.kind === 'deleted';
}

/** One client's wait for a lock, until no older key is in the queue. */
export class LockTurn {
  readonly #backend: Backend;
  readonly #queue: LockQueue;
  readonly #entry: QueueEntry;
  /** The callback of `wait`; null: the wait has not begun, or has ended. */
  #done: ((error: ErrorInfo | null) => void) | null = null;
  #watches: ClientWatches | null = null;
  #wasBlocked = false;

  constructor(backend: Backend, queue: LockQueue, entry: QueueEntry) {
    this.#backend = backend;
    this.#queue = queue;
    this.#entry = entry;
  }

  /**
   * Begins to wait for the lock.
   * @param done called once: with null when it is the client's turn, else with the error
   * @param blocked called whenever a read of the queue finds another client ahead
   */
  wait(done: (error: ErrorInfo | null) => void, blocked: () => void = () => undefined): void {
    this.#done = done;
    const { keys, holders, isSequential } = this.#queue;
    const { key, createRevision } = this.#entry;
    const older: RangeOp = isSequential
      ? wholeRange({ key: keys.key, end: key })
      : { ...wholeRange(keys), sortBy: 'create', maxCreateRevision: createRevision - 1 };
    const before = { ...older, descending: true, limit: 2 * holders - 1, keysOnly: true };
    const success = [{ ...wholeRange({ key, end: null }), keysOnly: true }, before];
    const isWaiting = (): boolean => this.#done !== null;
    const readQueue = (): void =>
      this.#backend.replica.readKeys({ ...noKeys, success }, 'linearizable', decide, isWaiting);
    const decide = (outcome: Outcome<KeysRead>): void => {
      if (!isWaiting()) return;
      if (!outcome.ok) return this.fail(outcome.error);
      const { result, revision } = outcome.value;
      const { results } = replyOf(result, 'txn');
      const [own, found] = results.map((one) => replyOf(one, 'range'));
      // The client's own key is gone if its lease has expired during the wait.
      if (own?.keys[0]?.createRevision !== createRevision) return this.fail(entryLost);
      const seen = found?.keys ?? [];
      const farthest = seen.length < holders ? undefined : seen.at(-1);
      if (farthest === undefined && found?.more) return this.fail(tooLong);
      if (farthest === undefined) return this.#end()?.(null);
      // Besides the own key, only the keys directly ahead are watched. Otherwise each deletion
      // would wake all waiters of the queue.
      const from = shortened(this.#queue, farthest.key);
      const sameStartEnd = from.length < farthest.key.length ? prefixEnd(from) : null;
      const ahead = { key: from, end: holders === 1 ? sameStartEnd : key };
      this.#wasBlocked = true;
      // The turn cannot come before fewer than `holders` of these keys are left. If each deletion
      // led to a read, one release would cost the square of the number of holders.
      const needed = seen.length - holders + 1;
      this.#onDeletions({ ahead, needed }, revision + 1, readQueue);
      blocked();
    };
    readQueue();
  }

  /** Ends the wait with an error, and deletes the client's key from the queue if that is safe. No
   * effect if the wait has ended. */
  fail(error: ErrorInfo): void {
    const done = this.#end();
    if (done === null) return;
    if (this.#entry.modRevision === null || error === entryLost) return done(error);
    const deletion = this.#deletion(this.#entry.modRevision);
    if (deletion === null) return done(mayBeQueued);
    this.#backend.session.execute(deletion, (outcome) => {
      done(outcome.ok && hasDeleted(replyOf(outcome.value, 'txn')) ? error : mayBeQueued);
    });
  }

  /** The write that deletes the client's key from the queue; null: a deletion is not safe, because
   * the client may hold the lock through another call. */
  #deletion(modRevision: number): ReturnType<typeof conditional> | null {
    const { key, createRevision } = this.#entry;
    const remove = conditional({ op: 'deleteRange', key, end: null, prevKv: false }, modRevision);
    if (modRevision === createRevision) return remove;
    // This call has taken over the key of an earlier call, so it deletes the key only while an
    // older key exists. If this call never had to wait, it may be a delayed copy whose repeat
    // waits. With several holders, no comparison can count the older keys. In both cases the key
    // stays.
    if (!this.#wasBlocked || this.#queue.holders > 1) return null;
    const target = { of: 'create', number: createRevision - 1 } as const;
    const isOldest = { ...this.#queue.keys, relation: '>', target } as const;
    return { op: 'txn', compares: [isOldest], success: [], failure: [remove] };
  }

  /** Ends the wait for the lock because the client has disconnected or cancelled its call. */
  readonly cancel = (): void => this.fail({ code: 'DISCONNECTED', message: 'the client has gone' });

  #end(): ((error: ErrorInfo | null) => void) | null {
    const done = this.#done;
    this.#done = null;
    this.#watches?.stop();
    return done;
  }

  /** Calls `then` once: when `needed` keys of `ahead` or the own key are deleted at `revision` or
   * later, or when a watch ends and so may have missed a deletion. */
  #onDeletions(
    { ahead, needed }: { readonly ahead: KeyRange; readonly needed: number },
    revision: number,
    then: () => void,
  ): void {
    const keys = [ahead, { key: this.#entry.key, end: null }];
    let left = needed;
    const wake = (): void => {
      watches.stop();
      then();
    };
    const reported: WatchListener['reported'] = (id, { rows }) => {
      left -= rows.length;
      if (keys[id] !== ahead || left <= 0) wake();
    };
    const listener = { mayReport: () => true, reported, lost: wake };
    const watches = this.#backend.replica.watches(listener);
    this.#watches = watches;
    const request = { revision, only: 'delete', previous: false } as const;
    for (const [id, range] of keys.entries()) {
      const error = watches.watch(id, { ...request, ...range });
      if (error !== null) return this.fail(error);
    }
  }
}
