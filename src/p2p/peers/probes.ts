/**
 * Dials addresses whose peer is not known yet. A probe ends when the handshake has succeeded or
 * failed. The connection then belongs to the link of the peer that answered.
 */

import type { Connection } from '@libp2p/interface';
import type { Multiaddr } from '@multiformats/multiaddr';
import { QuorateError } from '../../base/errors.js';
import { resolveAddresses } from '../../network/addresses.js';
import { asDialError, probeCode } from '../../network/dial-error.js';
import type { Handshake, PeerId } from '../../network/transport.js';
import type { PeerConnection } from './peer-connection.js';

/** What probes need of the transport. */
export interface ProbesDeps {
  dial(targets: readonly Multiaddr[], signal: AbortSignal): Promise<Connection>;
  /** Makes a peer connection; null when the connection is closed already. */
  adopt(connection: Connection, address: string): PeerConnection | null;
}

/** The peer that answered. */
interface ProbeResult {
  readonly peer: PeerId;
  readonly handshake: Handshake;
}

/** Ends a probe: with null if its connection is up, else with the reason why not. */
type Waiting = (reason: string | null) => void;

export class Probes {
  readonly #deps: ProbesDeps;
  readonly #waiting = new Map<PeerConnection, Waiting[]>();

  constructor(deps: ProbesDeps) {
    this.#deps = deps;
  }

  /** Dials `address` and waits for the handshake. Rejects with a QuorateError of one line:
   * WRONG_CLUSTER if another program or cluster answers. */
  async probe(address: string, signal: AbortSignal): Promise<ProbeResult> {
    const fail = (reason: string): QuorateError => {
      // One side rejected the handshake (peer-connection.ts).
      const code = /^(?:we )?rejected/.test(reason) ? 'WRONG_CLUSTER' : 'DISCONNECTED';
      return new QuorateError(code, `${address}: ${reason}`);
    };
    if (signal.aborted) throw fail('no answer in time');
    let connection: Connection;
    try {
      const targets = await untilAborted(resolveAddresses([address]), signal);
      connection = await untilAborted(this.#deps.dial(targets, signal), signal);
    } catch (error) {
      if (error instanceof QuorateError) throw error;
      throw new QuorateError(probeCode(error), asDialError(address, error).message);
    }
    const adopted = this.#deps.adopt(connection, address);
    if (adopted === null) throw fail('the connection closed');
    return new Promise((resolve, reject) => {
      const abort = (): void => end('no answer in time');
      const end: Waiting = (reason) => {
        signal.removeEventListener('abort', abort);
        if (reason !== null) return reject(fail(reason));
        resolve({ peer: adopted.peer, handshake: adopted.remoteHandshake as Handshake });
      };
      if (adopted.isUp) return end(null);
      signal.addEventListener('abort', abort);
      this.#waiting.set(adopted, [...(this.#waiting.get(adopted) ?? []), end]);
    });
  }

  /** A connection is up (`reason` is null), or has ended. */
  settled(connection: PeerConnection, reason: string | null): void {
    for (const end of this.#waiting.get(connection) ?? []) end(reason);
    this.#waiting.delete(connection);
  }
}

/** Waits until the signal aborts; a later result is ignored. */
function untilAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(new QuorateError('TIMEOUT', 'no answer in time'));
    signal.addEventListener('abort', abort, { once: true });
    promise.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort));
  });
}
