/**
 * Appends the lines of the audit log to a file. It opens the file anew for each batch, so a tool
 * may rename or truncate it at any time, and needs no signal. Source: docs/adr/0028.
 *
 * Invariants: no request waits for this file. Lines that cannot be written wait in memory, up to a
 * limit. Further lines are dropped, and a line at their place says how many.
 */

import { appendFile } from 'node:fs/promises';
import type { BaseDeps } from '../../../core/base/base-deps.ts';
import type { Timer } from '../../../core/base/clock.ts';
import { invalidInput } from '../../../core/base/errors.ts';
import type { Usage } from '../../../core/base/metrics/usage.ts';
import { printable } from '../../../core/base/text/one-line.ts';

/** How long audit lines are gathered before a write, and the pause after a failed write,
 * milliseconds. */
const gatherMillis = 50;
const retryMillis = 1000;

/** The default limit for audit lines that wait in memory, characters: about 100,000 lines. */
const waitingCharsDefault = 16 * 1024 * 1024;

export interface AuditFileDeps extends BaseDeps {
  /** Most characters of audit lines that may wait in memory. @default `waitingCharsDefault` */
  readonly waitingCharsMax?: number;
}

/** Writes audit lines in the background. Above a limit it drops them, and never blocks. */
export class AuditFile {
  readonly #path: string;
  readonly #deps: AuditFileDeps;
  readonly #charsMax: number;
  /** The text of all audit lines that are not in the file yet, including those of a write in
   * progress. */
  #waiting = '';
  /** The number of dropped lines that the file does not mention yet. `#dropped` counts all dropped
   * lines. */
  #gap = 0;
  #dropped = 0;
  #timer: Timer | null = null;
  #writing: Promise<void> | null = null;
  #hasFailed = false;
  #isClosed = false;

  constructor(path: string, deps: AuditFileDeps) {
    this.#path = path;
    this.#deps = deps;
    this.#charsMax = deps.waitingCharsMax ?? waitingCharsDefault;
  }

  /** Opens the audit log, and creates its file if that is missing. Returns null if `path` is null.
   * @throws QuorateError if the file cannot be written */
  static async open(path: string | null, deps: AuditFileDeps): Promise<AuditFile | null> {
    if (path === null) return null;
    const file = new AuditFile(path, deps);
    await file.#append('').catch(({ message }: Error) => {
      throw invalidInput(`audit-log: ${message}`);
    });
    return file;
  }

  /** Adds a line of JSON. */
  readonly write = (line: object): void => {
    if (this.#gap > 0 || this.#waiting.length >= this.#charsMax) {
      this.#gap += 1;
      this.#dropped += 1;
    } else this.#waiting += `${printable(JSON.stringify(line))}\n`;
    this.#schedule(gatherMillis);
  };

  usages(): readonly Usage[] {
    const [used, limit] = [this.#waiting.length, this.#charsMax];
    return [{ name: 'audit-log', unit: 'bytes', used, limit, overflows: this.#dropped }];
  }

  /** Writes the lines that still wait, if the file allows it, and schedules no more writes. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.#writing;
    this.#closeGap();
    if (this.#waiting !== '') await this.#flush();
  }

  #schedule(millis: number): void {
    if (this.#timer !== null || this.#isClosed) return;
    this.#timer = this.#deps.clock.after(millis, () => {
      this.#writing = this.#flush().then(() => {
        this.#timer = null;
        if (this.#waiting !== '') this.#schedule(this.#hasFailed ? retryMillis : 0);
      });
    });
  }

  async #flush(): Promise<void> {
    const { log } = this.#deps;
    const lines = this.#waiting;
    try {
      // A failed write may have ended within a line. Without a new line end, the next line would be
      // joined to that fragment.
      await this.#append(this.#hasFailed ? `\n${lines}` : lines);
    } catch (error) {
      const event = 'the audit log cannot be written: its lines wait in memory, and may be lost';
      if (!this.#hasFailed) log.error({ error: (error as Error).message }, event);
      this.#hasFailed = true;
      return;
    }
    if (this.#hasFailed) log.info({}, 'the audit log is written again');
    this.#hasFailed = false;
    this.#waiting = this.#waiting.slice(lines.length);
    this.#closeGap();
  }

  #closeGap(): void {
    if (this.#gap === 0) return;
    const { clock, log } = this.#deps;
    log.error({ lines: this.#gap }, 'lines of the audit log were lost');
    const time = new Date(clock.wallMillis()).toISOString();
    this.#waiting += `${JSON.stringify({ time, linesLost: this.#gap })}\n`;
    this.#gap = 0;
  }

  #append(text: string): Promise<void> {
    return appendFile(this.#path, text, { mode: 0o600 });
  }
}
