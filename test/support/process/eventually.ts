/**
 * Waits for a state of which nothing sends a notification, such as that of another process.
 */

import { setTimeout as pause } from 'node:timers/promises';

type No = false | null | undefined;

/** The longest pause after a question that takes long. */
const costlyPauseMillisMax = 400;

/**
 * Asks until the answer is yes, but not for ever. The pause is a tenth of the time waited so far,
 * so that a short wait ends promptly and a long one costs little. It is at least thrice the
 * time of a question, because a connection or a command takes the CPU from what it waits for.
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
    const askedAt = performance.now();
    const answer = (await ask()) ?? false;
    if (answer !== false) return answer;
    const waited = performance.now() - begunAt;
    if (waited > millis) {
      throw new Error(`${typeof what === 'string' ? what : what()}: not within ${millis} ms`);
    }
    const askingMillis = Math.min(3 * (performance.now() - askedAt), costlyPauseMillisMax);
    await pause(Math.max(askingMillis, Math.min(waited / 10, pauseMillisMax)));
  }
}
