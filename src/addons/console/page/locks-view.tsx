/**
 * The view of locks, elections and leases: who holds them, who waits, and since when.
 */

import type { VNode } from 'preact';
import { textBytes } from '../../../core/base/text/byte-text.ts';
import { formatLeaseId, leaseIdsMeantBy } from '../../../service/model/lease-id.ts';
import { Confirm, type Run } from './confirm.tsx';
import {
  Answer,
  Badge,
  Card,
  Headline,
  NoRows,
  Now,
  Opens,
  Pages,
  SearchField,
  Table,
  useMayWrite,
} from './parts.tsx';
import { href, useRoute } from './route.ts';
import { call, type ResponseOf, useLive } from './server.ts';
import { counted, duration, number, roughly, shown } from './text.ts';

type Locks = ResponseOf<'getLocks'>;
type Waiter = Locks['queues'][number]['waiters'][number];
type Leases = ResponseOf<'getLeases'>;

const idOf = (lease: string): string => formatLeaseId(BigInt(lease));

/** The console's view of locks, elections and leases. */
export function LocksView(): VNode {
  const { q = '', from = '', lease = '' } = useRoute().params;
  const [after = 0] = leaseIdsMeantBy(lease);
  const locks = useLive('getLocks', { text: textBytes(q), from: textBytes(from) });
  const leases = useLive('getLeases', { lease: String(after) });
  const count = <span class="muted">{leases.value && counted(leases.value.count, 'lease')}</span>;
  return (
    <>
      <Headline title="Locks, elections and leases">
        Who holds them, who waits, and since when. Shards are in{' '}
        <a href={href('fleet', { q })}>Fleet</a>.
      </Headline>
      <div class="toolbar">
        <SearchField label="Name or holder of a lock or an election" />
      </div>
      <Card title="Locks and elections">
        <Answer to={locks}>{(page) => <Queues {...page} />}</Answer>
      </Card>
      <Card title="Leases" aside={count}>
        <Answer to={leases}>{(part) => <LeaseList {...part} />}</Answer>
      </Card>
    </>
  );
}

function Queues({ queues, isComplete, next }: Locks): VNode {
  const hasZnodes = (useLive('getOverview').value?.znodes ?? 0) > 0;
  const heads = ['Name', 'State', 'Who', 'In the queue since', 'Token>', 'Lease'];
  if (useMayWrite()) heads.push('Action');
  return (
    <>
      {queues.length === 0 && (
        <NoRows noun="locks" page="from" hasMore={!isComplete || next !== null}>
          No lock is held, and nobody campaigns.
        </NoRows>
      )}
      <Table label="Queues" heads={heads}>
        {queues.map((queue) => (
          <Queue key={`${queue.kind} ${queue.holders} ${queue.name}`} {...queue} />
        ))}
      </Table>
      <Pages param="from" next={next} noun="locks" />
      {!isComplete && (
        <p class="muted">There are too many to show all. Search the keys for a name.</p>
      )}
      {hasZnodes && (
        <p class="muted">
          The locks of ZooKeeper’s clients are not listed. They are{' '}
          <a href={href('keys', { space: 'znodes' })}>znodes</a>.
        </p>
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
              <Now otherwise="may have lost it">
                <Badge tone="good">{kind === 'election' ? 'leads' : 'holds'}</Badge>
              </Now>
            ) : (
              <Now otherwise="was waiting">
                <Badge>waits</Badge>
              </Now>
            )}
          </td>
          <td class="mono wrap holder">
            <a href={href('keys', { key: waiter.key })}>{whoOf(waiter)}</a>
          </td>
          <td>{roughly(waiter.since)}</td>
          <td class="number">{waiter.token}</td>
          <td class="mono">
            {waiter.lease === '0' ? (
              <Badge tone="warn">none: it never expires</Badge>
            ) : (
              idOf(waiter.lease)
            )}
          </td>
          {mayWrite && <td>{at < holders && <Release name={name} holder={waiter} />}</td>}
        </tr>
      ))}
    </>
  );
}

/** Describes the holder or waiter of a lock or a shard by its value, or by its lease, because
 * etcd's clients give a lock no value. */
export function whoOf({ key, value, lease }: Pick<Waiter, 'key' | 'value' | 'lease'>): string {
  return shown(value) || (lease === '0' ? shown(key) : `the owner of lease ${idOf(lease)}`);
}

/** The button and the dialog that release a lock. Only the holder that was shown when the dialog
 * opened is released, never a later holder. */
function Release({ name, holder }: { readonly name: string; readonly holder: Waiter }): VNode {
  const run: Run = async (signal) => {
    await call('releaseLock', { key: textBytes(holder.key), token: holder.token }, signal);
    return 'it is released';
  };
  const dialog = (
    <Confirm title={`Release ${shown(name)}?`} verb="Release" isDangerous run={run}>
      <p>
        It is taken away from <span class="mono">{whoOf(holder)}</span>, and the next in the queue
        gets it at once. Writes with the token {holder.token} fail from then on. Work without that
        fence may go on beside the new holder, and etcd’s clients are not told.
      </p>
      {holder.lease === '0' && (
        <p class="note warn">
          This deletes the key <span class="mono">{shown(holder.key)}</span>. It has no lease, so
          check that it is no other data.
        </p>
      )}
    </Confirm>
  );
  return <Opens dialog={dialog}>Release</Opens>;
}

function LeaseList({ leases, more, count }: Leases): VNode {
  const empty = count > 0 ? 'All leases are on earlier pages.' : 'There are no leases.';
  const heads = ['Lease', 'Time left', 'Keys'];
  return (
    <>
      <Table label="List of leases" heads={heads} empty={empty}>
        {leases.map(({ lease, state }) => (
          <Lease key={lease} id={idOf(lease)} {...state} />
        ))}
      </Table>
      <Pages param="lease" next={more ? idOf(leases.at(-1)?.lease ?? '0') : null} noun="leases" />
    </>
  );
}

function Lease(props: ResponseOf<'getLease'> & { readonly id: string }): VNode {
  const { id, ttlMillis, remainingMillis, keys, more } = props;
  return (
    <tr>
      <th scope="row" class="mono id">
        {id}
      </th>
      <td>
        <Now otherwise="may have ended">
          <meter max={ttlMillis} value={remainingMillis} aria-label={`Time left of ${id}`} />{' '}
          {duration(Math.min(remainingMillis, ttlMillis))} of {duration(ttlMillis)}
        </Now>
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
