/**
 * The client programs of the outside test, in the lab's host for clients, and the history that they
 * write together.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { EventEmitter } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { go, goEnvironment } from '../../compat/go-programs.ts';
import { outputOf } from '../../compat/suite.ts';
import { findPython } from '../../requirements.ts';
import { within } from '../../support/process/servers.ts';
import type { Lab } from '../lab.ts';
import type { Entry } from './history.ts';
import { type Workload, workloadDefaults } from './workload.ts';

const protocols = ['library', 'etcd', 'zookeeper'] as const;

type Protocol = (typeof protocols)[number];
type Line = Entry | { readonly op: 'locked' | 'stopped' };

/** Maximum time until each client works again after a fault, milliseconds. gRPC alone waits up to
 * two minutes between its attempts to connect. */
const recoveryMillis = 150_000;
/** Maximum time to write or read all large registers, milliseconds. */
const largeMillis = 600_000;

const beside = (name: string): string => fileURLToPath(new URL(name, import.meta.url));

/** One running program. */
class ClientProcess extends EventEmitter<{ line: [Line] }> {
  readonly name: string;
  readonly child: ChildProcess;
  /** The newest version of each register that its watch has reported. */
  readonly watched = new Map<string, number>();
  readonly #ended: Promise<never>;

  constructor(name: string, [file = '', ...words]: readonly string[]) {
    super();
    this.name = name;
    const child = spawn(file, words, { stdio: ['pipe', 'pipe', 'inherit'] });
    this.child = child;
    this.#ended = new Promise((_, reject) => {
      child.once('error', reject);
      child.once('close', (code) => reject(new Error(`the client ${name} has ended (${code})`)));
    });
    // Only a wait reports the end, because the end of the lab kills every client.
    this.#ended.catch(() => {});
    createInterface({ input: child.stdout }).on('line', (text) => {
      const line = JSON.parse(text) as Line;
      if (line.op === 'event') this.watched.set(line.register, line.version);
      this.emit('line', line);
    });
  }

  /** Waits for its next line that is wanted. @throws Error if it ends, or after the time */
  async next(what: string, isWanted: (line: Line) => boolean, millis = recoveryMillis) {
    let listener = (_: Line): void => {};
    const found = new Promise<void>((resolve) => {
      listener = (line) => isWanted(line) && resolve();
      this.on('line', listener);
    });
    const waiting = within(millis, `${this.name}: ${what}`, Promise.race([found, this.#ended]));
    await waiting.finally(() => this.off('line', listener));
  }
}

/** Two clients of each protocol. */
export class Clients {
  readonly history: Entry[] = [];
  readonly #lab: Lab;
  readonly #commands: Readonly<Record<Protocol, readonly string[]>>;
  readonly #largeRegisters: number;
  readonly #working: ClientProcess[] = [];

  private constructor(lab: Lab, commands: Record<Protocol, string[]>, largeRegisters: number) {
    this.#lab = lab;
    this.#commands = commands;
    this.#largeRegisters = largeRegisters;
  }

  /** Compiles etcd's client, and starts nothing. */
  static async make(lab: Lab, largeRegisters: number): Promise<Clients> {
    const etcd = join(lab.directory, 'etcd-client');
    await outputOf([go, 'build', '-o', etcd, beside('etcd-client/main.go')], {
      env: goEnvironment,
    });
    const commands = {
      library: [process.execPath, beside('library-client.ts')],
      etcd: [etcd],
      zookeeper: [String(findPython('kazoo')), beside('kazoo_client.py')],
    };
    return new Clients(lab, commands, largeRegisters);
  }

  /** Writes or reads each large register. */
  async forAllLarge(mode: 'fill' | 'read'): Promise<void> {
    await this.#start('library', mode, mode).next(mode, isStop, largeMillis);
  }

  /** Starts the work of all. */
  start(): void {
    for (const protocol of protocols) {
      for (const n of [1, 2]) this.#working.push(this.#start(protocol, `${protocol}${n}`));
    }
  }

  /** Waits until each client has read, written, got an event, and written under its lock.
   * @returns which of these came last */
  async untilServed(): Promise<string> {
    const isWritten = (line: Line, isLocked: boolean): boolean =>
      line.op === 'write' && line.outcome === 'ok' && (line.token !== undefined) === isLocked;
    const steps = Object.entries<(line: Line) => boolean>({
      'a read': ({ op }) => op === 'read',
      'an event': ({ op }) => op === 'event',
      'a write': (line) => isWritten(line, false),
      'a write under its lock': (line) => isWritten(line, true),
    });
    let last = '';
    await Promise.all(
      this.#working.flatMap((client) =>
        steps.map(async ([what, isWanted]) => {
          await client.next(what, isWanted);
          last = `${client.name}: ${what}`;
        }),
      ),
    );
    return last;
  }

  /** Suspends one client of each protocol when it has got its lock. @returns how to resume them */
  async pauseHolders(): Promise<() => void> {
    const paused = this.#working.filter(({ name }) => name.endsWith('1'));
    await Promise.all(
      paused.map((client) =>
        client.next('its lock', ({ op }) => op === 'locked' && client.child.kill('SIGSTOP')),
      ),
    );
    return () => {
      for (const { child } of paused) child.kill('SIGCONT');
    };
  }

  /** Ends the work. Afterwards the history has every write that a watch may still report. */
  async stop(): Promise<void> {
    for (const { child } of this.#working) child.stdin?.end();
    await Promise.all(this.#working.map((client) => client.next('its end', isStop)));
  }

  /** Waits until each watch has reported the last version of its registers. */
  async untilWatched(): Promise<void> {
    const newest = new Map<string, number>();
    for (const { register, version = 0 } of this.history) {
      newest.set(register, Math.max(version, newest.get(register) ?? 0));
    }
    for (const client of this.#working) {
      const hasAll = (): boolean =>
        client.watched.size === workloadDefaults.registers &&
        [...client.watched].every(([register, version]) => version >= Number(newest.get(register)));
      if (!hasAll()) await client.next('the last events', hasAll);
    }
  }

  #start(protocol: Protocol, name: string, ...more: readonly string[]): ClientProcess {
    const { network, clientHost, addresses } = this.#lab;
    const workload: Workload = {
      ...workloadDefaults,
      client: name,
      targets: addresses,
      largeRegisters: this.#largeRegisters,
    };
    const words = [...this.#commands[protocol], JSON.stringify(workload), ...more];
    return new ClientProcess(name, network.command(clientHost, words)).on('line', (line) => {
      if ('register' in line) this.history.push(line);
    });
  }
}

function isStop({ op }: Line): boolean {
  return op === 'stopped';
}
