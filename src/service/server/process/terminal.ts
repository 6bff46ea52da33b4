/**
 * Tells whether this process is on a terminal, and asks the person at it a question.
 */

import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { isatty } from 'node:tty';

/**
 * Whether the process was started on a terminal, so that SIGHUP says that its window was closed.
 * False under nohup, which replaces each standard stream that is a terminal.
 */
export const hasTerminal = [0, 1, 2].some((descriptor) => isatty(descriptor));

/** How to ask a question. */
export interface QuestionOptions {
  /** Whether the answer is kept off the screen. @default false */
  readonly isHidden?: boolean;
  /** Withdraws the question. @default it waits without a limit */
  readonly signal?: AbortSignal;
}

/** The function `ask`, for code that also runs where nobody may be asked. */
export type Ask = typeof ask;

/** Whether somebody can answer a question. A job in the background cannot: the system would stop
 * the whole process when it reads from the terminal. */
export function canAsk(): boolean {
  if (!process.stdin.isTTY) return false;
  if (process.platform !== 'linux') return true;
  // The fields after the command's name are in proc_pid_stat(5).
  const stat = readFileSync('/proc/self/stat', 'latin1');
  const [, , group, , , foreground] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return foreground === group || foreground === '-1';
}

/** Writes a question to standard error, and reads one line. Ctrl-C raises SIGINT, as at any other
 * time. @returns null if the input has ended, or the question was withdrawn */
export async function ask(question: string, options: QuestionOptions = {}): Promise<string | null> {
  const { isHidden = false, signal } = options;
  // With `terminal`, readline turns the terminal's echo off. Without an output it has none itself.
  const lines = createInterface({ input: process.stdin, terminal: isHidden, signal });
  process.stderr.write(question);
  const answer = await new Promise<string | null>((resolve) => {
    lines.once('line', resolve).once('close', () => resolve(null));
    lines.once('SIGINT', () => {
      lines.close();
      process.kill(process.pid, 'SIGINT');
    });
  });
  lines.close();
  if (isHidden || answer === null) process.stderr.write('\n');
  return answer;
}
