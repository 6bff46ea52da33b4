/**
 * The client's side of a session. It connects the backlog and the link to a `SessionSender`, which
 * numbers and repeats the writes. This file decides when to repeat and where, and what callers are
 * told.
 *
 * Invariants: callers get results in order. A write whose caller gave up is in doubt only while it
 * is in the sender; afterwards it cannot take effect.
 */

import type { Clock, Timer } from '../../../core/base/clock.ts';
import { Queue } from '../../../core/base/collections/queue.ts';
import {
  type ErrorInfo,
  errorTable,
  outageCodes,
  QuorateError,
} from '../../../core/base/errors.ts';
import type { Rng } from '../../../core/base/rng.ts';
import { SessionSender } from '../../model/sessions/session-sender.ts';
import { methods, responseOf } from '../../proto/client/api.ts';
import type { ClientSettings } from '../options.ts';
import {
  Backlog,
  type Caller,
  type CommandOwner,
  type Outcome,
  type SessionCommand,
  type Work,
} from './backlog.ts';
import type { ClusterMove } from './cluster-binding.ts';
import type { Receiver, Reply } from './connection.ts';
import type { Link, LinkUserDeps } from './link.ts';
import { bestReason, isFinal, nextStepOfCommand, timeoutOf } from './routing.ts';

/**
 * After this many rounds of repeats without progress, the session repeats only its first write.
 * Each copy takes a log entry, so more copies would keep a slow cluster slow.
 */
const fullRoundsMax = 2;

const disconnected: ErrorInfo = { code: 'DISCONNECTED', message: 'the connection has ended' };

/** The one session of a client, opened by its first write. */
export class Session implements CommandOwner {
  /** The positions of writes that may still take effect although their callers have given up. */
  readonly doubts = new Set<number>();
  readonly #settings: ClientSettings;
  readonly #link: Link;
  readonly #clock: Clock;
  readonly #rng: Rng;
  readonly #waiting: Backlog;
  readonly #sender: SessionSender<SessionCommand>;
  readonly #doubtsEnded: () => void;
  #sentBytes = 0;
  #isRegistering = false;
  #willPump = false;
  /** The timer of the pause after an error; null: the session is not pausing. */
  #retryTimer: Timer | null = null;
  #failures = 0;
  /** Ends the wait of `drain`; null: the session does not wait. */
  #drained: (() => void) | null = null;
  /**
   * For each call of `hold` that is not released: the position of the first write that it holds
   * back. In ascending order.
   */
  readonly #holds = new Queue<number>();
  /** The last error that caused a retry. Callers that time out get it. */
  #error: ErrorInfo | null = null;
  /**
   * The first error in the current round of sending the writes in flight; null: none. It decides
   * when, and at which server, the writes are repeated.
   */
  #roundError: ErrorInfo | null = null;

