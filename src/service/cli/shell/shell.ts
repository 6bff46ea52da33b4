/**
 * `quorate shell`: an interactive client. It reads lines from a terminal, with history and
 * completion, or from a pipe, and runs one at a time, in order. After an error it continues with
 * the next line. The commands are in shell-commands.ts.
 */

import { appendFileSync, createReadStream, statSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { createInterface, type Interface } from 'node:readline';
import { credentialsOf, openClient, print } from '../common/context.ts';
import { exitCodes } from '../common/error-text.ts';
import type { GlobalOptions } from '../common/global-options.ts';
import { textOfBytes } from '../text/argument-bytes.ts';
import { lines } from '../text/input.ts';
import { ShellCommands, type ShellDeps } from './shell-commands.ts';

const historyLinesMax = 1000;

/** Only this much of the end of the history file is read, bytes. */
const historyBytesMax = 1024 * 1024;

/** Runs the shell until `exit`, the end of the input, or Ctrl-C on an empty line.
 * @param program the parser for its lines */
export async function runShell(
  options: GlobalOptions,
  program: ShellDeps['program'],
): Promise<void> {
  // Reading the credentials now reports a bad secret file at once, and asks for a password before
  // the first line.
  await credentialsOf(options);
  const commands = new ShellCommands(options, { program, open: openClient });
  try {
    if (process.stdin.isTTY) await readTerminal(commands);
    else await readPipe(commands);
  } finally {
    await commands.close();
  }
}

/** Runs the lines of a pipe or file, which may have any bytes. */
async function readPipe(commands: ShellCommands): Promise<void> {
  for await (const line of lines(process.stdin)) {
    const text = textOfBytes(line).trim();
    if (text !== '') await commands.run(text);
    if (commands.isClosed) return;
  }
}

async function readTerminal(commands: ShellCommands): Promise<void> {
  const readline = createInterface({
    input: process.stdin,
    output: process.stdout,
    terminal: true,
    prompt: 'quorate> ',
    history: await readHistory(),
    historySize: historyLinesMax,
    removeHistoryDuplicates: true,
    completer: (line: string) => commands.complete(line),
  });
  print('Type help for a list of commands, exit to leave.');
  readline.on('SIGINT', () => interrupted(readline));
  // Lines that arrived before the end of the input must still run, but readline must not be used
  // after it has closed.
  let isOpen = true;
  readline.once('close', () => {
    isOpen = false;
  });
  try {
    readline.prompt();
    for await (const line of readline) {
      const text = line.trim();
      if (text.includes('\ufffd'))
        print('error: the line is not UTF-8: write these bytes as base64:…');
      else if (text !== '') {
        if (isOpen) await runInForeground(readline, commands, text);
        else await commands.run(text);
        if (commands.isClosed) break;
        remember(text);
      }
      if (isOpen) readline.prompt();
    }
  } finally {
    readline.close();
  }
}

/**
 * Runs a line that has the terminal to itself, as in any shell: a command that it starts can read
 * from the terminal, and Ctrl-C is a signal. The first Ctrl-C ends the line, the second the shell.
 */
async function runInForeground(
  readline: Interface,
  commands: ShellCommands,
  line: string,
): Promise<void> {
  const stop = (): void => {
    process.stdout.write('\n');
    if (!commands.interrupt()) process.exit(exitCodes.interrupted);
  };
  readline.pause();
  process.stdin.setRawMode(false);
  process.on('SIGINT', stop);
  try {
    await commands.run(line);
  } finally {
    process.off('SIGINT', stop);
    process.stdin.setRawMode(true);
  }
}

/** Ctrl-C clears a line that is being typed, and leaves the shell if the line is empty. */
function interrupted(readline: Interface): void {
  if (readline.line === '') {
    readline.close();
    return;
  }
  process.stdout.write('^C\n');
  readline.write(null, { ctrl: true, name: 'e' });
  readline.write(null, { ctrl: true, name: 'u' });
  readline.prompt();
}

/** The path of the history. An empty variable names no file, so that nothing is kept: that is how
 * people turn a shell's history off. */
function historyFile(): string {
  return process.env['QUORATE_HISTORY'] ?? join(homedir(), '.quorate_history');
}

/**
 * Reads the history file, the newest line first, as readline expects. Empty if it cannot be read.
 */
async function readHistory(): Promise<string[]> {
  try {
    const start = Math.max(0, statSync(historyFile()).size - historyBytesMax);
    const tail = createReadStream(historyFile(), { start, end: start + historyBytesMax });
    const all = String(Buffer.concat(await tail.toArray())).split('\n');
    // The first line of a part of the file may be cut.
    return all
      .slice(start > 0 ? 1 : 0)
      .filter(Boolean)
      .slice(-historyLinesMax)
      .reverse();
  } catch {
    return [];
  }
}

/** Adds a line to the history. Errors are ignored. */
function remember(line: string): void {
  try {
    appendFileSync(historyFile(), `${line}\n`, { mode: 0o600 });
  } catch {
    // The shell works without a history, for example if the home directory is read-only.
  }
}
