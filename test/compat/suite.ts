/**
 * Runs the tests that the authors of a client have written.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { homedir } from 'node:os';
import { join } from 'node:path';

/** Where bin/install-tools.sh puts the sources of clients, and Go. */
export const sources = join(homedir(), '.cache/quorate/clients');

/** Tests that do not pass on Quorate, by the reason. docs/reference/etcd.md must agree with the
 * reasons. */
export type LeftOut = Readonly<Record<string, readonly string[]>>;

/** How a program has ended. */
export interface Ending {
  readonly isOk: boolean;
  /** Both of its outputs. */
  readonly output: string;
}

/** Runs a program to its end, for at most 10 minutes. */
export async function runProgram(
  [program = '', ...words]: readonly string[],
  options: {
    readonly cwd?: string;
    readonly env?: NodeJS.ProcessEnv;
    readonly input?: string;
  } = {},
): Promise<Ending> {
  const env = { ...process.env, ...options.env };
  const child = spawn(program, words, { cwd: options.cwd, env, timeout: 600_000 });
  // A program may end before it has read its input.
  child.stdin.on('error', () => undefined).end(options.input);
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text) => {
      output += text;
    });
  }
  const [code] = await once(child, 'close');
  return { isOk: code === 0, output };
}

/** Like `runProgram`. @returns its output @throws if it fails */
export async function outputOf(...command: Parameters<typeof runProgram>): Promise<string> {
  const { isOk, output } = await runProgram(...command);
  if (!isOk) throw new Error(`${command[0][0]} failed:\n${output.slice(-8000)}`);
  return output;
}

/**
 * The tests to run: all that are not left out. `TESTS=PATTERN` chooses others.
 * @throws if a test that is left out does not exist
 */
export function chosen(names: readonly string[], leftOut: LeftOut): readonly string[] {
  const left = Object.values(leftOut).flat();
  const unknown = left.filter((name) => !names.includes(name));
  if (unknown.length > 0) throw new Error(`the suite has no test ${unknown.join(', ')}`);
  const pattern = process.env['TESTS'];
  return names.filter((name) => (pattern ? new RegExp(pattern).test(name) : !left.includes(name)));
}
