/**
 * A command of the command line against a cluster in memory, and what it prints.
 */

import { nodeClock } from '../../../src/core/base/node-clock.ts';
import { CommandContext } from '../../../src/service/cli/common/context.ts';
import { describeError } from '../../../src/service/cli/common/error-text.ts';
import { runCommandLine } from '../../../src/service/cli/common/usage.ts';
import { buildShellProgram } from '../../../src/service/cli/program.ts';
import type { Client } from '../../../src/service/client/client.ts';
import { MemoryCluster } from '../client/memory-cluster.ts';

/** To be ended: a server looks for its leader as long as it has clients, and at its leases as long
 * as there are any. */
const stages: CommandStage[] = [];

/** Call it after the last test. */
export async function closeStages(): Promise<void> {
  await Promise.all(stages.map(({ client }) => client.close()));
  for (const { cluster } of stages) cluster.stopLeases();
}

/** The context of a command outside the shell that connects to this client. */
export function contextWith(client: Client, json = false): CommandContext {
  return Object.assign(new CommandContext({ json }), { connect: async () => client });
}

/** Runs a command line with this client. A text is split at spaces. @returns the exit code */
export async function runWith(client: Client, line: string | readonly string[]): Promise<number> {
  const ending = { code: 0 };
  const { signal } = new AbortController();
  const shell = { options: {}, defaults: {}, client: async () => client, signal };
  const args = typeof line === 'string' ? line.trim().split(/ +/) : line;
  await runCommandLine(buildShellProgram(ending, shell), args);
  return ending.code;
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

  /** What a command line prints. */
  command(line: string | readonly string[]): Promise<readonly string[]> {
    return this.run(() => runWith(this.client, line));
  }

  /** What `command` printed, line by line; a fault as the line that it ends with. */
  async run(command: (context: CommandContext) => unknown): Promise<readonly string[]> {
    let out = '';
    const { write } = process.stdout;
    process.stdout.write = ((text: string, done?: () => void) => {
      out += text;
      this.heard(text);
      done?.();
      return true;
    }) as typeof write;
    try {
      await command(contextWith(this.client));
    } catch (error) {
      out += `error: ${describeError(error)}\n`;
    } finally {
      process.stdout.write = write;
    }
    return out.split('\n').filter((line) => line !== '');
  }
}
