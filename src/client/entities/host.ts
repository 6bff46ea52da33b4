/**
 * Serves the entities of the shards that this program owns, and decides which requests reach them.
 *
 * Invariant: a request that the network has delayed runs nothing. Otherwise a call could take
 * effect after its caller got an error, after the caller's next call, or after its result was
 * forgotten. So a request names its owner and a time on the owner's clock, and until that time the
 * owner remembers each caller's latest attempt.
 */

import { randomUUID } from 'node:crypto';
import * as v from 'valibot';
import { until } from '../support/abort.ts';
import type { ShardHandler } from '../types/shard-shapes.ts';
import { Activation, type Home, type HostDeps } from './activation.ts';
import { Alarms } from './alarms.ts';
import {
  notHere,
  type Outcome,
  type Received,
  type Reply,
  type Request,
  request,
  windowMillisMax,
} from './protocol.ts';

/** The entities of one set in one program. */
export class Host {
  readonly #id = randomUUID();
  readonly #deps: HostDeps;
  readonly #shardOf: (id: string) => number;
  readonly #homes = new Map<number, Home>();
  /** The latest attempt of each caller of an entity, in this period and in the one before. */
  #attempts = new Map<string, number>();
  #formerAttempts = new Map<string, number>();
  #isAging = false;

  constructor(deps: HostDeps, shardOf: (id: string) => number) {
    this.#deps = deps;
    this.#shardOf = shardOf;
  }

  /** The number of entities in memory. */
  get loaded(): number {
    return this.#homes.values().reduce((sum, { entities }) => sum + entities.size, 0);
  }

  /** The handler of the set's topic. */
  readonly receive = async (data: unknown, _from: string, user: string | null): Promise<Reply> => {
    const outcome = await new Promise<Outcome>((answer) =>
      this.#admit({ ...v.parse(request, data), user }, answer),
    );
    return { ...outcome, host: this.#id, now: this.#deps.core.clock.monotonicMillis() };
  };

  /** The handler of the set's shards. It ends when the shard is to move and no turn runs. */
  readonly own: ShardHandler = async (shard, lock, stopping) => {
    let [working, ended] = [0, (): void => {}];
    const home: Home = {
      ...{ shard, lock, stopping, entities: new Map() },
      alarmSet: (at) => alarms.expect(at),
      working: (change) => {
        working += change;
        if (working === 0) ended();
      },
    };
    const ring = async (id: string, at: number) => {
      if (!stopping.aborted) await this.#entity(home, id).ring(at);
    };
    const alarms = new Alarms(shard, stopping, this.#deps, ring);
    this.#homes.set(shard, home);
    void alarms.run();
    await until(stopping, () => {});
    while (working > 0) await new Promise<void>((resolve) => (ended = resolve));
    if (this.#homes.get(shard) === home) this.#homes.delete(shard);
    for (const entity of home.entities.values()) entity.leave();
  };

  #admit(given: Received, answer: (outcome: Outcome) => void): void {
    const { id, token, host, notAfter } = given;
    const home = this.#homes.get(this.#shardOf(id));
    const isInTime = host === this.#id && this.#deps.core.clock.monotonicMillis() <= notAfter;
    if (home?.lock.token !== token || !isInTime || !this.#isLatest(given)) answer(notHere);
    else this.#entity(home, id).call(given, answer);
  }

  #entity(home: Home, id: string): Activation {
    return home.entities.getOrInsertComputed(id, () => new Activation(id, home, this.#deps));
  }

  #isLatest({ caller, id, attempt }: Request): boolean {
    const key = `${caller} ${id}`;
    if (attempt <= (this.#attempts.get(key) ?? this.#formerAttempts.get(key) ?? 0)) return false;
    this.#attempts.set(key, attempt);
    if (!this.#isAging) this.#age();
    return true;
  }

  /** Forgets attempts after one to two periods, when all earlier attempts would come too late. */
  #age(): void {
    this.#isAging = this.#attempts.size + this.#formerAttempts.size > 0;
    if (!this.#isAging) return;
    this.#deps.core.clock.after(windowMillisMax, () => {
      [this.#formerAttempts, this.#attempts] = [this.#attempts, new Map()];
      this.#age();
    });
  }
}
