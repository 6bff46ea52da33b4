/**
 * Waits at the server until a client has its turn in the queue of a lock. The queue is a range of
 * keys with leases, and the key that was created first holds the lock. With n holders, the first n
 * keys do.
 *
 * Invariants: a client gets its turn only if its key was in the queue, with fewer than n older
 * ones. A call that stops waiting gives up its key, unless a repeat of the call has written the key
 * since, or an earlier call may have got the lock with it. If the key stays, its error says so.
 */

import type { KeyRange, KeyResult } from '../../base/data.js';
import { joinBytes } from '../../base/encoding/join-bytes.js';
import type { ErrorInfo } from '../../base/errors.js';
import type { LeaseId } from '../../base/lease-id.js';
import { utf8Bytes } from '../../base/text/utf8.js';
import type { ClientWatches, KeysRead, Outcome } from '../../replica/api.js';
import { conditional, noKeys, prefixEnd, wholeRange } from '../../state/commands/built-commands.js';
import type { Claim, RangeOp } from '../../state/commands/key-commands.js';
import { type Backend, replyOf } from './api.js';

/** Far longer than what follows the name in the key of a real client. */
const suffixBytesMax = 256;

/** The keys of a lock. */
export interface LockQueue {
  readonly keys: KeyRange;
  /** More than one needs `isSequential`. */
  readonly holders: number;
  /** Older keys come first, so no read needs to sort the queue. */
  readonly isSequential: boolean;
}

/** The keys of a lock or an election of etcd's clients. */
export function etcdQueueOf(name: Uint8Array): LockQueue {
  const key = joinBytes([name, utf8Bytes('/')]);
  return { keys: { key, end: prefixEnd(key) }, holders: 1, isSequential: false };
}

/** What follows the name in the key that a lease has in such a queue. */
export function etcdSuffixOf(lease: LeaseId): string {
  return `/${lease.toString(16)}`;
}

/** The beginning of another client's key, for a call that waits. Any key may be put into a queue,
 * and thousands of calls must not each keep a copy of a long one. */
export function shortened({ keys }: LockQueue, key: Uint8Array): Uint8Array {
  return new Uint8Array(key.subarray(0, keys.key.length + suffixBytesMax));
}

/** A place in a queue. */
export interface QueueEntry extends Claim {
  /** The revision at which the call has created the key, or has written it again as a repeat.
   * Null: the client itself gives up the place. */
  readonly modRevision: number | null;
}

const entryLost: ErrorInfo = {
  code: 'LEASE_NOT_FOUND',
  message: 'the place in the queue of the lock is lost: its lease has ended, or it was deleted',
};

/** Its code says that the outcome is unknown. The others say that nothing was done. */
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
  /** Null: the wait has ended. */
  #done: ((error: ErrorInfo | null) => void) | null = null;
  #watches: ClientWatches | null = null;
  #wasBlocked = false;

  constructor(backend: Backend, queue: LockQueue, entry: QueueEntry) {
    this.#backend = backend;
    this.#queue = queue;
    this.#entry = entry;
  }

  /**
   * @param done called once: with null when it is the client's turn, else with the error.
   * @param blocked called whenever another client is ahead
   */
  wait(done: (error: ErrorInfo | null) => void, blocked: () => void = () => undefined): void {
    this.#done = done;
    const { keys, holders, isSequential } = this.#queue;
    const { key, createRevision } = this.#entry;
    const older: RangeOp = isSequential
      ? wholeRange({ key: keys.key, end: key })
      : { ...wholeRange(keys), sortBy: 'create', maxCreateRevision: createRevision - 1 };
    const before = { ...older, descending: true, limit: holders, keysOnly: true };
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
      // The lease may have expired during the wait.
      if (own?.keys[0]?.createRevision !== createRevision) return this.fail(entryLost);
      const farthest = found?.keys[holders - 1];
      if (farthest === undefined && found?.more) return this.fail(tooLong);
      if (farthest === undefined) return this.#end()?.(null);
      // Of the others, only the places right before are watched, so that a deletion does not wake
      // the whole queue.
      const from = shortened(this.#queue, farthest.key);
      const sameStartEnd = from.length < farthest.key.length ? prefixEnd(from) : null;
      const ahead = { key: from, end: holders === 1 ? sameStartEnd : key };
      this.#wasBlocked = true;
      this.#onDeletion([ahead, { key, end: null }], revision + 1, readQueue);
      blocked();
    };
    readQueue();
  }

  /** Ends the wait with an error, and gives up the place. No effect if the wait has ended. */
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

  /** The write that gives up the place; null: that is not safe. */
  #deletion(modRevision: number): ReturnType<typeof conditional> | null {
    const { key, createRevision } = this.#entry;
    const remove = conditional({ op: 'deleteRange', key, end: null, prevKv: false }, modRevision);
    if (modRevision === createRevision) return remove;
    // A call that never waited may be a delayed one, whose repeat waits. No condition counts keys.
    if (!this.#wasBlocked || this.#queue.holders > 1) return null;
    const target = { of: 'create', number: createRevision - 1 } as const;
    const isOldest = { ...this.#queue.keys, relation: '>', target } as const;
    return { op: 'txn', compares: [isOldest], success: [], failure: [remove] };
  }

  /** The client has gone. */
  readonly cancel = (): void => this.fail({ code: 'DISCONNECTED', message: 'the client has gone' });

  #end(): ((error: ErrorInfo | null) => void) | null {
    const done = this.#done;
    this.#done = null;
    this.#watches?.stop();
    return done;
  }

  /** Calls `then` once, when one of the keys is deleted from a revision on, or may have been. */
  #onDeletion(keys: readonly KeyRange[], revision: number, then: () => void): void {
    const wake = (): void => {
      watches.stop();
      then();
    };
    const listener = { mayReport: () => true, reported: wake, ended: wake };
    const watches = this.#backend.replica.watches(listener);
    this.#watches = watches;
    const request = { revision, only: 'delete', previous: false } as const;
    for (const [id, range] of keys.entries()) {
      const error = watches.watch(id, { ...request, ...range });
      if (error !== null) return this.fail(error);
    }
  }
}
