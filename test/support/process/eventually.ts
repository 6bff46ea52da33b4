/**
 * Waits for a state of which nothing sends a notification, such as that of another process.
 */

import { setTimeout as pause } from 'node:timers/promises';

/** Asks ten times a second until the answer is yes, but not for ever. */
export async function eventually(
  what: string,
  isSo: () => boolean | Promise<boolean>,
  millis = 60_000,
): Promise<void> {
  const giveUpAt = performance.now() + millis;
  while (!(await isSo())) {
    if (performance.now() > giveUpAt) throw new Error(`${what}: not within ${millis} ms`);
    await pause(100);
  }
}
