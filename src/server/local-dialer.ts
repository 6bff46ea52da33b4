/**
 * Connects a client that is in the same process as a server. It reaches that server without a
 * socket, and other servers over the network, with the secret of that server.
 */

import { randomUUID } from 'node:crypto';
import type { Clock } from '../base/clock.js';
import { QuorateError } from '../base/errors.js';
import { localStreams } from '../network/local-stream.js';
import type { ClientDialer, ClientStream } from '../network/transport.js';

/** The part of a server that local clients use. */
export interface LocalDoor {
  /** Its addresses. A local client that dials one of them gets a direct connection. */
  readonly addresses: readonly string[];
  /** Serves a stream. @returns false: the server is stopping */
  accept(stream: ClientStream): boolean;
}

export class LocalDialer implements ClientDialer {
  readonly #clientId = randomUUID();
  readonly #door: LocalDoor;
  readonly #network: ClientDialer;
  readonly #clock: Clock;

  constructor(door: LocalDoor, deps: { readonly network: ClientDialer; readonly clock: Clock }) {
    this.#door = door;
    this.#network = deps.network;
    this.#clock = deps.clock;
  }

  async dial(address: string, signal: AbortSignal, accepted?: () => void): Promise<ClientStream> {
    if (!this.#door.addresses.includes(address)) {
      return this.#network.dial(address, signal, accepted);
    }
    const [near, far] = localStreams(this.#clock, this.#clientId);
    if (this.#door.accept(far)) return near;
    throw new QuorateError('STOPPING', `${address}: the server of this process has stopped`);
  }

  stop(): Promise<void> {
    return this.#network.stop();
  }
}
