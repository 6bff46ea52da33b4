/**
 * Checks of the cluster for `quorate doctor`: whether all servers answer, belong to one cluster,
 * run the same version and are healthy.
 */

import { expirySoonMillis } from '../../proto/client/certificate-expiry.ts';
import type { ClusterStatus } from '../../proto/client/client-messages.ts';
import { backupAlarm, secondClusterWarning } from '../../proto/client/cluster-advice.ts';
import { programVersion } from '../../server/program-version.ts';
import { type Finding, finding } from './finding.ts';

/** A larger difference between the clocks of two servers is reported as a problem, milliseconds.
 * The servers also warn about such a difference. */
const clockOffsetMillisMax = 1000;

/** The result of asking the server at one address for its status. */
export interface Answer {
  readonly address: string;
  /** The server's status; null if there was no answer, in which case `reason` says why. */
  readonly status: ClusterStatus | null;
  readonly reason: string;
}

/** Evaluates the answers from all addresses. @param targets addresses where a server must run */
export function checkCluster(
  answers: readonly Answer[],
  targets: readonly string[] = [],
): readonly Finding[] {
  const statuses = answers.flatMap(({ status }) => (status === null ? [] : [status]));
  const findings = answers.map((answer) => {
    // If no server answers, the cluster may just not have been started yet. Silence is then only a
    // warning, unless the user has named the address.
    const mustAnswer = statuses.length > 0 || targets.includes(answer.address);
    return checkAnswer(answer, mustAnswer ? 'problem' : 'warning');
  });
  const first = statuses.find(({ leader }) => leader !== null) ?? statuses[0];
  if (first === undefined) return findings;
  findings.push(...checkClusterIds(statuses));
  for (const status of statuses) {
    if (status !== first) findings.push(...checkServer(status));
    findings.push(...checkCertificates(status));
  }
  const failure = backupAlarm(first.backup);
  if (failure !== null) findings.push(finding('backups', 'problem', failure));
  const { differingSettings, waitingForSpace, missingLinks } = first;
  if (missingLinks) findings.push(finding('peers', 'warning', missingLinks));
  if (waitingForSpace) findings.push(finding('disk', 'warning', waitingForSpace));
  if (differingSettings) findings.push(finding('settings', 'warning', differingSettings));
  for (const other of first.otherClusters) {
    findings.push(finding('cluster', 'warning', secondClusterWarning(other)));
  }
  findings.push(checkHealth(first), ...checkMembers(first), ...checkZones(first));
  findings.push(checkVersionsOf(first), ...checkClocks(first));
  return findings;
}

function checkAnswer({ address, status, reason }: Answer, silence: 'warning' | 'problem'): Finding {
  if (status !== null) return finding('server', 'ok', `${status.self.name} answers at ${address}`);
  const message =
    `no server answers at ${address} (${reason}): start it, or check the address and ` +
    'firewalls';
  return finding('server', silence, message);
}

function checkClusterIds(statuses: readonly ClusterStatus[]): readonly Finding[] {
  const ids = [...new Set(statuses.flatMap(({ clusterId }) => clusterId ?? []))];
  if (ids.length < 2) return [];
  const shown = ids.map((id) => id.slice(0, 12)).join(' and ');
  const message =
    `these servers are in different clusters (${shown}), which never merge: check the addresses. ` +
    'If they should be one cluster, stop the servers of the wrong one (see quorate status), ' +
    'move their data directories away, and start them with --peers';
  return [finding('cluster', 'problem', message)];
}

/** Reports problems that only the answering server itself knows: that it has no leader, or an
 * alarm. */
function checkServer({ leader, self }: ClusterStatus): readonly Finding[] {
  const problem = leader === null ? `it waits for ${self.waitingFor ?? 'a leader'}` : self.alarm;
  return problem === null ? [] : [finding('server', 'problem', `${self.name}: ${problem}`)];
}

function checkCertificates({ self }: ClusterStatus): readonly Finding[] {
  return (self.certificates ?? []).flatMap(({ of, validUntil }) => {
    const leftMillis = validUntil - Date.now();
    if (leftMillis >= expirySoonMillis) return [];
    const day = new Date(validUntil).toISOString().slice(0, 10);
    const message = `${self.name}: the last day of the ${of} certificate is ${day}: renew it`;
    return [finding('server', leftMillis < 0 ? 'problem' : 'warning', message)];
  });
}

function checkHealth({ leader, members, self, faultTolerance }: ClusterStatus): Finding {
  if (leader === null) {
    const message = `it accepts no writes: ${self.name} waits for ${self.waitingFor ?? 'a leader'}`;
    return finding('cluster', 'problem', message);
  }
  const silent = members.filter(({ health }) => health !== 'alive').map(({ name }) => name);
  const tolerates = `${leader.name} leads, failures that it tolerates now: ${faultTolerance}`;
  if (self.alarm !== null) return finding('cluster', 'problem', `${self.name}: ${self.alarm}`);
  if (silent.length === 0) return finding('cluster', 'ok', tolerates);
  const message = `${tolerates}. Start ${silent.join(', ')}, or see quorate members why NAME`;
  return finding('cluster', 'warning', message);
}

function checkMembers({ members }: ClusterStatus): readonly Finding[] {
  const messages = members.flatMap(({ name, problem, drained }) => [
    ...(problem ? [`${name} is unhealthy (${problem}): see quorate members why ${name}`] : []),
    ...(drained
      ? [`${name} is drained: after its maintenance, run quorate members undrain ${name}`]
      : []),
  ]);
  return messages.map((message) => finding('cluster', 'warning', message));
}

/** Warns if the loss of one zone can stop the cluster. There is no warning with fewer than three
 * zones, because one zone then always has at least half of the votes. */
function checkZones({ leader, members, zoneTolerance }: ClusterStatus): readonly Finding[] {
  const zones = new Set(members.flatMap(({ zone, role }) => (role !== 'replica' && zone) || []));
  if (leader === null || zoneTolerance !== 0 || zones.size < 3) return [];
  const message =
    `the loss of one zone can stop the cluster, although it has ${zones.size} ` +
    `(${[...zones].sort().join(', ')}): see quorate members plan`;
  return [finding('zones', 'warning', message)];
}

function checkVersionsOf({ members }: ClusterStatus): Finding {
  const versions = new Set([programVersion(), ...members.flatMap(({ version }) => version ?? [])]);
  if (versions.size === 1) return finding('versions', 'ok', 'all servers run this version');
  const message =
    `this machine and the servers have different versions (${[...versions].join(', ')}): ` +
    'upgrade the older ones, one server at a time';
  return finding('versions', 'warning', message);
}

function checkClocks({ members }: ClusterStatus): readonly Finding[] {
  return members.flatMap(({ name, clockOffsetMillis }) => {
    const offset = clockOffsetMillis ?? 0;
    if (Math.abs(offset) <= clockOffsetMillisMax) return [];
    const far = `${Math.round(Math.abs(offset) / 1000)} s ${offset > 0 ? 'ahead' : 'behind'}`;
    return [finding('clock', 'problem', `the clock of ${name} is ${far}: check NTP there`)];
  });
}
