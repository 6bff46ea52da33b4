/**
 * The view of what has happened, the newest first.
 */

import type { VNode } from 'preact';
import { Answer, Badge, Choice, Empty, Headline, MissingServers, SearchField } from './parts.tsx';
import { go, useRoute } from './route.ts';
import { type ResponseOf, useLive } from './server.ts';
import { moment, sentence, textOf } from './text.ts';

type TimelineEvent = ResponseOf<'getTimeline'>['events'][number];
type HistoryRow = ResponseOf<'history'>['rows'][number];

const tones: Readonly<Record<string, string>> = { info: 'plain', warn: 'warn', error: 'bad' };

const filters: Readonly<Record<string, string>> = { '': 'All', problems: 'Problems' };

const eventsMax = 1000;

/** The console's view of the timeline, with a filter by text and by level. */
export function TimelineView(): VNode {
  const { show = '', q = '' } = useRoute().params;
  const wanted = (textOf(q) ?? '').toLowerCase();
  const isShown = ({ level, text, detail, servers }: TimelineEvent): boolean =>
    (show === '' || level !== 'info') &&
    `${text} ${detail} ${servers}`.toLowerCase().includes(wanted);
  return (
    <>
      <Headline title="Timeline">
        What the running servers have seen since they started, and all recent changes of members.
      </Headline>
      <div class="toolbar">
        <SearchField label="Filter events" />
        <Choice label="Events" options={filters} value={show} choose={(to) => go({ show: to })} />
      </div>
      <MissingServers of={useLive('getTimeline', { limit: eventsMax }).value?.missing ?? []} />
      <div class="card">
        <Events limit={eventsMax} isShown={isShown} />
      </div>
    </>
  );
}

/** Lists the newest events of the timeline, merged with the changes of the membership. */
export function Events(props: { limit: number; isShown?: (event: TimelineEvent) => boolean }) {
  const { limit, isShown = () => true } = props;
  const history = useLive('history');
  const changes = membershipEvents(history.value?.rows ?? []);
  const list = ({ events }: ResponseOf<'getTimeline'>): VNode => {
    const all = [...events, ...changes].sort((a, b) => a.time - b.time);
    return (
      <>
        <List events={all.slice(-limit).reverse().filter(isShown)} />
        {history.error && (
          <p class="note">Changes of members are not included: {history.error.message}.</p>
        )}
        {limit === eventsMax && all.length >= limit && (
          <p class="note">Older events are only in the logs of the servers.</p>
        )}
      </>
    );
  };
  return <Answer to={useLive('getTimeline', { limit })}>{list}</Answer>;
}

function List({ events }: { readonly events: readonly TimelineEvent[] }): VNode {
  if (events.length === 0) return <Empty>There are no such events.</Empty>;
  return (
    <ol class="events">
      {events.map(({ time, lastTime, level, text, detail, count, servers }, at) => (
        <li key={events.length - at}>
          <time>{moment(time)}</time>
          <span class={`dot ${tones[level]}`} role="img" aria-label={level} />
          <div>
            {text}{' '}
            {count > 1 && (
              <Badge>
                {count} times{lastTime > 0 && `, until ${moment(lastTime)}`}
              </Badge>
            )}
            <small>
              {detail} {reporters(text, servers)}
            </small>
          </div>
        </li>
      ))}
    </ol>
  );
}

/** A sentence that names the servers which reported an event; empty if the event is about its only
 * reporter. */
function reporters(text: string, servers: readonly string[]): string {
  if (servers.every((server) => text.startsWith(`${server} `))) return '';
  return `Reported by ${servers.length > 3 ? `${servers.length} servers` : servers.join(', ')}.`;
}

/** Turns the membership history into events of the timeline. The history is in the replicated
 * state, so unlike other events these outlast a restart. */
function membershipEvents(history: readonly HistoryRow[]): readonly TimelineEvent[] {
  const events: TimelineEvent[] = [];
  let before: HistoryRow | undefined;
  let reason: string | null = null;
  for (const row of history) {
    // A joint change has two entries: the first has the reason, and the second has the result.
    reason ??= row.reason;
    if (row.joint) continue;
    const difference = before === undefined ? null : differenceOf(before, row);
    // A drain or a move of the leadership changes no vote, so its reason is the event's text.
    const [text, detail] =
      difference === '' ? [reason, ''] : [difference, reason && sentence(reason)];
    if (text)
      events.push({
        time: row.timeMillis,
        lastTime: row.timeMillis,
        level: 'info',
        text,
        detail,
        count: 1,
        servers: [],
        term: 0,
      });
    [before, reason] = [row, null];
  }
  return events;
}

function differenceOf(before: HistoryRow, now: HistoryRow): string {
  const all = ({ voters, learners }: HistoryRow) => [...voters, ...learners];
  // A server that replaces its former self has the same name, so each name in `others` cancels only
  // one equal name.
  const without = (names: readonly string[], others: readonly string[]): readonly string[] => {
    const left = [...others];
    return names.filter((name) => !left.includes(name) || !left.splice(left.indexOf(name), 1));
  };
  const removed = without(all(before), all(now));
  const changes = {
    joined: without(all(now), all(before)),
    'got a vote': without(now.voters, before.voters),
    'lost the vote': without(without(before.voters, now.voters), removed),
    // The word "left" is avoided, because in `quorate members --watch` it means that a server was
    // stopped.
    [removed.length > 1 ? 'are no longer members' : 'is no longer a member']: removed,
  };
  return Object.entries(changes)
    .filter(([, names]) => names.length > 0)
    .map(([what, names]) => `${new Intl.ListFormat('en-GB').format(names)} ${what}`)
    .join('; ');
}
