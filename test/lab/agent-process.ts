/**
 * The lab's side of an agent. It starts the agent in a host and calls it, with a timeout for each
 * call. An agent ends with `end`, with the lab's namespaces, or with this process.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { within } from '../support/process/servers.js';
import type { AgentAnswer, AgentCalls } from './agent-calls.js';

const program = fileURLToPath(new URL('./agent.ts', import.meta.url));
/** The loader's full path, because the agent runs in another working directory. */
const loader = import.meta.resolve('tsx');

interface Waiting {
  readonly resolve: (give: unknown) => void;
  readonly reject: (error: Error) => void;
}

/** One agent. */
export class AgentProcess {
  readonly #child: ChildProcess;
  readonly #waiting = new Map<number, Waiting>();
  #asked = 0;
  #isClosed = false;

  /** @param prefix the words that run a command in the agent's host. */
  constructor(prefix: readonly string[]) {
    const [file, ...words] = [...prefix, process.execPath, '--import', loader, program];
    this.#child = spawn(file as string, words, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
    this.#child.on('message', (answer: AgentAnswer) => this.#answered(answer));
    this.#child.once('error', (error) => this.#over(error.message));
    this.#child.once('exit', (code, signal) => this.#over(String(code ?? signal)));
  }

  /** @throws Error with the agent's error message, or after the timeout. */
  call<Call extends keyof AgentCalls>(
    call: Call,
    ask: AgentCalls[Call]['ask'],
    millis = 60_000,
  ): Promise<AgentCalls[Call]['give']> {
    if (this.#isClosed) return Promise.reject(new Error(`${call}: the agent has ended`));
    const id = ++this.#asked;
    const given = new Promise<unknown>((resolve, reject) => {
      this.#waiting.set(id, { resolve, reject });
    });
    this.#child.send({ id, call, ask });
    return within(millis, `the agent's ${call}`, given) as Promise<AgentCalls[Call]['give']>;
  }

  end(): void {
    if (this.#child.connected) this.#child.disconnect();
  }

  #answered(answer: AgentAnswer): void {
    const waiting = this.#waiting.get(answer.id);
    this.#waiting.delete(answer.id);
    if ('fault' in answer) waiting?.reject(new Error(answer.fault));
    else waiting?.resolve(answer.give);
  }

  #over(why: string): void {
    this.#isClosed = true;
    for (const { reject } of this.#waiting.values()) reject(new Error(`the agent ended (${why})`));
    this.#waiting.clear();
  }
}
