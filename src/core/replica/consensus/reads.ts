/**
 * Read barriers: a linearizable read waits until this server has applied everything that was
 * committed when the read arrived. All reads of one turn of the event loop share one read index,
 * and so one round of heartbeats (Raft thesis 6.4).
 *
 * Invariant: a barrier opens only by a read index that the core was asked for after the barrier was
 * requested. The numbers of these requests are never reused.
 */

import { assert } from '../../base/assert.ts';
import type { ErrorInfo } from '../../base/errors.ts';
import { readMillisMax } from '../../base/limits.ts';
import type { Tracer } from '../../base/metrics/tracer.ts';
import type { Index } from '../../raft/types.ts';
import type { PartDeps } from '../part-deps.ts';
import type { RejectedRequest } from './driver.ts';

/** How long a read waits for an entry whose effect its caller has seen on another server,
 * milliseconds. A follower in contact with its leader applies the entry much sooner. A follower
 * without contact should send the client to another server. */
const behindMillisMax = 500;

export interface ReadsDeps extends PartDeps<'clock' | 'refs' | 'driver'> {
  /** The last index that this server can apply for now; limited while its disk is full. */
  readonly reach: () => Index;
  /** The error for requests that waited for a leader in vain. */
  readonly noLeader: () => ErrorInfo;
  /** The leader, if it is known and is another server. */
  readonly otherLeader: () => ErrorInfo['leader'];
  readonly tracer?: Tracer | undefined;
}

/** Called with null when the read may proceed, else with the reason why not. */
export type BarrierOpened = (error: ErrorInfo | null) => void;

interface Waiting {
  readonly opened: BarrierOpened;
  readonly deadline: number;
}

/** Reads that share a read index, and when the core was asked for that index (monotonic
 * milliseconds). */
interface Asked {
  readonly waiting: Waiting[];
  readonly askedAt: number;
}

/** Reads whose read index is known but not applied yet. */
interface Applying extends Asked {
  readonly index: Index;
}

/** The read barriers of one replica. */
export class Reads {
  readonly #deps: ReadsDeps;
  #appliedIndex: Index;
  /** Reads requested in this turn of the event loop, which will share one read index. */
  #gathering: Waiting[] = [];
  /** Reads that wait for a read index, by the number of the request to the core. */
  readonly #asked = new Map<number, Asked>();
  /** Reads that the core has rejected, as when there is no leader. They are retried when a
   * leader is found, and at each tick. */
  #rejected: Waiting[] = [];
  #applying: Applying[] = [];
  /** The latest time for which this server is known to have applied everything then committed;
   * monotonic milliseconds. */
  #freshAt = Number.NEGATIVE_INFINITY;
  /** Set when stopped: the error for all later reads. */
  #stopped: ErrorInfo | null = null;

  constructor(appliedIndex: Index, deps: ReadsDeps) {
    this.#deps = deps;
    this.#appliedIndex = appliedIndex;
  }

  /** Whether any linearizable read has succeeded since the start. Before that, the state may be
   * arbitrarily old. */
  get hasBeenCurrent(): boolean {
    return this.#freshAt > Number.NEGATIVE_INFINITY;
  }

