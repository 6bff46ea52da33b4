/**
 * One run of an entity's method or alarm, as the calls that it makes see it.
 *
 * Those calls get ids that follow from the id of the turn's own call, so a turn that is repeated
 * after a crash repeats none of their writes. They also name the turns that wait for them. An owner
 * that finds its own running turn among those has found a deadlock (edge chasing, as by Chandy,
 * Misra and Haas).
 */

import { AsyncLocalStorage } from 'node:async_hooks';
import { hash, randomUUID } from 'node:crypto';

/** The turn to which the running code belongs. It may have ended, if the code runs in a timer. */
export const currentTurn = new AsyncLocalStorage<Turn>();

/** What a turn runs for. */
interface Purpose {
  /** The set and the id of the entity. */
  readonly address: string;
  /** Names the call among those of the entity. */
  readonly call: string;
  /** How long the call may be repeated, milliseconds. */
  readonly keepMillis: number;
  /** Aborted when the entity's shard is to move. */
  readonly stopping: AbortSignal;
  /** Aborted when the shard is lost. The turn may then have an old state, and must not call. */
  readonly lost: AbortSignal;
  /** What waits for the entity now, as in `waiting` of a request. */
  readonly waiting: () => readonly string[];
}

/** One run of a method or an alarm. */
export class Turn {
  readonly id = randomUUID();
  readonly purpose: Purpose;
  isRunning = true;
  /** Whether a call of this turn has failed only because the program stops. Nothing of the turn is
   * stored then, and the next owner repeats it. */
  isCut = false;
  /** How often the turn has made each call. */
  #made: Map<string, number> | undefined;

  constructor(purpose: Purpose) {
    this.purpose = purpose;
  }

  get callId(): string {
    return hash('sha256', `${this.purpose.address}\n${this.purpose.call}`, 'base64url');
  }

  /** Names the next call of this turn. Only the same method with the same argument gets the same
   * name in a repeat, which may take another path than the first run. */
  nameOf(address: string, method: string, argument: Uint8Array): string {
    const call = [this.callId, address, method, hash('sha256', argument)].join('\n');
    this.#made ??= new Map();
    const number = (this.#made.get(call) ?? 0) + 1;
    this.#made.set(call, number);
    return hash('sha256', `${call}\n${number}`, 'base64url');
  }
}
