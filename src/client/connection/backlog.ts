/**
 * Writes that were never sent, or certainly not executed. They wait here for a stream, a session
 * and space in its window. Single appends that wait together are put into one command. The backlog
 * decides which writes share a command and which are rejected. Invariant: no write in here has a
 * sequence number, so each can still be removed without a trace.
 */

import { Queue } from '../../base/collections/queue.js';
import { type ErrorInfo, QuorateError } from '../../base/errors.js';
import { callOf, type EncodedCall, methods } from '../../proto/client/api.js';
import { NumberedWrite } from '../../proto/client/session-sender.js';
import type { ClientSettings } from '../options.js';
import { AbortWatch, abortReason } from '../support/abort.js';
import type { Receiver, Reply } from './link.js';
import type { RequestLimits } from './requests.js';

const groupBytesMax = 256 * 1024;
/** Callers whose deadlines are this close share the earliest of them. */
const groupDeadlineSlackMillis = 50;

/** The caller of a write, and its limits. */
export interface Caller {
  readonly waiter: Waiter;
  readonly limits: RequestLimits;
}

/** The queue of commands before their first sending. */
export class Backlog {
  readonly #settings: ClientSettings;
  readonly #owner: CommandOwner;
  readonly #commands = new Queue<SessionCommand>();
  #bytes = 0;
  #callers = 0;
  #added = 0;
  /** No caller has an earlier deadline. */
  #earliestDeadlineMillis = Number.POSITIVE_INFINITY;

  constructor(settings: ClientSettings, owner: CommandOwner) {
    this.#settings = settings;
    this.#owner = owner;
  }

  get length(): number {
    return this.#commands.length;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The `position` of the next new command. */
  get nextPosition(): number {
    return this.#added;
  }

  /** Queues a write. @returns false if it was rejected; the caller has the error then. */
  add(work: Work, { waiter, limits }: Caller): boolean {
    const { signal, deadlineMillis } = limits;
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
      command = new SessionCommand(this.#owner, work, waiter, { bytes, deadlineMillis, position });
      this.#commands.push(command);
      if (deadlineMillis < this.#earliestDeadlineMillis) {
        this.#earliestDeadlineMillis = deadlineMillis;
      }
    }
    if (signal) this.#watch(command, waiter, signal);
    return true;
  }

  /** Puts back commands that were sent but certainly not executed, in front of all others. Drops
   * those whose callers have given up. */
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
    const command = this.#commands.at(0);
    if (command === undefined || command.position >= end) return undefined;
    this.#commands.shift();
    this.#bytes -= command.bytes;
    this.#callers -= command.waiters.length;
    return command;
  }

  /** Fails the callers whose deadline is not after `untilMillis`. Nothing was done for them. */
  expire(untilMillis: number, error: () => QuorateError): void {
    if (untilMillis < this.#earliestDeadlineMillis) return;
    let earliest = Number.POSITIVE_INFINITY;
    this.#commands.filter((command) => {
      if (command.deadlineMillis > untilMillis) {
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

  /** Fails all callers. */
  failAll(error: QuorateError): void {
    this.#bytes = 0;
    this.#callers = 0;
    for (const command of this.#commands.drain()) command.fail(error);
  }

  /** Adds the record to the last group in the queue. @returns null if it does not fit there. */
  #groupWithSpace({ stream, record }: SharedRecord, deadlineMillis: number): SessionCommand | null {
    const last = this.#commands.last();
    if (!last?.group || last.group.stream !== stream) return null;
    const { records } = last.group;
    if (records.length >= this.#settings.groupRecordsMax) return null;
    if (last.bytes + record.length > groupBytesMax) return null;
    const laterMillis = deadlineMillis - last.deadlineMillis;
    if (laterMillis < 0 || laterMillis > groupDeadlineSlackMillis) return null;
    records.push(record);
    return last;
  }

  /** An abort removes an unsent record. One that was sent continues without its caller. */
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
    if (command.waiters.length === 0) this.#commands.filter((other) => other !== command);
  }
}

/** The final result of a command: its decoded response, or its error. */
export type Outcome = { readonly response: unknown } | { readonly error: ErrorInfo };

/** Waits for the result of a command, or for that of the `position`-th record in its group. */
export interface Waiter {
  readonly resolve: (response: never, position: number) => void;
  readonly reject: (error: unknown) => void;
  watch: AbortWatch | null;
}

/** Takes the place of a caller that aborted a write after it was sent. */
const nobody: Waiter = { resolve: () => {}, reject: () => {}, watch: null };

/** A record that may share a command with other appends of its turn. */
export interface SharedRecord {
  readonly stream: string;
  readonly record: Uint8Array;
}

/** A write: a record, or an encoded call. Nothing else holds the bytes, so a waiting write can
 * neither change nor fail to be encoded. */
export type Work = SharedRecord | EncodedCall;

/** The bytes of a write. */
export function lengthOf(work: Work): number {
  return ('method' in work ? work.request : work.record).length;
}

/** Records that share a command. */
interface Group {
  readonly stream: string;
  readonly records: Uint8Array[];
}

/** The session, which handles the replies to commands. */
export interface CommandOwner {
  replied(command: SessionCommand, reply: Reply): void;
  /** The positions of sent commands on which a caller has given up. */
  readonly doubts: Set<number>;
}

/** A command and its callers. */
export class SessionCommand extends NumberedWrite implements Receiver {
  readonly kind = 'write';
  readonly deadlineMillis: number;
  /** How many commands the client has queued before it. */
  readonly position: number;
  /** Null: no other append may join. Otherwise `waiters` has one item for each of its records. */
  readonly group: Group | null;
  bytes: number;
  /** One for each record of a group, else one. */
  waiters: Waiter[];
  /** Null for a group that was not sent yet. */
  #call: EncodedCall | null;
  /** Why it is skipped, if its callers have no error yet: another server may have passed on an
   * earlier copy. The state machine's reply shows that. */
  error: ErrorInfo | null = null;
  /** The state machine's reply. Callers get it when all earlier commands have theirs. */
  outcome: Outcome | null = null;
  readonly #owner: CommandOwner;

  constructor(
    owner: CommandOwner,
    work: Work,
    waiter: Waiter,
    {
      bytes,
      deadlineMillis,
      position,
    }: Pick<SessionCommand, 'bytes' | 'deadlineMillis' | 'position'>,
  ) {
    super();
    const isCommand = 'method' in work;
    this.#owner = owner;
    this.#call = isCommand ? work : null;
    this.group = isCommand ? null : { stream: work.stream, records: [work.record] };
    this.waiters = [waiter];
    this.bytes = bytes;
    this.deadlineMillis = deadlineMillis;
    this.position = position;
  }

  replied(reply: Reply): void {
    this.#owner.replied(this, reply);
  }

  /** Its call. No record may join it afterwards. */
  get call(): EncodedCall {
    this.#call ??= callOf(methods.append, this.group as Group);
    return this.#call;
  }

  /** It was certainly not executed, and never will be: resets it as if it had not been sent,
   * without the writes that were aborted. */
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

  /** Passes the outcome to all callers that still wait. */
  resolve(outcome: Outcome): void {
    if ('error' in outcome) return this.fail(QuorateError.from(outcome.error));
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
