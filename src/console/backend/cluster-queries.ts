/**
 * Answers the console's queries about the servers: their state, their past and their load.
 */

import type { HistoryRow } from '../../wire/client/client-messages.js';
import { statusForRemote } from '../../wire/client/remote-view.js';
import { type Answers, operate } from './context.js';
import type { TimelineEvent } from './messages.js';
import { eventsMax } from './timeline.js';

/** By their names. */
export const clusterQueries: Answers<'cluster' | 'plan' | 'policy' | 'timeline' | 'load'> = {
  cluster: {
    isAboutServers: true,
    answer: (_, { replica, mayWrite, isSignedIn, isOnThisHost }) => {
      const status = isOnThisHost ? replica.status() : statusForRemote(replica.status());
      const data = replica.usages().find(({ name }) => name === 'state') ?? null;
      const znodes = replica.znodes?.zxid ? replica.znodes.tree.totals.count : 0;
      return { ...replica.details(), status, znodes, mayWrite, isSignedIn, data };
    },
  },
  plan: {
    isAboutServers: true,
    answer: async (_, { replica }) => (await operate(replica, { type: 'plan' }, 'plan')).plan,
  },
  policy: {
    isAboutServers: true,
    stamp: ({ replica }) => replica.appliedIndex,
    answer: async (_, { replica }) => (await operate(replica, { type: 'policy' }, 'policy')).policy,
  },
  timeline: {
    isAboutServers: true,
    stamp: ({ timeline, replica }) =>
      `${timeline.stamp} ${replica.state?.members.history.at(-1)?.index}`,
    answer: async (args, { replica, timeline }) => {
      const limit = args.whole('limit', eventsMax);
      const isMember = replica.state !== null;
      const rows = isMember ? (await operate(replica, { type: 'history' }, 'history')).rows : [];
      const all = [...timeline.events, ...membershipEvents(rows)];
      return all
        .sort((a, b) => a.time - b.time)
        .slice(-limit)
        .reverse();
    },
  },
  load: {
    isAboutServers: true,
    stamp: ({ load }) => load.stamp,
    answer: (args, { load }) => load.recent(args.whole('minutes', 360)),
  },
};

/** The changes of members are in the replicated state, so they outlast a restart. */
function membershipEvents(history: readonly HistoryRow[]): readonly TimelineEvent[] {
  const events: TimelineEvent[] = [];
  let before: HistoryRow | undefined;
  let reason: string | null = null;
  for (const row of history) {
    // The first half of a joint change has the reason, and the second the result.
    reason ??= row.reason;
    if (row.joint) continue;
    const text = before === undefined ? '' : differenceOf(before, row);
    if (text !== '') {
      events.push({ time: row.timeMillis, level: 'info', text, detail: reason, count: 1 });
    }
    [before, reason] = [row, null];
  }
  return events;
}

function differenceOf(before: HistoryRow, now: HistoryRow): string {
  const all = ({ voters, learners }: HistoryRow) => [...voters, ...learners];
  // A server that replaces its former self has the same name, so each name counts only once.
  const without = (names: readonly string[], others: readonly string[]): readonly string[] => {
    const left = [...others];
    return names.filter((name) => !left.includes(name) || !left.splice(left.indexOf(name), 1));
  };
  const removed = without(all(before), all(now));
  const changes = {
    joined: without(all(now), all(before)),
    'got a vote': without(now.voters, before.voters),
    'lost the vote': without(without(before.voters, now.voters), removed),
    left: removed,
  };
  return Object.entries(changes)
    .filter(([, names]) => names.length > 0)
    .map(([what, names]) => `${names.join(' and ')} ${what}`)
    .join(', ');
}
