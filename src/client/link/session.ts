/**
 * The client's side of a session. Writes get sequence numbers in the order of the calls, and many
 * are in flight at once. After the loss of a server, leader or stream, they are sent again in order
 * from the first one in doubt (go-back-n). The machine executes each once, so repeats are harmless.
 *
 * Invariants: `#sent` has consecutive sequence numbers, from the lowest whose caller has no result.
 * A number is never given to a second command. Callers get results in order. A write whose
 * caller gave up is in doubt only while it is in `#sent`; afterwards it cannot take effect.
 * Source: Raft thesis 6.3; the server's side is machine/sessions/sessions.
 */

import type { Clock, Timer } from '../../base/clock.js';
import { type ErrorInfo, errorTable, QuorateError } from '../../base/errors.js';
import { Queue } from '../../base/queue.js';
import type { Rng } from '../../base/rng.js';
import { transmissionMillis } from '../../base/transmission-time.js';
import { methods, responseOf } from '../../wire/client/api.js';
import type { ClientSettings } from '../options.js';
import {
  Backlog,
  type Caller,
  type CommandOwner,
  type Outcome,
  type SessionCommand,
  type Work,
} from './backlog.js';
import type { ClusterMove } from './cluster-binding.js';
import type { Link, Receiver, Reply } from './link.js';
import type { RequestsDeps } from './requests.js';
import { isFinal, nextStepOfCommand } from './routing.js';
import type { Targets } from './search.js';

/** After this many `attemptTimeoutMillis` without an answer to a command, the server is left. */
const hangingAttempts = 3;
const timeoutDoublingsMax = 4;

/** After this many attempts without any outcome, only the first open command is sent, until it has
 * one. Each copy takes an entry of the log, so more copies would keep a slow cluster slow. */
const fullAttemptsMax = 2;

/** The one session of a client, opened by its first write. */
export class Session implements CommandOwner {
  readonly #settings: ClientSettings;
  readonly #link: Link;
  readonly #clock: Clock;
  readonly #targets: Targets;
  readonly #rng: Rng;
  /** Commands that were never sent. */
  readonly #waiting: Backlog;
  /** Commands that were sent at least once, by sequence number. */
  readonly #sent = new Queue<SessionCommand>();
  /** Position in `#sent` of the next command to send (again). */
  #next = 0;
  #sentBytes = 0;
  /** The session's number; 0: none is open. */
  #session = 0;
  #lastSequence = 0;
  #registering = false;
  #pumping = false;
  /** Set while the session pauses after an error. */
  #again: Timer | null = null;
  #failures = 0;
  #hangs = 0;
  /** How often the first open command was sent since the last outcome. */
  #attempts = 0;
  /** For each hold, the position of the first command that it holds back; ascending. */
  readonly #holds = new Queue<number>();
  /** The last command in `#sent` that is in doubt. */
  #doubt: SessionCommand | null = null;
  readonly #settled: () => void;
  /** The last error that caused a retry. Callers that time out get it. */
  #error: ErrorInfo | null = null;

  /** @param settled called when writes are no longer in doubt */
  constructor(settings: ClientSettings, deps: RequestsDeps, settled: () => void) {
    this.#settled = settled;
    this.#settings = settings;
    this.#link = deps.link;
    this.#clock = deps.clock;
    this.#targets = deps.targets;
    this.#rng = deps.rng;
    this.#waiting = new Backlog(settings, this);
  }

  /** The number of the open session; 0: none. */
  get id(): number {
    return this.#session;
  }

  /** Bytes of all writes without an outcome. */
  get bytes(): number {
    return this.#sentBytes + this.#waiting.bytes;
  }

  /** Whether commands are without an outcome. */
  get isBusy(): boolean {
    return this.#sent.length > 0 || this.#waiting.length > 0;
  }

