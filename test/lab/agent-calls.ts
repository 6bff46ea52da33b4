/**
 * The messages between the lab and its agents. An agent is a process in a host that acts like a
 * program on that machine: it is a client of the cluster. Messages are plain data, sent as JSON.
 * Each call has one answer.
 */

import type { ClusterStatus } from '../../src/service/proto/client/client-messages.ts';
import type { StreamOperation } from '../sim/checkers/stream-history.ts';

/** A load: clients append to one stream at a constant rate, despite faults, and read its end. */
export interface LoadOrder {
  readonly targets: readonly string[];
  readonly clients: number;
  /** Time between two appends of a client, milliseconds. */
  readonly everyMillis: number;
  /** The number of the first client. Those of several loads must differ. @default 1 */
  readonly firstClient?: number;
  /** Whether rejected appends enter the history too, as of unknown outcome. @default false */
  readonly keepsRejected?: boolean;
}

/** A load without pauses: each client always has `outstanding` pending appends. */
export interface FloodOrder {
  readonly targets: readonly string[];
  readonly clients: number;
  readonly outstanding: number;
  readonly recordBytes: number;
}

/** The results of a flood. */
export interface FloodResult {
  /** In the clock that all processes of this machine share. */
  readonly begunMicros: number;
  /** Number of acknowledged appends in each window of 100 ms, up to the last non-empty one. */
  readonly windows: readonly number[];
  readonly acknowledged: number;
  /** Number of failed appends, by error code. */
  readonly failures: Readonly<Record<string, number>>;
  /** Time from the call of an append to its acknowledgement. */
  readonly p50Micros: number;
  readonly p99Micros: number;
  readonly maxMicros: number;
}

/** All calls, with their arguments (`ask`) and results (`give`). */
export interface AgentCalls {
  /** The cluster status of one server. */
  status: { readonly ask: { readonly address: string }; readonly give: ClusterStatus };
  /** Returns when `/ready` answers 200 at this address, `host:port`. */
  untilReady: { readonly ask: { readonly pages: string }; readonly give: null };
  /** All records of the default stream that one server has applied. */
  recordsAt: { readonly ask: { readonly address: string }; readonly give: readonly string[] };
  /** All records, read linearizably, as operations of a history. */
  readAll: {
    readonly ask: { readonly targets: readonly string[] };
    readonly give: readonly StreamOperation[];
  };
  /** Records from a place in the stream (0 to 1 of its length), read linearizably through one
   * server; or the reason why the read failed. */
  readOld: {
    readonly ask: { readonly address: string; readonly place: number };
    readonly give: StreamOperation | string;
  };
  append: {
    readonly ask: {
      readonly targets: readonly string[];
      readonly data: string;
      readonly timeoutMillis: number;
    };
    /** The sequence number. */
    readonly give: number;
  };
  remove: {
    readonly ask: { readonly targets: readonly string[]; readonly member: string };
    readonly give: string;
  };
  startLoad: { readonly ask: LoadOrder; readonly give: null };
  /** Returns when a new append of the load is acknowledged. One call at a time. */
  untilAcknowledged: { readonly ask: null; readonly give: null };
  /** Stops the load. Returns its history when all calls are answered. */
  stopLoad: { readonly ask: null; readonly give: readonly StreamOperation[] };
  startFlood: { readonly ask: FloodOrder; readonly give: null };
  /** Stops the flood. Returns the results when all appends are answered. */
  stopFlood: { readonly ask: null; readonly give: FloodResult };
  /** The shortest of some round trips to a host, milliseconds. */
  roundTrip: { readonly ask: { readonly to: string }; readonly give: number };
  /** Counts the datagrams received on a port from now on. */
  listen: { readonly ask: { readonly port: number }; readonly give: null };
  send: {
    readonly ask: { readonly to: string; readonly port: number; readonly count: number };
    readonly give: null;
  };
  /** The number of datagrams received. */
  heard: { readonly ask: null; readonly give: number };
}

/** A call to an agent. */
export interface AgentAsk {
  readonly id: number;
  readonly call: keyof AgentCalls;
  readonly ask: unknown;
}

/** The time in the clock that all processes of this machine share, microseconds. */
export function nowMicros(): number {
  return Number(process.hrtime.bigint() / 1000n);
}
