/**
 * What a client does after an error that is not final: ask again here or elsewhere, and when.
 * Delays are random, so that clients with the same error do not all return at once. This file only
 * computes; the request or session that was rejected sends the next attempt. The codes and their
 * `retry` are in base/errors.ts.
 */

import { Backoff, withJitter } from '../../../core/base/backoff.ts';
import { type ErrorCode, type ErrorInfo, errorTable } from '../../../core/base/errors.ts';
import type { Rng } from '../../../core/base/rng.ts';

/** Where and when to repeat a request after an error. */
export interface NextStep {
  /** Whether to ask another server, not this one. */
  readonly move: boolean;
  /** The earliest time of the next attempt, milliseconds from now. */
  readonly delayMillis: number;
}

/** Errors that concern only the server in use, so that another server may succeed. */
const errorsOfServer: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'NOT_LEADER',
  'STOPPING',
  'BEHIND',
  'NOT_MEMBER',
  'WRONG_CLUSTER',
  'DAMAGED',
  'DISK_FAILED',
]);

/**
 * After this many NO_LEADER answers in a row, about a second's worth, the client asks another
 * server, because its own may be partitioned. A smaller number would cost every client a handshake
 * in each short election, and a server that notices a partition sends its clients away anyway.
 */
const leaderlessMax = 28;

/** The pauses before a failed call is repeated, milliseconds. */
const backoff = new Backoff(10, 500);

/**
 * Whether an error is final, so that the request is not repeated at any server. UPGRADE_PENDING is
 * final too: an upgrade takes too long to wait for, and the wait would block later writes.
 */
export function isFinal(code: ErrorCode): boolean {
  if (code === 'UPGRADE_PENDING') return true;
  return errorTable[code].retry === 'never' && !errorsOfServer.has(code);
}

/**
 * Whether an error ends a follow or a watch. OVERLOADED does if `expected` has this client's limit
 * of follows or watches: only the program can make room, by ending one.
 */
export function isFinalForReader({ code, expected }: ErrorInfo): boolean {
  return isFinal(code) || (code === 'OVERLOADED' && expected !== undefined);
}

/**
 * The next attempt after an error that is not final.
 * @param failures the number of failures in a row, including this error.
 */
export function nextStep(error: ErrorInfo, failures: number, rng: Rng): NextStep {
  const grown = backoff.after(failures);
  if (errorsOfServer.has(error.code)) {
    // Ask the next server at once. `Targets` pauses after a whole round without success.
    return { move: true, delayMillis: 0 };
  }
  switch (error.code) {
    case 'OVERLOADED': {
      // Wait at least as long as the server asks, plus a random time, so that its clients do not
      // all return at once.
      const { retryAfterMillis } = error;
      const delayMillis =
        retryAfterMillis === undefined
          ? withJitter(grown, rng)
          : rng.between(retryAfterMillis, 2 * retryAfterMillis);
      return { move: false, delayMillis };
    }
    case 'NO_LEADER':
      // The server has already waited seconds for the leader that it knows, and would do so again.
      // So another server is asked.
      if (error.leader !== undefined) return { move: true, delayMillis: 0 };
      // An election takes a few hundred milliseconds: frequent attempts find its end soon.
      return {
        move: failures % leaderlessMax === 0,
        delayMillis: withJitter(Math.min(grown, 50), rng),
      };
    case 'OUT_OF_ORDER':
    case 'LEADER_CHANGED':
      return { move: false, delayMillis: failures === 1 ? 0 : withJitter(grown, rng) };
    default:
      return { move: false, delayMillis: withJitter(grown, rng) };
  }
}

/**
 * The next attempt of a write after an error that is not final. Every server forwards writes to the
 * leader, so DISK_FAILED is no reason to move: another server would answer the same, and the move
 * would interrupt all other requests.
 */
export function nextStepOfCommand(error: ErrorInfo, failures: number, rng: Rng): NextStep {
  if (error.code !== 'DISK_FAILED') return nextStep(error, failures, rng);
  return { move: false, delayMillis: withJitter(backoff.after(failures), rng) };
}

/**
 * The time that a call has left, for `BatchCall.timeout_millis`; 0: no limit. Both arguments are
 * monotonic milliseconds.
 */
export function timeoutOf(deadlineMillis: number, nowMillis: number): number {
  const leftMillis = Math.max(1, Math.ceil(deadlineMillis - nowMillis));
  return leftMillis < 2 ** 32 ? leftMillis : 0;
}

/** A server that is merely busy may refuse a call with less time left than this, milliseconds. */
const shortMillis = 250;

/** The error that best explains why a call keeps failing: the newest, unless that only says that
 * the call's last repeat had too little time. */
export function bestReason(before: ErrorInfo | undefined, error: ErrorInfo, leftMillis: number) {
  return error.code === 'OVERLOADED' && leftMillis < shortMillis ? (before ?? error) : error;
}
