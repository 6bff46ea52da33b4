/**
 * Many clients that stay while something else is measured. They are idle, or each writes at a fixed
 * rate, whatever becomes of its earlier writes.
 */

import type { LoadClient } from './load-client.ts';
import { nowMicros } from './load-messages.ts';

/** The clients of one load process. They write until it ends. */
export class Crowd {
  readonly #clients: readonly LoadClient[];
  /** The clients that have no answer yet to a write that began after a moment. */
  #awaited: { sinceMicros: number; clients: Set<LoadClient>; done: () => void } | null = null;

  constructor(clients: readonly LoadClient[]) {
    this.#clients = clients;
  }

  /** Makes each client write so often a second, all at different moments. */
  write(record: Uint8Array, perSecond: number): void {
    const everyMillis = 1000 / perSecond;
    for (const [at, client] of this.#clients.entries()) {
      const begin = () => setInterval(() => this.#write(client, record), everyMillis);
      setTimeout(begin, (at * everyMillis) / this.#clients.length);
    }
  }

  /** Resolves when each client has the answer to a write that began after this moment. */
  haveWritten(sinceMicros: number): Promise<void> {
    return new Promise((done) => {
      this.#awaited = { sinceMicros, clients: new Set(this.#clients), done };
    });
  }

  async leave(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close()));
  }

  #write(client: LoadClient, record: Uint8Array): void {
    const begunAt = nowMicros();
    const written = (): void => {
      const awaited = this.#awaited;
      if (awaited === null || begunAt < awaited.sinceMicros) return;
      if (awaited.clients.delete(client) && awaited.clients.size === 0) awaited.done();
    };
    // Writes may fail while the servers are down. They then do not count.
    client.append(record).then(written, () => {});
  }
}
