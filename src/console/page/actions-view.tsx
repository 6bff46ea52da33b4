/**
 * The view of what an operator can do. Each action explains its effect before it runs.
 */

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import {
  type ClusterStatus,
  healthOf,
  isWorking,
  type MemberStatus,
  roleOf,
} from './cluster-picture.js';
import {
  Answer,
  Badge,
  Card,
  Confirm,
  download,
  Headline,
  Opens,
  ReadOnlyNote,
  Table,
  useMayWrite,
} from './parts.js';
import { call, type ResponseOf, useLive } from './server.js';
import { counted } from './text.js';

/** What each setting of the membership policy means, by its name. Source:
 * docs/guides/operating.md. */
const meanings: Readonly<Record<string, string>> = {
  voters: 'The maximum number of voters: 1, 3, 5 or 7',
  least: 'The minimum number of voters that changes leave',
  stabilisation: 'How long a server must be healthy before it votes',
  'dead-after': 'How long a voter must be dead, or store nothing, before a standby replaces it',
  'shrink-after': 'How long members must be dead before they are evicted without a replacement',
  'stuck-after': 'How long a learner may make no progress before it is evicted',
  'lag-entries': 'How many log entries a learner may be behind and still get a vote',
  'catching-up': 'How many learners may copy data at the same time',
  'leader-servers': 'The servers that should lead, the most wanted first: x,y or none',
  'leader-zones':
    'The zones in which the leader should be, if none of those servers can: a,b or none',
  'history-mib': 'The most space for earlier versions of keys, in MiB. Older ones are compacted',
  'container-ms': 'How long an empty container znode stays, in milliseconds',
};

/** The console's view with the operator's actions: on members, on the policy, and for a backup. */
export function ActionsView(): VNode {
  const members = ({ status }: { readonly status: ClusterStatus }): VNode => (
    <Table label="List of members" heads={['Name', 'Role', 'Health', 'Actions>']}>
      {status.members.map((member) => (
        <Member key={member.memberId} member={member} status={status} />
      ))}
    </Table>
  );
  return (
    <>
      <Headline title="Actions">Each action explains its effect before it runs.</Headline>
      <ReadOnlyNote />
      <Card title="Members">
        <Answer to={useLive('getOverview')}>{members}</Answer>
      </Card>
      <Card title="Policy">
        <Answer to={useLive('getPolicy')}>{(policy) => <Policy {...policy} />}</Answer>
      </Card>
      <Card title="Backup" aside={<Opens dialog={<Backup />}>Download a backup…</Opens>}>
        <p class="muted">
          One file with all data of the cluster. <code>quorate snapshot restore</code> makes a new
          cluster from it.
        </p>
      </Card>
    </>
  );
}

interface MemberProps {
  readonly member: MemberStatus;
  readonly status: ClusterStatus;
}

function Member({ member, status }: MemberProps): VNode {
  const { name, drained } = member;
  const [role, verb] = [roleOf(member, status), removalVerb({ member, status })];
  const drain = drained ? 'Undrain' : 'Drain';
  const run = async () => (await call('transferLeader', named({ member, status }))).message;
  const transfer = (
    <Confirm title={`Make ${name} the leader?`} verb="Transfer leadership" run={run}>
      <p>
        {status.leader?.name ?? 'The leader'} brings {name} up to date and hands over. Writes wait
        for a moment, and none is lost. If {name} does not take over, nothing changes.
      </p>
      <p>The leadership moves on if the policy prefers another server, or one is clearly faster.</p>
    </Confirm>
  );
  return (
    <tr>
      <th scope="row">{name}</th>
      <td>{role}</td>
      <td>
        <Badge {...healthOf(member)} />
      </td>
      <td>
        <div class="buttons">
          {role === 'voter' && isWorking(member) && (
            <Opens aria-label={`Make leader: ${name}`} dialog={transfer}>
              Make leader…
            </Opens>
          )}
          <Opens aria-label={`${drain} ${name}`} dialog={<Drain {...{ member, status }} />}>
            {drain}…
          </Opens>
          <Opens aria-label={`${verb} ${name}`} dialog={<Removal {...{ member, status }} />}>
            {verb}…
          </Opens>
        </div>
      </td>
    </tr>
  );
}

function Drain(props: MemberProps): VNode {
  const { name, drained } = props.member;
  const verb = drained ? 'Undrain' : 'Drain';
  const run = async () => (await call(drained ? 'undrain' : 'drain', named(props))).message;
  return (
    <Confirm title={`${verb} ${name}?`} verb={verb} run={run}>
      <p>
        {drained
          ? `${name} serves clients again. Unless it is a read replica, it may vote and lead again.`
          : `The leadership, the vote and the clients move away from ${name}, so that you can ` +
            'stop it. Without a standby it keeps its vote, and the others must be a majority. ' +
            'It stays drained until you undrain it, also after a restart.'}
      </p>
    </Confirm>
  );
}

/** Names a member in a request. Its id is used if the name is ambiguous: while a server replaces
 * its former self, two members have one name. */
