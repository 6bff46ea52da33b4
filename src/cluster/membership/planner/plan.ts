/**
 * The data types of planning: what the leader knows about each member, the planner's input, and its
 * result. Plain data, shared by the planner, the code that explains it and the runner that supplies
 * the input. Every duration is measured by the leader's monotonic clock.
 */

import type { Configuration, Index, MemberChange, MemberId } from '../../../raft/types.js';
import type { MemberRecord } from '../../../transport/messages/member-record.js';
import type { MembershipPolicy } from './policy.js';

/** A member's state according to gossip; `unknown`: no information yet. */
export type GossipHealth = 'alive' | 'suspect' | 'dead' | 'left' | 'unknown';

/** A member's state according to gossip, and for how long it has been dead or has left. */
export interface GossipStatus {
  readonly update: GossipHealth;
  /** 0 unless `update` is `dead` or `left`. */
  readonly deadForMillis: number;
}

/** What a member reports about itself. */
export type MemberReport = Pick<
  MemberRecord,
  | 'zone'
  | 'host'
  | 'role'
  | 'disk'
  | 'writeMillis'
  | 'loopDelayMillis'
  | 'localHealth'
  | 'majorityMillis'
  | 'unlinkedVoters'
>;

/** What the leader knows about a member, or about itself. */
export interface MemberView extends GossipStatus {
  /** Last index known to be on its disk. */
  readonly matchIndex: Index;
  /** It has answered the leader within an election timeout. */
  readonly alive: boolean;
  /** For how long it has been alive and has kept up without interruption. */
  readonly healthyForMillis: number;
  /** For how long this leader has seen it silent; 0 while it is alive. */
  readonly silentForMillis: number;
  /** For how long it has lagged too far without progress; 0 when it has not. */
  readonly stalledForMillis: number;
  /** For how long it has answered, but has had a full disk or lacked the same committed entry. A
   * majority has that entry, so a load that slows all members does not count. */
  readonly behindForMillis: number;
  /** How long ago each of its last crashes was noticed. */
  readonly crashesAgoMillis: readonly number[];
  /** The same for the times that it was found dead or unhealthy, or stopped leading. */
  readonly failuresAgoMillis: readonly number[];
  /** Null: gossip has not brought it yet. */
  readonly report: MemberReport | null;
}

/** The planner's input. */
export interface PlannerInput {
  readonly configuration: Configuration;
  readonly leader: MemberId;
  readonly leadingForMillis: number;
  /** The leader's event loop is on time and it reaches others: it may declare members dead. */
  readonly localHealthGood: boolean;
  /** How much longer that has lately been false than true. */
  readonly unwellForMillis: number;
  /** False for a while after a transfer of the leadership has failed. */
  readonly mayTransfer: boolean;
  readonly lastIndex: Index;
  /** A member that is missing here is unknown: neither healthy nor dead. */
  readonly members: ReadonlyMap<MemberId, MemberView>;
  readonly policy: MembershipPolicy;
}

/** A change to make now. */
export interface WantedChange {
  readonly kind: 'change';
  readonly changes: readonly MemberChange[];
  /** One line with its evidence, for the log and `members history`. */
  readonly reason: string;
}

/** A transfer of the leadership to make now. */
export interface WantedTransfer {
  readonly kind: 'transfer';
  readonly to: MemberId;
  /** As that of a change. */
  readonly reason: string;
}

/** No change, and the rule that prevents one. It contains no running time, so the same rule always
 * gives the same text. */
export interface Rest {
  readonly kind: 'rest';
  readonly rule: string;
}

/** A change to make, or the rule that prevents one. */
export type Plan = WantedChange | WantedTransfer | Rest;

/** A plan without a change, because of this rule. */
export function rest(rule: string): Rest {
  return { kind: 'rest', rule };
}

/** Members' names, for people. */
export function namesOf(configuration: Configuration, ids: readonly MemberId[]): string {
  return ids.map((id) => nameOf(configuration, id)).join(', ');
}

/** A member's name, with its id where another member has the same. */
export function nameOf({ members }: Configuration, id: MemberId): string {
  const name = members.find((member) => member.id === id)?.name;
  if (name === undefined) return `member ${id}`;
  const isShared = members.some((member) => member.name === name && member.id !== id);
  return isShared ? `${name} (member ${id})` : name;
}
