/**
 * The snapshot rows of ZooKeeper's sessions, in their order. The nodes are in the store (znode.ts).
 * A tree that was never used has no rows.
 */

import { list, maybe, record, type UnionOf, u32, u64 } from '../../../core/base/encoding/format.ts';
import { commandBytesMax } from '../../../core/base/limits.ts';
import { leaseId } from '../../model/lease-formats.ts';
import type { LeaseId } from '../../model/lease-id.ts';
import type { RowTable } from '../command-format.ts';
import { type Caller, caller } from '../commands/auth-commands.ts';
import { blob, type Identity, identities } from './znode-commands.ts';

/** A ZooKeeper session. Its timeout is the duration of the lease with the same id. */
export interface ZnodeSession {
  readonly id: LeaseId;
  readonly password: Uint8Array;
  /** The id of the session's current connection, and the number of that connection's last write. */
  attachment: number;
  sequence: number;
  /** The identities of the session's current connection, against which ACLs are checked. */
  identities: readonly Identity[];
  /** The user whose permissions the session's writes need. @default nobody has logged in */
  caller?: Caller | undefined;
  /** The users who have logged in on any connection of the session, the latest last. */
  owners: readonly Caller[];
}

/** The formats of the snapshot rows of ZooKeeper's tree and sessions. */
export const znodeRows = {
  /** The counters of the tree; always the first of these rows. `configIndex` is the log index of
   * the configuration that `/zookeeper/config` shows. */
  znodeTree: { code: 70, body: record({ zxid: u64, configIndex: u64, nodes: u64, sessions: u64 }) },
  znodeSession: {
    code: 71,
    body: record<ZnodeSession>({
      id: leaseId,
      password: blob,
      attachment: u64,
      sequence: u64,
      identities,
      caller: maybe(caller),
      owners: list(u32, caller, commandBytesMax, 'items'),
    }),
  },
} satisfies RowTable;

/** A snapshot row of ZooKeeper's state: the tree's counters, or one session. */
export type ZnodeRow = UnionOf<'kind', typeof znodeRows>;
