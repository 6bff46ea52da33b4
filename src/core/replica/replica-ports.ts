/**
 * The two sides of the border between a replica and its cluster: what the parts in `cluster` may
 * use of a replica, and what a replica uses of them.
 */

import type { ErrorInfo } from '../base/errors.ts';
import type { StateMachine } from '../machine/state-machine.ts';
import type { RaftCore } from '../raft/core.ts';
import type { Configuration, Index, LogBase, MemberId, Membership, Term } from '../raft/types.ts';
import type { Halt } from '../storage/codecs/notes-codec.ts';
import type { WriteTimes } from '../storage/log/log-store.ts';
import type { RecordSource, StateHash } from '../transport/messages/member-record.ts';
import type { RejectedRequest } from './consensus/driver.ts';
import type { Reads } from './consensus/reads.ts';
import type { Requests } from './consensus/requests.ts';
import type { RoundTripTracker } from './consensus/round-trip-tracker.ts';
import type { VersionGate } from './consensus/version-gate.ts';
import type { DiskAlarm, DiskNews } from './health/disk-alarm.ts';
import type { FullMembers } from './health/full-members.ts';
import type { StateCheck } from './health/state-check.ts';
import type { MemberLinks } from './links/member-links.ts';
import type { ReplicaPart, ReplicaService } from './replica-service.ts';
import type { MemberSnapshots } from './snapshots/member-snapshots.ts';

/** A replica as discovery, gossip, membership and the operator's requests see it. They cannot step
 * Raft, apply entries or reach the disk. */
export interface ReplicaView<Changes = unknown> {
  readonly identity: Membership;
  /** The base of the cluster's very first log. New members begin there too. */
  readonly origin: LogBase;
  readonly core: Pick<RaftCore, 'status' | 'leader' | 'configuration'>;
  readonly machine: Pick<StateMachine, 'formats' | 'stage' | 'members' | 'policy'>;
  readonly membership: Changes;
  readonly requests: Pick<Requests, 'execute' | 'executeHere'>;
  readonly reads: Pick<Reads, 'barrier'>;
  readonly links: Pick<MemberLinks, 'noLeader'>;
  readonly versions: Pick<VersionGate, 'status' | 'validateJoiningServer'>;
  readonly stopped: ErrorInfo | null;
  readonly halted: Halt | null;
  halt(halt: Halt): void;

  // ---- for gossip and the status ----

  readonly durableTerm: Term;
  readonly stoppage: 'limit' | 'stalled' | undefined;
  readonly roundTrips: Pick<RoundTripTracker, 'links'>;
  readonly alarm: Pick<DiskAlarm, 'line'>;
  readonly fullMembers: Pick<FullMembers, 'sample'>;
  readonly states: Pick<StateCheck, 'line' | 'alikeAt'>;
  readonly snapshots: Pick<MemberSnapshots, 'orders' | 'receiver' | 'scrub'>;
  readonly service: Pick<ReplicaService, 'alarms' | 'outages'>;
  writeTimes(): WriteTimes;
}

/** The part of gossip that a replica reads from, and reports to. */
export interface GossipOfReplica extends DiskNews, RecordSource {
  /** Tells gossip the active Raft configuration, whose members it is to watch. */
  configured(configuration: Configuration): void;
  /** Publishes the hash of this server's state at a log entry, so that members can compare
   * states. */
  stateHash(reported: StateHash): void;
}

/** What a replica knows of the part that adds and removes members (cluster/membership). */
export interface MembershipChanges extends ReplicaPart {
  /** Whether a change of the members is in progress. */
  readonly isChanging: boolean;
  /** Whether a server waits to join. */
  readonly hasJoins: boolean;
  /** Whether this server is giving its leadership away. */
  readonly isHandingOver: boolean;
  accepted(ref: number, index: Index): void;
  rejected(request: RejectedRequest): void;
  configured(configuration: Configuration): void;
  configurationApplied(index: Index, configuration: Configuration): void;
  roleChanged(leads: boolean, term: Term, leader: MemberId): void;
}

/** The error for requests when the server stops. */
export const stopping: ErrorInfo = { code: 'STOPPING', message: 'the server is stopping' };
