/**
 * The parameters of a command: its arguments and options, as a table. Each key is written as in the
 * help, such as `<name>`, `[command...]` or `-s, --stream <name>`. The parser, the help, the
 * completion and the type of the parsed values all follow from this table.
 */

import { Argument, type Command, Option } from 'commander';

/** What a command may say about a parameter, besides its help. */
interface Details<Value> {
  readonly default?: Value;
  /** The default as the help shows it, such as `10s`. */
  readonly defaultText?: string;
  /** The option must be given. */
  readonly required?: true;
  /** The option is left out of the help. */
  readonly hidden?: true;
  /** Options that cannot be used with this one, by their names in camel case. */
  readonly conflicts?: readonly string[];
}

/** Where a text was found on the command line. */
interface Occurrence {
  /** True if the text comes after `--`. */
  readonly isLiteral: boolean;
  /** The value so far, if the option is repeated. */
  readonly before?: unknown;
}

/** Parses a text. @throws InvalidArgumentError, or UsageError with a complete message */
type Reader<Value> = (text: string, occurrence: Occurrence) => Value;

/** An argument or an option. */
export interface Parameter<Value = unknown> extends Details<Value> {
  readonly help: string;
  readonly read?: Reader<Value> | undefined;
  readonly choices?: readonly string[] | undefined;
}

/** All parameters of a command, in the order of its help. */
export type ParameterTable = Readonly<Record<string, Parameter>>;

/**
 * A function that declares a parameter with one type of value. The parsed value may be undefined,
 * unless the parameter has a default or is required.
 */
export interface Kind<Value> {
  (
    help: string,
    details: Details<Value> & ({ readonly default: Value } | { readonly required: true }),
  ): Parameter<Value>;
  (help: string, details?: Details<Value>): Parameter<Value | undefined>;
}

/**
 * Creates a kind of parameter whose text `read` parses. Without `read`, the value stays as the
 * parser gives it.
 */
export function kindOf<Value>(read?: Reader<Value>, choices?: readonly string[]): Kind<Value> {
  return (help: string, details?: Details<Value>) => ({ help, read, choices, ...details });
}

/** A kind of parameter whose value must be one of these texts. */
export function oneOf<const Choice extends string>(choices: readonly Choice[]): Kind<Choice> {
  return kindOf<Choice>(undefined, choices);
}

type CamelCase<Name> = Name extends `${infer First}-${infer Rest}`
  ? `${First}${Capitalize<CamelCase<Rest>>}`
  : Name & string;

/**
 * The name of a parameter's value, from its key: `stream` for `-s, --stream <name>`, `wait` for
 * `--no-wait`, `command` for `[command...]`.
 */
type NameOf<Key> = Key extends `${string}--${infer Long}`
  ? CamelCase<Long extends `no-${infer Name}` | `${infer Name} ${string}` ? Name : Long>
  : Key extends `${'<' | '['}${infer Name}${'>' | ']'}`
    ? CamelCase<Name extends `${infer Repeated}...` ? Repeated : Name>
    : never;

type ValueOf<Key, Declared> =
  Declared extends Parameter<infer Value>
    ? Key extends `${'<' | '['}${string}...${string}`
      ? readonly NonNullable<Value>[]
      : Key extends `<${string}`
        ? NonNullable<Value>
        : Value
    : never;

/** The parsed values of a table, by their names in camel case. */
export type Values<Table> = OptionalIfUndefined<{
  [Key in keyof Table as NameOf<Key>]: ValueOf<Key, Table[Key]>;
}>;

type OptionalIfUndefined<All> = {
  readonly [Name in keyof All as undefined extends All[Name] ? never : Name]: All[Name];
} & { readonly [Name in keyof All]?: Exclude<All[Name], undefined> };

/**
 * Adds parameters to a command of the parser.
 * @param defaults by the parameters' keys; they replace the table's defaults
 */
export function addParameters(
  command: Command,
  table: ParameterTable,
  defaults: Readonly<Record<string, unknown>> = {},
): void {
  for (const [key, declared] of Object.entries(table)) {
    const parameter = { ...declared, default: defaults[key] ?? declared.default };
    if (key.startsWith('-')) command.addOption(optionOf(key, parameter));
    else command.addArgument(argumentOf(key, parameter, command));
  }
}

/** The values of a command that the parser has just read. */
export function valuesOf(command: Command): Record<string, unknown> {
  const values = { ...command.opts() };
  for (const [position, argument] of command.registeredArguments.entries()) {
    const name = argument.name().replace(/-(.)/g, (_, first: string) => first.toUpperCase());
    values[name] = command.processedArgs[position];
  }
  return values;
}

function optionOf(key: string, parameter: Parameter): Option {
  const { help, read, choices, required = false, conflicts = [] } = parameter;
  const option = new Option(key, help).makeOptionMandatory(required).conflicts([...conflicts]);
  if (parameter.hidden) option.hideHelp();
  if (choices) option.choices(choices);
  if (read) option.argParser((text, before) => read(text, { isLiteral: false, before }));
  return option.default(parameter.default, parameter.defaultText);
}

function argumentOf(key: string, parameter: Parameter, command: Command): Argument {
  const { help, read, choices } = parameter;
  const argument = new Argument(key, help).default(parameter.default, parameter.defaultText);
  if (choices) argument.choices(choices);
  if (!read) return argument;
  const first = command.registeredArguments.length;
  const readAt = (text: string, position: number) =>
    read(text, { isLiteral: isBehindDashes(command, position) });
  if (!argument.variadic) return argument.argParser((text) => readAt(text, first));
  return argument.argParser((text, before: readonly unknown[] = []) => [
    ...before,
    readAt(text, first + before.length),
  ]);
}

/** The arguments that each program parses now. Commander drops `--` from what it passes on. */
const lines = new WeakMap<Command, readonly string[]>();

/** Parses arguments, so that parameters know which are after `--`, and runs their command. */
export async function parseLine(program: Command, args: readonly string[]): Promise<void> {
  lines.set(program, args);
  await program.parseAsync(args, { from: 'user' });
}

/** Whether the argument at a position, from 0, is after `--`. */
function isBehindDashes(command: Command, position: number): boolean {
  let root = command;
  while (root.parent !== null) root = root.parent;
  const line = lines.get(root) ?? [];
  const dashes = line.indexOf('--');
  return dashes !== -1 && command.args.length - position < line.length - dashes;
}
