/**
 * The state of the cluster and of its members, as `quorate status` and `members` print it.
 */

import { printable } from '../../../core/base/text/one-line.ts';
import { durationText } from '../../../core/base/text/units.ts';
import type { CertificateExpiry } from '../../../core/wire/status/certificate-expiry.ts';
import { tagsText } from '../../../core/wire/status/tags.ts';
import { toleranceText } from '../../../core/wire/status/tolerance-text.ts';
import type { ClusterStatus, Finding, MemberStatus } from '../../proto/client/client-messages.ts';
import { counted, cut, folded } from '../text/folded.ts';
import { table } from '../text/table.ts';

/** Digits of a cluster id that are shown; --json prints all. */
const idDigits = 12;

/** The label of a finding, by its kind or else by its severity. */
const kindLabels: Readonly<Record<string, string>> = { open: 'OPEN', clock: 'clocks' };
const severityLabels = { outage: 'ALARM', alarm: 'ALARM', warning: 'WARNING', note: 'note' };

/** The text of `status`. Whether the cluster is healthy comes first. */
export async function statusText(status: ClusterStatus): Promise<string> {
  const { leader, self, verdict } = status;
  const clusterId = status.clusterId?.slice(0, idDigits) ?? 'not in a cluster yet';
  const rows: [string, string][] = [
    ['health', printable(verdict.summary)],
    ['cluster', `${printable(status.cluster)}, ${clusterId}`],
    ['leader', leader ? `${printable(leader.name)}, term ${status.term}` : noLeader(self)],
    ['members', countsOf(status)],
    ['committed', `${status.commitIndex} of ${status.lastIndex}, applied ${status.appliedIndex}`],
    ['answered by', `${printable(self.name)}, ${self.role}, version ${printable(status.version)}`],
  ];
  if (verdict.writesWork) {
    const { faultTolerance, hostTolerance, zoneTolerance } = status;
    rows.splice(1, 0, ['survives', toleranceText(faultTolerance, hostTolerance, zoneTolerance)]);
  }
  if (status.backup !== undefined) rows.push(['backups', backupText(status.backup)]);
  const waitsFor = status.machine?.waitsFor ?? null;
  if (waitsFor !== null) rows.push(['upgrade', printable(waitsFor)]);
  if (self.waitingFor !== null) rows.push(['waiting for', printable(self.waitingFor)]);
  if (self.certificates) rows.push(['valid until', self.certificates.map(expiryText).join('; ')]);
  rows.push(...verdict.findings.map(findingRow));
  const lines = rows.map(([label, text]) => folded(label, text));
  if (status.members.length > 0) {
    const members = (await membersText(status, true)).split('\n');
    lines.push('', ...members.map((line) => cut(line)));
  }
  return lines.join('\n');
}

function findingRow({ kind, severity, message }: Finding): [string, string] {
  return [kindLabels[kind] ?? severityLabels[severity], printable(message)];
}

function expiryText({ of, validUntil }: CertificateExpiry): string {
  return `${of} certificate ${new Date(validUntil).toISOString().slice(0, 10)}`;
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
  { head: 'HEALTH', cell: (member) => healthText(member, member.silentMillis) },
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

/** A member's health and all that it reports beside it, such as `alive, disk full, drained`.
 * @param silentMillis for how long the member has been silent, if that is to be shown */
export function healthText(member: MemberStatus, silentMillis: number | null = null): string {
  const { health, disk, problem, drained } = member;
  const isThere = health === 'alive' || health === 'suspect';
  const words = [
    health === 'left' ? 'stopped' : health,
    silentMillis && durationText(silentMillis),
    isThere && (disk ?? 'well') !== 'well' && `disk ${disk}`,
    problem !== 'full' && problem,
    drained && 'drained',
  ];
  return words.filter(Boolean).join(', ');
}

/**
 * The index of a member's last log entry on disk, and the progress of a snapshot that it receives.
 */
function onDisk({ matchIndex, snapshot }: MemberStatus): string {
  const log = String(matchIndex ?? '-');
  return snapshot === null ? log : `${log}, snapshot ${snapshot.percent} %`;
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
