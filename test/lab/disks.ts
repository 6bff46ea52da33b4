/**
 * Disks that can lose power: an ext4 file system in a file, mounted at a server's data folder. A
 * power cut uses ext4's `shutdown`, which detaches the device at once without a last flush, so
 * unsynced data is lost. Mounting it again replays its journal, as after any power cut.
 */

import * as fs from 'node:fs';
import { runTool } from './system-tool.js';

/** Size of a disk. The file is sparse, so it takes only the space that is written. */
const diskBytes = 4 * 1024 ** 3;

/** Suffix of a disk's file, which is beside the folder where the disk is mounted. */
const suffix = '.disk';

/** EXT4_IOC_SHUTDOWN with the flag that skips the journal. Uses Perl, which is part of every Linux,
 * because Node has no ioctl. */
const shutdown = `
  open(my $folder, "<", $ARGV[0]) or die "open: $!\\n";
  my $how = pack("I", 2);
  ioctl($folder, 0x8004587D, $how) or die "this file system has no shutdown: $!\\n";`;

/** One disk. */
export class Disk {
  readonly #image: string;
  readonly #folder: string;

  private constructor(folder: string) {
    this.#image = `${folder}${suffix}`;
    this.#folder = folder;
  }

  /** Creates an empty disk and mounts it at a folder. */
  static async make(folder: string): Promise<Disk> {
    const disk = new Disk(folder);
    fs.writeFileSync(disk.#image, '');
    fs.truncateSync(disk.#image, diskBytes);
    fs.mkdirSync(folder);
    await runTool('mkfs.ext4', ['-q', '-F', disk.#image]);
    await disk.#mount();
    return disk;
  }

  /** Cuts the power: nothing reaches the disk any more. Processes that use it must be stopped. */
  async cut(): Promise<void> {
    await runTool('perl', ['-e', shutdown, this.#folder]);
  }

  /** Restores the power. No file on the disk may be open. */
  async restore(): Promise<void> {
    await runTool('umount', [this.#folder]);
    await this.#mount();
  }

  async #mount(): Promise<void> {
    await runTool('mount', ['-o', 'loop', this.#image, this.#folder]);
  }
}

/** Removes all disks below a folder, even if ending processes still use them. */
export async function removeDisks(folder: string): Promise<void> {
  if (!fs.existsSync(folder)) return;
  for (const name of fs.readdirSync(folder).filter((each) => each.endsWith(suffix))) {
    const at = `${folder}/${name.slice(0, -suffix.length)}`;
    if (isMounted(at)) {
      await runTool('umount', ['--lazy', at]).catch((error: Error) => {
        // Another lab that starts now may have removed it first.
        if (isMounted(at)) throw error;
      });
    }
    fs.rmSync(`${folder}/${name}`, { force: true });
  }
}

function isMounted(folder: string): boolean {
  const mounts = fs.readFileSync('/proc/self/mounts', 'utf8').split('\n');
  return mounts.some((line) => line.split(' ')[1] === folder);
}
