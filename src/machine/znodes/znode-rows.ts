/**
 * The snapshot rows of ZooKeeper's tree, in their order. A tree that was never used has no rows.
 */

import type { LeaseId } from '../../base/lease-id.js';
import type { Index } from '../../raft/types.js';
import type { Caller } from '../commands/auth-commands.js';
import type { AclEntry, Identity } from '../commands/znode-commands.js';
import type { Deadline } from '../deadlines.js';

/** What a node has besides its path, data, ACL and children. */
export interface ZnodeFields {
  /** The zxids of its creation, of the last change of its data, and of that of its children. */
  czxid: number;
  mzxid: number;
  pzxid: number;
  /** The times of the first two, milliseconds since 1970. */
  ctime: number;
  mtime: number;
  /** Changes of its data, changes of its ACL, and children ever created: signed, 32 bits. */
  version: number;
  aversion: number;
  creates: number;
  /** The session of an ephemeral node; else 0. */
  owner: LeaseId;
  isContainer: boolean;
  /** 0: it has no time to live. */
  ttlMillis: number;
}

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
  /** Its last user, also while a new connection has not logged in yet. @default it had none */
  owner?: Caller | undefined;
}

/** Rows of the tree. */
export type ZnodeRow =
  /** The first row. `configIndex`: the configuration that `/zookeeper/config` shows. */
  | {
      readonly kind: 'znodeTree';
      readonly zxid: number;
      readonly configIndex: Index;
      readonly nodes: number;
    }
  | ({ readonly kind: 'znodeSession' } & Readonly<ZnodeSession>)
  /** An ACL, before the first node that has it. ACLs are numbered in the order of rows, from 0. */
  | { readonly kind: 'znodeAcl'; readonly entries: readonly AclEntry[] }
  /** A node, after its parent. */
  | ({
      readonly kind: 'znode';
      readonly path: string;
      readonly data: Uint8Array | null;
      readonly acl: number;
    } & Readonly<ZnodeFields>)
  /** When a container or a node with a time to live is deleted, by ascending path. */
  | ({ readonly kind: 'znodeDeadline' } & Deadline<string>);
