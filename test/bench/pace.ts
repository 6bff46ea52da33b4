/**
 * The load behind fail-overs: an open loop, in which a write begins every so often, so that a
 * pause of the cluster does not slow it. Quorate's client finds the next leader itself; of the
 * other systems a client that loses its server goes to the next one at once, and on until one takes
 * it.
 */

import type { Connect, LoadClient } from './load-client.ts';
import { type LoadNews, nowMicros, type PaceOrder } from './load-messages.ts';

/** Between two tries to connect: few enough to be no load, many enough to be no delay. */
const retryMillis = 5;

/** What a paced load works with. */
interface PaceDeps {
  readonly connect: Connect;
  readonly write: (client: LoadClient) => Promise<unknown>;
  readonly report: (news: LoadNews) => void;
}

/** One paced load. */
export class Pace {
  readonly #order: PaceOrder;
  readonly #deps: PaceDeps;
  #timer: NodeJS.Timeout | undefined;
  /** Null while no server takes the client. */
  #client: LoadClient | null = null;
  #target = 0;
  #writes = 0;
  #failed = 0;
  /** The longest time without an acknowledgement, and the last one. */
  #gapMicros = 0;
  #lastAt = 0;
  #isStopped = false;
  /** A kill that waits for the first write begun behind it. */
  #killedAt: number | null = null;

  private constructor(order: PaceOrder, deps: PaceDeps) {
    this.#order = order;
    this.#deps = deps;
  }

  static async start(order: PaceOrder, deps: PaceDeps): Promise<Pace> {
    const pace = new Pace(order, deps);
    await pace.#connect();
    pace.#begin();
    return pace;
  }

  #begin(): void {
    this.#timer = setInterval(() => {
      this.#write().catch(() => {
        this.#failed += 1;
      });
    }, this.#order.everyMillis);
  }

  /** Only writes that begin from now on are taken for an answer. */
  killed(atMicros: number): void {
    this.#killedAt = atMicros;
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    // Quorate answers appends in the order of the calls: behind this one none is on its way.
    await this.#write().catch(() => {
      this.#failed += 1;
    });
    this.#isStopped = true;
    await this.#client?.close();
    const [failed, gapMicros] = [this.#failed, this.#gapMicros];
    this.#deps.report({ type: 'stopped', failed, gapMicros });
  }

  async #connect(): Promise<void> {
    const { targets, ca, isTied = false } = this.#order;
    const turned = [...targets.slice(this.#target), ...targets.slice(0, this.#target)];
    const options = { targets: turned, ca, isTied, groupRecordsMax: null };
    let isOpen = false;
    const closed = (): void => {
      if (!isOpen) return;
      this.#client = null;
      this.#goOn();
    };
    try {
      this.#client = await this.#deps.connect({ ...options, closed });
      isOpen = true;
    } catch {
      setTimeout(() => this.#goOn(), retryMillis); // It does not serve now: the next one may.
    }
  }

  #goOn(): void {
    if (this.#isStopped) return;
    this.#target = (this.#target + 1) % this.#order.targets.length;
    void this.#connect();
  }

  async #write(): Promise<void> {
    const begunAt = nowMicros();
    if (this.#client === null) throw new Error('no server takes this client');
    await this.#deps.write(this.#client);
    const { report } = this.#deps;
    const atMicros = nowMicros();
    this.#writes += 1;
    if (this.#writes === 1) report({ type: 'paced' });
    else this.#gapMicros = Math.max(this.#gapMicros, atMicros - this.#lastAt);
    this.#lastAt = atMicros;
    if (this.#killedAt === null || begunAt < this.#killedAt) return;
    this.#killedAt = null;
    report({ type: 'resumed', atMicros });
  }
}
