/**
 * Checks the ages of records against true time. None is trimmed before its maximum age, regardless
 * of changes of leader and wall clocks. After the end of all faults, old ones are trimmed soon.
 */

import type { Index } from '../../../src/core/raft/types.ts';
import type { ApplyMeta, Command } from '../../../src/service/state/commands/commands.ts';
import type { Marks } from '../marks.ts';
import type { MachineModel } from '../models/machine-model.ts';
import type { AppendTime } from './append-times.ts';
import { demand } from './violation.ts';

/** Maximum delay of a trim, milliseconds. The age counts from the first reading after a record, up
 * to a second later. The trim follows a reading up to a second late. Both must be committed. */
const lateMillisAllowed = 3000;

/** Checks the ages of records against true time. */
export class AgeChecker {
  readonly #model: MachineModel;
  readonly #marks: Marks;
  readonly #nowMillis: () => number;
  /** When the records of an entry were appended. */
  readonly #appended = new Map<Index, AppendTime>();
  /** When the retention of a stream was last changed, true time in milliseconds. */
  readonly #limited = new Map<string, number>();
  #electedAt = 0;

  constructor(model: MachineModel, marks: Marks, nowMillis: () => number) {
    this.#model = model;
    this.#marks = marks;
    this.#nowMillis = nowMillis;
  }

  elected(): void {
    this.#electedAt = this.#nowMillis();
  }

  /** Called after the model executed a committed command. */
  applied(moment: AppendTime, { index }: ApplyMeta, command: Command): void {
    if (command.op === 'append' || command.op === 'shared') this.#appended.set(index, moment);
    if (command.op === 'changeStream') this.#limited.set(command.stream, this.#nowMillis());
    for (const { stream, youngest, ageMillisMax } of this.#model.aged) {
      const born = this.#appended.get(youngest);
      if (born === undefined) continue;
      const agedMillis = moment.fastMillis - born.fastMillis;
      demand(
        agedMillis >= ageMillisMax,
        () => `${stream} keeps ${ageMillisMax} ms, and lost one of ${Math.round(agedMillis)} ms`,
      );
      this.#marks.hit('age alone trimmed a stream');
    }
  }

  /** @param sinceMillis time since which there were no faults. */
  notLate(sinceMillis: number, electionMillis: number): void {
    const now = this.#nowMillis();
    for (const [name, { records, firstSeq, retention }] of this.#model.streams) {
      const oldest = records[firstSeq - 1];
      if (oldest === undefined || retention.ageMillisMax === null) continue;
      const bornAt = this.#appended.get(oldest.index)?.nowMillis ?? 0;
      const limitedAt = this.#limited.get(name) ?? 0;
      const from = Math.max(sinceMillis, this.#electedAt, bornAt, limitedAt);
      const lateMillis = now - from - retention.ageMillisMax;
      demand(
        lateMillis <= 2 * electionMillis + lateMillisAllowed,
        () => `a record of ${name} should have gone ${Math.round(lateMillis)} ms ago`,
      );
    }
  }
}
