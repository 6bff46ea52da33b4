/**
 * What `make bench-features` times a feature on: the leader of a running cluster, with clients for
 * its protocols, its commands, and a directory for files.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import * as path from 'node:path';
import { encode, type MessageType, type Writable } from '../../../src/core/wire/protobuf.ts';
import type { Client } from '../../../src/service/client/client.ts';
import { etcdProgram } from '../../support/etcd/etcd-programs.ts';
import { clusterDirectory } from '../peers/cluster.ts';
import { called } from '../peers/etcd-client.ts';
import { UnaryCalls } from '../peers/unary-calls.ts';
import { medianOf } from '../points.ts';
import { connectBuilt, secret } from '../quorate-client.ts';
import { turns } from '../turns.ts';

/** Takes the time of one use of a feature, milliseconds. */
export type Timing = (site: Site) => Promise<number>;

/** Something that users call. */
export interface Feature {
  /** The word for ONLY. */
  readonly id: string;
  readonly name: string;
  readonly own: Timing;
  /** The same work on the peer, if one can do it. */
  readonly etcd?: Timing;
  readonly zookeeper?: Timing;
}

/** How long `perCall` warms up, and how long each of its measured slices is, milliseconds. A small
 * call has to run some thousand times until V8 has optimised its code in all servers. */
const [warmMillis, sliceMillis] = [4000, 300];
const slices = 5;

const timeoutMillis = 60_000;

/** One cluster, as a feature sees it. */
export class Site {
  readonly address: string;
  readonly directory = clusterDirectory('quorate');
  readonly calls: UnaryCalls;
  /** The checkout whose command and library are used. */
  readonly #build: string;
  readonly #made = new Map<unknown, Promise<unknown>>();
  readonly #clients: Client[] = [];

  constructor(address: string, build: string) {
    this.address = address;
    this.#build = build;
    this.calls = new UnaryCalls(address, () => {}, { timeoutMillis });
    fs.writeFileSync(this.file('secret'), secret, { mode: 0o600 });
  }

  /** The file `bin/quorate.js` of the build. */
  get program(): string {
    return path.join(this.#build, 'bin/quorate.js');
  }

  file(name: string): string {
    return path.join(this.directory, name);
  }

  /** Runs `make` for the first feature that needs its result. */
  once<T>(make: (site: Site) => Promise<T>): Promise<T> {
    if (!this.#made.has(make)) this.#made.set(make, make(this));
    return this.#made.get(make) as Promise<T>;
  }

  /** A call of etcd's API. @param method such as `etcdserverpb.KV/Put` @returns the reply */
  call<T>(method: string, type: MessageType<T>, request: Writable<T>): Promise<Buffer> {
    return called(this.calls, `/${method}`, encode(type, request));
  }

  /** A new client of the built library. */
  async connect(more?: { readonly join: true }): Promise<Client> {
    const options = { targets: [this.address], timeoutMillis, ...more };
    const client = await connectBuilt(options, this.#build);
    this.#clients.push(client);
    return client;
  }

  quorate(...words: readonly string[]): Promise<void> {
    return this.run(process.execPath, this.program, ...words);
  }

  etcdctl(...words: readonly string[]): Promise<void> {
    const flags = [`--endpoints=${this.address}`, `--command-timeout=${timeoutMillis}ms`];
    return this.run(etcdProgram('etcdctl'), ...flags, ...words);
  }

  /** Runs a program to its end, with its output in a file. Rejects if it fails. */
  async run(program: string, ...words: readonly string[]): Promise<void> {
    const own = { QUORATE_TARGETS: this.address, QUORATE_SECRET_FILE: this.file('secret') };
    const output = fs.openSync(this.file('output'), 'w');
    const child = spawn(program, words, {
      cwd: this.directory,
      env: { ...process.env, ...own },
      stdio: ['ignore', output, 'pipe'],
      timeout: timeoutMillis,
    });
    fs.closeSync(output);
    let errors = '';
    child.stderr?.on('data', (bytes) => {
      errors += bytes;
    });
    const [code] = await once(child, 'close');
    if (code !== 0) throw new Error(`${words.join(' ')} ended with ${code}: ${errors}`);
  }

  async close(): Promise<void> {
    this.calls.close();
    await Promise.all(this.#clients.map((client) => client.close()));
    fs.rmSync(this.directory, { recursive: true, force: true });
  }
}

/** The time of one piece of work, milliseconds. */
export async function timed(work: () => Promise<unknown>): Promise<number> {
  const begunAt = performance.now();
  await work();
  return performance.now() - begunAt;
}

/** The usual time of `work` after a warm-up, milliseconds. Each call gets a number of its own.
 * @param prepare runs before each call, and is not timed */
export async function perCall(
  work: (n: number) => Promise<unknown>,
  prepare?: (n: number) => Promise<unknown>,
): Promise<number> {
  let n = 0;
  const meanWithin = async (millis: number): Promise<number> => {
    const [first, endAt] = [n, performance.now() + millis];
    let sum = 0;
    do {
      await prepare?.(n);
      sum += await timed(() => work(n));
      n += 1;
    } while (performance.now() < endAt);
    return sum / (n - first);
  };
  await meanWithin(warmMillis);
  const means: number[] = [];
  while (means.length < slices) {
    await turns.pass();
    means.push(await meanWithin(sliceMillis));
  }
  return medianOf(means);
}

/** The results of `make` for the numbers below `count`. */
export function times<T>(count: number, make: (n: number) => T): T[] {
  return Array.from({ length: count }, (_, n) => make(n));
}

/** Begins `count` calls at once, and waits for all. */
export function together<T>(count: number, call: (n: number) => Promise<T>): Promise<T[]> {
  return Promise.all(times(count, call));
}
