/**
 * Twelve programs with embedded servers, each on a host of its own, go through kill -9, a
 * partition, a rolling restart and a flood of messages. All of them own shards, and submit commands
 * to one machine meanwhile.
 */

// runs alone: it starts twelve servers, and floods them
// time limit: 600 s

import { randomBytes } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import type { MemberEvent } from '../../src/index.ts';
import { testWith } from '../requirements.ts';
import { sample } from '../soak.ts';
import { areBalanced, FleetMember, handovers, now } from '../support/fleet/fleet-member.ts';
import { eventually } from '../support/process/eventually.ts';
import { useShortTimeouts } from '../support/server/election-timeouts.ts';
import { inLab, type Lab } from './lab.ts';
import { labRequirements } from './lab-requirements.ts';

useShortTimeouts();

const test = testWith(...labRequirements);
const shards = { name: 'rooms', count: 64 };

class Fleet {
  readonly all: readonly FleetMember[];
  readonly #lab: Lab;
  /** The programs that may submit. */
  readonly #joined = new Set<FleetMember>();
  /** The result of each acknowledged command: its place in the machine's list, from 1. */
  readonly #results = new Map<string, number>();
  #isSubmitting = true;

  constructor(lab: Lab) {
    this.#lab = lab;
    const shared = { secret: randomBytes(32).toString('hex'), listen: '0.0.0.0:5555', mdns: false };
    this.all = lab.servers.map(({ name: id, data, host }) => {
      const peers = lab.addresses.slice(0, 3);
      const options = { ...shared, id, data, peers, ...(host <= 3 && { expect: 3 }) };
      return new FleetMember(options, lab.network.command(host, []));
    });
  }

  without(gone: readonly FleetMember[]): readonly FleetMember[] {
    return this.all.filter((one) => !gone.includes(one));
  }

  async start(member: FleetMember): Promise<void> {
    await member.start();
    await member.call('shards', shards);
    await member.call('machine', { name: 'list', keepsIds: true });
    this.#joined.add(member);
  }

  async end(member: FleetMember, how: 'stop' | 'kill'): Promise<void> {
    this.#joined.delete(member);
    await member[how]();
  }

  /** Waits until the last event of each of `about`, at each of `among`, is one of `types`. */
  async untilTold(
    among: readonly FleetMember[],
    about: readonly FleetMember[],
    ...types: readonly MemberEvent['type'][]
  ): Promise<void> {
    for (const member of among) {
      await eventually(`${member.name} has the event ${types}`, async () => {
        const last = await member.call('members', null);
        return about.every(({ name }) => types.includes(last[name] as MemberEvent['type']));
      });
    }
  }

  async untilBalanced(among: readonly FleetMember[]): Promise<void> {
    await eventually('each shard has an owner', () => areBalanced(among, 'rooms', shards.count));
  }

  async untilWhole(): Promise<void> {
    await this.untilTold(this.all, this.all, 'join', 'update', 'recover');
    await this.untilBalanced(this.all);
  }

  /** The leader's view, once it has five voters that are alive. */
  async settled() {
    const statuses = () => Promise.all(this.all.map((one) => one.call('status', null)));
    let found: Awaited<ReturnType<typeof statuses>>[number] | undefined;
    await eventually('five voters', async () => {
      found = (await statuses()).find(({ self }) => self.role === 'leader');
      const voters = found?.members.filter((one) => one.role === 'voter' && one.health === 'alive');
      return voters?.length === 5 && !found?.joint;
    });
    const { self, members } = found as NonNullable<typeof found>;
    const named = (name: string) => this.all.find((one) => one.name === name) as FleetMember;
    const voters = members.filter(({ role }) => role === 'voter').map(({ name }) => named(name));
    const terms = (await statuses()).map(({ term }) => term);
    return { leader: named(self.name), voters, terms };
  }

  partition(some: readonly FleetMember[]): Promise<void> {
    const hostsOf = (all: readonly FleetMember[]) => all.map((one) => this.all.indexOf(one) + 1);
    return this.#lab.network.partition(hostsOf(some), hostsOf(this.without(some)));
  }

