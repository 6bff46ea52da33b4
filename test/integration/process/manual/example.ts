/**
 * Runs the programs of docs/examples against three real servers.
 */

import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { promisify } from 'node:util';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { findPython } from '../../../requirements.ts';
import { type ServerProcess, Servers, within } from '../../../support/process/servers.ts';

/** The limit of each wait, milliseconds. */
export const waitMillisMax = 60_000;

/** One that has kazoo; empty: there is none. */
export const python = findPython('kazoo') ?? '';

/** They run during all tests of the file that imports this one. */
export const servers = new Servers(['--expect', '3']);
const programs = new Set<ChildProcess>();
test.before(async () => {
  for (const name of ['server1', 'server2', 'server3']) await servers.place(name);
  await Promise.all(servers.all.map((server) => servers.start(server)));
  await servers.untilVoters(3);
});
test.after.each(killPrograms);
test.after(async () => {
  killPrograms();
  await servers.stopAll();
});

function killPrograms(): void {
  for (const program of programs) program.kill('SIGKILL');
}

/** Kills the leader, and starts it again after `meanwhile`. */
export async function withoutLeader<T>(
  meanwhile: () => Promise<T>,
  known?: ServerProcess,
): Promise<T> {
  const leader = known ?? (await servers.leader());
  await leader.kill();
  const result = await meanwhile();
  await servers.start(leader);
  await servers.untilVoters(3);
  return result;
}

/** Runs Node.js with these servers as its targets. @returns what it has printed */
export async function node(...words: readonly string[]): Promise<string> {
  const env = { QUORATE_TARGETS: servers.all.map(({ address }) => address).join(',') };
  const options = { env: { ...process.env, ...env }, timeout: waitMillisMax };
  return (await promisify(execFile)(process.execPath, words, options)).stdout;
}

/** An example at work, and what it prints. */
export class Example {
  readonly process: ChildProcess;
  readonly ended: Promise<number | null>;
  out = '';
  #changed = (): void => {};

  constructor(file: string, ...words: readonly string[]) {
    const targets = servers.all.map(({ address }) => address).join(',');
    const isPython = file.endsWith('.py');
    this.process = spawn(
      isPython ? python : process.execPath,
      [`docs/examples/${file}`, ...words],
      {
        env: { ...process.env, QUORATE_TARGETS: targets },
        stdio: ['ignore', 'pipe', 'inherit'],
      },
    );
    programs.add(this.process);
    this.process.stdout?.setEncoding('utf8').on('data', (text: string) => {
      this.out += text;
      this.#changed();
    });
    this.ended = new Promise((done) => this.process.once('close', done));
  }

  /** Waits until it has printed something like this. */
  async says(pattern: RegExp): Promise<void> {
    const late = setTimeout(() => this.process.kill('SIGKILL'), waitMillisMax);
    const found = new Promise<void>((resolve) => {
      this.#changed = () => {
        if (pattern.test(this.out)) resolve();
      };
      this.#changed();
    });
    await Promise.race([found, this.ended]);
    clearTimeout(late);
    assert.match(this.out, pattern);
  }

  async kill(): Promise<void> {
    this.process.kill('SIGKILL');
    await this.ended;
  }

  async end(): Promise<string> {
    assert.is(await within(waitMillisMax, 'the end', this.ended), 0, this.out);
    return this.out;
  }
}
