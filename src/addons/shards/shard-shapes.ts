/**
 * Options and results of `client.shards`: plain shapes, part of the public API.
 */

import type { CallOptions, Data, Fence } from '../../service/client/types/calls.ts';

/** Options of `shards`. */
export interface ShardsOptions {
  /** The number of shards, 1 to 16,384. All participants must give the same. */
  readonly count: number;
  /** Describes this participant to others, such as its address: one line of at most 1,024 bytes.
   * @default the host name and the process id, `web-3:4711` */
  readonly value?: string | undefined;
  /** How long a participant that died or is cut off keeps its shards, milliseconds; at least 1000.
   * @default 10000 */
  readonly ttlMillis?: number | undefined;
  /** How long a handler may run on after its signal was aborted, milliseconds. Then its lock is
   * lost, and the next owner starts. @default 30000 */
  readonly stopMillis?: number | undefined;
  /** Gets each error, with its shard if a handler has caused it. @default `console.error` */
  readonly onError?: ((error: unknown, shard?: number) => void) | undefined;
  /** Has the effect of `close`. */
  readonly signal?: AbortSignal | undefined;
}

/** The ownership of one shard. Use it as `fence` of the writes for that shard. */
export interface ShardLock extends Fence {
  readonly key: string;
  /** The fencing token: greater for every new owner of this shard. */
  readonly token: number;
  /** Aborted when the shard is lost, may be lost, or has been given up. */
  readonly signal: AbortSignal;
  /** How long the shard is owned at least, unless it is given up, milliseconds; 0: it is not owned
   * any more, or may not be. */
  readonly remainingMillis: number;
}

/**
 * Called when a participant has got a shard. The participant keeps the shard until `signal` is
 * aborted and the handler has ended. A handler that throws is called again after a pause.
 * @param shard from 0 to `count` − 1
 * @param signal aborted when the work for the shard must end
 */
export type ShardHandler = (shard: number, lock: ShardLock, signal: AbortSignal) => unknown;

/** The owner of a shard. With `key` and `token`, it is a fence. */
export interface ShardOwner extends Fence {
  readonly shard: number;
  /** The option `value` of the owner. */
  readonly value: string;
  readonly key: string;
  readonly token: number;
  /** Whether this participant is the owner. Its handler has then been called. */
  readonly isMine: boolean;
}

/** Numbers about a set of shards, as one participant sees it. */
export interface ShardsMetrics {
  readonly participants: number;
  /** The shards of this participant, and the shards without an owner. */
  readonly owned: number;
  readonly unowned: number;
  /** Since the start: how many shards this participant has got, how many it has lost without an
   * orderly handover, and how many errors went to `onError`. */
  readonly acquiredTotal: number;
  readonly lostTotal: number;
  readonly errorsTotal: number;
}

/** A program's part in a set of shards. It keeps the process alive until it has ended. */
export interface Shards extends AsyncDisposable {
  readonly count: number;
  /** Aborted when this participant has ended. The reason is the error, or STOPPING after `close`.
   * The calls that need the owners then throw that reason. */
  readonly signal: AbortSignal;
  /**
   * Resolves when this participant has joined, and every shard has an owner. It has no time limit
   * by default.
   * @throws CONFLICT if others use another `count`; PERMISSION_DENIED.
   */
  ready(options?: CallOptions): Promise<void>;
  /** The shard of a key: the first four bytes of its SHA-256, big-endian, modulo `count`. */
  shardOf(key: Data): number;
  /** The owner of a key's shard, without a request; null: none is known now. The answer can be out
   * of date: only the lock of a handler proves ownership. */
  ownerOf(key: Data): ShardOwner | null;
  /** Like `ownerOf`, but waits while there is no owner. @throws TIMEOUT. */
  awaitOwner(key: Data, options?: CallOptions): Promise<ShardOwner>;
  /** The owners of all shards, by the number of the shard. */
  owners(): readonly (ShardOwner | null)[];
  /** Gives this object now, and after each change of the owners. Ends after `close`. */
  changes(): AsyncIterable<Shards>;
  /** Numbers for the program's own monitoring. */
  metrics(): ShardsMetrics;
  /** Aborts the signals of all handlers, and hands each shard over when its handler has ended. */
  close(): Promise<void>;
}