  /** @param doubtsEnded called when writes are no longer in doubt */
  constructor(settings: ClientSettings, deps: LinkUserDeps, doubtsEnded: () => void) {
    this.#doubtsEnded = doubtsEnded;
    this.#settings = settings;
    this.#link = deps.link;
    this.#clock = deps.clock;
    this.#rng = deps.rng;
    this.#waiting = new Backlog(settings, this);
    this.#sender = new SessionSender<SessionCommand>(
      {
        hasRoom: () => this.#drained === null && this.#link.window.hasRoom('write'),
        next: () => this.#next(),
        send: (command, { session, sequence, acknowledgedBelow }) => {
          const { method, request } = command.call;
          const [id, skip] = [this.#link.expect(command), command.isSkipped];
          // A skip has no time limit, because all later writes wait for it.
          const nowMillis = this.#clock.monotonicMillis();
          const timeoutMillis = skip ? 0 : timeoutOf(command.deadlineMillis, nowMillis);
          this.#link.post({
            id,
            method,
            request,
            session,
            sequence,
            acknowledgedBelow,
            skip,
            timeoutMillis,
          });
        },
        decide: (command, error) => this.#decide(command, error),
        finished: (command, why) => this.#finished(command, why),
        takeBack: (commands) => {
          for (const command of commands) this.#left(command);
          this.#waiting.takeBack(commands);
        },
        roundEnded: () => this.#continueAfter(this.#roundError),
      },
      { writesMax: settings.inflightCommandsMax, fullRoundsMax },
    );
  }

  /** The number of the open session; 0: none. */
  get id(): number {
    return this.#sender.session;
  }

  /** Bytes of all writes without an outcome. */
  get bytes(): number {
    return this.#sentBytes + this.#waiting.bytes;
  }

  /** Bytes of the writes that were sent, and have no outcome. */
  get sentBytes(): number {
    return this.#sentBytes;
  }

  /** Whether any write, sent or not, has no outcome yet. */
  get isBusy(): boolean {
    return this.#sender.writes.length > 0 || this.#waiting.length > 0;
  }

  /** Whether a caller still waits for any write. */
  get isAwaited(): boolean {
    return this.#waiting.length > 0 || [...this.#sender.writes].some(isWanted);
  }

  /** Why writes have no outcome, one line. */
  get trouble(): string {
    return this.#error?.message ?? this.#silence;
  }

  /** Queues a write. The caller's waiter gets the outcome later. */
  submit(work: Work, caller: Caller): void {
    if (this.#waiting.add(work, caller)) this.#pumpSoon();
  }

  /** Holds back the writes that are submitted from now on, until the matching call of `release`. */
  hold(): void {
    this.#holds.push(this.#waiting.nextPosition);
  }

  /** Undoes the oldest call of `hold`, so that the writes that it held back can be sent. */
  release(): void {
    this.#holds.shift();
    if (this.isBusy) this.#pumpSoon();
  }

  /**
   * Sends no more writes until those in flight are answered, and then calls `then`. A move to
   * another server at that moment repeats no write.
   * @param millisMax the longest wait
   */
  drain(millisMax: number, then: () => void): void {
    if (this.#sender.inFlight === 0 || this.#drained !== null) return then();
    const end = (): void => {
      if (this.#drained !== end) return;
      this.#drained = null;
      late.cancel();
      then();
      if (this.isBusy) this.#pumpSoon();
    };
    const late = this.#clock.after(millisMax, end);
    this.#drained = end;
  }

  closed(): void {
    if (this.#drained !== null) this.#clock.afterTurn(this.#drained);
    this.#isRegistering = false;
    for (const command of this.#sender.writes) {
      if (command.isInFlight) this.#sender.failed(command, disconnected);
    }
  }

  /**
   * Called when the client has moved to another cluster. Ends the session, because the new cluster
   * does not know which writes were sent to the old one.
   */
  moved({ reason }: ClusterMove): void {
    this.#sender.end(`${reason}, during this write`);
  }

  /** Fails all writes, for good. */
  end(error: QuorateError): void {
    this.#retryTimer?.cancel();
    this.failAll(error);
  }

  /**
   * Fails all callers. Sent writes are still repeated, because later writes must follow them in
   * sequence.
   */
  failAll(error: QuorateError): void {
    for (const command of this.#sender.writes) command.fail(error);
    this.#waiting.failAll(new QuorateError('STOPPING', `${error.message}: nothing was written`));
  }

  /** Handles the server's reply to a write. Only `SessionCommand` calls this. */
  replied(command: SessionCommand, reply: Reply): void {
    const { error } = reply;
    // The rest of the server's message is delivered before the connection is replaced.
    if (this.#drained !== null && this.#sender.inFlight === 1) this.#clock.afterTurn(this.#drained);
    if (error !== null && !reply.isApplied) return this.#sender.failed(command, error);
    command.outcome = outcomeOf(command, reply);
    this.#failures = 0;
    this.#error = null;
    this.#link.served('write');
    this.#sender.applied(command);
    if (this.isBusy) this.#pumpSoon();
  }

  #pumpSoon(): void {
    if (!this.#link.isOpen) return this.#link.open();
    if (this.#willPump) return;
    this.#willPump = true;
    this.#clock.afterTurn(() => {
      this.#willPump = false;
      this.pump();
    });
  }

  /** Sends what may be sent now. Opens the session first, if there is none. */
  pump(): void {
    if (this.#retryTimer || !this.#link.isWritable || !this.isBusy) return;
    this.#link.postNow(() => {
      if (this.id !== 0) this.#sender.pump();
      else if (!this.#isRegistering) this.#register();
    });
  }

  #next(): SessionCommand | undefined {
    if (this.#sentBytes >= this.#settings.inflightBytesMax) return undefined;
    const firstHeld = this.#holds.at(0) ?? Number.POSITIVE_INFINITY;
    const command = this.#waiting.shift(firstHeld);
    this.#sentBytes += command?.bytes ?? 0;
    return command;
  }

  #register(): void {
    if (!this.#link.window.hasRoom('request')) return;
    this.#isRegistering = true;
    const receiver: Receiver = { kind: 'request', replied: (reply) => this.#registered(reply) };
    this.#link.post({ id: this.#link.expect(receiver), method: methods.openSession.name });
  }

  #registered({ error, response }: Reply): void {
    this.#isRegistering = false;
    if (error === null) {
      this.#sender.session = responseOf(methods.openSession.responseType, response).session;
      this.#failures = 0;
      this.#link.served();
      this.pump();
    } else if (isFinal(error.code)) this.#waiting.failAll(QuorateError.from(error));
    else {
      this.#error = error;
      this.#continueAfter(error);
    }
  }

  #decide(command: SessionCommand, error: ErrorInfo): 'repeat' | 'skip' {
    const { code } = error;
    // These errors only follow from another failure. They say nothing about this write or the
    // server, so they do not affect when and where it is repeated.
    if (error === disconnected || code === 'OUT_OF_ORDER' || code === 'SESSION_EXPIRED') {
      return 'repeat';
    }
    // The rest of a batch keeps its sequence number, and so its place among the writes.
    const { bytes } = command;
    const goesOn = !command.mayBeApplied && command.refuseLarge(error);
    this.#sentBytes -= bytes - command.bytes;
    if (goesOn) return 'repeat';
    // A write without a caller must not block the writes behind it. Unless there is an outage, the
    // cluster may take those, such as the trim that frees space on a full disk.
    const isInTheWay = !outageCodes.has(code) && !isWanted(command) && !command.isSkipped;
    if (isFinal(code) || isInTheWay) {
      // An earlier copy of the write may have been applied, for example before the store was full.
      // So the caller gets the error only when the reply to the skip shows that none was.
      if (command.mayBeApplied) command.error ??= error;
      else command.fail(QuorateError.from(error));
      return 'skip';
    }
    const leftMillis = command.deadlineMillis - this.#clock.monotonicMillis();
    this.#error = bestReason(this.#error ?? undefined, error, leftMillis);
    this.#roundError ??= error;
    return 'repeat';
  }

  /**
   * Repeats the writes after a pause, or moves to another server, as the error requires.
   * @param error null: there is no reason to wait
   */
  #continueAfter(error: ErrorInfo | null): void {
    this.#roundError = null;
    if (!this.#link.isOpen) return;
    const step = error && nextStepOfCommand(error, ++this.#failures, this.#rng);
    if (error && step?.move) return this.#link.move(error.message);
    this.#retryTimer = this.#clock.after(step?.delayMillis ?? 0, () => this.resume());
  }

  /** Sends all writes without an outcome again, in order: after a pause, or on a new stream. */
  resume(): void {
    this.#retryTimer?.cancel();
    this.#retryTimer = null;
    this.#sender.resume();
    if (this.isBusy) this.#pumpSoon();
  }

  #finished(command: SessionCommand, why: string): void {
    this.#left(command);
    if (command.outcome !== null) return command.resolve(command.outcome);
    const message = `${why}; it may or may not have been done: read the data to find out`;
    command.fail(new QuorateError('SESSION_EXPIRED', message));
  }

  /**
   * Stops counting a command as in flight: it was executed, or never will be under its sequence
   * number.
   */
  #left({ bytes, position }: SessionCommand): void {
    this.#sentBytes -= bytes;
    // The callback is deferred, because it sends reads. During a move to another cluster, no
    // request may be sent yet.
    if (this.doubts.delete(position)) this.#clock.afterTurn(this.#doubtsEnded);
  }

  /**
   * Fails callers that timed out. Sent commands stay, because later commands need their sequence
   * numbers to be used.
   */
  expire(nowMillis: number): void {
    const { window } = this.#link;
    const marginMillis = window.marginMillis(nowMillis);
    this.#waiting.expire(
      nowMillis,
      marginMillis,
      () => window.expired(nowMillis) ?? this.#lateness(),
    );
    for (const command of this.#sender.writes) {
      if (command.deadlineMillis > nowMillis || !isWanted(command)) continue;
      const why = this.trouble;
      const message = `the write was not confirmed in time; it may still take effect (${why})`;
      this.doubts.add(command.position);
      command.fail(new QuorateError('TIMEOUT', message));
    }
  }

  #lateness(): QuorateError {
    const { lostCluster, isOpen, leaveReason } = this.#link;
    const isUnreachable = !isOpen && leaveReason === null && this.#error === null;
    if (lostCluster || isUnreachable) return this.#link.unserved('nothing was written');
    // An answer of a server explains more than a failed connection to the next one.
    const { code, message, ...hints } = this.#error ?? noLeader;
    if (errorTable[code].retry === 'session') {
      // The last error says that an earlier command is in doubt. This write was never sent, so its
      // caller must not get that code.
      return new QuorateError('NO_LEADER', 'nothing was written (the leader did not answer)');
    }
    const text = `nothing was written (${message ?? this.#silence})`;
    return new QuorateError(isOpen ? code : 'NO_LEADER', text, hints);
  }

  get #silence(): string {
    const { isOpen, leaveReason, address, trouble } = this.#link;
    return isOpen && leaveReason === null ? `no answer from ${address}` : trouble;
  }
}

const noLeader = { code: 'NO_LEADER', message: null } as const;

function isWanted({ waiters }: SessionCommand): boolean {
  return waiters.length > 0;
}

/** Decodes the reply to a write. @throws ProtobufError */
function outcomeOf(command: SessionCommand, { error, response, isSkipped }: Reply): Outcome {
  // If a skipped command has no stored error, its callers have already been failed.
  if (isSkipped) return { error: command.error ?? { code: 'TIMEOUT', message: 'it was skipped' } };
  return error ? { error } : { response: responseOf(command.call.responseType, response) };
}
