/**
 * The state that the core's handlers share: term, vote, role, log, tick counter, and the effects of
 * the current step. It makes no decisions: handlers are functions over it, one concern per file,
 * and core.ts dispatches to them.
 * Invariants: term and commit never decrease; a vote never changes within a term; `leading` is set
 * exactly while the role is leader; hard state is written before a promise based on it is sent.
 */

import { assert } from '../base/assert.ts';
import type { ErrorCode } from '../base/errors.ts';
import { Rng } from '../base/rng.ts';
import { isVoter } from './configuration/quorum.ts';
import type { Effect, Role } from './effects.ts';
import type { Message } from './messages.ts';
import type { RaftOptions } from './options.ts';
import { FollowerReads } from './reads/read-queue.ts';
import type { Leading } from './replication/leading.ts';
import { type LogInit, RaftLog } from './replication/log.ts';
import { Timeouts } from './timeouts.ts';
import {
  type Entry,
  type HardState,
  type Index,
  type MemberId,
  noMember,
  type Term,
} from './types.ts';

/** The initial state of a core: its own membership, its hard state and its log. */
export interface RaftInit extends LogInit {
  readonly self: MemberId;
  /** Index of the entry that admitted this server; 0 for bootstrap members. While the server's
   * configuration is older than that entry, the server neither votes nor campaigns, because its log
   * does not show its membership yet. */
  readonly joinIndex: Index;
  /** Seed for timeouts and request numbers; must differ between starts of one server. */
  readonly seed: number;
  readonly hardState: HardState;
  /** The last index that the state machine has applied; `base.index` unless the stored state is
   * newer than the log's base. */
  readonly applied: Index;
}

/** The state of one core. Only the handlers may use its fields. */
export class CoreState {
  readonly options: RaftOptions;
  readonly timeouts: Timeouts;
  readonly self: MemberId;
  readonly joinIndex: Index;
  readonly log: RaftLog;
  readonly rng: Rng;
  term: Term;
  vote: MemberId;
  role: Role = 'follower';
  leader: MemberId = noMember;
  commit: Index;
  applied: Index;
  /** Ticks since the start. */
  now = 0;
  /** The tick from which the leader counts as silent: that of its last message, or the end of the
   * idle pause that the leader announced. Meaningless without a leader. */
  leaderContactTick = 0;
  /** The election timer started at this tick and expires after `electionTicks`. */
  timerTick = 0;
  electionTicks = 0;
  /** The tick at which this server asks for a pre-vote without waiting for its election timeout, as
   * after the link to the leader broke; null when no such pre-vote is planned. */
  turnTick: number | null = null;
  /** True if a candidate with an older log asked for this server's vote while there was no leader.
   * This server may then be the only one that can win, so it may campaign even if it is no voter by
   * its own log (docs/adr/0004). */
  isNeeded = false;
  /** Before this tick, shortly after its start, the server becomes a candidate only with the
   * pre-votes of all voters. */
  unanimousUntilTick: number;
  /** True if the last leader that this server knew was running when its leadership ended, as in a
   * transfer. That leader will still answer the requests that it has. */
  isHandover = false;
  /** Votes of the current campaign. */
  readonly votes = new Map<MemberId, boolean>();
  leading: Leading | null = null;
  readonly reads: FollowerReads;
  /** The last entry that another member reported as committed, while this log lacks it. */
  knownCommit: { readonly index: Index; readonly term: Term } | null = null;
  /** True while clients of this server wait for changes, as watches do. Append replies report this,
   * so that the leader sends its commit index without delay. */
  hasListeners = false;

  #effects: Effect[] = [];
  #hardStateDirty = false;
  #reportedRole: Role = 'follower';
  // The initial value is no valid term, so that the first step always emits `roleChanged`.
  #reportedTerm: Term = -1;
  #reportedLeader: MemberId = noMember;

  constructor(options: RaftOptions, init: RaftInit) {
    this.options = options;
    this.timeouts = new Timeouts(options);
    this.unanimousUntilTick = options.unanimousTicks;
    this.self = init.self;
    this.joinIndex = init.joinIndex;
    this.log = new RaftLog(init);
    // Equal seeds on two servers must not give equal timeouts.
    this.rng = new Rng((init.seed % 0x1_0000_0000_0000) + init.self * 0x9e37_79b9);
    this.term = init.hardState.term;
    this.vote = init.hardState.vote;
    this.commit = Math.max(init.base.index, init.applied);
    this.applied = this.commit;
    this.reads = new FollowerReads(this.rng.uint32() * 0x10_0000);
    assert(this.commit <= this.log.lastIndex, 'nothing beyond the log was applied');
    assert(this.term >= this.log.lastTerm, 'the term is at least that of the log');
    this.restartTimer();
  }

