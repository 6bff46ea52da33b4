/**
 * Agents of Serf on loopback, with its defaults. Their logs tell when they learn something.
 */

import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { now } from '../../support/fleet/fleet-member.ts';
import { eventually } from '../../support/process/eventually.ts';
import { freePort } from '../../support/process/free-port.ts';

interface Agent {
  readonly name: string;
  readonly address: string;
  readonly rpc: string;
  readonly lines: { readonly at: number; readonly text: string }[];
  child?: ChildProcess;
}

export class SerfCluster {
  readonly #agents: Agent[] = [];
  #events = 0;

  async start(count: number): Promise<void> {
    for (let n = 1; n <= count; n++) {
      // Serf needs UDP too, whose port `freePort` holds on 127.0.0.1.
      const [address, rpc] = [`127.0.0.2:${await freePort()}`, `127.0.0.1:${await freePort()}`];
      const agent = { name: `m${n}`, address, rpc, lines: [] };
      this.#agents.push(agent);
      await this.#launch(agent);
    }
  }

  /** Kills an agent, and starts it again. @returns the time until all others knew, milliseconds */
  async death(): Promise<number> {
    const victim = this.#agents.at(-1) as Agent;
    const killedAt = now();
    victim.child?.kill('SIGKILL');
    const others = this.#agents.slice(0, -1);
    const times = await this.#said(others, `EventMemberFailed: ${victim.name} `, killedAt);
    await this.#launch(victim);
    return Math.max(...times) - killedAt;
  }

  /** @returns the time from the first agent that has an event to the last, milliseconds; null: Serf
   * refuses the size */
  async broadcast(bytes: number): Promise<number | null> {
    const [name, began] = [`e${++this.#events}.`, now()];
    const words = ['event', '-coalesce=false', `-rpc-addr=${this.#agents[0]?.rpc}`, name];
    try {
      await promisify(execFile)('serf', [...words, 'x'.repeat(bytes)]);
    } catch (error) {
      if (/exceeds/.test(JSON.stringify(error))) return null;
      throw error;
    }
    const times = await this.#said(this.#agents, `user-event: ${name}`, began);
    return Math.max(...times) - Math.min(...times);
  }

  async stop(): Promise<void> {
    for (const { child } of this.#agents) if (child?.kill('SIGKILL')) await once(child, 'exit');
  }

  async #launch(agent: Agent): Promise<void> {
    const { name, address, rpc, lines } = agent;
    const first = this.#agents[0] as Agent;
    const words = [`-node=${name}`, `-bind=${address}`, `-rpc-addr=${rpc}`];
    const join = agent === first ? [] : [`-join=${first.address}`];
    const began = now();
    const child = spawn('serf', ['agent', ...words, ...join], { stdio: ['ignore', 'pipe', 2] });
    agent.child = child;
    createInterface(child.stdout as NodeJS.ReadableStream).on('line', (text) =>
      lines.push({ at: now(), text }),
    );
    await this.#said(this.#agents, `EventMemberJoin: ${name} `, began);
  }

  /** When each of the agents has logged this after `since`. */
  async #said(agents: readonly Agent[], part: string, since: number): Promise<number[]> {
    const times = () =>
      agents.map(
        ({ lines }) => lines.find(({ at, text }) => at > since && text.includes(part))?.at,
      );
    await eventually(`Serf logs "${part}"`, () => !times().includes(undefined), 120_000);
    return times() as number[];
  }
}
