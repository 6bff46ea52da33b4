/**
 * The client's calls about consumer groups. `consume` runs one consumer (consumer.ts) after
 * another: when a lease is lost, the next consumer continues under a new one.
 */

import type { Clock } from '../../../core/base/clock.ts';
import { QuorateError } from '../../../core/base/errors.ts';
import { counterMax } from '../../../core/base/limits.ts';
import { waitAtMost } from '../../../core/base/node-clock.ts';
import type { GroupState } from '../../model/data.ts';
import { leaseTtlMillisDefault } from '../../model/limits.ts';
import { callOf, methods } from '../../proto/client/api.ts';
import { takes } from '../arguments.ts';
import { awaitCall } from '../readers/follow.ts';
import { AbortWatch, FirstAbort, until } from '../support/abort.ts';
import { recordOf } from '../support/messages.ts';
import type { StreamOptions, StreamReadOptions } from '../types/calls.ts';
import type { ConsumeOptions, Job, JobHandler } from '../types/group-shapes.ts';
import { type Caller, unexpectedReply } from './caller.ts';
import {
  Consumer,
  type ConsumerDeps,
  type ConsumerSettings,
  nameOf,
  type RunningHandlers,
} from './consumer.ts';
import { deadLetterStreamOf } from './dead-letters.ts';
import type { FenceOrigins } from './fence-origins.ts';
import { runWhileHolding } from './holding-loop.ts';
import type { Lease } from './lease.ts';
import type { LeaseCalls } from './lease-calls.ts';
import { LoneRuns } from './lone-runs.ts';

/** How long `close` waits for the last acknowledgements, milliseconds. */
const closeMillisMax = 1000;

/** Calls about consumer groups. */
export class GroupCalls {
  readonly #caller: Caller;
  readonly #leases: LeaseCalls;
  readonly #consumers: Consumers;
  readonly #fenceOrigins: FenceOrigins;

  /** @internal */
  constructor(
    caller: Caller,
    leases: LeaseCalls,
    consumers: Consumers,
    fenceOrigins: FenceOrigins,
  ) {
    this.#caller = caller;
    this.#leases = leases;
    this.#consumers = consumers;
    this.#fenceOrigins = fenceOrigins;
  }

