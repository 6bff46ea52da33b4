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
  readonly recordBytes: number;
}

/** `list` reads 10,000 keys. `notify` puts a key and waits until 1,000 watchers have the event.
 * For `kubernetes`, see kubernetes-load.ts. */
type DirectoryOperation = 'list' | 'notify' | 'kubernetes';

/** Puts so many keys into the directory. Answered by `filled`. */
export interface FillOrder extends LoadPlace {
  readonly type: 'fill';
  readonly keys: number;
}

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
  /** An open loop (loops.ts): so many operations begin a second, whatever became of those before.
   * Null: a closed one, with `outstanding` on their way. */
  readonly beginsPerSecond: number | null;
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

/** A light load that goes on until `stop`: an append begins every so often, come what may. */
export interface PaceOrder extends LoadPlace {
  readonly type: 'pace';
  readonly everyMillis: number;
}

/** Clients that stay (crowd.ts). Answered by `gathered`, once each of them has written. */
interface CrowdOrder extends LoadPlace {
  readonly type: 'crowd';
  readonly clients: number;
  /** Of each client; 0: they are idle. */
  readonly writesPerSecond: number;
}

/** To the load process. */
export type LoadCommand =
  | LoadOrder
  | FillOrder
  | PaceOrder
  /** Answered by `resumed`, once an append that began after this moment was acknowledged. */
  | { readonly type: 'killed'; readonly atMicros: number }
  | { readonly type: 'stop' }
  /** Answered by `rests`, once the last load has nothing on its way. */
  | { readonly type: 'rest' }
  | CrowdOrder
  /** Answered by `resumed`, once each of the crowd has written after this moment. */
  | { readonly type: 'restarted'; readonly atMicros: number }
  /** The crowd closes its clients. Answered by `left`. */
  | { readonly type: 'leave' };

/** What a load measured. Latencies are microseconds; in an open loop from when each was due. */
export interface LoadResult {
  readonly operations: number;
  readonly seconds: number;
  readonly p50: number;
  readonly p99: number;
  readonly p999: number;
  readonly max: number;
  /** CPU of the load process in the measured time, user and system. */
  readonly cpuMicros: number;
}

/** From the load process. */
export type LoadNews =
  /** The measured time begins, or ends: whoever counts CPU of servers looks now. */
  | { readonly type: 'begins' }
  | { readonly type: 'ends'; readonly result: LoadResult }
  | { readonly type: 'filled' }
  | { readonly type: 'rests' }
  /** The paced load has its first acknowledgement. */
  | { readonly type: 'paced' }
  | { readonly type: 'gathered' }
  | { readonly type: 'left' }
  | { readonly type: 'resumed'; readonly atMicros: number }
  | {
      readonly type: 'stopped';
      /** Appends that were rejected, or lost with a connection. */
      readonly failed: number;
      /** The longest time without an acknowledgement. */
      readonly gapMicros: number;
    }
  | { readonly type: 'failed'; readonly reason: string };

/** Now, by the clock that all processes of this machine share. */
export function nowMicros(): number {
  return Number(process.hrtime.bigint() / 1000n);
}
