/**
 * What the parts that look for servers and clusters need of their server, and how they dial.
 */

import type { Clock } from '../../base/clock.js';
import { QuorateError } from '../../base/errors.js';
import type { Log } from '../../base/log.js';
import type { Handshake, PeerId, Transport } from '../../network/transport.js';
import type { ControlRequests, SendControl } from '../control-requests.js';
import type { Peers } from '../peers.js';

/** Each part picks what it uses. */
export interface JoinDeps {
  readonly transport: Transport;
  readonly peers: Peers;
  readonly clock: Clock;
  readonly log: Log;
  readonly send: SendControl;
  readonly requests: Pick<ControlRequests, 'ask'>;
  /** A server with this server's own key answers there. */
  readonly ownKeyAt: (address: string) => void;
  readonly fatal: (reason: string) => void;
}

/** Who answered at an address. `foreign`: another program, or a server that rejects the handshake.
 * `ownKey`: this server itself, or a copy of it. */
export type Probed =
  | { readonly kind: 'answered'; readonly peer: PeerId; readonly handshake: Handshake }
  | { readonly kind: 'unreachable' | 'foreign' | 'ownKey'; readonly reason: string };

/** Dials an address and exchanges handshakes, within a time limit. */
export async function probeAddress(
  { transport, clock }: Pick<JoinDeps, 'transport' | 'clock'>,
  address: string,
  millisMax: number,
): Promise<Probed> {
  const giveUp = new AbortController();
  const timer = clock.after(millisMax, () => giveUp.abort());
  try {
    return { kind: 'answered', ...(await transport.probe(address, giveUp.signal)) };
  } catch (error) {
    const code = error instanceof QuorateError ? error.code : null;
    const reason = error instanceof Error ? error.message : String(error);
    if (code === 'BAD_REQUEST') return { kind: 'ownKey', reason };
    return { kind: code === 'WRONG_CLUSTER' ? 'foreign' : 'unreachable', reason };
  } finally {
    timer.cancel();
  }
}
