/**
 * The view of the fleet: the programs with their tags, and who owns which shards and entities.
 */

import type { VNode } from 'preact';
import { textBytes, utf8Text } from '../../../core/base/text/byte-text.ts';
import { EntitySets, EntitySetView } from './entities-view.tsx';
import { entitiesPrefix } from './entity-keys.ts';
import { whoOf } from './locks-view.tsx';
import {
  Answer,
  Badge,
  Card,
  Headline,
  Health,
  NoRows,
  Now,
  Pages,
  SearchField,
  Table,
} from './parts.tsx';
import { href, hrefWith, useRoute } from './route.ts';
import { type ResponseOf, useLive } from './server.ts';
import { counted, moment, number, runs, shown, shownName, textOf } from './text.ts';

type Fleet = ResponseOf<'getFleet'>;
type Shards = ResponseOf<'getShards'>;

/** The link that narrows the view to one program. */
const only = (name: string): string => hrefWith({ q: name, from: '', shards: '' });

/** The console's view of programs, shards and entities. */
export function FleetView(): VNode {
  const { set } = useRoute().params;
  return set ? <EntitySetView set={textOf(set) ?? ''} /> : <Overview />;
}

function Overview(): VNode {
  const { q = '', from = '', shards: set = '', key = '' } = useRoute().params;
  const text = textBytes(q);
  const fleet = useLive('getFleet', { text, from: textBytes(from) });
  const shards = useLive('getShards', { text, from: textBytes(set), key: textBytes(key) });
  const count = <span class="muted">{fleet.value && counted(fleet.value.count, 'member')}</span>;
  return (
    <>
      <Headline title="Fleet">
        Which programs run, and what each of them owns. Slow programs are in{' '}
        <a href={href('top')}>Top</a>.
      </Headline>
      <div class="toolbar">
        <SearchField label="Program, tag, owner or set" />
      </div>
      <Card title="Sets of entities">
        <EntitySets />
      </Card>
      <Card title="Programs and servers" aside={count}>
        <Answer to={fleet}>{(page) => <Members {...page} />}</Answer>
      </Card>
      <Card title="Shards" aside={<SearchField label="Find a key or an entity’s id" param="key" />}>
        <Answer to={shards}>{(page) => <Sets {...page} />}</Answer>
      </Card>
    </>
  );
}

function Members({ members, next }: Fleet): VNode {
  const heads = ['Name', 'Kind', 'State', 'Started', 'Tags'];
  return (
    <>
      {members.length === 0 && (
        <NoRows noun="programs" page="from">
          No program runs.
        </NoRows>
      )}
      <Table label="List of programs" heads={heads}>
        {members.map(({ name, server, user, health, startedAt, tags }) => (
          <tr key={name}>
            <th scope="row" class="mono">
              <a href={only(utf8Text(name))}>{shownName(utf8Text(name))}</a>
            </th>
            <td>
              {server ? 'program' : 'server'}
              {server && <small>connected to {server}</small>}
              {server && user !== null && <small>user {shownName(utf8Text(user))}</small>}
            </td>
            <td>
              <Health tone={health === 'alive' ? 'good' : health === 'dead' ? 'bad' : 'plain'}>
                {health === 'left' ? 'stopped' : health}
              </Health>
            </td>
            <td>{startedAt > 0 ? moment(startedAt) : '–'}</td>
            <td class="wrap mono">{shown(utf8Text(tags)) || '–'}</td>
          </tr>
        ))}
      </Table>
      <Pages param="from" next={next} noun="programs" />
    </>
  );
}

function Sets({ sets, next, others }: Shards): VNode {
  return (
    <>
      {sets.length === 0 && (
        <NoRows noun="shards" page="shards" hasMore={next !== null}>
          No running program owns shards.
        </NoRows>
      )}
      {sets.map((one) => (
        <ShardSet key={one.name} {...one} />
      ))}
      {others > 0 && <small>The search leaves out {counted(others, 'set')}.</small>}
      <Pages param="shards" next={next} noun="sets" />
    </>
  );
}

function ShardSet(set: Shards['sets'][number]): VNode {
  const { name, count, owners, free, keyShard, keyOwner } = set;
  const { key = '' } = useRoute().params;
  const hasEntities = name.startsWith(entitiesPrefix);
  const title = shown(hasEntities ? name.slice(entitiesPrefix.length) : name);
  return (
    <div class="entry">
      <h3>
        <span class="mono">{title}</span> {hasEntities && <Badge>entities</Badge>}{' '}
        <Badge>{counted(count, 'shard')}</Badge>{' '}
        {free > 0 && <Badge tone="warn">{number(free)} without an owner</Badge>}{' '}
        <Now otherwise="the owners may have lost them" />
      </h3>
      {keyShard !== null && (
        <p class="note">
          “{shown(key)}” belongs to shard {keyShard}, which{' '}
          {keyOwner ? `${whoOf(keyOwner)} owns` : 'has no owner'}.{' '}
          {hasEntities && (
            <a href={href('fleet', { set: name.slice(entitiesPrefix.length), id: key })}>
              Show this entity
            </a>
          )}
        </p>
      )}
      <Table label={`Owners of ${shown(name)}`} heads={['Owner', 'Count>', 'Shards']}>
        {owners.map((owner) => (
          <tr key={owner.lease}>
            <th scope="row" class="mono">
              <a href={href('keys', { key: owner.key })}>{whoOf(owner)}</a>{' '}
              {owner.isLeaving && <Badge>leaving</Badge>}
              {owner.isGuess && (
                <small>This may be another program: its value does not name one.</small>
              )}
            </th>
            <td class="number">{number(owner.shards.length)}</td>
            <td class="wrap">{runs(owner.shards.toSorted((a, b) => a - b)) || '–'}</td>
          </tr>
        ))}
      </Table>
    </div>
  );
}
