/**
 * The bank of the simulator's entity worlds, on real processes. Hosts of the last release store
 * accounts, alarms and idempotency keys. A deploy replaces them under load, and then the new hosts
 * are killed, paused and cut off. test/support/client/bank-ledger.ts has the promises.
 */

// time limit: 420 s

import { resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { testWith } from '../requirements.ts';
import { CalledProcess } from '../support/process/called-process.ts';
import { eventually } from '../support/process/eventually.ts';
import { buildOlderVersion, history } from '../support/process/older-version.ts';
import type { BankCalls } from './bank-main.ts';
import { inLab, type Lab } from './lab.ts';
import { labRequirements } from './lab-requirements.ts';

const test = testWith(...labRequirements, history);

type Program = CalledProcess<BankCalls>;

/** The programs of a lab, whose first machine has the server. */
class Programs implements AsyncDisposable {
  readonly #lab: Lab;
  readonly #older = buildOlderVersion();
  readonly #all: Program[] = [];

  constructor(lab: Lab) {
    this.#lab = lab;
  }

  async start(machine: number, isOld: boolean): Promise<Program> {
    const words = [process.execPath, resolve('test/lab/bank-main.ts')];
    const program = new CalledProcess<BankCalls>(this.#lab.network.command(machine, words));
    this.#all.push(program);
    const build = isOld ? this.#older : resolve('.');
    await program.call('connect', { build, targets: [this.#lab.server(1).address] });
    return program;
  }

  async host(machine: number, isOld: boolean): Promise<Program> {
    const program = await this.start(machine, isOld);
    await program.call('host', isOld);
    return program;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#all.map((program) => program.kill()));
  }
}

/** Waits until a caller has got so many more results. */
async function progress(caller: Program, of: 'acknowledged' | 'payments', count: number) {
  const total = async () => (await caller.call('totals', undefined))[of];
  const wanted = (await total()) + count;
  await eventually(`${count} more ${of}`, async () => (await total()) >= wanted);
}

test(
  'the bank stays right through a deploy from the last release, and through faults of its hosts',
  inLab(3, async (lab) => {
    await lab.grow(1);
    await using programs = new Programs(lab);
    const older = await Promise.all([programs.host(2, true), programs.host(3, true)]);
    const callers = await Promise.all([true, false].map((isOld) => programs.start(1, isOld)));
    const [oldCaller, caller] = callers as [Program, Program];
    const first = await oldCaller.call('countOnce', 'before~');
    await Promise.all([oldCaller.call('beginCalls', 'old'), caller.call('beginCalls', 'new')]);
    await progress(caller, 'acknowledged', 15);

    const [kept] = [await programs.host(2, false), await older[0].call('close', undefined)];
    await progress(caller, 'acknowledged', 10);
    await older[1].kill();
    const killed = await programs.host(3, false);
    await progress(caller, 'payments', 3);
    assert.equal(await caller.call('countOnce', 'before~'), first);

    await killed.kill();
    const last = await programs.host(3, false);
    await progress(caller, 'payments', 3);
    process.kill(kept.pid, 'SIGSTOP');
    await pause(4000);
    process.kill(kept.pid, 'SIGCONT');
    await lab.network.isolate(3);
    await progress(caller, 'payments', 2);
    await lab.network.heal();
    await progress(oldCaller, 'payments', 3);

    await Promise.all(callers.map((one) => one.call('endCalls', undefined)));
    // An alarm or a send that was running on two lost hosts is held back for an hour.
    await Promise.all([kept, last].map((host) => host.call('close', undefined)));
    const tomorrow = await programs.start(2, false);
    await tomorrow.call('skipDay', undefined);
    await tomorrow.call('host', false);
    const isDone = async () => (await caller.call('dueTimes', undefined)).length === 0;
    await eventually('the last alarms and sends', isDone);
    for (const one of callers) assert.equal(await one.call('check', undefined), []);
  }),
);

test.run();
