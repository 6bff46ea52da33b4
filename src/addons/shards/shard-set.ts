/**
 * What `client.shards` returns. It follows the keys of a set into a table, answers from that table,
 * and runs one participant after another: when a lease is lost, the next joins under a new one.
 */

import { hash } from 'node:crypto';
import { QuorateError } from '../../core/base/errors.ts';
import { shellWord } from '../../core/base/text/shell-word.ts';
import { runWhileHolding } from '../../service/client/calls/holding-loop.ts';
import type { Lease } from '../../service/client/calls/lease.ts';
import { FirstAbort, until } from '../../service/client/support/abort.ts';
import { Changes } from '../../service/client/support/changes.ts';
import { type FleetDeps, namingGrant, reporter } from '../../service/client/support/fleet.ts';
import type { CallOptions, Data } from '../../service/client/types/calls.ts';
import { shardKeysOf } from '../../service/proto/client/shard-keys.ts';
import { shardsTakes, type takes } from './arguments.ts';
import { otherCount, Participant } from './participant.ts';
import type { ShardRun } from './shard-run.ts';
import type { ShardHandler, ShardOwner, Shards, ShardsMetrics } from './shard-shapes.ts';
import { ShardTable } from './shard-table.ts';

type Settings = ReturnType<typeof takes.shards.options> & {
  readonly name: string;
  /** Undefined: the program only wants to know the owners. */
  readonly handler: ShardHandler | undefined;
  /** For how long those who need the owner of a shard could not reach this program. After
   * `ttlMillis` it gives its shards up, as if it had lost its lease. @default they can */
  readonly unreachableMillis?: () => number;
};

/** How often a participant looks whether it can be reached, milliseconds. */
const reachMillis = 500;

/** A program's part in a set of shards. */
export class ShardSet implements Shards {
  readonly count: number;
  readonly signal: AbortSignal;
  /** Resolves when this participant has ended, and its lease is revoked. */
  readonly ended: Promise<void>;
  readonly #settings: Settings;
  readonly #deps: FleetDeps;
  readonly #keys: ReturnType<typeof shardKeysOf>;
  readonly #table: ShardTable;
  readonly #changes: Changes;
  readonly #stop: FirstAbort;
  readonly #runs = new Map<number, ShardRun>();
  readonly #totals = { acquiredTotal: 0, lostTotal: 0, errorsTotal: 0 };
  readonly #report: (error: unknown, shard?: number) => void;
  #participant: Participant | null = null;
  #failure: { readonly error: unknown } | null = null;

  constructor(settings: Settings, deps: FleetDeps) {
    const { name, count, onError } = settings;
    this.count = count;
    this.#settings = settings;
    this.#deps = deps;
    this.#keys = shardKeysOf(name);
    this.#table = new ShardTable(count);
    this.#changes = new Changes(deps.core.clock);
    this.signal = this.#changes.ended;
    this.#stop = new FirstAbort([settings.signal, deps.closing]);
    const subject = (shard?: number) =>
      `shard${shard === undefined ? 's' : ` ${shard} of`} "${name}"`;
    this.#report = reporter({ onError, subject, totals: this.#totals, fail: this.fail });
    this.ended = this.#run();
  }

  async ready(options?: CallOptions): Promise<void> {
    const hasJoined = () =>
      this.#settings.handler === undefined ||
      this.#participant?.hasJoined ||
      this.#participant?.isHeldBack;
    const isReady = () =>
      hasJoined() === true && this.#table.free.size === 0 && !this.owners().includes(null);
    await this.#changes.until(isReady, shardsTakes.options(options), 'a shard has no owner yet');
  }

  shardOf(key: Data): number {
    return shardOfKey(shardsTakes.key(key), this.count);
  }

  ownerOf(key: Data): ShardOwner | null {
    return this.#ownerAt(this.shardOf(key));
  }

