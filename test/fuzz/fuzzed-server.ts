/**
 * A real server for the fuzzers, as a process with little memory. It checks that the server does
 * not end, logs no error, closes each connection that its client has ended, and goes on answering.
 */

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { connect } from 'node:net';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { connect as connectTls } from 'node:tls';
import { writeNewSecret } from '../../src/core/transport/network/secret-file.ts';
import { batchProtocol } from '../../src/core/transport/port/client-path.ts';
import { Authority } from '../../src/service/server/auth/authority.ts';
import { residentMiB } from '../bench/process-cost.ts';
import { freePort } from '../support/process/free-port.ts';
import { type ServerProcess, Servers, within } from '../support/process/servers.ts';
import { exchangeBatch } from './batch-exchange.ts';
import { keyedTls } from './binary-inputs.ts';
import type { Chance } from './chance.ts';

/** `open`: anyone may do everything. `users`: authentication is on. `secret`: it has both. */
export type Protection = 'open' | 'users' | 'secret';

/** How an input is sent: to the server's port, to that for metrics, or as a message of Batch. */
export type Way = 'plain' | 'metrics' | 'batch';

/** Makes an input. It gets a valid token, and for the way `batch` the id of a session. */
export type Input = (chance: Chance, token: string, session: number) => Uint8Array;

/** The server ends when its heap exceeds the first limit. The second includes buffers. MiB. */
const heapMiBMax = 256;
const residentMiBMax = 640;

/** The client ends a connection after this silence, milliseconds. */
const quietMillis = 30;

/** A server that needs longer hangs, milliseconds. Requests may wait 7 s for a leader. */
const hangMillis = 30_000;

const errorLevel = 50;

export class FuzzedServer {
  /** A valid token of a user without permissions, if authentication is on. */
  token = 'a.b.c';
  /** The most memory that it had at a check, MiB. */
  peakMiB = 0;
  readonly #servers = new Servers();
  #server!: ServerProcess;
  #metricsPort = 0;
  #pinging: Promise<string | null> | null = null;

  async start(protection: Protection): Promise<void> {
    this.#metricsPort = await freePort();
    const flags = [
      ...['--metrics-listen', `:${this.#metricsPort}`, '--console', 'write', '--bcrypt-cost', '4'],
      ...['--state-bytes-max', String(64 << 20), '--zookeeper-timeout-min', '1000'],
      ...['--log-level', 'info', '--zookeeper-open', ...this.#files(protection)],
    ];
    const environment = { NODE_OPTIONS: `--max-old-space-size=${heapMiBMax}` };
    this.#server = await this.#servers.add('fuzzed', { flags, environment });
    if (protection === 'open') return;
    const ann = { name: 'ann', password: 'one' };
    await this.#post('auth/user/add', ann);
    await this.#post('auth/user/add', { name: 'root', password: 'not in any input' });
    await this.#post('auth/user/grant', { user: 'root', role: 'root' });
    await this.#post('auth/enable', {});
    this.token = (await this.#post('auth/authenticate', ann)).token;
  }

  stop(): Promise<void> {
    return this.#servers.stopAll();
  }

  /** Sends an input on a new connection, in up to two parts. @returns the start of the answer */
  exchange(way: Way, inputOf: Input, chance: Chance): Promise<Buffer> {
    const port = way === 'metrics' ? this.#metricsPort : this.#server.port;
    // Many addresses get past the limits for one host. Only Linux has them.
    const last = 1 + chance.below(process.platform === 'linux' ? 250 : 1);
    const to = { host: '127.0.0.1', port, localAddress: `127.0.0.${last}`, noDelay: true };
    if (way === 'batch') {
      const isDirect = chance.oneIn(2);
      const ALPNProtocols = isDirect ? [batchProtocol] : keyedTls.ALPNProtocols;
      const socket = connectTls({ ...to, ...keyedTls, ALPNProtocols });
      const login = chance.oneIn(4) ? null : this.token;
      const ended = exchangeBatch({ socket, isDirect }, login, (id) =>
        inputOf(chance, this.token, id),
      );
      return within(hangMillis, 'the server ends a batch', ended).finally(() => socket.destroy());
    }
    const socket = connect(to);
    let answer = Buffer.alloc(0);
    const send = async (): Promise<void> => {
      const input = inputOf(chance, this.token, 0);
      const cut = chance.oneIn(3) ? chance.below(input.length) : input.length;
      socket.write(input.subarray(0, cut));
      await setTimeout(1);
      socket.write(input.subarray(cut));
      // A server drops the requests of a client that has left.
      await this.#ping();
      for (let [seen, waits] = [-1, 0]; seen < socket.bytesRead && waits < 10; waits++) {
        seen = socket.bytesRead;
        await setTimeout(quietMillis);
      }
      socket.end();
    };
    socket.on('data', (bytes: Buffer) => {
      if (answer.length < 4096) answer = Buffer.concat([answer, bytes]);
    });
    socket.on('error', () => undefined);
    const closed = new Promise<Buffer>((done, fail) => {
      socket.once('close', () => done(answer));
      socket.once('connect', () => void send().catch(fail));
    });
    const ended = within(hangMillis, 'the server closes a connection', closed);
    return ended.finally(() => socket.destroy());
  }

  /** @throws Error if the server has failed since the last check */
  async check(): Promise<void> {
    const server = this.#server;
    const silence = await this.#ping();
    const errors = server.lines.splice(0).filter((line) => Number(line['level']) >= errorLevel);
    const faults = [...errors.map((line) => JSON.stringify(line)), ...server.plain];
    if (faults.length > 0) throw new Error(`the server says: ${faults.slice(0, 20).join('\n')}`);
    if (silence !== null) throw new Error(`the server does not answer: ${silence}`);
    this.peakMiB = Math.max(this.peakMiB, ...(residentMiB([server.pid as number]) ?? []));
    if (this.peakMiB > residentMiBMax) throw new Error(`the server uses ${this.peakMiB} MiB`);
  }

  /** Waits for an answer on a new connection. @returns why none came, or null */
  #ping(): Promise<string | null> {
    const options = { agent: false, signal: AbortSignal.timeout(hangMillis) };
    this.#pinging ??= once(get(`http://${this.#server.address}/version`, options), 'response')
      .then(([response]) => response.toArray())
      .then(() => null, String)
      .finally(() => {
        this.#pinging = null;
      });
    return this.#pinging;
  }

  /** Writes the files of the server. @returns their flags */
  #files(protection: Protection): readonly string[] {
    const fromMillis = Date.now();
    const subject = { name: 'a', hosts: ['localhost'], fromMillis, untilMillis: 2 * fromMillis };
    const { cert, key } = new Authority(new Uint8Array(32)).issue(subject);
    const texts = { cert, key, 'zookeeper-jaas': 'Server { user_ann="one"; };' };
    const flags = Object.entries(texts).flatMap(([name, text]) => {
      writeFileSync(join(this.#servers.directory, name), text);
      return [`--${name}-file`, join(this.#servers.directory, name)];
    });
    if (protection !== 'secret') return flags;
    writeNewSecret(join(this.#servers.directory, 'secret'));
    return [...flags, '--secret-file', join(this.#servers.directory, 'secret')];
  }

  async #post(path: string, body: object): Promise<{ readonly token: string }> {
    const options = { method: 'POST', body: JSON.stringify(body) };
    const response = await fetch(`http://${this.#server.address}/v3/${path}`, options);
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
    return (await response.json()) as { token: string };
  }
}
