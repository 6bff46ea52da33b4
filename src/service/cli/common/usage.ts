/**
 * Parses a command line and runs the command, for the process and for the lines of the shell. An
 * error of the parser becomes one line that refers to the right help.
 *
 * Invariant: that line, which may end in a log, repeats no part of an argument where people write
 * a password: a surplus argument, the value of an unknown option, or the user of a URL.
 */

import { type Argument, type Command, CommanderError, type Option } from 'commander';
import { UsageError } from './error-text.ts';
import { parseLine } from './parameters.ts';

/**
 * Runs the command that the arguments name.
 * @returns false when the arguments name only a group of commands, whose help was shown.
 * @throws UsageError for wrong arguments; errors of the command
 */
export async function runCommandLine(program: Command, args: readonly string[]): Promise<boolean> {
  validateChildCommand(program, args);
  try {
    await parseLine(program, args);
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    // Help or the version was requested and shown.
    if (error.exitCode === 0) return true;
    if (error.code === 'commander.help') return false;
    const reported = error.message
      .replace(/^error: /, '')
      .replace(/^(too many arguments .*? but got \d+): .*$/s, '$1')
      .replace(/(?<=^unknown option ').*(?=')/s, optionName)
      .replace(/(?<=(?:argument|value) ').*(?=' is invalid)/s, withoutUser)
      .replace(/^command-argument value '(.*?)' is invalid for argument /, "'$1' is not a valid ")
      .replace(/\s*\n\s*/g, ' ')
      .replace(/\.$/, '')
      .replace(/^too many arguments .* Expected [1-9].*$/, '$&; put text with spaces in quotes');
    const isOption = error.code === 'commander.unknownOption';
    throw new UsageError(`${reported}; see ${helpFor(program, args, isOption)}`);
  }
  return true;
}

/** An address without its `USER:PASSWORD`. The password may have any characters. */
function withoutUser(value: string): string {
  return value.replace(/^(\w+:\/\/)?[^:]*:.*@/s, '$1…@');
}

/** An option without the value that is joined to it, as in `--password=VALUE` or `-pVALUE`. */
function optionName(word: string): string {
  return word.replace(/^(--[^=]*=|-[^-]).+$/su, '$1…');
}

/**
 * Rejects a line without `--` in which an option follows the name of a child command. The parser
 * would take the option for ours: `lock x ./dump -h db1` would print the help, and report success.
 * @throws UsageError
 */
function validateChildCommand(program: Command, args: readonly string[]): void {
  let command = program;
  const operands: string[] = [];
  let unknown: string | undefined;
  for (let at = 0; at < args.length; at++) {
    const word = args[at] as string;
    if (!/^-./.test(word)) {
      const next = operands.length === 0 ? commandNamed(command, word) : undefined;
      if (next === undefined) operands.push(word);
      else command = next;
      continue;
    }
    const position = command.registeredArguments.findIndex((one) => one.name() === 'command');
    // The value of `elect` may be meant as a command, and so may a name if a variable is not set.
    const mayBeCommand = operands.length > 1 || (operands.length > 0 && at < args.length - 1);
    const endsEarly = mayBeCommand && /^(?:-h|--help|-V.*|--version)$/.test(word);
    if (position >= 0 && (operands.length > position || endsEarly)) {
      // What looks like a command may be the value of that option, such as a password.
      if (unknown)
        throw new UsageError(`unknown option '${unknown}'; see ${helpFor(program, args, true)}`);
      const usage = `${command.name()} NAME [OPTIONS] -- COMMAND`;
      throw new UsageError(
        `"${optionName(word)}" follows "${operands.at(-1)}": put -- before the command: ${usage}`,
      );
    }
    if (word === '--') return;
    if (/^(?:-[^hV]|--(?!help$)[^=]+)$/.test(word) && !optionNamed(command, word)) unknown ??= word;
    if (awaitingValue(command, word) !== null) at += 1;
  }
}

/**
 * Rejects `-` as the name of a file or a directory, unless its help says what `-` means. People
 * mean standard input or output by it, never a file of that name.
 * @throws UsageError
 */
