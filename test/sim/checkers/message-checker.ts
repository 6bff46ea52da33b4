/**
 * A program that joins, sends numbers and notes what it gets, and the promises of messages: each
 * comes at most once and in order, every lost broadcast is reported to its receiver in time, and
 * the lists of members end equal to the truth.
 */

import type { QuorateError } from '../../../src/core/base/errors.ts';
import { Rng } from '../../../src/core/base/rng.ts';
import type { Client } from '../../../src/service/client/client.ts';
import { connectWith } from '../../../src/service/client/connect.ts';
import { resolveOptions } from '../../../src/service/client/options.ts';
import { simDialer } from '../env/sim-dialer.ts';
import type { SimProcess } from '../env/sim-process.ts';
import type { World } from '../world.ts';
import { demand } from './violation.ts';

export const topics = ['a', 'b', 'c'];

/** The errors of a call that promise that no handler ran, and of a broadcast that it did not
 * leave. */
const notRun = ['NOT_FOUND', 'UNREACHABLE', 'OVERLOADED', 'STOPPING', 'NOT_MEMBER'];

/** Orders what happens in all programs, also within one instant. */
let steps = 0;

interface Sent {
  readonly number: number;
  /** The topic of a broadcast, or the name of the program that was called. */
  readonly to: string;
  readonly step: number;
  outcome: string;
}

export class Talker {
  readonly process: SimProcess;
  readonly host: number;
  readonly topics: readonly string[];
  client: Client | null = null;
  state: 'joining' | 'runs' | 'left' | 'killed' = 'joining';
  readonly sent: Sent[] = [];
  /** The step at which each number of each sender has arrived. */
  readonly got = new Map<string, Map<number, number>>();
  readonly gaps: number[] = [];
  readonly events: string[] = [];
  /** The tag of each member that runs, by the events. */
  readonly members = new Map<string, string | undefined>();
  openFlushes = 0;
  /** The time limit of its calls, milliseconds. */
  timeoutMillis = 5000;
  tag = '0';
  joinedStep = Number.POSITIVE_INFINITY;
  readonly #world: World;
  readonly #last = new Map<string, number>();
  #disorder: string | null = null;

  constructor(world: World, number: number, rng: Rng) {
    this.#world = world;
    this.host = 200 + number;
    this.process = world.newProcess(`talker${number}`);
    this.topics = topics.filter((_, at) => at === number % 3 || rng.below(2) === 0);
    const join = { label: `p${number}`, tags: { at: this.tag } };
    const settings = resolveOptions({ targets: world.addresses(), timeoutMillis: 60_000, join });
    const dialer = simDialer(this, world.network, 1e6);
    const deps = { dialer, clock: this.process, rng: new Rng(rng.uint32()) };
    this.run(() => connectWith(settings, deps).then((client) => this.#joined(client)));
  }

  get name(): string {
    return this.client?.name ?? '';
  }

  run(work: () => unknown): void {
    const { scheduler } = this.#world;
    scheduler.at(scheduler.nowMillis, this.process, work);
  }

  /** Broadcasts the next number to a topic, or calls a program with it. */
  send(to: string, bytes = 0): void {
    this.run(() => {
      if (this.state !== 'runs') return;
      const client = this.client as Client;
      const { timeoutMillis } = this;
      const sent = { number: this.sent.length, to, step: ++steps, outcome: 'open' };
      const data = [sent.number, new Uint8Array(bytes)];
      this.sent.push(sent);
      (topics.includes(to)
        ? client.broadcast(to, data)
        : client.call(to, 'call', data, { timeoutMillis })
      ).then(
        () => Object.assign(sent, { outcome: 'done' }),
        ({ code }: QuorateError) => Object.assign(sent, { outcome: code }),
      );
    });
  }

  /** Begins two flushes, of which the second has to wait for the first. */
  flush(): void {
    this.run(() => {
      for (const flush of [this.client?.flush(), this.client?.flush()]) {
        this.openFlushes += 1;
        void flush?.catch(() => {}).finally(() => --this.openFlushes);
      }
    });
  }

  changeTag(): void {
    this.run(() => {
      if (this.state !== 'runs') return;
      this.tag = `${++steps}`;
      this.client?.setTags({ at: this.tag });
    });
  }

  leave(): void {
    this.state = 'left';
    this.run(() => this.client?.close());
  }

  kill(isDark: boolean): void {
    this.state = 'killed';
    this.process.end();
    this.#world.network.processEnded(this.process, isDark);
  }

  /** Checks what this program has got from another. @throws Violation */
  check(sender: Talker): void {
    demand(this.#disorder === null, () => `${this.name}: ${this.#disorder}`);
    const got = this.got.get(sender.name) ?? new Map<number, number>();
    /** When the next broadcast that has arrived did so. */
    let nextStep = Number.POSITIVE_INFINITY;
    for (const { number, to, step, outcome } of sender.sent.toReversed()) {
      const what = `number ${number} of ${sender.name} (${outcome}) at ${this.name}`;
      const gotStep = got.get(number);
      if (notRun.includes(outcome)) demand(gotStep === undefined, () => `${what} has run`);
      else if (to === this.name) demand(outcome !== 'done' || got.has(number), () => `no ${what}`);
      else if (gotStep !== undefined) nextStep = gotStep;
      else if (this.topics.includes(to) && step > this.joinedStep) {
        // What a program has not seen confirmed before its end may never have reached a server.
        const isExempt = sender.state !== 'runs' && outcome !== 'done';
        const hasEnded = this.state !== 'runs' && nextStep === Number.POSITIVE_INFINITY;
        const isReported = this.gaps.some((gap) => gap > step && gap < nextStep);
        demand(isExempt || hasEnded || isReported, () => `${what} is lost in silence`);
      }
    }
  }

  async #joined(client: Client): Promise<void> {
    this.client = client;
    const handler = ([number]: [number], from: string): void => {
      const last = this.#last.get(from) ?? -1;
      if (number <= last) this.#disorder ??= `number ${number} of ${from} comes after ${last}`;
      this.#last.set(from, number);
      this.got.getOrInsertComputed(from, () => new Map()).set(number, ++steps);
    };
    for (const topic of [...this.topics, 'call']) client.handle(topic, handler);
    client.onGap(() => this.gaps.push(++steps));
    void this.#watch(client);
    // A flush fails while a server is slow, and then promises nothing.
    while (this.state === 'joining') {
      const isKnown = await client.flush().then(
        () => true,
        () => false,
      );
      if (isKnown && this.state === 'joining') [this.state, this.joinedStep] = ['runs', ++steps];
    }
  }

  async #watch(client: Client): Promise<void> {
    for await (const { type, member } of client.watchMembers()) {
      if (member.kind !== 'program') continue;
      this.events.push(`${type} ${member.name}`);
      if (type === 'fail' || type === 'leave') this.members.delete(member.name);
      else this.members.set(member.name, member.tags['at']);
    }
  }
}

/** The first program whose list of members is not the truth, in one line; null: all agree. */
export function wrongList(all: readonly Talker[]): string | null {
  const running = all.filter(({ state }) => state === 'runs');
  const textOf = (pairs: Iterable<unknown>) => [...pairs].map(String).sort().join(' ');
  const truth = textOf(running.map(({ name, tag }) => [name, tag]));
  const wrong = running.find(({ members }) => textOf(members) !== truth);
  return wrong ? `${wrong.name} lists ${textOf(wrong.members)}, but there are ${truth}` : null;
}
