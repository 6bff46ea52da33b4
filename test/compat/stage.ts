/**
 * What the checks of `make compat` share: three real servers, the programs that use them, and waits
 * for what those programs do.
 */

import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { Servers } from '../support/process/servers.ts';
import { useShortTimeouts } from '../support/server/election-timeouts.ts';

useShortTimeouts();

const waitMillisMax = 180_000;

/** A check of one program. */
export interface Check {
  /** The programs that must be installed. Files have a full path. */
  readonly needs: readonly string[];
  /** The servers to start before it. @default three */
  readonly serverNames?: readonly string[];
  /** More flags for each server. @default none */
  readonly serverFlags?: readonly string[];
  /** @returns what it has seen, in one line */
  readonly run: (stage: Stage) => Promise<string>;
}

export class Stage {
  readonly servers: Servers;
  readonly #programs: ChildProcess[] = [];

  constructor(serverFlags: readonly string[] = []) {
    this.servers = new Servers(['--expect', '3', ...serverFlags]);
  }

  get addresses(): readonly string[] {
    return this.servers.all.map(({ address }) => address);
  }

  path(name: string): string {
    return join(this.servers.directory, name);
  }

  async begin(names: readonly string[] = ['server1', 'server2', 'server3']): Promise<void> {
    const { servers } = this;
    if (names.length === 0) return;
    for (const name of names) await servers.place(name);
    await Promise.all(servers.all.map((server) => servers.start(server)));
    await servers.untilVoters(3);
  }

  /** Starts a program. Its output goes to the file `NAME.log`. */
  start(name: string, [program, ...words]: readonly string[], options: SpawnOptions = {}) {
    const output = fs.openSync(this.path(`${name}.log`), 'a');
    const stdio: SpawnOptions['stdio'] = ['ignore', output, output];
    const child = spawn(program as string, words, {
      cwd: this.servers.directory,
      stdio,
      ...options,
    });
    this.#programs.push(child);
    return child;
  }

  /** Kills the leader, and starts it again after `meanwhile`. */
  async withoutLeader(meanwhile: () => Promise<unknown>): Promise<void> {
    const leader = await this.servers.leader();
    await leader.kill();
    await meanwhile();
    await this.servers.start(leader);
  }

  /** Asks until the answer is true. Nothing announces what another program does. */
  async until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    const giveUpAt = Date.now() + waitMillisMax;
    let error: unknown = 'it did not hold';
    while (Date.now() < giveUpAt) {
      try {
        if (await holds()) return;
      } catch (thrown) {
        error = thrown;
      }
      await pause(200);
    }
    throw new Error(`${what}: ${error}`);
  }

  /** The ends of the logs of all programs. */
  logs(): string {
    const names = fs.readdirSync(this.servers.directory).filter((name) => name.endsWith('.log'));
    const tail = (name: string): string => fs.readFileSync(this.path(name), 'utf8').slice(-3000);
    return names.map((name) => `── ${name}\n${tail(name)}`).join('\n');
  }

  async end(): Promise<void> {
    for (const child of this.#programs.reverse()) {
      if (child.kill()) await once(child, 'exit');
    }
    await this.servers.stopAll();
  }
}
