/**
 * What the parts of `make bench-fleet` share: rounds in which the systems take turns, the brokers,
 * and the program that runs on all systems (talker-main.mjs).
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { loadavg } from 'node:os';
import { fileURLToPath } from 'node:url';
import type { ConnectOptions, ServerOptions } from '../../src/index.ts';
import type { Scene } from '../demo/scene.ts';
import type { MemberCalls } from '../support/fleet/fleet-member.ts';
import { CalledProcess } from '../support/process/called-process.ts';
import { eventually } from '../support/process/eventually.ts';
import { freePort } from '../support/process/free-port.ts';

/** How a program reaches the others. `build` is a built checkout. */
export type Way =
  | { readonly system: 'redis' | 'nats'; readonly port: number }
  | { readonly system: 'joined'; readonly build: string; readonly options: ConnectOptions }
  | { readonly system: 'embedded'; readonly build: string; readonly options: ServerOptions };

/** What talker-main.mjs answers for one of its clients. `to` is the name of a client. */
interface ClientCalls extends Pick<MemberCalls, 'send' | 'arrivals'> {
  times: { ask: { to: string; count: number }; give: number[] };
  rate: { ask: { to: string; outstanding: number; millis: number }; give: number };
  topics: { ask: { count: number }; give: undefined };
  close: { ask: null; give: undefined };
}

/** One client of a Talker. */
export interface TalkerClient extends Pick<CalledProcess<ClientCalls>, 'call'> {
  readonly name: string;
}

/** By the name of each contender, one measurement; null: it refuses the work. */
export type Measures = Readonly<Record<string, () => Promise<number | null>>>;

const program = fileURLToPath(new URL('talker-main.mjs', import.meta.url));

/** A process of talker-main.mjs. */
export class Talker extends CalledProcess<Record<string, { ask: object; give: unknown }>> {
  constructor() {
    super([process.execPath, program]);
  }

  /** Resolves when a new client serves calls, and gets the broadcasts of the topic. */
  async open(way: Way, topic = 'timed'): Promise<TalkerClient> {
    const { at, name } = (await this.call('open', { way, topic })) as { at: number; name: string };
    return { name, call: (call, ask) => this.call(call, { ...ask, at }) as Promise<never> };
  }
}

/** Starts one server of Redis or NATS. */
export async function startBroker(system: 'redis' | 'nats', scene: Scene) {
  const [host, port] = ['127.0.0.1', await freePort()];
  const words = system === 'redis' ? ['--bind', host, '--save', ''] : ['--addr', host];
  const child = spawn(`${system}-server`, ['--port', `${port}`, ...words], { stdio: 'ignore' });
  const stop = (): void => void child.kill();
  scene.atEnd(async () => stop());
  await eventually(`${system} listens`, async () => {
    const socket = connect(port, host);
    const opened = await once(socket, 'connect').catch(() => null);
    socket.destroy();
    return opened;
  });
  return { way: { system, port } satisfies Way, stop };
}

/** The middle value, or the higher of two. */
export const median = (all: readonly number[]): number =>
  all.toSorted((a, b) => a - b)[all.length >> 1] as number;

/** Makes a function that runs measures in turn, and prints the median and the range of each. */
export function comparer(rounds: number) {
  return async (title: string, measures: Measures): Promise<void> => {
    const results = Object.keys(measures).map((): (number | null)[] => []);
    for (let round = 0; round < rounds; round++) {
      for (const [at, measure] of Object.values(measures).entries())
        results[at]?.push(await measure());
    }
    console.log(`${title} (load average ${loadavg()[0]?.toFixed(1)})`);
    for (const [at, name] of Object.keys(measures).entries()) {
      const all = results[at] as number[];
      const shown = (value: number): string => value.toFixed(value < 100 ? 2 : 0);
      const range = () => `${shown(Math.min(...all))} to ${shown(Math.max(...all))}`;
      const figures = () => `${shown(median(all)).padStart(8)}  (${range()})`;
      console.log(`  ${name.padEnd(40)}${results[at]?.includes(null) ? ' refused' : figures()}`);
    }
  };
}

type Caller = Pick<CalledProcess<Pick<MemberCalls, 'send' | 'arrivals'>>, 'call'>;

/** The median time from sending a message until the last member has it. The first one sends. */
export async function broadcast(all: readonly Caller[], bytes: number, count = 200) {
  const everyMillis = bytes > 10_000 ? 25 : 5;
  const sent = await (all[0] as Caller).call('send', { count, bytes, everyMillis });
  const last = sent.map(() => 0);
  for (const one of all) {
    let missing = count;
    await eventually('all messages have arrived', async () => {
      for (const [id, at] of (await one.call('arrivals', null)).entries()) {
        if (at === null) continue;
        last[id] = Math.max(last[id] as number, at);
        missing -= 1;
      }
      return missing === 0;
    });
  }
  return median(sent.map((at, id) => (last[id] as number) - at));
}
