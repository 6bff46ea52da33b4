/**
 * Hosts of entities that have a tenth of a core each scale from 2 to 8, with the default settings,
 * while a caller asks for more than they can do. Then all stand still for longer than their leases.
 * Every call must succeed and count once, and losing a lease must not cause the next loss.
 */

// runs alone: other tests would take from the hosts' small shares of the CPU
// time limit: 600 s

import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import * as assert from 'uvu/assert';
import type { EntitiesMetrics } from '../../src/index.ts';
import { canLimitCpu, limitCpu } from '../bench/cpu-limit.ts';
import { testWith } from '../requirements.ts';
import { sample } from '../soak.ts';
import { CalledProcess } from '../support/process/called-process.ts';
import { eventually } from '../support/process/eventually.ts';
import { inLab, type Lab } from './lab.ts';
import { labRequirements } from './lab-requirements.ts';

const test = testWith(...labRequirements, {
  name: 'control groups for the CPU',
  advice: 'use Linux, or a privileged container',
  isMet: canLimitCpu,
});

const name = 'counters';

/** How many counters are called at once. Each has one call after the other. */
const width = sample(64, 1000);

interface HostCalls {
  start: { ask: { targets: readonly string[]; name: string }; give: undefined };
  metrics: { ask: null; give: EntitiesMetrics };
}

interface CallerCalls {
  start: { ask: HostCalls['start']['ask'] & { width: number }; give: undefined };
  shares: { ask: null; give: readonly number[] };
  awaitRound: { ask: null; give: undefined };
  stop: { ask: null; give: { faults: readonly string[] } };
}

/** The command that runs a program on the host of the clients. */
function commandOf({ network, clientHost }: Lab, path: string): readonly string[] {
  const file = fileURLToPath(new URL(path, import.meta.url));
  return network.command(clientHost, [process.execPath, file]);
}

class Hosts implements AsyncDisposable {
  readonly #all: { readonly process: CalledProcess<HostCalls>; unlimit(): void }[] = [];
  readonly #lab: Lab;

  constructor(lab: Lab) {
    this.#lab = lab;
  }

  /** Starts programs at once, and waits until each hosts. */
  async growTo(count: number): Promise<void> {
    const { addresses } = this.#lab;
    const start = async (): Promise<void> => {
      const host = new CalledProcess<HostCalls>(commandOf(this.#lab, '../bench/entity-host.mjs'));
      this.#all.push({ process: host, unlimit: limitCpu(host.pid, 1 / 10) });
      await host.call('start', { targets: addresses, name });
    };
    await Promise.all(Array.from({ length: count - this.#all.length }, start));
  }

  metrics(): Promise<readonly EntitiesMetrics[]> {
    return Promise.all(this.#all.map(({ process }) => process.call('metrics', null)));
  }

  async freeze(millis: number): Promise<void> {
    for (const host of this.#all) process.kill(host.process.pid, 'SIGSTOP');
    await pause(millis);
    for (const host of this.#all) process.kill(host.process.pid, 'SIGCONT');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#all.map(({ process }) => process.kill()));
    for (const { unlimit } of this.#all) unlimit();
  }
}

test(
  'hosts with a tenth of a core scale from 2 to 8, and recover from the loss of all leases',
  inLab(3, async (lab) => {
    await lab.found(3);
    await using hosts = new Hosts(lab);
    const errors = async () => (await hosts.metrics()).map(({ errorsTotal }) => errorsTotal);
    await hosts.growTo(2);
    const caller = new CalledProcess<CallerCalls>(commandOf(lab, 'counter-caller.mjs'));
    await using _ = { [Symbol.asyncDispose]: () => caller.kill() };
    await caller.call('start', { targets: lab.addresses, name, width });
    // Idle shards move first, so a host may get its whole share without any of the counters.
    const untilServed = async (count: number) => {
      await eventually(`${count} hosts have equal shares`, async () => {
        const shares = await caller.call('shares', null);
        return shares.length === count && shares.every((share) => share === 256 / count);
      });
      await caller.call('awaitRound', null);
    };
    await untilServed(2);
    await hosts.growTo(8);
    await untilServed(8);
    const inGrowth = await errors();
    await hosts.freeze(4000);
    await eventually('each host has lost its lease', async () => !(await errors()).includes(0));
    await untilServed(8);
    const { faults, ...figures } = await caller.call('stop', null);
    const inAll = await errors();
    console.log(`\n${JSON.stringify({ ...figures, inGrowth, inAll })}`);
    assert.equal(faults, []);
    // A host's only errors are lost leases. On a busy machine one may lose another by chance.
    assert.ok(
      inAll.reduce((sum, count) => sum + count) < 2 * inAll.length,
      `the hosts have lost ${inAll} leases`,
    );
  }),
);

test.run();
