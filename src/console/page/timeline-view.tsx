/**
 * The view of what has happened, the newest first.
 */

import type { VNode } from 'preact';
import type { TimelineEvent } from '../backend/messages.js';
import { Answer, Badge, Choice, Empty } from './parts.js';
import { go, useRoute } from './route.js';
import { useLive } from './server.js';
import { bytesOf, moment, textOf } from './text.js';

const tones = { info: 'plain', warn: 'warn', error: 'bad' } as const;

/** The view. */
export function TimelineView(): VNode {
  const { show = '', q = '' } = useRoute().params;
  const timeline = useLive('timeline', { limit: 1000 });
  const wanted = textOf(q) ?? '';
  const isShown = ({ level, text, detail }: TimelineEvent): boolean =>
    (show === '' || level !== 'info') &&
    `${text} ${detail}`.toLowerCase().includes(wanted.toLowerCase());
  return (
    <>
      <div class="headline">
        <h1>Timeline</h1>
        <p>What this server has seen since its start, and all recent changes of members.</p>
      </div>
      <div class="toolbar">
        <input
          type="search"
          aria-label="Filter events"
          placeholder="Filter events"
          value={wanted}
          onInput={(event) => go({ q: bytesOf(event.currentTarget.value) }, false)}
        />
        <Choice
          label="Events"
          options={[
            ['', 'All'],
            ['problems', 'Problems'],
          ]}
          value={show}
          choose={(value) => go({ show: value })}
        />
      </div>
      <div class="card">
        <Answer to={timeline}>{(events) => <Events events={events.filter(isShown)} />}</Answer>
      </div>
    </>
  );
}

/** A list of events. */
export function Events({ events }: { readonly events: readonly TimelineEvent[] }): VNode {
  if (events.length === 0) return <Empty>There are no such events.</Empty>;
  return (
    <ol class="events">
      {events.map(({ time, level, text, detail, count }, at) => (
        <li key={events.length - at}>
          <time>{moment(time)}</time>
          <span class={`dot ${tones[level]}`} role="img" aria-label={level} />
          <div>
            {text} {count > 1 && <Badge>{count} times</Badge>}
            <small>{detail}</small>
          </div>
        </li>
      ))}
    </ol>
  );
}
