/**
 * Dials a server that may be at any of several addresses. The first address has a short head start;
 * then the next one is tried in parallel, and so on (RFC 8305). So an address that does not answer
 * costs a moment, not a time-out. After an address has accepted the connection, no other is tried:
 * a server that is slow under many dials must not get two from each client.
 */

import type { Connection, Libp2p } from '@libp2p/interface';
import type { Multiaddr } from '@multiformats/multiaddr';
import type { Clock, Timer } from '../../../base/clock.ts';
import type { PeerId } from '../../transport.ts';

/** How long one address is tried alone before the next one starts, milliseconds. RFC 8305
 * recommends this value. */
const headStartMillis = 250;

/** While a libp2p node has this many dials in progress, addresses are tried one after the other.
 * Forged announcements of peers would otherwise take ten sockets each. */
const parallelDialsMax = 256;

/** libp2p's event when the other side has accepted the connection. */
const acceptedEvent = 'upgrader:encrypt-outbound-connection';

/** Dependencies of a dial. */
export interface HappyEyeballsDeps {
  readonly node: Pick<Libp2p, 'dial' | 'getDialQueue'>;
  readonly clock: Clock;
  /** Gets an open connection that is not needed, because the dial of another address was faster, or
   * because the wrong peer answered. */
  readonly unwanted: (connection: Connection) => void;
}

/**
 * Dials several addresses of one server with staggered starts, and resolves with the first
 * connection. Rejects with libp2p's errors if all addresses have failed.
 * @param peer the peer that must answer; null: any
 */
export function dialHappyEyeballs(
  targets: readonly Multiaddr[],
  peer: PeerId | null,
  signal: AbortSignal,
  deps: HappyEyeballsDeps,
): Promise<Connection> {
  return new Promise((resolve, reject) => {
    const others = new AbortController();
    const errors: unknown[] = [];
    let begun = 0;
    let isSettled = false;
    let timer: Timer | null = null;
    const begin = (): void => {
      timer?.cancel();
      const target = targets[begun];
      if (target === undefined || isSettled) return;
      begun += 1;
      const headStart = deps.clock.after(headStartMillis, () => {
        if (deps.node.getDialQueue().length < parallelDialsMax) begin();
      });
      timer = headStart;
      const options = {
        signal: AbortSignal.any([signal, others.signal]),
        onProgress: ({ type }: { readonly type: string }): void => {
          if (type === acceptedEvent) headStart.cancel();
        },
      };
      deps.node.dial(target, options).then(opened, failed);
    };
    const opened = (connection: Connection): void => {
      const isRight = peer === null || connection.remotePeer.toString() === peer;
      if (isSettled || !isRight) deps.unwanted(connection);
      if (!isRight) failed(new Error('another server answers there'));
      if (isSettled || !isRight) return;
      isSettled = true;
      timer?.cancel();
      resolve(connection);
      others.abort();
    };
    const failed = (error: unknown): void => {
      if (isSettled) return;
      errors.push(error);
      if (errors.length < targets.length) return begin();
      isSettled = true;
      timer?.cancel();
      reject(errors.length === 1 ? error : new AggregateError(errors, 'no address answered'));
    };
    begin();
  });
}
