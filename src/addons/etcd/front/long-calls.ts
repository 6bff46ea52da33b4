/**
 * Runs calls that read the whole state, such as Snapshot. The calls work in short time slices, so
 * that heartbeats continue, and only as fast as their clients read.
 *
 * Invariant: each frozen state is released, also if the client leaves or stops reading.
 */

import type { Clock, Timer } from '../../../core/base/clock.ts';
import { QuorateError } from '../../../core/base/errors.ts';
import { Lane } from '../../../core/base/scheduler.ts';
import { type Call, isFull } from '../../../service/api/grpc/methods.ts';
import type { Steps } from './etcd-context.ts';
import { etcdError, etcdErrors } from './etcd-errors.ts';

/** The maximum number of calls that read the whole state at one time. Each call keeps a frozen
 * state in memory. */
const callsMax = 4;

/** A call pauses while this many bytes wait to be sent to its client. */
const queuedBytesMax = 512 * 1024;

/**
 * A call fails if it has been paused for this long because its client does not read, milliseconds.
 */
const pauseMillisMax = 60_000;

/** Runs calls that read the whole state, in slices and at their client's speed. */
export class LongCalls {
  readonly #clock: Clock;
  #running = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs `steps` in time slices, passes each result to `take`, and then ends the call. The first
   * step runs at once. */
  run<R, T>(call: Call<R>, steps: Steps<T>, take: (result: T) => void): void {
    if (this.#running >= callsMax) return call.fail(etcdErrors.tooManyRequests);
    const clock = this.#clock;
    const lane = new Lane(clock, 'background');
    let isRunning = true;
    let pause: Timer | null = null;
    const stop = (): void => {
      if (isRunning) this.#running -= 1;
      isRunning = false;
      pause?.cancel();
      steps.return();
    };
    const work = (): void => {
      try {
        slice();
      } catch (error) {
        // A QuorateError is expected, and fails only this call: a snapshot has replaced the store
        // that the call reads, or the server no longer holds the frozen revision.
        if (!(error instanceof QuorateError)) throw error;
        call.fail(etcdError(error));
        stop();
      }
    };
    const slice = (): void => {
      lane.begin();
      while (!call.isClosed && !isFull(call, queuedBytesMax)) {
        const { done, value } = steps.next();
        if (done === true) call.end();
        else if (value !== null) take(value);
        if (lane.mustPause()) return clock.afterTurn(work);
      }
      if (call.isClosed) return stop();
      pause = clock.after(pauseMillisMax, () => {
        call.fail(etcdErrors.notRead);
        stop();
      });
    };
    call.onDrained(() => {
      if (pause === null) return;
      pause.cancel();
      pause = null;
      clock.afterTurn(work);
    });
    call.onCancelled(stop);
    this.#running += 1;
    work();
  }
}
