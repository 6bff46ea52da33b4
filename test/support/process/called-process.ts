/**
 * A child process that answers calls over its IPC channel, with a timeout for each call. The child
 * must end when that channel closes.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { within } from './servers.ts';

/** What the child sends for a call. */
export type Answer = { readonly id: number } & (
  | { readonly give: unknown }
  | { readonly fault: string }
);

interface Waiting {
  readonly resolve: (give: unknown) => void;
  readonly reject: (error: Error) => void;
}

/** `Calls` has the argument and the result of each call. */
export class CalledProcess<Calls extends Record<keyof Calls, { ask: unknown; give: unknown }>> {
  readonly #child: ChildProcess;
  readonly #waiting = new Map<number, Waiting>();
  #asked = 0;
  #isClosed = false;

  constructor([file, ...words]: readonly string[]) {
    this.#child = spawn(file as string, words, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
    this.#child.on('message', (answer: Answer) => this.#answered(answer));
    this.#child.once('error', (error) => this.#over(error.message));
    this.#child.once('exit', (code, signal) => this.#over(String(code ?? signal)));
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  /** @throws Error with the child's error message, or after the timeout. */
  call<Call extends keyof Calls & string>(
    call: Call,
    ask: Calls[Call]['ask'],
    millis = 60_000,
  ): Promise<Calls[Call]['give']> {
    if (this.#isClosed) return Promise.reject(new Error(`${call}: the process has ended`));
    const id = ++this.#asked;
    const given = new Promise<unknown>((resolve, reject) => {
      this.#waiting.set(id, { resolve, reject });
    });
    this.#child.send({ id, call, ask });
    return within(millis, `the call ${call}`, given) as Promise<Calls[Call]['give']>;
  }

  end(): void {
    if (this.#child.connected) this.#child.disconnect();
  }

  async kill(): Promise<void> {
    if (this.#child.kill('SIGKILL')) await once(this.#child, 'exit');
  }

  #answered(answer: Answer): void {
    const waiting = this.#waiting.get(answer.id);
    this.#waiting.delete(answer.id);
    if ('fault' in answer) waiting?.reject(new Error(answer.fault));
    else waiting?.resolve(answer.give);
  }

  #over(why: string): void {
    this.#isClosed = true;
    for (const { reject } of this.#waiting.values())
      reject(new Error(`the process ended (${why})`));
    this.#waiting.clear();
  }
}
