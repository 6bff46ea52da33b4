/**
 * Checks of the cluster for `quorate doctor`: whether all servers answer, belong to one cluster,
 * and run the same version. Their health is what the servers' own verdicts say.
 */

import type { ClusterStatus } from '../../proto/client/client-messages.ts';
import { programVersion } from '../../server/program-version.ts';
import { type Finding, finding } from './finding.ts';

/** What the levels of a verdict, and the severities of its findings, mean for `doctor`. */
const results = {
  ...({ healthy: 'ok', degraded: 'warning', unavailable: 'problem', starting: 'problem' } as const),
  ...({ note: 'ok', warning: 'warning', alarm: 'problem', outage: 'problem' } as const),
};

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
  const verdicts = checkVerdicts([first, ...statuses]);
  return [...findings, ...checkClusterIds(statuses), ...verdicts, checkVersionsOf(first)];
}

/** Shows what the servers say. What several of them say is shown once. */
function checkVerdicts(statuses: readonly ClusterStatus[]): readonly Finding[] {
  const said = new Map<string, Finding>();
  for (const { self, verdict } of statuses) {
    const { level, summary, findings } = verdict;
    const waits = self.waitingFor === null ? '' : `; it waits for ${self.waitingFor}`;
    const own = `${self.name} says: ${summary}${waits}`;
    said.getOrInsert(level, finding('cluster', results[level], own));
    for (const { kind, severity, message, members } of findings) {
      // A server knows more about its own trouble than the others do.
      const isOwn = `${members}` === self.name;
      const found = finding(kind, results[severity], `${self.name} says: ${message}`);
      const key = `${kind} ${members.length > 0 ? members : message}`;
      if (isOwn || !said.has(key)) said.set(key, found);
    }
  }
  return [...said.values()];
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

function checkVersionsOf({ members }: ClusterStatus): Finding {
  const versions = new Set([programVersion(), ...members.flatMap(({ version }) => version ?? [])]);
  if (versions.size === 1) return finding('versions', 'ok', 'all servers run this version');
  const message =
    `this machine and the servers have different versions (${[...versions].join(', ')}): ` +
    'upgrade the older ones, one server at a time';
  return finding('versions', 'warning', message);
}
