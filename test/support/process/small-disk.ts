/**
 * A disk that a test can fill. It needs root.
 */

import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import * as assert from 'uvu/assert';

/** Commands of the system, for root. */
const system = { mount: 'mount', unmount: 'umount' };

/** The file systems that live in an image on a loop device, and how to make each. */
const makers = { ext4: ['mkfs.ext4', '-q', '-m', '0'], btrfs: ['mkfs.btrfs', '-q', '--mixed'] };

/** A kind of file system. */
export type FileSystem = 'tmpfs' | keyof typeof makers;

const zeros = new Uint8Array(1024 * 1024);

/** A small file system of its own under a directory. */
export class SmallDisk {
  readonly directory: string;
  #neighbour: NodeJS.Timeout | undefined;

  private constructor(directory: string) {
    this.directory = directory;
  }

  /** @param size such as `64m` */
  static mount(directory: string, size: string, kind: FileSystem = 'tmpfs'): SmallDisk {
    fs.mkdirSync(directory);
    if (kind === 'tmpfs') run([system.mount, '-t', kind, '-o', `size=${size}`, 'small', directory]);
    else {
      const image = `${directory}.image`;
      fs.writeFileSync(image, '');
      fs.truncateSync(image, Number.parseInt(size, 10) * zeros.length);
      run([...makers[kind], image]);
      run([system.mount, '-o', 'loop', image, directory]);
    }
    return new SmallDisk(directory);
  }

  /** Takes all free space, as another program would. */
  fill(): void {
    for (const length of [zeros.length, 1024]) {
      try {
        for (;;) fs.appendFileSync(`${this.directory}/ballast`, zeros.subarray(0, length));
      } catch (error) {
        assert.is((error as NodeJS.ErrnoException).code, 'ENOSPC');
      }
    }
  }

  /** Takes all free space, and from now on all that becomes free. */
  keepFull(): void {
    this.fill();
    this.#neighbour = setInterval(() => this.fill(), 20);
  }

  /** Gives back what `fill` and `keepFull` have taken. @default all of it */
  free(bytes = Number.POSITIVE_INFINITY): void {
    clearInterval(this.#neighbour);
    const ballast = `${this.directory}/ballast`;
    fs.truncateSync(ballast, Math.max(0, fs.statSync(ballast).size - bytes));
  }

  resize(size: string): void {
    run([system.mount, '-o', `remount,size=${size}`, this.directory]);
  }

  unmount(): void {
    clearInterval(this.#neighbour);
    spawnSync(system.unmount, ['-l', this.directory]);
  }
}

function run([program = '', ...words]: readonly string[]): void {
  const done = spawnSync(program, words);
  assert.is(done.status, 0, String(done.stderr));
}
