/**
 * Asks the members of one cluster, one at a time, to admit this server. It chooses no cluster
 * (bootstrap/rules/first-start.ts).
 *
 * Invariant: this server's identity is on disk before a request is sent. The cluster may admit the
 * server and the answer get lost, and then it must ask again as the same server, even after a
 * restart.
 */

import { Backoff } from '../../base/backoff.ts';
import type { DataDirectory } from '../../replica/data-directory.ts';
import type { ControlMessage } from '../../transport/messages/peer-messages.ts';
import type { Sighting } from '../bootstrap/rules/first-start-io.ts';
import type { ControlResult } from '../operator/control-requests.ts';
import type { JoinDeps } from './join-deps.ts';

/** How long admission may take, milliseconds. An election may be in progress. */
const admissionMillisMax = 25_000;

/** The first and the longest pause after a failed join request, milliseconds. The pause doubles
 * each time. */
const backoff = new Backoff(200, 2000);

/** The answer of a cluster that admitted this server. */
export type Joined = Extract<ControlMessage, { type: 'joined' }>;

export interface ClusterJoinDeps extends Omit<JoinDeps, 'send' | 'prober'> {
  readonly directory: Pick<DataDirectory, 'keepIdentity'>;
  /** Called when a cluster has admitted this server. */
  readonly joined: (joined: Joined) => void;
}

/** The requests of one server for admission. */
export class ClusterJoin {
  /** Whether a request is on its way, or has succeeded. */
  isAsking = false;
  readonly #deps: ClusterJoinDeps;
  /** The number of failed requests. It sets the backoff, and rotates through the members, because a
   * member may be unable to reach its leader. */
  #failures = 0;
  /** When the next request may be sent, monotonic milliseconds. */
  #askAtMillis = 0;
  #isStopped = false;

  constructor(deps: ClusterJoinDeps) {
    this.#deps = deps;
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Asks the next of these linked members, if that is due. A refusal becomes its `problem`. */
  ask(members: readonly Sighting[]): void {
    const { peers, requests, transport, directory, clock, log, fatal, joined } = this.#deps;
    const member = members[this.#failures % members.length];
    if (member === undefined || clock.monotonicMillis() < this.#askAtMillis) return;
    const { address, peer = '', handshake, problem } = member;
    if (problem === undefined) log.info({ address, server: handshake?.name }, 'asking to join');
    this.isAsking = true;
    transport.keep(peer, [address, ...(handshake?.addresses ?? [])]);
    const { incarnation, name, machineVersion } = peers.self;
    const self = { peerId: transport.self, incarnation, name };
    const request = (ref: number) => ({ type: 'join', ref, member: self, machineVersion }) as const;
    const end = (result: ControlResult): void => {
      if (this.#isStopped) return;
      if (result.type === 'joined') return joined(result);
      const silence =
        result.type === 'timeout' ? 'did not answer in time' : 'the connection was lost';
      member.problem = result.type === 'rejected' ? result.error.message : silence;
      this.isAsking = false;
      this.#failures += 1;
      this.#askAtMillis = clock.monotonicMillis() + backoff.after(this.#failures);
    };
    directory.keepIdentity((error) => {
      if (error !== null) return fatal(`identity not written: ${error.message}`);
      const isSent = !this.#isStopped && requests.ask(peer, request, admissionMillisMax, end);
      if (!isSent) end({ type: 'disconnected' });
    });
  }
}
