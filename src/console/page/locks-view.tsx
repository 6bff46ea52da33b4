/**
 * The view of locks, elections and leases: who holds them, who waits, and since when.
 */

import type { VNode } from 'preact';
import type { LeaseRow, LockRow } from '../backend/messages.js';
import { Answer, Badge, Card, Empty, KeyLink, Table } from './parts.js';
import { href, hrefWith, useRoute } from './route.js';
import { useLive } from './server.js';
import { counted, duration, number, roughly, shown } from './text.js';

const kinds = { lock: 'lock', election: 'election', etcd: 'lock or election of etcd’s API' };

/** The view. */
export function LocksView(): VNode {
  const { from = '' } = useRoute().params;
  const locks = useLive('locks', {});
  const leases = useLive('leases', { from });
  return (
    <>
      <div class="headline">
        <h1>Locks, elections and leases</h1>
        <p>Who holds them, who waits, and since when.</p>
      </div>
      <Card title="Locks and elections">
        <Answer to={locks}>
          {({ rows, isComplete }) => (
            <>
              {rows.length === 0 ? (
                <Empty>No lock is held, and nobody campaigns.</Empty>
              ) : (
                <Table
                  label="Queues"
                  heads={['Name', 'State', 'Who', 'In the queue since', 'Lease']}
                >
                  {rows.map((row) => (
                    <Queue key={`${row.kind} ${row.name}`} row={row} />
                  ))}
                </Table>
              )}
              {!isComplete && (
                <p class="muted">There are too many to show all. Search the keys for a name.</p>
              )}
            </>
          )}
        </Answer>
      </Card>
      <Card
        title="Leases"
        aside={<span class="muted">{counted(leases.value?.count ?? 0, 'lease')}</span>}
      >
        <Answer to={leases}>
          {({ rows, next }) => (
            <>
              {rows.length === 0 ? (
                <Empty>There are no leases.</Empty>
              ) : (
                <Table label="List of leases" heads={['Lease', 'Time left', 'Keys']}>
                  {rows.map((row) => (
                    <Lease key={row.id} row={row} />
                  ))}
                </Table>
              )}
              {next !== null && <a href={hrefWith({ from: next })}>Next leases</a>}
            </>
          )}
        </Answer>
      </Card>
    </>
  );
}

function Queue({ row: { kind, name, holders, length, places } }: { readonly row: LockRow }): VNode {
  return (
    <>
      {places.map(({ key, value, lease, since }, at) => (
        <tr key={key} class={at > 0 ? 'continued' : ''}>
          {at === 0 && (
            <th scope="row" rowSpan={places.length} class="top">
              <span class="mono">{shown(name)}</span>
              <small>
                {kinds[kind]}
                {holders > 1 && ` for ${holders} holders`}
                {length > places.length && `, ${number(length - places.length)} more in the queue`}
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
          <td class="mono wrap">
            <a href={href('keys', { key })}>{value === '' ? '(no name)' : shown(value)}</a>
          </td>
          <td>{roughly(since)}</td>
          <td class="mono">{lease}</td>
        </tr>
      ))}
    </>
  );
}

function Lease({ row }: { readonly row: LeaseRow }): VNode {
  const { id, ttlMillis, remainingMillis, keys, hasMoreKeys } = row;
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
          <div key={key}>
            <KeyLink to={key} />
          </div>
        ))}
        {hasMoreKeys && <small>and more</small>}
        {keys.length === 0 && '–'}
      </td>
    </tr>
  );
}
