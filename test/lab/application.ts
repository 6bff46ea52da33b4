/**
 * An application in a host of the lab, whose clients stay connected, write the keys `tick/…` and
 * watch one of them. Tests wait for its writes. It ends with the lab.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import * as assert from 'uvu/assert';
import { within } from '../support/process/servers.ts';
import { nowMicros } from './agent-calls.ts';
import type { Lab } from './lab.ts';

const main = fileURLToPath(new URL('./application-main.ts', import.meta.url));

/** What the application does. */
export interface ApplicationOrder {
  /** For `connect`. */
  readonly options: { readonly targets: readonly string[]; readonly timeoutMillis?: number };
  /** @default 1 */
  readonly clients?: number;
  /** The number of lanes of each client. A lane makes one write at a time. @default 1 */
  readonly outstanding?: number;
  /** @default 1 */
  readonly valueBytes?: number;
  /** Between two writes of a lane. @default 250 */
  readonly pauseMillis?: number;
}

/** A write that has ended. */
export interface Write {
  readonly lane: number;
  readonly begunMicros: number;
  readonly millis: number;
  /** Null: it was acknowledged. */
  readonly error: string | null;
}

/** One process of the application. */
export class Application {
  readonly writes: Write[] = [];
  readonly #lanes: number;
  readonly #child: ChildProcess;
  readonly #ended: Promise<unknown>;
  #changed = (): void => {};

  constructor(lab: Lab, host: number, order: ApplicationOrder) {
    this.#lanes = (order.clients ?? 1) * (order.outstanding ?? 1);
    const command = [process.execPath, main, JSON.stringify(order)];
    const [file, ...words] = lab.network.command(host, command);
    this.#child = spawn(file as string, words, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
    this.#ended = new Promise((resolve) => this.#child.once('exit', resolve));
    this.#child.on('message', (write: Write) => {
      this.writes.push(write);
      this.#changed();
    });
  }

  /** The errors of all writes so far. */
  get errors(): readonly string[] {
    return this.writes.flatMap(({ error }) => error ?? []);
  }

  /** Waits until each lane has ended `count` writes that begin from now on. @returns these */
  next(count: number, millis = 60_000): Promise<readonly Write[]> {
    const fromMicros = nowMicros();
    const found = new Promise<readonly Write[]>((resolve) => {
      this.#changed = () => {
        const later = this.writes.filter(({ begunMicros }) => begunMicros >= fromMicros);
        const lanes = Array.from({ length: this.#lanes }, (_, number) =>
          later.filter(({ lane }) => lane === number),
        );
        if (lanes.every(({ length }) => length >= count)) resolve(later);
      };
    });
    const failed = this.#ended.then(() => Promise.reject(new Error('the application has ended')));
    return within(millis, `${count} writes`, Promise.race([found, failed]));
  }

  /** Like `next`, and all of these writes must be acknowledged. */
  async succeeds(count: number, millis?: number): Promise<void> {
    const errors = (await this.next(count, millis)).flatMap(({ error }) => error ?? []);
    assert.equal(errors, []);
  }

  async end(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#ended;
  }
}
