/**
 * What the parts that look for servers and clusters need of their server.
 */

import type { BaseDeps } from '../../base/base-deps.ts';
import type { Peers } from '../../replica/links/peers.ts';
import type { Greeting, Keys, Neighbour } from '../../transport/messages/greeting.ts';
import type { Transport } from '../../transport/transport.ts';
import type { Step } from '../bootstrap/rules/first-start-io.ts';
import type { AddressProber } from '../discovery/address-prober.ts';
import type { ControlRequests, SendControl } from '../operator/control-requests.ts';

/** The dependencies that the searches for servers and clusters share. Each search picks the fields
 * that it uses. */
export interface JoinDeps extends BaseDeps {
  readonly transport: Transport;
  readonly peers: Peers;
  readonly prober: AddressProber;
  readonly send: SendControl;
  readonly requests: Pick<ControlRequests, 'ask'>;
  readonly fatal: (reason: string) => void;
}

/** What a server that is in no cluster needs of its secret, its account and its operator. A method
 * throws a `QuorateError` if the account cannot keep a secret. */
export interface Secrets {
  /** The server's present secret, as its greeting describes it. */
  own(): Keys;
  /** The ids of the keys of all secrets that the account keeps; null: the server takes none of
   * them, because it was given a secret, is open, or is bound to a cluster. */
  keptKeys(): readonly string[] | null;
  /** Asks the server at an address for its greeting; null: it sent none.
   * @param knock the greeting of this server, if the other is to hear it */
  greet(address: string, knock: Greeting | null): Promise<Neighbour | null>;
  /** Has the next run use the account's secret with one of these keys; null: a new secret. */
  take(keys: readonly string[] | null): void;
  /** Where the operator is to save a secret; null: the server asks for it at its terminal. */
  file(): string | null;
  /** Asks the operator for the secret that a wait is about, and withdraws the question at any other
   * step. @returns whether the operator has brought the secret, which the next run then uses */
  request(step: Step): boolean;
}
