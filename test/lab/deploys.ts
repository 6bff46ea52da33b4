/**
 * Ordinary deploys under writes, one after the other, with the default settings. The orchestrator
 * waits only until a new server is ready, and until an old one has exited. No write may fail or get
 * lost. The pause of a deploy is the longest time that a write took during it.
 */

import * as fs from 'node:fs';
import { fileURLToPath } from 'node:url';
import { buildSync } from 'esbuild';
import type { StreamOperation } from '../sim/checkers/stream-history.ts';
import { nowMicros } from './agent-calls.ts';
import { validate } from './history.ts';
import type { Lab } from './lab.ts';
import type { LabServer } from './lab-server.ts';
import { assertOneLeaderPerTerm } from './trial.ts';

/** Three servers, six that replace them twice, and seven more. */
export const deployServers = 16;

/** The goal for the longest pause, milliseconds. */
const pauseMillisGoal = 100;

/** How servers run: by `quorate start`, or in programs that also write through their own server. */
export const serverKinds = ['processes', 'embedded'] as const;

type ServerKind = (typeof serverKinds)[number];

/** The result of one deploy. */
export interface Deploy {
  readonly name: string;
  readonly writes: number;
  readonly pauseMillis: number;
  /** The longest time from SIGTERM to the exit. */
  readonly stopMillis: number;
}

const metricsPort = 9464;
/** Only three servers catch up at a time, and seven start at once on few cores. */
const readyMillisMax = 90_000;

/** Bundles the program that embeds a server, which then starts several times as fast.
 * @returns the program's file */
function buildEmbedded({ directory }: Lab): string {
  const outfile = `${directory}/embedded-quorate.js`;
  buildSync({
    entryPoints: [fileURLToPath(new URL('./embedded-quorate.js', import.meta.url))],
    define: { 'import.meta.url': JSON.stringify(import.meta.url) },
    bundle: true,
    platform: 'node',
    format: 'esm',
    outfile,
  });
  fs.writeFileSync(`${directory}/package.json`, '{ "type": "module" }');
  return outfile;
}

/** Starts and stops the servers of a lab. */
class Orchestrator {
  readonly #lab: Lab;
  /** The program that embeds a server; null: servers run by `quorate start`. */
  readonly #program: string | null;
  readonly #unused: LabServer[];
  /** How long each stop took, milliseconds. */
  readonly stops: number[] = [];

  constructor(lab: Lab, kind: ServerKind) {
    this.#lab = lab;
    this.#program = kind === 'embedded' ? buildEmbedded(lab) : null;
    this.#unused = [...lab.servers];
  }

  /** Starts new servers at once, and waits until all are ready.
   * @param leaves whether they leave the cluster when they stop */
  async add(
    count: number,
    known = this.#lab.running,
    leaves = false,
  ): Promise<readonly LabServer[]> {
    const added = this.#unused.splice(0, count);
    const peers = known.length === 0 ? added : known;
    await Promise.all(added.map((server) => this.start(server, peers, leaves)));
    return added;
  }

