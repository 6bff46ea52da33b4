/**
 * Builds the answers of `status` and `members` from the core, the configuration, and the links and
 * gossip about each member. Every server can answer, with or without a leader, even before it is in
 * a cluster.
 */

import { futureBackupMillisMax } from '../../base/limits.ts';
import { isVoter } from '../../raft/configuration/quorum.ts';
import type { CoreStatus } from '../../raft/core.ts';
import { type Configuration, type MemberId, type MemberInfo, noMember } from '../../raft/types.ts';
import { whyNoLeader } from '../../replica/leader-tracker.ts';
import type { Peers } from '../../replica/links/peers.ts';
import type { MemberRecord, RecordSource } from '../../transport/messages/member-record.ts';
import { isAble } from '../../wire/status/fit-members.ts';
import type {
  ClusterStatus,
  Finding,
  Health,
  MemberStatus,
  ObservedStatus,
} from '../../wire/status/status.ts';
import { advised, findingOf } from '../../wire/status/verdict.ts';
import type { Roster } from '../gossip/roster.ts';
import { stallingLinks } from '../gossip/stalling-links.ts';
import type { HealthSource } from '../membership/member-tracker.ts';
import type { ClusterReplica } from '../membership/membership-runner.ts';
import { toleranceOf } from '../membership/planner/tolerance.ts';

/** In the status, a member without a link for this long counts as dead, or as suspect if gossip has
 * it as alive, milliseconds. */
const deadAfterMillis = 10_000;

/** Everything from which a server's status is built. */
export interface StatusSources {
  readonly peers: Peers;
  readonly gossip: Pick<HealthSource, 'health'> & RecordSource;
  readonly roster: Pick<Roster, 'isDead'>;
  /** How far the members' clocks are ahead, as measured by this server. */
  readonly clock: { offsetMillis(peerId: string): number | null };
  readonly selfPeerId: string;
  /** This server's member; null while the server is in no cluster. */
  readonly replica: ClusterReplica | null;
  /** What a server that is in no cluster waits for, one line; null: nothing. */
  readonly waitingFor: string | null;
  readonly otherClusters: ClusterStatus['otherClusters'];
  /** How long there has been no leader, and who led last; null: there is a leader. */
  readonly leaderless: ClusterStatus['self']['leaderless'];
  readonly gossipSent: ClusterStatus['self']['gossipSent'];
  /** The number of this server's clients. */
  readonly clients: number;
  /** The error that keeps this server from starting over to join again, while its data directory is
   * being repaired; null: none. */
  readonly error: string | null;
  /** Whether this server has closed its log and its network. */
  readonly isStopped: boolean;
}

/** The status as this server sees it. */
export function clusterStatus(sources: StatusSources): ObservedStatus {
  const { replica, error } = sources;
  const seen = replica === null ? statusWithoutCluster(sources) : statusOfMember(replica, sources);
  const status = withSpaceWaiters(seen, sources.peers);
  if (replica?.halted) return afterStop(status, replica.halted.reason);
  if (error === null) return sources.isStopped ? afterStop(status, status.self.alarm) : status;
  const waitingFor = 'a leader of its cluster, to join again';
  return { ...status, leader: null, self: { ...status.self, waitingFor, alarm: error } };
}

/** Adds the servers that wait for disk space. An evicted server is no member meanwhile, so only
 * its handshakes tell of it. */
function withSpaceWaiters(status: ObservedStatus, peers: Peers): ObservedStatus {
  const waiting = [peers.self, ...peers.recentHandshakes()].filter((one) => one.waitsForSpace);
  if (waiting.length === 0) return status;
  const names = [...new Set(waiting.map(({ name }) => name))].sort().join(', ');
  const waitingForSpace = `the disk is full on ${names}: it waits for space to join or catch up`;
  const self = { ...status.self, ...(peers.self.waitsForSpace && { waitingFor: 'disk space' }) };
  return { ...status, waitingForSpace, self };
}

/** The status of a server that has stopped or halted. The core and gossip still have what they
 * knew last, which is not true any more. */
