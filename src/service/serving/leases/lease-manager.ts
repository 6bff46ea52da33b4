/**
 * Expires leases. The leader writes time checkpoints (`expireLeases` commands with the current
 * lease time) to the log: when something has expired, when new or renewed leases start to count,
 * and regularly in between, so that a restart loses little time. The state machine decides what
 * expires (state/leases/leases). Every server also watches for outages, in which the cluster cannot
 * commit, and so no lease can be renewed (docs/adr/0020).
 *
 * Invariants: lease time stands still during an outage. Every leader that commits puts about half
 * of its time into the log at least, so leases end however often the leader changes. A new leader
 * writes no checkpoint before it has applied all entries of former leaders. Checkpoints contain the
 * leader's term: in the log of another leader they are rejected.
 */

import { assert } from '../../../core/base/assert.ts';
import type { Timer } from '../../../core/base/clock.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import { textBytes } from '../../../core/base/text/byte-text.ts';
import { TurnBatcher } from '../../../core/base/turn-batcher.ts';
import type { RaftCore } from '../../../core/raft/core.ts';
import {
  type Entry,
  type Index,
  type MemberId,
  noMember,
  type Term,
} from '../../../core/raft/types.ts';
import type { Requests } from '../../../core/replica/consensus/requests.ts';
import type { DiskAlarm } from '../../../core/replica/health/disk-alarm.ts';
import type { PartDeps } from '../../../core/replica/part-deps.ts';
import type { LeaseId } from '../../model/lease-id.ts';
import { leasesPerCommandMax } from '../../model/limits.ts';
import type { LeaseStatus } from '../../proto/client/client-messages.ts';
import { decodeCommand, encodeCommand } from '../../state/commands/command-codec.ts';
import type { Reply } from '../../state/commands/commands.ts';
import type { LogTime } from '../../state/commands/lease-commands.ts';
import type { LeaseState, LeaseView } from '../../state/leases/leases.ts';
import type { Machine } from '../../state/machine.ts';
import type { CommandOutcome } from '../api.ts';
import { TimeCounter } from './time-counter.ts';

/**
 * Bounds of the grace period in which owners can renew their leases after an outage, milliseconds.
 * The period is as long as the outage, because clients retry less often the longer an outage lasts.
 * The minimum is for a failover: held requests reach the new leader within about 100 ms. The
 * maximum covers several of the attempts that ZooKeeper's client makes every second or two.
 */
const graceMillisMin = 500;
const graceMillisMax = 5000;

/** A new or renewed lease starts to count at the next time checkpoint in the log, which comes at
 * most this much later, milliseconds. So four checkpoints a second serve all keepalives. */
const freshMillisMax = 250;

/** The leader writes a time checkpoint after 1/`endShare` of the time until the next lease expires,
 * but waits at least `intervalMillisMin`. Time since the last checkpoint is lost if the next leader
 * has just restarted, and leases then last longer. */
const intervalMillisMin = 500;
const endShare = 10;

/** The most bytes of keys in an answer about a lease. Each key counts `keyOverheadBytes` more than
 * its length, for its memory. */
const keysBytesMax = 4 * 1024 * 1024;
const keyOverheadBytes = 32;

interface LeaseManagerOptions {
  readonly tickMillis: number;
  readonly raft: { readonly idlePauseTicks: number };
}

export interface LeaseManagerDeps extends PartDeps<'clock'> {
  readonly core: Pick<RaftCore, 'lastIndex' | 'electionTimeoutTicks'>;
  readonly machine: Pick<Machine, 'checkpointDueMillis'> & { readonly leases: LeaseView };
  readonly requests: Pick<Requests<Reply>, 'executeHere'>;
  readonly alarm: Pick<DiskAlarm, 'blocksWrites'>;
}

/** Manages the leases on one server. */
export class LeaseManager {
  readonly #tickMillis: number;
  readonly #pauseMillis: number;
  readonly #deps: LeaseManagerDeps;
  readonly #time: TimeCounter;
  #leads = false;
  #term: Term = 0;
  #leader: MemberId = noMember;
  /** The last entry that was applied since the start. */
  #appliedIndex: Index = 0;
  #appliedTerm: Term | null = null;
  /** The last time at which an entry had been applied or no entry was waiting, monotonic
   * milliseconds. Shows whether the log has stalled. */
  #progressAt = 0;
  #progressIndex: Index = 0;
  /** The cluster's uptime at which this server began to commit as the leader; null if it has not
   * begun. */
  #ledFromMillis: number | null = null;
  /** The term of the last time checkpoint that this server has proposed since its start; null if
   * there was none. */
  #checkpointTerm: Term | null = null;
  /** True while a time checkpoint has been proposed and is not applied yet. */
  #isProposing = false;

