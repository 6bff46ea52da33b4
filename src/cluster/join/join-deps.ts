/**
 * What the parts that look for servers and clusters need of their server.
 */

import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import type { Peers } from '../../replica/links/peers.ts';
import type { Transport } from '../../transport/transport.ts';
import type { AddressProber } from '../discovery/address-prober.ts';
import type { ControlRequests, SendControl } from '../operator/control-requests.ts';

/** The dependencies that the searches for servers and clusters share. Each search picks the fields
 * that it uses. */
export interface JoinDeps {
  readonly transport: Transport;
  readonly peers: Peers;
  readonly prober: AddressProber;
  readonly clock: Clock;
  readonly log: Log;
  readonly send: SendControl;
  readonly requests: Pick<ControlRequests, 'ask'>;
  readonly fatal: (reason: string) => void;
}
