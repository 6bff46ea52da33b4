/**
 * The test from outside. Clients of etcd and ZooKeeper and our library work on six servers in three
 * zones, while one fault follows another. The servers have more data than memory. They begin with
 * the older version, and are upgraded on the way.
 *
 * It fails if the history has a violation (history.ts), a server or a client ends by itself, a
 * client does not get on after a fault, or the servers do not have the same state in the end.
 */

import { join } from 'node:path';
import { Rng } from '../../../src/core/base/rng.ts';
import { mebibyte } from '../../../src/core/base/text/units.ts';
import type { ClusterStatus } from '../../../src/service/proto/client/client-messages.ts';
import { go } from '../../compat/go-programs.ts';
import { faketime, findPython, type Requirement, succeeds, tool } from '../../requirements.ts';
import { buildOlderVersion, history } from '../../support/process/older-version.ts';
import type { Lab } from '../lab.ts';
import { diskRequirements } from '../lab-requirements.ts';
import { program } from '../lab-server.ts';
import { memoryLimits } from '../memory-limits.ts';
import { assertAllRun, assertOneLeaderPerTerm } from '../trial.ts';
import { Clients } from './clients.ts';
import { type FaultName, faultNames, faults } from './faults.ts';
import { type Entry, findViolation } from './history.ts';
import { Machine, memoryMiB } from './machine.ts';
import { largeBytes } from './workload.ts';

/** What the test needs. */
export const outsideRequirements: readonly Requirement[] = [
  ...diskRequirements,
  memoryLimits,
  history,
  tool("etcd's client for Go", 'outside', () => succeeds(go, 'version')),
  tool('kazoo', 'outside', () => findPython('kazoo') !== undefined),
  faketime,
];

/** Options of a run. */
export interface OutsideOptions {
  /** No fault begins after this time. */
  readonly seconds: number;
  readonly seed: number;
  /** Each occurs once before any is repeated, except for the first upgrades. */
  readonly faults: readonly FaultName[];
  /** The size of the large registers together. */
  readonly dataMiB: number;
  /** The `quorate.js` of all servers. @default the older version's, and later this build's */
  readonly program?: string;
}

/** The defaults, without duration and seed. */
export const outsideDefaults = Object.freeze({ faults: faultNames, dataMiB: memoryMiB * 1.25 });

/** The number of servers that the lab must have. */
export const outsideServers = 6;

/** Maximum time until all servers have caught up and compared their states, milliseconds. */
const wholeMillis = 400_000;

/** One run. */
class Outside {
  readonly #lab: Lab;
  readonly #options: OutsideOptions;
  readonly #machines: readonly Machine[];
  readonly #clients: Clients;
  readonly #rng: Rng;

  constructor(lab: Lab, options: OutsideOptions, machines: readonly Machine[], clients: Clients) {
    this.#lab = lab;
    this.#options = options;
    this.#machines = machines;
    this.#clients = clients;
    this.#rng = new Rng(options.seed);
  }

