/**
 * The view of what an operator can do. Each action explains its effect before it runs.
 */

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type {
  ClusterStatus,
  MemberStatus,
  PolicyReport,
} from '../../wire/client/client-messages.js';
import { roleOf, toneOf } from './cluster-picture.js';
import { Answer, Badge, Card, Confirm, download, ReadOnlyNote, Table } from './parts.js';
import { act, useLive } from './server.js';
import { counted } from './text.js';

/** Source: docs/operating.md. */
const meanings: Readonly<Record<string, string>> = {
  voters: 'The maximum number of voters: 1, 3, 5 or 7',
  least: 'The minimum number of voters that changes leave',
  stabilisation: 'How long a server must be healthy before it votes',
  'dead-after': 'How long a voter must be dead before a standby replaces it',
  'shrink-after': 'How long members must be dead before they are evicted without a replacement',
  'stuck-after': 'How long a learner may make no progress before it is evicted',
  'lag-entries': 'How many log entries a learner may be behind and still get a vote',
  'catching-up': 'How many learners may copy data at the same time',
  'history-mib': 'The most space for earlier versions of keys, in MiB. Older ones are compacted',
  'container-ms': 'How long an empty container znode stays, in milliseconds',
};

/** The view. */
export function ActionsView(): VNode {
  const cluster = useLive('cluster', {});
  const policy = useLive('policy', {});
  return (
    <>
      <div class="headline">
        <h1>Actions</h1>
        <p>Each action explains its effect before it runs.</p>
      </div>
      <Answer to={cluster}>
        {({ status, mayWrite }) => (
          <>
            {!mayWrite && <ReadOnlyNote />}
            <Card title="Members">
              <Table label="List of members" heads={['Name', 'Role', 'Health', 'Actions>']}>
                {status.members.map((member) => (
                  <Member
                    key={member.memberId}
                    member={member}
                    status={status}
                    mayWrite={mayWrite}
                  />
                ))}
              </Table>
            </Card>
            <Card title="Policy">
              <Answer to={policy}>
                {(report) => <Policy report={report} mayWrite={mayWrite} />}
              </Answer>
            </Card>
            <Backup mayWrite={mayWrite} />
          </>
        )}
      </Answer>
    </>
  );
}

function Member(props: { member: MemberStatus; status: ClusterStatus; mayWrite: boolean }): VNode {
  const { member, status, mayWrite } = props;
  const { name, health } = member;
  const [doing, setDoing] = useState<'transfer' | 'remove' | null>(null);
  const close = (): void => setDoing(null);
  const role = roleOf(member, status);
  const standby = status.members.find((one) => one.role === 'standby' && one.health === 'alive');
  const verb = member.role === 'voter' && standby !== undefined ? 'Replace' : 'Remove';
  // While a server replaces its former self, two members have one name.
  const isShared = status.members.some((one) => one !== member && one.name === name);
  const named = { name: isShared || /^\d+$/.test(name) ? `id:${member.memberId}` : name };
  return (
    <tr>
      <th scope="row">{name}</th>
      <td>{role}</td>
      <td>
        <Badge tone={toneOf(member)}>{health === 'left' ? 'stopped' : health}</Badge>
      </td>
      <td>
        <div class="buttons">
          {role === 'voter' && health === 'alive' && (
            <button
              type="button"
              disabled={!mayWrite}
              aria-label={`Make leader: ${name}`}
              onClick={() => setDoing('transfer')}
            >
              Make leader…
            </button>
          )}
          <button
            type="button"
            disabled={!mayWrite}
            aria-label={`${verb} ${name}`}
            onClick={() => setDoing('remove')}
          >
            {verb}…
          </button>
        </div>
        {doing === 'transfer' && (
          <Confirm
            title={`Make ${name} the leader?`}
            verb="Transfer leadership"
            run={() => act('transfer', named)}
            close={close}
          >
            <p>
              {status.leader?.name ?? 'The leader'} brings {name} up to date and hands over. Writes
              wait for a moment, and none is lost. If {name} does not take over, nothing changes.
            </p>
          </Confirm>
        )}
        {doing === 'remove' && (
          <Confirm
            title={`${verb} ${name}?`}
            verb={verb}
            isDangerous
            run={() => act('remove', named)}
            close={close}
          >
            {removalEffects(member, status, standby).map((line) => (
              <p key={line}>{line}</p>
            ))}
          </Confirm>
        )}
      </td>
    </tr>
  );
}