  constructor(options: LeaseManagerOptions, deps: LeaseManagerDeps) {
    this.#tickMillis = options.tickMillis;
    this.#pauseMillis = options.raft.idlePauseTicks * options.tickMillis;
    this.#deps = deps;
    this.#time = new TimeCounter(deps.machine.leases.time, deps.clock);
  }

  /** The state of a lease, as far as this server knows; null when it does not exist. The remaining
   * time is too high on a server that has applied the last checkpoint late, as after a restart. */
  status(lease: LeaseId, withKeys: boolean): LeaseStatus | null {
    const state = this.#deps.machine.leases.state(lease);
    if (state === null) return null;
    const { endMillis, ttlMillis } = state;
    const { leaseMillis } = this.#time.now();
    const leftMillis = endMillis === null ? ttlMillis : Math.max(0, endMillis - leaseMillis);
    const { keys, more } = withKeys ? keysOf(state) : noKeys;
    return { lease, ttlMillis, remainingMillis: leftMillis, keys, more };
  }

  roleChanged(leads: boolean, term: Term, leader: MemberId): void {
    if (term === this.#term && leader === this.#leader) return;
    // The outage began before this change of leader, and that time must not count against leases. A
    // leader without a majority resigns after one election timeout, and its followers miss it after
    // another. An idle cluster's heartbeat pause comes on top.
    const lateMillis = this.#hasWorkingLeader ? this.#pauseMillis + 2 * this.#electionMillis : 0;
    this.#time.backdateOutage(lateMillis, this.#deps.machine.leases.time);
    this.#leads = leads;
    this.#term = term;
    this.#leader = leader;
    this.#ledFromMillis = null;
  }

  applied(entry: Entry, reply: Reply | null): void {
    this.#appliedIndex = entry.index;
    this.#appliedTerm = entry.term;
    if (reply?.kind !== 'leasesExpired') return;
    const { time } = this.#deps.machine.leases;
    // A server must not reset its count to its own checkpoint, which may have been delayed by a
    // whole outage.
    if (entry.term === this.#checkpointTerm) return this.#time.advanceTo(time);
    this.#time.continueFrom(time);
    // The working leader grants the grace period for the outages so far. This server forgets them,
    // or it would grant the period again when it leads.
    if (this.#hasWorkingLeader) this.#time.takeOutageMillis();
  }

  /**
   * Tracks outages, and writes a time checkpoint if this server leads and a checkpoint is due. Call
   * it once a tick.
   */
  ticked(): void {
    const isStalled = this.#checkStall();
    const canCommit = this.#hasWorkingLeader && !isStalled;
    this.#time.setOutage(!canCommit || this.#deps.alarm.blocksWrites);
    if (this.#leads && canCommit && !this.#isProposing) this.#maybeWriteCheckpoint();
  }

  /** Whether there is a leader that has committed an entry of its term. */
  get #hasWorkingLeader(): boolean {
    return this.#leader !== noMember && this.#appliedTerm === this.#term;
  }

  get #electionMillis(): number {
    return this.#deps.core.electionTimeoutTicks * this.#tickMillis;
  }

  /** Whether entries have waited for longer than an election timeout, as when disks hang but
   * heartbeats go on. The wait up to that timeout still counts as lease time; otherwise no lease
   * would expire on slow disks. */
  #checkStall(): boolean {
    const { clock, core } = this.#deps;
    const now = clock.monotonicMillis();
    const applied = this.#appliedIndex;
    if (applied > this.#progressIndex || applied >= core.lastIndex) this.#progressAt = now;
    this.#progressIndex = applied;
    return now - this.#progressAt > this.#electionMillis;
  }

  #maybeWriteCheckpoint(): void {
    const { machine, requests, alarm } = this.#deps;
    const { leases } = machine;
    const now = this.#time.now();
    // On a full disk, a checkpoint is written only for work that is overdue. That work frees space:
    // it deletes the rows of trimmed records and deleted streams, and expired idempotency keys.
    if (alarm.blocksWrites && leases.untilNextEnd(now) >= 0) return;
    this.#ledFromMillis ??= now.uptimeMillis;
    const ledMillis = now.uptimeMillis - this.#ledFromMillis;
    const dueMillis = machine.checkpointDueMillis ?? Number.POSITIVE_INFINITY;
    if (now.uptimeMillis < dueMillis && !isDue(leases, now, ledMillis)) return;
    this.#isProposing = true;
    this.#checkpointTerm = this.#term;
    const graceMillis = graceAfter(this.#time.takeOutageMillis());
    const command = encodeCommand({ op: 'expireLeases', term: this.#term, ...now, graceMillis });
    // An error needs no retry here, because the next tick writes a newer checkpoint.
    requests.executeHere(command, (outcome) => {
      this.#isProposing = false;
      // One entry expires a limited number of leases. If more leases are due, the next checkpoint
      // is written at once, so that they do not wait a tick for each batch.
      const isApplied = outcome.ok && outcome.value.kind === 'leasesExpired';
      if (isApplied && leases.untilNextEnd(leases.time) < 0) this.ticked();
    });
  }
}

function graceAfter(outageMillis: number): number {
  if (outageMillis === 0) return 0;
  return Math.ceil(Math.min(Math.max(outageMillis, graceMillisMin), graceMillisMax));
}

const noKeys = { keys: [], more: false } as const;

/** The keys attached to a lease, sorted, as many as fit in one answer. */
function keysOf(state: LeaseState): Pick<LeaseStatus, 'keys' | 'more'> {
  const keys: Uint8Array[] = [];
  let bytes = 0;
  for (const key of state.keys) {
    bytes += key.length + keyOverheadBytes;
    if (bytes > keysBytesMax) return { keys, more: true };
    keys.push(textBytes(key));
  }
  return { keys, more: false };
}

/** Whether the leases need a time checkpoint in the log now.
 * @param ledMillis for how long this server has led */
function isDue(leases: LeaseView, now: LogTime, ledMillis: number): boolean {
  const sinceMillis = now.uptimeMillis - leases.time.uptimeMillis;
  if (leases.hasFresh && sinceMillis >= freshMillisMax) return true;
  const leftMillis = leases.untilNextEnd(now);
  if (leftMillis === Number.POSITIVE_INFINITY) return false;
  const intervalMillis = Math.max(intervalMillisMin, leftMillis / endShare);
  // Time that is not in the log may be lost with the leader. So a new leader begins with short
  // intervals and doubles them, or leases would never expire while leaders change often.
  return leftMillis < 0 || sinceMillis >= Math.min(intervalMillis, ledMillis / 2);
}

/** The shortest time between two combined keepalive commands, milliseconds: short compared with the
 * shortest TTL. */
const gatherMillis = 50;

type Answer = (outcome: CommandOutcome) => void;

interface Keepalive {
  readonly leases: readonly LeaseId[];
  readonly answer: Answer;
}

interface KeepalivesDeps extends PartDeps<'clock'> {
  readonly requests: Pick<Requests<Reply>, 'execute'>;
}

/** Combines the keepalives of this server's clients into one command, so that one log entry renews
 * thousands of leases. The first keepalive after a pause is sent at once; the others wait for the
 * next command. Each is answered once, with the TTLs of its own leases in their order. */
export class Keepalives {
  readonly #deps: KeepalivesDeps;
  readonly #waiting: TurnBatcher<Keepalive>;
  #sentAt = Number.NEGATIVE_INFINITY;
  #next: Timer | null = null;
  #stopped: ErrorInfo | null = null;

  constructor(deps: KeepalivesDeps) {
    this.#deps = deps;
    const { clock } = deps;
    const schedule = (flush: () => void): void => {
      const waitMillis = this.#sentAt + gatherMillis - clock.monotonicMillis();
      if (waitMillis > 0) this.#next = clock.after(waitMillis, flush);
      else clock.afterTurn(flush);
    };
    this.#waiting = new TurnBatcher(clock, leasesPerCommandMax, (all) => this.#send(all), schedule);
  }

  /** Queues a keepalive, to be written to the log in one command with other keepalives. */
  execute(command: Uint8Array, answer: Answer): void {
    const keepalive = decodeCommand(command);
    assert(keepalive.op === 'renewLeases', 'only keepalives wait for each other');
    const { leases } = keepalive;
    this.#waiting.add({ leases, answer }, leases.length);
  }

  /** Ends all waiting keepalives with `error`. */
  stop(error: ErrorInfo): void {
    this.#stopped = error;
    this.#waiting.flush();
  }

  #send(waiting: readonly Keepalive[]): void {
    this.#next?.cancel();
    this.#sentAt = this.#deps.clock.monotonicMillis();
    const answerAll = (outcome: CommandOutcome): void => {
      let from = 0;
      for (const keepalive of waiting) {
        const to = from + keepalive.leases.length;
        keepalive.answer(partOf(outcome, from, to));
        from = to;
      }
    };
    if (this.#stopped !== null) return answerAll({ ok: false, error: this.#stopped });
    const leases = waiting.flatMap((keepalive) => keepalive.leases);
    this.#deps.requests.execute(encodeCommand({ op: 'renewLeases', leases }), answerAll);
  }
}

/** The part of the combined answer that belongs to one keepalive. */
function partOf(outcome: CommandOutcome, from: number, to: number): CommandOutcome {
  if (!outcome.ok || outcome.value.kind !== 'leasesRenewed') return outcome;
  return { ...outcome, value: { ...outcome.value, ttls: outcome.value.ttls.slice(from, to) } };
}
