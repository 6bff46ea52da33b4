/**
 * The Raft core. It takes one input at a time and returns effects, synchronously. This file only
 * compares terms and dispatches; the handlers decide everything else. effects.ts has the rules for
 * the order in which effects are carried out.
 * Invariant: `step` accepts every input. It throws only when an internal invariant is broken.
 */

import { assert } from '../base/assert.ts';
import { onChange, onProbe } from './configuration/change.ts';
import type { Effect } from './effects.ts';
import {
  campaign,
  onLinkLost,
  onTimeoutNow,
  onVoteReply,
  onVoteRequest,
  takeTurn,
  tickElection,
} from './election/election.ts';
import { becomeFollower } from './election/roles.ts';
import { awaitsVoteRequest, onTransfer } from './election/transfer.ts';
import { idleTicks } from './idle.ts';
import type { Input } from './inputs.ts';
import { assertConsistent } from './invariants.ts';
import type {
  Append,
  AppendReply,
  Heartbeat,
  HeartbeatReply,
  Message,
  ReadRequest,
} from './messages.ts';
import { type RaftOptions, validateRaftOptions } from './options.ts';
import { onRead, onReadReply, onReadRequest, tickReads } from './reads/reads.ts';
import { completeConfigurationChange } from './replication/commit.ts';
import {
  onAppend,
  onCommitted,
  onHeartbeat,
  rejectAppend,
  replyHeartbeat,
} from './replication/follower.ts';
import {
  onAppendReply,
  onHeartbeatReply,
  onOwnDisk,
  onPropose,
  tickLeader,
} from './replication/leader.ts';
import { onFetched, onSnapshotFailed, onUnreachable } from './replication/replication.ts';
import { onOverdue } from './replication/thrifty.ts';
import { CoreState, type RaftInit } from './state.ts';
import { type CoreStatus, statusOf } from './status.ts';
import {
  type Configuration,
  type Entry,
  type Index,
  type LogBase,
  type MemberId,
  noMember,
  type Term,
} from './types.ts';

export type { CoreStatus, RaftInit, RaftOptions };

/** One member's consensus: turns each input into effects. */
export class RaftCore {
  readonly #state: CoreState;

  /** @throws AssertionError when the options are invalid or the recovered log is inconsistent. */
  constructor(options: RaftOptions, init: RaftInit) {
    const errors = validateRaftOptions(options);
    assert(errors.length === 0, errors.join('; '));
    this.#state = new CoreState(Object.freeze({ ...options }), init);
  }

  /**
   * Returns the first effects, which report this server's configuration, role and term. A single
   * voter becomes leader at once. Call it once, before `step`.
   * @param isBootstrapped all voters just created the log together. There is no leader yet, so they
   * ask for pre-votes without waiting for an election timeout.
   */
  start(isBootstrapped = false): readonly Effect[] {
    const state = this.#state;
    state.configured();
    const { voters, votersOutgoing } = state.log.configuration;
    const isOnlyVoter = voters.length + votersOutgoing.length === 1 && voters[0] === state.self;
    if (isBootstrapped) state.unanimousUntilTick = 0;
    if (isOnlyVoter && state.isPromotable) campaign(state);
    else if (isBootstrapped) takeTurn(state, noMember);
    return state.finish();
  }

