/**
 * A command of the command line against a cluster in memory, and what it prints.
 */

import type { CommandContext } from '../../src/cli/base/context.js';
import { describeError } from '../../src/cli/base/error-text.js';
import { nodeClock } from '../../src/network/node-clock.js';
import { MemoryCluster } from '../client/memory-cluster.js';

/** To be ended: a server looks for its leader as long as it has clients, and at its leases as long
 * as there are any. */
const stages: CommandStage[] = [];

/** Call it after the last test. */
export async function closeStages(): Promise<void> {
  await Promise.all(stages.map(({ client }) => client.close()));
  for (const { cluster } of stages) cluster.stopLeases();
}

/** A cluster, a client, and what a command prints. */
export class CommandStage {
  readonly cluster = new MemoryCluster(nodeClock, ['a:1']);
  readonly client = this.cluster.client();
  /** Is notified of all that a command prints, as it does. */
  heard: (text: string) => void = () => {};

  constructor() {
    stages.push(this);
  }

  /** What `command` printed, line by line; a fault as the line that it ends with. */
  async run(
    command: (context: CommandContext) => Promise<void>,
    json = false,
  ): Promise<readonly string[]> {
    const context = { client: this.client, json, timeoutMillis: 5000, timeoutMillisEach: 5000 };
    let out = '';
    const { write } = process.stdout;
    process.stdout.write = ((text: string, done?: () => void) => {
      out += text;
      this.heard(text);
      done?.();
      return true;
    }) as typeof write;
    try {
      await command(context);
    } catch (error) {
      out += `error: ${describeError(error)}\n`;
    } finally {
      process.stdout.write = write;
    }
    return out.split('\n').filter((line) => line !== '');
  }
}
