/**
 * The one verdict on a cluster's health: a level, whether writes work, and findings that say what
 * to do. The server puts it into its status. The command, the console, `doctor` and the metrics
 * only show it, so they cannot disagree.
 *
 * Invariant: writes work exactly if the server is a member and no finding is an outage.
 */

import { durationText } from '../../base/text/units.ts';
import { expirySoonMillis } from './certificate-expiry.ts';
import { secondClusterWarning } from './cluster-advice.ts';
import { isAble, type Trouble, troubleOf } from './fit-members.ts';
import type { Finding, MemberStatus, ObservedStatus, OtherCluster, Verdict } from './status.ts';

/** A clock that is wrong by more than this is reported, milliseconds. The log has the same
 * limit. */
const clockOffsetMillisMax = 1000;

/** The most members that one finding names. A zone may fail with hundreds of read replicas. */
const namedMax = 5;

const seeWhy = 'see "quorate members why NAME"';
const startIt = 'start it, or check its log and the network';

/** For each trouble: what is said after the member's name, and what to do. */
const troubleTexts: Readonly<Record<Trouble, readonly [string, string]>> = {
  stopped: [
    'is stopped',
    'start it again, or keep three others and run "quorate members remove NAME"',
  ],
  dead: ['does not answer', `${startIt}. If it is lost, start a new server with its name`],
  full: ['has a full disk', 'free space there, or delete data in the cluster'],
  unknown: ['has not been heard from', startIt],
  crashing: ['keeps crashing', 'its log says why'],
  behind: ['does not keep up', `check its disk and its network, and ${seeWhy}`],
  suspect: ['does not answer', startIt],
  drained: ['is drained', 'after its maintenance, run "quorate members undrain NAME"'],
  damaged: ['has damaged files', '"quorate status" at that server says how to repair them'],
  slow: ['has a slow disk', 'give it a faster disk, or one that no other program uses'],
};

/** Makes a finding. @param message what is wrong, and what to do next */
export function findingOf(
  kind: string,
  severity: Finding['severity'],
  [summary, message]: readonly [string, string],
  members: readonly string[] = [],
): Finding {
  return { kind, severity, summary, message, members };
}

/** The texts of a finding whose message begins with its summary. */
export function advised(summary: string, todo: string): readonly [string, string] {
  return [summary, `${summary}: ${todo}`];
}

/**
 * Judges a cluster as one of its servers sees it.
 * @param own what that server has found itself, which its status does not show in full
 * @param wallMillis the time by which certificates are judged
 */
export function verdictOf(
  status: ObservedStatus,
  own: readonly Finding[] = [],
  wallMillis = 0,
): Verdict {
  const { leader, members, self, faultTolerance } = status;
  const isTold = ({ kind, members: [name] }: Finding) =>
    name === self.name && own.some((one) => one.kind === kind);
  const outages = outageOf(status);
  // Without a leader, a missing voter can be neither removed nor replaced, so the advice for a
  // single member would mislead.
  const missing = leader === null ? outages.flatMap((one) => one.members) : [];
  const judged =
    self.role === 'stopped' ? [] : members.filter((one) => !missing.includes(one.name));
  const faults = [
    ...outages,
    ...own,
    ...alarmOf(status, [...outages, ...own]),
    ...troublesOf(judged, status).filter((one) => one.members.length > 1 || !isTold(one)),
  ];
  const risks = risksOf(status, wallMillis).filter(
    (risk) => !own.some(({ message }) => message === risk.message),
  );
  const findings = [...faults, ...risks, ...notesOf(status)];
  const writesWork = members.length > 0 && findings.every(({ severity }) => severity !== 'outage');
  const verdict = (level: Verdict['level'], rest: string): Verdict => {
    return { level, writesWork, summary: level + rest, findings };
  };
  const said = (some: readonly Finding[]) =>
    [...new Set(some.map((one) => one.summary))].join(', ');
  if (members.length === 0) return verdict('starting', ': this server is not in a cluster yet');
  if (!writesWork) return verdict('unavailable', `, writes fail: ${said(faults)}`);
  const grave = findings.filter((one) => one.severity === 'alarm' || faults.includes(one));
  if (grave.length > 0) return verdict('degraded', `, writes work: ${said(grave)}`);
  const but = said(findings.filter(({ severity }) => severity === 'warning'));
  const spare = `tolerates ${faultTolerance} more failure${faultTolerance === 1 ? '' : 's'}`;
  return verdict(
    'healthy',
    `, ${faultTolerance > 0 ? spare : 'writes work'}${but && `, but ${but}`}`,
  );
}

/** Why no write can be committed, as far as the leader and the members show that. */
function outageOf({ leader, members, self, joint }: ObservedStatus): readonly Finding[] {
  if (members.length === 0) return [];
  const voters = members.filter(({ role }) => role === 'voter');
  const outage = (kind: string, summary: string, todo: string, names?: readonly string[]) => [
    findingOf(kind, 'outage', advised(summary, todo), names),
  ];
  if (self.role === 'stopped') {
    const why = self.alarm ?? 'it has stopped: start it again';
    return [findingOf('halted', 'outage', ['this server takes no part in its cluster', why])];
  }
  if (leader === null) {
    const missing = voters.filter((one) => one.silentMillis !== 0).map(({ name }) => name);
    // A change of voters needs two majorities, so any missing voter may be the one that is needed.
    if (2 * missing.length < voters.length && !(joint && missing.length > 0)) {
      const todo = 'if that lasts, check the logs, disks and network of the voters';
      return outage('election', 'this server knows no leader', todo);
    }
    const todo =
      `start ${missing.join(' and ')}, or check the network. If that majority is gone for good, ` +
      'rebuild the cluster from a remaining voter with "quorate members force-new-cluster"';
    return outage('majority', 'no majority of the voters answers', todo, missing);
  }
  const unable = voters.filter((one) => !isAble(one, 'store'));
  const names = unable.map(({ name }) => name);
  if (2 * unable.length >= voters.length) {
    const steps = Map.groupBy(unable, (one) =>
      troubleOf(one) === 'full' ? 'free disk space on' : 'start',
    );
    const todo = [...steps].map(
      ([step, some]) => `${step} ${some.map(({ name }) => name).join(' and ')}`,
    );
    return outage(
      'majority',
      'no majority of the voters can store writes',
      todo.join(', or '),
      names,
    );
  }
  const isLeaderUnable = unable.some(({ memberId }) => memberId === leader.memberId);
  const wait = 'wait until another voter leads';
  return isLeaderUnable ? outage('leader', 'the leader cannot store writes', wait) : [];
}

