/**
 * A command that goes on while the test does other things. What it prints can be awaited.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import * as assert from 'uvu/assert';
import { within } from './servers.ts';

export class Running {
  readonly ended: Promise<number | null>;
  out = '';
  readonly #child: ChildProcess;
  #changed = (): void => {};

  constructor(words: readonly string[], cwd: string, env: NodeJS.ProcessEnv) {
    const [file, ...others] = words as [string, ...string[]];
    this.#child = spawn(file, others, { cwd, env });
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream?.setEncoding('utf8').on('data', (text: string) => {
        this.out += text;
        this.#changed();
      });
    }
    this.ended = new Promise((resolve) => this.#child.once('close', resolve));
  }

  /** Waits until it has printed this. */
  async says(text: string): Promise<void> {
    const found = new Promise<void>((resolve) => {
      this.#changed = () => {
        if (this.out.includes(text)) resolve();
      };
      this.#changed();
    });
    const early = this.ended.then(() => assert.match(this.out, text));
    await within(90_000, `"${text}"`, Promise.race([found, early])).catch((error: Error) => {
      throw new Error(`${error.message}\n${this.out}`);
    });
  }

  type(text: string): void {
    this.#child.stdin?.write(text);
  }

  end(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }
}
