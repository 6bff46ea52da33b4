/**
 * The timeline remembers what has happened, as far as this server has seen it. The source is the
 * server's log, whatever log level is set, so the two never disagree. The log contains no keys or
 * values. The console merges the timelines of all members, because a server cannot see its own
 * death.
 *
 * Invariants: an event keeps its time, its place and its words, until it is the oldest of
 * `eventsMax`. Only a flood is counted instead of listed, so that it does not push out the others.
 */

import type { Clock } from '../../../core/base/clock.ts';
import type { Log, LogFields } from '../../../core/base/log.ts';
import { encode } from '../../../core/wire/protobuf.ts';
import { TimelineEvent } from '../../../proto/generated/quorate/console/v1/console.ts';
import type { ClusterStatus, MemberStatus } from '../../../service/proto/client/client-messages.ts';
import { describeEvent } from './event-sentences.ts';

/** The most events that the timeline keeps. Beyond the limit, the oldest is dropped. */
const eventsMax = 1000;

const charsMax = 400;

/** A heading floods the timeline once `floodEvents` of the newest `floodWithin` events have it. */
const floodEvents = 10;
const floodWithin = 40;

/** After a pause of this length, a flood is counted anew, milliseconds. */
const floodPauseMillis = 10 * 60_000;

/** The log messages about operators. Their order matters, so only an unbroken run of equal ones
 * is counted, such as the steps of an import. */
const ofOperators = /^an operator |^a request from the console /;

/** The most bytes of events in the answer of one member. `answersBytesMax` is the limit for all
 * members together. A message between servers holds 256 KiB, and merging blocks the event loop. */
const answerBytesMax = 128 * 1024;
const answersBytesMax = 512 * 1024;

/** Equal reports of different servers are one event if their times are this close, milliseconds.
 * Gossip takes a few seconds to reach all servers, and their clocks differ. */
const sameWithinMillis = 10_000;

/** The log messages that the timeline leaves out: routine events, and events that the console shows
 * in another way. */
const routine: ReadonlySet<string> = new Set([
  'membership',
  'leader elected',
  'ready to serve client requests',
  'log applied',
  'bootstrap record signed',
  'member is alive again',
]);

/** The headings of the events in which servers report that another one does not answer. */
const ofGossip = /^\S+ (?:is suspected|has failed)$/;

/** Ends the details of an election by a server that does not know why it was held. */
const ledBefore = ' led before.';

type Level = 'info' | 'warn' | 'error';

/** Events that matter more to an operator than their level in the log says. */
const levels: ReadonlyMap<string, Level> = new Map([
  ['a member is suspected to be dead', 'warn'],
  ['a member was declared dead', 'error'],
  ['a suspected member is alive', 'info'],
]);

export class Timeline {
  /** Returns the cluster's status, to explain a change of leader; null until the server has a
   * replica. */
  status: (() => ClusterStatus) | null = null;
  readonly #clock: Clock;
  readonly #events: TimelineEvent[] = [];
  /** Whether the log has said that this server has known no leader since its start. */
  #isSeeking = false;
  #leader = { name: '', term: 0 };
  /** The last term that a transfer has begun in which this server took part, on either side. */
  #handedTerm = 0;
  /** Whether this server has asked for pre-votes, which it does before every other candidacy. */
  #isPreCandidate = false;
  /** The status of each member at the last call of `observe`, by member id. */
  #members = new Map<number, MemberStatus>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The events that are kept, the oldest first. */
  get events(): readonly TimelineEvent[] {
    return this.#events;
  }

  /**
   * The newest events, as this server reports them to the console of any member.
   * @param limit the most events; 0: as many as fit into the answer
   */
  report(limit: number, server: string, members: number): readonly TimelineEvent[] {
    const named = (text: string): string => text.replace(/\bthis server\b/gi, () => server);
    const events: TimelineEvent[] = [];
    let bytesLeft = Math.min(answerBytesMax, answersBytesMax / members);
    for (const own of this.#events.slice(-limit).reverse()) {
      const event = { ...own, text: named(own.text), detail: named(own.detail), servers: [server] };
      bytesLeft -= encode(TimelineEvent, event).length;
      if (bytesLeft < 0) break;
      events.push(event);
    }
    return events.reverse();
  }

  /** Returns a log that writes to this timeline too. */
  tee(log: Log): Log {
    const write = (level: Level | 'debug') => (fields: LogFields, event: string) => {
      log[level](fields, event);
      this.#logged(level, fields, event);
    };
    return {
      error: write('error'),
      warn: write('warn'),
      info: write('info'),
      debug: write('debug'),
    };
  }

  /** Adds events for what other members report by gossip: a stop, a restart, or a change of their
   * disk. This server's own log has no lines about these. */
  observe({ members, self }: ClusterStatus): void {
    for (const { memberId, name, disk, health } of members) {
      const before = this.#members.get(memberId);
      if (memberId === self.memberId || before === undefined) continue;
      if (health === 'left' && before.health !== 'left') this.#add('info', `${name} was stopped`);
      if (health === 'alive' && before.health === 'left') this.#add('info', `${name} runs again`);
      if (disk === null || disk === (before.disk ?? 'well')) continue;
      const state = {
        well: 'is well again',
        slow: 'is slow',
        full: 'is full',
        failed: 'has failed',
      };
      this.#add(disk === 'well' ? 'info' : 'warn', `The disk of ${name} ${state[disk]}`);
    }
    this.#members = new Map(members.map((member) => [member.memberId, member]));
  }

