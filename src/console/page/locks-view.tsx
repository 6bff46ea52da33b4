/**
 * The view of locks, elections and leases: who holds them, who waits, and since when.
 */

import type { VNode } from 'preact';
import { formatLeaseId, leaseIdsMeantBy } from '../../base/lease-id.js';
import { textBytes } from '../../base/text/byte-text.js';
import { Answer, Badge, Card, Confirm, Headline, Opens, Table, useMayWrite } from './parts.js';
import { href, hrefWith, useRoute } from './route.js';
import { call, type ResponseOf, useLive } from './server.js';
import { counted, duration, number, roughly, shown } from './text.js';

type Locks = ResponseOf<'getLocks'>;
type Waiter = Locks['queues'][number]['waiters'][number];
type Leases = ResponseOf<'getLeases'>;

const idOf = (lease: string): string => formatLeaseId(BigInt(lease));

/** The console's view of locks, elections and leases. */
export function LocksView(): VNode {
  const [after = 0] = leaseIdsMeantBy(useRoute().params.from ?? '');
  const leases = useLive('getLeases', { lease: String(after) });
  const count = <span class="muted">{counted(leases.value?.count ?? 0, 'lease')}</span>;
  return (
    <>
      <Headline title="Locks, elections and leases">
        Who holds them, who waits, and since when.
      </Headline>
      <Card title="Locks and elections">
        <Answer to={useLive('getLocks')}>{(locks) => <Queues {...locks} />}</Answer>
      </Card>
      <Card title="Leases" aside={count}>
        <Answer to={leases}>{(part) => <LeaseList {...part} />}</Answer>
      </Card>
    </>
  );
}

function Queues({ queues, isComplete }: Locks): VNode {
  const heads = ['Name', 'State', 'Who', 'In the queue since', 'Token>', 'Lease'];
  if (useMayWrite()) heads.push('Action');
  return (
    <>
      <Table label="Queues" heads={heads} empty="No lock is held, and nobody campaigns.">
        {queues.map((queue) => (
          <Queue key={`${queue.kind} ${queue.name}`} {...queue} />
        ))}
      </Table>
      {!isComplete && (
        <p class="muted">There are too many to show all. Search the keys for a name.</p>
      )}
    </>
  );
}

function Queue({ kind, name, holders, length, waiters }: Locks['queues'][number]): VNode {
  const mayWrite = useMayWrite();
  return (
    <>
      {waiters.map((waiter, at) => (
        <tr key={waiter.key} class={at > 0 ? 'continued' : ''}>
          {at === 0 && (
            <th scope="row" rowSpan={waiters.length} class="top">
              <span class="mono">{shown(name)}</span>
              <small>
                {kind === 'etcd' ? 'lock or election of etcd’s API' : kind}
                {holders > 1 && ` for ${holders} holders`}
                {length > waiters.length &&
                  `, ${number(length - waiters.length)} more in the queue`}
              </small>
            </th>
          )}
          <td>
            {at < holders ? (
              <Badge tone="good">{kind === 'election' ? 'leads' : 'holds'}</Badge>
            ) : (
              <Badge>waits</Badge>
            )}
          </td>
          <td class="mono wrap holder">
            <a href={href('keys', { key: waiter.key })}>{whoOf(waiter)}</a>
          </td>
          <td>{roughly(waiter.since)}</td>
          <td class="number">{waiter.token}</td>
          <td class="mono">{idOf(waiter.lease)}</td>
          {mayWrite && <td>{at < holders && <Release name={name} holder={waiter} />}</td>}
        </tr>
      ))}
    </>
  );
}

/** Describes the holder or waiter of a lock by its value, or by its lease, because etcd's clients
 * give a lock no value. */
function whoOf({ value, lease }: Waiter): string {
  return value === '' ? `the owner of lease ${idOf(lease)}` : shown(value);
}

/** The button and the dialog that release a lock. Only the holder that was shown when the dialog
 * opened is released, never a later holder. */
function Release({ name, holder }: { readonly name: string; readonly holder: Waiter }): VNode {
  const run = async (): Promise<string> => {
    await call('releaseLock', { key: textBytes(holder.key), token: holder.token });
    return 'it is released';
  };
  const dialog = (
    <Confirm title={`Release ${shown(name)}?`} verb="Release" isDangerous run={run}>
      <p>
        It is taken away from <span class="mono">{whoOf(holder)}</span>, and the next in the queue
        gets it at once. Writes with the token {holder.token} fail from then on. Work without that
        fence may go on beside the new holder, and etcd’s clients are not told.
      </p>
    </Confirm>
  );
  return <Opens dialog={dialog}>Release</Opens>;
}

function LeaseList({ leases, more }: Leases): VNode {
  const heads = ['Lease', 'Time left', 'Keys'];
  return (
    <>
      <Table label="List of leases" heads={heads} empty="There are no leases.">
        {leases.map(({ lease, state }) => (
          <Lease key={lease} id={idOf(lease)} {...state} />
        ))}
      </Table>
      {more && <a href={hrefWith({ from: idOf(leases.at(-1)?.lease ?? '0') })}>Next leases</a>}
    </>
  );
}

function Lease(props: ResponseOf<'getLease'> & { readonly id: string }): VNode {
  const { id, ttlMillis, remainingMillis, keys, more } = props;
  return (
    <tr>
      <th scope="row" class="mono">
        {id}
      </th>
      <td>
        <meter max={ttlMillis} value={remainingMillis} aria-label={`Time left of ${id}`} />{' '}
        {duration(Math.min(remainingMillis, ttlMillis))} of {duration(ttlMillis)}
      </td>
      <td class="wrap">
        {keys.map((key) => (
          <div key={key} class="mono">
            <a href={href('keys', { key })}>{shown(key)}</a>
          </div>
        ))}
        {more && <small>and more</small>}
        {keys.length === 0 && '–'}
      </td>
    </tr>
  );
}
