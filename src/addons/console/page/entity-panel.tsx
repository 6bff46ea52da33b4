/**
 * Shows one entity: what it runs, what waits for it, its last error and its storage. It has the
 * actions that end a method, ring the timers, and reload or delete the entity.
 */

import type { VNode } from 'preact';
import { utf8Text } from '../../../core/base/text/byte-text.ts';
import { Confirm, type Run } from './confirm.tsx';
import { entityHref, storageHref } from './entity-links.ts';
import { Answer, Badge, Facts, Now, Opens, Table, useMayWrite, Warnings } from './parts.tsx';
import { href } from './route.ts';
import { call, type ResponseOf, useLive } from './server.ts';
import { counted, duration, moment, number, sentence, shownName, shownText } from './text.ts';

type Entity = ResponseOf<'getEntity'>;
type Timer = Entity['sends'][number];
type Activity = NonNullable<Entity['activity']>;

interface Place {
  readonly set: string;
  readonly id: string;
}

/** The actions: the label of the button, its verb, and its effect. No label says "Cancel", which
 * in a dialog means to do nothing. All but `due` have the names of their methods. */
const actions = {
  cancelEntity: [
    'End method',
    'End the method',
    'This ends the method or alarm that runs when you confirm. It stores nothing, but what it ' +
      'has done outside stays done. Its caller gets an error. An alarm or a send runs again ' +
      'later.',
  ],
  due: [
    'Ring due',
    'Ring',
    'This runs its alarm and the sends to it now, if they are due, have failed, or are held back ' +
      'because they have crashed a host. All others keep their time.',
  ],
  ringEntity: [
    'Ring all',
    'Ring',
    'This runs its alarm and all sends to it now, even those that are due in a month, such as an ' +
      'expiry. It cannot be undone. To run only what is due or has failed, use “Ring due”.',
  ],
  reloadEntity: [
    'Reload',
    'Reload',
    'This unloads it after its present tasks, and its next call reads the storage again. What it ' +
      'has only in memory is lost.',
  ],
  deleteEntity: [
    'Delete',
    'Delete',
    'This deletes its storage, its alarm and the sends to it, after its present tasks. It cannot ' +
      'be undone.',
  ],
} as const;

type Action = keyof typeof actions;

/** The panel of one entity. It follows the entity's changes. */
export function EntityPanel(place: Place): VNode {
  const view = useLive('getEntity', { set: place.set, id: place.id });
  return (
    <>
      <div class="card-head">
        <h2 class="mono">{shownName(utf8Text(place.id))}</h2>
        {useMayWrite() && view.value && <Actions {...place} entity={view.value} />}
      </div>
      <Answer to={view}>{(entity) => <Details {...place} entity={entity} />}</Answer>
    </>
  );
}

function Actions({ set, id, entity }: Place & { readonly entity: Entity }): VNode {
  const isUseful: Readonly<Record<Action, boolean>> = {
    cancelEntity: entity.activity?.running !== null,
    due: [entity.alarm, ...entity.sends].some((timer) => timer !== null && isDue(timer)),
    ringEntity: entity.alarm !== null || entity.sendCount > 0,
    reloadEntity: true,
    deleteEntity: true,
  };
  const button = (action: Action): VNode => {
    const [label, verb, effect] = actions[action];
    const method = action === 'due' ? 'ringEntity' : action;
    const request = { set, id, due: action === 'due' };
    const run: Run = async (signal) => shownText((await call(method, request, signal)).message);
    const subject = shownText(`“${id}” of ${set}`);
    const title = `${verb} ${action === 'cancelEntity' ? 'of ' : ''}${subject}?`;
    const dialog = (
      <Confirm {...{ title, verb, run }} isDangerous={/cancel|ring|delete/.test(action)}>
        <p>{effect}</p>
      </Confirm>
    );
    return (
      <Opens key={action} disabled={entity.owner === null || !isUseful[action]} dialog={dialog}>
        {label}…
      </Opens>
    );
  };
  return <div class="buttons">{(Object.keys(actions) as Action[]).map(button)}</div>;
}

function isDue({ at, failures }: Timer): boolean {
  return failures > 0 || (at ?? 0) <= Date.now();
}

