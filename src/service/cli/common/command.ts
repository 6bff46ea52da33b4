/**
 * One declaration for each command: its help, its parameters and what it does. The command line and
 * the shell build their parsers from the same declarations.
 *
 * All declarations are loaded at every start. So `run` imports what is large (the client, the
 * server, the tools in src/service/tools) only when it is called.
 */

import type { Command } from 'commander';
import { CommandContext, type ShellSide } from './context.ts';
import { type Ending, UsageError } from './error-text.ts';
import { addParameters, type ParameterTable, type Values, valuesOf } from './parameters.ts';

/** A command, or a group of commands. */
export interface Declaration<Given = never> {
  readonly description: string;
  readonly alias?: string;
  /** The command is left out of the help. */
  readonly hidden?: true;
  /** The heading under which the help lists the command. @default Commands */
  readonly heading?: string;
  readonly parameters?: ParameterTable;
  /** More text for the help, before the examples. */
  readonly notes?: string;
  /** Example command lines for the help, without the leading `quorate`. */
  readonly examples?: readonly string[];
  readonly subcommands?: Commands;
  /** Sets up what a table of parameters cannot express. */
  readonly customize?: (parser: Command) => void;
  /** Runs the command. If it returns a number, that is the exit code. */
  readonly run?: (given: Given, context: CommandContext, parser: Command) => unknown;
}

/** Commands by name, in the order of the help. */
export type Commands = Readonly<Record<string, Declaration>>;

/**
 * Declares a command. Returns its argument, and exists only to give `run` the parameters' types.
 */
export function command<Table extends ParameterTable = Record<never, never>>(
  declaration: Declaration<Values<Table>> & { readonly parameters?: Table },
): Declaration<Values<Table>> {
  return declaration;
}

/** Where the commands of a parser run: in the process itself, or in `quorate shell`. */
interface Caller {
  /** Receives the exit code that a command returns. */
  readonly ending: Ending;
  readonly shell?: ShellSide | undefined;
}

/** Configures a command of the parser (commander) from its declaration, with all subcommands. */
export function declare(parser: Command, declaration: Declaration, caller: Caller): Command {
  const { description, alias, parameters = {}, notes, examples, run } = declaration;
  parser.description(description);
  if (alias !== undefined) parser.alias(alias);
  if (declaration.heading !== undefined) parser.helpGroup(`${declaration.heading}:`);
  addParameters(parser, parameters, caller.shell?.defaults);
  declaration.customize?.(parser);
  if (notes !== undefined) parser.addHelpText('after', `\n${notes.trim()}`);
  if (examples !== undefined) {
    const lines = examples.map((line) => `  quorate ${line}`);
    parser.addHelpText('after', `\nExamples:\n${lines.join('\n')}`);
  }
  for (const [name, below] of Object.entries(declaration.subcommands ?? {})) {
    declare(parser.command(name, { hidden: below.hidden ?? false }), below, caller);
  }
  if (run === undefined) return parser;
  return parser.action(async () => {
    const context = new CommandContext(globalValuesOf(parser), caller.shell);
    try {
      const result = await run(valuesOf(parser) as never, context, parser);
      if (typeof result === 'number') caller.ending.code = result;
    } finally {
      await context.close();
    }
  });
}

/**
 * The values of the global options. The parser also accepts the options of a parent command, as in
 * `members plan --watch`.
 * @throws UsageError for an option of a parent command, which the subcommand would ignore
 */
function globalValuesOf(parser: Command): object {
  let above = parser.parent ?? parser;
  for (; above.parent !== null; above = above.parent) {
    for (const option of above.options) {
      if (above.getOptionValueSource(option.attributeName()) !== 'cli') continue;
      throw new UsageError(`${above.name()} ${parser.name()} does not support ${option.long}`);
    }
  }
  return above.opts();
}