  /** Processes one input. Returns the effects to carry out, in order. */
  step(input: Input): readonly Effect[] {
    this.#dispatch(input);
    assertConsistent(this.#state);
    return this.#state.finish();
  }

  /** Entries first … last if all of them are in memory; null if any was evicted. */
  entriesInMemory(first: Index, last: Index): readonly Entry[] | null {
    return this.#state.log.entries(first, last);
  }

  /** The term of the entry at `index`; null before the log's base and after its end. */
  termAt(index: Index): Term | null {
    return this.#state.log.termAt(index);
  }

  /** The leader that this server knows in its current term; `noMember` when there is none. */
  get leader(): MemberId {
    return this.#state.leader;
  }

  get term(): Term {
    return this.#state.term;
  }

  get lastIndex(): Index {
    return this.#state.log.lastIndex;
  }

  /** The active configuration: the newest in the log, committed or not. */
  get configuration(): Configuration {
    return this.#state.log.configuration;
  }

  /** The longest election timeout in ticks, including the measured round trip (timeouts.ts). */
  get electionTimeoutTicks(): number {
    return this.#state.timeouts.resignTicks;
  }

  /** Whether the last leadership that this server saw end was handed over, and not lost. */
  get isHandover(): boolean {
    return this.#state.isHandover;
  }

  /** Whether this server leads, and has entries that are not committed. */
  get isCommitting(): boolean {
    const { leading, commit, log } = this.#state;
    return leading !== null && commit < log.lastIndex;
  }

  /** Whether this server leads, and its last heartbeat told the followers that the cluster is idle,
   * so that the next heartbeat comes later than usual. */
  get isPausing(): boolean {
    return (this.#state.leading?.pauseTicks ?? 0) > 0;
  }

  /** How many ticks the driver may sleep before the core has work, if only heartbeats arrive. At
   * least 1. */
  get idleTicks(): number {
    return idleTicks(this.#state);
  }

  /** A copy of this server's status. */
  status(): CoreStatus {
    return statusOf(this.#state);
  }

  #dispatch(input: Input): void {
    const state = this.#state;
    const { leading } = state;
    switch (input.type) {
      case 'tick':
        return this.#tick();
      case 'roundTrip':
        state.timeouts.roundTripTicks = input.ticks;
        return;
      case 'listeners':
        state.hasListeners = input.hasListeners;
        return;
      case 'message':
        return this.#message(input.message);
      case 'propose':
        return onPropose(state, input);
      case 'overdue':
        if (leading !== null) onOverdue(state, leading, input.index);
        return;
      case 'read':
        return onRead(state, input.ref);
      case 'change':
        return onChange(state, input);
      case 'probe':
        return onProbe(state);
      case 'transfer':
        return onTransfer(state, input.ref, input.to, input.isForced);
      case 'persisted':
        return this.#persisted(input.index, input.term);
      case 'applied':
        return this.#applied(input.index);
      case 'committed':
        if (leading === null) onCommitted(state, input);
        return;
      case 'fetched':
        if (leading !== null) onFetched(state, leading, input.to, input.entries);
        return;
      case 'snapshotTaken':
        return this.#snapshotTaken(input.base);
      case 'snapshotFailed':
        if (leading !== null) onSnapshotFailed(state, leading, input.to);
        return;
      case 'unreachable':
        if (leading !== null) onUnreachable(leading, input.peer);
        else onLinkLost(state, input.peer);
        return;
    }
  }

  #tick(): void {
    const state = this.#state;
    state.now++;
    if (state.leading !== null) {
      tickLeader(state, state.leading);
    } else {
      tickReads(state);
      tickElection(state);
    }
  }

  #persisted(index: Index, term: Term): void {
    const state = this.#state;
    if (!state.log.written(index, term)) return;
    if (state.leading !== null) onOwnDisk(state, state.leading);
    state.trimTail();
  }

  #applied(index: Index): void {
    const state = this.#state;
    assert(index <= state.commit, 'only what is committed is applied');
    if (index <= state.applied) return;
    state.applied = index;
    if (state.leading !== null) completeConfigurationChange(state, state.leading);
    state.trimTail();
  }

  #snapshotTaken(base: LogBase): void {
    const state = this.#state;
    assert(base.index <= state.applied, 'a snapshot holds what was applied');
    if (base.index > state.log.base.index) state.log.compact(base);
  }

  #message(message: Message): void {
    const state = this.#state;
    if (message.to !== state.self || message.from === state.self) {
      state.note('message astray', { from: message.from, to: message.to, type: message.type });
      return;
    }
    switch (message.type) {
      case 'voteRequest':
        return onVoteRequest(state, message);
      case 'voteReply':
        return onVoteReply(state, message);
      case 'append':
      case 'heartbeat':
        return this.#fromLeader(message);
      case 'commitNotice':
        if (state.leading === null) onCommitted(state, message);
        return;
      case 'timeoutNow':
        if (this.#isOfThisTerm(message)) onTimeoutNow(state, message);
        return;
      case 'readReply':
        if (!this.#isOfThisTerm(message)) return;
        if (message.ok && state.leading === null) onCommitted(state, message);
        return onReadReply(state, message);
      default:
        return this.#toLeader(message);
    }
  }

  /** Handles a leader's message. A leader of a lower term gets a reply with the current term, so
   * that it steps down. A leader of a higher term becomes this server's leader. */
  #fromLeader(message: Append | Heartbeat): void {
    const state = this.#state;
    if (message.term < state.term) {
      if (message.type === 'append') rejectAppend(state, message);
      else replyHeartbeat(state, message);
      return;
    }
    if (message.term > state.term) {
      becomeFollower(state, message.term, message.from, 'a leader of a higher term');
    }
    if (message.type === 'append') onAppend(state, message);
    else onHeartbeat(state, message);
  }

  #toLeader(message: AppendReply | HeartbeatReply | ReadRequest): void {
    const state = this.#state;
    if (awaitsVoteRequest(state, message) || !this.#isOfThisTerm(message)) return;
    const { leading } = state;
    if (message.type === 'readRequest') onReadRequest(state, message);
    const progress = leading?.followers.get(message.from);
    if (leading === null || progress === undefined) return;
    progress.lastContactTick = Math.max(state.now, leading.pauseEndTick);
    if (message.type === 'appendReply') onAppendReply(state, leading, progress, message);
    else if (message.type === 'heartbeatReply') onHeartbeatReply(state, leading, progress, message);
  }

  /**
   * True when the message has this server's term, or a higher term, which this server then adopts.
   * Terms of servers that are not members are never adopted, so a removed server cannot depose a
   * leader.
   */
  #isOfThisTerm(message: Message): boolean {
    const state = this.#state;
    if (message.term <= state.term) return message.term === state.term;
    const known = state.log.configuration.members.some((member) => member.id === message.from);
    if (!known) return false;
    becomeFollower(state, message.term, noMember, 'a peer has a higher term');
    return true;
  }
}