function Details({ set, id, entity }: Place & { readonly entity: Entity }): VNode {
  const { owner, shard, activity, warning, alarm, lastError, damagedKeys } = entity;
  const effect =
    owner === null ? 'Its alarm and sends wait for a host, and actions need one. ' : '';
  const warnings = [
    ...(warning ? [`${sentence(shownText(warning))} ${effect}Only what is stored is shown.`] : []),
    ...damagedKeys.map((key) => `The key ${shownText(key)} cannot be decoded.`),
  ];
  const facts = {
    Owner: owner ? <a href={href('fleet', { q: utf8Text(owner) })}>{shownText(owner)}</a> : 'none',
    Shard: shard,
    'In memory': activity && (activity.isLoaded ? 'yes' : 'no'),
    Alarm: alarm ? <When {...alarm} /> : 'none',
  };
  return (
    <>
      <Warnings of={warnings} />
      <Facts of={facts} />
      {activity && (
        <Now otherwise="what it runs is unknown">
          <Work {...activity} />
        </Now>
      )}
      {lastError && (
        <>
          <h3>Last error</h3>
          <p class={entity.hasRecovered ? 'note' : 'note bad'}>
            {moment(lastError.at)}: {shownText(lastError.message)}
          </p>
          {entity.hasRecovered && <p>A later run has succeeded.</p>}
          {lastError.stack && <Text>{lastError.stack}</Text>}
        </>
      )}
      <Sends {...entity} />
      <Storage {...{ set, id, entity }} />
    </>
  );
}

/** Says what an entity runs, what that waits for, and which calls wait behind it. */
function Work({ running, heldMillis, heldBy, waiting }: Activity): VNode {
  const calls = waiting.map(({ method, calls }) => `${shownText(method)} (${number(calls)})`);
  if (running === null && heldMillis === null && calls.length === 0) {
    return <p class="muted">It runs nothing, and no call waits.</p>;
  }
  const method = `The method ${shownText(running?.method ?? '')}`;
  const task = { call: method, send: `${method}, for a send,` }[running?.kind ?? ''] ?? 'The alarm';
  return (
    <div class="note">
      {running && (
        <p>
          <strong>
            {task} has run for {duration(running.ageMillis)}.
          </strong>
        </p>
      )}
      {running?.awaits.map(({ set, id, method }, at) => (
        <p key={at}>
          It waits for {shownText(method)} of{' '}
          <a href={entityHref(set, id)}>{shownText(`${id} of ${set}`)}</a>.
        </p>
      ))}
      {heldBy && (
        <p>
          The {heldBy.method === null ? 'alarm' : `method ${shownText(heldBy.method)}`} of{' '}
          <a href={entityHref(heldBy.set, heldBy.id)}>
            {shownText(`${heldBy.id} of ${heldBy.set}`)}
          </a>{' '}
          has held it for {duration(heldMillis ?? 0)}. To end that, open that entity.
        </p>
      )}
      {calls.length > 0 && <p>Waiting calls: {calls.join(', ')}.</p>}
    </div>
  );
}

/** When an alarm or a send runs next, and how often it has failed. */
function When({ at, failures, isHeldBack }: Timer): VNode {
  return (
    <>
      {at === null ? 'at once' : moment(at)}{' '}
      {failures > 0 && <Badge tone="bad">{counted(failures, 'failure')}</Badge>}{' '}
      {isHeldBack && <Badge tone="warn">held back after a crash</Badge>}
    </>
  );
}

function Sends({ sends, sendCount }: Entity): VNode | null {
  if (sendCount === 0) return null;
  return (
    <>
      <h3>Sends to it</h3>
      <Table label="List of sends" heads={['Method', 'Argument', 'Runs']}>
        {sends.map((send, at) => (
          <tr key={at}>
            <th scope="row" class="mono">
              {shownText(send.method)}
            </th>
            <td class="mono printed">{shownText(send.argument, true)}</td>
            <td class="wrap">
              <When {...send} />
              {send.error && <small>{shownText(send.error.message)}</small>}
            </td>
          </tr>
        ))}
      </Table>
      {sendCount > sends.length && <small>And {number(sendCount - sends.length)} more.</small>}
    </>
  );
}

function Storage({ set, id, entity }: Place & { readonly entity: Entity }): VNode {
  const { storage, valueCount, alarm, sendCount, damagedKeys } = entity;
  const isUnused = alarm === null && sendCount + damagedKeys.length === 0;
  const empty = isUnused ? 'Nothing is stored under this id.' : 'It stores no values.';
  return (
    <>
      <h3>Storage</h3>
      <Table label="List of values" heads={['Key', 'Value']} empty={empty}>
        {storage.map(({ key, text }) => (
          <tr key={key}>
            <th scope="row" class="mono top wrap">
              <a href={storageHref(set, id, key)}>{shownName(utf8Text(key))}</a>
            </th>
            <td class="mono printed">{shownText(text, true)}</td>
          </tr>
        ))}
      </Table>
      {valueCount > storage.length && (
        <small>And {number(valueCount - storage.length)} more, which Keys has.</small>
      )}
    </>
  );
}

function Text({ children }: { readonly children: string }): VNode {
  // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it
  return <pre tabIndex={0}>{shownText(children, true)}</pre>;
}
