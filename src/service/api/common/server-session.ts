/**
 * A session that a server holds for clients whose protocols have none. If the leader fails, the
 * server repeats their writes, and the session applies each of them once. So these clients see a
 * pause, and no error. Source: Raft thesis 6.3; docs/adr/0017.
 *
 * Invariants: a write is applied at most once, and successful writes are applied in the order of
 * their calls. A write that may have been applied fails only with TIMEOUT.
 */

import type { Clock } from '../../../core/base/clock.ts';
import { Queue } from '../../../core/base/collections/queue.ts';
import { WireError } from '../../../core/base/encoding/wire-error.ts';
import type { ErrorCode, ErrorInfo } from '../../../core/base/errors.ts';
import { NumberedWrite, SessionSender } from '../../model/sessions/session-sender.ts';
import type { SessionTag } from '../../model/sessions/session-tag.ts';
import type { CommandOutcome, Outcome, ReplicaApi } from '../../serving/api.ts';
import type { Caller } from '../../state/commands/auth-commands.ts';
import { noKeys, type UntaggedCommand, withTag } from '../../state/commands/built-commands.ts';
import { encodeCommand, retag } from '../../state/commands/command-codec.ts';
import type { Command, Reply } from '../../state/commands/commands.ts';
import type { ClientMemory } from '../admission/client-memory.ts';

/** How long a write is repeated before it fails, milliseconds. etcd gives up after the same
 * time. */
const waitLimitMillis = 7000;

/** The pause before a failed write is repeated, milliseconds. It can be short, because the replica
 * itself waits for the next leader. */
const pauseMillis = 5;

/** `writesMax` is half of the replies that the state machine stores for a session. Every round of
 * repeats sends all open writes, because a write's deadline is only checked when it is answered. */
const senderLimits = { writesMax: 2048, fullRoundsMax: Number.POSITIVE_INFINITY };

/** The estimated memory of an open write without its command, bytes. */
const callBytes = 1024;

/** Errors of the replica that go away soon, so that a write is worth repeating. */
const transientCodes: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'LEADER_CHANGED',
  'DISCONNECTED',
  'TIMEOUT',
  'STOPPING',
  'NOT_LEADER',
  'OVERLOADED',
]);

/** Whether a write is worth repeating after this error. That includes the wait for a version of the
 * state machine, if the gate expects it soon: a longer wait would hold up the session's later
 * writes, which are those of other clients. */
function isTransient({ code, retryAfterMillis }: ErrorInfo): boolean {
  if (code === 'CHANGE_IN_PROGRESS') return retryAfterMillis !== undefined;
  return transientCodes.has(code);
}

/** The codes with which the state machine rejects a write of a session without using up its
 * sequence number. */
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

/** The reply of a command. A rejection by the state machine is an error, with the `index` of its
 * log entry. */
export type WriteOutcome = Outcome<Reply> & { readonly index?: number };

/** Receives the outcome of a command. */
export type WriteAnswer = (outcome: WriteOutcome) => void;

class Write extends NumberedWrite {
  readonly bytes: Uint8Array;
  /** The bytes that the write has reserved in the memory budget for clients. */
  readonly weight: number;
  readonly deadline: number;
  /** The callback for the write's outcome; null: it has been called. */
  answer: WriteAnswer | null;
  wasSent = false;

  constructor(bytes: Uint8Array, weight: number, deadline: number, answer: WriteAnswer) {
    super();
    this.bytes = bytes;
    this.weight = weight;
    this.deadline = deadline;
    this.answer = answer;
  }
}

/** The options of a `ServerSession`. */
export interface ServerSessionOptions {
  /** The memory budget in which the open writes are counted. @default they are not counted */
  readonly memory?: Pick<ClientMemory, 'tryReserveWrite' | 'releaseWrite'> | undefined;
  /** Set by `forCaller`: the user whose permissions the writes need, and the session that made this
   * session. */
  readonly of?: { readonly caller: Caller; readonly origin: ServerSession };
}

