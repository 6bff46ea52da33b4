/**
 * Decides whether a server may answer from its own state, without asking the leader. Clients of
 * etcd read their own writes like this, and begin watches there. Source: docs/adr/0025.
 *
 * Invariant: while `isCurrent`, the server has applied everything that it has shown to a client,
 * also in an earlier run.
 */

import type { Clock, Timer } from '../../base/clock.js';
import type { ErrorInfo } from '../../base/errors.js';
import type { ReplicaApi } from '../../replica/api.js';
import { noKeys } from '../../state/commands/built-commands.js';
import type { ServerSession } from './server-session.js';

/** The pause after a barrier has failed, milliseconds. */
const pauseMillis = 100;

/** Knows whether this server has applied everything that it has shown to a client. */
export class LocalState {
  readonly #replica: ReplicaApi;
  readonly #session: ServerSession;
  readonly #clock: Clock;
  /** A restarted server begins at its last snapshot, and applies the rest when it has a leader. */
  #hasCaughtUp = false;
  #isStopped = false;
  #timer: Timer | null = null;

  constructor(replica: ReplicaApi, session: ServerSession, clock: Clock) {
    this.#replica = replica;
    this.#session = session;
    this.#clock = clock;
  }

  /** Whether this server has been up to date since its start. */
  get hasCaughtUp(): boolean {
    return this.#hasCaughtUp;
  }

  /** Whether reads would wait for long: after the start, and while a snapshot is on its way. */
  get isCatchingUp(): boolean {
    return !this.#hasCaughtUp || this.#replica.isBehindSnapshot;
  }

  /** The last entry whose reply this server has passed on to a client without a session. */
  get answeredIndex(): number {
    return this.#session.answeredIndex;
  }

  /** False after the start, and after a write was answered that this server has not applied. */
  get isCurrent(): boolean {
    return this.#hasCaughtUp && this.#replica.appliedIndex >= this.#session.answeredIndex;
  }

  /** Catches up now, and not at the first read: by then the cluster may have lost its quorum. */
  start(caughtUp?: () => void): void {
    this.catchUp((error) => {
      if (this.#isStopped) return;
      if (error === null) caughtUp?.();
      else this.#timer = this.#clock.after(pauseMillis, () => this.start(caughtUp));
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** Catches up if there is a leader. An operator must be able to log in while there is none. */
  catchUpIfLed(then: () => void): void {
    if (this.#replica.leaderless() === null) this.catchUp(() => then());
    else then();
  }

  /** Answers null once this server has applied everything that is committed now. */
  catchUp(answer: (error: ErrorInfo | null) => void): void {
    this.#replica.readKeys(noKeys, 'linearizable', (outcome) => {
      this.#hasCaughtUp ||= outcome.ok;
      answer(outcome.ok ? null : outcome.error);
    });
  }
}
