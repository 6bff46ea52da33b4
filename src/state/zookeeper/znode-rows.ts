/**
 * The snapshot rows of ZooKeeper's sessions, in their order. The nodes are in the store (znode.ts).
 * A tree that was never used has no rows.
 */

import {
  leaseId,
  list,
  maybe,
  record,
  type UnionOf,
  u32,
  u64,
} from '../../base/encoding/format.js';
import type { LeaseId } from '../../base/lease-id.js';
import { commandBytesMax } from '../../base/limits.js';
import type { RowTable } from '../command-format.js';
import { type Caller, caller } from '../commands/auth-commands.js';
import { blob, type Identity, identities } from './znode-commands.js';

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

/** The formats of the rows. */
export const znodeRows = {
  /** The first row. `configIndex`: the configuration that `/zookeeper/config` shows. */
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

/** One of `znodeRows`. */
export type ZnodeRow = UnionOf<'kind', typeof znodeRows>;
