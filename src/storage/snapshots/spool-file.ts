/**
 * A temporary file with the rest of a snapshot that is being sent. It is never synced: the receiver
 * verifies all bytes, and a start removes what a crash has left (snapshot-files.ts).
 *
 * Invariant: its operations run one after the other, so the file is never closed under one.
 */

import { lengthOf } from '../../base/encoding/join-bytes.js';
import type { Disk, DiskError, DiskFile, Done, Step } from '../disk/disk.js';
import type { Spool } from './snapshot-store.js';

export class SpoolFile implements Spool {
  readonly #disk: Disk;
  readonly #path: string;
  /** The operation that runs, and those that wait. */
  readonly #steps: Step[] = [];
  #file: DiskFile | null = null;
  #openError: DiskError | null = null;
  #length = 0;

  /** Creates the file, and its directory if that is missing. */
  constructor(disk: Disk, directory: string, name: string) {
    this.#disk = disk;
    this.#path = `${directory}/${name}`;
    this.#inTurn((next) => disk.makeDirectory(directory, next));
    this.#inTurn((next) => {
      disk.open(this.#path, { create: true, write: true, dataSync: false }, (error, file) => {
        [this.#openError, this.#file] = [error, file];
        next(null);
      });
    });
  }

  append(parts: readonly Uint8Array[], done: Done): void {
    const position = this.#length;
    this.#length += lengthOf(parts);
    this.#withFile((file, next) => file.write(parts, position, next), done);
  }

  read(into: Uint8Array, position: number, done: Done): void {
    const short = { code: 'EIO', message: `${this.#path}: it ends too early` };
    this.#withFile((file, next) => {
      file.read(into, position, (error, count) => {
        next(error ?? (count === into.length ? null : short));
      });
    }, done);
  }

  remove(): void {
    this.#withFile((file, next) => file.close(() => this.#disk.remove(this.#path, next)));
  }

  #withFile(work: (file: DiskFile, next: Done) => void, done?: Done): void {
    this.#inTurn((next) => {
      const finish: Done = (error) => {
        next(null);
        done?.(error);
      };
      if (this.#file === null) finish(this.#openError);
      else work(this.#file, finish);
    });
  }

  #inTurn(step: Step): void {
    const next = (): void => {
      this.#steps.shift();
      this.#steps[0]?.(next);
    };
    if (this.#steps.push(step) === 1) step(next);
  }
}