  #logged(level: Level | 'debug', fields: LogFields, event: string): void {
    const shown = levels.get(event) ?? level;
    if (event === 'transfer given up') this.#handedTerm = 0;
    if (event === 'role changed') this.#roleChanged(fields);
    else if (event === 'transfer begun') this.#handedTerm = this.#leader.term + 1;
    else if (event === 'campaign') {
      if (!fields['preVote'] && !this.#isPreCandidate) this.#handedTerm = Number(fields['term']);
      this.#isPreCandidate = fields['preVote'] === true;
    } else if (shown !== 'debug' && !routine.has(event)) {
      const [text, detail] = this.#describe(event, fields);
      this.#add(shown, text, detail, { isOrdered: ofOperators.test(event) });
    }
  }

  /** A server that starts knows no leader, even if the cluster has one. It cannot tell that from an
   * outage, so its events get headings that are true of both. */
  #describe(event: string, fields: LogFields): readonly [string, string] {
    const [text, detail] = describeEvent(event, fields);
    if (fields['lastLeader'] === null) {
      this.#isSeeking = true;
      return ['This server has not found a leader since its start', `${text}. ${detail}`.trim()];
    }
    if (event !== 'there is a leader again' || !this.#isSeeking) return [text, detail];
    this.#isSeeking = false;
    return ['This server has found a leader', detail];
  }

  #roleChanged({ leader: name, term, hasLeader }: LogFields): void {
    const former = this.#leader;
    if (hasLeader === true) this.#isPreCandidate = false;
    if (hasLeader !== true || term === former.term) return;
    this.#leader = { name: String(name), term: Number(term) };
    // The status is read after this turn of the event loop, because the replica logs in the middle
    // of a step.
    this.#clock.afterTurn(() => {
      const why =
        former.term === 0 ? this.#whenLearned(name) : this.#whyReplaced(former.name, name, term);
      const detail = `It was elected for term ${term}. ${why}`.trim();
      this.#add('info', `${name} is the leader`, detail, { term: Number(term) });
    });
  }

  /** The first leader of which a server learns may have been elected long before. */
  #whenLearned(leader: unknown): string {
    return this.status?.().self.name === leader ? '' : 'That may have been earlier.';
  }

  /** Only the former leader and the new one know whether there was a transfer. */
  #whyReplaced(former: string, leader: unknown, term: unknown): string {
    const { members = [], self } = this.status?.() ?? {};
    const member = members.find((one) => one.name === former);
    const it = `The former leader ${former}`;
    if (former === leader) return 'It led before, and had lost contact with the majority.';
    if (member?.health === 'left') return `${it} was stopped.`;
    if (this.#handedTerm === term) return `${it} handed over.`;
    if (self?.name !== leader) return `${former}${ledBefore}`;
    if (member === undefined) return `${it} is no member any more.`;
    if (member.silentMillis !== 0) return `The connection to the former leader ${former} was lost.`;
    return `${it} fell silent: it froze or was overloaded, or the network failed.`;
  }

  #add(level: Level, text: string, detail = '', { term = 0, isOrdered = false } = {}): void {
    const time = this.#clock.wallMillis();
    const words = { text: shortened(text), detail: shortened(detail) };
    const event = { ...words, time, lastTime: time, level, count: 1, servers: [], term };
    const events = this.#events;
    const at = term === 0 ? this.#floodOf(event, isOrdered) : -1;
    const flood = events[at];
    if (flood) events[at] = { ...flood, count: flood.count + 1, lastTime: time };
    else if (events.push(event) > eventsMax) events.shift();
  }

  /** The position of the event that counts the flood to which `event` belongs; -1: there is
   * none. */
  #floodOf({ text, detail, time }: TimelineEvent, isOrdered: boolean): number {
    const isAlike = (one: TimelineEvent): boolean =>
      one.text === text && (!isOrdered || one.detail === detail);
    const recent = this.#events.slice(-(isOrdered ? floodEvents : floodWithin));
    const alike = recent.filter(isAlike);
    const newest = alike.at(-1);
    if (newest === undefined || alike.length < floodEvents) return -1;
    return time - newest.lastTime < floodPauseMillis ? this.#events.lastIndexOf(newest) : -1;
  }
}

function shortened(text: string): string {
  return text.length > charsMax ? `${text.slice(0, charsMax - 1).toWellFormed()}…` : text;
}

/** Merges the timelines of the members, the oldest event first. An event that several members have
 * reported appears once, with the time and the details of the first report. An election has the
 * details of its winner, or else of a server that knows its reason. */
export function clusterEvents(reports: readonly TimelineEvent[]): readonly TimelineEvent[] {
  const events: TimelineEvent[] = [];
  /** The position of the newest event of each kind. */
  const newest = new Map<string, number>();
  for (const report of reports.toSorted((a, b) => a.time - b.time)) {
    const { time, lastTime, text, detail, count, servers, term } = report;
    // The details of an election or a suspicion depend on which server saw it. Other events with
    // different details are different events.
    const kind = `${text}\n${term}\n${term > 0 || ofGossip.test(text) ? '' : detail}`;
    const at = newest.get(kind) ?? -1;
    const first = events[at];
    // Reports of the same election match at any distance in time, because a server that starts
    // learns of the last election, however long ago that was.
    const isSame =
      first !== undefined &&
      (term > 0 || time - first.time <= sameWithinMillis) &&
      !servers.some((server) => first.servers.includes(server));
    if (isSame) {
      const all = [...first.servers, ...servers].sort();
      const isBetter = text.startsWith(`${servers[0]} is`) || first.detail.endsWith(ledBefore);
      events[at] = {
        ...first,
        ...(term > 0 && isBetter && { detail }),
        count: Math.max(first.count, count),
        lastTime: count > first.count ? lastTime : first.lastTime,
        servers: all,
      };
    } else newest.set(kind, events.push(report) - 1);
  }
  return events;
}
