/**
 * The state of the cluster and of its members, as `quorate status` and `members` print it.
 */

import { printable } from '../../base/text/one-line.ts';
import { durationText } from '../../base/text/units.ts';
import { type CertificateExpiry, expirySoonMillis } from '../../proto/client/certificate-expiry.ts';
import type { ClusterStatus, MemberStatus } from '../../proto/client/client-messages.ts';
import { backupAlarm, secondClusterWarning } from '../../proto/client/cluster-advice.ts';
import { tagsText } from '../../proto/client/tags.ts';
import { toleranceText } from '../../proto/client/tolerance-text.ts';
import { counted, cut, folded } from '../text/folded.ts';
import { table } from '../text/table.ts';

/**
 * A member's clock offset is shown if it is larger than this, milliseconds. The servers also warn
 * about such an offset.
 */
const clockOffsetShownMillis = 1000;

/** Digits of a cluster id that are shown; --json prints all. */
const idDigits = 12;

/** The number of servers in the smallest cluster that survives a failure. */
const serversWanted = 3;

/** The text of `status`. Whether the cluster is healthy comes first. */
export async function statusText(status: ClusterStatus): Promise<string> {
  const { leader, self } = status;
  const clusterId = status.clusterId?.slice(0, idDigits) ?? 'not in a cluster yet';
  const rows: [string, string][] = [
    ['health', verdict(status)],
    ['cluster', `${printable(status.cluster)}, ${clusterId}`],
    ['leader', leader ? `${printable(leader.name)}, term ${status.term}` : noLeader(self)],
    ['members', countsOf(status)],
    ['committed', `${status.commitIndex} of ${status.lastIndex}, applied ${status.appliedIndex}`],
    ['answered by', `${printable(self.name)}, ${self.role}, version ${printable(status.version)}`],
  ];
  if (leader !== null) {
    const { faultTolerance, hostTolerance, zoneTolerance } = status;
    rows.splice(1, 0, ['survives', toleranceText(faultTolerance, hostTolerance, zoneTolerance)]);
  }
  if (status.backup !== undefined) rows.push(['backups', backupText(status.backup)]);
  const waitsFor = status.machine?.waitsFor ?? null;
  if (waitsFor !== null) rows.push(['upgrade', printable(waitsFor)]);
  for (const other of status.otherClusters) {
    rows.push(['WARNING', printable(secondClusterWarning(other))]);
  }
  if (status.differingSettings) rows.push(['WARNING', printable(status.differingSettings)]);
  if (status.waitingForSpace) rows.push(['WARNING', printable(status.waitingForSpace)]);
  if (status.missingLinks) rows.push(['WARNING', printable(status.missingLinks)]);
  if (self.waitingFor !== null) rows.push(['waiting for', printable(self.waitingFor)]);
  if (self.certificates) rows.push(['valid until', self.certificates.map(expiryText).join('; ')]);
  if (self.open !== undefined) rows.push(['OPEN', printable(self.open)]);
  if (self.alarm !== null) rows.push(['ALARM', printable(self.alarm)]);
  const failure = backupAlarm(status.backup);
  if (failure !== null) rows.push(['ALARM', printable(failure)]);
  const clocks = status.members.filter(({ clockOffsetMillis }) => isOff(clockOffsetMillis));
  if (clocks.length > 0) rows.push(['clocks', clocks.map(clockText).join('; ')]);
  const lines = rows.map(([label, text]) => folded(label, text));
  if (status.members.length > 0) {
    const members = (await membersText(status, true)).split('\n');
    lines.push('', ...members.map((line) => cut(line)));
  }
  return lines.join('\n');
}

function expiryText({ of, validUntil }: CertificateExpiry): string {
  const left = validUntil - Date.now();
  const warning = left < 0 ? ' (EXPIRED)' : left < expirySoonMillis ? ' (RENEW IT)' : '';
  return `${of} certificate ${new Date(validUntil).toISOString().slice(0, 10)}${warning}`;
}

