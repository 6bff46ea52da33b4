/**
 * Sends the writes of a session, so that each is applied once and in order. The client library uses
 * this class, and so does a server for clients without sessions. Source: Raft thesis 6.3;
 * docs/adr/0017. The receiver is state/sessions/sessions.ts.
 *
 * Writes are sent in rounds. Writes get consecutive numbers, and do not wait for each other. After
 * the first error, nothing more is sent until all sent writes are answered. The next round repeats
 * the open writes.
 *
 * Invariants: at most one copy of a write is awaited. A number that may be in the log is never
 * given to another write. A write that may be in the log never moves to another session.
 */

import { Queue } from '../../../core/base/collections/queue.ts';
import { type ErrorInfo, errorTable } from '../../../core/base/errors.ts';
import type { SessionTag } from './session-tag.ts';

/** What a `SessionSender` knows of a write. Only the sender changes these fields. */
export class NumberedWrite {
  /** The write's sequence number in the session; 0: it has no number now. */
  sequence = 0;
  /** True while a copy of the write has been sent, and has not been answered. */
  isInFlight = false;
  /** True if a copy of the write was applied, or has failed with an unknown outcome. */
  mayBeApplied = false;
  /** True once the state machine has used up the write's sequence number. */
  isApplied = false;
  /** True if the write was given up. Its further copies change nothing, and only use up its
   * sequence number, which later writes wait for. */
  isSkipped = false;
}

/** The user of a `SessionSender`: it supplies the writes, sends them, and decides about their
 * errors. */
export interface SenderOwner<Write> {
  /** Whether another copy of a write may be sent now. If not, the owner calls `pump` later.
   * @default true */
  hasRoom?(): boolean;
  /** Removes and returns the next waiting write; undefined: no write may be sent now. */
  next(): Write | undefined;
  /** Sends a copy of a write. The owner must then call `applied` or `failed` once, perhaps before
   * `send` returns. */
  send(write: Write, tag: SessionTag): void;
  /** Decides, after a copy of a write has failed, whether the write is repeated or given up. */
  decide(write: Write, error: ErrorInfo): 'repeat' | 'skip';
  /** Called when a write leaves the session, after all earlier writes. Unless `write.isApplied`,
   * its outcome stays unknown.
   * @param why the reason for an unknown outcome, in one line */
  finished(write: Write, why: string): void;
  /** Returns writes to the owner that have lost their sequence numbers, and were certainly not
   * applied. `next` must return those that are still wanted first, in this order. */
  takeBack(writes: readonly Write[]): void;
  /** Called when an error has paused the sender, and all sent writes are answered. The owner calls
   * `resume` later. */
  roundEnded(): void;
}

/** The limits of a `SessionSender`. */
export interface SenderLimits {
  /** The most writes in the session at once. */
  readonly writesMax: number;
  /** After this many rounds of repeats without progress, only the first write is sent, until it has
   * an outcome. Each copy takes an entry of the log, so more copies would keep a slow cluster
   * slow. */
  readonly fullRoundsMax: number;
}

const expired = 'the session expired during this write';

/** Numbers, sends and repeats the writes of a session. After the session ends, it goes on with the
 * next session. */
export class SessionSender<Write extends NumberedWrite> {
  /** The id of the session; 0: the owner must open a session, and set this field. */
  session = 0;
  /** The open writes by consecutive sequence numbers, from the first write that is not known to be
   * applied. */
  readonly writes = new Queue<Write>();
  readonly #owner: SenderOwner<Write>;
  readonly #limits: SenderLimits;
  #lastSequence = 0;
  /** The position in `writes` of the next write to send in this round. */
  #next = 0;
  #inFlight = 0;
  #isPaused = false;
  #failedRounds = 0;
  /** Why the session must end once all sent writes are answered; null: the session goes on. */
  #endsFor: string | null = null;

  constructor(owner: SenderOwner<Write>, limits: SenderLimits) {
    this.#owner = owner;
    this.#limits = limits;
  }

  /** Whether an error has stopped the sending, and `resume` has not been called since. */
  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** How many copies of writes were sent, and have not been answered. */
  get inFlight(): number {
    return this.#inFlight;
  }

