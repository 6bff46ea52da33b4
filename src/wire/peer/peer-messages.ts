/**
 * The messages between servers other than Raft's: requests passed to the leader (channel
 * `forward`), and joins, removals and addresses (channel `control`). They are plain data;
 * forward-codec.ts and control-codec.ts encode them.
 */

import type { SignedBootstrap } from '../../base/bootstrap-record.js';
import type { ErrorInfo } from '../../base/errors.js';
import type { Reply } from '../../machine/commands/commands.js';
import type { ClusterRelation, StartupState } from '../../membership/bootstrap/first-start.js';
import type { Index, LogBase, MemberInfo, Term } from '../../raft/types.js';
import type { PlanReport, WhyReport } from '../client/client-messages.js';

/** Channel `forward`. `ref` is the sender's own number, which no other open request of it has. */
export type ForwardMessage =
  | { readonly type: 'execute'; readonly ref: number; readonly command: Uint8Array }
  /** `index` and `term` are those of the entry that gave this reply when it was applied. */
  | {
      readonly type: 'executed';
      readonly ref: number;
      readonly index: Index;
      readonly term: Term;
      readonly reply: Reply;
    }
  | { readonly type: 'notExecuted'; readonly ref: number; readonly error: ErrorInfo };

/** Where a peer can be dialled. */
export interface PeerAddresses {
  readonly peerId: string;
  readonly addresses: readonly string[];
}

/** A server without a cluster, as another one sees it. */
export interface SeenBootstrapMember extends PeerAddresses {
  readonly incarnation: string;
}

/** Channel `control`, between servers that create a cluster together
 * (membership/bootstrap/bootstrap.ts). */
export type BootstrapMessage =
  /** What a server that was started with EXPECT reports about itself. */
  | {
      readonly type: 'sighting';
      readonly expect: number;
      /** It was started with PEERS, so an operator named the receiver. */
      readonly hasPeers: boolean;
      readonly sawCluster: boolean;
      readonly isSigned: boolean;
      readonly sees: readonly SeenBootstrapMember[];
    }
  /** A record, with the signatures that the sender has. The receiver may sign it or take them. */
  | { readonly type: 'bootstrapOffer'; readonly bootstrap: SignedBootstrap }
  /** The sender does not sign that record: not now, or never. */
  | {
      readonly type: 'bootstrapRejected';
      /** The hash of the record. */
      readonly recordId: string;
      readonly never: boolean;
      readonly reason: string;
    };

/** The answer of a member, or of a server without a cluster
 * (membership/bootstrap/first-start.ts). */
export interface DiscoveryReply {
  readonly type: 'discoveryReply';
  readonly ref: number;
  readonly answer: ClusterRelation | StartupState;
}

/** Channel `control`. */
export type ControlMessage =
  | BootstrapMessage
  /** A server without a cluster asks a member to admit it. */
  | {
      readonly type: 'join';
      readonly ref: number;
      readonly member: Omit<MemberInfo, 'id'>;
      /** The newest machine version that it supports. */
      readonly machineVersion: number;
    }
  /** The server is a learner now. `base` is the bootstrap record that its log starts from. */
  | {
      readonly type: 'joined';
      readonly ref: number;
      readonly clusterId: string;
      readonly memberId: number;
      readonly base: LogBase;
      /** The leader's last index when it answered: how far the new member has to catch up. */
      readonly lastIndex: number;
      readonly peers: readonly PeerAddresses[];
    }
  /** A server without a cluster asks one that it has found. `seeds` are its PEERS; a loopback
   * address there stands for the sender's machine. */
  | { readonly type: 'discoveryQuery'; readonly ref: number; readonly seeds: readonly string[] }
  | DiscoveryReply
  | { readonly type: 'transferLeader'; readonly ref: number; readonly to: string }
  /** `force`: even if only one voter is left. */
  | {
      readonly type: 'removeMember';
      readonly ref: number;
      readonly name: string;
      readonly force: boolean;
    }
  | { readonly type: 'leave'; readonly ref: number; readonly name: string }
  /** An operator asks what the leader would change, or for the state of a server. */
  | { readonly type: 'plan'; readonly ref: number }
  | { readonly type: 'why'; readonly ref: number; readonly name: string }
  | { readonly type: 'planned'; readonly ref: number; readonly plan: PlanReport }
  | { readonly type: 'explained'; readonly ref: number; readonly why: WhyReport }
  /** A transfer, a removal or a leave has succeeded. */
  | { readonly type: 'done'; readonly ref: number; readonly message: string }
  | { readonly type: 'rejected'; readonly ref: number; readonly error: ErrorInfo }
  /** Known addresses: candidates to dial, never members. */
  | { readonly type: 'peers'; readonly peers: readonly PeerAddresses[] }
  /** For a removed server that connects again: its removal is committed at this index. `mayRejoin`:
   * the planner evicted it, and it may ask to join again. */
  | {
      readonly type: 'removed';
      readonly memberId: number;
      readonly index: number;
      readonly mayRejoin: boolean;
    };