  /** Each program submits four commands a second. The outcome of one that fails is unknown. */
  async submit(member: FleetMember): Promise<void> {
    for (let count = 0; this.#isSubmitting; count++, await pause(250)) {
      if (!this.#joined.has(member)) continue;
      const id = `${member.name} ${count}`;
      const place = await member.call('submit', { id }).catch(() => null);
      if (place !== null) this.#results.set(id, place);
    }
  }

  async killAll(): Promise<void> {
    this.#isSubmitting = false;
    await Promise.all(this.all.map((one) => this.end(one, 'kill')));
  }

  async assertMachines(submitting: Promise<unknown>): Promise<number> {
    this.#isSubmitting = false;
    await submitting;
    const [ids = [], ...others] = await Promise.all(this.all.map((one) => one.call('read', null)));
    for (const other of others) assert.equal(other, ids);
    assert.is(new Set(ids).size, ids.length, 'a command was applied twice');
    for (const [id, place] of this.#results) assert.is(ids[place - 1], id);
    assert.ok(this.#results.size > 100);
    return this.#results.size;
  }
}

async function killTwoVoters(fleet: Fleet): Promise<void> {
  const { leader, voters } = await fleet.settled();
  const victims = [leader, voters.find((one) => one !== leader) as FleetMember];
  await Promise.all(victims.map((one) => fleet.end(one, 'kill')));
  await fleet.untilTold(fleet.without(victims), victims, 'fail');
  await fleet.untilBalanced(fleet.without(victims));
  await Promise.all(victims.map((one) => fleet.start(one)));
  await fleet.untilTold(fleet.without(victims), victims, 'recover', 'update');
}

async function cutOffTheLeader(fleet: Fleet, lab: Lab): Promise<void> {
  const { leader, voters } = await fleet.settled();
  const few = [leader, ...fleet.without(voters).slice(0, 2)];
  await fleet.partition(few);
  await fleet.untilTold(few, fleet.without(few), 'fail');
  await fleet.untilTold(fleet.without(few), few, 'fail');
  await fleet.untilBalanced(fleet.without(few));
  // Messages need no majority.
  for (const { name } of few) assert.is(await leader.call('call', { name }), name);
  await leader.call('send', { count: 1, bytes: 10, everyMillis: 0 });
  for (const one of few) {
    await eventually('the broadcast', async () => (await one.call('arrivals', null)).length === 1);
  }
  await lab.network.heal();
}

async function restartEach(fleet: Fleet): Promise<void> {
  const began = now();
  for (const member of fleet.all.slice(0, sample(4, 12))) {
    await fleet.end(member, 'stop');
    await fleet.untilTold(fleet.without([member]), [member], 'leave');
    await fleet.start(member);
  }
  assert.equal(failuresSince(fleet, began), []);
}

async function flood(fleet: Fleet): Promise<void> {
  const [{ terms }, began] = [await fleet.settled(), now()];
  const counts = await Promise.all(
    fleet.all.map((one, at) => one.call('flood', { millis: 20_000, bytes: at % 2 ? 50 : 200_000 })),
  );
  const received = await Promise.all(fleet.all.map((one) => one.call('flooded', null)));
  console.log('\nthe flood:', JSON.stringify({ counts, received }));
  const after = await fleet.settled();
  const last = JSON.stringify((await after.leader.call('history', null)).at(-1));
  assert.equal(after.terms, terms, `the flood has caused an election; the last change: ${last}`);
  assert.equal(failuresSince(fleet, began), []);
  const moved = handovers(fleet.all, 'rooms').filter(([before]) => before.to > began);
  assert.equal(moved, [], 'the flood has moved shards');
  assert.ok(counts.every(({ sent }) => sent > 0));
  assert.ok(received.every(({ received, disordered }) => received > 0 && disordered === 0));
}

function failuresSince({ all }: Fleet, began: number) {
  return all.flatMap((one) =>
    one.entries().filter(({ at, type }) => at > began && type === 'fail'),
  );
}

test(
  'twelve programs keep their members, shards and state through faults and a flood',
  inLab(12, async (lab) => {
    const fleet = new Fleet(lab);
    try {
      await Promise.all(fleet.all.slice(0, 3).map((one) => fleet.start(one)));
      for (const member of fleet.all.slice(3)) await fleet.start(member);
      const submitting = Promise.all(fleet.all.map((one) => fleet.submit(one)));
      for (const step of [killTwoVoters, cutOffTheLeader, restartEach, flood]) {
        await fleet.untilWhole();
        await step(fleet, lab);
      }
      const commands = await fleet.assertMachines(submitting);
      const changes = handovers(fleet.all, 'rooms');
      const wrong = changes.filter(([a, b]) => b.from < a.to || b.token <= a.token);
      assert.equal(wrong, [], 'two owners at once, or a token that did not rise');
      console.log(`${commands} commands, ${changes.length} changes of an owner`);
    } finally {
      await fleet.killAll();
    }
  }),
);

test.run();
