/**
 * A session that a server holds for clients whose protocols have none. If the leader fails, the
 * server repeats their writes, and the session applies each of them once. So these clients see a
 * pause, and no error. Source: Raft thesis 6.3; docs/adr/0069.
 *
 * Writes are sent without waiting for each other. After the first error nothing more is sent until
 * all have come back. Then the open ones are sent again, in order.
 *
 * Invariants: a write is applied at most once, and successful writes are applied in the order of
 * their calls. A write that may have been applied fails only with TIMEOUT. A sequence number that
 * may be in the log is never given to another write.
 */

import type { Clock } from '../../base/clock.js';
import { type ErrorCode, type ErrorInfo, errorTable } from '../../base/errors.js';
import { Queue } from '../../base/queue.js';
import { WireError } from '../../encoding/wire-error.js';
import type { Caller } from '../../machine/commands/auth-commands.js';
import { type UntaggedCommand, withTag } from '../../machine/commands/built-commands.js';
import type { Command, Reply } from '../../machine/commands/commands.js';
import type { CommandOutcome, Outcome, ReplicaApi } from '../../replica/api.js';
import { decodeCommand, encodeCommand, retag } from '../../wire/log/command-codec.js';
import { GatheredPuts, type WriteAnswer, withoutRejection } from './gathered-puts.js';

/** How long a write is repeated, milliseconds. etcd gives up after the same time. */
const waitLimitMillis = 7000;

/** The pause before a repeat, milliseconds. The replica itself waits for the next leader. */
const pauseMillis = 5;

/** Most writes under way: half of the replies that the machine stores for a session. */
const sentMax = 2048;

/** Most bytes of all open writes. Each counts with `callBytes` more, for the call that waits. */
const bytesMax = 64 * 1024 * 1024;
const callBytes = 1024;

/** Errors of the replica that soon pass. A leader that hands over its role reports OVERLOADED. */
const passing: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'LEADER_CHANGED',
  'DISCONNECTED',
  'TIMEOUT',
  'STOPPING',
  'NOT_LEADER',
  'OVERLOADED',
]);

/** Replies of the machine that do not use up the sequence number. */
export const notAdmitted: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'OUT_OF_ORDER',
  'OVERLOADED',
  'SESSION_EXPIRED',
]);

const inDoubt: ErrorInfo = {
  code: 'TIMEOUT',
  message: 'the cluster did not confirm the write in time: it may or may not be applied',
};

const overloaded: ErrorInfo = {
  code: 'OVERLOADED',
  message: 'too many writes wait at this server: nothing was done, try again shortly',
};

const stopping: ErrorInfo = { code: 'STOPPING', message: 'this server is stopping' };

interface Write {
  bytes: Uint8Array;
  /** What it counts towards `bytesMax`. */
  readonly weight: number;
  /** Null: it has been answered. */
  answer: WriteAnswer | null;
  readonly deadline: number;
  /** 0: it was never sent. */
  sequence: number;
  /** An attempt has ended without a known outcome. */
  isInDoubt: boolean;
  /** The machine has used up its sequence number. */
  isApplied: boolean;
}

/** Sends writes exactly once, on behalf of clients that have no session of their own. */
export class ServerSession {
  /** The last entry whose reply was passed on, also by a session from `forCaller`. This server may
   * not have applied it yet. */
  answeredIndex = 0;
  readonly #replica: Pick<ReplicaApi, 'execute'>;
  readonly #clock: Clock;
  /** Whose permissions its writes need; null: they need none. */
  readonly #caller: Caller | null;
  readonly #origin: ServerSession;
  /** 0: there is none yet, or it cannot be used any more. */
  #session = 0;
  #nextSequence = 1;
  readonly #waiting = new Queue<Write>();
  /** By sequence, from the first one that is not known to be applied. */
  readonly #sent = new Queue<Write>();
  readonly #gathered: GatheredPuts;
  #bytes = 0;
  #underWay = 0;
  #isPaused = false;
  #pauseMillis = pauseMillis;
  #isStopped = false;