/** Sends writes exactly once, on behalf of clients that have no session of their own. */
export class ServerSession {
  /** The index of the last log entry whose reply was passed on, by this session or by one from
   * `forCaller`. This server may not have applied that entry yet. */
  answeredIndex = 0;
  readonly #replica: Pick<ReplicaApi, 'execute'>;
  readonly #clock: Clock;
  readonly #memory: ServerSessionOptions['memory'];
  /** The user whose permissions the session's writes need; null: they need no permissions. */
  readonly #caller: Caller | null;
  readonly #origin: ServerSession;
  readonly #waiting = new Queue<Write>();
  readonly #sender = new SessionSender<Write>(
    {
      next: () => this.#waiting.shift(),
      send: (write, tag) => this.#send(write, tag),
      decide: (write, error) => this.#decide(write, error),
      finished: (write) => this.#fail(write, inDoubt),
      takeBack: (writes) => {
        const wanted = writes.filter(({ answer }) => answer !== null);
        for (const write of [...wanted, ...this.#waiting.drain()]) this.#waiting.push(write);
      },
      roundEnded: () => this.#resumeLater(),
    },
    senderLimits,
  );
  /** The final errors that came while their writes were being sent, and that the sender does not
   * know yet. Each error ends its round, so a full leader would reject only one write in a round,
   * and a deletion would wait for seconds behind thousands of such writes. */
  readonly #rejections: (readonly [Write, ErrorInfo])[] = [];
  #bytes = 0;
  #isRegistering = false;
  /** How long to pause before the failed writes are repeated, milliseconds. */
  #pauseMillis = 0;
  #isStopped = false;

  constructor(
    replica: Pick<ReplicaApi, 'execute'>,
    clock: Clock,
    { memory, of }: ServerSessionOptions = {},
  ) {
    this.#memory = memory;
    this.#caller = of?.caller ?? null;
    this.#origin = of?.origin ?? this;
    this.#replica = replica;
    this.#clock = clock;
  }

  /** Makes another session, whose writes need the permissions of `caller`. The new session must be
   * stopped separately. */
  forCaller(caller: Caller): ServerSession {
    const options = { memory: this.#memory, of: { caller, origin: this } };
    return new ServerSession(this.#replica, this.#clock, options);
  }

  /** Whether all writes are answered. */
  get isIdle(): boolean {
    return this.#bytes === 0;
  }

  /** Has a write applied exactly once. `answer` is called once, perhaps before this method
   * returns. */
  execute(command: UntaggedCommand, answer: WriteAnswer): void {
    const bytes = checkedEncoding(withTag(command));
    if (!(bytes instanceof Uint8Array)) return answer({ ok: false, error: bytes });
    if (this.#isStopped) return answer({ ok: false, error: stopping });
    const weight = bytes.length + callBytes;
    if (this.#memory?.tryReserveWrite(weight) === false)
      return answer({ ok: false, error: overloaded });
    this.#bytes += weight;
    const deadline = this.#clock.monotonicMillis() + waitLimitMillis;
    this.#waiting.push(new Write(bytes, weight, deadline, answer));
    this.#pump();
  }

  /** Executes a command outside the session, and repeats it after transient errors. So the command
   * may be applied more than once, and in any order relative to other writes. */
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
    for (const write of this.#sender.writes) this.#fail(write, inDoubt);
    for (const write of this.#waiting.drain()) this.#fail(write, stopping);
  }

  #pump(): void {
    if (this.#isStopped || this.#isRegistering || this.#sender.isPaused) return;
    this.#failExpired();
    if (this.#sender.session !== 0) this.#sender.pump();
    else if (this.#waiting.length > 0) this.#register();
    for (const [write, error] of this.#rejections.splice(0)) this.#sender.failed(write, error);
  }

  /** Fails the queued writes whose deadline has passed before they were sent. */
  #failExpired(): void {
    const waiting = this.#waiting;
    const nowMillis = this.#clock.monotonicMillis();
    while ((waiting.at(0)?.deadline ?? nowMillis) < nowMillis) {
      this.#fail(waiting.shift() as Write, overloaded);
    }
  }

  #register(): void {
    this.#isRegistering = true;
    const caller = this.#caller && { ...this.#caller, isHeldByServer: true };
    const command: Command = caller ? { op: 'registerCaller', caller } : { op: 'registerSession' };
    this.executeRepeatable(command, (outcome) => {
      this.#isRegistering = false;
      if (!outcome.ok) {
        const error = isTransient(outcome.error) ? noLeader(outcome.error) : outcome.error;
        for (const write of this.#waiting.drain()) this.#fail(write, error);
      } else if (outcome.value.kind === 'session') {
        this.#sender.session = outcome.value.session;
        this.#pump();
      }
    });
  }

  #send(write: Write, tag: SessionTag): void {
    let { bytes } = write;
    if (write.isSkipped) bytes = encodeCommand(withTag(noKeys));
    // A repeat needs its own bytes: those of the earlier copy may be in the log, where `retag` must
    // not change them.
    else if (write.wasSent) bytes = Uint8Array.from(bytes);
    write.wasSent = true;
    retag(bytes, tag);
    let isSending = true;
    this.#replica.execute(bytes, (outcome) => {
      if (isSending && !outcome.ok && !isTransient(outcome.error)) {
        this.#rejections.push([write, outcome.error]);
      } else this.#answered(write, outcome);
    });
    isSending = false;
  }

  #answered(write: Write, outcome: CommandOutcome): void {
    if (!outcome.ok) return this.#sender.failed(write, outcome.error);
    const result = withoutRejection(outcome);
    if (!result.ok && notAdmitted.has(result.error.code)) {
      // Each copy that the state machine rejects has taken a log entry, so the next repeat waits as
      // long as the rejection asks.
      this.#pauseMillis = Math.max(this.#pauseMillis, result.error.retryAfterMillis ?? 0);
      return this.#sender.failed(write, result.error);
    }
    this.#origin.answeredIndex = Math.max(this.#origin.answeredIndex, outcome.entry.index);
    this.#finish(write, result);
    this.#sender.applied(write);
    this.#pump();
  }

  #decide(write: Write, error: ErrorInfo): 'repeat' | 'skip' {
    const reported = notAdmitted.has(error.code) ? overloaded : error;
    if (!this.#mayRepeat(reported, write.deadline)) {
      this.#fail(write, reported);
      return 'skip';
    }
    // OUT_OF_ORDER needs no pause of its own: it is only a result of the failure of an earlier
    // write.
    if (error.code !== 'OUT_OF_ORDER') this.#pauseMillis = Math.max(this.#pauseMillis, pauseMillis);
    return 'repeat';
  }

  #resumeLater(): void {
    this.#clock.after(this.#pauseMillis, () => {
      this.#sender.resume();
      this.#pump();
    });
    this.#pauseMillis = 0;
  }

