/**
 * The snapshot rows of ZooKeeper's sessions, in their order. The nodes are in the store (znode.ts).
 * A tree that was never used has no rows.
 */

import type { LeaseId } from '../../base/lease-id.js';
import type { Index } from '../../raft/types.js';
import type { Caller } from '../commands/auth-commands.js';
import type { Identity } from '../commands/znode-commands.js';

/** A session. Its timeout is the duration of the lease with the same id. */
export interface ZnodeSession {
  readonly id: LeaseId;
  readonly password: Uint8Array;
  /** Its connection, and the sequence of that connection's last write (`ZnodeWrite`). */
  attachment: number;
  sequence: number;
  /** The identities of that connection. */
  identities: readonly Identity[];
  /** Whose permissions its writes need. @default nobody has logged in */
  caller?: Caller | undefined;
  /** The users who have logged in on any of its connections, the latest last. */
  owners: readonly Caller[];
}

/** Rows of the tree. */
export type ZnodeRow =
  /** The first row. `configIndex`: the configuration that `/zookeeper/config` shows. */
  | {
      readonly kind: 'znodeTree';
      readonly zxid: number;
      readonly configIndex: Index;
      readonly nodes: number;
      readonly sessions: number;
    }
  | ({ readonly kind: 'znodeSession' } & Readonly<ZnodeSession>);
