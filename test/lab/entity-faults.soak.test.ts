/**
 * The bank of the simulator's entity worlds, in two joined programs on three real servers. In each
 * round, the servers and the hosts meet each kind of fault once, under load. Payments must go on
 * after each fault. test/support/client/bank-ledger.ts has the other promises.
 *
 *   ROUNDS=20 make test ONLY=lab/entity-faults
 */

// time limit: 3300 s

import { setTimeout as pause } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { testWith } from '../requirements.ts';
import { BankPrograms, type Program, progress } from './bank-programs.ts';
import { inLab, type Lab } from './lab.ts';
import { labRequirements } from './lab-requirements.ts';

const test = testWith(...labRequirements);
const rounds = Number(process.env['ROUNDS'] ?? 1);

/** How long a fault lasts, milliseconds: long enough for a leader or a host to be replaced. */
const faultMillis = 4000;

/** The first three machines have the servers. */
const hostMachines = [4, 5] as const;

interface Scene {
  readonly lab: Lab;
  readonly programs: BankPrograms;
  /** The running hosts, by their machines. */
  readonly hosts: Map<number, Program>;
  /** The machine whose host meets the faults of this round. */
  readonly machine: number;
}

async function cutOff(lab: Lab, machine: number): Promise<void> {
  await lab.network.isolate(machine);
  await pause(faultMillis);
  await lab.network.heal();
}

/** Each fault is mended when its function returns. */
const faults: Readonly<Record<string, (scene: Scene) => Promise<void>>> = {
  async 'the leader is killed'({ lab }) {
    const leader = await lab.leader(lab.running);
    await leader.kill();
    await pause(faultMillis);
    await lab.start(leader);
  },
  async 'a host is killed'({ programs, hosts, machine }) {
    await hosts.get(machine)?.kill();
    hosts.set(machine, await programs.host(machine));
  },
  async 'the leader is paused'({ lab }) {
    const leader = await lab.leader(lab.running);
    await leader.pause();
    await pause(faultMillis);
    await leader.resume();
  },
  async 'a host is paused'({ hosts, machine }) {
    const { pid } = hosts.get(machine) as Program;
    process.kill(pid, 'SIGSTOP');
    await pause(faultMillis);
    process.kill(pid, 'SIGCONT');
  },
  'the leader is cut off': async ({ lab }) => cutOff(lab, (await lab.leader(lab.running)).host),
  'a host is cut off': ({ lab, machine }) => cutOff(lab, machine),
  async 'the leader is restarted'({ lab }) {
    const leader = await lab.leader(lab.running);
    assert.is(await leader.stop(), 0);
    await lab.start(leader);
  },
  async 'all servers are killed'({ lab }) {
    const servers = lab.running;
    await Promise.all(servers.map((server) => server.kill()));
    await Promise.all(servers.map((server) => lab.start(server)));
  },
};

test(
  'the bank stays right while servers and hosts are killed, paused and cut off',
  inLab(5, async (lab) => {
    await lab.found(3);
    const targets = lab.running.map(({ address }) => address);
    await using programs = new BankPrograms(lab, targets);
    const hosts = new Map<number, Program>();
    for (const machine of hostMachines) hosts.set(machine, await programs.host(machine));
    const caller = await programs.start(lab.clientHost);
    await caller.call('beginCalls', 'caller');
    await progress(caller, 'payments', 3);

    for (let round = 1; round <= rounds; round++) {
      const machine = hostMachines[round % hostMachines.length] as number;
      for (const [name, fault] of Object.entries(faults)) {
        console.log(`round ${round}: ${name}`);
        await fault({ lab, programs, hosts, machine });
        await lab.untilVoters(3);
        await progress(caller, 'payments', 3);
      }
    }
    await programs.check([caller], [...hosts.values()]);
  }),
);

test.run();