/** The server's alarm, if none of its own findings has it: the reason of a repair. */
function alarmOf({ self: { name, alarm } }: ObservedStatus, own: readonly Finding[]) {
  if (alarm === null || own.some(({ message }) => alarm.includes(message))) return [];
  return [findingOf('alarm', 'alarm', [`${name} needs attention`, alarm], [name])];
}

/** What is wrong with members and with the backups. Members with one trouble share a finding. */
function troublesOf(members: readonly MemberStatus[], { backup, waitingForSpace }: ObservedStatus) {
  const found = [...Map.groupBy(members, troubleOf)].flatMap(([trouble, alike]) => {
    if (trouble === null) return [];
    const [[says, todo], names] = [troubleTexts[trouble], alike.map(({ name }) => name)];
    const shown = names.slice(0, namedMax).map((name) => `${name} ${says}`);
    if (names.length > namedMax) shown.push(`and ${names.length - namedMax} more`);
    const advice = names.length > 1 ? `for each, ${todo}` : todo.replace('NAME', () => `${names}`);
    const severity = trouble === 'full' || trouble === 'damaged' ? 'alarm' : 'warning';
    return findingOf(trouble, severity, advised(shown.join(', '), advice), names);
  });
  if (waitingForSpace) {
    const message = `${waitingForSpace}. Free some there`;
    found.push(findingOf('space', 'warning', ['a server waits for disk space', message]));
  }
  if (backup?.error) {
    const shipper = backup.shippers.slice(0, 1);
    const message =
      `backups fail${shipper.length > 0 ? ` on ${shipper}` : ''}: ${backup.error}. Check ` +
      'backup-to, and the store that it names';
    found.push(findingOf('backups', 'alarm', ['backups fail', message], shipper));
  }
  return found;
}

/** The finding about another cluster with the same name. */
export function secondCluster(other: OtherCluster): Finding {
  const texts = ['another cluster has this name', secondClusterWarning(other)] as const;
  return findingOf('name', 'warning', texts);
}

/** What does no harm yet, but will. */
function risksOf(status: ObservedStatus, wallMillis: number): readonly Finding[] {
  const { leader, members, self, differingSettings, missingLinks } = status;
  const found = status.otherClusters.map(secondCluster);
  const warn = (kind: string, texts: readonly [string, string], names?: readonly string[]) =>
    found.push(findingOf(kind, 'warning', texts, names));
  if (differingSettings) {
    warn('settings', ['settings differ', `${differingSettings}. Restart the server that differs`]);
  }
  if (missingLinks) warn('links', ['voters lack links', missingLinks]);
  // With fewer than three zones, one zone always has at least half of the votes.
  const zones = new Set(members.flatMap(({ zone, role }) => (role !== 'replica' && zone) || []));
  if (leader !== null && status.zoneTolerance === 0 && zones.size >= 3) {
    warn('zones', advised('the loss of one zone can stop writes', 'see "quorate members plan"'));
  }
  for (const { name, clockOffsetMillis: millis } of members) {
    if (millis === null || Math.abs(millis) <= clockOffsetMillisMax) continue;
    const far = durationText(Math.round(Math.abs(millis) / 1000) * 1000);
    const message = `${name} is ${far} ${millis > 0 ? 'ahead' : 'behind'}: check NTP there`;
    warn('clock', ['a clock is wrong', message], [name]);
  }
  for (const { of, validUntil } of self.certificates ?? []) {
    if (validUntil - wallMillis >= expirySoonMillis) continue;
    const isOver = validUntil < wallMillis;
    const summary = `the ${of} certificate ${isOver ? 'has EXPIRED' : 'expires soon'}`;
    const severity = isOver ? 'alarm' : 'warning';
    found.push(findingOf('certificate', severity, advised(summary, 'RENEW IT'), [self.name]));
  }
  return found;
}

/** What the operator may have chosen, but should know. */
function notesOf({ members, self }: ObservedStatus): readonly Finding[] {
  const found: Finding[] = [];
  const voters = members.filter(({ role }) => role === 'voter').length;
  if (voters === 1 || voters === 2) {
    const few = members.filter(({ role }) => role !== 'replica').length < 3;
    const todo = few ? 'run three servers to survive one' : '"quorate members plan" says why';
    const summary = `with ${voters === 1 ? 'one voter' : 'two voters'}, a failure stops writes`;
    found.push(findingOf('voters', 'note', advised(summary, todo)));
  }
  if (self.open !== undefined) {
    const todo = `${self.open}. To close it, leave out --open and --zookeeper-open`;
    found.push(findingOf('open', 'note', ['this server is open', todo], [self.name]));
  }
  return found;
}
