/**
 * The view of the cluster: how safe it is, what it is doing, and the state of each server.
 */

import type { VNode } from 'preact';
import { sizeText } from '../../../core/base/text/units.ts';
import { tagsText } from '../../../core/wire/status/tags.ts';
import { toleranceText } from '../../../core/wire/status/tolerance-text.ts';
import {
  ClusterPicture,
  type ClusterStatus,
  healthOf,
  type MemberStatus,
  roleOf,
} from './cluster-picture.tsx';
import { Answer, Card, Facts, Health, Table, type Tone } from './parts.tsx';
import { href } from './route.ts';
import { type Overview, outage, type ResponseOf, useLive, useShown } from './server.ts';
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

const eventsMax = 6;

/** The tone of each level of a verdict, and of each severity of its findings. */
const tones: Readonly<Record<string, Tone>> = {
  ...{ healthy: 'good', degraded: 'warn', unavailable: 'bad', starting: 'warn' },
  ...{ note: 'plain', warning: 'warn', alarm: 'bad', outage: 'bad' },
};

/** The level of the server's verdict, as a word and a tone. */
export function levelOf({ verdict }: ClusterStatus): { tone: Tone; word: string } {
  const level = verdict?.level ?? 'starting';
  return { tone: tones[level] ?? 'plain', word: sentence(level).slice(0, -1) };
}

/** The findings of the server's verdict that `shows` selects, each with what to do. */
export function Findings(props: { status: ClusterStatus; shows: (severity: string) => boolean }) {
  const findings = props.status.verdict?.findings.filter(({ severity }) => props.shows(severity));
  return findings?.map(({ severity, message }) => (
    <p key={message} class={`note ${tones[severity]}`}>
      {sentence(message)}
    </p>
  ));
}

/** Which failures the cluster survives, and what its leader does about its members. */
function activityOf(status: ClusterStatus, plan: Plan): string {
  const { self, leader, faultTolerance, hostTolerance, zoneTolerance } = status;
  if (leader === null) return `${self.name} waits for ${self.waitingFor ?? 'a leader'}.`;
  if (!status.verdict?.writesWork) return `${leader.name} leads.`;
  const survived = toleranceText(faultTolerance, hostTolerance, zoneTolerance);
  const risk =
    faultTolerance === 0
      ? 'The next failure of a voter stops the cluster.'
      : `The cluster survives the loss of ${survived}.`;
  if (plan?.outcome === 'change') return `${risk} The next step: ${plan.reason}.`;
  // Rules that only say that the number of voters is as wanted explain no wait.
  const isPlain = /^(?:there are already |there is no learner|the number of voters is kept odd|$)/;
  const why = (plan?.reason ?? '').split('; ').filter((rule) => !isPlain.test(rule));
  return `${risk} ${leader.name} leads${why.length > 0 ? `, and waits: ${why.join('; ')}` : ''}.`;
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
  const { ageMillis = null } = status.backup ?? {};
  const isKnown = useShown(outage) === null;
  const unknown = `The page gets no news from ${status.self.name}. All below is from before that.`;
  return (
    <>
      <div class="headline" aria-live="polite">
        <h1>
          <span class={`dot ${isKnown ? levelOf(status).tone : 'plain'}`} />
          {isKnown
            ? sentence(status.verdict?.summary ?? '')
            : 'The state of the cluster is unknown.'}
        </h1>
        <p>{isKnown ? activityOf(status, plan) : unknown}</p>
      </div>
      {isKnown && <Findings status={status} shows={(severity) => severity !== 'outage'} />}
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

/** The servers that wait for the cluster's secret. They have proved nothing, so the card says
 * so. */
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
        <Health {...healthOf(member)} />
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
      </td>
      <td class="number">
        {offset === null ? '–' : `${offset < 0 ? '−' : '+'}${duration(Math.abs(offset))}`}
      </td>
      <td>{member.version ?? '–'}</td>
      <td class="mono">{member.addresses[0] ?? '–'}</td>
    </tr>
  );
}
