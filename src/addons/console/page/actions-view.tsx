/**
 * The view of what an operator can do. Each action explains its effect before it runs.
 */

import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { sizeText } from '../../../core/base/text/units.ts';
import { isAble } from '../../../core/wire/status/fit-members.ts';
import { type ClusterStatus, healthOf, type MemberStatus, roleOf } from './cluster-picture.tsx';
import { Confirm, type Run } from './confirm.tsx';
import { Answer, Card, download, Headline, Health, Opens, ReadOnlyNote, Table } from './parts.tsx';
import { PolicyForm } from './policy-form.tsx';
import { call, type Failure, type ResponseOf, useLive } from './server.ts';
import { counted, sentence } from './text.ts';

/** The console's view with the operator's actions: on members, on the policy, and for a backup. */
export function ActionsView(): VNode {
  const members = ({ status }: { readonly status: ClusterStatus }): VNode => (
    <Table label="List of members" heads={['Name', 'State', 'Actions>']}>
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
        <PolicyForm />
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
  const [role, verb] = [roleOf(member, status), removalVerb(useRemoval(member).value)];
  const drain = drained ? 'Undrain' : 'Drain';
  const run: Run = async (signal) =>
    (await call('transferLeader', named({ member, status }), signal)).message;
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
      <td>
        <Health {...healthOf(member)} />
        <small>{role}</small>
      </td>
      <td>
        <div class="buttons">
          {role === 'voter' && isAble(member, 'serve') && (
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
  const run: Run = async (signal) =>
    (await call(drained ? 'undrain' : 'drain', named(props), signal)).message;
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

type Forecast = ResponseOf<'plan'>['removals'][number];

/** What the leader would do to remove a voter. Undefined: it has not said, or this is no voter. */
function useRemoval({ memberId }: MemberStatus): { value: Forecast | undefined; why: string } {
  const { value, error } = useLive('plan');
  const why = error?.message ?? 'it has not answered yet';
  return { value: value?.removals.find((one) => one.memberId === memberId), why };
}

function removalVerb(forecast: Forecast | undefined): string {
  return forecast?.successor ? 'Replace' : 'Remove';
}

/** The dialog that removes a member. Its explanation follows changes of the cluster while it is
 * open. */
function Removal(opened: MemberProps): VNode {
  const { status } = useLive('getOverview').value ?? opened;
  const { memberId, name } = opened.member;
  const member = status.members.find((one) => one.memberId === memberId) ?? opened.member;
  const { value: forecast, why } = useRemoval(member);
  const verb = removalVerb(forecast);
  const run: Run = async (signal) =>
    (await call('removeMember', named({ member, status }), signal)).message;
  const isRejected = forecast?.after === null && forecast.outcome !== 'wait';
  const isReady = status.leader !== null && !isRejected;
  const unknown =
    member.role === 'voter'
      ? sentence(`the leader cannot say how the voters would change: ${why}`)
      : 'It has no vote, so the voters stay the same.';
  return (
    <Confirm title={`${verb} ${name}?`} verb={verb} isDangerous isReady={isReady} run={run}>
      <p>
        {name} leaves the cluster for good. If it runs, it stops. It can only come back with an
        empty data directory. This locks nobody out: if its machine was stolen, change the secret.
      </p>
      {memberId === status.self.memberId && (
        <p>This page comes from that server, so it will lose its connection.</p>
      )}
      {memberId === status.leader?.memberId && <p>First it hands over its leadership.</p>}
      <p>{forecast ? forecastText(forecast) : unknown}</p>
    </Confirm>
  );
}

function forecastText({ outcome, reason, successor, after }: Forecast): string {
  if (outcome === 'wait') return sentence(`the leader would wait first: ${reason}`);
  if (after === null) return sentence(`the leader would reject this: ${reason}`);
  const voters = `${counted(after.voters.length, 'voter')} (${after.voters.join(', ')})`;
  const failures = counted(Math.max(0, after.tolerates), 'failure');
  const how = successor
    ? `${successor} takes its vote in the same step.`
    : 'No standby replaces it.';
  return `${how} Afterwards the cluster has ${voters}, and tolerates ${failures}.`;
}

function Backup(): VNode {
  const hasLeader = useLive('getOverview').value?.status.leader !== null;
  const [chosen, choose] = useState<boolean | null>(null);
  const stale = chosen ?? !hasLeader;
  const bytes = useLive('getBackupProgress').value?.bytes;
  const report = useRef<Parameters<Run>[1] | null>(null);
  useEffect(
    () => report.current?.(`Saving and verifying: ${sizeText(bytes ?? 0)} so far…`),
    [bytes],
  );
  const run: Run = async (signal, progressed) => {
    report.current = progressed;
    try {
      download(`/console/download/${(await call('saveBackup', { stale }, signal)).ticket}`);
    } catch (error) {
      const { code, message } = error as Failure;
      if (stale || !/LEADER|TIMEOUT/.test(code)) throw error;
      throw new Error(`${message}. This server’s copy needs no leader`);
    } finally {
      report.current = null;
    }
    return 'the backup is verified, and your browser saves it';
  };
  return (
    <Confirm title="Download a backup?" verb="Download" run={run}>
      <p>
        This server writes the backup to its temporary directory and verifies it. Clients are served
        meanwhile. The file contains all keys and records, and is not encrypted.
      </p>
      {!hasLeader && <p>There is no leader, so only this server’s copy can be saved.</p>}
      <label class="row">
        <input type="checkbox" checked={stale} onChange={() => choose(!stale)} />
        Take this server’s copy, which may lack the newest writes
      </label>
    </Confirm>
  );
}