  async start(server: LabServer, peers = this.#lab.running, leaves = false): Promise<void> {
    const from = server.lines.length;
    const addresses = peers.map(({ address }) => address);
    const flags = leaves ? ['--leave-on-stop'] : [];
    const common = { peers: addresses, expect: 3, flags, millis: readyMillisMax };
    if (this.#program !== null) {
      await server.start({ ...common, program: this.#program });
      await server.says('ready', { from, millis: readyMillisMax });
      return;
    }
    const pages = `${this.#lab.network.address(server.host)}:${metricsPort}`;
    await server.start({ ...common, flags: [...flags, '--metrics-listen', pages] });
    await this.#lab.agent().call('untilReady', { pages }, readyMillisMax);
  }

  /** Ends the writes of the running programs. They would fail once a majority has stopped. */
  async endWrites(): Promise<void> {
    if (this.#program === null) return;
    for (const server of this.#lab.running) {
      const ended = server.says('writes ended', { from: server.lines.length });
      await server.hangUp();
      await ended;
    }
  }

  /** Stops servers in turn. */
  async stop(servers: readonly LabServer[]): Promise<void> {
    for (const server of servers) {
      const begunAt = performance.now();
      const code = await server.stop();
      if (code !== 0) throw new Error(`${server.name} ended with ${code}`);
      this.stops.push(performance.now() - begunAt);
    }
  }
}

type Step = (orchestrator: Orchestrator, old: readonly LabServer[]) => Promise<void>;

const steps: Readonly<Record<string, Step>> = {
  'a rolling restart': async (orchestrator, old) => {
    for (const server of old) {
      await orchestrator.stop([server]);
      await orchestrator.start(server);
    }
  },
  'a replacement under new names': async (orchestrator, old) => {
    for (const server of old) {
      await orchestrator.add(1);
      await orchestrator.stop([server]);
    }
  },
  'three new, then three old': async (orchestrator, old) => {
    await orchestrator.add(3);
    await orchestrator.stop(old);
  },
  'from three to ten and back': async (orchestrator, old) => {
    const [, leaving] = await Promise.all([
      orchestrator.add(3, old),
      orchestrator.add(4, old, true),
    ]);
    await orchestrator.stop([...old, ...leaving]);
  },
};

/**
 * Runs all deploys in a lab of `deployServers` servers.
 * @throws Error if a write fails or is lost, or a server does not become ready or stop in order
 */
export async function runDeploys(lab: Lab, kind: ServerKind): Promise<readonly Deploy[]> {
  const orchestrator = new Orchestrator(lab, kind);
  const agent = lab.agent();
  const targets = (await orchestrator.add(3)).map(({ address }) => address);
  await lab.untilVoters(3);
  await agent.call('startLoad', { targets, clients: 3, everyMillis: 10, keepsRejected: true });
  await agent.call('untilAcknowledged', null);
  const times: (Omit<Deploy, 'writes' | 'pauseMillis'> & { begun: number; ended: number })[] = [];
  for (const [name, step] of Object.entries(steps)) {
    const begun = nowMicros();
    await step(orchestrator, lab.running);
    await agent.call('untilAcknowledged', null);
    const stopMillis = Math.round(Math.max(...orchestrator.stops.splice(0)));
    times.push({ name, begun, ended: nowMicros(), stopMillis });
  }
  const appends = await checkedAppends(lab, orchestrator);
  return times.map(({ name, begun, ended, stopMillis }) => {
    const during = appends.filter((append) => append.begun >= begun && append.begun < ended);
    const micros = during.reduce((most, one) => Math.max(most, (one.ended ?? 0) - one.begun), 0);
    return { name, writes: during.length, pauseMillis: Math.round(micros / 1000), stopMillis };
  });
}

/** Ends all writes, stops the whole cluster, and checks the writes after it has started again. */
async function checkedAppends(
  lab: Lab,
  orchestrator: Orchestrator,
): Promise<readonly StreamOperation[]> {
  const agent = lab.agent();
  const outside = await agent.call('stopLoad', null, 60_000);
  const last = lab.running;
  await orchestrator.endWrites();
  await orchestrator.stop(last);
  await Promise.all(last.map((server) => lab.start(server)));
  const read = await agent.call('readAll', { targets: last.map(({ address }) => address) });
  const records = read.flatMap(({ reply }) => (reply?.kind === 'records' ? reply.records : []));
  const history = [...outside, ...lab.servers.flatMap(historyOf)];
  const { fault, unknown } = validate([...history, ...read], records);
  if (fault !== null) throw new Error(`the history is wrong: ${fault}`);
  if (unknown > 0) throw new Error(`${unknown} writes have failed`);
  assertOneLeaderPerTerm(lab.servers);
  return history.filter(({ call }) => call.op === 'append');
}

function historyOf({ data }: LabServer): readonly StreamOperation[] {
  const file = `${data}.history`;
  const runs = fs.existsSync(file) ? fs.readFileSync(file, 'utf8').trim().split('\n') : [];
  return runs.flatMap((run) => JSON.parse(run) as StreamOperation[]);
}

/** The report, with a line for each deploy. */
export function deploysText(deploys: readonly Deploy[]): string {
  const lines = deploys.map(({ name, writes, pauseMillis, stopMillis }) => {
    const numbers = [writes, pauseMillis, stopMillis].map((one) => `${one}`.padStart(9));
    return `${name.padEnd(30)}${numbers.join('')}`;
  });
  const longest = Math.max(...deploys.map(({ pauseMillis }) => pauseMillis));
  return [
    `${''.padEnd(30)}   writes pause ms  stop ms`,
    ...lines,
    `no write failed or was lost; the longest pause is ${longest} ms, the goal ${pauseMillisGoal} ms`,
  ].join('\n');
}