  /** Ends the step: writes changed hard state, reports a changed role, and returns the effects. */
  finish(): readonly Effect[] {
    this.#flush();
    if (
      this.role !== this.#reportedRole ||
      this.term !== this.#reportedTerm ||
      this.leader !== this.#reportedLeader
    ) {
      this.#reportedRole = this.role;
      this.#reportedTerm = this.term;
      this.#reportedLeader = this.leader;
      this.emit({ type: 'roleChanged', role: this.role, term: this.term, leader: this.leader });
    }
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  emit(effect: Effect): void {
    this.#effects.push(effect);
  }

  note(event: string, fields: Readonly<Record<string, string | number | boolean>>): void {
    this.#effects.push({ type: 'note', event, fields });
  }

  reject(ref: number, code: ErrorCode, message: string): void {
    this.#effects.push({ type: 'rejected', ref, code, message, leader: this.leader });
  }

  /** Sends a message that promises nothing about this server's disk. */
  sendNow(message: Message): void {
    assert(!isPromise(message), 'nothing is promised before it is on disk');
    this.#effects.push({ type: 'send', message, after: 'now' });
  }

  /** Sends a message that vouches for this server's disk, such as a vote. The message leaves only
   * when everything written so far is durable. */
  sendPersisted(message: Message): void {
    this.#flush();
    this.#effects.push({ type: 'send', message, after: 'persisted' });
  }

  /** Writes entries that were just appended to the log, and the hard state if it changed. */
  persist(truncateFrom: Index | null, entries: readonly Entry[]): void {
    this.log.writing(truncateFrom);
    this.#effects.push({
      type: 'persist',
      hardState: this.#hardStateDirty ? { term: this.term, vote: this.vote } : null,
      truncateFrom,
      entries,
      lastIndex: this.log.lastIndex,
      lastTerm: this.log.lastTerm,
    });
    this.#hardStateDirty = false;
  }

  #flush(): void {
    if (this.#hardStateDirty) this.persist(null, []);
  }

  setTerm(term: Term): void {
    assert(term > this.term, 'the term never falls');
    this.term = term;
    this.vote = noMember;
    this.#hardStateDirty = true;
  }

  setVote(vote: MemberId): void {
    if (this.vote === vote) return;
    assert(this.vote === noMember, 'one vote a term');
    this.vote = vote;
    this.#hardStateDirty = true;
  }

  /** Emits the `configured` effect, after an append or a truncation has changed the active
   * configuration. */
  configured(): void {
    const { configuration, configurationIndex } = this.log;
    this.emit({ type: 'configured', index: configurationIndex, configuration });
    this.note('configuration entered', {
      index: configurationIndex,
      voters: configuration.voters.join(' '),
      votersOutgoing: configuration.votersOutgoing.join(' '),
      learners: configuration.learners.join(' '),
      reason: configuration.reason,
    });
  }

  /** Advances the commit index to `index`. Returns false if `index` was already committed. */
  commitTo(index: Index): boolean {
    if (index <= this.commit) return false;
    assert(index <= this.log.lastIndex, 'nothing beyond the log is committed');
    this.commit = index;
    this.emit({ type: 'apply', upTo: index });
    return true;
  }

  /** Restarts the election timer with a new random length. */
  restartTimer(): void {
    this.timerTick = this.now;
    this.turnTick = null;
    this.electionTicks = this.timeouts.drawCampaignTicks(this.rng, this.#failedElections());
  }

  /** The number of elections that failed in a row, while this server awaits the result of an
   * election in which it voted; otherwise 0. Every leader appends an entry, so each term between
   * the log's last term and the current term had no leader. */
  #failedElections(): number {
    const awaitsResult =
      this.vote !== noMember && this.leader === noMember && this.role !== 'preCandidate';
    return awaitsResult ? Math.max(0, this.term - 1 - this.log.lastTerm) : 0;
  }

  /**
   * Frees the memory of entries that are applied and on disk. Committed entries are freed too if
   * they take too much memory, so a state machine that is far behind must read them from the disk.
   */
  trimTail(): void {
    const { log } = this;
    const { tailBytesMax, uncommittedBytesMax } = this.options;
    log.trimTail(Math.min(this.applied, log.persisted), tailBytesMax);
    log.trimTail(Math.min(this.commit, log.persisted), tailBytesMax + uncommittedBytesMax);
  }

  /**
   * True when this server may campaign: it is a voter by a configuration not older than its own
   * admission. A server that an uncommitted configuration has demoted or removed may still
   * campaign, because it can be the only one whose log is complete enough (thesis 4.2.2). Once that
   * configuration is committed, the server campaigns only if another candidate needs its vote
   * (`isNeeded`).
   */
  get isPromotable(): boolean {
    const { log, self } = this;
    if (!this.knowsItself) return false;
    if (isVoter(log.configuration, self)) return true;
    if (this.isNeeded) return true;
    return log.configurationIndex > this.commit && isVoter(log.previousConfiguration, self);
  }

  /** Whether this follower has heard from its leader within the shortest election timeout. */
  get hearsLeader(): boolean {
    return this.now - this.leaderContactTick < this.timeouts.leaderStickinessTicks;
  }

  /** False while the configuration is older than this server's admission. */
  get knowsItself(): boolean {
    return this.log.configurationIndex >= this.joinIndex;
  }
}

/** Whether a message says that a vote or an entry is on its sender's disk. */
function isPromise(message: Message): boolean {
  if (message.type === 'appendReply') return message.ok;
  return message.type === 'voteReply' && message.granted && !message.preVote;
}