/**
 * The `health` line of `status`: whether everything works, and if not, whether writes still work
 * and what is wrong.
 */
function verdict(status: ClusterStatus): string {
  const { leader, members, self, faultTolerance, otherClusters } = status;
  if (members.length === 0) return 'starting: this server is not in a cluster yet';
  if (leader === null) return 'unavailable, writes fail: this server knows no leader';
  const errors = members.flatMap(errorOf).join(', ');
  if (!canStore(status)) return `unavailable, writes fail: ${errors}`;
  // With an alarm, the text does not say that writes work: some alarms stop writes, such as that of
  // a full quota. The ALARM line has the details.
  if (self.alarm !== null) {
    return `degraded: ${errors || `${printable(self.name)} needs attention (ALARM)`}`;
  }
  if (errors !== '') return `degraded, writes work: ${errors}`;
  if (status.waitingForSpace) return 'degraded, writes work: a server waits for disk space';
  if (backupAlarm(status.backup) !== null) return 'degraded, writes work: backups fail (ALARM)';
  const healthy = `healthy, tolerates ${failures(faultTolerance)}`;
  if (otherClusters.length > 0) return `${healthy}, but another cluster has this name`;
  return members.length < serversWanted
    ? `${healthy}: ${serversWanted} servers tolerate one`
    : healthy;
}

/** Whether the leader and a majority of the voters run, and can write to their disks. */
function canStore({ leader, members }: ClusterStatus): boolean {
  const voters = members.filter(({ role }) => role === 'voter');
  const failed = voters.filter(({ health, disk }) => {
    const isGone = health === 'dead' || health === 'left';
    return isGone || (health !== 'unknown' && (disk === 'full' || disk === 'failed'));
  });
  const hasLeaderFailed = failed.some(({ memberId }) => memberId === leader?.memberId);
  return !hasLeaderFailed && 2 * failed.length < voters.length;
}

function errorOf(member: MemberStatus): readonly string[] {
  const { name, health } = member;
  const disk = diskTrouble(member).slice(2);
  if (member.drained) return [`${printable(name)} is drained`];
  if (member.problem === 'crashing') return [`${printable(name)} keeps crashing`];
  if (health === 'left') return [`${printable(name)} is stopped`];
  if (health === 'dead' || health === 'suspect') return [`${printable(name)} does not answer`];
  if (member.problem === 'behind') return [`${printable(name)} does not keep up`];
  return disk === '' ? [] : [`${printable(name)} has a ${disk.split(' ').reverse().join(' ')}`];
}

/** The text of `members`. @param isBrief only the columns that `status` shows */
export async function membersText(status: ClusterStatus, isBrief = false): Promise<string> {
  if (status.members.length === 0) return 'no members: this server has not joined a cluster yet';
  const columns = allColumns.filter(({ isWanted, isDetail, cell }) => {
    const isEmpty = status.members.every((member) => cell(member, status) === '-');
    return !isEmpty && !(isBrief && isDetail) && (isWanted?.(status) ?? true);
  });
  const rows = status.members.map((member) => columns.map(({ cell }) => cell(member, status)));
  return table(
    columns.map(({ head }) => head),
    rows,
  );
}

interface Column {
  readonly head: string;
  /** The column is shown only by `members`, not by `status`. */
  readonly isDetail?: true;
  /**
   * Whether the column is worth showing for this cluster.
   * @default whenever a member has a value
   */
  readonly isWanted?: (status: ClusterStatus) => boolean;
  readonly cell: (member: MemberStatus, status: ClusterStatus) => string;
}

