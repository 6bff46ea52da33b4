/**
 * Brings commands into the log and returns their replies. A leader proposes the commands itself; a
 * follower sends them to the leader over the `forward` channel. Without a leader the server holds
 * them for a moment, so that a failover causes clients a delay and no error.
 *
 * Every request is in exactly one place: `#combiner` (waits to share an entry), `#proposed` (passed
 * to the core), `#inLog` (has an index, not applied), `#forwarded` (sent to the leader),
 * `#applying` (the leader replied, the entry is not applied here yet) or `#held`. It is answered
 * exactly once. A request that may have reached the log is never retried here: only a client's
 * session makes that safe.
 *
 * Invariant: a handover fails no request, and no write overtakes an earlier one. The former leader
 * answers what is in its log, and refuses the rest. From its first refusal, new requests are held.
 * All go to the successor when the last write that was sent has come back. Source: docs/adr/0005.
 */

import { WireError } from '../../base/encoding/wire-error.ts';
import type { ErrorInfo } from '../../base/errors.ts';
import { commandBytesMax } from '../../base/limits.ts';
import type { Usage } from '../../base/metrics/usage.ts';
import { transmissionMillis } from '../../base/transmission-time.ts';
import type { AppliedEntry } from '../../machine/state-machine.ts';
import {
  type AnyCommand,
  type AnyReply,
  type Executed,
  type MachineFormats,
  tryDecode,
} from '../../machine/state-machine.ts';
import { type Entry, type Index, type MemberId, noMember, type Term } from '../../raft/types.ts';
import type { ForwardMessage } from '../../transport/messages/forward-codec.ts';
import type { PartDeps } from '../part-deps.ts';
import type { Admission } from '../replica-service.ts';
import { type CombinerPorts, type CommandCombiner, noCombiner } from '../replica-service.ts';
import type { Driver, RejectedRequest } from './driver.ts';
import { HeldRequests, type Holdable } from './held-requests.ts';

/** The most waiting requests of all kinds; more are rejected with OVERLOADED. */
const requestsMax = 65_536;

/** How long a request is held until there is a leader, milliseconds: several elections. */
const heldMillisMax = 3000;

/** A leader that has refused a request is tried again after this share of an election timeout,
 * because its transfer may have failed. */
const retryShare = 1 / 4;

/**
 * How long the leader may take to answer a forwarded request, milliseconds. Large requests get more
 * time.
 */
const forwardMillisMax = 5000;

/** How long a reply of the leader waits until this server has applied the entry too, milliseconds.
 * Usually it already has. A server that loses its connections at this moment must not hold the
 * reply back: later reads of this client wait instead (api/quorate/batch/batch-connection.ts). */
const applyingMillisMax = 1000;

/**
 * The most bytes of leader replies that wait until their entries are applied here. Beyond the limit
 * the oldest replies are delivered at once, because no client's memory limit counts them.
 */
const applyingBytesMax = 16 * 1024 * 1024;

/** When a client may retry after OVERLOADED, milliseconds. */
const retryAfterMillis = 50;

/** Sends requests to the leader. */
export interface ForwardPort {
  /** False when there is no link to the member or its queue is full. */
  forward(to: MemberId, message: Extract<ForwardMessage, { type: 'execute' }>): boolean;
  /** The leader's name and addresses, for errors. */
  leaderHint(): ErrorInfo['leader'];
  /** The error for requests that waited for a leader in vain. */
  noLeader(): ErrorInfo;
}

type Answer<Reply> = (outcome: Executed<Reply>) => void;
type Replied<Reply> = Extract<ForwardMessage<Reply>, { type: 'executed' }>;

interface Request<Reply> extends Holdable {
  readonly answer: Answer<Reply>;
  /** The follower that forwarded the command to this leader; undefined for this server's own
   * requests. */
  readonly from?: MemberId | undefined;
}

