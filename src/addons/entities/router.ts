/**
 * Brings a program's calls to the owners of their entities, and repeats each until it has an
 * outcome or its time is over.
 *
 * Invariant: a caller has at most one request for an entity under way, which has its oldest open
 * calls. So its calls keep their order through all repeats, and the owner can forget the outcomes
 * of all earlier calls.
 */

import { Backoff } from '../../core/base/backoff.ts';
import { QuorateError } from '../../core/base/errors.ts';
import type { ClientCore } from '../../service/client/core.ts';
import type { Failure } from '../../service/client/fleet/handlers.ts';
import type { ShardSet } from '../shards/shard-set.ts';
import type { ShardOwner } from '../shards/shard-shapes.ts';
import { type Attempt, Attempts } from './attempts.ts';
import type { Names } from './names.ts';
import { type Ask, type Final, type Line, type Maker, OpenCall, unanswered } from './open-call.ts';
import { type Outcome, windowMillisMax } from './protocol.ts';
import { currentRun } from './run.ts';

/** Most calls of one caller that may wait for one entity. */
const queueMax = 10_000;

/** How long attempts wait for an answer once they have left, milliseconds. A repeat keeps its place
 * in the owner's line. The calls of a method begin with less, because their repeats find
 * deadlocks. */
const patience = new Backoff(1000, windowMillisMax / 2);
const patienceOfRuns = new Backoff(100, 1000);

/** The pause after a refused attempt, milliseconds. A new owner ends it. Refusals take the time
 * of a host that has lost its lease, just when it needs that time for its next one. */
const pauses = new Backoff(2, 1000);

/** How long a former owner's answer is awaited, milliseconds. In an orderly move it is on its way,
 * and a repeat would run a method that wrote nothing once more. */
const graceMillis = 50;

/** How long a method on a moving shard waits for an entity without an owner, milliseconds. When all
 * programs stop, none will come. */
const ownerlessMillis = 1000;

const ownerless: Failure = { code: 'UNREACHABLE', message: 'no program hosts the entity' };

/** What a router works with. */
export interface RouterDeps {
  readonly names: Names;
  readonly core: ClientCore;
  readonly shards: ShardSet;
  readonly hasMethod: (name: string) => boolean;
  readonly totals: { callsTotal: number; repeatsTotal: number };
}

/** The open calls of one caller to one entity. */
interface CallQueue extends Line {
  readonly caller: string;
  readonly shard: number;
  /** The fencing token of the owner that was last tried; 0: there was no owner. */
  token: number;
  /** The calls of the attempt that is under way; null: the queue pauses. */
  sent: readonly OpenCall[] | null;
  /** Ends the wait for the current reply, or the current pause. */
  interrupt: () => void;
}

/** The calls of one program to one set of entities. */
export class Router {
  readonly deps: RouterDeps;
  readonly #id: string;
  readonly #attempts: Attempts;
  readonly #queues = new Map<string, CallQueue>();
  #number = 0;

  constructor(deps: RouterDeps) {
    this.deps = deps;
    this.#id = deps.core.uniqueId();
    this.#attempts = new Attempts(deps.core, deps.names, deps.hasMethod);
    // The error of the shards reaches the calls by their signal.
    this.#followOwners().catch(() => {});
  }

