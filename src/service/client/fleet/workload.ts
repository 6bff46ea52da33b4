/**
 * How long a program's own code takes, which it reports to its server for `quorate top`: its
 * handlers and its methods of entities, and the delay of its event loop.
 *
 * Invariant: the memory is fixed, whatever the program runs.
 */

import type { Clock } from '../../../core/base/clock.ts';
import { oneLine } from '../../../core/base/text/one-line.ts';
import type { Workload as Report } from '../../../proto/generated/quorate/v1/quorate.ts';
import { topicBytesMax } from '../../model/limits.ts';

/** A report covers the present period and the one before, milliseconds. */
const periodMillis = 30_000;

const emptyPeriod = () => ({
  runs: 0,
  runMillis: 0,
  slowest: '',
  slowestMillis: 0,
  delayMillis: 0,
});

/** The recent work of one program. */
export class Workload {
  readonly clock: Clock;
  #last = emptyPeriod();
  #present = emptyPeriod();
  #beganAtMillis: number;

  constructor(clock: Clock) {
    this.clock = clock;
    this.#beganAtMillis = clock.monotonicMillis();
  }

  /** Notes the end of a handler or a method. @param name its topic, or its set and method */
  ran(name: string, millis: number): void {
    const period = this.#present;
    period.runs += 1;
    period.runMillis += millis;
    if (millis <= period.slowestMillis) return;
    period.slowest = oneLine(name, topicBytesMax);
    period.slowestMillis = millis;
  }

  /** Call this regularly. @param delayMillis how late the timer of this call was */
  tick(delayMillis: number): void {
    const nowMillis = this.clock.monotonicMillis();
    if (nowMillis - this.#beganAtMillis >= periodMillis) {
      this.#last = this.#present;
      this.#present = emptyPeriod();
      this.#beganAtMillis = nowMillis;
    }
    this.#present.delayMillis = Math.max(this.#present.delayMillis, delayMillis);
  }

  report(): Report {
    const [last, present] = [this.#last, this.#present];
    const { slowest, slowestMillis } = last.slowestMillis > present.slowestMillis ? last : present;
    const runs = last.runs + present.runs;
    const meanMillis = runs === 0 ? 0 : (last.runMillis + present.runMillis) / runs;
    const delayMillis = Math.max(last.delayMillis, present.delayMillis);
    return { runs, meanMillis, slowest, slowestMillis, delayMillis };
  }
}
