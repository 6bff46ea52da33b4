/**
 * The entities of one shard, for one ownership. It brings requests, notices, alarms and sends to
 * their entities, and ends when the shard is to move and nothing runs.
 */

import { AbortWatch } from '../../service/client/support/abort.ts';
import { Activation } from './activation.ts';
import { Agenda, type Handle, retryMillis } from './agenda.ts';
import { ring } from './alarms.ts';
import { type Answer, CallerQueue } from './caller-queue.ts';
import { holds } from './hold.ts';
import type { HostDeps } from './host-deps.ts';
import { type Delivery, deliver } from './inbox.ts';
import type { Due, TimeIndex } from './names.ts';
import type { OwnedShard } from './owned-shard.ts';
import { moving, type Notice, type Request, unknownCall } from './protocol.ts';
import { type Handled, Inheritance } from './timed-tasks.ts';

/** Most callers that may wait for one entity. */
const callersMax = 1000;

/** An entity in memory, with the queue of each of its callers. */
export interface Resident {
  readonly entity: Activation;
  readonly callers: Map<string, CallerQueue>;
}

/** Serves one shard. */
export class ShardHost {
  readonly shard: OwnedShard;
  readonly residents = new Map<string, Resident>();
  readonly alarms: Agenda;
  readonly inbox: Agenda;
  readonly #deps: HostDeps;
  readonly #ended = new AbortController();
  /** When the ownership began, on the wall clock. */
  readonly #ownedAt: number;
  readonly #inheritedAlarms = new Inheritance();
  readonly #inheritedSends = new Inheritance();

  constructor(shard: OwnedShard, mayHaveSends: boolean, deps: HostDeps) {
    this.shard = shard;
    this.#deps = deps;
    this.#ownedAt = deps.core.clock.wallMillis();
    this.alarms = this.#agenda(deps.names.alarms, false, (entity, due) => this.ring(entity, due));
    this.inbox = this.#agenda(deps.names.inbox, !mayHaveSends, (entity, due, limit) =>
      this.deliver(entity, due, { limit, isEarly: false }),
    );
    shard.onAlarm = (at) => this.alarms.expect(at);
  }

  /** Resolves when the shard may go to its next owner. */
  async serve(): Promise<void> {
    const { signal } = this.shard.lock;
    const entities = () => [...this.residents.values()].map(({ entity }) => entity);
    const loss = new AbortWatch(signal, () => {
      for (const entity of entities()) {
        entity.run?.abort(signal.reason);
        holds.get(entity)?.giveUp();
      }
    });
    void this.alarms.run();
    void this.inbox.run();
    await this.shard.drained(() =>
      Promise.all(entities().flatMap((entity) => [entity.runEnded, holds.get(entity)?.ended])),
    );
    loss.stop();
    this.#ended.abort();
    for (const entity of entities()) entity.drop();
    this.residents.clear();
  }

  /** Puts a caller's calls in line. */
  call(request: Request, user: string | null, answer: Answer): void {
    const { id, caller, transaction } = request;
    let queue = this.residents.get(id)?.callers.get(caller);
    const isKnown = queue?.has(request.call) === true;
    if (request.isQuestion && !isKnown) return answer([unknownCall]);
    const { entity, callers } = this.resident(id);
    entity.wasCalled = true;
    if (queue === undefined || (queue.isClosed && !isKnown)) {
      const isHolder =
        transaction !== undefined && transaction.id === holds.get(entity)?.transaction;
      if (callers.size >= callersMax && !isHolder) {
        const message = `${callersMax} callers wait already`;
        return answer([{ again: { code: 'OVERLOADED', message } }]);
      }
      queue = new CallerQueue(entity, request, user, () => {
        if (callers.get(caller) === queue) callers.delete(caller);
      });
      callers.set(caller, queue);
    }
    queue.take(request, answer);
  }

  /** Takes a notice of a transaction. @returns what waits for the entity, if it is held by that */
  hear(notice: Notice): string[] {
    const resident = this.residents.get(notice.id);
    if (resident === undefined) return [];
    const hold = holds.get(resident.entity);
    const isHolder = hold?.transaction === notice.transaction;
    const waiting = new Set(this.shard.stopping.aborted ? [moving] : []);
    for (const queue of resident.callers.values()) {
      const { request } = queue;
      if (request.transaction?.id !== notice.transaction)
        for (const id of request.waiting) waiting.add(id);
      else if (notice.state !== 'running') queue.orphan();
    }
    if (isHolder) hold.hear(notice);
    return isHolder && notice.state === 'running' ? [...waiting] : [];
  }

  /** Runs an alarm. The caller must have the entity's `timers`. */
  ring(entity: Activation, due: Due): Promise<Handled> {
    const isInherited = due.at < this.#ownedAt;
    return ring(entity, due, (alarm) => this.#inheritedAlarms.isSuspect(alarm, isInherited));
  }

  /** Runs sends. The caller must have the entity's `timers`. */
  deliver(entity: Activation, due: Due, delivery: Delivery): Promise<Handled> {
    return deliver(entity, due, delivery, this.#inheritedSends);
  }

  #agenda(
    index: TimeIndex,
    isEmpty: boolean,
    handle: (entity: Activation, due: Due, share: number) => Promise<Handled>,
  ): Agenda {
    const { shard } = this;
    const whileOpen: Handle = async (due, share) => {
      if (!shard.isOpen) return retryMillis;
      const { entity } = this.resident(due.id);
      using _kept = entity.keep();
      using _timers = await entity.timers.share();
      return (await handle(entity, due, share)).pauseMillis;
    };
    const options = { index, shard: shard.number, signal: this.#ended.signal, isEmpty };
    return new Agenda({ ...options, handle: whileOpen }, this.#deps);
  }

  /** Brings an entity into memory. It leaves when it was kept, and is no longer. */
  resident(id: string): Resident {
    return this.residents.getOrInsertComputed(id, () => {
      const entity: Activation = new Activation(id, this.shard, this.#deps, () => {
        if (this.residents.get(id)?.entity === entity) this.residents.delete(id);
        entity.drop();
      });
      return { entity, callers: new Map() };
    });
  }
}
