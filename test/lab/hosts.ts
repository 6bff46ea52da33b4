/**
 * The hosts of a lab, set up as machines usually are: servers listen on all addresses, names come
 * from a file that a test can change, and programs keep running while the network changes.
 * Everything ends with the lab.
 */

import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { Running } from '../support/process/running.ts';
import { ServerProcess, within } from '../support/process/servers.ts';
import { inLab, type Lab } from './lab.ts';
import { plainEnvironment, program } from './lab-server.ts';
import { runTool } from './system-tool.ts';

const keyWriter = fileURLToPath(new URL('./key-writer.mjs', import.meta.url));

/** The hosts of one lab. They also need `unshare` and `mount`. */
export class Hosts {
  readonly lab: Lab;
  readonly servers: ServerProcess[] = [];
  readonly #namesFile: string;

  constructor(lab: Lab) {
    this.lab = lab;
    this.#namesFile = `${lab.server(1).data}.hosts`;
    this.setNames([]);
  }

  /** Replaces /etc/hosts, also for the processes that run. */
  setNames(lines: readonly string[]): void {
    writeFileSync(this.#namesFile, [...lines, '127.0.0.1 localhost', ''].join('\n'));
  }

  /** Runs commands of `ip` in a namespace. */
  async ip(namespace: string, lines: readonly string[]): Promise<void> {
    await runTool('ip', ['-n', namespace, '-batch', '-'], `${lines.join('\n')}\n`);
  }

  /** A server that is not started yet. @param words run it in another place than its host. */
  place(host: number, words = this.#inside(host)): ServerProcess {
    const { name, data } = this.lab.server(host);
    const server = new ServerProcess(name, 5555, data, { ip: '0.0.0.0', words });
    this.servers.push(server);
    return server;
  }

  /** Starts servers with the same command. They create a cluster of three, or return to it. */
  async start(peers: readonly string[], servers = this.servers): Promise<void> {
    const flags = ['--open', '--expect', '3', '--stabilisation', '300'];
    await Promise.all(servers.map((server) => server.start({ peers, flags })));
  }

  /** Starts `quorate WORDS…` in a host. */
  launch(words: readonly string[], host = this.lab.clientHost): Running {
    return this.#node([program, ...words], host);
  }

  /** Runs `quorate WORDS…`, which must succeed. @returns what it printed. */
  async quorate(words: readonly string[], host = this.lab.clientHost): Promise<string> {
    const command = this.launch([...words, '--timeout', '60s'], host);
    const code = await within(90_000, words.join(' '), command.ended);
    if (code !== 0) throw new Error(`${words.join(' ')} ended with ${code}: ${command.out}`);
    return command.out;
  }

  /** Starts a program with one client. @returns what writes a value, and waits until the program's
   * watch has seen it. */
  keyWriter(targets: readonly string[], key: string): (value: string) => Promise<void> {
    const writer = this.#node([keyWriter, targets.join(), key], this.lab.clientHost);
    return async (value) => {
      writer.type(`${value}\n`);
      await writer.says(`wrote ${value}\n`);
      await writer.says(`watched ${value}\n`);
    };
  }

  #node(words: readonly string[], host: number): Running {
    const all = [...this.#inside(host), process.execPath, ...words];
    return new Running(all, '.', plainEnvironment());
  }

  #inside(host: number): readonly string[] {
    const mount = ['unshare', '--mount', 'sh', '-c', 'mount --bind "$0" /etc/hosts && exec "$@"'];
    return this.lab.network.command(host, [...mount, this.#namesFile]);
  }
}

/** Like `inLab`. */
export function onHosts(count: number, body: (hosts: Hosts) => Promise<void>): () => Promise<void> {
  return inLab(count, async (lab) => {
    const hosts = new Hosts(lab);
    try {
      await body(hosts);
    } catch (error) {
      for (const server of hosts.servers) console.log(`── ${server.name}\n${server.tail()}`);
      throw error;
    } finally {
      await Promise.all(hosts.servers.map((server) => server.kill()));
    }
  });
}
