/**
 * An operator who pauses the groups of the queue for a moment, again and again. The model checks
 * that a paused group delivers nothing. After the end of all faults, all groups are resumed, and
 * their waiting consumers must complete the work. The operator also gives the queue a tight
 * retention, and tries to trim it, neither of which may cost a job (delivery-checker.ts).
 */

import { jobStream } from '../checkers/delivery-checker.ts';
import type { World } from '../world.ts';
import type { Life, Program } from './queue-program.ts';

/** The longest pause, and the longest time between two, milliseconds. */
const pauseMillisMax = 2000;
const gapMillisMax = 6000;

const stream = jobStream;

/** The operator of the queue. */
export class QueueOperator implements Program {
  readonly #world: World;
  readonly #groups: readonly string[];
  #life: Life | null = null;

  constructor(world: World, groups: readonly string[]) {
    this.#world = world;
    this.#groups = groups;
  }

  start(life: Life): void {
    this.#life = life;
    this.#pauseLater(life);
  }

  /** Also resumes a group that is still paused, because a call has failed or arrived late. */
  owed(): string | null {
    const { groups } = this.#world.checkers.model;
    const group = this.#groups.find((one) => groups.isPaused({ stream, group: one }));
    if (group === undefined || this.#life === null) return null;
    const { process, calls, client } = this.#life;
    process.after(0, () => {
      if (calls.count === 0) calls.when(client.resumeGroup(group, { stream }), () => {});
    });
    return `the group ${group} is still paused`;
  }

  #deleteOld({ calls, client, rng }: Life): void {
    const { model } = this.#world.checkers;
    // In version 1 of the state machine, no group holds its records.
    if (model.version < 2) return;
    const deleting =
      rng.below(2) === 0
        ? client.setRetention({ recordsMax: rng.between(1, 3) }, { stream })
        : client.trim(1 + rng.below(model.records(stream).length + 1), { stream });
    calls.when(deleting, () => {});
  }

  #pauseLater(life: Life): void {
    const { process, calls, client, rng } = life;
    const group = this.#groups[rng.below(this.#groups.length)] as string;
    const again = (): void => this.#pauseLater(life);
    const resumeLater = (): void => {
      process.after(rng.below(pauseMillisMax), () => {
        calls.when(client.resumeGroup(group, { stream }), again, again);
      });
    };
    process.after(rng.below(gapMillisMax), () => {
      if (life.isResting()) return;
      this.#deleteOld(life);
      calls.when(client.pauseGroup(group, { stream }), resumeLater, resumeLater);
    });
  }
}
