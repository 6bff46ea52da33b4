/**
 * What the bench and its load process say to each other. Plain data, sent as JSON. Moments are
 * microseconds of the monotonic clock that all processes of a machine share.
 */

import type { System } from './load-client.ts';

/** What every load is told: whom to ask, and with what. */
interface LoadPlace {
  readonly system: System;
  /** `host:port`, the leader first. */
  readonly targets: readonly string[];
  /** The servers' certificate, as PEM. @default no TLS */
  readonly ca?: string | undefined;
  readonly recordBytes: number;
}

/** `list` reads 10,000 keys. `notify` puts a key and waits until 1,000 watchers have the event. */
type DirectoryOperation = 'list' | 'notify';

/** Work for one point of a table. */
export interface LoadOrder extends LoadPlace {
  readonly type: 'load';
  /** `mixed`: nine linearizable reads for each put. */
  readonly operation:
    | 'append'
    | 'batch'
    | 'put'
    | 'get'
    | 'stale-get'
    | 'mixed'
    | DirectoryOperation;
  readonly clients: number;
  /** Clients ask one target each, in turn, and not the leader alone. */
  readonly isSpread: boolean;
  /** Operations on their way at once, of all clients together. */
  readonly outstanding: number;
  /** Records of one `batch`. */
  readonly batchRecords: number;
  /** Null: the client's default. */
  readonly groupRecordsMax: number | null;
  /** Time to warm up, which is not measured, and time measured. */
  readonly warmMillis: number;
  readonly measuredMillis: number;
  /** The next order is a further slice of this load: it has the same clients, and its result
   * includes this one. */
  readonly goesOn: boolean;
}

/** A light load that goes on until `stop`: a write begins every so often, come what may. */
export interface PaceOrder extends LoadPlace {
  readonly type: 'pace';
  readonly operation: 'append' | 'put';
  /** The client stays at its server while that serves. @default false */
  readonly isTied?: boolean;
  readonly everyMillis: number;
}

/** To the load process. */
export type LoadCommand =
  | LoadOrder
  | PaceOrder
  /** Answered by `resumed`, once a write that began after this moment was acknowledged. */
  | { readonly type: 'killed'; readonly atMicros: number }
  | { readonly type: 'stop' }
  /** Answered by `rests`, once the last load has nothing on its way. */
  | { readonly type: 'rest' };

/** What a load measured. Latencies are microseconds. */
export interface LoadResult {
  readonly operations: number;
  readonly seconds: number;
  readonly p50: number;
  readonly p99: number;
  /** CPU of the load process in the measured time, user and system. */
  readonly cpuMicros: number;
}

/** From the load process. */
export type LoadNews =
  /** The measured time begins, or ends: whoever counts CPU of servers looks now. */
  | { readonly type: 'begins' }
  | { readonly type: 'ends'; readonly result: LoadResult }
  | { readonly type: 'rests' }
  /** The paced load has its first acknowledgement. */
  | { readonly type: 'paced' }
  | { readonly type: 'resumed'; readonly atMicros: number }
  | {
      readonly type: 'stopped';
      /** Writes that were rejected, or lost with a connection. */
      readonly failed: number;
      /** The longest time without an acknowledgement. */
      readonly gapMicros: number;
    }
  | { readonly type: 'failed'; readonly reason: string };

/** Now, by the clock that all processes of this machine share. */
export function nowMicros(): number {
  return Number(process.hrtime.bigint() / 1000n);
}