function named({ member: { name, memberId }, status }: MemberProps): { readonly name: string } {
  const isShared = status.members.some((one) => one.memberId !== memberId && one.name === name);
  return { name: isShared || /^\d+$/.test(name) ? `id:${memberId}` : name };
}

function standbyOf({ members }: ClusterStatus): MemberStatus | undefined {
  return members.find(({ role, health }) => role === 'standby' && health === 'alive');
}

function removalVerb({ member, status }: MemberProps): string {
  return member.role === 'voter' && standbyOf(status) !== undefined ? 'Replace' : 'Remove';
}

/** The dialog that removes a member. Its explanation follows changes of the cluster while it is
 * open. */
function Removal(opened: MemberProps): VNode {
  const { status } = useLive('getOverview').value ?? opened;
  const { memberId, name } = opened.member;
  const member = status.members.find((one) => one.memberId === memberId) ?? opened.member;
  const verb = removalVerb({ member, status });
  const run = async () => (await call('removeMember', named({ member, status }))).message;
  return (
    <Confirm title={`${verb} ${name}?`} verb={verb} isDangerous run={run}>
      {removalEffects(member, status).map((line) => (
        <p key={line}>{line}</p>
      ))}
    </Confirm>
  );
}

/** Sentences that predict what the leader will do to remove a member. They must agree with
 * cluster/membership/planner/leaving.ts. */
function removalEffects(member: MemberStatus, status: ClusterStatus): readonly string[] {
  const standby = standbyOf(status);
  const { name, memberId, role } = member;
  const lines = [
    `${name} leaves the cluster for good. If it runs, it stops. It can only come back with an empty data directory.`,
  ];
  if (memberId === status.self.memberId)
    lines.push('This page comes from that server, so it will lose its connection.');
  if (role !== 'voter') return [...lines, 'It has no vote, so the voters stay the same.'];
  if (memberId === status.leader?.memberId) lines.push('First it hands over its leadership.');
  const staying = status.members.filter((one) => one.role === 'voter' && one !== member);
  if (staying.length === 0)
    return [...lines, 'It is the only voter, so the leader will reject this.'];
  let [voters, working] = [staying.length, staying.filter(isWorking).length];
  if (voters % 2 === 0 && standby !== undefined) {
    [voters, working] = [voters + 1, working + 1];
    lines.push(`A standby, such as ${standby.name}, takes its vote in the same step.`);
  } else if (voters % 2 === 0) {
    // An even number of voters is reduced by one, except that two voters may stay.
    if (voters > 2) voters -= 1;
    const fewer = voters > 2 ? ', so one more voter loses its vote: their number must be odd' : '';
    lines.push(
      `There is no standby${fewer}. To replace the server instead, start a new one first.`,
    );
  }
  const tolerated = Math.max(0, Math.min(working, voters) - Math.floor(voters / 2) - 1);
  return [
    ...lines,
    `Afterwards the cluster has ${counted(voters, 'voter')} and tolerates ${counted(tolerated, 'failure')}. The leader rejects a change that leaves fewer voters than the policy allows.`,
  ];
}

function Policy({ settings }: ResponseOf<'getPolicy'>): VNode {
  const [edits, setEdits] = useState<Readonly<Record<string, string>>>({});
  const mayWrite = useMayWrite();
  const wanted = (name: string): string => edits[name]?.trim() || 'default';
  const changed = settings.filter(({ name, value }) => (edits[name] ?? value).trim() !== value);
  const save = async (): Promise<string> => {
    const text = changed.map(({ name }) => `${name}=${wanted(name)}`).join(' ');
    const { message } = await call('setPolicy', { text });
    setEdits({});
    return message;
  };
  const confirm = (
    <Confirm title="Change the policy?" verb="Change" run={save}>
      {changed.map(({ name, value }) => (
        <p key={name}>
          <code>{name}</code> changes from <strong>{value}</strong> to{' '}
          <strong>{wanted(name)}</strong>.<small>{meanings[name]}</small>
        </p>
      ))}
      <p>
        The policy applies to all servers at once. The leader may promote, demote or evict members
        right away. A smaller history deletes old versions of keys for good.
      </p>
    </Confirm>
  );
  return (
    <>
      <div class="settings">
        {settings.map(({ name, value }) => (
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
        <Opens disabled={changed.length === 0} dialog={confirm}>
          Change the policy…
        </Opens>
      </div>
    </>
  );
}

function Backup(): VNode {
  const run = async (): Promise<string> => {
    download(`/console/download/${(await call('saveBackup')).ticket}`);
    return 'the backup is verified, and your browser saves it';
  };
  return (
    <Confirm title="Download a backup?" verb="Download" run={run}>
      <p>
        This server writes the backup to its temporary directory and verifies it. That takes as much
        memory again as its data. Clients are served meanwhile.
      </p>
      <p>The file contains all keys and records, and is not encrypted.</p>
    </Confirm>
  );
}
