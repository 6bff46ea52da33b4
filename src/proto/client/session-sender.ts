/**
 * Sends the writes of a session, so that each is applied once and in order. The library uses it,
 * and so does a server for clients without sessions. Source: Raft thesis 6.3; docs/adr/0017. The
 * receiver is state/sessions/sessions.ts.
 *
 * It sends in rounds. Writes get consecutive numbers, and do not wait for each other. After the
 * first error, nothing more is sent until all have come back. The next round repeats the open ones.
 *
 * Invariants: at most one copy of a write is awaited. A number that may be in the log is never
 * given to another write. A write that may be in the log never moves to another session.
 */

import { Queue } from '../../base/collections/queue.js';
import { type ErrorInfo, errorTable } from '../../base/errors.js';
import type { SessionTag } from '../../base/session-tag.js';

/** What a sender knows of a write. Only the sender changes it. */
export class NumberedWrite {
  /** 0: it is not in a session. */
  sequence = 0;
  /** A copy of it is sent, and has not come back. */
  isInFlight = false;
  /** A copy has come back without a known outcome, or was applied. */
  mayBeApplied = false;
  /** The machine has used up its number. */
  isApplied = false;
  /** It was given up. Its further copies only use up its number, which later writes wait for. */
  isSkipped = false;
}

/** Where writes come from, and how they reach the log. */
export interface SenderOwner<Write> {
  /** Whether another copy may be sent now. If not, the owner calls `pump` later. @default true */
  hasRoom?(): boolean;
  /** Takes the next write that waits; undefined: none may be sent now. */
  next(): Write | undefined;
  /** Sends a copy. The owner must then call `applied` or `failed` once, perhaps within the call. */
  send(write: Write, tag: SessionTag): void;
  /** A copy has failed. Decides whether the write is repeated or given up. */
  decide(write: Write, error: ErrorInfo): 'repeat' | 'skip';
  /** A write has left the session, after all earlier ones. Unless it `isApplied`, its outcome stays
   * unknown. @param why the reason for that, one line */
  finished(write: Write, why: string): void;
  /** These writes have left the session, and will never be applied. Those that are still wanted
   * must come first from `next`, in this order. */
  takeBack(writes: readonly Write[]): void;
  /** All copies of a round with an error have come back. The owner calls `resume` later. */
  roundEnded(): void;
}

/** The limits of a sender. */
export interface SenderLimits {
  /** The most writes in the session at once. */
  readonly writesMax: number;
  /** After this many rounds without progress, only the first write is sent, until it has an
   * outcome. Each copy takes an entry of the log, so more copies would keep a slow cluster slow. */
  readonly fullRoundsMax: number;
}

const expired = 'the session expired during this write';

/** The sender of one session at a time. */
export class SessionSender<Write extends NumberedWrite> {
  /** The number of the session; 0: the owner must open one, and set this. */
  session = 0;
  /** By consecutive sequence numbers, from the first one that is not known to be applied. */
  readonly writes = new Queue<Write>();
  readonly #owner: SenderOwner<Write>;
  readonly #limits: SenderLimits;
  #lastSequence = 0;
  /** The position in `writes` of the next one to send in this round. */
  #next = 0;
  #inFlight = 0;
  #isPaused = false;
  #failedRounds = 0;
  /** Why the session must end after this round; null: it need not. */
  #endsFor: string | null = null;

  constructor(owner: SenderOwner<Write>, limits: SenderLimits) {
    this.#owner = owner;
    this.#limits = limits;
  }

  /** Whether an error has ended the round, and `resume` has not been called since. */
  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** Lets the next round begin, unless copies of the last one are still in flight. */
  resume(): void {
    if (this.#inFlight === 0) this.#isPaused = false;
  }

  /** Sends what may be sent: first the repeats, then new writes. */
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

  /** The machine has used up the number of a write in flight. */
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

  /** The copy in flight was not applied, or its outcome is unknown: the code says which. */
  failed(write: Write, error: ErrorInfo): void {
    const { code, expected = Number.POSITIVE_INFINITY } = error;
    this.#isPaused = true;
    if (code === 'OUT_OF_ORDER') {
      // The machine awaits a write whose reply we have: the session is not ours any more.
      if (expected < (this.writes.at(0) as Write).sequence) this.#endsFor = expired;
    } else if (code === 'SESSION_EXPIRED') this.#endsFor = expired;
    else if (errorTable[code].retry === 'session') write.mayBeApplied = true;
    if (this.#owner.decide(write, error) === 'skip') {
      // If not even a skip is accepted, no later write can be applied.
      if (write.isSkipped) this.#endsFor ??= error.message;
      write.isSkipped = true;
    }
    this.#cameBack(write);
  }

  /** Gives the session up. No copy may be in flight. @param why one line */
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

  /** Behind the last write that may be in the log, numbers can be used again. So a write that was
   * given up there needs no skip, which would be an entry of the log. */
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