export function afterStop(last: ObservedStatus, alarm: string | null): ObservedStatus {
  const members = last.members.map((member): MemberStatus => {
    return { ...member, health: member.peerId === last.self.peerId ? 'left' : 'unknown' };
  });
  const self = {
    ...last.self,
    role: 'stopped',
    waitingFor: null,
    leaderless: null,
    alarm,
  } as const;
  const zoneTolerance = last.zoneTolerance === null ? null : 0;
  const tolerance = { faultTolerance: 0, hostTolerance: 0, zoneTolerance };
  return { ...last, ...tolerance, leader: null, members, self };
}

function statusOfMember(own: ClusterReplica, sources: StatusSources): ObservedStatus {
  const { self, ...common } = statusWithoutCluster(sources);
  const core = own.core.status();
  const { configuration } = core;
  const leader = configuration.members.find(({ id }) => id === core.leader);
  const seen = leaderViewOf(own, core, sources.gossip);
  const members = configuration.members.map((member) => {
    return memberStatus(member, seen, { core, own, sources });
  });
  const differing = differingSettings(members, sources.gossip);
  return {
    ...common,
    clusterId: own.identity.clusterId,
    term: core.term,
    leader: leader === undefined ? null : { name: leader.name, memberId: leader.id },
    commitIndex: core.commit,
    appliedIndex: core.applied,
    lastIndex: core.lastIndex,
    lastTerm: core.lastTerm,
    ...tolerances(core, members, sources.gossip),
    ...missingLinks(members, configuration, sources.gossip),
    joint: core.votersOutgoing.length > 0,
    configurationIndex: core.configurationIndex,
    machine: { ...own.versions.status(), alikeAt: own.states.alikeAt },
    members,
    ...(differing !== undefined && { differingSettings: differing }),
    self: {
      ...self,
      memberId: own.identity.memberId,
      role: selfRole(core),
      waitingFor: core.leader === noMember ? waitingForLeader(core, sources) : null,
      leaderless: core.leader === noMember ? sources.leaderless : null,
      alarm: alarmOf(own),
      scrub: scrubOf(own),
    },
  };
}

/** The most serious alarm that needs an operator. */
function alarmOf({ alarm, states, snapshots, service }: ClusterReplica): string | null {
  // One alarm of the service may be the cause of another, so they come together.
  const lines = service.alarms().flatMap(([, , line]) => line ?? []);
  const ofData = lines.join('; ') || null;
  return alarm.line ?? states.line ?? snapshots.scrub.line ?? snapshots.receiver.line ?? ofData;
}

/** What a running member has found itself, for the verdict: what stops writes although there is a
 * leader with a majority, all of its alarms, and links that stall. */
export function ownFindings(
  own: ClusterReplica,
  { leader, members, self, missingLinks = '' }: ObservedStatus,
  gossip: StatusSources['gossip'],
): readonly Finding[] {
  const { alarm, states, snapshots, service } = own;
  const alarms = [
    ['full', `${self.name} has a full disk`, alarm.line],
    ['states', 'the members have different states', states.line],
    ['damaged', `${self.name} has damaged files`, snapshots.scrub.line],
    ['snapshot', `${self.name} has no space to catch up`, snapshots.receiver.line],
    ...service.alarms(),
  ] as const;
  const leading = members.find(({ memberId }) => memberId === leader?.memberId);
  // Each server has limits of its own, but only those of the leader reject writes.
  const stoppage =
    self.role === 'leader' ? own.stoppage : gossip.record(leading?.peerId ?? '')?.stoppage;
  // Raft works around a missing link, but keeps sending on one that stalls. So that is a fault.
  const ends = stallingLinks(own.core.configuration.members, gossip).flat();
  const stalling = [...new Set(ends.map(({ name }) => name))];
  const ofLinks = findingOf('links', 'warning', ['a link stalls', missingLinks], stalling);
  return [
    ...(stoppage === undefined ? [] : [findingOf(stoppage, 'outage', outageTexts[stoppage])]),
    ...service.outages(),
    ...(stalling.length > 0 && missingLinks !== '' ? [ofLinks] : []),
    ...alarms.flatMap(([kind, summary, line]) =>
      line === null ? [] : findingOf(kind, 'alarm', [summary, line], [self.name]),
    ),
    ...splitOf(members, gossip),
  ];
}

