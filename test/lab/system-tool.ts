/**
 * Runs the system tools of the lab (ip, tc, mount, …), each with a timeout. Their error output
 * becomes the message of the error.
 */

import { execFile } from 'node:child_process';

/** Timeout of every call, milliseconds. The kernel answers immediately or never. */
const toolMillis = 10_000;

/** Runs a tool to its end. @throws Error with the tool's message. */
export function runTool(
  file: string,
  words: readonly string[],
  input: string | null = null,
): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = execFile(file, words, { timeout: toolMillis }, (error, out, reported) => {
      if (error === null) return resolve(out);
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') {
        return reject(new Error(`${file} is not installed (bin/install-tools.sh lab)`));
      }
      const why = reported.trim().split('\n')[0] || error.message;
      reject(new Error(`${file} ${words.join(' ')}: ${why}`));
    });
    child.stdin?.on('error', () => {}); // It ended without reading: its exit code says why.
    child.stdin?.end(input ?? '');
  });
}
