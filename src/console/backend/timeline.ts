/**
 * Remembers what has happened, as far as this server has seen it. Its source is the server's log,
 * whatever level is set for it, so the two never disagree. The log contains no keys or values.
 *
 * Invariant: it keeps at most `eventsMax` events of limited length. An event that repeats is
 * counted, so a flood of it does not push out the others.
 */

import type { Clock } from '../../base/clock.js';
import type { Log, LogFields } from '../../base/log.js';
import type { TimelineEvent } from '../../generated/quorate/console/v1/console.js';
import type { ClusterStatus, MemberStatus } from '../../wire/client/client-messages.js';
import { describeEvent } from './event-sentences.js';

/** Most events that are kept. */
const eventsMax = 1000;

const charsMax = 400;

/** An event repeats if it is among this many of the newest. */
const repeatsWithin = 4;

/** Changes that every busy server makes often, and those that the console shows in another way. */
const routine: ReadonlySet<string> = new Set([
  'membership',
  'leader elected',
  'ready to serve client requests',
  'log applied',
  'bootstrap record signed',
  'member is alive again',
]);

type Level = 'info' | 'warn' | 'error';

/** Events that matter more to an operator than their level in the log says. */
const levels: ReadonlyMap<string, Level> = new Map([
  ['a member is suspected to be dead', 'warn'],
  ['a member was declared dead', 'error'],
  ['a suspected member is alive', 'info'],
]);

export class Timeline {
  /** Changes with each event. */
  stamp = 0;
  /** Null until the server has a replica. */
  status: (() => ClusterStatus) | null = null;
  readonly #clock: Clock;
  readonly #events: TimelineEvent[] = [];
  #leader = { name: '', term: 0 };
  /** By member id, as last seen. */
  #members = new Map<number, MemberStatus>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The oldest first. */
  get events(): readonly TimelineEvent[] {
    return this.#events;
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

  /** Notes what other members report about themselves. Only their own logs have that. */
  look({ members, self }: ClusterStatus): void {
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
    if (event === 'role changed') this.#roleChanged(fields);
    else if (shown !== 'debug' && !routine.has(event)) {
      this.#add(shown, ...describeEvent(event, fields));
    }
  }

  #roleChanged({ leader: name, term, hasLeader }: LogFields): void {
    const former = this.#leader;
    if (hasLeader !== true || term === former.term) return;
    this.#leader = { name: String(name), term: Number(term) };
    // The replica is in the middle of a step.
    this.#clock.afterTurn(() => {
      const member = this.status?.().members.find((one) => one.name === former.name);
      const why = former.term === 0 ? '' : ` ${whyReplaced(former.name, member, name)}`;
      this.#add('info', `${name} is the leader`, `It was elected for term ${term}.${why}`);
    });
  }

  #add(level: Level, whole: string, wholeDetail = ''): void {
    const [text, detail] = [whole.slice(0, charsMax), wholeDetail.slice(0, charsMax)];
    const events = this.#events;
    const at = events.findLastIndex((event) => event.text === text);
    // Rejected connections differ only in their details. Elections must not be joined.
    const isRepeat =
      at >= Math.max(0, events.length - repeatsWithin) &&
      (level !== 'info' || events[at]?.detail === detail);
    const count = isRepeat ? (events.splice(at, 1)[0]?.count ?? 0) + 1 : 1;
    events.push({ time: this.#clock.wallMillis(), level, text, detail, count });
    if (events.length > eventsMax) events.shift();
    this.stamp += 1;
  }
}

function whyReplaced(name: string, member: MemberStatus | undefined, leader: unknown): string {
  if (name === leader) return 'It led before, and had lost contact with the majority.';
  if (member === undefined) return `The former leader ${name} is no member any more.`;
  if (member.health === 'left') return `The former leader ${name} was stopped.`;
  if (member.silentMillis !== 0) return `The connection to the former leader ${name} was lost.`;
  return `The former leader ${name} handed over, or its heartbeats did not arrive in time.`;
}
