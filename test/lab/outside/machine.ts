/**
 * A server of the outside test with what surrounds it: a zone, a disk, a limit of memory that the
 * kernel enforces, a clock, and an installed version.
 */

import * as fs from 'node:fs';
import { findFaketime } from '../../requirements.ts';
import { Disk } from '../disks.ts';
import type { Lab } from '../lab.ts';
import type { LabServer, LabStart } from '../lab-server.ts';
import { limitMemory } from '../memory-limits.ts';
import { type Zone, zoneOf } from '../zone-cluster.ts';

/** The least that the documentation asks for. */
export const memoryMiB = 512;

/** A server that has crashed several times first verifies its whole store. */
const startMillis = 180_000;

/** One machine. */
export class Machine {
  readonly server: LabServer;
  readonly disk: Disk;
  readonly zone: Zone;
  /** The path of `quorate.js` for its next start. */
  program: string;
  readonly #lab: Lab;
  readonly #wrapper: readonly string[];
  readonly #clockFile: string;

  private constructor(lab: Lab, server: LabServer, disk: Disk, program: string) {
    this.#lab = lab;
    this.server = server;
    this.disk = disk;
    this.zone = zoneOf(server);
    this.program = program;
    this.#clockFile = `${server.data}.clock`;
    this.#wrapper = [
      ...limitMemory(`${lab.network.name}-${server.name}`, memoryMiB),
      ...['env', `LD_PRELOAD=${findFaketime()}`, `FAKETIME_TIMESTAMP_FILE=${this.#clockFile}`],
      ...['FAKETIME_CACHE_DURATION=1', 'FAKETIME_DONT_FAKE_MONOTONIC=1', 'NO_FAKE_STAT=1'],
    ];
    this.shiftClock('+0');
  }

  /** Prepares it, and starts nothing. */
  static async make(lab: Lab, server: LabServer, program: string): Promise<Machine> {
    return new Machine(lab, server, await Disk.make(server.data), program);
  }

  /** Starts the server, with the same command every time, and waits until it listens. */
  async start(): Promise<void> {
    const { server, program } = this;
    const place = ['--zone', this.zone, '--host-id', `host${server.host}`];
    // The servers compare their states often, and a server that was away needs a snapshot.
    const flags = [...place, '--state-check', '20s', '--catch-up-bytes', '64MiB'];
    const options: LabStart = {
      program,
      wrapper: this.#wrapper,
      flags,
      expect: 5,
      millis: startMillis,
    };
    await this.#lab.start(server, options);
  }

  /** Stops the server as an operator would. @throws Error unless it ends cleanly */
  async stop(): Promise<void> {
    const code = await this.server.stop();
    if (code !== 0) throw new Error(`${this.server.name} has stopped with ${code}`);
  }

  /** Sets its wall clock within a second. @param offset from the true time, such as `-2d` */
  shiftClock(offset: string): void {
    fs.writeFileSync(`${this.#clockFile}.new`, `${offset}\n`);
    fs.renameSync(`${this.#clockFile}.new`, this.#clockFile);
  }
}