  /**
   * Processes records of a stream, as one of the consumers of a group. The group is created if it
   * does not exist. Each record is delivered at least once, to one consumer at a time. The call
   * continues through outages, and resolves when `signal` is aborted or the client is closed.
   * @param options the `stream` and the `group`, and how failed records are retried
   * @param handler gets each record. If it returns, the record is acknowledged
   * @throws NOT_FOUND if the group or its stream is deleted. OVERLOADED if the client or its user
   *   has too many follows and waiting consumers.
   * @example
   * await client.consume({ stream: 'jobs', group: 'workers' }, (job) => console.log(job.data));
   */
  async consume(options: ConsumeOptions, handler: JobHandler): Promise<void> {
    const read = takes.consume.options(options);
    const settings = settingsOf(read);
    const run = takes.consume.handler(handler);
    const { ttlMillis = Math.ceil(Math.min(read.ackTimeoutMillis, leaseTtlMillisDefault)) } = read;
    this.#caller.begin();
    const failed = new AbortController();
    const stopped = new FirstAbort([this.#consumers.closing, failed.signal, read.signal]);
    const { signal } = stopped;
    const fail = (error: unknown): void => failed.abort(error);
    const handlers: RunningHandlers = { count: 0, onFree: () => {}, fail };
    let createAt: number | null = read.from === 'end' ? counterMax : read.from;
    const acquire = () => this.#leases.lease({ ttlMillis, signal });
    const runConsumer = async (lease: Lease): Promise<void> => {
      const deps = this.#depsOf(settings, lease);
      const { stream, group } = settings;
      if (createAt !== null) await deps.consume({ stream, group, lease: `${lease.id}`, createAt });
      createAt = null;
      if (signal.aborted) return;
      await this.#consumers.keep(new Consumer(settings, run, handlers, deps), signal);
    };
    const { core } = this.#caller;
    core.holdProcess(true);
    this.#consumers.loneRuns.calls += 1;
    const name = nameOf(settings);
    const loop = { acquire, handler: runConsumer, onError: undefined, stops: [signal], name };
    await runWhileHolding(core, loop).catch((error: unknown) => {
      if (!signal.aborted) fail(error);
    });
    // Handlers whose lease was lost may still run, and `consume` must not resolve before them.
    await until(this.#consumers.closing, (done) => {
      handlers.onFree = () => handlers.count === 0 && done();
      handlers.onFree();
    });
    stopped.stop();
    this.#consumers.loneRuns.calls -= 1;
    core.holdProcess(false);
    failed.signal.throwIfAborted();
  }

  /**
   * Lists the consumer groups of a stream, by name.
   * @example
   * for (const { name, waiting } of await client.groups({ stream: 'jobs' })) {
   *   console.log(name, waiting);
   * }
   */
  async groups(options?: StreamReadOptions): Promise<readonly GroupState[]> {
    const read = takes.groups.options(options);
    return (await this.#caller.ask(methods.listGroups, read, read)).groups;
  }

  /**
   * Pauses a consumer group: it delivers no records until `resumeGroup`. Its consumers finish the
   * records that they hold, and then wait. A repeat has no effect.
   * @param group the name of the group
   * @throws NOT_FOUND if it does not exist.
   * @example
   * await client.pauseGroup('workers', { stream: 'jobs' });
   */
  pauseGroup(group: string, options?: StreamOptions): Promise<void> {
    return this.#change('pauseGroup', group, options);
  }

  /**
   * Lets a paused consumer group deliver records again. A repeat has no effect.
   * @param group the name of the group
   * @throws NOT_FOUND if it does not exist.
   * @example
   * await client.resumeGroup('workers', { stream: 'jobs' });
   */
  resumeGroup(group: string, options?: StreamOptions): Promise<void> {
    return this.#change('resumeGroup', group, options);
  }

  /**
   * Deletes a consumer group, but no record. Its consumers fail with NOT_FOUND.
   * @param group the name of the group
   * @throws NOT_FOUND if it does not exist.
   * @example
   * await client.deleteGroup('workers', { stream: 'jobs' });
   */
  deleteGroup(group: string, options?: StreamOptions): Promise<void> {
    return this.#change('deleteGroup', group, options);
  }

  #change(
    call: 'pauseGroup' | 'resumeGroup' | 'deleteGroup',
    group: string,
    options: StreamOptions | undefined,
  ): Promise<void> {
    return this.#caller.write(methods[call], () => {
      const read = takes[call].options(options);
      const request = { stream: read.stream, group: takes[call].group(group) };
      return { request, options: read, result: () => undefined };
    });
  }

  #depsOf({ stream, group }: ConsumerSettings, lease: Lease): ConsumerDeps {
    // A request may take as long as the lease's time to live: the consumer can work that long.
    const limits = { timeoutMillis: lease.ttlMillis };
    return {
      clock: this.#caller.core.clock,
      lease,
      refusals: this.#caller.core.refusals,
      loneRuns: this.#consumers.loneRuns,
      consume: (request) =>
        this.#caller.write(methods.consume, () => ({
          request,
          options: limits,
          result: (done) => done,
        })),
      write: (success) =>
        this.#caller.write(methods.txn, () => ({
          request: this.#fenceOrigins.tiedIn({ success }),
          options: {},
          result: (done) => this.#fenceOrigins.acceptedIn({ success }, done, done.index),
        })),
      read: async (seq, limit, streamId) => {
        // The server has applied the delivery, and so the records: the read needs no leader.
        const request = { stream, fromSeq: seq, limit, streamId };
        const { records } = await this.#caller.ask(methods.read, request, {
          ...limits,
          consistency: 'stale',
        });
        lease.signal.throwIfAborted();
        if (records[0]?.seq !== seq) throw unexpectedReply(`no record ${seq}`);
        return records.map(recordOf);
      },
      wait: (then) => {
        this.#caller.begin();
        return awaitCall(this.#caller.core, callOf(methods.awaitGroup, { stream, group }), then);
      },
    };
  }
}

/** The running consumers of a client. @internal */
export class Consumers {
  readonly loneRuns = new LoneRuns();
  readonly #clock: Clock;
  readonly #consumers = new Set<Consumer>();
  readonly #closing = new AbortController();
  /** Aborted when the client is closed. */
  readonly closing = this.#closing.signal;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Ends all consumers, and sends their last acknowledgements. Returns null if there are none. */
  close(): Promise<unknown> | null {
    this.#closing.abort();
    if (this.#consumers.size === 0) return null;
    const consumers = [...this.#consumers];
    for (const consumer of consumers) {
      consumer.close(new QuorateError('FENCED', 'the client of this consumer was closed'));
    }
    const ended = Promise.allSettled(consumers.map((consumer) => consumer.ended));
    return waitAtMost(this.#clock, closeMillisMax, ended);
  }

  /** Waits until a consumer has ended. Stops the consumer when `signal` is aborted. */
  async keep(consumer: Consumer, signal: AbortSignal): Promise<void> {
    const watch = new AbortWatch(signal, () => consumer.stop());
    this.#consumers.add(consumer);
    try {
      await consumer.ended;
    } finally {
      this.#consumers.delete(consumer);
      watch.stop();
    }
  }
}

function settingsOf(read: ReturnType<typeof takes.consume.options>): ConsumerSettings {
  const [{ stream }, deadLetterStream] = [read, deadLetterStreamOf(read)];
  const print = (error: unknown, { seq, deliveries }: Job): void => {
    const last = deliveries >= read.deliveriesMax ? `; it goes to "${deadLetterStream}"` : '';
    // biome-ignore lint/suspicious/noConsole: an error of the program must not get lost
    console.error(
      `record ${seq} of the stream "${stream}" failed (delivery ${deliveries}${last}):`,
      error,
    );
  };
  return { ...read, deadLetterStream, onError: read.onError ?? print };
}
