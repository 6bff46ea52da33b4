/**
 * The options and results of the calls about the clients of a cluster. Rates are those of the last
 * 5 to 10 seconds.
 */

import type { CallOptions } from './calls.js';

/** Options of `top`. */
export interface TopOptions extends CallOptions {
  /** The order of the clients and of the busiest prefixes. @default 'requests' */
  readonly sortBy?: 'requests' | 'bytes' | 'watches' | undefined;
  /** The most rows in each list, up to 50. @default 10 */
  readonly limit?: number | undefined;
}

/** Options of `disconnectClient`. */
export interface DisconnectOptions extends CallOptions {
  /** The name of the client's server. @default any */
  readonly server?: string | undefined;
}

/** A connection of a client. */
export interface TopClient {
  /** `host:port`, or only the host if it is closed. */
  readonly address: string;
  /** It stands for all closed connections of one host, user and protocol. */
  readonly isClosed: boolean;
  readonly server: string;
  /** `library`, `grpc`, `json`, `etcd`, `etcd-json`, `zookeeper` or `console`. */
  readonly protocol: string;
  /** Empty without a login. */
  readonly user: string;
  /** Including those that have failed. */
  readonly requestsPerSecond: number;
  readonly errorsPerSecond: number;
  /** In both directions. */
  readonly bytesPerSecond: number;
  /** Open watches and follows. */
  readonly watches: number;
}

/** A prefix that is empty or ends with a slash, or else a whole name. */
export interface TopPrefix {
  readonly space: 'keys' | 'znodes' | 'streams';
  readonly prefix: Uint8Array;
}

/** Who causes the load of a cluster. */
export interface TopReport {
  /** Of all servers that have answered. */
  readonly connections: number;
  readonly requestsPerSecond: number;
  readonly clients: readonly TopClient[];
  /** Estimated from a sample of the requests. */
  readonly busiest: readonly (TopPrefix & {
    readonly requestsPerSecond: number;
    readonly bytesPerSecond: number;
    /** The client with the most requests for it. Its rates count only these. */
    readonly client: TopClient;
  })[];
  /** The number of keys, znodes or streams, and the bytes of their data. */
  readonly largest: readonly (TopPrefix & { readonly count: number; readonly bytes: number })[];
  /** `largest` is not known yet: ask again. */
  readonly isMeasuring: boolean;
  /** Of the last minute: one for each connection and operation at most. */
  readonly slowest: readonly {
    readonly operation: string;
    /** Both are empty if the request has no name. */
    readonly space: TopPrefix['space'] | '';
    readonly name: Uint8Array;
    readonly millis: number;
    readonly agoMillis: number;
    readonly client: TopClient;
  }[];
  /** The members that have not answered. */
  readonly missing: readonly { readonly server: string; readonly reason: string }[];
}
