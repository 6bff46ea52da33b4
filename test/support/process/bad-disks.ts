/**
 * A cluster whose disks fail or are slow on command. bad-disk.mjs does that inside each server.
 */

import * as fs from 'node:fs';
import * as path from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Client } from '../../../src/service/client/client.ts';
import { type ServerProcess, Servers } from './servers.ts';

const badDisk = fileURLToPath(new URL('./bad-disk.mjs', import.meta.url));

/** Three voters whose disks do as they are told. */
export class BadDisks {
  readonly servers = new Servers(['--stabilisation', '300']);

  static async start(): Promise<BadDisks> {
    const disks = new BadDisks();
    for (const name of ['server1', 'server2', 'server3']) {
      await disks.restart(await disks.servers.place(name));
    }
    await disks.servers.untilVoters(3);
    return disks;
  }

  restart(server: ServerProcess): Promise<ServerProcess> {
    const environment = { BAD_DISK: this.#order(server), NODE_OPTIONS: `--import=${badDisk}` };
    const peers = this.servers.running.map(({ address }) => address);
    return this.servers.start(server, { peers, environment });
  }

  /** What the disk does from now on; null: all is well. */
  report(server: ServerProcess, what: string | null): void {
    const order = this.#order(server);
    if (what === null) return fs.rmSync(order);
    fs.writeFileSync(`${order}.new`, what);
    fs.renameSync(`${order}.new`, order);
  }

  #order(server: ServerProcess): string {
    return path.join(this.servers.directory, `${server.name}.disk`);
  }
}

/** Appends as many, one after the other. @returns how long one took at the median, milliseconds. */
export async function append(client: Client, expected: string[], count: number): Promise<number> {
  const took: number[] = [];
  for (let i = 0; i < count; i++) {
    const begun = performance.now();
    expected.push(`record ${expected.length + 1}`);
    await client.append(expected.at(-1) as string);
    took.push(performance.now() - begun);
  }
  return took.sort((a, b) => a - b)[count >> 1] as number;
}
