/**
 * What a client does after an error that is not final: ask again here or elsewhere, and when.
 * Delays are random, so that clients with the same error do not all return at once. Only
 * arithmetic: the request or session that was rejected sends the next attempt. The codes and their
 * `retry` are in base/errors.
 */

import { type ErrorCode, type ErrorInfo, errorTable } from '../../base/errors.js';
import type { Rng } from '../../base/rng.js';

/** The next attempt. */
export interface NextStep {
  /** Whether to ask another server, not this one. */
  readonly move: boolean;
  /** The earliest time of the next attempt, milliseconds from now. */
  readonly delayMillis: number;
}

/** Errors of the server in use: any other may do better. */
const errorsOfServer: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'NOT_LEADER',
  'STOPPING',
  'BEHIND',
  'NOT_MEMBER',
  'WRONG_CLUSTER',
  'DAMAGED',
  'DISK_FAILED',
]);

/** After this many answers without a leader, about a second's worth, the client asks another
 * server: this one may be cut off. Not earlier: a server that notices this sends its clients away,
 * and moves during a short election would cost a handshake for every client. */
const leaderlessMax = 28;

const retryMillisFirst = 10;
const retryMillisMax = 500;

/** Whether an error is final, unlike "not now" and "not here". UPGRADE_PENDING is: an operator's
 * upgrade takes too long to wait for it, or to block later writes. */
export function isFinal(code: ErrorCode): boolean {
  if (code === 'UPGRADE_PENDING') return true;
  return errorTable[code].retry === 'never' && !errorsOfServer.has(code);
}

/** The same for a follow or a watch. OVERLOADED is final too if `expected` has the limit of this
 * client: only the program can end a follow or watch. */
export function isFinalForReader({ code, expected }: ErrorInfo): boolean {
  return isFinal(code) || (code === 'OVERLOADED' && expected !== undefined);
}

/**
 * The next attempt after an error that is not final.
 * @param failures the number of failures in a row, with this one.
 */
export function nextStep(error: ErrorInfo, failures: number, rng: Rng): NextStep {
  const grown = grownMillis(failures);
  if (errorsOfServer.has(error.code)) {
    // Ask the next server at once. `Targets` pauses after a whole round without success.
    return { move: true, delayMillis: 0 };
  }
  switch (error.code) {
    case 'OVERLOADED': {
      // Not before the time that the server named, and not all clients at once.
      const { retryAfterMillis } = error;
      const delayMillis =
        retryAfterMillis === undefined
          ? withJitter(grown, rng)
          : rng.between(retryAfterMillis, 2 * retryAfterMillis);
      return { move: false, delayMillis };
    }
    case 'NO_LEADER':
      // This server has waited seconds for a leader that it knows, and would do so again.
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

/** The same for a command. Every server passes commands to the leader, so a full disk is no error
 * of the server in use. Another one would answer the same, and a move would interrupt all requests
 * here. */
export function nextStepOfCommand(error: ErrorInfo, failures: number, rng: Rng): NextStep {
  if (error.code !== 'DISK_FAILED') return nextStep(error, failures, rng);
  return { move: false, delayMillis: withJitter(grownMillis(failures), rng) };
}

/** `BatchCall.timeout_millis` of a call that is sent now. Both times are monotonic milliseconds. */
export function timeoutOf(deadlineMillis: number, nowMillis: number): number {
  const leftMillis = Math.max(1, Math.ceil(deadlineMillis - nowMillis));
  return leftMillis < 2 ** 32 ? leftMillis : 0;
}

function grownMillis(failures: number): number {
  return Math.min(retryMillisFirst * 2 ** Math.min(failures - 1, 8), retryMillisMax);
}

/** A random time, at least half of the given one. */
export function withJitter(fullMillis: number, rng: Rng): number {
  return rng.between(Math.ceil(fullMillis / 2), fullMillis);
}
