/**
 * The view of the cluster: how safe it is, what it is doing, and the state of each server.
 */

import type { VNode } from 'preact';
import { sizeText } from '../../base/text/units.ts';
import { backupAlarm, secondClusterWarning } from '../../proto/client/cluster-advice.ts';
import { tagsText } from '../../proto/client/tags.ts';
import { toleranceText } from '../../proto/client/tolerance-text.ts';
import {
  ClusterPicture,
  type ClusterStatus,
  healthOf,
  isWorking,
  type MemberStatus,
  roleOf,
} from './cluster-picture.tsx';
import { Answer, Badge, Card, Facts, Table, type Tone } from './parts.tsx';
import { href } from './route.ts';
import { type Overview, type ResponseOf, useLive } from './server.ts';
import { duration, number, sentence } from './text.ts';
import { Events } from './timeline-view.tsx';

/** The leader's plan for the membership; undefined: there is no leader, or it has not answered
 * yet. */
type Plan = ResponseOf<'plan'> | undefined;

const heads = [
  'Name',
  'Role',
  'Health',
  'Lag>',
  'Round trip>',
  'Disk',
  'Clock>',
  'Version',
  'Address',
];

/** A phrase for each reason why the leader does not count on a member. */
const problems: Readonly<Record<string, string>> = {
  full: 'has a full disk',
  behind: 'does not keep up',
  crashing: 'keeps crashing',
};

/** The most names or findings that are listed. Without a limit, the failure of a zone with many
 * read replicas would fill the page. */
const listedMax = 5;

const eventsMax = 6;

function listed(lines: readonly string[], more: string): readonly string[] {
  const left = lines.length - listedMax;
  return left > 1 ? [...lines.slice(0, listedMax), `${left} ${more}`] : lines;
}

/** The state of a cluster in a word, and in a sentence. */
export function verdictOf(status: ClusterStatus): { tone: Tone; word: string; line: string } {
  const { leader, faultTolerance, hostTolerance, zoneTolerance, members, self } = status;
  if (self.role === 'joining') {
    return { tone: 'warn', word: 'Joining', line: 'This server is not in a cluster yet.' };
  }
  if (leader === null) {
    return { tone: 'bad', word: 'No leader', line: 'There is no leader, so writes must wait.' };
  }
  const survived = toleranceText(faultTolerance, hostTolerance, zoneTolerance);
  const line =
    faultTolerance === 0
      ? 'The next failure of a voter stops the cluster.'
      : `The cluster survives the loss of ${survived}.`;
  const isWell = members.every((one) => isWorking(one) && (one.disk ?? 'well') === 'well');
  if (!isWell || self.alarm !== null) return { tone: 'warn', word: 'Degraded', line };
  if (faultTolerance === 0) return { tone: 'warn', word: 'At risk', line };
  return { tone: 'good', word: 'Healthy', line };
}

/** What the cluster is doing now, and why. */
function activityOf({ self, leader, members }: ClusterStatus, plan: Plan): string {
  if (leader === null) return `${self.name} waits for ${self.waitingFor ?? 'a leader'}.`;
  if (plan === undefined) return `${leader.name} leads.`;
  if (plan.outcome === 'change') return `The next step: ${plan.reason}.`;
  const names = (which: (member: MemberStatus) => boolean): string =>
    listed(
      members.filter(which).map(({ name }) => name),
      'more',
    ).join(' and ');
  const down = names(({ health }) => health !== 'alive');
  const unfit = names((member) => !isWorking(member));
  const learners = names(({ role }) => role === 'learner');
  const standbys = names(({ role, health }) => role === 'standby' && health === 'alive');
  // Rules that only say that the number of voters is as wanted are left out, because they explain
  // no wait.
  const rules = plan.reason
    .split('; ')
    .filter(
      (rule) =>
        !/^(?:there are already |there is no learner|the number of voters is kept odd|$)/.test(
          rule,
        ),
    );
  const why = rules.length === 0 ? '' : `: ${rules.join('; ')}`;
  // The planner's rules are about votes, so they explain nothing about a server without one.
  const whyVoter = names((one) => one.role === 'voter' && !isWorking(one)) === '' ? '' : why;
  if (down !== '') {
    const isVoterDown = names(({ role, health }) => role === 'voter' && health !== 'alive') !== '';
    const then =
      isVoterDown && standbys !== '' ? `; if that takes long, ${standbys} can vote instead` : '';
    return `${leader.name} leads, and waits for ${down} to answer${whyVoter || then}.`;
  }
  if (unfit !== '') return `${leader.name} leads, and does not count on ${unfit}${whyVoter}.`;
  if (learners !== '') return `${leader.name} leads, and waits for ${learners} to be ready${why}.`;
  if (why !== '') return `${leader.name} leads, and changes nothing${why}.`;
  return `${leader.name} leads. All servers answer, so there is nothing to repair.`;
}

/** The console's main view: a summary of the cluster's health, its picture, recent events and
 * members. */
export function ClusterPage(): VNode {
  const cluster = useLive('getOverview');
  const plan = useLive('plan').value;
  return (
    <Answer to={cluster}>
      {(view) => (
        <>
          <Summary view={view} plan={plan} />
          <Waiting status={view.status} />
          <div class="columns">
            <Card title="Servers">
              <ClusterPicture view={view} />
            </Card>
            <Card title="Recent events" aside={<a href={href('timeline')}>Timeline</a>}>
              <Events limit={eventsMax} />
            </Card>
          </div>
          <Card title="Members">
            <Table label="Members" heads={heads}>
              {view.status.members.map((member) => (
                <MemberRow key={member.memberId} member={member} view={view} plan={plan} />
              ))}
            </Table>
          </Card>
        </>
      )}
    </Answer>
  );
}

