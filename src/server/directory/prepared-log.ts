/**
 * Creates the first segment of a log, filled with zeros, while a server looks for its cluster. This
 * saves half a second when it has found one.
 *
 * Invariant: a segment is used at most once, by the process that created it: an older one may be
 * incomplete. One that could not be completed is removed.
 */

import * as fs from 'node:fs';
import type { Disk } from '../../storage/disk/disk.js';
import { temporarySuffix, writeWhole } from '../../storage/segments/segment-files.js';

const fileName = 'prepared.wal';

/** Removes a segment that an earlier process left unused. @throws Error of the system. */
export function removePrepared(directory: string): void {
  for (const name of [fileName, fileName + temporarySuffix]) {
    fs.rmSync(`${directory}/${name}`, { force: true });
  }
}

/** The prepared segment of one data directory. */
export class PreparedLog {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #bytes: number;
  readonly #ended: () => void;
  #state: 'none' | 'under way' | 'ready' = 'none';
  #taker: (() => void) | null = null;

  /** @param place the data directory, and the size of a segment
   * @param ended called when nothing is written any more */
  constructor(
    disk: Disk,
    place: { readonly directory: string; readonly bytes: number },
    ended: () => void,
  ) {
    this.#disk = disk;
    this.#directory = place.directory;
    this.#bytes = place.bytes;
    this.#ended = ended;
  }

  get isUnderWay(): boolean {
    return this.#state === 'under way';
  }

  prepare(): void {
    const content = new Uint8Array(0);
    const bytes = this.#bytes;
    this.#state = 'under way';
    writeWhole(
      this.#disk,
      { directory: this.#directory, name: fileName, content, bytes },
      (error) => {
        if (error === null) return this.#over('ready');
        // On a full disk, the incomplete file would waste space.
        const half = `${this.#directory}/${fileName}${temporarySuffix}`;
        this.#disk.remove(half, () => this.#over('none'));
      },
    );
  }

  /** Passes on the path of the segment, once, when it is complete; null: there is none. */
  take(done: (path: string | null) => void): void {
    if (this.isUnderWay) {
      this.#taker = () => {
        this.#taker = null;
        this.take(done);
      };
      return;
    }
    const isReady = this.#state === 'ready';
    this.#state = 'none';
    done(isReady ? `${this.#directory}/${fileName}` : null);
  }

  #over(state: 'none' | 'ready'): void {
    this.#state = state;
    this.#taker?.();
    this.#ended();
  }
}