interface Proposed<Reply> {
  readonly request: Request<Reply>;
  /** Frees the memory that the state quota has reserved for the command; undefined if none is
   * reserved. */
  readonly release: (() => void) | undefined;
}

interface Forwarded<Reply> extends Request<Reply> {
  readonly to: MemberId;
  readonly answerUntil: number;
}

/** A reply of the leader whose entry is not applied here yet. */
interface Applying<Reply> {
  /** The length of the leader's message, bytes. */
  readonly bytes: number;
  readonly entry: AppliedEntry;
  readonly reply: Reply;
  readonly answer: Answer<Reply>;
  readonly answerUntil: number;
}

export interface RequestsDeps<Reply> extends PartDeps<'clock' | 'refs'> {
  readonly formats: Pick<MachineFormats, 'decode' | 'isUrgent'>;
  /** @default each command gets an entry of its own */
  readonly combine?: ((ports: CombinerPorts<Reply>) => CommandCombiner<Reply>) | undefined;
  readonly driver: Driver;
  readonly port: ForwardPort;
  /** Why the active version of the state machine does not allow a command; null if the command is
   * allowed. */
  readonly gate: (command: Uint8Array) => ErrorInfo | null;
  /** Whether the state has space for a command that this server, as the leader, would propose. */
  readonly quota: (command: AnyCommand) => Admission;
  /** The last entry that this server can apply for now; limited while its disk is full. */
  readonly reach: () => Index;
  /** The longest election timeout, milliseconds. A handover takes much less. */
  readonly electionMillis: () => number;
}

/** The write requests that one replica has accepted and not yet answered. */
export class Requests<Reply = AnyReply> {
  readonly #deps: RequestsDeps<Reply>;
  readonly #self: MemberId;
  readonly #combiner: CommandCombiner<Reply>;
  #leader: MemberId = noMember;
  readonly #proposed = new Map<number, Proposed<Reply>>();
  readonly #inLog = new Map<Index, { readonly term: Term; readonly answer: Answer<Reply> }>();
  readonly #forwarded = new Map<number, Forwarded<Reply>>();
  #forwardedBytes = 0;
  /** The deadline of the request that was forwarded last, monotonic milliseconds. Later requests
   * never get an earlier deadline. */
  #answerUntil = 0;
  #appliedIndex: Index = 0;
  /**
   * Replies of the leader that wait until this server has applied their entries, by rising index.
   */
  readonly #applying: Applying<Reply>[] = [];
  #applyingBytes = 0;
  readonly #held = new HeldRequests<Request<Reply>>();
  #lastOrder = 0;
  /** The key in `#forwarded` of the last write that was sent. A leader takes writes in order, so
   * once it has answered this one, it refuses no earlier one any more. Urgent commands do not
   * count, because they overtake at the leader. */
  #lastWriteRef = 0;
  /** Set while the leader refuses requests: when to try it again, monotonic milliseconds. */
  #retryAt: number | null = null;
  /** Set after a handover: until when the requests at the former leader wait for their answers,
   * monotonic milliseconds. */
  #formerUntil: number | null = null;
  /** How many requests were rejected at `requestsMax`. */
  #overflows = 0;
  /** Set when stopped: the error for all later requests. */
  #stopped: ErrorInfo | null = null;
  /** Why this server rejects commands while it leads; null when it accepts them. */
  #rejection: ErrorInfo | null = null;
  /** Returns true for commands that the leader accepts even while it rejects all others. */
  #passes: (command: Uint8Array) => boolean = () => false;

