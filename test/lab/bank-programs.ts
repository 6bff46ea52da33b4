/**
 * The programs that host and call the bank of test/support/client/bank.ts in a lab. Each is a
 * process of bank-main.ts that has joined the cluster.
 */

import { resolve } from 'node:path';
import * as assert from 'uvu/assert';
import { CalledProcess } from '../support/process/called-process.ts';
import { eventually } from '../support/process/eventually.ts';
import type { BankCalls } from './bank-main.ts';
import type { Lab } from './lab.ts';

export type Program = CalledProcess<BankCalls>;

const thisBuild = resolve('.');

export class BankPrograms implements AsyncDisposable {
  readonly #lab: Lab;
  readonly #targets: readonly string[];
  readonly #all: Program[] = [];

  constructor(lab: Lab, targets: readonly string[]) {
    this.#lab = lab;
    this.#targets = targets;
  }

  /** Starts a program that hosts nothing. @param build the tree whose library it uses */
  async start(machine: number, build = thisBuild): Promise<Program> {
    const words = [process.execPath, resolve('test/lab/bank-main.ts')];
    const program = new CalledProcess<BankCalls>(this.#lab.network.command(machine, words));
    this.#all.push(program);
    await program.call('connect', { build, targets: this.#targets });
    return program;
  }

  async host(machine: number, build = thisBuild): Promise<Program> {
    const program = await this.start(machine, build);
    await program.call('host', build !== thisBuild);
    return program;
  }

  /** Ends the calls, lets all alarms and sends run, and checks the promises of bank-ledger.ts. */
  async check(callers: readonly [Program, ...Program[]], hosts: readonly Program[]): Promise<void> {
    await Promise.all(callers.map((one) => one.call('endCalls', undefined)));
    // An alarm or a send that was running on two lost hosts is held back for an hour.
    await Promise.all(hosts.map((host) => host.call('close', undefined)));
    const tomorrow = await this.start(this.#lab.clientHost);
    await tomorrow.call('skipDay', undefined);
    await tomorrow.call('host', false);
    const isDone = async () => (await callers[0].call('dueTimes', undefined)).length === 0;
    await eventually('the last alarms and sends', isDone);
    for (const one of callers) assert.equal(await one.call('check', undefined), []);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#all.map((program) => program.kill()));
  }
}

/** Waits until a caller has got so many more results. */
export async function progress(caller: Program, of: 'acknowledged' | 'payments', count: number) {
  const total = async () => (await caller.call('totals', undefined))[of];
  const wanted = (await total()) + count;
  await eventually(`${count} more ${of}`, async () => (await total()) >= wanted);
}
