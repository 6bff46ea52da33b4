/**
 * Programs join three servers, and call each other all the time. They scale from 3 to 12 (in the
 * soak: 50) and back, through kill -9 of a server and a rolling restart of all servers.
 */

// runs alone: it starts up to 50 programs, and a starved one would count as failed
// time limit: 600 s

import * as assert from 'uvu/assert';
import type { MemberEvent } from '../../src/index.ts';
import type { ClusterStatus } from '../../src/service/proto/client/client-messages.ts';
import { machineVersions } from '../../src/service/state/versions.ts';
import { testWith } from '../requirements.ts';
import { sample } from '../soak.ts';
import { type Entry, JoinedProgram, now } from '../support/fleet/fleet-member.ts';
import { eventually } from '../support/process/eventually.ts';
import { inLab, type Lab } from './lab.ts';
import { labRequirements } from './lab-requirements.ts';
import type { LabServer } from './lab-server.ts';

const test = testWith(...labRequirements);
const [few, many] = [3, sample(12, 50)];

/** How many programs start or stop at once, as in a deploy. */
const surge = 3;

const runs: readonly MemberEvent['type'][] = ['join', 'update', 'recover'];

class Programs {
  /** Also those that have left. */
  readonly all: JoinedProgram[] = [];
  readonly running: JoinedProgram[] = [];
  readonly #lab: Lab;

  constructor(lab: Lab) {
    this.#lab = lab;
  }

  /** Starts programs or stops the oldest, which must change neither the voters nor the log. */
  async scaleTo(count: number): Promise<void> {
    const before = await this.#cluster();
    while (this.running.length !== count) {
      const length = Math.min(surge, Math.abs(count - this.running.length));
      const step = this.running.length < count ? () => this.#add() : () => this.#remove();
      await Promise.all(Array.from({ length }, step));
    }
    await this.untilWhole();
    assert.equal(await this.#cluster(), before, 'the programs have changed the cluster');
  }

  /** Waits until all programs know who runs, and each gets an answer from each. */
  async untilWhole(): Promise<void> {
    const left = this.all.filter((one) => !this.running.includes(one));
    await this.untilTold([...this.running, ...this.#lab.running], runs);
    await this.untilTold(left, ['leave', undefined]);
    for (const one of this.running) {
      await eventually(`all answer ${one.name}`, async () => {
        const answers = await one.call('callAll', null);
        return this.running.every(({ name }) => answers.includes(name));
      });
    }
  }

  /** Waits until each program's last event of each of `about` is one of `types`. */
  async untilTold(
    about: readonly { readonly name: string }[],
    types: readonly (MemberEvent['type'] | undefined)[],
  ): Promise<void> {
    for (const one of this.running) {
      await eventually(`${one.name} has the event ${types}`, async () => {
        const last = await one.call('members', null);
        return about.every(({ name }) => types.includes(last[name]));
      });
    }
  }

  /** The server that the most programs have joined. */
  async busiest(): Promise<LabServer> {
    const homes = Object.values((await this.running[0]?.call('homes', null)) ?? {});
    const load = ({ name }: LabServer): number => homes.filter((home) => home === name).length;
    return this.#lab.servers.reduce((most, one) => (load(one) > load(most) ? one : most));
  }

  /** Whether a call was refused, without running, by a program that was told to leave. */
  isRefusalOfLeaver({ callee, code, endedAt = 0 }: Entry): boolean {
    const isLeaving = this.all.some(({ name, leavesAt }) => name === callee && leavesAt < endedAt);
    return isLeaving && (code === 'STOPPING' || code === 'UNREACHABLE');
  }

  async #add(): Promise<void> {
    const { directory, network, clientHost, addresses } = this.#lab;
    const journal = `${directory}/program${this.all.length}.journal`;
    const program = new JoinedProgram(journal, network.command(clientHost, []));
    this.all.push(program);
    await program.join({ targets: addresses, join: { label: 'app' } });
    this.running.push(program);
  }

  async #remove(): Promise<void> {
    await this.running.shift()?.leave();
  }

  async #cluster() {
    const { members, lastIndex } = await this.#lab.untilVoters(3);
    return { members: members.map(({ memberId, role }) => ({ memberId, role })), lastIndex };
  }
}

/** @returns the victim's name, and the time in which calls may fail */
async function killBusiest(programs: Programs, lab: Lab) {
  const victim = await programs.busiest();
  const from = now();
  await victim.kill();
  await programs.untilTold([victim], ['fail']);
  await programs.untilWhole();
  const to = now();
  await lab.start(victim);
  await lab.untilVoters(3);
  await programs.untilWhole();
  return { name: victim.name, from, to };
}

async function restartEach(programs: Programs, lab: Lab): Promise<void> {
  for (const server of lab.servers) {
    assert.is(await server.stop(), 0);
    await programs.untilTold([server], ['leave']);
    await lab.start(server);
    await lab.untilVoters(3);
    await programs.untilTold([server], runs);
  }
  await programs.untilWhole();
}

test(
  'programs scale up and down, and outlast a killed server and a rolling restart',
  inLab(3, async (lab) => {
    const programs = new Programs(lab);
    try {
      await lab.found(3);
      // The rise of the version is the last entry that a new cluster writes by itself.
      const isNewest = ({ machine }: ClusterStatus) => machine?.version === machineVersions.newest;
      await lab.until('the newest version', isNewest);
      await programs.scaleTo(few);
      await programs.scaleTo(many);
      const kill = await killBusiest(programs, lab);
      await restartEach(programs, lab);
      await programs.scaleTo(few);

      const entries = programs.all.flatMap((one) => one.entries());
      const isInKill = ({ at, endedAt = at }: Entry) => endedAt > kill.from && at < kill.to;
      const fails = entries.filter(({ type }) => type === 'fail');
      const wrong = fails.filter((one) => one.member !== kill.name || !isInKill(one));
      assert.equal(wrong, [], 'a member that was not killed has failed');
      const failed = entries.filter(({ callee }) => callee !== undefined);
      const orderly = failed.filter((one) => !isInKill(one));
      const unexcused = orderly.filter((one) => !programs.isRefusalOfLeaver(one));
      assert.equal(unexcused, [], 'calls have failed in an orderly change');
      const lost = failed.filter(isInKill).map(({ code }) => code);
      const codes = ['DISCONNECTED', 'TIMEOUT', 'UNREACHABLE'];
      assert.equal(new Set(lost).difference(new Set(codes)), new Set());
      console.log(`\nthe kill cost ${lost.length} calls; leavers refused ${orderly.length}`);
    } finally {
      await Promise.all(programs.all.map((one) => one.kill()));
    }
  }),
);

test.run();
