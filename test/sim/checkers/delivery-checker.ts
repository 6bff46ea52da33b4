/**
 * Checks what the handlers of a queue see. Each record is processed at least once or becomes a dead
 * letter, by one handler at a time, and never after its acknowledgement. The actions of an
 * acknowledgement are done once. A record whose last delivery was lost gets one more, alone.
 *
 * A server whose clock runs fast may end a lease that its client still trusts. So from the first
 * such clock on, only the log shows who holds a record (group-model.ts).
 */

import type { Job } from '../../../src/service/client/types/group-shapes.ts';
import type { SimProcess } from '../env/sim-process.ts';
import type { World } from '../world.ts';
import { demand } from './violation.ts';

/** The queue. */
export const jobStream = 'jobs';

/** The prefix of all streams that the queue workload writes besides the queue. None is trimmed. */
export const outPrefix = 'out/';

/** Acknowledgements append `GROUP.SEQ.DELIVERY` to this stream. */
export const doneStream = `${outPrefix}done`;

/** The prefix of the streams of dead letters. The name of the group follows. */
export const deadPrefix = `${outPrefix}dead/`;

/** The number of deliveries after which a record becomes a dead letter. */
export const deliveriesMax = 3;

/** Rounding errors of the fastest clock are below this, milliseconds. */
const sameMillis = 0.001;

/** One call of a handler. */
export interface Handling {
  readonly group: string;
  readonly job: Job;
  readonly process: SimProcess;
  /** Whether the handler has ended, or has called `ack` or `retry`. */
  isClosed: boolean;
  /** Whether it has returned, or has called `ack`. */
  hasSucceeded: boolean;
}

/** Checks the handlers of a queue. */
export class DeliveryChecker {
  readonly #world: World;
  /** All calls of handlers, by `GROUP.SEQ`. */
  readonly #handlings = new Map<string, Handling[]>();

  /** The handlers of each process that may still be active. */
  readonly #ofProcess = new WeakMap<SimProcess, readonly Handling[]>();

  constructor(world: World) {
    this.#world = world;
  }

  /** Called when a handler begins. */
  began(handling: Handling): void {
    const { checkers, validate, fastestClock, scheduler } = this.#world;
    const { groups } = checkers.model;
    const { group, job } = handling;
    const { seq, deliveries } = job;
    const say = (what: string) => () =>
      `delivery ${deliveries} of record ${seq} to ${group} ${what}`;
    const others = this.#handlings.get(`${group}.${seq}`) ?? [];
    this.#handlings.set(`${group}.${seq}`, [...others, handling]);
    validate.record(jobStream, seq, job);
    validate.done += 1;
    const known = groups.job({ stream: jobStream, group }, seq);
    demand(known !== undefined && known.deliveries >= deliveries, say('is not in the log'));
    demand(deliveries <= deliveriesMax + 1, say('is one too many'));
    const beside = (this.#ofProcess.get(handling.process) ?? []).filter((one) =>
      this.#isActive(one),
    );
    this.#ofProcess.set(handling.process, [...beside, handling]);
    const isLone = [handling, ...beside].some((one) => one.job.deliveries > deliveriesMax);
    demand(!isLone || beside.length === 0, say('runs beside a record that must run alone'));
    if (isLone) this.#world.marks.hit('lost record ran alone');
    const isTwice = others.some((other) => other.job.deliveries === deliveries);
    demand(!isTwice, say('is handled twice'));
    if (fastestClock.fastMillis - scheduler.nowMillis > sameMillis) return;
    demand(!known.isDone, say('begins after the acknowledgement'));
    demand(groups.isHeld(known) && known.deliveries === deliveries, say('begins after its end'));
    const isShared = others.some((other) => this.#isActive(other));
    demand(!isShared, say('begins while another handler has the record'));
  }

  /** Called when an acknowledgement has resolved. */
  acknowledged({ group, job: { seq } }: Handling): void {
    const known = this.#world.checkers.model.groups.job({ stream: jobStream, group }, seq);
    demand(known?.isDone === true, () => `the acknowledgement of record ${seq} is not in the log`);
  }

  /** The final check of a group that has acknowledged all its records. */
  finish(group: string): void {
    const { checkers, marks } = this.#world;
    const { model } = checkers;
    const name = { stream: jobStream, group };
    const dead = model.records(deadPrefix + group).map(({ text }) => text);
    const failures = model.records(`${deadPrefix}${group}.errors`).map(({ text }) => text);
    const done = model.records(doneStream).map(({ text }) => text);
    const records = model.records(jobStream);
    for (let seq = model.groups.fromSeq(name); seq <= records.length; seq++) {
      const say = (what: string) => () => `record ${seq} of ${group} ${what}`;
      const letters = dead.filter((text) => text === records[seq - 1]?.text).length;
      const effects = done.filter((text) => text.startsWith(`${group}.${seq}.`)).length;
      demand(letters + effects <= 1, say('was acknowledged twice'));
      if (letters === 0) {
        const handlings = this.#handlings.get(`${group}.${seq}`) ?? [];
        const isProcessed = handlings.some(({ hasSucceeded }) => hasSucceeded);
        demand(isProcessed, say('was acknowledged, but no handler has processed it'));
        continue;
      }
      const { deliveries = 0 } = model.groups.job(name, seq) ?? {};
      demand(deliveries >= deliveriesMax, say(`is a dead letter after ${deliveries} deliveries`));
      const own = failures.filter((text) => text.includes(`"seq":${seq},`));
      demand(own.length === 1, say(`is a dead letter with ${own.length} errors`));
      marks.hit('dead letter');
    }
  }

  /** Whether a handler believes that it has its record. A paused process cannot learn otherwise. */
  #isActive({ isClosed, job, process }: Handling): boolean {
    const isAwake = process.isUp && process.pausedUntilMillis < this.#world.scheduler.nowMillis;
    return isAwake && !isClosed && !job.signal.aborted;
  }
}