/** What the leader will do. Source: membership/planner/leaving.ts. */
function removalEffects(member: MemberStatus, status: ClusterStatus, standby?: MemberStatus) {
  const { name, memberId, role } = member;
  const lines = [
    `${name} leaves the cluster for good. If it runs, it stops. It can only come back with an empty data directory.`,
  ];
  if (memberId === status.self.memberId)
    lines.push('This page comes from that server, so it will lose its connection.');
  if (role !== 'voter') return [...lines, 'It has no vote, so the voters stay the same.'];
  if (memberId === status.leader?.memberId) lines.push('First it hands over its leadership.');
  const staying = status.members.filter((one) => one.role === 'voter' && one !== member);
  const voters = standby === undefined ? staying.length - 1 : staying.length + 1;
  if (voters < 1) return [...lines, 'It is the only voter, so the leader will reject this.'];
  const alive = staying.filter(({ health }) => health === 'alive').length + (standby ? 1 : 0);
  const tolerated = Math.max(0, Math.min(alive, voters) - (voters + 1) / 2);
  return [
    ...lines,
    standby === undefined
      ? 'There is no standby, so one more voter loses its vote: their number must be odd. ' +
        'To replace the server instead, start a new one first.'
      : `A standby, such as ${standby.name}, takes its vote in the same step.`,
    `Afterwards the cluster has ${counted(voters, 'voter')} and tolerates ${counted(tolerated, 'failure')}. The leader rejects a change that leaves fewer voters than the policy allows.`,
  ];
}

function Policy({ report, mayWrite }: { report: PolicyReport; mayWrite: boolean }): VNode {
  const [edits, setEdits] = useState<Readonly<Record<string, string>>>({});
  const [isAsking, setAsking] = useState(false);
  const wanted = (name: string): string => edits[name]?.trim() || 'default';
  const changed = report.words.filter(({ name, value }) => (edits[name] ?? value).trim() !== value);
  const save = async (): Promise<string> => {
    const text = changed.map(({ name }) => `${name}=${wanted(name)}`).join(' ');
    const line = await act('setPolicy', { text });
    setEdits({});
    return line;
  };
  return (
    <>
      <div class="settings">
        {report.words.map(({ name, value }) => (
          <label key={name}>
            <span>
              <span class="mono">{name}</span>
              <small>{meanings[name]}</small>
            </span>
            <input
              class="mono"
              disabled={!mayWrite}
              placeholder="default"
              value={edits[name] ?? value}
              onInput={(event) => setEdits({ ...edits, [name]: event.currentTarget.value })}
            />
          </label>
        ))}
      </div>
      <div class="buttons">
        <button type="button" disabled={changed.length === 0} onClick={() => setAsking(true)}>
          Change the policy…
        </button>
      </div>
      {isAsking && (
        <Confirm title="Change the policy?" verb="Change" run={save} close={() => setAsking(false)}>
          {changed.map(({ name, value }) => (
            <p key={name}>
              <code>{name}</code> changes from <strong>{value}</strong> to{' '}
              <strong>{wanted(name)}</strong>.<small>{meanings[name]}</small>
            </p>
          ))}
          <p>
            The policy applies to all servers at once. The leader may promote, demote or evict
            members right away. A smaller history deletes old versions of keys for good.
          </p>
        </Confirm>
      )}
    </>
  );
}

function Backup({ mayWrite }: { readonly mayWrite: boolean }): VNode {
  const [isAsking, setAsking] = useState(false);
  const run = async (): Promise<string> => {
    download(await act('backup', {}));
    return 'the backup is verified, and your browser saves it';
  };
  const button = (
    <button type="button" disabled={!mayWrite} onClick={() => setAsking(true)}>
      Download a backup…
    </button>
  );
  return (
    <Card title="Backup" aside={button}>
      <p class="muted">
        One file with all data of the cluster. <code>quorate snapshot restore</code> makes a new
        cluster from it.
      </p>
      {isAsking && (
        <Confirm
          title="Download a backup?"
          verb="Download"
          run={run}
          close={() => setAsking(false)}
        >
          <p>
            This server writes the backup to its temporary directory and verifies it. That takes as
            much memory again as its data. Clients are served meanwhile.
          </p>
          <p>The file contains all keys and records, and is not encrypted.</p>
        </Confirm>
      )}
    </Card>
  );
}