  /** Calls `opened` when a linearizable read may proceed. */
  barrier(opened: BarrierOpened): void {
    if (this.#stopped !== null) return opened(this.#stopped);
    this.#gather({ opened, deadline: this.#deps.clock.monotonicMillis() + readMillisMax });
  }

  /** Calls `opened` when entry `index` is applied here. The caller has seen the entry's effect
   * elsewhere, so the entry is committed. */
  whenApplied(index: Index, opened: BarrierOpened): void {
    if (this.#stopped !== null) return opened(this.#stopped);
    if (index <= this.#appliedIndex) return opened(null);
    if (index > this.#deps.reach()) return opened(outOfReach);
    const deadline = this.#deps.clock.monotonicMillis() + behindMillisMax;
    const waiting = [{ opened, deadline }];
    this.#applying.push({ index, askedAt: Number.NEGATIVE_INFINITY, waiting });
  }

  /**
   * Calls `opened` when everything that was committed `maxStalenessMillis` ago is applied here. No
   * new read index is needed if a read index requested within that time is already applied. Time is
   * measured by this server's monotonic clock, which also counts pauses of the process.
   */
  within(maxStalenessMillis: number, opened: BarrierOpened): void {
    const isFresh = this.#deps.clock.monotonicMillis() - this.#freshAt < maxStalenessMillis;
    if (isFresh && this.#stopped === null) opened(null);
    else this.barrier(opened);
  }

  /** Ends all waiting reads with `error`. */
  stop(error: ErrorInfo): void {
    this.#stopped = error;
    const all = [
      ...this.#gathering,
      ...[...this.#asked.values()].flatMap((asked) => asked.waiting),
      ...this.#rejected,
      ...this.#applying.flatMap((group) => group.waiting),
    ];
    this.#gathering = [];
    this.#asked.clear();
    this.#rejected = [];
    this.#applying = [];
    open(all, error);
  }

  // ---- events ----

  answered(ref: number, index: Index): void {
    const asked = this.#asked.get(ref);
    if (asked === undefined) return;
    this.#asked.delete(ref);
    const { waiting, askedAt } = asked;
    if (index <= this.#appliedIndex) this.#reached({ index, askedAt, waiting });
    else if (index > this.#deps.reach()) open(waiting, outOfReach);
    else this.#applying.push({ index, askedAt, waiting });
  }

  /** Handles the core's rejection of a read-index request. The reads are retried at each tick until
   * their deadline. Returns false if the request was not for reads. */
  rejected(request: RejectedRequest): boolean {
    const asked = this.#asked.get(request.ref);
    if (asked === undefined) return false;
    this.#asked.delete(request.ref);
    for (const one of asked.waiting) this.#rejected.push(one);
    return true;
  }

  /** Retries the reads that were rejected for lack of a leader. */
  leaderFound(): void {
    for (const one of this.#rejected.splice(0)) this.#gather(one);
  }

  applied(index: Index): void {
    assert(index >= this.#appliedIndex, 'the applied index never falls');
    this.#appliedIndex = index;
    if (this.#applying.length === 0) return;
    const ready = this.#applying.filter((group) => group.index <= index);
    if (ready.length === 0) return;
    this.#applying = this.#applying.filter((group) => group.index > index);
    for (const group of ready) this.#reached(group);
  }

  /** Retries rejected reads and fails expired reads. Call it once a tick. The core itself repeats
   * lost messages. */
  ticked(): void {
    const now = this.#deps.clock.monotonicMillis();
    for (const [ref, { waiting, askedAt }] of this.#asked) {
      const live = dropExpired(waiting, now, this.#deps.noLeader);
      if (live.length === 0) this.#asked.delete(ref);
      else if (live !== waiting) this.#asked.set(ref, { waiting: live, askedAt });
    }
    const rejected = this.#rejected.splice(0);
    for (const one of dropExpired(rejected, now, this.#deps.noLeader)) this.#gather(one);
    if (this.#applying.length === 0) return;
    this.#applying = this.#applying
      .map((group) => ({
        ...group,
        waiting: dropExpired(group.waiting, now, () => this.#behind(group)),
      }))
      .filter((group) => group.waiting.length > 0);
  }

  // ---- internals ----

  /** The BEHIND error for reads that timed out while this server caught up. For a linearizable read
   * the error names the leader, which has just confirmed the read index; other servers may be
   * behind too. Stale reads are not sent to the leader (docs/adr/0024). */
  #behind({ askedAt }: Applying): ErrorInfo {
    const leader = Number.isFinite(askedAt) ? this.#deps.otherLeader() : undefined;
    return leader === undefined ? behind : { ...behind, leader };
  }

  #reached({ index, askedAt, waiting }: Applying): void {
    this.#freshAt = Math.max(this.#freshAt, askedAt);
    this.#deps.tracer?.reading(index, askedAt);
    open(waiting, null);
    this.#deps.tracer?.idle();
  }

  #gather(waiting: Waiting): void {
    this.#gathering.push(waiting);
    if (this.#gathering.length > 1) return;
    // The request waits until the end of this turn of the event loop, so that all reads of the turn
    // share one read index.
    this.#deps.clock.atTurnEnd(() => this.#ask());
  }

  #ask(): void {
    if (this.#gathering.length === 0) return;
    const ref = this.#deps.refs.next();
    assert(!this.#asked.has(ref), 'a reference is used once');
    this.#asked.set(ref, {
      waiting: this.#gathering,
      askedAt: this.#deps.clock.monotonicMillis(),
    });
    this.#gathering = [];
    this.#deps.driver.input({ type: 'read', ref });
  }
}

/** The error for reads while this server's full disk keeps it from catching up. With the code
 * DISK_FAILED, clients would blame the leader's disk and stay at this server. */
const outOfReach: ErrorInfo = {
  code: 'BEHIND',
  message:
    'the disk of this server is full, so its data is not up to date: ask another server, ' +
    'or use a stale read',
};

const behind: ErrorInfo = {
  code: 'BEHIND',
  message: 'this server has not applied the latest writes yet: ask another one',
};

/**
 * Calls back all waiting reads. Each read leaves the list first, because thousands of callbacks may
 * each keep the reply that they build in memory.
 */
function open(waiting: Waiting[], error: ErrorInfo | null): void {
  waiting.reverse();
  while (waiting.length > 0) waiting.pop()?.opened(error);
}

/** Fails the reads whose deadline has passed. Returns the remaining reads. */
function dropExpired(waiting: Waiting[], now: number, error: () => ErrorInfo): Waiting[] {
  if (waiting.every((one) => one.deadline > now)) return waiting;
  const expired = waiting.filter((one) => one.deadline <= now);
  open(expired, error());
  return waiting.filter((one) => one.deadline > now);
}
