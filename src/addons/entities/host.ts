/**
 * Serves the entities of the shards that this program owns, and decides which requests reach them.
 *
 * Invariant: a request that the network has delayed runs nothing. Otherwise a call could take
 * effect after its caller got an error, after the caller's next call, or after its result was
 * forgotten. So a request names its owner and a time on the owner's clock, and until that time the
 * owner remembers each caller's latest attempt.
 */

import * as v from 'valibot';
import { isTemporary } from '../../service/client/calls/holding-loop.ts';
import { until } from '../../service/client/support/abort.ts';
import type { ShardHandler } from '../shards/shard-shapes.ts';
import { retryMillis } from './agenda.ts';
import { lateOutcome } from './busy.ts';
import { HeldArguments } from './held-arguments.ts';
import type { HostDeps } from './host-deps.ts';
import { limitedTo, offTopic } from './method-topics.ts';
import { shardCount } from './names.ts';
import type { NoticeReply } from './notifier.ts';
import { OwnedShard } from './owned-shard.ts';
import {
  notHere,
  notices,
  type Outcome,
  type Reply,
  type Request,
  request,
  windowMillisMax,
} from './protocol.ts';
import { ShardHost } from './shard-host.ts';
import { answerOperator } from './view/operator-desk.ts';

const firstKey = { limit: 1, keysOnly: true };
const decoder = new TextDecoder();

/** The entities of one set in one program. */
export class Host {
  readonly meters: HostDeps['meters'];
  readonly #id: string;
  readonly #deps: HostDeps;
  readonly #shardOf: (id: string) => number;
  readonly #shards = new Map<number, ShardHost>();
  /** The shards whose inbox may have rows. The move of another shard needs no read of it. */
  #sentTo = new Set<number>();
  readonly #arguments = new HeldArguments();
  /** The latest attempt of each caller of an entity, in this period and in the one before. */
  #attempts = new Map<string, number>();
  #formerAttempts = new Map<string, number>();
  #isAging = false;

  constructor(deps: HostDeps) {
    this.meters = deps.meters;
    this.#id = deps.newId();
    this.#deps = deps;
    this.#shardOf = deps.shardOf;
  }

  /** The number of entities in memory. */
  get loaded(): number {
    return this.#shards.values().reduce((sum, { residents }) => sum + residents.size, 0);
  }

  /** Handles a message of the set's topic. @param user what the server says of its sender */
  receive(data: unknown, user: string | null): Promise<Reply> | NoticeReply {
    if (Object.hasOwn(Object(data), 'notices')) {
      const given = v.parse(notices, data).notices;
      return given.map((notice) => this.#shards.get(this.#shardOf(notice.id))?.hear(notice) ?? []);
    }
    return this.#admit(v.parse(request, data), user).then(this.#replyOf);
  }

  /** Handles a call of a topic below that of the set, which names a method. */
  receiveBelow(data: unknown, subtopic: string, user: string | null): Promise<Reply> | Reply {
    const given = v.parse(request, data);
    const limited = limitedTo(subtopic, given, this.#deps.definition.ttlMillis);
    if (limited === null) return this.#replyOf([offTopic]);
    return this.#admit(limited, user).then(this.#replyOf);
  }

  /** Handles a message of the operator's topic. */
  readonly operate = (data: unknown) => answerOperator(data, this.#shards, this.#deps);

  /** The handler of the set's shards. It ends when the shard is to move and nothing runs. */
  readonly own: ShardHandler = async (number, lock, stopping) => {
    const shard = new OwnedShard(number, lock, stopping, this.#deps);
    const host = new ShardHost(shard, this.#sentTo.has(number), this.#deps);
    this.#shards.set(number, host);
    await host.serve();
    if (this.#shards.get(number) === host) this.#shards.delete(number);
  };

  /** Learns of sends from the cluster, because their sender may die right after its commit. */
  async followInbox(signal: AbortSignal): Promise<void> {
    const { keys, names, core, report } = this.#deps;
    const { prefix, parse } = names.inbox;
    while (!signal.aborted) {
      try {
        const { revision, keys: rows } = await keys.range({ prefix }, { ...firstKey, signal });
        this.#sentTo = new Set(Array(rows.length > 0 ? shardCount : 0).keys());
        for (const shard of this.#sentTo) this.#shards.get(shard)?.inbox.expect(0);
        const options = { prefix, only: 'put', revision: revision + 1, signal } as const;
        for await (const { events } of keys.watch(options)) {
          for (const due of events.map(({ key }) => parse(decoder.decode(key)))) {
            this.#sentTo.add(due.shard);
            this.#shards.get(due.shard)?.inbox.found(due);
          }
        }
      } catch (error) {
        const isPassing = isTemporary(error) || (error as { code?: string }).code === 'COMPACTED';
        if (!signal.aborted && !isPassing) report(error);
      }
      await until(signal, (next) => core.clock.after(retryMillis, next));
    }
  }

  readonly #replyOf = ([first, ...more]: readonly Outcome[]): Reply => {
    const now = this.#deps.core.clock.monotonicMillis();
    return { ...(first as Outcome), more, host: this.#id, now };
  };

  #admit(given: Request, user: string | null): Promise<readonly Outcome[]> {
    const { id, token, host, notAfter } = given;
    const owner = this.#shards.get(this.#shardOf(id));
    const isInTime = host === this.#id && this.#deps.core.clock.monotonicMillis() <= notAfter;
    if (owner?.shard.lock.token !== token) return Promise.resolve([notHere]);
    if (!isInTime || !this.#isLatest(given)) {
      return Promise.resolve([lateOutcome(owner.residents.get(id)?.entity, given)]);
    }
    return this.#arguments.serve(given, (whole) => {
      return new Promise((answer) => owner.call(whole, user, answer));
    });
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
