/**
 * The options and results of the calls about the clients of a cluster. Rates are those of the last
 * 5 to 10 seconds. The results extend messages of quorate.proto, which describes their fields.
 */

import type * as v1 from '../../../proto/generated/types/quorate/v1/quorate.ts';
import type { CallOptions } from './calls.ts';

/** Options of `top`. */
export interface TopOptions extends CallOptions {
  /** The order of the clients and of the busiest prefixes. @default 'requests' */
  readonly sortBy?: 'requests' | 'bytes' | 'watches' | undefined;
  /** The most rows in each list, up to 50. @default 10 */
  readonly limit?: number | undefined;
}

/** Options of `disconnectClient`. */
export interface DisconnectOptions extends CallOptions {
  /** Look for the connection only at the server with this name. @default any */
  readonly server?: string | undefined;
}

/** A connection of a client. */
export interface TopClient extends v1.TopResponse_Client {}

/**
 * What `top` counts requests and data by: a prefix that is empty or ends with a slash, or else a
 * whole name.
 */
export interface TopPrefix {
  readonly space: 'keys' | 'znodes' | 'streams' | 'topics';
  readonly prefix: Uint8Array;
}

/** A prefix with many requests, estimated from a sample of them. */
export interface TopBusyPrefix extends v1.TopResponse_BusyPrefix {
  readonly space: TopPrefix['space'];
  readonly client: TopClient;
}

/** A prefix with much data. */
export interface TopLargePrefix extends v1.TopResponse_LargePrefix {
  readonly space: TopPrefix['space'];
}

/** A request that took long. */
export interface TopSlowRequest extends v1.TopResponse_SlowRequest {
  readonly space: TopPrefix['space'] | '';
  readonly client: TopClient;
}

/** How long a program's handlers and methods of entities take, and the delay of its event loop. */
export interface TopWorkload extends v1.Workload {}

/** A program whose own code is slow. */
export interface TopSlowProgram extends v1.TopResponse_SlowProgram {
  readonly workload: TopWorkload;
}

/** Who causes the load of a cluster. */
export interface TopReport extends v1.TopResponse {
  readonly clients: readonly TopClient[];
  readonly busiest: readonly TopBusyPrefix[];
  readonly largest: readonly TopLargePrefix[];
  readonly slowest: readonly TopSlowRequest[];
  readonly slowPrograms: readonly TopSlowProgram[];
  readonly missing: readonly { readonly server: string; readonly reason: string }[];
}