  /** @returns the number of faults */
  async injectFaults(say: (line: string) => void): Promise<number> {
    const begunAt = performance.now();
    const seconds = (since: number): number => (performance.now() - since) / 1000;
    const left: FaultName[] = [];
    let count = 0;
    for (; seconds(begunAt) < this.#options.seconds; count++) {
      if (left.length === 0) left.push(...this.#options.faults);
      const isUpgradeDue = count % 2 === 1 && this.#hasOlderServers();
      const name = isUpgradeDue
        ? 'upgrade'
        : (left.splice(this.#rng.below(left.length), 1)[0] as FaultName);
      const at = `${seconds(begunAt).toFixed(0).padStart(5)} s  ${name}`;
      try {
        const hit = await this.#inject(name);
        const endedAt = performance.now();
        const last = await this.#clients.untilServed();
        const took = seconds(endedAt).toFixed(1);
        say(`${at}: ${hit}; all clients work ${took} s after its end (last was ${last})`);
      } catch (error) {
        say(`${at}: ${(error as Error).message}`);
        throw error;
      }
      this.#assertHealthy();
    }
    return count;
  }

  /** Checks the history, and that all servers end with the same state. */
  async check(): Promise<void> {
    const clients = this.#clients;
    await clients.stop();
    await clients.forAllLarge('read');
    // A lost write would make the watches wait in vain, so it must be reported first.
    assertNoViolation(clients.history);
    await clients.untilWatched();
    await this.#compareStates();
    assertNoViolation(clients.history);
    this.#assertHealthy();
  }

  /** While there are some, every other fault is an upgrade: most of the run is for this build. */
  #hasOlderServers(): boolean {
    const { faults, program: newProgram = program } = this.#options;
    return faults.includes('upgrade') && this.#machines.some((one) => one.program !== newProgram);
  }

  /** Servers compare their states only with the same version, and rarely if that takes long. But
   * they do it soon after they all have started. */
  async #compareStates(): Promise<void> {
    const [lab, machines] = [this.#lab, this.#machines];
    const untilAll = async (what: string, wanted: (status: ClusterStatus) => boolean) => {
      for (const server of lab.servers) {
        await lab.until(`${server.name} ${what}`, wanted, { among: [server], millis: wholeMillis });
      }
    };
    const { commitIndex } = await lab.untilVoters(5, wholeMillis);
    await untilAll('has caught up', ({ appliedIndex }) => appliedIndex >= commitIndex);
    await Promise.all(machines.map((machine) => machine.stop()));
    for (const machine of machines) machine.program = this.#options.program ?? program;
    await Promise.all(machines.map((machine) => machine.start()));
    await untilAll(
      'has the state of the others',
      ({ machine }) => (machine?.alikeAt ?? 0) > commitIndex,
    );
  }

  async #inject(name: FaultName): Promise<string> {
    const [lab, rng, machines] = [this.#lab, this.#rng, this.#machines];
    const leader = await lab.leader(lab.servers, wholeMillis);
    const host = rng.below(2) === 0 ? leader.host : 1 + rng.below(machines.length);
    return faults[name]({
      ...{ lab, rng, machines, clients: this.#clients },
      victim: machines[host - 1] as Machine,
      millis: 1000 + rng.below(19_000),
      newProgram: this.#options.program ?? program,
    });
  }

  /** A server that finds its state wrong repairs it, so only its log would show the fault. */
  #assertHealthy(): void {
    const { servers } = this.#lab;
    assertAllRun(servers);
    assertOneLeaderPerTerm(servers);
    for (const { name, lines, plain } of servers) {
      // A log line that is written while LMDB prints its own text is not JSON.
      const error = [...lines.map((line) => JSON.stringify(line)), ...plain].find(
        isUnexpectedError,
      );
      if (error !== undefined) throw new Error(`${name} has logged ${error}`);
    }
  }
}

function assertNoViolation(entries: readonly Entry[]): void {
  const violation = findViolation(entries);
  if (violation !== null) throw new Error(`the history is wrong: ${violation}`);
}

/** The faults explain only one kind of error. */
function isUnexpectedError(line: string): boolean {
  return /"level":[56]0/.test(line) && !line.includes('"msg":"the disk is full"');
}

/**
 * Runs the test in a new lab of `outsideServers` servers.
 * @param say called with each line of the report as soon as it exists. The last has the counts.
 * @throws Error if it fails
 */
export async function runOutside(
  lab: Lab,
  options: OutsideOptions,
  say: (line: string) => void,
): Promise<void> {
  const first = options.program ?? join(buildOlderVersion(), 'bin/quorate.js');
  const clients = await Clients.make(lab, Math.ceil((options.dataMiB * mebibyte) / largeBytes));
  const machines = await Promise.all(lab.servers.map((one) => Machine.make(lab, one, first)));
  await Promise.all(machines.map((machine) => machine.start()));
  await lab.untilVoters(5, wholeMillis);
  await clients.forAllLarge('fill');
  say(`${options.dataMiB} MiB are written, on servers with ${memoryMiB} MiB of memory`);
  clients.start();
  await clients.untilServed();
  const outside = new Outside(lab, options, machines, clients);
  const count = await outside.injectFaults(say);
  const upgraded = machines.filter((machine) => machine.program !== first).length;
  await outside.check();
  const leaders = assertOneLeaderPerTerm(lab.servers);
  say(
    `no violation: ${count} faults, ${leaders} leaders, ${upgraded} upgrades; ${countsOf(clients.history)}`,
  );
}

function countsOf(entries: readonly Entry[]): string {
  const counts = new Map<string, number>();
  for (const entry of entries) {
    const lock = entry.op === 'write' && entry.token !== undefined ? ' under a lock' : '';
    const kind = entry.op === 'write' ? `writes${lock} (${entry.outcome})` : `${entry.op}s`;
    counts.set(kind, (counts.get(kind) ?? 0) + 1);
  }
  const sorted = [...counts].sort(([a], [b]) => a.localeCompare(b));
  return sorted.map(([kind, count]) => `${count} ${kind}`).join(', ');
}
