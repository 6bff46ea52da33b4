/**
 * Which cluster a client belongs to: the one that the program named, or the first one that it
 * reaches. The binding checks the `ServerHello` of every server before anything is sent there.
 *
 * Invariant: once a client has a cluster, it changes only to one that replaced it, unless the
 * program allows any cluster.
 */

import { QuorateError } from '../../../core/base/errors.ts';
import type { ReplacedCluster, ServerHello } from '../../proto/client/client-messages.ts';

/** Value of the option `clusterId` that accepts every cluster. */
const anyCluster = 'any';

/** A move of the client from one cluster to another. */
export interface ClusterMove {
  /** Why the client has changed its cluster, one line for error messages. */
  readonly reason: string;
  /**
   * The old and the new cluster have the same log up to this index; null: they have nothing in
   * common.
   */
  readonly sharedIndex: number | null;
}

export class ClusterBinding {
  readonly #isAny: boolean;
  /** The id of the client's cluster, or its beginning; null: none was named or reached yet. */
  #clusterId: string | null;

  /** @param wanted a cluster id or its beginning; `any`; or null for the first cluster reached. */
  constructor(wanted: string | null) {
    this.#isAny = wanted === anyCluster;
    this.#clusterId = this.#isAny ? null : wanted;
  }

  /** The id of the client's cluster; null: it has reached none yet. */
  get clusterId(): string | null {
    return this.#clusterId;
  }

  /**
   * Checks that a server is in the client's cluster. Returns the error if not, and otherwise null.
   */
  error(address: string, serverHello: ServerHello): QuorateError | null {
    const own = this.#clusterId;
    const { clusterId } = serverHello;
    if (this.#isAny || own === null) return null;
    if (clusterId === null)
      return new QuorateError('NOT_MEMBER', 'it has not joined a cluster yet');
    if (clusterId.startsWith(own) || replacement(own, serverHello) !== undefined) return null;
    const message =
      `${address} is in cluster ${clusterId}, but this client belongs to cluster ${own}: ` +
      'to use the other cluster, connect again';
    return new QuorateError('WRONG_CLUSTER', message);
  }

  /**
   * Binds the client to the cluster of a server that has passed the check of `error`.
   * @returns the move, if the client was in another cluster before; otherwise null
   */
  enter(serverHello: ServerHello): ClusterMove | null {
    const own = this.#clusterId;
    const { clusterId } = serverHello;
    if (clusterId === null) return null;
    this.#clusterId = clusterId;
    if (own === null || clusterId.startsWith(own)) return null;
    const replaced = replacement(own, serverHello);
    const how = replaced === undefined ? 'the client has left' : 'another cluster replaced';
    const reason = `${how} cluster ${own}: it uses cluster ${clusterId} now`;
    return { reason, sharedIndex: replaced?.sharedIndex ?? null };
  }
}

/** The entry for cluster `lost` in a server's hello, if the server's cluster has replaced it. */
function replacement(lost: string, { replaces }: ServerHello): ReplacedCluster | undefined {
  return replaces.find(({ clusterId }) => clusterId.startsWith(lost));
}