  async awaitOwner(key: Data, options?: CallOptions): Promise<ShardOwner> {
    const shard = this.shardOf(key);
    const { timeoutMillis = this.#deps.core.settings.timeoutMillis, signal } =
      shardsTakes.options(options);
    let owner = null as ShardOwner | null;
    const isOwned = (): boolean => {
      owner = this.#ownerAt(shard);
      return owner !== null;
    };
    await this.#changes.until(isOwned, { timeoutMillis, signal }, `shard ${shard} has no owner`);
    return owner as ShardOwner;
  }

  owners(): readonly (ShardOwner | null)[] {
    return Array.from({ length: this.count }, (_, shard) => this.#ownerAt(shard));
  }

  changes(): AsyncIterable<Shards> {
    return this.#changes.each(this);
  }

  metrics(): ShardsMetrics {
    const { participants, free } = this.#table;
    const owned = this.#participant?.runs.size ?? 0;
    return { participants: participants.size, owned, unowned: free.size, ...this.#totals };
  }

  close(): Promise<void> {
    this.#stop.abort(closed());
    return this.ended;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Begins to close, and resolves when the handlers have ended. That needs no server. */
  async stop(): Promise<void> {
    void this.close();
    await Promise.all([...this.#runs.values()].map((run) => run.ended));
  }

  /** The owner of a shard by the table. Unlike `ownerOf`, this names this participant also while
   * its handler is ending. */
  holderOf(shard: number): ShardOwner | null {
    const { lease = 0, token = 0 } = this.#table.owners.get(shard) ?? {};
    const { value = '', count } = this.#table.participants.get(lease) ?? {};
    const isMine = lease === this.#participant?.lease.id;
    // Until a wrong count has ended this participant, it must not route by the shards of others.
    if (count !== this.count) return null;
    return { shard, value, key: this.#keys.shard(shard), token, isMine };
  }

  #ownerAt(shard: number): ShardOwner | null {
    this.signal.throwIfAborted();
    const owner = this.holderOf(shard);
    return owner?.isMine && !this.#participant?.runs.get(shard)?.isServing ? null : owner;
  }

  /** Ends this participant with an error. */
  readonly fail = (error: unknown): void => {
    if (this.#stop.signal.aborted) return;
    this.#failure = { error };
    this.#stop.abort(error);
  };

  async #run(): Promise<void> {
    const { name, handler } = this.#settings;
    const grant = `${handler === undefined ? 'read' : 'readwrite'} ${shellWord(name)} --on shards`;
    const fail = (error: unknown) =>
      this.fail(namingGrant(error, `use the shards "${name}"`, grant));
    try {
      void this.#follow().catch(fail);
      await this.#takePart();
    } catch (error) {
      fail(error);
    }
    await this.stop();
    this.#stop.stop();
    if (this.#failure !== null) this.#report(this.#failure.error);
    this.#changes.end(this.#failure?.error ?? closed(), this.#failure !== null);
  }

  async #follow(): Promise<void> {
    const options = { prefix: this.#keys.prefix, initial: true, signal: this.signal };
    for await (const item of this.#deps.keys.watch(options)) {
      this.#table.apply(item);
      // All participants have one count. Only a program without a handler learns it here, because
      // the table may be older than the join, which checks the count too.
      const [first] = this.#settings.handler === undefined ? this.#table.participants.values() : [];
      if (first && first.count !== this.count) throw otherCount(this.count, first.count);
      this.#participant?.adjust();
      this.#changes.notify();
    }
  }

  #takePart(): Promise<void> {
    const { core, keys: store, leases } = this.#deps;
    const { handler, ttlMillis, value = core.processName, count, stopMillis } = this.#settings;
    const [changes, report, { signal }] = [this.#changes, this.#report, this.#stop];
    if (handler === undefined) return changes.until(() => false, { signal });
    const deps = {
      ...{
        handler,
        value,
        count,
        ttlMillis,
        stopMillis,
        store,
        changes,
        report,
        clock: core.clock,
      },
      ...{ keys: this.#keys, table: this.#table, runs: this.#runs, totals: this.#totals },
      started: () => changes.notify(),
    };
    return runWhileHolding(core, {
      acquire: async (stopped) => {
        await this.#untilCutOff(false, stopped);
        return await leases.lease({ ttlMillis, signal: stopped });
      },
      handler: (lease: Lease, ended) => {
        const leaves = new FirstAbort([ended]);
        if (this.#settings.unreachableMillis !== undefined) {
          void this.#untilCutOff(true, ended).then(() => leaves.abort(cutOff()));
        }
        this.#participant = new Participant(lease, deps);
        return this.#participant.run(leaves.signal);
      },
      onError: report,
      stops: [signal],
    });
  }

  /** Resolves when this program is cut off from its callers, or is not, or at the signal. */
  async #untilCutOff(isCutOff: boolean, signal: AbortSignal): Promise<void> {
    const { unreachableMillis = () => 0, ttlMillis } = this.#settings;
    while (!signal.aborted && unreachableMillis() >= ttlMillis !== isCutOff) {
      await until(signal, (done) => this.#deps.core.clock.after(reachMillis, done));
    }
  }
}

/** The shard of a key in a set with this many shards. */
export function shardOfKey(key: Data, count: number): number {
  return hash('sha256', key, 'buffer').readUInt32BE() % count;
}

function cutOff(): QuorateError {
  const message = 'this program gives up its shards, because its messages reach no majority';
  return new QuorateError('UNREACHABLE', message);
}

function closed(): QuorateError {
  return new QuorateError('STOPPING', 'these shards or their client were closed');
}
