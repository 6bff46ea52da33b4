/**
 * A load without pauses, within an agent. Each client always has the same number of pending
 * appends. It keeps a machine busy for a long time, so it has no history: it only counts, and
 * records in which windows of 100 ms an append was acknowledged.
 */

import type { Client } from '../../src/service/client/client.ts';
import { Histogram } from '../bench/histogram.ts';
import { type FloodOrder, type FloodResult, nowMicros } from './agent-calls.ts';
import { windowMicros } from './history.ts';
import type { Connect } from './load.ts';

/** Longer than an election, so that failed appends were really rejected or lost, milliseconds. */
const timeoutMillis = 30_000;
/** Pause after a failure, milliseconds, to not flood a cluster that rejects everything. */
const afterFailureMillis = 100;

/** The clients of one flood. */
export class Flood {
  readonly #clients: readonly Client[];
  readonly #lanes: readonly Promise<void>[];
  readonly #begunMicros = nowMicros();
  readonly #begunAt = performance.now();
  readonly #latency = new Histogram();
  readonly #windows: number[] = [];
  readonly #failures: Record<string, number> = {};
  #isClosed = false;

  private constructor(clients: readonly Client[], { outstanding, recordBytes }: FloodOrder) {
    this.#clients = clients;
    const record = new Uint8Array(recordBytes);
    this.#lanes = clients.flatMap((client) =>
      Array.from({ length: outstanding }, () => this.#lane(client, record)),
    );
  }

  /** @throws QuorateError when no server answers. */
  static async start(order: FloodOrder, connect: Connect): Promise<Flood> {
    const { targets, clients } = order;
    const connecting = Array.from({ length: clients }, () => connect({ targets, timeoutMillis }));
    return new Flood(await Promise.all(connecting), order);
  }

  /** Starts no more appends and waits for pending ones. @returns the results. */
  async stop(): Promise<FloodResult> {
    this.#isClosed = true;
    await Promise.all(this.#lanes);
    await Promise.all(this.#clients.map((client) => client.close()));
    return {
      begunMicros: this.#begunMicros,
      // Windows without any acknowledged append are holes in the array.
      windows: Array.from(this.#windows, (count) => count ?? 0),
      acknowledged: this.#latency.count,
      failures: this.#failures,
      p50Micros: this.#latency.at(0.5),
      p99Micros: this.#latency.at(0.99),
      maxMicros: this.#latency.max,
    };
  }

  async #lane(client: Client, record: Uint8Array): Promise<void> {
    while (!this.#isClosed) {
      const begunAt = performance.now();
      try {
        await client.append(record);
        this.#acknowledged(begunAt);
      } catch (error) {
        const { code = 'unknown' } = error as { readonly code?: string };
        this.#failures[code] = (this.#failures[code] ?? 0) + 1;
        await new Promise((wake) => setTimeout(wake, afterFailureMillis));
      }
    }
  }

  #acknowledged(begunAt: number): void {
    const now = performance.now();
    this.#latency.record((now - begunAt) * 1000);
    const window = Math.floor(((now - this.#begunAt) * 1000) / windowMicros);
    this.#windows[window] = (this.#windows[window] ?? 0) + 1;
  }
}