  #mayRepeat(error: ErrorInfo, deadline: number): boolean {
    return isTransient(error) && this.#clock.monotonicMillis() < deadline;
  }

  #fail(write: Write, error: ErrorInfo): void {
    this.#finish(write, { ok: false, error: write.mayBeApplied ? inDoubt : error });
  }

  #finish(write: Write, outcome: WriteOutcome): void {
    const { answer } = write;
    if (answer === null) return;
    write.answer = null;
    this.#bytes -= write.weight;
    this.#memory?.releaseWrite(write.weight);
    answer(outcome);
  }
}

/** Turns a `rejected` reply of the state machine into a failed outcome. */
export function withoutRejection(outcome: Outcome<Reply>): WriteOutcome {
  if (!outcome.ok || outcome.value.kind !== 'rejected') return outcome;
  return { ok: false, error: outcome.value.error, index: outcome.value.index };
}

/** Encodes a command, or returns TOO_LARGE with the limit that the command exceeds. */
export function checkedEncoding(command: Command): Uint8Array | ErrorInfo {
  try {
    return encodeCommand(command);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return { code: 'TOO_LARGE', message: error.message };
  }
}

/** The error for writes that were never sent, because no session could be opened. */
function noLeader({ message }: ErrorInfo): ErrorInfo {
  return { code: 'NO_LEADER', message: `${message}: nothing was done` };
}
