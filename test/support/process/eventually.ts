/**
 * Waits for a state of which nothing sends a notification, such as that of another process.
 */

import { setTimeout as pause } from 'node:timers/promises';

type No = false | null | undefined;

/**
 * Asks until the answer is yes, but not for ever. The pause is a tenth of the time waited so far,
 * so that a short wait ends promptly and a long one costs little.
 * @param what names the state in the error; a function can add what was seen last
 * @returns the first answer that is not false, null or undefined
 */
export async function eventually<T>(
  what: string | (() => string),
  ask: () => T | No | Promise<T | No>,
  millis = 60_000,
  pauseMillisMax = 100,
): Promise<T> {
  for (const begunAt = performance.now(); ;) {
    const answer = (await ask()) ?? false;
    if (answer !== false) return answer;
    const waited = performance.now() - begunAt;
    if (waited > millis) {
      throw new Error(`${typeof what === 'string' ? what : what()}: not within ${millis} ms`);
    }
    await pause(Math.min(waited / 10, pauseMillisMax));
  }
}
