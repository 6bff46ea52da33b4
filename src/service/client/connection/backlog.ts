/**
 * The backlog: writes that were never sent, or certainly not executed. They wait here for a
 * connection, a session, and room in the congestion window. Single appends that wait together are
 * batched into one command. The backlog decides which writes share a command and which are
 * rejected. Invariant: no write in the backlog has a sequence number, so each can still be removed
 * without a trace.
 */

import { Queue } from '../../../core/base/collections/queue.ts';
import { type ErrorInfo, QuorateError } from '../../../core/base/errors.ts';
import { NumberedWrite } from '../../model/sessions/session-sender.ts';
import { callOf, type EncodedCall, methods } from '../../proto/client/api.ts';
import type { ClientSettings } from '../options.ts';
import { AbortWatch, abortReason } from '../support/abort.ts';
import type { Receiver, Reply } from './connection.ts';
import type { RequestLimits } from './requests.ts';
import { lastSendMillis } from './window.ts';

const groupBytesMax = 256 * 1024;
/**
 * An append joins a batch only if its deadline is at most this much later than the batch's. All
 * appends of a batch share the deadline of the first.
 */
const groupDeadlineSlackMillis = 50;

/** The caller of a write, and its limits. */
export interface Caller {
  readonly waiter: Waiter;
  readonly limits: RequestLimits;
}

/** The queue of a client's writes that wait to be sent. */
export class Backlog {
  readonly #settings: ClientSettings;
  readonly #owner: CommandOwner;
  readonly #commands = new Queue<SessionCommand>();
  #bytes = 0;
  #callers = 0;
  #added = 0;
  /** How many commands in the queue have lost all their callers. Removing each at once would take a
   * pass over the queue. */
  #cancelled = 0;
  /** A lower bound of the deadlines of all queued writes. It saves `expire` a scan of the queue. */
  #earliestDeadlineMillis = Number.POSITIVE_INFINITY;

  constructor(settings: ClientSettings, owner: CommandOwner) {
    this.#settings = settings;
    this.#owner = owner;
  }

  get length(): number {
    return this.#commands.length - this.#cancelled;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The `position` that the next command will get: the number of commands queued so far. */
  get nextPosition(): number {
    return this.#added;
  }

  /**
   * Queues a write.
   * @returns false if the write was rejected; its waiter has then got the error.
   */
  add(work: Work, { waiter, limits }: Caller): boolean {
    const { signal, deadlineMillis, timeoutMillis = Number.POSITIVE_INFINITY } = limits;
    if (signal?.aborted) {
      waiter.reject(abortReason(signal));
      return false;
    }
    const isCommand = 'method' in work;
    const bytes = lengthOf(work);
    const { waitingMax, waitingBytesMax } = this.#settings;
    if (this.#callers >= waitingMax || (this.#bytes > 0 && this.#bytes + bytes > waitingBytesMax)) {
      const message = 'too many writes are pending in this client: await some of them first';
      waiter.reject(new QuorateError('OVERLOADED', message, { retryAfterMillis: 10 }));
      return false;
    }
    this.#callers += 1;
    this.#bytes += bytes;
    let command = isCommand ? null : this.#groupWithSpace(work, deadlineMillis);
    if (command) {
      command.bytes += bytes;
      command.waiters.push(waiter);
    } else {
      const position = this.#added++;
      command = new SessionCommand(this.#owner, work, waiter, {
        bytes,
        deadlineMillis,
        timeoutMillis,
        position,
      });
      this.#commands.push(command);
      if (deadlineMillis < this.#earliestDeadlineMillis) {
        this.#earliestDeadlineMillis = deadlineMillis;
      }
    }
    if (signal) this.#watch(command, waiter, signal);
    return true;
  }

  /**
   * Puts back commands that were sent but certainly not executed, in front of all others. Drops the
   * commands whose callers have given up.
   */
  takeBack(commands: readonly SessionCommand[]): void {
    const others = this.#commands.drain();
    for (const command of commands) {
      command.takeBack();
      if (command.waiters.length === 0) continue;
      this.#callers += command.waiters.length;
      this.#bytes += command.bytes;
      this.#commands.push(command);
      const { deadlineMillis } = command;
      this.#earliestDeadlineMillis = Math.min(this.#earliestDeadlineMillis, deadlineMillis);
    }
    for (const command of others) this.#commands.push(command);
  }