  /** Lets `pump` send again after an error, unless copies of writes are still in flight. */
  resume(): void {
    if (this.#inFlight === 0) this.#isPaused = false;
  }

  /** Sends as many writes as the limits allow: first the repeats, then new writes. */
  pump(): void {
    const { writesMax, fullRoundsMax } = this.#limits;
    const most = this.#failedRounds < fullRoundsMax ? writesMax : 1;
    while (!this.#isPaused && this.session !== 0 && this.#next < most) {
      if (this.#owner.hasRoom?.() === false) return;
      const write = this.writes.at(this.#next) ?? this.#admit();
      if (write === undefined) return;
      this.#next += 1;
      if (write.isApplied) continue;
      write.isInFlight = true;
      this.#inFlight += 1;
      const { sequence } = write;
      const acknowledgedBelow = (this.writes.at(0) as Write).sequence;
      this.#owner.send(write, { session: this.session, sequence, acknowledgedBelow });
    }
  }

  /** Reports that the state machine has used up the sequence number of a write in flight. */
  applied(write: Write): void {
    write.isApplied = true;
    write.mayBeApplied = true;
    this.#failedRounds = 0;
    while (this.writes.at(0)?.isApplied === true) {
      if (this.#next > 0) this.#next -= 1;
      this.#owner.finished(this.writes.shift() as Write, '');
    }
    this.#cameBack(write);
  }

  /** Reports that the copy in flight of a write has failed. The error's code says whether the copy
   * was not applied, or has an unknown outcome. */
  failed(write: Write, error: ErrorInfo): void {
    const { code, expected = Number.POSITIVE_INFINITY } = error;
    this.#isPaused = true;
    if (code === 'OUT_OF_ORDER') {
      // If the state machine expects a number that we have a reply for, its session is not ours any
      // more, and must not be used.
      if (expected < (this.writes.at(0) as Write).sequence) this.#endsFor = expired;
    } else if (code === 'SESSION_EXPIRED') this.#endsFor = expired;
    else if (errorTable[code].retry === 'session') write.mayBeApplied = true;
    if (this.#owner.decide(write, error) === 'skip') {
      // If not even the skip of a write is accepted, no later write can be applied, so the session
      // must end.
      if (write.isSkipped) this.#endsFor ??= error.message;
      write.isSkipped = true;
    }
    this.#cameBack(write);
  }

  /** Gives the session up, and returns the writes that were certainly not applied to the owner. No
   * copy of a write may be in flight.
   * @param why the reason, in one line */
  end(why: string): void {
    this.session = 0;
    this.#lastSequence = 0;
    this.#next = 0;
    this.#endsFor = null;
    const writes = this.writes.drain();
    for (const write of writes) if (write.mayBeApplied) this.#owner.finished(write, why);
    this.#takeBack(writes.filter(({ mayBeApplied }) => !mayBeApplied));
  }

  #admit(): Write | undefined {
    const write = this.#owner.next();
    if (write === undefined) return undefined;
    write.sequence = ++this.#lastSequence;
    this.writes.push(write);
    return write;
  }

  #cameBack(write: Write): void {
    write.isInFlight = false;
    this.#inFlight -= 1;
    if (!this.#isPaused || this.#inFlight > 0) return;
    this.#next = 0;
    this.#failedRounds += 1;
    if (this.#endsFor === null) this.#closeGaps();
    else this.end(this.#endsFor);
    this.#owner.roundEnded();
  }

  /** Takes back the sequence numbers after the last write that may be in the log, from the first
   * given-up write on. These numbers can be used again, so such a write needs no skip, which would
   * take an entry of the log. */
  #closeGaps(): void {
    const writes = this.writes.drain();
    const unusedFrom = writes.findLastIndex(({ mayBeApplied }) => mayBeApplied) + 1;
    const gap = writes.findIndex(({ isSkipped }, at) => isSkipped && at >= unusedFrom);
    const renumbered = gap < 0 ? [] : writes.splice(gap);
    for (const write of writes) this.writes.push(write);
    if (renumbered.length === 0) return;
    this.#lastSequence -= renumbered.length;
    this.#takeBack(renumbered);
  }

  #takeBack(writes: readonly Write[]): void {
    this.#failedRounds = 0;
    for (const write of writes) write.sequence = 0;
    this.#owner.takeBack(writes);
  }
}
