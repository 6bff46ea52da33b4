/**
 * Appends records while a test disturbs the servers, and then reads all of them back from each
 * server. No append may fail.
 */

import { setTimeout as pause } from 'node:timers/promises';
import type { Client } from '../../src/service/client/client.ts';
import { counted, type Reporter } from '../demo/teller.ts';
import { differenceOf, ownRecords, type Witness } from '../demo/witness.ts';
import { Writer } from '../demo/writer.ts';

/** Some hundred records a second, which leaves two cores enough time to start containers. */
const burst = { records: 16, pauseMillis: 25 };

/** A new server has to copy all records, on a machine that may be busy. */
const catchUpMillisMax = 120_000;

export class Load {
  readonly #writer: Writer;
  readonly #reporter: Reporter;

  constructor(client: Client, reporter: Reporter) {
    this.#writer = new Writer(client);
    this.#reporter = reporter;
  }

  /** Appends before, during and after `work`. */
  async during(work: () => Promise<unknown>): Promise<void> {
    await this.#writer.append(1000);
    const before = this.#writer.records.length;
    let [isWorking, longestMillis] = [true, 0];
    const write = async (): Promise<void> => {
      while (isWorking) {
        const begunAt = performance.now();
        await this.#writer.append(burst.records);
        longestMillis = Math.max(longestMillis, performance.now() - begunAt);
        await pause(burst.pauseMillis);
      }
    };
    await Promise.all([write(), work().finally(() => (isWorking = false))]);
    const count = counted(this.#writer.records.length - before);
    this.#reporter.say(`${count} writes meanwhile; the slowest took ${longestMillis.toFixed()} ms`);
    await this.#writer.append(100);
  }

  /** Checks that each of these servers itself has all acknowledged records, and no others. */
  async readBack(servers: readonly Witness[]): Promise<void> {
    const { index, records } = this.#writer;
    const claim = `${servers.map(({ name }) => name).join(', ')} have all ${this}`;
    const differences: string[] = [];
    for (const server of servers) {
      const difference = differenceOf(await ownRecords(server, index, catchUpMillisMax), records);
      if (difference !== null) differences.push(`${server.name}: ${difference}`);
    }
    this.#reporter.check(claim, differences.length === 0, differences.join('; '));
    this.#reporter.say(claim);
  }

  /** Such as "1,234 acknowledged writes". */
  toString(): string {
    return `${counted(this.#writer.records.length)} acknowledged writes`;
  }
}
