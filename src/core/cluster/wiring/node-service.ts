/**
 * How the service above the core takes part in a node. The service outlasts the node's replicas,
 * and is there before the server is in a cluster. A node also runs without one.
 */

import type { StateMachine } from '../../machine/state-machine.ts';
import type { ReplicaDeps } from '../../replica/replica.ts';
import type { PeerId } from '../../transport/transport.ts';

/** The service's side of one node. */
export interface NodeService<Machine extends StateMachine>
  extends Pick<ReplicaDeps<Machine>, 'serve' | 'combine'> {
  /** Whether a client waits for changes of the state, so that commits must arrive here at once. */
  readonly hasListeners: boolean;
  /** Called when a new replica is complete, before its start. */
  begun(): void;
  /** Called after each batch of applied entries, and after a snapshot was installed. */
  applied(): void;
  /** Receives frames of the channel `messages`. @throws WireError */
  frames(peer: PeerId, frames: readonly Uint8Array[]): void;
  /** Whether a server has work of the service, which it should give away before its removal. */
  isUsed(server: PeerId): boolean;
  /** Gives this server's work away, and takes no more. @param forMillis @default for good */
  drain(done: () => void, forMillis?: number): void;
  stop(): void;
}

/** The service of a node that has none. */
export const noNodeService = {
  hasListeners: false,
  begun: () => {},
  applied: () => {},
  frames: () => {},
  isUsed: () => false,
  drain: (done: () => void) => done(),
  stop: () => {},
};
