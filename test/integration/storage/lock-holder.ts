/**
 * A process for the test of the directory lock: locks its first argument, reports it, and waits.
 */

import { lockDirectory } from '../../../src/core/storage/directory/directory-lock.ts';

const lost = (reason: string): void => {
  process.stdout.write(`lost ${reason}\n`);
};
lockDirectory(process.argv[2] ?? '', { lost }).then(
  (lock) => {
    process.stdout.write('held\n');
    // Holds until it is told to go, or killed.
    process.stdin.once('data', () => {
      lock.release();
      process.exit(0);
    });
  },
  (error: Error) => process.stdout.write(`rejected ${error.message}\n`),
);
