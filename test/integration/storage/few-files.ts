/**
 * A process for the test of the disk: it has as many files open as it may, opens more through the
 * disk, and tells how that went.
 */

import * as fs from 'node:fs';
import { NodeDisk } from '../../../src/core/storage/disk/node-disk.ts';

const directory = process.argv[2] as string;
const reported: string[] = [];
const disk = new NodeDisk({ outOfFiles: () => reported.push('out of files') });
const taken: number[] = [];
try {
  for (;;) taken.push(fs.openSync('/dev/null', 'r'));
} catch {
  // That was the last.
}

function make(number: number): void {
  const options = { create: true, write: true, dataSync: false };
  disk.open(`${directory}/${number}`, options, (error, file) => {
    reported.push(file === null ? String(error?.code) : `${number}`);
    if (number < 6) return make(number + 1);
    disk.syncDirectory(directory, (failed) => {
      reported.push(failed === null ? 'synced' : failed.code);
      disk.close();
      console.log(reported.join(', '));
      process.exit();
    });
  });
  // All spare files are used up: it waits until someone closes one.
  if (number === 5) setTimeout(() => taken.splice(0).forEach(fs.closeSync), 300);
}

make(1);
