/**
 * The events of members, as a program at one server reads them. Each event must fit the ones before
 * it: no member joins twice, or recovers without having failed. Once faults have ended or stand
 * still, the events must add up to the truth: exactly the members that the server can reach are
 * there, each with its present tags.
 */

import type { Clock } from '../../../src/core/base/clock.ts';
import {
  type ClusterMember,
  type MemberEvent,
  ToldMembers,
} from '../../../src/service/proto/client/member-events.ts';
import type { Service } from '../../../src/service/serving/service.ts';
import { demand } from './violation.ts';

/** The reader pauses this long after every third event, milliseconds, so that it falls behind. */
const pauseMillis = 150;

/** For each type of event, what the reader may have known of the member before. */
const mayFollow = {
  join: ['absent'],
  update: ['alive'],
  fail: ['alive'],
  recover: ['dead'],
  leave: ['alive', 'dead'],
} as const;

/** The program at one run of a server: it sets a tag, and reads the events. */
export class MemberEventsChecker {
  readonly events: MemberEvent[] = [];
  /** The present value of the server's tag. */
  tag = '';
  readonly #service: Service;
  readonly #clock: Clock;
  readonly #told = new ToldMembers();
  #isPaused = false;

  constructor(service: Service, clock: Clock) {
    this.#service = service;
    this.#clock = clock;
    service.roster.onChanged(() => this.#read());
    this.changeTag();
  }

  changeTag(): void {
    this.tag = `${this.#clock.wallMillis()}`;
    this.#service.node.setTags({ at: this.tag });
  }

  /**
   * How the events differ from the truth, in one line; null: they agree.
   * @param truth the tag of each member that this server can reach, by name
   * @throws Violation if an event does not fit the earlier ones
   */
  difference(truth: ReadonlyMap<string, string>): string | null {
    const known = new Map<string, ClusterMember>();
    for (const { type, member } of this.events) {
      const before = known.get(member.name)?.health ?? 'absent';
      const fits = mayFollow[type].some((one) => one === before);
      demand(fits, () => `an event ${type} of ${member.name}, which was ${before}`);
      if (type === 'leave') known.delete(member.name);
      else known.set(member.name, { ...member, health: type === 'fail' ? 'dead' : 'alive' });
    }
    for (const name of new Set([...known.keys(), ...truth.keys()])) {
      const member = known.get(name);
      const tag = member?.health === 'alive' ? member.tags['at'] : undefined;
      if (tag === truth.get(name)) continue;
      return `${name} runs with tag ${truth.get(name)}, but its events say ${tag}`;
    }
    return null;
  }

  #read(): void {
    const { members } = this.#service.roster;
    if (members.ok) this.#told.update({ members: members.value, programs: [], isWhole: true });
    while (!this.#isPaused) {
      const event = this.#told.next();
      if (event === null) return;
      this.#isPaused = this.events.push(event) % 3 === 0;
      if (!this.#isPaused) continue;
      this.#clock.after(pauseMillis, () => {
        this.#isPaused = false;
        this.#read();
      });
    }
  }
}

/** A server with its program. */
interface Reading {
  readonly name: string;
  readonly server: { readonly memberEvents: MemberEventsChecker | null } | null;
}

/** The first server of `hosts` whose events say anything else than that exactly these run, in one
 * line; null: all agree with the truth. */
export function wrongMemberEvents(hosts: readonly Reading[]): string | null {
  const truth = new Map(hosts.map(({ name, server }) => [name, server?.memberEvents?.tag ?? '']));
  for (const { name, server } of hosts) {
    const difference = server?.memberEvents?.difference(truth);
    if (difference !== null) return `at ${name}: ${difference ?? 'it does not run'}`;
  }
  return null;
}
