/**
 * Checks delays and idempotency keys against true time. No record is delivered before its delay has
 * passed, and no idempotency key is used twice within its duration, regardless of changes of leader
 * and of clocks. Who gets which record is checked by comparing replies with the model.
 */

import type { Index } from '../../../src/core/raft/types.ts';
import type { ApplyMeta, Command } from '../../../src/service/state/commands/commands.ts';
import type { Marks } from '../marks.ts';
import { type MachineModel, textOf } from '../models/machine-model.ts';
import type { AppendTime } from './append-times.ts';
import { demand } from './violation.ts';

/** Checks delays and idempotency keys against true time. */
export class QueueChecker {
  readonly #model: MachineModel;
  readonly #marks: Marks;
  /** When each entry was appended, by the fastest clock. */
  readonly #fastMillis: number[] = [];
  /** The entry that last used each idempotency key. */
  readonly #used = new Map<string, { readonly index: Index; readonly ttlMillis: number }>();

  constructor(model: MachineModel, marks: Marks) {
    this.#model = model;
    this.#marks = marks;
  }

  /** Called after the model executed a committed command. */
  applied({ fastMillis }: AppendTime, { index }: ApplyMeta, command: Command): void {
    this.#fastMillis[index] = fastMillis;
    const since = (start: Index): number =>
      fastMillis - (this.#fastMillis[start] ?? Number.NEGATIVE_INFINITY);
    for (const { seq, delays, wasLost } of this.#model.groups.delivered) {
      if (wasLost) this.#marks.hit('record of a lost lease delivered again');
      for (const { index: start, delayMillis } of delays) {
        demand(
          since(start) >= delayMillis,
          () => `record ${seq} was delayed by ${delayMillis} ms, and came after ${since(start)} ms`,
        );
        this.#marks.hit('delayed record delivered');
      }
    }
    if (command.op === 'consume' && command.limit > 0 && this.#model.groups.isPaused(command)) {
      this.#marks.hit('consumer asked a paused group');
    }
    if (command.op !== 'writeOnce' || this.#model.onceWritten !== index) return;
    const key = textOf(command.key);
    const before = this.#used.get(key);
    this.#used.set(key, { index, ttlMillis: command.ttlMillis });
    if (before === undefined) return;
    demand(
      since(before.index) >= before.ttlMillis,
      () => `an idempotency key of ${before.ttlMillis} ms ended after ${since(before.index)} ms`,
    );
    this.#marks.hit('idempotency key expired');
  }
}
