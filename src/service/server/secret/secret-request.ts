/**
 * Gets a server that is in no cluster its secret, for one run: from its account, by making one, or
 * from the operator, who saves a file or answers at the terminal. The first start decides which
 * (cluster/bootstrap/rules/first-start.ts).
 *
 * Invariant: a secret is neither shown nor logged.
 */

import { existsSync } from 'node:fs';
import type { Log } from '../../../core/base/log.ts';
import { nodeClock } from '../../../core/base/node-clock.ts';
import type { Step, Wait } from '../../../core/cluster/bootstrap/rules/first-start-io.ts';
import type { Secrets } from '../../../core/cluster/join/join-deps.ts';
import type { Greeting, Keys, Neighbour } from '../../../core/transport/messages/greeting.ts';
import { greetAll } from '../../../core/transport/network/greeting.ts';
import {
  freeSecretFile,
  type KeptSecret,
  keepSecret,
  keptSecrets,
  withKey,
} from '../../../core/transport/network/kept-secrets.ts';
import { parseSecret } from '../../../core/transport/network/network-secret.ts';
import { readSecretFile } from '../../../core/transport/network/secret-file.ts';
import type { OpenDirectory } from '../data-directory/data-directory.ts';
import type { Ask } from '../process/terminal.ts';
import { isUndecided, type ServerSecret } from './server-secret.ts';

export interface SecretRequestDeps {
  readonly log: Log;
  readonly secret: ServerSecret;
  readonly directory: OpenDirectory;
  /** The port at which this server listens. */
  readonly ownPort: () => number;
  /** Undefined: the secret can only arrive as a file. */
  readonly ask: Ask | undefined;
}

/** The requests of one run of a server for its secret. */
export class SecretRequest implements Secrets {
  /** The secret with which the next run starts; undefined: the present one. */
  taken: KeptSecret | undefined;
  readonly #clusterName: string;
  readonly #deps: SecretRequestDeps;
  /** False if there is no terminal, or its input has ended. */
  #canAsk: boolean;
  /** The file in which the operator is asked to save the secret; null: nobody was asked yet. */
  #file: string | null = null;
  /** The open request, which `over` withdraws; null: no secret is wanted now. */
  #asking: { wait: Wait; readonly over: AbortController } | null = null;
  /** The last problem with the file that was logged. */
  #problem: string | null = null;

  constructor(clusterName: string, deps: SecretRequestDeps) {
    this.#clusterName = clusterName;
    this.#deps = deps;
    this.#canAsk = deps.ask !== undefined;
  }

  own(): Keys {
    return this.#deps.secret.greeting;
  }

  keptKeys(): readonly string[] | null {
    const { secret, directory } = this.#deps;
    if (!secret.isAutomatic || !isUndecided(directory)) return null;
    return keptSecrets().kept.flatMap((kept) => kept.secret.ids);
  }

  async greet(address: string, own: Greeting | null): Promise<Neighbour | null> {
    const knock = own === null ? undefined : { ...own, port: this.#deps.ownPort() };
    return (await greetAll([address], nodeClock, knock))[0] ?? null;
  }

  take(keys: readonly string[] | null): void {
    const { secret } = this.#deps;
    this.taken = keys === null ? secret.make(this.#clusterName) : withKey(keptSecrets().kept, keys);
  }

  file(): string | null {
    this.#file ??= freeSecretFile(this.#clusterName);
    return this.#canAsk ? null : this.#file;
  }

  request(step: Step): boolean {
    const isWanted = step.kind === 'wait' && ['secret', 'commonSecret'].includes(step.reason);
    if (!isWanted || this.#asking?.wait.reason !== step.reason) {
      this.#asking?.over.abort();
      this.#asking = isWanted ? { wait: step, over: new AbortController() } : null;
      if (isWanted && step.about === undefined) this.#deps.secret.awaits(this.#file ?? '');
      if (isWanted) void this.#prompt(step, this.#asking?.over.signal as AbortSignal);
    } else this.#asking.wait = step;
    const file = this.#file;
    if (isWanted && file !== null && existsSync(file)) {
      const problem = this.#offer(() => readSecretFile(file));
      const fields = { waitingFor: `the right secret in ${file}: ${problem}` };
      if (problem && problem !== this.#problem)
        this.#deps.log.warn(fields, 'this server is not let in yet');
      this.#problem = problem;
    }
    return this.taken !== undefined;
  }

  /** Asks at the terminal, without echo, until an answer is the secret. */
  async #prompt({ about }: Wait, signal: AbortSignal): Promise<void> {
    const [where, command] = about
      ? [`on the machine of ${about.address}`, `show ${about.greeting?.keys[0]}`]
      : ['once, for all servers. The secret is the last line of its file', 'new'];
    const question = 'Paste the secret here, and press Enter (it is not shown): ';
    let problem: string | null =
      `\nTo let this server in, run this ${where}:\n\n    npx quorate secret ${command}\n`;
    const { ask } = this.#deps;
    while (ask !== undefined && this.#canAsk && !signal.aborted && this.taken === undefined) {
      const before = problem === null ? '' : `${problem}\n`;
      const answer = await ask(before + question, { isHidden: true, signal });
      if (answer === null && !signal.aborted) this.#canAsk = false;
      problem = answer?.trim() ? this.#offer(() => answer) : null;
    }
  }

  /** Keeps a secret from the operator. @returns why the text is not the secret; null: it is */
  #offer(read: () => string): string | null {
    try {
      const secret = parseSecret(read());
      const about = this.#asking?.wait.about;
      if (about && !secret.ids.some((id) => about.greeting?.keys.includes(id))) {
        return `this is not the secret of the server at ${about.address}`;
      }
      this.taken = keepSecret(secret, this.#clusterName);
      return null;
    } catch (error) {
      return (error as Error).message;
    }
  }
}