const allColumns: readonly Column[] = [
  { head: 'NAME', cell: ({ name }) => printable(name) },
  { head: 'MEMBER', isDetail: true, cell: ({ memberId }) => String(memberId) },
  {
    head: 'ROLE',
    cell: ({ role, memberId }, { leader }) =>
      leader?.memberId === memberId ? `${role}, leader` : role,
  },
  { head: 'HEALTH', cell: healthOf },
  { head: 'ZONE', cell: ({ zone }) => printable(zone ?? '') || '-' },
  {
    head: 'HOST',
    isDetail: true,
    // The hosts are shown only if they tell something: some members share a host, but not all.
    isWanted: ({ members }) => {
      const hosts = members.flatMap(({ host }) => host ?? []);
      return ![1, hosts.length].includes(new Set(hosts).size);
    },
    cell: ({ host }) => printable(host ?? '') || '-',
  },
  { head: 'ON DISK', cell: onDisk },
  {
    head: 'VERSION',
    isDetail: true,
    cell: ({ version }) => printable(version ?? '') || '-',
  },
  { head: 'ADDRESSES', cell: ({ addresses }) => printable(addresses.join(' ')) || '-' },
  { head: 'TAGS', isDetail: true, cell: ({ tags }) => printable(tagsText(tags)) || '-' },
];

/** The health, for how long the member has been silent, and any other trouble. */
function healthOf(member: MemberStatus): string {
  const { health, silentMillis } = member;
  const silence =
    silentMillis === null || silentMillis === 0 ? '' : `, ${durationText(silentMillis)}`;
  return `${health}${silence}${troubles(member)}`;
}

/**
 * The index of a member's last log entry on disk, and the progress of a snapshot that it receives.
 */
function onDisk({ matchIndex, snapshot }: MemberStatus): string {
  const log = String(matchIndex ?? '-');
  return snapshot === null ? log : `${log}, snapshot ${snapshot.percent} %`;
}

/** A member's problems besides its health, each after a comma, such as `, drained`; empty: none. */
export function troubles(member: MemberStatus): string {
  const { problem, drained } = member;
  const more = [problem === 'full' ? null : problem, drained ? 'drained' : null];
  return diskTrouble(member) + more.map((text) => (text === null ? '' : `, ${text}`)).join('');
}

/** The problem of a running member's disk, such as `, disk full`; empty if there is none. */
function diskTrouble({ health, disk }: MemberStatus): string {
  const isThere = health === 'alive' || health === 'suspect';
  return isThere && disk !== null && disk !== 'well' ? `, disk ${disk}` : '';
}

function isOff(clockOffsetMillis: number | null): boolean {
  return clockOffsetMillis !== null && Math.abs(clockOffsetMillis) > clockOffsetShownMillis;
}

function clockText({ name, clockOffsetMillis }: MemberStatus): string {
  const seconds = Math.round((clockOffsetMillis ?? 0) / 1000);
  const far = durationText(Math.abs(seconds) * 1000);
  return `${printable(name)} is ${far} ${seconds > 0 ? 'ahead' : 'behind'}`;
}

function noLeader({ leaderless }: ClusterStatus['self']): string {
  if (leaderless === null) return 'none';
  const { millis, lastLeader } = leaderless;
  const before =
    lastLeader === null
      ? 'none since this server started'
      : `last leader: ${printable(lastLeader)}`;
  return `none for ${durationText(millis)} (${before})`;
}

function backupText({ ageMillis, shippers, error }: NonNullable<ClusterStatus['backup']>): string {
  const full =
    ageMillis === null ? 'no full one yet' : `last full one ${durationText(ageMillis)} ago`;
  const [shipper] = shippers;
  if (shipper === undefined || error !== null) return full;
  return `${full}, ${printable(shipper)} ships the log`;
}

function countsOf({ members, joint }: ClusterStatus): string {
  const voting = members.filter(({ role }) => role === 'voter').length;
  const change = joint ? ', a change of voters is in progress' : '';
  return `${counted(voting, 'voter')}, ${members.length - voting} non-voting${change}`;
}

/** How many more voters may fail, as text. */
export function failures(count: number): string {
  return counted(count, 'more failure');
}
