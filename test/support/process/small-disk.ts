/**
 * A disk that a test can fill. It needs root.
 */

import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import * as assert from 'uvu/assert';

/** Commands of the system, for root. */
const system = { mount: 'mount', unmount: 'umount' };

/** A small file system of its own under a directory. */
export class SmallDisk {
  readonly directory: string;

  private constructor(directory: string) {
    this.directory = directory;
  }

  static mount(directory: string, size: string): SmallDisk {
    fs.mkdirSync(directory);
    const made = spawnSync(system.mount, ['-t', 'tmpfs', '-o', `size=${size}`, 'small', directory]);
    assert.is(made.status, 0, String(made.stderr));
    return new SmallDisk(directory);
  }

  resize(size: string): void {
    const done = spawnSync(system.mount, ['-o', `remount,size=${size}`, this.directory]);
    assert.is(done.status, 0, String(done.stderr));
  }

  unmount(): void {
    spawnSync(system.unmount, ['-l', this.directory]);
  }
}
