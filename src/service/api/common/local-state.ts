/**
 * Decides whether a server may answer from its own state, without asking the leader. Clients of
 * etcd read their own writes by such local reads, and begin their watches at the local state.
 * Source: docs/adr/0025.
 *
 * Invariant: while `isCurrent`, the server has applied everything that it has shown to a client,
 * also before a restart.
 */

import type { Clock, Timer } from '../../../core/base/clock.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import type { ReplicaApi } from '../../serving/api.ts';
import { noKeys } from '../../state/commands/built-commands.ts';
import type { ServerSession } from './server-session.ts';

/** The pause before the next try after a linearizable read for catching up has failed,
 * milliseconds. */
const pauseMillis = 100;

/** The error for catching up while `ReplicaApi.isAuthDue`. */
const authIsDue: ErrorInfo = {
  code: 'NO_LEADER',
  message:
    'the cluster is turning authentication on after an upgrade: try again, or use the secret',
};

/** Knows whether this server has applied everything that it has shown to a client. */
export class LocalState {
  readonly #replica: ReplicaApi;
  readonly #session: ServerSession;
  readonly #clock: Clock;
  /** False until the first linearizable read has succeeded. A restarted server begins with an older
   * state, and applies the end of its log only when it has a leader. */
  #hasCaughtUp = false;
  /** The value of `ReplicaApi.longOutages` when the last successful catching up began. */
  #outagesSeen = 0;
  /** The callbacks of `whenCaughtUp` that wait. */
  readonly #waiting: (() => void)[] = [];
  #isStopped = false;
  #timer: Timer | null = null;

  constructor(replica: ReplicaApi, session: ServerSession, clock: Clock) {
    this.#replica = replica;
    this.#session = session;
    this.#clock = clock;
  }

  /** Whether this server has been up to date with the cluster at least once since its start. */
  get hasCaughtUp(): boolean {
    return this.#hasCaughtUp;
  }

  /** Whether this server has had no leader for long, and has not caught up since. A leader alone
   * does not end that: the server must first apply what it has missed. */
  get isCutOff(): boolean {
    return this.#replica.longOutages > this.#outagesSeen;
  }

  /** Whether linearizable reads would wait for long: until this server has first caught up, and
   * while it receives a snapshot. */
  get isCatchingUp(): boolean {
    return !this.#hasCaughtUp || this.#replica.isBehindSnapshot;
  }

  /** The index of the last log entry whose reply this server has passed on to a client without a
   * session of its own. This server may not have applied that entry yet. */
  get answeredIndex(): number {
    return this.#session.answeredIndex;
  }

  /** Whether the local state contains all that this server has shown to clients. False after the
   * start, and after a write was answered that this server has not applied yet. */
  get isCurrent(): boolean {
    return this.#hasCaughtUp && this.#replica.appliedIndex >= this.#session.answeredIndex;
  }

  /** Begins to catch up with the cluster. Waiting for the first read would be too late: by then the
   * cluster may have lost its quorum. */
  start(caughtUp = (): void => undefined): void {
    this.whenCaughtUp(caughtUp);
  }

  /** Tries to catch up with the cluster until that succeeds, and then calls `caughtUp`. */
  whenCaughtUp(caughtUp: () => void): void {
    if (this.#waiting.push(caughtUp) === 1) this.#keepTrying();
  }

  #keepTrying(): void {
    this.catchUp((error) => {
      if (this.#isStopped) return;
      if (error === null) for (const caughtUp of this.#waiting.splice(0)) caughtUp();
      else this.#timer = this.#clock.after(pauseMillis, () => this.#keepTrying());
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** Catches up with the cluster if there is a leader, and calls `then` in any case. An operator
   * must be able to log in while there is no leader. */
  catchUpIfLed(then: () => void): void {
    if (this.#replica.leaderless() === null) this.catchUp(() => then());
    else then();
  }

  /** Makes an empty linearizable read. `answer` gets null once this server has applied everything
   * that is committed now, or else the error of the read. A state that still lacks its
   * authentication does not count, because no permission can be checked by it. */
  catchUp(answer: (error: ErrorInfo | null) => void): void {
    const { longOutages } = this.#replica;
    this.#replica.readKeys(noKeys, 'linearizable', (outcome) => {
      if (outcome.ok && this.#replica.isAuthDue) return answer(authIsDue);
      if (outcome.ok) this.#outagesSeen = Math.max(this.#outagesSeen, longOutages);
      this.#hasCaughtUp ||= outcome.ok;
      answer(outcome.ok ? null : outcome.error);
    });
  }
}
