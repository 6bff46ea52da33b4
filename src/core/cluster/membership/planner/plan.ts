/**
 * The data types of planning: what the leader knows about each member, the planner's input, and its
 * result. Plain data, shared by the planner, the code that explains it and the runner that supplies
 * the input. Every duration is measured by the leader's monotonic clock.
 */

import type { Configuration, Index, MemberChange, MemberId } from '../../../raft/types.ts';
import type { MemberRecord } from '../../../transport/messages/member-record.ts';
import type { MembershipPolicy } from './policy.ts';

/** A member's state according to gossip; `unknown`: no information yet. */
export type GossipHealth = 'alive' | 'suspect' | 'dead' | 'left' | 'unknown';

/** A member's state according to gossip, and for how long it has been dead or has left. */
export interface GossipStatus {
  readonly update: GossipHealth;
  /** For how long gossip has had the member as `dead` or `left`, milliseconds; 0 in other
   * states. */
  readonly deadForMillis: number;
}

/** What a member reports about itself. */
export type MemberReport = Pick<
  MemberRecord,
  | 'zone'
  | 'host'
  | 'role'
  | 'phase'
  | 'disk'
  | 'freeableBytes'
  | 'isStranded'
  | 'writeMillis'
  | 'loopDelayMillis'
  | 'localHealth'
  | 'majorityMillis'
  | 'unlinkedVoters'
  | 'unlinked'
  | 'stalled'
  | 'leavesOnStop'
>;

/** What the leader knows about a member, or about itself. */
export interface MemberView extends GossipStatus {
  /** The last log index that is known to be on the member's disk. */
  readonly matchIndex: Index;
  /** Whether the member has answered the leader within an election timeout. */
  readonly alive: boolean;
  /** For how long the member has been alive and has kept up without interruption. */
  readonly healthyForMillis: number;
  /** For how long this leader has had no answer from the member; 0 while the member is alive. */
  readonly silentForMillis: number;
  /** For how long the member has been too far behind without any progress; 0: it is not stalled. */
  readonly stalledForMillis: number;
  /** For how long the member has answered, but has had a full disk or lacked the same committed
   * entry. A majority has that entry, so a load that slows all members does not count. */
  readonly behindForMillis: number;
  /** For how long the member has reported a missing link to a member that gossip has as alive. */
  readonly unlinkedForMillis: number;
  /** The live members with which the member's links stall, whichever end reports it. They are kept
   * for as long as any of its links stalls, because a link without large messages shows nothing. */
  readonly stallsWith: readonly MemberId[];
  /** How long ago each of the member's last crashes was noticed. */
  readonly crashesAgoMillis: readonly number[];
  /** How long ago the member was found dead or unhealthy, or stopped leading, for each recent
   * time. */
  readonly failuresAgoMillis: readonly number[];
  /** What the member reports about itself; null: gossip has not brought its record yet. */
  readonly report: MemberReport | null;
}

/** A request to remove a member. */
export interface Removal {
  readonly member: MemberId;
  /** Who wants the removal, as a phrase that follows the name: `removed by the operator`. */
  readonly why: string;
  /** Allows fewer voters than the minimum. */
  readonly force: boolean;
  /** Whether the member may join again by itself. */
  readonly mayRejoin: boolean;
}

/** Everything that the membership planner decides from, as the leader sees it. */
export interface PlannerInput {
  readonly configuration: Configuration;
  readonly leader: MemberId;
  readonly leadingForMillis: number;
  /** Whether the leader's event loop is on time and the leader reaches others. Only then may it
   * declare members dead. */
  readonly localHealthGood: boolean;
  /** How much longer the leader has lately been unwell than not, milliseconds. It counts as unwell
   * only while most other voters are at ease. */
  readonly unwellForMillis: number;
  /** False for a while after a transfer of the leadership has failed. */
  readonly mayTransfer: boolean;
  readonly lastIndex: Index;
  /** The disk space that a new server needs for the leader's state, bytes. */
  readonly joinBytes: number;
  /** What the leader knows about each member. A member that is missing here is unknown: neither
   * healthy nor dead. */
  readonly members: ReadonlyMap<MemberId, MemberView>;
  /** The removals that `acceptRemoval` has accepted. */
  readonly removals: readonly Removal[];
  readonly policy: MembershipPolicy;
}

/** A change of the configuration that the planner wants made now. */
export interface WantedChange {
  readonly kind: 'change';
  readonly changes: readonly MemberChange[];
  /** Why the change is made, one line with the evidence, for the log and `quorate members
   * history`. */
  readonly reason: string;
}

/** A transfer of the leadership to make now. */
export interface WantedTransfer {
  readonly kind: 'transfer';
  readonly to: MemberId;
  /** Why the leadership moves, one line with the evidence, for the log and `quorate members
   * history`. */
  readonly reason: string;
  /** True if the leader's last entries may never reach the successor, which must then go on without
   * those that are not committed. @default false */
  readonly isForced?: true;
}

/** A plan to change nothing, with the rule that prevents a change. The rule's text contains no
 * elapsed time, so the same rule always gives the same text. */
export interface Rest {
  readonly kind: 'rest';
  readonly rule: string;
  /** Whether the planner only waits a moment for a member, before it meets a wish. */
  readonly isBrief: boolean;
}

/** The planner's result: a membership change, a leadership transfer, or the rule that prevents
 * both. */
export type Plan = WantedChange | WantedTransfer | Rest;

/** Creates a plan that changes nothing. @param rule why no change is made */
export function rest(rule: string, isBrief = false): Rest {
  return { kind: 'rest', rule, isBrief };
}

/** The names of these members, separated by commas, for messages. */
export function namesOf(configuration: Configuration, ids: readonly MemberId[]): string {
  return ids.map((id) => nameOf(configuration, id)).join(', ');
}

/** A member's name for messages. Its id is added if another member has the same name. */
export function nameOf({ members }: Configuration, id: MemberId): string {
  const name = members.find((member) => member.id === id)?.name;
  if (name === undefined) return `member ${id}`;
  const isShared = members.some((member) => member.name === name && member.id !== id);
  return isShared ? `${name} (member ${id})` : name;
}