export function validatePaths(command: Command): void {
  const given = command.registeredArguments.map((argument, at) => {
    return { name: `<${argument.name()}>`, help: argument.description, value: command.args[at] };
  });
  for (let at: Command | null = command; at !== null; at = at.parent) {
    for (const option of at.options) {
      const value = at.getOptionValue(option.attributeName());
      given.push({ name: option.flags, help: option.description, value });
    }
  }
  for (const { name, help, value } of given) {
    if (value !== '-' || !/[<[][\w-]*\b(file|dir)[>\]]/.test(name) || help.includes('"-"'))
      continue;
    throw new UsageError(`${name} cannot be standard input or output ("-"): give a path`);
  }
}

/**
 * The command that shows the right help after a usage error, such as `quorate put --help`.
 * @param isOption the parser took an argument for an unknown option
 */
function helpFor(program: Command, args: readonly string[], isOption: boolean): string {
  let command = program;
  const path = ['quorate'];
  for (const word of args) {
    const next = commandNamed(command, word);
    if (next === undefined) break;
    command = next;
    path.push(word);
  }
  const mayBeData = isOption && command.registeredArguments.length > 0;
  const other = mayBeData ? ', or put -- before an argument that begins with a dash' : '';
  return `${path.join(' ')} --help${other}`;
}

/** The direct subcommand with this name or alias. */
function commandNamed(command: Command, name: string): Command | undefined {
  return command.commands.find((one) => one.name() === name || one.aliases().includes(name));
}

/** Possible next arguments, and which kind of file names is possible. */
export interface Suggestions {
  readonly candidates: readonly Suggestion[];
  readonly files: 'none' | 'files' | 'directories';
}

/** A possible completion, and its line of help. */
export interface Suggestion {
  readonly word: string;
  readonly help: string;
}

const nothing: Suggestions = { candidates: [], files: 'none' };

/**
 * The completions for the last argument of a command line.
 * @param args all arguments after the program's name; the last one is incomplete, and may be empty
 */
export function suggest(program: Command, args: readonly string[]): Suggestions {
  const begun = args.at(-1) ?? '';
  let command = program;
  let position = 0;
  let option: Option | null = null;
  let onlyArguments = false;
  for (const word of args.slice(0, -1)) {
    if (option !== null) option = null;
    else if (word === '--') onlyArguments = true;
    else if (word.startsWith('-') && !onlyArguments) option = awaitingValue(command, word);
    else {
      const next = position === 0 ? commandNamed(command, word) : undefined;
      if (next === undefined) position += 1;
      else command = next;
    }
  }
  const found =
    option !== null
      ? valuesOf(option, option.flags)
      : begun.startsWith('-') && !onlyArguments
        ? { candidates: optionsOf(command), files: 'none' as const }
        : argumentsOf(command, position);
  return { ...found, candidates: found.candidates.filter(({ word }) => word.startsWith(begun)) };
}

/** The option that `word` names, if the next argument must be its value; otherwise null. */
function awaitingValue(command: Command, word: string): Option | null {
  const option = optionNamed(command, word);
  return option?.required ? option : null;
}

function optionNamed(command: Command, word: string): Option | null {
  for (let at: Command | null = command; at !== null; at = at.parent) {
    const option = at.options.find(({ long, short }) => long === word || short === word);
    if (option !== undefined) return option;
  }
  return null;
}

function optionsOf(command: Command): readonly Suggestion[] {
  const help = command.createHelp();
  return [...help.visibleOptions(command), ...help.visibleGlobalOptions(command)].map((option) => ({
    word: option.long ?? option.short ?? '',
    help: option.description,
  }));
}

function argumentsOf(command: Command, position: number): Suggestions {
  const { registeredArguments } = command;
  const last = registeredArguments.at(-1);
  const argument = registeredArguments[position] ?? (last?.variadic ? last : undefined);
  const values = argument === undefined ? nothing : valuesOf(argument, argument.name());
  if (position > 0) return values;
  const commands = command.createHelp().visibleCommands(command);
  const args = commands.map((one) => ({ word: one.name(), help: one.description() }));
  return { ...values, candidates: [...args, ...values.candidates] };
}

/**
 * The completions for the value of an option or argument: its choices, and files or directories if
 * its name contains `file` or `dir`.
 */
function valuesOf({ argChoices = [] }: Option | Argument, name: string): Suggestions {
  const args = argChoices.map((word) => ({ word, help: '' }));
  if (/\bdir\b/.test(name)) return { candidates: args, files: 'directories' };
  return { candidates: args, files: /\bfile\b/.test(name) ? 'files' : 'none' };
}
