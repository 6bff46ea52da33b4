/**
 * Runs a program's handler for one ownership of one shard.
 *
 * Invariants: the handler is called only while the lease is certainly valid. Its signal is aborted
 * no later than the lock's. The run ends after the handler, unless that exceeds `stopMillis`.
 */

import { Backoff } from '../../core/base/backoff.ts';
import type { Clock } from '../../core/base/clock.ts';
import { QuorateError } from '../../core/base/errors.ts';
import { waitAtMost } from '../../core/base/node-clock.ts';
import type { Lease } from '../../service/client/calls/lease.ts';
import { FirstAbort, until } from '../../service/client/support/abort.ts';
import type { ShardHandler, ShardLock } from './shard-shapes.ts';

/** The pause before a handler that has thrown is called again doubles between these bounds,
 * milliseconds. A fault of the program often hits all its shards at once. */
const backoff = new Backoff(1000, 30_000);

/** How often a run looks whether a lease in doubt was renewed after all, milliseconds. */
const doubtMillis = 50;

/** What all runs of a participant share. */
export interface RunDeps {
  readonly clock: Clock;
  readonly handler: ShardHandler;
  readonly stopMillis: number;
  readonly report: (error: unknown, shard?: number) => void;
  /** Called when a handler has been called. */
  readonly started: () => void;
  /** The last run of each shard, until that run has ended. */
  readonly runs: Map<number, ShardRun>;
}

/** One ownership of one shard. */
export class ShardRun {
  readonly shard: number;
  readonly lock: ShardLock;
  /** Resolves when the shard may go to its next owner. */
  readonly ended: Promise<void>;
  readonly #deps: RunDeps;
  readonly #stop = new AbortController();
  readonly #lost = new AbortController();
  #isStarted = false;

  constructor(shard: number, fence: { key: string; token: number }, lease: Lease, deps: RunDeps) {
    const { signal } = this.#lost;
    this.shard = shard;
    this.lock = {
      ...fence,
      signal,
      get remainingMillis() {
        return signal.aborted ? 0 : lease.remainingMillis;
      },
    };
    this.#deps = deps;
    this.ended = this.#run(deps.runs.get(shard)?.ended);
    deps.runs.set(shard, this);
  }

  get isStopping(): boolean {
    return this.#stop.signal.aborted;
  }

  /** Whether the handler was called, and has no reason to end. */
  get isServing(): boolean {
    return this.#isStarted && !this.isStopping && this.lock.remainingMillis > 0;
  }

  /** Asks the handler to end. Its lock stays valid meanwhile. */
  stop(reason: unknown): void {
    this.#stop.abort(reason);
  }

  lose(reason: unknown): void {
    this.stop(reason);
    this.#lost.abort(reason);
  }

  /** @param former the end of this participant's former run of the shard, under a lost lease */
  async #run(former: Promise<void> | undefined): Promise<void> {
    const { clock, stopMillis, runs, report } = this.#deps;
    await former;
    let hasReturned = false;
    const working = this.#work().then(() => {
      hasReturned = true;
    });
    await until(this.#stop.signal, () => {});
    await waitAtMost(clock, stopMillis, working);
    this.lose(this.#stop.signal.reason);
    if (runs.get(this.shard) === this) runs.delete(this.shard);
    if (hasReturned) return;
    const message = `the handler has not ended ${stopMillis} ms after its signal: its lock is lost`;
    report(new QuorateError('TIMEOUT', message), this.shard);
  }

  async #work(): Promise<void> {
    const { clock } = this.#deps;
    const pause = (millis: number) => until(this.#stop.signal, (done) => clock.after(millis, done));
    for (let failures = 0; !this.isStopping;) {
      if (this.lock.remainingMillis === 0) await pause(doubtMillis);
      else if (await this.#call()) return;
      else await pause(backoff.after(++failures));
    }
  }

  /** Calls the handler. @returns false if it has thrown. */
  async #call(): Promise<boolean> {
    const { handler, started, report } = this.#deps;
    const attempt = new FirstAbort([this.#stop.signal]);
    const { signal } = attempt;
    try {
      this.#isStarted = true;
      started();
      await handler(this.shard, this.lock, signal);
      return true;
    } catch (error) {
      const isAbort = error === signal.reason || (error as Error | null)?.name === 'AbortError';
      if (!signal.aborted || !isAbort) report(error, this.shard);
      // The work that this call has begun must not run beside that of the next call.
      attempt.stop();
      attempt.abort(error);
      return false;
    }
  }
}