/** The finding that another cluster of the same name looks for a member where this one has one. */
function splitOf(members: ObservedStatus['members'], gossip: RecordSource): readonly Finding[] {
  const names = members
    .filter(({ peerId, health }) => health === 'alive' && gossip.record(peerId)?.isMissed)
    .map(({ name }) => name);
  if (names.length === 0) return [];
  const summary = `another cluster with this name misses ${names.join(' and ')}`;
  const todo =
    `clients may be using both. "quorate status" at ${names[0]} names the other cluster, and ` +
    'says how to keep one. If you want two, run "quorate members remove" in the other one';
  return [findingOf('split', 'alarm', advised(summary, todo), names)];
}

const outageTexts = {
  limit: advised('the data has reached its limit', 'the leader accepts only writes that free some'),
  stalled: advised('the leader commits nothing', 'check the disks and the network of the voters'),
} as const;

function scrubOf({ snapshots }: ClusterReplica): ClusterStatus['self']['scrub'] {
  const { status } = snapshots.scrub;
  if (status === null) return null;
  const { bytes, total, rounds } = status;
  const percent = total === 0 ? 0 : Math.floor((bytes / total) * 100);
  return { rounds, percent, damagedPlaces: snapshots.scrub.ranges };
}

/** The status of a server that is in no cluster yet. */
function statusWithoutCluster(sources: StatusSources): ObservedStatus {
  const { clusterName, version, name } = sources.peers.self;
  return {
    cluster: clusterName,
    clusterId: null,
    version,
    term: 0,
    leader: null,
    commitIndex: 0,
    appliedIndex: 0,
    lastIndex: 0,
    lastTerm: 0,
    faultTolerance: 0,
    hostTolerance: 0,
    zoneTolerance: null,
    joint: false,
    configurationIndex: 0,
    machine: null,
    members: [],
    otherClusters: sources.otherClusters,
    self: {
      name,
      memberId: null,
      peerId: sources.selfPeerId,
      role: 'joining',
      waitingFor: sources.waitingFor,
      leaderless: null,
      alarm: null,
      gossipSent: sources.gossipSent,
      clients: sources.clients,
      scrub: null,
    },
  };
}

function memberStatus(
  member: MemberInfo,
  { standbys, unhealthy }: LeaderView,
  { core, own, sources }: { core: CoreStatus; own: ClusterReplica; sources: StatusSources },
): MemberStatus {
  const { peers, gossip, selfPeerId } = sources;
  const { id, name, peerId } = member;
  const record = gossip.record(peerId);
  const progress = core.progress.get(id);
  const isSelf = peerId === selfPeerId;
  const health = isSelf ? 'alive' : healthOf(sources, peerId, progress?.recentlyActive);
  // The leader's list of standbys is older than this server's view, above all without a leader.
  const standsBy = standbys.includes(id) && health !== 'dead' && health !== 'left';
  return {
    name,
    memberId: id,
    peerId,
    role: roleOf(id, core.configuration, record?.role === 'replica', standsBy),
    health,
    problem: unhealthy.find((one) => one.id === id)?.problem ?? null,
    drained: member.drained === true,
    addresses: peers.addressesOf(peerId),
    // A leader has a match index of 0 for members that it has not heard from yet, which is shown as
    // unknown.
    matchIndex: isSelf && core.role === 'leader' ? core.lastIndex : progress?.match || null,
    silentMillis: isSelf ? 0 : wholeMillis(peers.silentForMillis(peerId)),
    zone: record?.zone ?? null,
    host: record?.host ?? null,
    tags: { ...record?.tags },
    disk: record?.disk ?? null,
    version: isSelf ? peers.self.version : (record?.version ?? null),
    clockOffsetMillis: sources.clock.offsetMillis(peerId),
    snapshot: isSelf ? own.snapshots.receiver.status : own.snapshots.orders.statusOf(id),
  };
}

/** The most members that try to ship backups. If this many fail, the backup store is at fault. */
const shippersMax = 3;

