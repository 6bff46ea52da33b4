/**
 * Entry point of the command line: parses the arguments, runs the command, and ends the process
 * with an exit code. An error is one line on standard error, never a stack trace.
 */

import { closeSync } from 'node:fs';
import { isatty } from 'node:tty';
import type { Command } from 'commander';
import { commandsParts } from '../../addons/commands-parts.ts';
import { outputFlushed, warn } from './common/context.ts';
import { describeError, type Ending, exitCodeOf, exitCodes } from './common/error-text.ts';
import { endSignals, exitCodeFor } from './common/signals.ts';
import { runCommandLine } from './common/usage.ts';
import { buildProgram } from './program.ts';
import { originalArguments } from './text/argument-bytes.ts';

/** Commands that handle Ctrl-C themselves, and so do not get the default handler. */
const stopThemselves: readonly string[] = ['start', 'shell', 'dev'];

/**
 * Commands that only read, and may print much. They exit with 0 if their output is closed early, as
 * `head` does.
 */
const onlyPrint = /^(?:query|read|follow|get|range|watch|export|inspect|status|top|completion)$/;

/** The exit code if the program that reads the output closes the pipe. */
let brokenPipeCode: number = exitCodes.done;

/** Runs the command in `args` (without node and script) and ends the process. */
export async function main(args: readonly string[]): Promise<void> {
  quietBrokenPipe();
  releaseClosedTerminal();
  const ending: Ending = { code: exitCodes.done };
  try {
    const given: readonly string[] = originalArguments(args);
    const rewritten = commandsParts.reduce((line, part) => part.rewrite?.(line) ?? line, given);
    await run(rewritten, ending);
  } catch (error) {
    warn(describeError(error));
    ending.code = exitCodeOf(error);
  }
  await outputFlushed();
  process.exit(ending.code);
}

async function run(args: readonly string[], ending: Ending): Promise<void> {
  const program = buildProgram(ending, args[0]);
  program.hook('preAction', (_, command) => {
    if (!stopThemselves.includes(topName(command))) process.on('SIGINT', interrupted);
    if (hasLastStep(command)) {
      for (const signal of endSignals) if (signal !== 'SIGINT') process.on(signal, interrupted);
    }
    if (!onlyPrint.test(topName(command))) brokenPipeCode = exitCodes.brokenPipe;
  });
  const [answer] = commandsParts.flatMap((part) => part.answer?.(args) ?? []);
  if (args.length === 0) {
    program.outputHelp({ error: true });
    ending.code = exitCodes.usage;
  } else if (answer !== undefined) process.stdout.write(answer);
  else if (!(await runCommandLine(program, args))) ending.code = exitCodes.usage;
}

/**
 * Whether a command has work to do at `process.exit`, which a signal that ends Node directly would
 * skip. `snapshot` and `export` delete temporary files, which may be copies of all data.
 */
function hasLastStep(command: Command): boolean {
  const top = topName(command);
  const all = ['snapshot', 'export', ...commandsParts.flatMap((part) => part.withLastStep ?? [])];
  return all.includes(top) || all.includes(`${top} ${command.name()}`);
}

/** The name of the top-level command, whatever options precede it. */
function topName(command: Command): string {
  let top = command;
  while (top.parent?.parent) top = top.parent;
  return top.name();
}

/** A reader that closes the pipe early, such as `head`, ends the command without a message. */
function quietBrokenPipe(): void {
  for (const stream of [process.stdout, process.stderr]) {
    stream.on('error', (error: NodeJS.ErrnoException) => {
      process.exit(error.code === 'EPIPE' ? brokenPipeCode : exitCodes.rejected);
    });
  }
}

/**
 * Closes the descriptors of a terminal whose window was closed, when the process exits. Otherwise
 * Node would fail to reset that terminal, abort, and perhaps write all memory to a core file.
 */
function releaseClosedTerminal(): void {
  const terminal = [0, 1, 2].filter((descriptor) => isatty(descriptor));
  process.once('exit', () => {
    for (const descriptor of terminal) if (!isatty(descriptor)) closeSync(descriptor);
  });
}

function interrupted(signal: NodeJS.Signals): void {
  // This shows the cursor and turns line wrapping on again: a progress bar may have turned both
  // off.
  if (process.stderr.isTTY) process.stderr.write('\u001b[?25h\u001b[?7h\n');
  process.exit(exitCodeFor(signal));
}
