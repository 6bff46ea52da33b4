/**
 * A consumer of the queue. Its handlers return, throw, crash, hang beyond their time limit, retry,
 * and acknowledge with and without actions. After the end of all faults they return at once, and
 * the consumer stops when its group has nothing left.
 */

import { QuorateError } from '../../../src/core/base/errors.ts';
import type { Job } from '../../../src/service/client/types/group-shapes.ts';
import {
  type DeliveryChecker,
  deadPrefix,
  deliveriesMax,
  doneStream,
  type Handling,
  jobStream,
} from '../checkers/delivery-checker.ts';
import { demand } from '../checkers/violation.ts';
import type { World } from '../world.ts';
import type { Life, Program } from './queue-program.ts';

/** A hanging handler takes up to twice as long as this, milliseconds. */
const ackTimeoutMillis = 1500;

/** The pause before `consume` is called again after an error, milliseconds. */
const againMillis = 1000;

/** `consume` must never reject with these, because the workload gives no reason. */
const wrongCodes: readonly string[] = ['BAD_REQUEST', 'NOT_FOUND', 'TOO_LARGE', 'TRIMMED'];

/** What all consumers of a group have in common. */
export interface WorkerPlan {
  readonly group: string;
  readonly deleteAcknowledged: boolean;
}

/** A consumer of the queue. */
export class QueueWorker implements Program {
  readonly #world: World;
  readonly #checker: DeliveryChecker;
  readonly #plan: WorkerPlan;
  #life: Life | null = null;
  /** Stops the current call of `consume`; null: there is none. */
  #stop: AbortController | null = null;

  constructor(world: World, checker: DeliveryChecker, plan: WorkerPlan) {
    this.#world = world;
    this.#checker = checker;
    this.#plan = plan;
  }

  start(life: Life): void {
    this.#life = life;
    this.#consume(life);
  }

  /** Also stops the consumer when nothing is left, and starts it for a write that arrived late. */
  owed(): string | null {
    const { group } = this.#plan;
    const [seq] = this.#world.checkers.model.groups.open({ stream: jobStream, group });
    const life = this.#life;
    const stop = this.#stop;
    if (seq !== undefined) {
      if (stop === null) life?.process.after(0, () => this.#stop ?? this.#consume(life));
      return `record ${seq} of the queue is not acknowledged by ${group}`;
    }
    if (stop === null) return null;
    life?.process.after(0, () => stop.abort());
    return `a consumer of ${group} does not stop`;
  }

  #consume(life: Life): void {
    const { client, process, rng } = life;
    const stop = new AbortController();
    this.#stop = stop;
    const options = {
      ...this.#plan,
      stream: jobStream,
      concurrency: rng.between(1, 3),
      ttlMillis: rng.between(1000, 5000),
      retryMillis: rng.between(1, 400),
      ackTimeoutMillis,
      deliveriesMax,
      deadLetterStream: deadPrefix + this.#plan.group,
      onError: () => {},
      signal: stop.signal,
    };
    const { checkers } = this.#world;
    client
      .consume(options, (job) => this.#handle(life, job))
      .then(
        () => {
          checkers.check(() => demand(stop.signal.aborted, () => 'a consumer ended by itself'));
          if (this.#stop === stop) this.#stop = null;
        },
        (error: unknown) => {
          const isRight = error instanceof QuorateError && !wrongCodes.includes(error.code);
          checkers.check(() => demand(isRight, () => `a consumer ended with ${error}`));
          process.after(againMillis, () => this.#consume(life));
        },
      );
  }

  async #handle(life: Life, job: Job): Promise<void> {
    const { process } = life;
    const { group } = this.#plan;
    const handling = { group, job, process, isClosed: false, hasSucceeded: false };
    const { checkers, trace } = this.#world;
    trace.event(`${process.name}: handles record ${job.seq}`, `delivery ${job.deliveries}`);
    checkers.check(() => this.#checker.began(handling));
    try {
      if (!life.isResting()) await this.#work(life, handling);
      handling.hasSucceeded ||= !handling.isClosed;
    } finally {
      handling.isClosed = true;
    }
  }

  async #work(life: Life, handling: Handling): Promise<void> {
    const { process, rng } = life;
    const { job } = handling;
    const sleep = (millis: number) => new Promise<void>((done) => process.after(millis, done));
    // The process dies during the work, or while it reports the result.
    if (rng.below(15) === 0) life.crash(rng.below(4000) / 1000);
    // Last deliveries are rare, and one that is lost must run alone afterwards.
    else if (job.deliveries === deliveriesMax && rng.below(3) === 0) {
      life.crash(0);
      await sleep(1);
    }
    // Every handler fails on some records, so that they become dead letters.
    if (job.seq % 13 === 0) throw new Error('poison');
    if (rng.below(2) === 0) await sleep(rng.below(rng.below(5) === 0 ? 2 * ackTimeoutMillis : 300));
    const kind = rng.below(10);
    if (kind === 0) throw new Error('bad luck');
    if (kind > 5) return;
    handling.isClosed = true;
    if (kind === 1) return job.retry({ delayMillis: rng.below(2) * rng.below(2000) });
    handling.hasSucceeded = true;
    await (kind === 2 ? job.ack() : this.#ackWithActions(handling));
    this.#world.checkers.check(() => this.#checker.acknowledged(handling));
  }

  #ackWithActions({ group, job }: Handling): Promise<void> {
    const text = `${group}.${job.seq}.${job.deliveries}`;
    const { checkers, validate } = this.#world;
    const isThere = () => checkers.model.records(doneStream).some((one) => one.text === text);
    const actions = [
      { append: text, stream: doneStream },
      { add: 'done', amount: 1 },
    ];
    return job.ack(actions).then(
      () => checkers.check(() => demand(isThere(), () => `the action "${text}" was not done`)),
      (error: QuorateError) => {
        if (error.code === 'FENCED') validate.failed(text, true);
        throw error;
      },
    );
  }
}
