/**
 * Reads data from standard input and files, as bytes. Input that exceeds the limit for one write is
 * rejected as soon as it does. So a program that writes without end, or a large file given by
 * mistake, does not fill the memory.
 */

import { createReadStream, fstatSync } from 'node:fs';
import { CommandError } from '../../../core/base/errors.ts';
import { commandBytesMax } from '../../../core/base/limits.ts';
import { splitLines } from '../../../core/base/text/lines.ts';
import { type DataArgument, kind } from '../common/arguments.ts';
import type { CommandContext } from '../common/context.ts';
import { UsageError } from '../common/error-text.ts';
import type { Values } from '../common/parameters.ts';
import { argumentBytes, textOfBytes } from './argument-bytes.ts';
import { dataOf } from './notation.ts';

/** Bytes as they arrive. */
export type Input = AsyncIterable<Uint8Array>;

/** Options for the data of a command, besides an argument. */
export const dataOptions = {
  '--file <file>': kind.name('read the data from this file; "-" is standard input'),
  '--encoded': kind.flag('decode the data: base64:…, or a JSON string, as range and read print it'),
};

/**
 * The data that a command is to write: an argument, a file, or standard input.
 * @param name of the argument, for the error if there is no data
 */
export async function givenData(
  name: string,
  argument: DataArgument | undefined,
  options: Values<typeof dataOptions>,
  context: CommandContext,
): Promise<Uint8Array> {
  if (argument !== undefined && options.file !== undefined) {
    throw new UsageError(`give only one of ${name.toUpperCase()} and --file`);
  }
  const file = isStandardInput(argument) ? '-' : options.file;
  if (file !== undefined) {
    const bytes = await fileBytes(file, context);
    return options.encoded ? dataOf(textOfBytes(bytes).replace(/\n$/, '')) : bytes;
  }
  if (argument) return options.encoded ? dataOf(argument.text) : argumentBytes(argument.text);
  const ways = `give ${name.toUpperCase()}, "-" for standard input, or --file FILE`;
  throw new UsageError(`missing required argument '${name}': ${ways}`);
}

/** Whether an argument is `-`, and not after `--`. */
export function isStandardInput(argument: DataArgument | undefined): boolean {
  return argument?.text === '-' && !argument.isLiteral;
}

/** Standard input. @throws UsageError in the shell, whose lines come from there */
export function standardInput({ shell }: CommandContext): NodeJS.ReadStream {
  // Node would read a directory as an empty file, without an error.
  if (fstatSync(0).isDirectory()) throw new UsageError('standard input is a directory');
  if (shell === undefined) return process.stdin;
  const message = 'commands in the shell have no standard input: give the data as an argument';
  throw new UsageError(`${message}, or use quorate outside the shell`);
}

/**
 * Standard input, for commands that read a file or a pipe but never typed text.
 * @throws UsageError on a terminal
 */
export function redirectedInput(context: CommandContext): NodeJS.ReadStream {
  const input = standardInput(context);
  if (!input.isTTY) return input;
  throw new UsageError('standard input is a terminal: redirect it, or name a file');
}

/**
 * All bytes of a file; `-` is standard input.
 * @throws CommandError if there are more than `bytesMax`
 */
export async function fileBytes(
  file: string,
  context: CommandContext,
  bytesMax = commandBytesMax,
): Promise<Uint8Array> {
  const name = file === '-' ? 'standard input' : file;
  const input = file === '-' ? standardInput(context) : createReadStream(file);
  const parts: Uint8Array[] = [];
  let size = 0;
  for await (const part of input as Input) {
    size += part.length;
    if (size > bytesMax) throw tooLarge(name, bytesMax);
    parts.push(part);
  }
  return Buffer.concat(parts);
}

/** The lines of `input`, each within the limit for one write. */
export function lines(input: Input): AsyncGenerator<Uint8Array, void, undefined> {
  return splitLines(input, commandBytesMax, () => tooLarge('the line', commandBytesMax));
}

function tooLarge(name: string, bytesMax: number): CommandError {
  const limit = `more than ${bytesMax} bytes, the limit for one write`;
  return new CommandError(`${name} has ${limit}; split it`);
}
