/**
 * `make bench-entities`: three servers, three joined programs that host counters, and a client that
 * only calls. Each counter has an alarm, and each result is checked.
 *
 * ONLY chooses among changes, rate and many. SECONDS (5) is the time of each rate, and ENTITIES
 * (100,000) the larger of the two sizes.
 */

import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { Client } from '../../src/index.ts';
import { CalledProcess } from '../support/process/called-process.ts';
import { withServers } from '../support/process/servers.ts';
import { describeMachine, machineLines } from './machine.ts';
import { Settings } from './settings.ts';

const settings = new Settings(process.env);
const parts = settings.some('ONLY', ['changes', 'rate', 'many']);
const seconds = settings.whole('SECONDS', 5);
const most = settings.whole('ENTITIES', 100_000);
settings.endIfFaulty('bench-entities');

const program = fileURLToPath(new URL('entity-host.mjs', import.meta.url));

interface HostCalls {
  start: { ask: { targets: readonly string[]; name: string }; give: undefined };
  stop: { ask: null; give: undefined };
}

type Methods = {
  add(state: unknown, amount: number): number;
  transfer(state: unknown, to: string): void;
};

/** One set of counters, with its hosts. */
class Counters implements AsyncDisposable {
  readonly hosts: CalledProcess<HostCalls>[] = [];
  readonly #start: HostCalls['start']['ask'];
  readonly #entities;

  constructor(client: Client, targets: readonly string[], name: string) {
    this.#start = { targets, name };
    this.#entities = client.entities<unknown, Methods>(name);
  }

  add(id: number): Promise<number> {
    return this.#entities.get(String(id)).add(1);
  }

  transfer(from: number, to: number): Promise<void> {
    return this.#entities.get(String(from)).transfer(String(to));
  }

  async grow(count = 1): Promise<void> {
    const hosts = Array.from({ length: count }, () => {
      return new CalledProcess<HostCalls>([process.execPath, program]);
    });
    this.hosts.push(...hosts);
    await Promise.all(hosts.map((host) => host.call('start', this.#start)));
  }

  /** Ends the oldest host. */
  async shrink(how: 'stop' | 'kill'): Promise<void> {
    const host = this.hosts.shift();
    if (how === 'stop') await host?.call('stop', null);
    await host?.kill();
  }

  /** Resolves when every shard has an owner. */
  ready(): Promise<void> {
    return this.#entities.ready();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#entities.close(), ...this.hosts.map((host) => host.kill())]);
  }
}

function show(what: string, value: number): void {
  console.log(`  ${what.padEnd(56)}${value.toFixed(0).padStart(8)}`);
}

/** Calls 32 counters, each every 20 ms, during a change. */
async function during(counters: Counters, what: string, change: () => Promise<void>) {
  const seen = { calls: 0, failed: 0, wrong: 0, longest: 0 };
  let isOver = false;
  const sums = await Promise.all(Array.from({ length: 32 }, (_, id) => counters.add(id)));
  const loops = sums.map(async (first, id) => {
    for (let sum = first; !isOver; seen.calls++, await pause(20)) {
      const began = performance.now();
      const next = await counters.add(id).catch(() => null);
      seen.longest = Math.max(seen.longest, performance.now() - began);
      if (next === null) seen.failed += 1;
      else if (next !== sum + 1) seen.wrong += 1;
      sum = next ?? sum;
    }
  });
  await change();
  await pause(1000);
  isOver = true;
  await Promise.all(loops);
  console.log(`${what}, ${seen.calls} calls`);
  show('calls that failed', seen.failed);
  show('calls that did not count once', seen.wrong);
  show('the longest wait, ms', seen.longest);
}

type Call = (number: number) => Promise<unknown>;

/** Keeps calls outstanding while `goesOn`. @returns calls per second */
async function rate(call: Call, goesOn: (made: number) => boolean, outstanding = 256) {
  const began = performance.now();
  let made = 0;
  const loop = async () => {
    while (goesOn(made)) await call(made++);
  };
  await Promise.all(Array.from({ length: outstanding }, loop));
  return (1000 * made) / (performance.now() - began);
}

function timedRate(call: Call, outstanding?: number): Promise<number> {
  const endsAt = performance.now() + 1000 * seconds;
  return rate(call, () => performance.now() < endsAt, outstanding);
}

await withServers(['--expect', '3'], async (servers) => {
  console.log(machineLines(describeMachine()).join('\n'));
  for (const name of ['server1', 'server2', 'server3']) await servers.place(name);
  await Promise.all(servers.all.map((server) => servers.start(server)));
  await servers.untilVoters(3);
  const client = await servers.client();
  const targets = servers.all.map(({ address }) => address);
  if (parts.includes('changes')) {
    await using counters = new Counters(client, targets, 'changes');
    await counters.grow(3);
    await during(counters, 'the first ten seconds', () => pause(10_000));
    await during(counters, 'no change', () => pause(3000));
    await during(counters, 'a deploy of three programs', async () => {
      for (let count = 0; count < 3; count++) {
        await counters.grow();
        await counters.shrink('stop');
      }
    });
    await during(counters, 'kill -9 of a program', () => counters.shrink('kill'));
    await during(counters, 'kill -9 of the leader', async () => {
      const leader = await servers.leader();
      await leader.kill();
      await servers.start(leader);
    });
    await during(counters, 'a restart of each server', async () => {
      for (const server of servers.all) {
        await server.stop();
        await servers.start(server);
        await servers.untilVoters(3);
      }
    });
  }
  if (parts.includes('rate')) {
    await using counters = new Counters(client, targets, 'rate');
    await counters.grow(3);
    const add = (number: number) => counters.add(number % 2000);
    const plain = (number: number) =>
      client.txn({ do: [{ put: `plain/${number % 2000}`, value: String(number) }] });
    const transfer = (number: number) => counters.transfer(number % 2000, (number + 1000) % 2000);
    for (const warmUp of [plain, add, transfer]) await timedRate(warmUp);
    console.log('256 outstanding writes on 2,000 keys, per second');
    show('plain transactions', await timedRate(plain));
    show('calls of entities', await timedRate(add));
    show('transfers between two entities', await timedRate(transfer));
    console.log('calls of one entity, per second');
    for (const outstanding of [1, 64]) {
      show(`${outstanding} outstanding`, await timedRate(() => counters.add(0), outstanding));
    }
  }
  for (const size of parts.includes('many') ? [Math.ceil(most / 10), most] : []) {
    await using counters = new Counters(client, targets, `many-${size}`);
    await counters.grow(3);
    const add = (number: number) => counters.add(number % size);
    console.log(`${size} entities, each with an alarm`);
    show('first calls, per second', await rate(add, (made) => made < size));
    show('further calls, per second', await timedRate(add));
    const began = performance.now();
    await counters.shrink('stop');
    await counters.ready();
    show('a program stops, until its shards have moved, ms', performance.now() - began);
  }
});