  /** @param of see `forCaller` */
  constructor(
    replica: Pick<ReplicaApi, 'execute'>,
    clock: Clock,
    of?: { readonly caller: Caller; readonly origin: ServerSession },
  ) {
    this.#caller = of?.caller ?? null;
    this.#origin = of?.origin ?? this;
    this.#replica = replica;
    this.#clock = clock;
    this.#gathered = new GatheredPuts(clock, (order, answer) => this.#enqueue(order, answer));
  }

  /** Makes another session, whose writes need the permissions of a caller. Stop it separately. */
  forCaller(caller: Caller): ServerSession {
    return new ServerSession(this.#replica, this.#clock, { caller, origin: this });
  }

  /** Whether all writes are answered. */
  get isIdle(): boolean {
    return this.#bytes === 0 && this.#gathered.isEmpty;
  }

  /** Applies a write once. `answer` is called once, perhaps within this call. */
  execute(order: UntaggedCommand, answer: WriteAnswer): void {
    this.#gathered.add(order, answer);
  }

  #enqueue(order: UntaggedCommand, answer: WriteAnswer): void {
    const bytes = checkedEncoding(withTag(order));
    if (!(bytes instanceof Uint8Array)) return answer({ ok: false, error: bytes });
    if (this.#isStopped) return answer({ ok: false, error: stopping });
    const weight = bytes.length + callBytes * (order.op === 'putEach' ? order.puts.length : 1);
    if (this.#bytes + weight > bytesMax) return answer({ ok: false, error: overloaded });
    this.#bytes += weight;
    const deadline = this.#clock.monotonicMillis() + waitLimitMillis;
    const state = { sequence: 0, isInDoubt: false, isApplied: false };
    this.#waiting.push({ bytes, weight, answer, deadline, ...state });
    this.#pump();
  }

  /** Executes a command that may be applied more than once, in no particular order. */
  executeRepeatable(
    command: Exclude<Command, { readonly tag: unknown }>,
    answer: WriteAnswer,
  ): void {
    const bytes = encodeCommand(command);
    const deadline = this.#clock.monotonicMillis() + waitLimitMillis;
    const attempt = (): void => {
      if (this.#isStopped) return answer({ ok: false, error: stopping });
      this.#replica.execute(bytes, (outcome) => {
        const isClosed = outcome.ok || !this.#mayRepeat(outcome.error, deadline);
        if (isClosed) answer(withoutRejection(outcome));
        else this.#clock.after(pauseMillis, attempt);
      });
    };
    attempt();
  }

  /** Fails all open writes, and sends nothing more. */
  stop(): void {
    this.#isStopped = true;
    this.#gathered.flush();
    for (const write of this.#sent.drain()) this.#fail(write, inDoubt);
    for (const write of this.#waiting.drain()) this.#fail(write, stopping);
  }

  #pump(): void {
    while (this.#waiting.length > 0 && this.#sent.length < sentMax && !this.#isPaused) {
      if (this.#session === 0) return this.#register();
      const write = this.#waiting.shift() as Write;
      this.#sent.push(write);
      this.#send(write, this.#nextSequence++);
    }
  }

  #register(): void {
    this.#isPaused = true;
    const caller = this.#caller;
    const command: Command = caller ? { op: 'registerCaller', caller } : { op: 'registerSession' };
    this.executeRepeatable(command, (outcome) => {
      this.#isPaused = false;
      if (!outcome.ok) {
        const error = passing.has(outcome.error.code) ? noLeader(outcome.error) : outcome.error;
        for (const write of this.#waiting.drain()) this.#fail(write, error);
      } else if (outcome.value.kind === 'session') {
        this.#session = outcome.value.session;
        this.#nextSequence = 1;
        this.#pump();
      }
    });
  }

  #send(write: Write, sequence: number): void {
    // The bytes of an earlier attempt may be in the log, where they must not change.
    if (write.sequence !== 0) write.bytes = Uint8Array.from(write.bytes);
    write.sequence = sequence;
    const acknowledgedBelow = this.#sent.at(0)?.sequence ?? sequence;
    retag(write.bytes, { session: this.#session, sequence, acknowledgedBelow });
    this.#underWay += 1;
    this.#replica.execute(write.bytes, (outcome) => {
      this.#answered(write, outcome);
      this.#cameBack();
    });
  }

  #answered(write: Write, outcome: CommandOutcome): void {
    const result = withoutRejection(outcome);
    if (result.ok || (outcome.ok && !notAdmitted.has(result.error.code))) {
      write.isApplied = true;
      const origin = this.#origin;
      origin.answeredIndex = Math.max(origin.answeredIndex, outcome.ok ? outcome.entry.index : 0);
      while (this.#sent.at(0)?.isApplied === true) this.#sent.shift();
      this.#finish(write, result);
      return;
    }
    const { error } = result;
    this.#isPaused = true;
    if (outcome.ok) {
      if (error.code === 'SESSION_EXPIRED') this.#session = 0;
      // Each attempt that gets this far is an entry of the log.
      this.#pauseMillis = Math.max(this.#pauseMillis, error.retryAfterMillis ?? 0);
      if (this.#clock.monotonicMillis() >= write.deadline) this.#fail(write, overloaded);
      return;
    }
    if (errorTable[error.code].retry === 'session') write.isInDoubt = true;
    if (!this.#mayRepeat(error, write.deadline)) this.#fail(write, error);
  }

  #cameBack(): void {
    this.#underWay -= 1;
    if (!this.#isPaused) this.#pump();
    else if (this.#underWay === 0) this.#clock.after(this.#pauseMillis, () => this.#resume());
  }

  /** Nothing is under way: sends the open writes again. */
  #resume(): void {
    this.#sent.filter(({ isApplied }) => !isApplied);
    const open = this.#sent.drain();
    const hasGap = open.some(({ answer }) => answer === null);
    this.#isPaused = false;
    this.#pauseMillis = pauseMillis;
    if (this.#session === 0 || hasGap) this.#renumber(open);
    else for (const write of open) this.#sent.push(write);
    // Counted as one more, so that an error within a call does not end the round early.
    this.#underWay += 1;
    if (this.#sent.length > 0) for (const write of open) this.#send(write, write.sequence);
    this.#cameBack();
  }

  /** Puts the open writes before the waiting ones, so that they get new sequence numbers. */
  #renumber(open: readonly Write[]): void {
    if (open.some(({ isInDoubt }) => isInDoubt)) this.#session = 0;
    else this.#nextSequence = open[0]?.sequence ?? this.#nextSequence;
    for (const write of [...open, ...this.#waiting.drain()]) {
      if (write.answer !== null && !write.isInDoubt) this.#waiting.push(write);
    }
    for (const write of open) if (write.isInDoubt) this.#fail(write, inDoubt);
  }

  #mayRepeat({ code }: ErrorInfo, deadline: number): boolean {
    return passing.has(code) && this.#clock.monotonicMillis() < deadline;
  }

  #fail(write: Write, error: ErrorInfo): void {
    this.#finish(write, { ok: false, error: write.isInDoubt ? inDoubt : error });
  }

  #finish(write: Write, outcome: Outcome<Reply>): void {
    const { answer } = write;
    if (answer === null) return;
    write.answer = null;
    this.#bytes -= write.weight;
    answer(outcome);
  }
}

/** Encodes a command. The log must get no command that cannot be read, because every server would
 * have to stop there. */
export function checkedEncoding(command: Command): Uint8Array | ErrorInfo {
  try {
    const bytes = encodeCommand(command);
    decodeCommand(bytes);
    return bytes;
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return { code: 'TOO_LARGE', message: error.message };
  }
}

/** The error for writes that were never sent, because no session could be opened. */
function noLeader({ message }: ErrorInfo): ErrorInfo {
  return { code: 'NO_LEADER', message: `${message}: nothing was done` };
}