  /** Removes and returns the first command, if its position is below `end`. */
  shift(end: number): SessionCommand | undefined {
    for (; this.#commands.at(0)?.waiters.length === 0; this.#cancelled--) this.#commands.shift();
    const command = this.#commands.at(0);
    if (command === undefined || command.position >= end) return undefined;
    this.#commands.shift();
    this.#bytes -= command.bytes;
    this.#callers -= command.waiters.length;
    return command;
  }

  /**
   * Removes the unsent writes that have too little time left, and fails their callers.
   * @param marginMillis that of the congestion window
   */
  expire(nowMillis: number, marginMillis: number, error: () => QuorateError): void {
    if (nowMillis + marginMillis < this.#earliestDeadlineMillis) return;
    let earliest = Number.POSITIVE_INFINITY;
    this.#dropCancelled();
    this.#commands.filter((command) => {
      if (lastSendMillis(command, marginMillis) > nowMillis) {
        earliest = Math.min(earliest, command.deadlineMillis);
        return true;
      }
      this.#bytes -= command.bytes;
      this.#callers -= command.waiters.length;
      command.fail(error());
      return false;
    });
    this.#earliestDeadlineMillis = earliest;
  }

  /** Removes all unsent writes, and fails their callers with this error. */
  failAll(error: QuorateError): void {
    this.#bytes = 0;
    this.#callers = 0;
    this.#cancelled = 0;
    for (const command of this.#commands.drain()) command.fail(error);
  }

  /**
   * Adds a record to the batch of appends at the end of the queue.
   * @returns the command of that batch; null if there is no batch that the record may join
   */
  #groupWithSpace({ stream, record }: SharedRecord, deadlineMillis: number): SessionCommand | null {
    const last = this.#commands.last();
    if (!last?.group || last.group.stream !== stream || last.waiters.length === 0) return null;
    const { records } = last.group;
    if (records.length >= this.#settings.groupRecordsMax) return null;
    if (last.bytes + record.length > groupBytesMax) return null;
    const laterMillis = deadlineMillis - last.deadlineMillis;
    if (laterMillis < 0 || laterMillis > groupDeadlineSlackMillis) return null;
    records.push(record);
    return last;
  }

  /**
   * Rejects a write's caller when its signal is aborted. An unsent write is removed. A write that
   * was already sent continues without its caller, and is in doubt.
   */
  #watch(command: SessionCommand, waiter: Waiter, signal: AbortSignal): void {
    waiter.watch = new AbortWatch(signal, () => {
      const position = command.waiters.indexOf(waiter);
      if (position < 0) return;
      if (command.sequence === 0) this.#takeOut(command, position);
      else {
        command.waiters[position] = nobody;
        this.#owner.doubts.add(command.position);
      }
      waiter.reject(abortReason(signal));
    });
  }

  #takeOut(command: SessionCommand, position: number): void {
    this.#callers -= 1;
    this.#bytes -= command.remove(position);
    if (command.waiters.length === 0 && ++this.#cancelled > this.length) this.#dropCancelled();
  }

  #dropCancelled(): void {
    this.#commands.filter(({ waiters }) => waiters.length > 0);
    this.#cancelled = 0;
  }
}

/** The final result of a command: its decoded response, or its error. */
export type Outcome = { readonly response: unknown } | { readonly error: ErrorInfo };

/**
 * The caller that waits for the result of a write. If appends were batched, `position` is that of
 * the caller's record in the batch.
 */
export interface Waiter {
  readonly resolve: (response: never, position: number) => void;
  readonly reject: (error: unknown) => void;
  watch: AbortWatch | null;
}

/** The error for the other records of a refused batch, if later writes have overtaken them. */
const unsent: ErrorInfo = {
  code: 'NO_LEADER',
  message: 'nothing was written (the first attempt got no answer)',
};

/** Takes the place of a caller that aborted a write after it was sent. */
const nobody: Waiter = { resolve: () => {}, reject: () => {}, watch: null };

/** A record that may be batched in one command with other appends to the same stream. */
export interface SharedRecord {
  readonly stream: string;
  readonly record: Uint8Array;
}

/** A write: a record, or an encoded call. Nothing else holds the bytes, so a waiting write can
 * neither change nor fail to be encoded. */
export type Work = SharedRecord | EncodedCall;

/** The size of a write, bytes. */
export function lengthOf(work: Work): number {
  return ('method' in work ? work.request : work.record).length;
}

/** A batch of records that one command appends to one stream. */
interface Group {
  readonly stream: string;
  readonly records: Uint8Array[];
}

