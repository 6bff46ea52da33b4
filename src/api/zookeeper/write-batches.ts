/**
 * Sends the writes of all connections to the log: those of one turn of the event loop as one
 * command. The server's session repeats a command across a change of leader, and keeps the order.
 */

import type { Clock } from '../../base/clock.js';
import type { ErrorInfo } from '../../base/errors.js';
import type { ReplicaApi } from '../../replica/api.js';
import type { ZnodeWrite } from '../../state/zookeeper/znode-commands.js';
import type { ServerSession } from '../common/server-session.js';
import { TurnBatcher } from '../common/turn-batcher.js';

/** The shortest `delete` in a `multi`, bytes. */
export const deleteBytes = 19;

/** Requests of this size together fill a command, bytes. A larger request has one to itself. */
const batchBytesMax = 128 * 1024;

export interface WriteBatchesDeps {
  readonly clock: Clock;
  readonly session: Pick<ServerSession, 'execute'>;
  readonly replica: Pick<ReplicaApi, 'isStateFull'>;
  /** These writes may or may not be applied. */
  readonly failed: (writes: readonly ZnodeWrite[], error: ErrorInfo) => void;
}

/** Batches the writes of one turn of the event loop into one command. */
export class WriteBatches {
  readonly #deps: WriteBatchesDeps;
  readonly #batcher: TurnBatcher<ZnodeWrite>;

  constructor(deps: WriteBatchesDeps) {
    this.#deps = deps;
    this.#batcher = new TurnBatcher(deps.clock, batchBytesMax, (writes) => this.#send(writes));
  }

  /** Adds a write. Never call it while the machine applies an entry. @param bytes of its request */
  add(write: ZnodeWrite, bytes: number): void {
    this.#batcher.add(write, bytes);
  }

  #send(writes: readonly ZnodeWrite[]): void {
    const { session, replica, failed } = this.#deps;
    session.execute({ op: 'writeZnodes', isFull: replica.isStateFull, writes }, (outcome) => {
      if (!outcome.ok) failed(writes, outcome.error);
    });
  }
}
