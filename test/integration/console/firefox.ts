/**
 * Drives the system's Firefox by its own protocol, Marionette. Playwright needs a patched or a
 * newer Firefox than Debian's.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { findPrograms, tool } from '../../requirements.ts';
import { within } from '../../support/process/servers.ts';

const [program] = ['firefox-esr', 'firefox'].flatMap(findPrograms);

export const firefoxProgram = tool('Firefox', 'firefox', () => program !== undefined);

/** How long Firefox may take to start, or to show an element, milliseconds. */
const waitMillis = 90_000;

/** A Firefox without a window. It ends with an `await using` block. */
export class Firefox {
  /** Its profile, which may also hold files to upload. */
  readonly directory = mkdtempSync(join(tmpdir(), 'quorate-firefox-'));
  readonly #child: ChildProcess;
  #socket: Socket | null = null;
  #received = Buffer.alloc(0);

  constructor() {
    writeFileSync(join(this.directory, 'user.js'), 'user_pref("marionette.port", 0);\n');
    const words = ['--headless', '--marionette', '--no-remote', '--profile', this.directory];
    const env = { ...process.env, HOME: this.directory };
    this.#child = spawn(program as string, words, { env, stdio: ['ignore', 'pipe', 'ignore'] });
  }

  /** Waits for the browser, and loads a page. */
  async open(url: string): Promise<void> {
    if (this.#socket === null) {
      this.#socket = connect(await within(waitMillis, 'Firefox', this.#port()), '127.0.0.1');
      await this.#next();
      await this.#send('NewSession', { timeouts: { implicit: waitMillis } });
    }
    await this.#send('Navigate', { url });
  }

  /** Waits for the element that an XPath names. */
  async find(path: string) {
    const { value } = await this.#send('FindElement', { using: 'xpath', value: path });
    const [id] = Object.values(value);
    return {
      click: () => this.#send('ElementClick', { id }),
      type: (text: string) => this.#send('ElementSendKeys', { id, text }),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#socket?.destroy();
    if (this.#child.kill()) await once(this.#child, 'close');
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 3 });
  }

  async #port(): Promise<number> {
    const input = this.#child.stdout as NodeJS.ReadableStream;
    for await (const line of createInterface({ input })) {
      const [, port] = /Listening on port (\d+)/.exec(line) ?? [];
      if (port === undefined) continue;
      setImmediate(() => input.resume());
      return Number(port);
    }
    throw new Error('Firefox has ended');
  }

  async #send(command: string, parameters: object) {
    const json = JSON.stringify([0, 1, `WebDriver:${command}`, parameters]);
    this.#socket?.write(`${Buffer.byteLength(json)}:${json}`);
    const [, , error, result] = await this.#next();
    if (error !== null) throw new Error(`${command}: ${error.message}`);
    return result;
  }

  /** Reads a message: its length in decimal, a colon, and JSON. */
  async #next() {
    for (;;) {
      const start = this.#received.indexOf(':') + 1;
      const end = start + Number(String(this.#received.subarray(0, start - 1)));
      if (start > 0 && end <= this.#received.length) {
        const json = String(this.#received.subarray(start, end));
        this.#received = this.#received.subarray(end);
        return JSON.parse(json);
      }
      const [bytes] = await once(this.#socket as Socket, 'data');
      this.#received = Buffer.concat([this.#received, bytes]);
    }
  }
}
