/**
 * Lends the console a client of the library, which is connected to this server without a socket.
 * The view of entities is written there, and entities answer only to clients.
 *
 * Invariant: the library is loaded, and a client is open, only while a console shows entities.
 */

import type { Timer } from '../../core/base/clock.ts';
import { backgroundClock } from '../../core/base/node-clock.ts';
import type { Client } from '../../service/client/connect.ts';
import type { LocalServer } from '../../service/client/options.ts';
import type { Library } from './backend/library.ts';

/** The client is closed after this time without a request, milliseconds. An open page asks more
 * often, and no request takes so long. */
const idleMillis = 60_000;

/** The console's way to the library. */
export class ConsoleLibrary implements Library {
  readonly #server: () => LocalServer;
  #client: Promise<Client> | null = null;
  #timer: Timer | null = null;

  constructor(server: () => LocalServer) {
    this.#server = server;
  }

  async client(): Promise<Client> {
    this.#timer?.cancel();
    this.#timer = backgroundClock.after(idleMillis, () => this.close());
    this.#client ??= this.#connect();
    const opening = this.#client;
    try {
      return await opening;
    } catch (error) {
      if (this.#client === opening) this.#client = null;
      throw error;
    }
  }

  async decode(bytes: Uint8Array): Promise<unknown> {
    const { decodeValue } = await import('../../service/client/support/structured.ts');
    return decodeValue(bytes);
  }

  close(): void {
    this.#timer?.cancel();
    // Whoever has asked for the client has got the error of a failed connection.
    void this.#client?.then((client) => client.close()).catch(() => undefined);
    this.#client = null;
  }

  async #connect(): Promise<Client> {
    const { connect } = await import('../../service/client/connect.ts');
    // The page shows the error of each request, so nothing needs to be printed.
    return await connect({ server: this.#server(), onRefusal: () => undefined });
  }
}