/** The state of the continuous backups; undefined when no member is configured to take backups. */
export function backupStatus(
  { members, leader }: Pick<ClusterStatus, 'members' | 'leader'>,
  gossip: RecordSource,
  wallMillis: number,
): ClusterStatus['backup'] {
  const configured = members.flatMap((member) => {
    const { backupAt: at, backupError: error = null } = gossip.record(member.peerId) ?? {};
    return at === undefined ? [] : [{ ...member, at, error }];
  });
  if (configured.length === 0) return undefined;
  const [newest] = configured
    .filter(({ at }) => at > 0 && at <= wallMillis + futureBackupMillisMax)
    .sort((a, b) => b.at - a.at);
  const rank = ({ memberId }: MemberStatus) => (memberId === leader?.memberId ? 0 : memberId);
  const inOrder = configured
    .filter(({ health }) => leader !== null && health === 'alive')
    .sort((a, b) => rank(a) - rank(b))
    .slice(0, shippersMax);
  const working = inOrder.findIndex(({ error }) => error === null);
  return {
    ageMillis: newest === undefined ? null : Math.max(0, wallMillis - newest.at),
    server: newest?.name ?? null,
    shippers: inOrder.slice(0, working + 1 || shippersMax).map(({ name }) => name),
    error:
      inOrder[0] === undefined ? leader && 'no running server has backup-to' : inOrder[0].error,
  };
}

/** How many voters, hosts or zones may fail. A change of voters needs a majority of both sets. */
function tolerances(
  { configuration, votersOutgoing }: CoreStatus,
  members: readonly MemberStatus[],
  gossip: RecordSource,
): Pick<ClusterStatus, 'faultTolerance' | 'hostTolerance' | 'zoneTolerance'> {
  const working = members.flatMap(({ memberId: id, peerId, zone, host, ...member }) => {
    const { phase = 'running', unlinked = [] } = gossip.record(peerId) ?? {};
    const counts = isAble(member, 'vote') && phase === 'running';
    return counts ? { id, zone, host: host ?? peerId, unlinked } : [];
  });
  const all = [configuration.voters, votersOutgoing]
    .filter((set) => set.length > 0)
    .map((set) =>
      toleranceOf(
        working.filter(({ id }) => set.includes(id)),
        set.length,
      ),
    );
  const least = (kind: keyof (typeof all)[number]): number =>
    Math.max(0, Math.min(...all.map((tolerance) => tolerance[kind])));
  return {
    faultTolerance: least('servers'),
    hostTolerance: least('hosts'),
    zoneTolerance: members.some(({ zone }) => zone !== null) ? least('zones') : null,
  };
}

/** The most links that the status names, of each kind. */
const namedLinksMax = 6;

/** Names the links that stall, and those between voters that are missing. These explain a tolerance
 * that is lower than the number of running voters suggests. */
function missingLinks(
  members: readonly MemberStatus[],
  configuration: Configuration,
  gossip: StatusSources['gossip'],
): Pick<ClusterStatus, 'missingLinks'> {
  const voters = members.filter(({ role, health }) => role === 'voter' && health === 'alive');
  const lists = (list: 'unlinked' | 'stalled', one: MemberStatus, other: MemberStatus): boolean =>
    gossip.record(one.peerId)?.[list]?.includes(other.memberId) === true ||
    gossip.record(other.peerId)?.[list]?.includes(one.memberId) === true;
  const missing = voters.flatMap((one, at) =>
    voters
      .slice(at + 1)
      .filter((other) => lists('unlinked', one, other) && !lists('stalled', one, other))
      .map((other) => [one, other] as const),
  );
  const named = (links: readonly (readonly { readonly name: string }[])[]): string[] =>
    links.slice(0, namedLinksMax).map((ends) => ends.map(({ name }) => name).join(' and '));
  const stalling = stallingLinks(configuration.members, gossip);
  const lines: string[] = [];
  if (stalling.length > 0) {
    const between = named(stalling).join(', and between ');
    const todo =
      'large packets seem to get lost, so check the MTU of these hosts and their network';
    lines.push(`data stalls again and again between ${between}: ${todo}`);
  }
  if (missing.length > 0) {
    const todo = 'let every server reach the port of every other';
    lines.push(`there is no link between ${named(missing).join(', or ')}: ${todo}`);
  }
  return lines.length === 0 ? {} : { missingLinks: lines.join('; ') };
}

/** What only the leader knows about the members. */
interface LeaderView extends Pick<MemberRecord, 'unhealthy'> {
  readonly standbys: readonly MemberId[];
}

/** The standbys and the unhealthy members, as the leader sees them. Other servers take both from
 * the leader's gossip record. */
