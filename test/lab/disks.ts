/**
 * Disks that can lose power: an ext4 file system in a file, mounted at a server's data directory. A
 * power cut uses ext4's `shutdown`, which detaches the device at once without a last flush, so
 * unsynced data is lost. Mounting it again replays its journal, as after any power cut.
 * A disk can also hang: its file system is frozen, and every write waits in the kernel.
 */

import * as fs from 'node:fs';
import { dirname } from 'node:path';
import { runTool } from './system-tool.ts';

/** Size of a disk. The file is sparse, so it takes only the space that is written. */
const diskBytes = 4 * 1024 ** 3;

/** Linux's default, which docs/reference/limits.md asks for. A loop device may have 20 times it. */
const readAheadBytes = 128 * 1024;

/** Suffix of a disk's file, which is beside the directory where the disk is mounted. */
const suffix = '.disk';

/** EXT4_IOC_SHUTDOWN with the flag that skips the journal. Uses Perl, which is part of every Linux,
 * because Node has no ioctl. */
const shutdown = `
  open(my $directory, "<", $ARGV[0]) or die "open: $!\\n";
  my $how = pack("I", 2);
  ioctl($directory, 0x8004587D, $how) or die "this file system has no shutdown: $!\\n";`;

/** One disk. */
export class Disk {
  readonly #image: string;
  readonly #directory: string;

  private constructor(directory: string) {
    this.#image = `${directory}${suffix}`;
    this.#directory = directory;
  }

  /** Creates an empty disk and mounts it at a directory. */
  static async make(directory: string): Promise<Disk> {
    const disk = new Disk(directory);
    fs.mkdirSync(directory);
    await disk.#create();
    return disk;
  }

  /** Puts an empty disk in its place. No file on the disk may be open. */
  async replace(): Promise<void> {
    await runTool('umount', [this.#directory]);
    fs.rmSync(this.#image);
    await this.#create();
  }

  /** Takes all free space, until `free`. */
  async fill(): Promise<void> {
    const words = ['--length', `${diskBytes}`, this.#filler];
    // ext4 keeps what it could allocate.
    await runTool('fallocate', words).catch((error: Error) => {
      if (!/No space left/.test(error.message)) throw error;
    });
  }

  async free(): Promise<void> {
    fs.rmSync(this.#filler);
    // Otherwise a power cut would bring it back.
    await runTool('sync', [dirname(this.#filler)]);
  }

  /** Cuts the power: nothing reaches the disk any more. Processes that use it must be stopped. */
  async cut(): Promise<void> {
    await runTool('perl', ['-e', shutdown, this.#directory]);
  }

  /** Restores the power. No file on the disk may be open. */
  async restore(): Promise<void> {
    await runTool('umount', [this.#directory]);
    await this.#mount();
  }

  /** Makes every write wait. A process that waits cannot even be killed until `thaw`. */
  async freeze(): Promise<void> {
    await runTool('fsfreeze', ['--freeze', this.#directory]);
  }

  async thaw(): Promise<void> {
    await runTool('fsfreeze', ['--unfreeze', this.#directory]);
  }

  get #filler(): string {
    return `${this.#directory}/lost+found/filler`;
  }

  async #create(): Promise<void> {
    fs.writeFileSync(this.#image, '');
    fs.truncateSync(this.#image, diskBytes);
    await runTool('mkfs.ext4', ['-q', '-F', this.#image]);
    await this.#mount();
  }

  async #mount(): Promise<void> {
    await runTool('mount', ['-o', 'loop', this.#image, this.#directory]);
    const device = await runTool('findmnt', [
      '--noheadings',
      '--output',
      'SOURCE',
      this.#directory,
    ]);
    await runTool('blockdev', ['--setra', `${readAheadBytes / 512}`, device.trim()]);
  }
}

/** Where the disks below a directory are mounted, if they are. */
function disksBelow(directory: string): readonly string[] {
  const names = fs.existsSync(directory) ? fs.readdirSync(directory) : [];
  const images = names.filter((name) => name.endsWith(suffix));
  return images.map((name) => `${directory}/${name.slice(0, -suffix.length)}`);
}

/** Thaws all disks below a directory, so that the processes that use them can end. */
export async function thawDisks(directory: string): Promise<void> {
  for (const at of disksBelow(directory).filter(isMounted)) {
    // It fails if the disk is not frozen, and there is no way to ask first.
    await runTool('fsfreeze', ['--unfreeze', at]).catch(() => {});
  }
}

/** Removes all disks below a directory, even if ending processes still use them. */
export async function removeDisks(directory: string): Promise<void> {
  await thawDisks(directory);
  for (const at of disksBelow(directory)) {
    if (isMounted(at)) {
      await runTool('umount', ['--lazy', at]).catch((error: Error) => {
        // Another lab that starts now may have removed it first.
        if (isMounted(at)) throw error;
      });
    }
    fs.rmSync(`${at}${suffix}`, { force: true });
  }
}

function isMounted(directory: string): boolean {
  const mounts = fs.readFileSync('/proc/self/mounts', 'utf8').split('\n');
  return mounts.some((line) => line.split(' ')[1] === directory);
}
