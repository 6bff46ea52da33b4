/**
 * The queue workload of a world: a producer, an operator, consumers of one or two groups, and a
 * reader.
 *
 * It has its own random stream. A world without this kind is unaffected.
 */

import { DeliveryChecker } from '../checkers/delivery-checker.ts';
import { jobsClass, pausesClass } from '../swarm.ts';
import type { World } from '../world.ts';
import { Programs } from './programs.ts';
import { QueueOperator } from './queue-operator.ts';
import { QueueProducer } from './queue-producer.ts';
import type { Program } from './queue-program.ts';
import { QueueReader } from './queue-reader.ts';
import { QueueWorker } from './queue-worker.ts';

/** The queue workload of a world. */
export class QueueWork {
  readonly #world: World;
  readonly #checker: DeliveryChecker;
  readonly #programs: Programs;
  #groups: readonly string[] = [];

  constructor(world: World) {
    this.#world = world;
    this.#checker = new DeliveryChecker(world);
    this.#programs = new Programs(world, world.random.queues, 'q');
  }

  start(): void {
    if (this.#world.swarm.faults.has(jobsClass)) this.#programs.start(() => this.#create());
  }

  /** The faults end. */
  stop(): void {
    this.#programs.stop();
  }

  /** What a program has still to do, one line; null: nothing. */
  owed(): string | null {
    return this.#programs.owed();
  }

  /** Ends all programs, and runs the final check. */
  finish(): void {
    this.#programs.finish();
    for (const group of this.#groups) this.#checker.finish(group);
  }

  *#create(): Iterable<Program> {
    const world = this.#world;
    const rng = world.random.queues;
    const workers = ['a', 'a', ...(rng.below(2) === 0 ? [rng.below(3) === 0 ? 'a' : 'b'] : [])];
    this.#groups = [...new Set(workers)];
    const deleteAcknowledged = rng.below(2) === 0;
    // The producer comes first, so consumers stop only when it has no more writes.
    yield new QueueProducer(world);
    // Before the consumers, which cannot complete their work until it has resumed their groups.
    if (world.swarm.faults.has(pausesClass)) yield new QueueOperator(world, this.#groups);
    for (const group of workers) {
      yield new QueueWorker(world, this.#checker, { group, deleteAcknowledged });
    }
    yield new QueueReader(world);
  }
}
