/**
 * Counts suspicions, deaths and changes of leader in the logs of a lab's servers. Without faults,
 * each of them is a false one.
 */

import type { LogLine } from '../support/process/servers.ts';

/** The part of a server's log to examine. Suspicions are only in logs of level `debug`. */
export interface ServerLog {
  readonly name: string;
  readonly lines: readonly LogLine[];
}

/** Number of events over all servers. */
export interface Calls {
  /** A server suspected another by itself: neither it nor a relay got an answer. */
  readonly suspected: number;
  /** A server was notified that it is suspected, and refuted that. */
  readonly refuted: number;
  /** A server declared another dead, by gossip. Counted once for each server that does. */
  readonly dead: number;
  /** A leader declared a member dead for the planner: gossip and its own contact agreed. */
  readonly deadToLeader: number;
  /** A server was elected. */
  readonly elected: number;
  /** A leader stepped down. */
  readonly steppedDown: number;
  /** Each death and each change of leader as text, in chronological order. */
  readonly reported: readonly string[];
}

type Counter = Exclude<keyof Calls, 'reported'>;

/** What a log line counts as; null: nothing. */
function counterOf(line: LogLine, name: string): Counter | null {
  switch (line.msg) {
    case 'a member is suspected to be dead':
      // If the server only believes another one, `by` is the name of that one.
      return line['by'] === name ? 'suspected' : null;
    case 'another server suspected this one, which reported that it is alive':
      return 'refuted';
    case 'a member was declared dead':
      return 'dead';
    case 'member declared dead':
      return 'deadToLeader';
    case 'leader elected':
      return 'elected';
    case 'stepped down':
      return 'steppedDown';
    default:
      return null;
  }
}

/** Counts the events. @param begunAt start of the reported times, wall clock milliseconds. */
export function callsIn(logs: readonly ServerLog[], begunAt: number): Calls {
  const counts: Record<Counter, number> = {
    suspected: 0,
    refuted: 0,
    dead: 0,
    deadToLeader: 0,
    elected: 0,
    steppedDown: 0,
  };
  const events: { readonly time: number; readonly text: string }[] = [];
  for (const { name, lines } of logs) {
    for (const line of lines) {
      const counter = counterOf(line, name);
      if (counter === null) continue;
      counts[counter] += 1;
      if (counter === 'suspected' || counter === 'refuted') continue;
      events.push({ time: Date.parse(line.time), text: `${name}: ${textOf(line)}` });
    }
  }
  const reported = events
    .sort((a, b) => a.time - b.time)
    .map(({ time, text }) => `${((time - begunAt) / 1000).toFixed(1).padStart(6)} s  ${text}`);
  return { ...counts, reported };
}

function textOf({ msg, ...fields }: LogLine): string {
  const reported = ['server', 'by', 'member', 'evidence', 'term', 'reason'].flatMap((field) =>
    fields[field] === undefined ? [] : [`${field} ${String(fields[field])}`],
  );
  return reported.length === 0 ? msg : `${msg} (${reported.join(', ')})`;
}
