/**
 * `make bench-floods`: what an attacker costs other clients. A client writes to one server, while
 * another process attacks first an idle listener, and then the server. The attacker takes its share
 * of the machine in both rounds, so the difference is what the server spends on it. The goal is
 * less than a tenth. It needs Linux, a quiet machine, and `ulimit -n` above 10,100.
 *
 * The attacker opens each connection again when it is closed. These are the attacks:
 *
 * - `silent`, `idle`: it holds connections, without a byte or after the start of HTTP/2.
 * - `bytes`: it sends one byte at a time, in gRPC, JSON, ZooKeeper's protocol and TLS.
 * - `pings`, `acks`, `data`, `empty`, `continuations`, `priorities`, `unknown`, `resets`: it floods
 *   its connections with such frames of HTTP/2.
 * - `streams`: it begins calls, and completes none.
 *
 * ONLY=idle,pings names the attacks (all; flood-attacks.ts). CONNECTIONS (10,000) stay silent, or
 * SENDERS (100) send as fast as they can. Each round is measured for SECONDS (5), after WARMUP (3).
 * That of `silent` takes six times as long, because the server closes such connections after 30 s.
 */

import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { play } from '../demo/scene.ts';
import { attacks } from './flood-attacks.ts';
import { cpuSeconds, residentMiB } from './process-cost.ts';

const setting = (name: string, fallback: number): number => Number(process.env[name] || fallback);
const [connections, senders] = [setting('CONNECTIONS', 10_000), setting('SENDERS', 100)];
const [seconds, warmUpSeconds] = [setting('SECONDS', 5), setting('WARMUP', 3)];
const names = process.env['ONLY'] ? process.env['ONLY'].split(',') : Object.keys(attacks);

/** Writes in progress. */
const lanes = 256;
const value = new Uint8Array(100);

await play(names.length * (60 + 12 * (seconds + warmUpSeconds)) * 1000, async (scene) => {
  const unknown = names.find((name) => !Object.hasOwn(attacks, name));
  if (unknown !== undefined) throw new Error(`ONLY: use ${Object.keys(attacks).join(', ')}`);
  const servers = scene.servers();
  const server = await servers.add('server1');
  const client = await servers.client({ timeoutMillis: 60_000 });
  const pids = [server.pid as number];
  let done = 0;
  const lane = async (key: string): Promise<void> => {
    for (; !scene.isEnding; done++) await client.put(key, value);
  };
  const load = Promise.all(Array.from({ length: lanes }, (_, at) => lane(`key${at}`)));

  /** Writes in a second, and the server's CPU time for each in microseconds. */
  const round = async (name: string, to: 'idle' | 'server') => {
    const listener = to === 'idle' ? await started([]) : null;
    const count = attacks[name]?.next === undefined ? connections : senders;
    const attacker = await started([name, listener?.message ?? server.port, count]);
    await setTimeout(1000 * warmUpSeconds);
    const [writesBefore, cpuBefore, start] = [done, cpuSeconds(pids) ?? 0, performance.now()];
    await Promise.race([load, setTimeout((name === 'silent' ? 6000 : 1000) * seconds)]);
    const [writes, cpu] = [done - writesBefore, (cpuSeconds(pids) ?? 0) - cpuBefore];
    const rate = (1000 * writes) / (performance.now() - start);
    const [memory = 0] = residentMiB(pids) ?? [];
    for (const each of [attacker, listener]) await stopped(each?.child);
    return { rate, micros: (1e6 * cpu) / writes, memory };
  };

  await Promise.race([load, setTimeout(1000 * warmUpSeconds)]);
  const say = (cells: readonly (string | number)[]): void => {
    scene.reporter.say(`| ${cells.join(' | ')} |`);
  };
  say(['attack', 'writes/s: idle', 'attacked', 'loss', 'CPU µs: idle', 'attacked', 'MiB']);
  for (const name of names) {
    const [idle, hit] = [await round(name, 'idle'), await round(name, 'server')];
    const loss = `${(100 * (1 - hit.rate / idle.rate)).toFixed(1)} %`;
    const costs = [idle.micros.toFixed(1), hit.micros.toFixed(1), Math.round(hit.memory)];
    say([name, Math.round(idle.rate), Math.round(hit.rate), loss, ...costs]);
  }
});

async function started(words: readonly (string | number)[]) {
  const program = fileURLToPath(new URL('flood-attacker.ts', import.meta.url));
  const child = fork(program, words.map(String));
  const [message] = await Promise.race([once(child, 'message'), once(child, 'exit')]);
  if (child.exitCode !== null) throw new Error(`the process for "${words.join(' ')}" has failed`);
  return { child, message: message as string | number };
}

async function stopped(child: ChildProcess | undefined): Promise<void> {
  if (child?.kill('SIGKILL')) await once(child, 'exit');
}