  /** @param maker the method that makes the call; undefined: there is none */
  call(ask: Ask, maker?: Maker): Promise<Final> {
    const { core, names, shards, totals } = this.deps;
    // Each run is a caller of its own. Behind other calls, its deadlocks would stay unseen.
    const from = maker?.branch ? maker.run.id : (maker?.run.scene.storage.prefix ?? '');
    const caller = this.#id + from;
    const key = `${caller} ${ask.id}`;
    const known = this.#queues.get(key);
    totals.callsTotal += 1;
    if (known !== undefined && known.calls.size >= queueMax) {
      const message = `${queueMax} calls wait for "${ask.id}": nothing was done`;
      return Promise.reject(new QuorateError('OVERLOADED', message));
    }
    const call = new OpenCall(ask, maker, core.clock, () => names.subject(ask.id));
    if (!call.isOpen) return call.outcome;
    const queue = known ?? newQueue(caller, shards.shardOf(ask.id));
    this.#number += 1;
    call.number = this.#number;
    call.line = queue;
    queue.calls.add(call);
    call.onStopped = () => {
      queue.calls.delete(call);
      if (call.trail.hasBegun) queue.givenUp ??= ask.method;
      if (queue.sent?.every(({ isOpen }) => !isOpen) ?? queue.calls.size === 0) queue.interrupt();
    };
    // What the client starts for this call must not count as code of the calling method.
    if (known === undefined) void currentRun.exit(() => this.#drain(key, queue));
    return call.outcome;
  }

  async #drain(key: string, queue: CallQueue): Promise<void> {
    const { core, shards } = this.deps;
    this.#queues.set(key, queue);
    // The calls that the program makes in one go travel together.
    await Promise.resolve();
    let [timeouts, failures, ownedAt] = [0, 0, core.clock.monotonicMillis()];
    while (queue.calls.size > 0) {
      const owner = shards.holderOf(queue.shard);
      if ((owner?.token ?? 0) !== queue.token) [timeouts, failures] = [0, 0];
      queue.token = owner?.token ?? 0;
      const trouble = owner === null ? ownerless : await this.#attempt(queue, owner, timeouts);
      if (owner !== null) ownedAt = core.clock.monotonicMillis();
      if (trouble === null) {
        [timeouts, failures] = [0, 0];
        continue;
      }
      if (trouble.code === 'TIMEOUT') timeouts += 1;
      if (owner === null) for (const call of queue.calls) call.missed(ownerless, 0);
      failures += 1;
      await this.#pause(queue, pauses.after(failures));
      this.#strand(queue, core.clock.monotonicMillis() - ownedAt);
    }
    this.#queues.delete(key);
  }

  /** Ends the calls for which no owner will come. @param millis how long there has been none */
  #strand({ calls }: CallQueue, millis: number): void {
    const { isEnded } = this.deps.core.program;
    if (!isEnded && millis <= ownerlessMillis) return;
    for (const call of calls) {
      const { maker } = call;
      if (isEnded || (maker?.branch && maker.run.scene.stopping.aborted)) call.strand();
    }
  }

  /** @returns why the first call has no outcome; null: it has one, or its caller waits no longer */
  async #attempt(queue: CallQueue, owner: ShardOwner, timeouts: number): Promise<Failure | null> {
    const { names, totals } = this.deps;
    const calls = this.#attempts.batchOf(queue.calls, owner);
    const [{ ask, maker }] = calls;
    const timeoutMillis = (maker?.branch ? patienceOfRuns : patience).after(timeouts + 1);
    const held = {
      address: names.data(ask.id),
      id: ask.id,
      topic: names.topic,
      owner: owner.value,
    };
    const attempt = { caller: queue.caller, calls, owner, held, timeoutMillis };
    const outcomes = await this.#send(queue, attempt);
    let trouble: Failure | null = null;
    for (const [at, call] of calls.entries()) {
      const outcome: Outcome = trouble
        ? { again: trouble }
        : (outcomes[at] ?? { again: unanswered });
      if ('again' in outcome) {
        trouble = outcome.again;
        maker?.branch?.take(outcome);
        call.missed(trouble, owner.token);
      } else {
        queue.calls.delete(call);
        queue.givenUp = null;
        call.settle(outcome);
      }
    }
    if (!calls[0].isOpen) return null;
    totals.repeatsTotal += 1;
    return trouble;
  }

  async #send(queue: CallQueue, attempt: Attempt): Promise<readonly Outcome[]> {
    queue.sent = attempt.calls;
    const outcomes = await this.#attempts.send(attempt, (cancel) => {
      queue.interrupt = cancel;
    });
    queue.sent = null;
    return outcomes;
  }

  async #pause(queue: CallQueue, millis: number): Promise<void> {
    const { core, shards } = this.deps;
    if (queue.calls.size === 0 || (shards.holderOf(queue.shard)?.token ?? 0) !== queue.token)
      return;
    await new Promise<void>((resolve) => {
      queue.interrupt = resolve;
      core.clock.after(millis, resolve);
    });
  }

  async #followOwners(): Promise<void> {
    const { shards, core } = this.deps;
    for await (const _ of shards.changes()) {
      for (const { shard, token, sent, interrupt } of this.#queues.values()) {
        if ((shards.holderOf(shard)?.token ?? 0) === token) continue;
        if (sent === null) interrupt();
        else core.clock.after(graceMillis, interrupt);
      }
    }
  }
}

function newQueue(caller: string, shard: number): CallQueue {
  return {
    caller,
    shard,
    calls: new Set(),
    givenUp: null,
    token: 0,
    sent: null,
    interrupt: () => {},
  };
}
