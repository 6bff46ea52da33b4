/**
 * Makes backups for a download from the console, and sends them.
 *
 * Invariants: at most one backup takes up the temporary directory. A backup that nobody waits for
 * any more never prevents the next.
 */

import type { ServerResponse } from 'node:http';
import type { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { Clock } from '../../../core/base/clock.ts';
import type { Call } from '../../../service/api/grpc/methods.ts';
import { failure } from '../../../service/api/quorate/calls.ts';
import { Tickets } from './tickets.ts';

/** How long a finished backup waits for its download, milliseconds. */
const keptMillis = 5 * 60_000;

/** A finished backup, ready for download. Its temporary file is already unlinked, so the data is
 * gone when `content` closes. */
export interface BackupFile {
  readonly name: string;
  readonly bytes: number;
  readonly content: Readable;
}

/** Saves this server's copy of the data. @param progressed gets the bytes that are written */
export type SaveBackup = (
  signal: AbortSignal,
  progressed: (bytes: number) => void,
) => Promise<BackupFile>;

export class Backups {
  /** The size of the backup that is being made, so far. */
  bytes = 0;
  readonly #clock: Clock;
  readonly #save: SaveBackup;
  readonly #tickets: Tickets<BackupFile>;
  /** Discards the last backup. */
  #last = new AbortController();
  /** Whether a browser waits for the last backup, or is fetching it. */
  #isInUse = false;

  constructor(clock: Clock, save: SaveBackup) {
    this.#clock = clock;
    this.#save = save;
    this.#tickets = new Tickets(clock, keptMillis);
  }

  /** Makes a backup, unless the call ends first. @returns the ticket for its download */
  async make(call: Call<never>): Promise<string> {
    if (this.#isInUse) {
      const message = 'another page is making or fetching a backup: try again when it is done';
      throw failure({ code: 'OVERLOADED', message });
    }
    this.discard();
    const own = new AbortController();
    [this.#last, this.#isInUse, this.bytes] = [own, true, 0];
    const { signal } = own;
    signal.addEventListener('abort', () => {
      this.#isInUse = false;
    });
    call.onCancelled(() => own.abort());
    if (call.isClosed) own.abort();
    try {
      const file = await this.#save(signal, (bytes) => {
        this.bytes = bytes;
      });
      if (signal.aborted) file.content.destroy();
      signal.throwIfAborted();
      const late = this.#clock.after(keptMillis, () => own.abort());
      signal.addEventListener('abort', () => file.content.destroy());
      file.content.once('resume', () => late.cancel());
      file.content.once('close', () => {
        late.cancel();
        own.abort();
      });
      this.#isInUse = false;
      return this.#tickets.issue(file);
    } catch (error) {
      own.abort();
      const message = `the backup failed: ${(error as Error).message}`;
      throw failure({ code: 'CHANGE_REFUSED', message });
    }
  }

  /** Sends a backup file. A browser adds none of the page's headers to a download, so the one-time
   * ticket in the path is the authorisation. */
  async send(response: ServerResponse, ticket: string): Promise<void> {
    const file = this.#tickets.redeem(ticket);
    if (file === undefined || file.content.destroyed) {
      throw failure({ code: 'NOT_FOUND', message: 'this backup is gone: make another' });
    }
    this.#isInUse = true;
    response.writeHead(200, {
      'content-type': 'application/octet-stream',
      'content-length': file.bytes,
      'content-disposition': `attachment; filename="${file.name}"`,
    });
    await pipeline(file.content, response);
  }

  discard(): void {
    this.#last.abort();
  }
}
