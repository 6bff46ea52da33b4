/**
 * The sets of entities, and the entities of one set: by prefix, in pages, or those that are stuck.
 */

import type { VNode } from 'preact';
import { textBytes, utf8Text } from '../../../core/base/text/byte-text.ts';
import { entityHref } from './entity-links.ts';
import { EntityPanel } from './entity-panel.tsx';
import {
  Answer,
  Badge,
  Choice,
  Empty,
  Headline,
  NoRows,
  Pages,
  ReadOnlyNote,
  SearchField,
  Split,
  Table,
  Warnings,
} from './parts.tsx';
import { go, href, hrefWith, useRoute } from './route.ts';
import { type ResponseOf, useLive } from './server.ts';
import { counted, number, shownName, shownText, textOf } from './text.ts';

type EntitySet = ResponseOf<'getEntitySets'>['sets'][number];

const filters: Readonly<Record<string, string>> = { '': 'All', stuck: 'Stuck' };

/** The table of the sets that match the search, also of those whose hosts are all down. */
export function EntitySets(): VNode {
  const { q = '' } = useRoute().params;
  const heads = ['Set', 'Hosts', 'Values>', 'Alarms>', 'Sends>', 'Entities'];
  const table = ({ sets, others }: ResponseOf<'getEntitySets'>): VNode => (
    <>
      {sets.length + others === 0 && <Empty>No entities are hosted or stored.</Empty>}
      <Table label="List of sets" heads={heads}>
        {sets.map((set) => (
          <tr key={set.name}>
            <th scope="row" class="mono">
              <a href={entityHref(set.name)}>{shownText(set.name)}</a>
            </th>
            <td>
              <Hosts {...set} />
            </td>
            <td class="number">{number(set.values)}</td>
            <td class="number">{number(set.alarms)}</td>
            <td class="number">{number(set.sends)}</td>
            <td>
              <a href={href('fleet', { set: utf8Text(set.name), show: 'stuck' })}>
                Find stuck ones
              </a>
            </td>
          </tr>
        ))}
      </Table>
      {others > 0 && <small>The search leaves out {counted(others, 'set')} of entities.</small>}
    </>
  );
  return <Answer to={useLive('getEntitySets', { text: textBytes(q) })}>{table}</Answer>;
}

function Hosts({ hosts, unownedShards }: EntitySet): VNode {
  if (hosts.length === 0) return <Badge tone="bad">no host runs</Badge>;
  return (
    <>
      {counted(hosts.length, 'program')}{' '}
      {unownedShards > 0 && (
        <Badge tone="warn">{counted(unownedShards, 'shard')} without an owner</Badge>
      )}
    </>
  );
}

/** The entities of one set, and the chosen one beside them. */
export function EntitySetView({ set }: { readonly set: string }): VNode {
  const { id = '', show = '' } = useRoute().params;
  const choose = (to: string): void => go({ show: to, from: '' });
  return (
    <>
      <Headline title={`Entities of ${shownText(set)}`}>
        An entity is stuck if a call shows a fault, its alarm or a send to it fails, or one of these
        is ten seconds late. <a href={href('fleet')}>All sets</a>
      </Headline>
      <ReadOnlyNote />
      <div class="toolbar">
        <SearchField label="Beginning of the id" />
        <Choice label="Entities" options={filters} value={show} choose={choose} />
      </div>
      <Split noun="entity" list={<EntityList set={set} />} none={{ id: '' }}>
        {id !== '' && <EntityPanel key={`${set} ${id}`} set={set} id={textOf(id) ?? ''} />}
      </Split>
    </>
  );
}

function EntityList({ set }: { readonly set: string }): VNode {
  const { id: current = '', q = '', from = '', show } = useRoute().params;
  const [prefix, stuck] = [textOf(q) ?? '', show === 'stuck'];
  const list = ({ entities, next, warnings }: ResponseOf<'getEntities'>): VNode => (
    <>
      <Warnings of={warnings.map((why) => `Stuck calls may be missing: ${shownText(why)}.`)} />
      {entities.length === 0 && (
        <NoRows noun={stuck ? 'stuck entities' : 'stored entities'} page="from">
          {stuck ? 'No stuck entity was found.' : 'No entity has stored anything.'}
        </NoRows>
      )}
      {entities.map(({ id, problems }) => (
        <div key={id} class={`line ${utf8Text(id) === current ? 'current' : ''}`}>
          <a class="name hit" href={hrefWith({ id: utf8Text(id) })}>
            {shownName(utf8Text(id))}
            {problems.map((problem) => (
              <small key={problem} class="problem">
                {shownText(problem)}
              </small>
            ))}
          </a>
        </div>
      ))}
      <Pages param="from" next={next && utf8Text(next)} noun="entities" />
      {/* An entity that has stored nothing is in no list, but may run a method. */}
      {q !== '' && !entities.some(({ id }) => id === prefix) && (
        <a class="line" href={hrefWith({ id: q })}>
          Show the entity “{shownName(q)}”
        </a>
      )}
    </>
  );
  const page = useLive('getEntities', { set, prefix, after: textOf(from) ?? '', stuck });
  return (
    <nav class="card tree" aria-label="List of entities">
      <Answer to={page}>{list}</Answer>
    </nav>
  );
}