function leaderViewOf(
  { membership }: ClusterReplica,
  { role, leader, configuration }: CoreStatus,
  gossip: RecordSource,
): LeaderView {
  const leading = configuration.members.find(({ id }) => id === leader);
  const reported = gossip.record(leading?.peerId ?? '')?.unhealthy ?? [];
  const unhealthy = role === 'leader' ? membership.unhealthy() : reported;
  return { standbys: membership.standbys(), unhealthy };
}

/** A member's role for the status. A learner that runs and has caught up is shown as a standby. */
function roleOf(
  id: MemberId,
  configuration: Configuration,
  isReplica: boolean,
  standsBy: boolean,
): MemberStatus['role'] {
  if (isVoter(configuration, id)) return 'voter';
  if (isReplica) return 'replica';
  return standsBy ? 'standby' : 'learner';
}

/** A member's health for the status. On the leader, recent Raft contact (`active`) means alive,
 * unless the member has said that it stops. Otherwise gossip decides, or, if gossip knows nothing,
 * the silence of the member's link. A member that never had a link is `unknown` only until the
 * roster gives it up. */
function healthOf(
  { gossip, peers, roster }: StatusSources,
  peerId: string,
  active: boolean | undefined,
): Health {
  const { update } = gossip.health(peerId);
  if (active === true && update !== 'left') return 'alive';
  if (update === 'dead' || update === 'left') return update;
  const silentMillis = peers.silentForMillis(peerId);
  const isCutOff = silentMillis >= deadAfterMillis && silentMillis !== Number.POSITIVE_INFINITY;
  if (update === 'suspect') return 'suspect';
  if (update === 'alive') return active === false || isCutOff ? 'suspect' : 'alive';
  if (silentMillis === 0) return active === false ? 'suspect' : 'alive';
  if (silentMillis !== Number.POSITIVE_INFINITY) return isCutOff ? 'dead' : 'suspect';
  return active === false || roster.isDead(peerId) ? 'dead' : 'unknown';
}

function selfRole(core: CoreStatus): 'leader' | 'follower' | 'candidate' {
  if (core.role === 'leader' || core.role === 'follower') return core.role;
  return 'candidate';
}

function waitingForLeader(
  { configuration }: CoreStatus,
  { peers, selfPeerId }: StatusSources,
): string {
  const isReachable = ({ peerId }: MemberInfo): boolean =>
    peerId === selfPeerId || peers.silentForMillis(peerId) === 0;
  return whyNoLeader(configuration, isReachable).waitingFor;
}

/** Rounds the time for which a link has been silent; null if it is infinite, as there never was a
 * link. */
function wholeMillis(millis: number): number | null {
  return millis === Number.POSITIVE_INFINITY ? null : Math.round(millis);
}

/**
 * Compares the settings that members report about themselves. A difference may stay unnoticed until
 * another server leads, or a client uses another server. Members that do not run, or have not
 * reported yet, are left out.
 * @returns one line that names the settings and the servers, but no values; undefined: all agree
 */
export function differingSettings(
  members: readonly Pick<MemberStatus, 'name' | 'peerId' | 'health'>[],
  gossip: RecordSource,
): string | undefined {
  const reports = members.flatMap(({ name, peerId, health }) => {
    const summary = gossip.record(peerId)?.settings;
    if (summary === undefined || health === 'dead' || health === 'left') return [];
    return { name, pairs: summary.match(/\S+/g) ?? ([] as string[]) };
  });
  const settingOf = (pair: string): string => pair.split('=')[0] as string;
  const all = new Set(reports.flatMap(({ pairs }) => pairs.map(settingOf)));
  const differences = [...all].sort().flatMap((setting) => {
    const servers = new Map<string | undefined, string[]>();
    for (const { name, pairs } of reports) {
      const value = pairs.find((pair) => settingOf(pair) === setting);
      servers.getOrInsert(value, []).push(name);
    }
    if (servers.size < 2) return [];
    const unset = servers.get(undefined);
    servers.delete(undefined);
    const groups = [...servers.values()].map((names, at) => {
      const label = servers.size === 1 ? 'set' : at === 0 ? 'one value' : 'another';
      return `${label} on ${names.join(', ')}`;
    });
    if (unset) groups.push(`not set on ${unset.join(', ')}`);
    return `${setting} (${groups.join('; ')})`;
  });
  if (differences.length === 0) return undefined;
  return `servers should have the same settings, but differ in ${differences.join(', ')}`;
}