function Summary({ view, plan }: { view: Overview; plan: Plan }): VNode {
  const { status, dataBytes } = view;
  const { tone, line } = verdictOf(status);
  const warnings = [
    status.self.alarm,
    status.self.open === null ? null : `this server is open: ${status.self.open}`,
    ...(status.leader === null ? [] : listed(plan?.evidence ?? [], 'more findings')).map(
      // The page calls a member dead as soon as gossip does, but the leader waits longer. Its
      // wording would contradict the page.
      (line) =>
        `the leader reports: ${line.replace('is not declared dead yet', 'may still come back')}`,
    ),
    ...status.otherClusters.map(secondClusterWarning),
    ...[backupAlarm(status.backup) ?? []].flat(),
  ];
  const { ageMillis = null } = status.backup ?? {};
  return (
    <>
      <div class="headline" aria-live="polite">
        <h1>
          <span class={`dot ${tone}`} />
          {line}
        </h1>
        <p>{activityOf(status, plan)}</p>
      </div>
      {warnings
        .filter((text) => text !== null)
        .map((text) => (
          <p key={text} class="note warn">
            {sentence(text)}
          </p>
        ))}
      <div class="card figures">
        <Facts
          of={{
            Cluster: status.cluster,
            Term: number(status.term),
            'Log entries': number(status.commitIndex),
            Keys: number(view.keys),
            Streams: number(view.streams),
            Data: dataBytes === null ? 'not measured' : sizeText(dataBytes),
            'Last full backup': ageMillis === null ? null : `${duration(ageMillis)} ago`,
          }}
        />
      </div>
    </>
  );
}

/** The servers that wait for the cluster's secret. They have proved nothing, so the card says so. */
function Waiting({ status }: { readonly status: ClusterStatus }): VNode | null {
  const waiting = useLive('getTimeline', { limit: eventsMax }).value?.waiting ?? [];
  // A server is remembered for some seconds after it has got in.
  const outside = waiting.filter(({ name, address }) => {
    return !status.members.some((one) => one.name === name && one.addresses.includes(address));
  });
  if (outside.length === 0) return null;
  return (
    <Card title="Waiting to be let in">
      <p class="muted">
        These servers lack the cluster’s secret. Their names and addresses are not verified: anyone
        on the network can appear here. If a server is yours, its log says how to give it the
        secret.
      </p>
      <Table label="Waiting servers" heads={['Calls itself', 'Address']}>
        {outside.map(({ name, address }) => (
          <tr key={`${name} ${address}`}>
            <th scope="row">{name}</th>
            <td class="mono">{address}</td>
          </tr>
        ))}
      </Table>
    </Card>
  );
}

function locationText({ zone }: MemberStatus, isSelf: boolean): string {
  return [isSelf && 'this server', zone && `zone ${zone}`].filter(Boolean).join(' · ');
}

function MemberRow({ member, view, plan }: { member: MemberStatus; view: Overview; plan: Plan }) {
  const { memberId, health, silentMillis, clockOffsetMillis: offset, snapshot } = member;
  const peer = view.peers.find((one) => one.memberId === memberId);
  const lag = plan?.lags.find((one) => one.memberId === memberId)?.entries;
  const [accusers, roundTrip] = [peer?.suspectedBy ?? [], peer?.roundTripMillis ?? null];
  const why = [
    health !== 'alive' && silentMillis ? `silent for ${duration(silentMillis)}` : '',
    problems[member.problem ?? ''],
    member.drained && healthOf(member).children !== 'drained' ? 'drained' : '',
    accusers.length > 0 ? `suspected by ${accusers.join(', ')}` : '',
    snapshot === null ? '' : `copying data, ${snapshot.percent} %`,
  ];
  const percent = peer === undefined ? view.diskPercent : peer.diskPercent;
  return (
    <tr>
      <th scope="row">
        {member.name}
        <small>{locationText(member, peer === undefined)}</small>
        <small class="tags">{tagsText(member.tags, ', ')}</small>
      </th>
      <td>{roleOf(member, view.status)}</td>
      <td class="wrap">
        <Badge {...healthOf(member)} />
        <small>{why.filter(Boolean).join(', ')}</small>
      </td>
      <td class="number">
        {lag === undefined ? '–' : `${number(lag)} ${lag === 1 ? 'entry' : 'entries'}`}
      </td>
      <td class="number">
        {roundTrip === null ? '–' : roundTrip < 1 ? '< 1 ms' : duration(roundTrip)}
      </td>
      <td>
        {percent === null ? (
          '–'
        ) : (
          <>
            <meter
              max={100}
              high={85}
              optimum={0}
              value={percent}
              aria-label={`Disk of ${member.name}`}
            />{' '}
            {percent} %{' '}
          </>
        )}
        {(member.disk ?? 'well') !== 'well' && <Badge tone="warn">{member.disk}</Badge>}
      </td>
      <td class="number">
        {offset === null ? '–' : `${offset < 0 ? '−' : '+'}${duration(Math.abs(offset))}`}
      </td>
      <td>{member.version ?? '–'}</td>
      <td class="mono">{member.addresses[0] ?? '–'}</td>
    </tr>
  );
}