  /** Whether a caller still waits for one of them. */
  get isAwaited(): boolean {
    if (this.#waiting.length > 0) return true;
    for (let place = 0; place < this.#sent.length; place++) {
      if ((this.#sent.at(place) as SessionCommand).waiters.length > 0) return true;
    }
    return false;
  }

  /** The last write that may still take effect although its caller has given up; null: none. All
   * earlier writes are settled before it. */
  get doubt(): SessionCommand | null {
    return this.#doubt;
  }

  /** Why writes have no outcome, one line. */
  get trouble(): string {
    return this.#error?.message ?? this.#silence;
  }

  /** Queues a write. The caller's waiter gets the outcome later. */
  submit(work: Work, caller: Caller): void {
    if (this.#waiting.add(work, caller)) this.#pumpSoon();
  }

  /** Holds back the writes that are submitted from now on. */
  hold(): void {
    this.#holds.push(this.#waiting.nextPosition);
  }

  /** Ends the oldest hold. */
  release(): void {
    this.#holds.shift();
    if (this.isBusy) this.#pumpSoon();
  }

  /** A new stream is open: everything without an outcome is sent again, in order. */
  opened(): void {
    this.#again?.cancel();
    this.#again = null;
    this.#next = 0;
    this.#pumpSoon();
  }

  closed(): void {
    this.#registering = false;
    for (let place = 0; place < this.#sent.length; place++) {
      (this.#sent.at(place) as SessionCommand).id = 0;
    }
  }

  /** The stream accepts requests again. */
  drained(): void {
    this.#pump();
  }

  /** Called regularly: fails callers that timed out, and leaves a server on which commands hang. */
  check(nowMillis: number): void {
    this.#expire(nowMillis);
    const head = this.#sent.at(0);
    if (!head || head.id === 0 || !this.#link.isOpen) return;
    const answerMillis = hangingAttempts * this.#settings.attemptTimeoutMillis;
    const doublings = Math.min(this.#hangs, timeoutDoublingsMax);
    const waitLimitMillis = (answerMillis + transmissionMillis(this.#sentBytes)) * 2 ** doublings;
    if (nowMillis - head.sentMillis < waitLimitMillis) return;
    this.#hangs += 1;
    this.#link.move('writes are not answered');
  }

  /** Fails all writes, for good. */
  end(error: QuorateError): void {
    this.#again?.cancel();
    for (const command of this.#sent.drain()) drop(command, error);
    this.#waiting.failAll(new QuorateError('STOPPING', `${error.message}: nothing was written`));
  }

  /** For Backlog only. */
  doubted(command: SessionCommand): void {
    command.isInDoubt = true;
    if (command.sequence > (this.#doubt?.sequence ?? 0)) this.#doubt = command;
  }

  /** For SessionCommand only. */
  replied(command: SessionCommand, reply: Reply, id: number): void {
    // It was taken back and has no sequence number: this reply is for an obsolete copy.
    if (command.isGone || command.outcome || command.sequence === 0) return;
    const { error } = reply;
    if (reply.isApplied || error === null) this.#done(command, outcomeOf(command, reply));
    else if (error.code !== 'SESSION_EXPIRED') this.#notApplied(command, error, id);
    // An older copy may belong to an older session.
    else if (command.id === id) this.#sessionUnknown(command);
  }

  /** A copy of this command has left no trace in the session. */
  #notApplied(command: SessionCommand, error: ErrorInfo, id: number): void {
    // Another copy may have been applied before the login ended.
    if (isOfLogin(error) && command.copies > 1) this.#sessionExpired(error.message);
    // It is about a copy from before the command was skipped.
    else if (command.isSkipped && command.id !== id) return;
    else if (isFinal(error.code)) this.#skip(command, error);
    // An error of an older copy says nothing about the newer one.
    else if (command.id !== id) return;
    else if (isGivenUp(command, error)) this.#skip(command, error);
    else this.#rejected(command, error);
  }

  #pumpSoon(): void {
    if (!this.#link.isOpen) {
      this.#link.open();
      return;
    }
    if (this.#pumping) return;
    this.#pumping = true;
    this.#clock.afterTurn(() => {
      this.#pumping = false;
      this.#pump();
    });
  }

  /** Sends what may be sent: first the repeats, then new commands. */
  #pump(): void {
    if (this.#again || !this.#link.isWritable || !this.isBusy) return;
    if (this.#session === 0) {
      this.#register();
      return;
    }
    const nowMillis = this.#clock.monotonicMillis();
    if (this.#next === 0) this.#attempts = this.#sent.length === 0 ? 1 : this.#attempts + 1;
    const most = this.#attempts > fullAttemptsMax ? 1 : this.#settings.inflightCommandsMax;
    for (; this.#next < Math.min(this.#sent.length, most); this.#next++) {
      const command = this.#sent.at(this.#next) as SessionCommand;
      if (command.outcome === null) this.#transmit(command, nowMillis);
    }
    const { inflightBytesMax } = this.#settings;
    const hasSpace = (): boolean => this.#sent.length < most && this.#sentBytes < inflightBytesMax;
    const firstHeld = this.#holds.at(0) ?? Number.POSITIVE_INFINITY;
    while (hasSpace()) {
      const command = this.#waiting.shift(firstHeld);
      if (!command) break;
      this.#sentBytes += command.bytes;
      this.#lastSequence += 1;
      command.sequence = this.#lastSequence;
      this.#sent.push(command);
      this.#transmit(command, nowMillis);
      this.#next += 1;
    }
    this.#link.flush();
  }

  #transmit(command: SessionCommand, nowMillis: number): void {
    command.sentMillis = nowMillis;
    command.copies += 1;
    command.id = this.#link.expect(command);
    const { id, call, sequence, isSkipped: skip } = command;
    const { method, request } = call;
    const acknowledgedBelow = (this.#sent.at(0) as SessionCommand).sequence;
    const session = this.#session;
    this.#link.post({ id, method, request, session, sequence, acknowledgedBelow, skip });
  }

  #register(): void {
    if (this.#registering) return;
    this.#registering = true;
    const receiver: Receiver = { manner: 'request', replied: (reply) => this.#registered(reply) };
    this.#link.post({ id: this.#link.expect(receiver), method: methods.openSession.name });
    this.#link.flush();
  }

  #registered({ error, response }: Reply): void {
    this.#registering = false;
    if (error === null) {
      this.#session = responseOf(methods.openSession.responseType, response).session;
      this.#failures = 0;
      this.#link.served();
      this.#pump();
      return;
    }
    if (!isFinal(error.code)) {
      this.#goOn(error, 0);
      return;
    }
    this.#waiting.failAll(QuorateError.from(error));
  }

  #done(command: SessionCommand, outcome: Outcome): void {
    command.outcome = outcome;
    this.#failures = 0;
    this.#hangs = 0;
    this.#attempts = 0;
    this.#error = null;
    this.#link.served();
    for (let head = this.#sent.at(0); head?.outcome; head = this.#sent.at(0)) {
      this.#sent.shift();
      this.#sentBytes -= head.bytes;
      if (this.#next > 0) this.#next -= 1;
      head.isGone = true;
      head.settle(head.outcome);
      if (head.isInDoubt) this.#endDoubts([head]);
    }
    if (this.#waiting.length > 0 || this.#next < this.#sent.length) this.#pumpSoon();
  }

  /** These commands were executed, or never will be. */
  #endDoubts(commands: readonly SessionCommand[]): void {
    for (const command of commands) command.isInDoubt = false;
    if (!this.#doubt?.isInDoubt) this.#doubt = null;
    // Not at once: during a move to another cluster, no request may be sent yet.
    this.#clock.afterTurn(this.#settled);
  }

  /** Not executed, but not rejected for good. All later commands are in doubt too. */
  #rejected(command: SessionCommand, error: ErrorInfo): void {
    command.id = 0;
    const { expected } = error;
    const first = (this.#sent.at(0) as SessionCommand).sequence;
    if (expected !== undefined && expected < first) {
      // The state machine awaits a command whose reply we have: the session is not ours any more.
      this.#sessionExpired();
      return;
    }
    this.#goOn(error, (expected ?? command.sequence) - first);
  }

  /** Continues after an error: sends again from `place` on. */
  #goOn(error: ErrorInfo, place: number): void {
    // OUT_OF_ORDER only follows from the error of an earlier command.
    if (error.code !== 'OUT_OF_ORDER') this.#error = error;
    this.#next = Math.min(this.#next, place);
    // The errors of all commands in flight count as one failure.
    if (this.#again) return;
    this.#failures += 1;
    const step = nextStepOfCommand(error, this.#failures, this.#rng);
    if (error.leader) this.#targets.recommend(error.leader.addresses);
    if (step.move) {
      this.#link.move(error.message);
      return;
    }
    this.#again = this.#clock.after(step.delayMillis, () => {
      this.#again = null;
      this.#pump();
    });
  }

  /** No server will pass this command on: fails its callers, unless another copy is applied,
   * and uses up its number. */
  #skip(command: SessionCommand, error: ErrorInfo): void {
    if (command.isSkipped) {
      // Not even a skip was accepted: this session is useless.
      this.#sessionExpired();
      return;
    }
    // Another copy may get through: before the store is full, say, or after it has room again.
    if (command.copies > 1) command.error = error;
    else command.fail(QuorateError.from(error));
    command.isSkipped = true;
    command.id = 0;
    const place = command.sequence - (this.#sent.at(0) as SessionCommand).sequence;
    this.#next = Math.min(this.#next, place);
    this.#pumpSoon();
  }

  /** The state machine does not have the session (any more), and so rejected a command. If that is
   * the first command without an outcome, and no other copy of it was sent, it was not executed.
   * Nor were later ones, because the machine executes none before the one it awaits. Copies in
   * flight will not be executed either, because no session comes back. So all of them move to the
   * next session, in order. */
  #sessionUnknown(command: SessionCommand): void {
    if (command !== this.#sent.at(0) || command.copies > 1) {
      this.#sessionExpired();
      return;
    }
    this.#waiting.takeBack(this.#endSession());
    this.#pumpSoon();
  }

  /** @returns the commands sent in it whose callers have no result. */
  #endSession(): SessionCommand[] {
    this.#session = 0;
    this.#lastSequence = 0;
    this.#next = 0;
    this.#sentBytes = 0;
    const commands = this.#sent.drain();
    if (this.#doubt !== null) this.#endDoubts(commands);
    return commands;
  }

  /** The client has moved to another cluster, which does not know what was sent in the old one. */
  moved({ reason }: ClusterMove): void {
    this.#sessionExpired(`${reason}, during this write`);
  }

  /** What was sent may or may not have been executed, and can never be sent again. */
  #sessionExpired(why = 'the session expired during this write'): void {
    const message = `${why}; it may or may not have been done: read the data to find out`;
    const error = new QuorateError('SESSION_EXPIRED', message);
    for (const command of this.#endSession()) {
      if (command.outcome) {
        command.isGone = true;
        command.settle(command.outcome);
      } else drop(command, error);
    }
    this.#pumpSoon();
  }

  /** Fails callers that timed out. Sent commands stay, because later ones need their numbers. */
  #expire(nowMillis: number): void {
    this.#waiting.expire(nowMillis, () => this.#lateness());
    for (let place = 0; place < this.#sent.length; place++) {
      const command = this.#sent.at(place) as SessionCommand;
      if (command.deadlineMillis > nowMillis || command.waiters.length === 0) continue;
      const why = this.trouble;
      const message = `the write was not confirmed in time; it may still take effect (${why})`;
      this.doubted(command);
      command.fail(new QuorateError('TIMEOUT', message));
    }
  }

  #lateness(): QuorateError {
    if (this.#link.lostCluster) return this.#link.unserved('nothing was written');
    // An answer of a server explains more than a failed connection to the next one.
    const { code, message, ...hints } = this.#error ?? noLeader;
    if (errorTable[code].retry === 'session') {
      // That error leaves another command in doubt. This one was never sent.
      return new QuorateError('NO_LEADER', 'nothing was written (the leader did not answer)');
    }
    const text = `nothing was written (${message ?? this.#silence})`;
    return new QuorateError(this.#link.isOpen ? code : 'NO_LEADER', text, hints);
  }

  get #silence(): string {
    const { isOpen, said, address, trouble } = this.#link;
    return isOpen && said === null ? `no answer from ${address}` : trouble;
  }
}

const noLeader = { code: 'NO_LEADER', message: null } as const;

/** While a disk is full, a write without a waiting caller must not block the writes behind it: one
 * of them may be the trim that frees space. */
function isGivenUp({ waiters, isSkipped }: SessionCommand, { code }: ErrorInfo): boolean {
  return code === 'DISK_FAILED' && waiters.length === 0 && !isSkipped;
}

function isOfLogin({ code }: ErrorInfo): boolean {
  return code === 'UNAUTHENTICATED' || code === 'LOGIN_EXPIRED';
}

function drop(command: SessionCommand, error: QuorateError): void {
  command.isGone = true;
  command.fail(error);
}

/** @throws ProtobufError */
function outcomeOf(command: SessionCommand, { error, response, isSkipped }: Reply): Outcome {
  // Without this error, its callers have already got one.
  if (isSkipped) return { error: command.error ?? { code: 'TIMEOUT', message: 'it was skipped' } };
  return error ? { error } : { response: responseOf(command.call.responseType, response) };
}
