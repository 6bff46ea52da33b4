/**
 * Tells the operator what a server needs before it can get into its cluster, and takes the secret
 * that the operator brings: from the file that it names, or from the terminal.
 *
 * Invariant: a secret is neither shown nor logged.
 */

import { existsSync } from 'node:fs';
import type { Log } from '../../base/log.ts';
import { createInsteadAdvice } from '../../cluster/discovery/cluster-discovery.ts';
import { freeSecretFile } from '../../transport/network/kept-secrets.ts';
import { type NetworkSecret, parseSecret } from '../../transport/network/network-secret.ts';
import { readSecretFile } from '../../transport/network/secret-file.ts';
import type { Ask } from '../process/terminal.ts';
import { keysOf, type Verdict } from './neighbours.ts';

/** The most steps that are logged. False announcements could give a new one each time. */
const loggedMax = 64;

/** A verdict that only the operator can change. */
export type Need = Extract<Verdict, { kind: 'share' | 'ask' | 'open' | 'choose' }>;

export interface SecretRequestDeps {
  readonly log: Log;
  /** Takes a secret from the operator. @throws Error if it is the wrong one */
  readonly offer: (secret: NetworkSecret) => void;
  /** Called with the file in which the operator is to save the secret of a new cluster. */
  readonly awaits: (file: string) => void;
  /** @default the secret can only arrive as a file */
  readonly ask?: Ask | undefined;
}

/** The request of one server to its operator. */
export class SecretRequest {
  /** What the operator must do, in one line; null: nothing. */
  step: string | null = null;
  readonly #clusterName: string;
  readonly #deps: SecretRequestDeps;
  /** The file in which the operator is asked to save the secret; null: nobody was asked yet. */
  #file: string | null = null;
  /** The open question at the terminal, which `over` withdraws; null: no secret is wanted now. */
  #asking: { readonly kind: Need['kind']; readonly over: AbortController } | null = null;
  readonly #logged = new Set<string>();

  constructor(clusterName: string, deps: SecretRequestDeps) {
    this.#clusterName = clusterName;
    this.#deps = deps;
  }

  /**
   * Reports what the server needs now, and takes the secret if it was saved meanwhile.
   * @param mayCreate whether a cluster of its own is a way out
   * @throws QuorateError if the account cannot keep a secret
   */
  make(need: Need, mayCreate: boolean): void {
    const wantsSecret = need.kind === 'ask' || need.kind === 'share';
    if (!wantsSecret) this.withdraw();
    else this.#file ??= freeSecretFile(this.#clusterName);
    const file = this.#file ?? '';
    if (need.kind === 'share') this.#deps.awaits(file);
    this.step = stepFor(need, file) + (mayCreate ? `; ${createInsteadAdvice}` : '');
    this.#warnOnce(this.step);
    if (!wantsSecret) return;
    if (this.#asking?.kind !== need.kind) {
      this.#asking?.over.abort();
      this.#asking = { kind: need.kind, over: new AbortController() };
      const { ask } = this.#deps;
      if (ask !== undefined) void this.#ask(ask, instructionFor(need), this.#asking.over.signal);
    }
    const problem = existsSync(file) ? this.#offer(() => readSecretFile(file)) : null;
    if (problem !== null) this.#warnOnce(`the right secret in ${file}: ${problem}`);
  }

  /** Ends the request, and its question at the terminal. */
  withdraw(): void {
    this.step = null;
    this.#asking?.over.abort();
    this.#asking = null;
  }

  /** Asks at the terminal, without echo, until an answer is the secret. */
  async #ask(ask: Ask, instruction: string, signal: AbortSignal): Promise<void> {
    const question = 'Paste the secret here, and press Enter (it is not shown): ';
    let problem: string | null = instruction;
    while (!signal.aborted) {
      const before = problem === null ? '' : `${problem}\n`;
      const answer = await ask(before + question, { isHidden: true, signal });
      if (answer === null) return;
      problem = answer.trim() === '' ? null : this.#offer(() => answer);
    }
  }

  /** @returns why the text is not the secret; null: it was taken */
  #offer(read: () => string): string | null {
    try {
      this.#deps.offer(parseSecret(read()));
      return null;
    } catch (error) {
      return (error as Error).message;
    }
  }

  #warnOnce(waitingFor: string): void {
    if (this.#logged.has(waitingFor) || this.#logged.size >= loggedMax) return;
    this.#logged.add(waitingFor);
    this.#deps.log.warn({ waitingFor }, 'this server is not let in yet');
  }
}

/** The step for a person at the terminal, with the command on a line of its own. */
function instructionFor(need: Need): string {
  const [where, command] =
    need.kind === 'share'
      ? ['once, for all servers. The secret is the last line of its file', 'new']
      : [`on the machine of ${need.neighbour.address}`, `show ${keysOf(need.neighbour)[0]}`];
  return `\nTo let this server in, run this ${where}:\n\n    npx quorate secret ${command}\n`;
}

/** What a server waits for, and what the operator does about it. */
function stepFor(need: Need, file: string): string {
  if (need.kind === 'share') {
    return (
      'the other servers. If they run on other machines, all need one secret: run "quorate ' +
      `secret new" once, and on each machine save that file as ${file}`
    );
  }
  const { address, greeting } = need.neighbour;
  const server = `the server at ${address}`;
  if (need.kind === 'ask') {
    return (
      `the secret of ${server}: on that machine, run "npx quorate secret show ` +
      `${greeting.keys[0]}" (if Quorate is installed, without npx), and save the result here as ` +
      file
    );
  }
  if (need.kind === 'choose') {
    const example = `--peers ${address} (make: PEERS)`;
    return `a decision: it may join several clusters; name one, as in ${example}`;
  }
  return (
    `a decision: ${server} has no secret. To join it, listen only on 127.0.0.1 (make: HOST), ` +
    'or add --open (make: OPEN=1), which lets anyone in'
  );
}