  constructor(self: MemberId, deps: RequestsDeps<Reply>) {
    this.#self = self;
    this.#deps = deps;
    const { combine = noCombiner<Reply> } = deps;
    this.#combiner = combine({
      clock: deps.clock,
      isNear: () => deps.driver.isNear,
      send: (command, answer) => this.#begin(command, answer),
    });
  }

  /** The number of waiting requests. */
  get waiting(): number {
    const answered = this.#applying.length;
    const unanswered = this.#proposed.size + this.#inLog.size + this.#forwarded.size;
    return answered + unanswered + this.#held.length + this.#combiner.waiting;
  }

  /** Usage of two limits: the number of all waiting requests, and the bytes of requests that wait
   * for a leader. */
  usages(): readonly Usage[] {
    const [used, overflows] = [this.waiting, this.#overflows];
    return [
      { name: 'requests', unit: 'items', used, limit: requestsMax, overflows },
      this.#held.usage,
    ];
  }

  /** Brings a command into the log, here or through the leader. */
  execute(command: Uint8Array, answer: Answer<Reply>): void {
    const error = this.#admission(command);
    if (error !== null) return answer({ ok: false, error });
    // An urgent command keeps no order, and would only end the combiner's entry early.
    if (this.#deps.formats.isUrgent(command)) this.#begin(command, answer);
    else this.#combiner.execute(command, answer);
  }

  /** Proposes a command if this server leads; otherwise answers NOT_LEADER. For commands that a
   * follower forwarded, and for the leader's own. @param from the follower that forwarded the
   * command */
  executeHere(command: Uint8Array, answer: Answer<Reply>, from?: MemberId): void {
    const error =
      this.#leader === this.#self
        ? (this.#admission(command) ?? this.#rejectionOf(command))
        : this.#notLeader();
    if (error !== null) return answer({ ok: false, error });
    this.#propose({ command, answer, order: 0, holdUntil: 0, from });
  }

  /** Makes this server reject commands with `reason` while it leads; a null `reason` accepts
   * commands again. Commands in the log are not affected. @param passes true for commands to accept
   * nevertheless. */
  rejectCommands(
    reason: ErrorInfo | null,
    passes: (command: Uint8Array) => boolean = () => false,
  ): void {
    this.#rejection = reason;
    this.#passes = passes;
  }

  /** Ends all waiting requests, and rejects new ones with `error`. */
  stop(error: ErrorInfo): void {
    this.#stopped = error;
    this.#combiner.flush();
    // Forwarded requests must not get `error`, which says that nothing was done: the leader may
    // still apply them.
    this.#failUncertain({ code: 'DISCONNECTED', message: error.message }, () => true);
    if (this.#leader !== this.#self) this.#failInLog();
    // The leader has already applied these commands, so their clients must see success and not the
    // error.
    this.#answerApplying(() => true);
    for (const proposed of this.#proposed.values()) answerOf(proposed)({ ok: false, error });
    this.#proposed.clear();
    for (const request of this.#held.takeAll()) request.answer({ ok: false, error });
  }

  // ---- events from the core ----

  /** Records that the core has appended a proposal to the log.
   * @returns false if `ref` is not a proposal of this class */
  accepted(ref: number, index: Index, term: Term): boolean {
    const proposed = this.#proposed.get(ref);
    if (proposed === undefined) return false;
    this.#proposed.delete(ref);
    this.#inLog.set(index, { term, answer: answerOf(proposed) });
    return true;
  }

  /** Handles a proposal that the core rejected. The command is not in the log, so it may be sent to
   * another leader. Returns false if the proposal is not from this class. */
  rejected(rejection: RejectedRequest): boolean {
    const { request, release } = this.#proposed.get(rejection.ref) ?? {};
    if (request === undefined) return false;
    this.#proposed.delete(rejection.ref);
    release?.();
    const elsewhere = rejection.code === 'NOT_LEADER' || rejection.code === 'NO_LEADER';
    if (elsewhere && request.holdUntil > 0) this.#refused(request, this.#self);
    else request.answer({ ok: false, error: this.#withHints(rejection) });
    this.releaseHeld();
    return true;
  }

  applied(entry: Entry, reply: Reply | null): void {
    const waiting = this.#inLog.get(entry.index);
    if (waiting === undefined) return;
    this.#inLog.delete(entry.index);
    if (reply !== null && waiting.term === entry.term) {
      const { index, term } = entry;
      waiting.answer({ ok: true, value: reply, entry: { index, term } });
    } else waiting.answer({ ok: false, error: leaderChangedError });
  }

  /** This server has applied all entries up to `index`. */
  appliedUpTo(index: Index): void {
    this.#appliedIndex = index;
    this.#answerApplying(({ entry }) => entry.index <= index);
  }

  /**
   * Handles a change of leader (`noMember`: there is none). Held requests go to the new leader.
   * @param isHandover whether the former leader runs, and will answer the requests that wait there.
   * Otherwise they fail at once.
   * @param first may execute commands that must come before the held requests
   */
  leaderChanged(leader: MemberId, isHandover = false, first?: () => void): void {
    if (leader === this.#leader) return;
    const before = this.#leader;
    this.#leader = leader;
    this.#retryAt = null;
    // New entries of this server could get the indexes of those from its earlier term.
    if (leader === this.#self) this.#failInLog();
    if (!isHandover) this.#giveUpFormer();
    else if (before !== noMember) {
      this.#formerUntil = this.#deps.clock.monotonicMillis() + this.#deps.electionMillis();
    }
    this.#release(first);
  }

  // ---- events from the network ----

  /** The answer of member `from` to a request that was forwarded to it. */
  answered(
    from: MemberId,
    message: Exclude<ForwardMessage<Reply>, { type: 'execute' }>,
    bytes = 0,
  ): void {
    const request = this.#forwarded.get(message.ref);
    if (request === undefined || request.to !== from) return;
    this.#forget(message.ref, request);
    if (message.type === 'executed') this.#replied(request.answer, message, bytes);
    else if (message.error.code === 'NOT_LEADER') this.#refused(request, from);
    else request.answer({ ok: false, error: message.error });
    if (message.ref === this.#lastWriteRef) this.releaseHeld();
  }

  linkDown(member: MemberId): void {
    const message = `the connection to ${this.#leaderName} was lost during the request`;
    this.#failUncertain({ code: 'DISCONNECTED', message }, (request) => request.to === member);
    this.releaseHeld();
  }

  /** Sends the held requests, if a leader may take them now. */
  releaseHeld(): void {
    if (this.#held.length > 0) this.#release();
  }

  /** Once a tick: ends requests that have waited too long. */
  ticked(): void {
    const now = this.#deps.clock.monotonicMillis();
    for (const [ref, request] of this.#forwarded) {
      // Deadlines rise in insertion order, so the first one in the future ends the search.
      if (request.answerUntil > now) break;
      this.#forget(ref, request);
      const message = `${this.#leaderName} did not answer in time`;
      request.answer({ ok: false, error: { code: 'TIMEOUT', message } });
    }
    this.#answerApplying(({ entry, answerUntil }) => {
      return answerUntil <= now || entry.index > this.#deps.reach();
    });
    if (this.#formerUntil !== null && this.#formerUntil <= now) this.#giveUpFormer();
    const isRetryDue = this.#retryAt !== null && this.#retryAt <= now;
    if (isRetryDue && !this.#forwarded.has(this.#lastWriteRef)) this.#retryAt = null;
    if (this.#held.length === 0) return;
    this.#release();
    for (const request of this.#held.takeExpired(now)) {
      request.answer({ ok: false, error: this.#deps.port.noLeader() });
    }
  }

  // ---- internals ----

  #admission(command: Uint8Array): ErrorInfo | null {
    if (this.#stopped !== null) return this.#stopped;
    if (command.length > commandBytesMax) {
      return {
        code: 'TOO_LARGE',
        message: `the command has ${command.length} bytes, the limit is ${commandBytesMax}`,
      };
    }
    if (this.waiting >= requestsMax && !this.#deps.formats.isUrgent(command)) {
      this.#overflows += 1;
      return {
        code: 'OVERLOADED',
        message: `${requestsMax} requests are waiting; try again shortly`,
        retryAfterMillis,
      };
    }
    return this.#deps.gate(command);
  }

  #begin(command: Uint8Array, answer: Answer<Reply>): void {
    // A shared entry is a command of its own, which has not passed the gate yet.
    const error = this.#stopped ?? this.#deps.gate(command);
    if (error !== null) return answer({ ok: false, error });
    const holdUntil = this.#deps.clock.monotonicMillis() + heldMillisMax;
    this.#route({ command, answer, order: ++this.#lastOrder, holdUntil });
  }

  /** Whether no leader takes requests now, or an earlier request may still come back refused. */
  get #mustHold(): boolean {
    if (this.#leader === noMember || this.#retryAt !== null) return true;
    if (this.#leader !== this.#self && this.#proposed.size > 0) return true;
    const lastWrite = this.#forwarded.get(this.#lastWriteRef);
    return lastWrite !== undefined && lastWrite.to !== this.#leader;
  }

  #release(first?: () => void): void {
    const held = this.#mustHold ? [] : this.#held.takeAll();
    first?.();
    for (const request of held) this.#route(request);
    // The collected writes wait for the answers to the held ones, and would lose a further round.
    if (held.length > 0) this.#combiner.flush();
  }

  /** Holds a request that has not reached the log of `member`. */
  #refused(request: Request<Reply>, member: MemberId): void {
    const { clock, electionMillis } = this.#deps;
    if (member === this.#leader) {
      this.#retryAt ??= clock.monotonicMillis() + retryShare * electionMillis();
    }
    this.#hold(request);
  }

  /** Fails the requests that wait at a former leader, which may be this server. */
  #giveUpFormer(): void {
    this.#formerUntil = null;
    if (this.#leader !== this.#self) this.#failInLog();
    this.#failUncertain(leaderChangedError, (request) => request.to !== this.#leader);
  }

  #route(request: Request<Reply>): void {
    const wouldOvertake = this.#held.length > 0 && !this.#deps.formats.isUrgent(request.command);
    if (wouldOvertake || this.#mustHold) return this.#hold(request);
    if (this.#leader === this.#self) {
      const error = this.#rejectionOf(request.command);
      return error === null ? this.#propose(request) : request.answer({ ok: false, error });
    }
    if (!this.#tryForward(request)) this.#hold(request);
  }

  /** Why this server, as the leader, rejects a command now; null when it accepts it. */
  #rejectionOf(command: Uint8Array): ErrorInfo | null {
    if (this.#rejection !== null && !this.#passes(command)) return this.#rejection;
    return null;
  }

  #propose(request: Request<Reply>): void {
    // A committed command that cannot be decoded would stop every server.
    const decoded = tryDecode(this.#deps.formats, request.command);
    if (decoded instanceof WireError) {
      const message = `no command: ${decoded.message}`;
      return request.answer({ ok: false, error: { code: 'BAD_REQUEST', message } });
    }
    const admission = this.#deps.quota(decoded);
    if (!admission.ok) return request.answer(admission);
    const { release, command = request.command } = admission.value;
    const ref = this.#deps.refs.next();
    this.#proposed.set(ref, { request, release });
    const timeMillis = Math.floor(this.#deps.clock.wallMillis());
    const proposal = { ref, timeMillis, data: command, from: request.from };
    this.#deps.driver.propose(proposal, this.#combiner.isOfCrowd(decoded));
  }

  #tryForward(request: Request<Reply>): boolean {
    const ref = this.#deps.refs.next();
    const to = this.#leader;
    const { command, answer, order, holdUntil } = request;
    if (!this.#deps.port.forward(to, { type: 'execute', ref, command })) return false;
    if (!this.#deps.formats.isUrgent(command)) this.#lastWriteRef = ref;
    this.#forwardedBytes += command.length;
    const waitMillis = forwardMillisMax + transmissionMillis(this.#forwardedBytes);
    const answerUntil = Math.max(
      this.#answerUntil,
      this.#deps.clock.monotonicMillis() + waitMillis,
    );
    this.#answerUntil = answerUntil;
    this.#forwarded.set(ref, { command, answer, order, holdUntil, to, answerUntil });
    return true;
  }

  #forget(ref: number, { command }: Forwarded<Reply>): void {
    this.#forwarded.delete(ref);
    this.#forwardedBytes -= command.length;
  }

  /** Handles the leader's reply to a forwarded request. The caller gets the reply once the entry is
   * applied here too, so that the caller can read its own write. */
  #replied(answer: Answer<Reply>, { index, term, reply }: Replied<Reply>, bytes: number): void {
    const entry = { index, term };
    const isApplied = index <= this.#appliedIndex;
    if (isApplied || index > this.#deps.reach()) return answer({ ok: true, value: reply, entry });
    const answerUntil = this.#deps.clock.monotonicMillis() + applyingMillisMax;
    this.#applying.push({ entry, reply, bytes, answer, answerUntil });
    this.#applyingBytes += bytes;
    this.#deps.driver.input({ type: 'committed', index, term });
    this.#answerApplying(() => this.#applyingBytes > applyingBytesMax);
  }

  /** Answers requests in `#applying`, from the lowest index up to the first that is not due. */
  #answerApplying(isDue: (waiting: Applying<Reply>) => boolean): void {
    let count = 0;
    for (const waiting of this.#applying) {
      if (!isDue(waiting)) break;
      count += 1;
      this.#applyingBytes -= waiting.bytes;
    }
    if (count === 0) return;
    for (const { entry, reply, answer } of this.#applying.splice(0, count)) {
      answer({ ok: true, value: reply, entry });
    }
  }

  #hold(request: Request<Reply>): void {
    if (this.#held.add(request, this.#deps.clock.monotonicMillis())) return;
    request.answer({ ok: false, error: this.#deps.port.noLeader() });
  }

  #failInLog(): void {
    const waiting = [...this.#inLog.values()];
    this.#inLog.clear();
    for (const { answer } of waiting) answer({ ok: false, error: leaderChangedError });
  }

  /** Ends forwarded requests whose outcome can no longer be learned. */
  #failUncertain(error: ErrorInfo, which: (request: Forwarded<Reply>) => boolean): void {
    for (const [ref, request] of this.#forwarded) {
      if (!which(request)) continue;
      this.#forget(ref, request);
      request.answer({ ok: false, error });
    }
  }

  get #leaderName(): string {
    const leader = this.#deps.port.leaderHint();
    return leader === undefined ? 'the leader' : `the leader, ${leader.name},`;
  }

  #notLeader(): ErrorInfo {
    const leader = this.#deps.port.leaderHint();
    const who = leader === undefined ? '' : `: ${leader.name} is`;
    return this.#withHints({ code: 'NOT_LEADER', message: `this server is not the leader${who}` });
  }

  #withHints({ code, message }: Pick<ErrorInfo, 'code' | 'message'>): ErrorInfo {
    const leader = this.#deps.port.leaderHint();
    return {
      code,
      message,
      ...(leader === undefined ? {} : { leader }),
      ...(code === 'OVERLOADED' ? { retryAfterMillis } : {}),
    };
  }
}

/** Returns the callback that answers a proposed request, and first frees the memory that the quota
 * has reserved for the command. */
function answerOf<Reply>({ request: { answer }, release }: Proposed<Reply>): Answer<Reply> {
  if (release === undefined) return answer;
  return (outcome) => {
    release();
    answer(outcome);
  };
}

const leaderChangedError: ErrorInfo = {
  code: 'LEADER_CHANGED',
  message: 'the leader changed during the request',
};