/** The session, which handles the replies to commands. */
export interface CommandOwner {
  replied(command: SessionCommand, reply: Reply): void;
  /**
   * The positions of the writes in doubt: they were sent, and a caller has stopped waiting for
   * them.
   */
  readonly doubts: Set<number>;
}

/**
 * One write of the client's session, which may be a batch of appends, and the callers that wait for
 * it.
 */
export class SessionCommand extends NumberedWrite implements Receiver {
  readonly kind = 'write';
  readonly deadlineMillis: number;
  readonly timeoutMillis: number;
  /** How many commands the client has queued before this command. */
  readonly position: number;
  /**
   * The batch of appends, with one item of `waiters` for each record. Null: the command is no
   * batch, and no append may join it.
   */
  readonly group: Group | null;
  bytes: number;
  /**
   * The callers that wait for this command: one for each record of a batch, or else a single one.
   */
  waiters: Waiter[];
  /**
   * The encoded request; null for a batch of appends that was not sent yet, and so may still grow.
   */
  #call: EncodedCall | null;
  /**
   * The rejection for which this command is being skipped, if an earlier copy may still have been
   * applied through another server. The callers get this error only when the state machine confirms
   * the skip. Null: no such error is held back.
   */
  error: ErrorInfo | null = null;
  /**
   * The state machine's reply; null: none yet. Callers get it when all earlier commands have
   * theirs.
   */
  outcome: Outcome | null = null;
  readonly #owner: CommandOwner;

  constructor(
    owner: CommandOwner,
    work: Work,
    waiter: Waiter,
    given: Pick<SessionCommand, 'bytes' | 'deadlineMillis' | 'timeoutMillis' | 'position'>,
  ) {
    super();
    const isCommand = 'method' in work;
    this.#owner = owner;
    this.#call = isCommand ? work : null;
    this.group = isCommand ? null : { stream: work.stream, records: [work.record] };
    this.waiters = [waiter];
    this.bytes = given.bytes;
    this.deadlineMillis = given.deadlineMillis;
    this.timeoutMillis = given.timeoutMillis;
    this.position = given.position;
  }

  replied(reply: Reply): void {
    this.#owner.replied(this, reply);
  }

  /** The encoded request. Once a batch is encoded, no record may join it. */
  get call(): EncodedCall {
    this.#call ??= callOf(methods.append, this.group as Group);
    return this.#call;
  }

  /**
   * Resets a command that was certainly not executed and never will be, as if it had not been sent.
   * Removes the writes whose callers have aborted.
   */
  takeBack(): void {
    if (this.group !== null) this.#call = null;
    while (this.waiters.includes(nobody)) this.remove(this.waiters.indexOf(nobody));
  }

  /** Removes a caller and its write from an unsent command. @returns the bytes of that write. */
  remove(position: number): number {
    this.waiters.splice(position, 1);
    const bytes = this.group?.records.splice(position, 1)[0]?.length ?? this.bytes;
    this.bytes -= bytes;
    return bytes;
  }

  /**
   * If a server has refused a batch for the size of some records, removes these and fails their
   * callers. No copy of the batch may be in the log.
   * @returns whether the batch has become smaller, and still has records
   */
  refuseLarge({ code, expected }: ErrorInfo): boolean {
    const records = code === 'TOO_LARGE' ? (this.group?.records ?? []) : [];
    const count = records.length;
    if (expected === undefined || count < 2 || this.waiters.length === 0) return false;
    this.#call = null;
    for (let at = count - 1; at >= 0; at--) {
      const waiter = this.waiters[at] as Waiter;
      if ((records[at] as Uint8Array).length <= expected) continue;
      const message = `a record of ${this.remove(at)} bytes is above the server's record-bytes-max`;
      waiter.watch?.stop();
      waiter.reject(new QuorateError(code, message, { expected }));
    }
    return records.length > 0 && records.length < count;
  }

  /** Passes the outcome to all callers that still wait. */
  resolve(outcome: Outcome): void {
    if ('error' in outcome) {
      return this.fail(QuorateError.from(this.refuseLarge(outcome.error) ? unsent : outcome.error));
    }
    const { waiters } = this;
    this.waiters = [];
    for (let position = 0; position < waiters.length; position++) {
      const waiter = waiters[position] as Waiter;
      waiter.watch?.stop();
      waiter.resolve(outcome.response as never, position);
    }
  }

  /** Fails all callers that still wait. */
  fail(error: unknown): void {
    const { waiters } = this;
    this.waiters = [];
    for (const waiter of waiters) {
      waiter.watch?.stop();
      waiter.reject(error);
    }
  }
}
