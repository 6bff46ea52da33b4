/**
 * Reads data from standard input and files, as bytes. Input that exceeds the limit for one write is
 * rejected as soon as it does. So a program that writes without end, or a large file given by
 * mistake, does not fill the memory.
 */

import { createReadStream } from 'node:fs';
import type { Command } from 'commander';
import { commandBytesMax } from '../../base/limits.js';
import { readName } from '../base/arguments.js';
import type { GlobalOptions } from '../base/context.js';
import { CommandError, UsageError } from '../base/error-text.js';
import type { PlacedArgument } from '../base/usage.js';
import { argumentBytes, textOfBytes } from './argument-bytes.js';
import { dataOf } from './notation.js';

/** Bytes as they arrive. */
export type Input = AsyncIterable<Uint8Array>;

/** Options for the data of a command, besides an argument. */
export interface DataFlags {
  /** All of this file; `-`: all of standard input. */
  readonly file?: string;
  /** The data is in the notation in which commands print it for people (notation.ts). */
  readonly encoded?: true;
}

/** Adds the options for data. */
export function addDataOptions(command: Command): Command {
  return command
    .option('--file <file>', 'read the data from this file; "-" is standard input', readName)
    .option('--encoded', 'decode the data: base64:…, or a JSON string, as range and read print it');
}

/** The data that a command is to write: an argument, a file, or standard input. */
export async function givenData(
  argument: PlacedArgument | null,
  flags: GlobalOptions & DataFlags,
): Promise<Uint8Array> {
  const isInput = argument?.text === '-' && !argument.isLiteral;
  const file = isInput ? '-' : flags.file;
  if (file === undefined) {
    const { text = '' } = argument ?? {};
    return flags.encoded === true ? dataOf(text) : argumentBytes(text);
  }
  const bytes = await fileBytes(file, flags);
  return flags.encoded === true ? dataOf(textOfBytes(bytes).replace(/\n$/, '')) : bytes;
}

/** Standard input. @throws UsageError in the shell, whose lines come from there */
export function standardInput({ shell }: GlobalOptions): NodeJS.ReadStream {
  if (shell === undefined) return process.stdin;
  const message = 'commands in the shell have no standard input: give the data as an argument';
  throw new UsageError(`${message}, or use quorate outside the shell`);
}

/** All bytes of a file; `-` is standard input. @throws CommandError when there are too many */
export async function fileBytes(
  file: string,
  options: GlobalOptions,
  bytesMax = commandBytesMax,
): Promise<Uint8Array> {
  const name = file === '-' ? 'standard input' : file;
  const input = file === '-' ? standardInput(options) : createReadStream(file);
  const parts: Uint8Array[] = [];
  let size = 0;
  for await (const part of input as Input) {
    size += part.length;
    if (size > bytesMax) throw tooLarge(name, bytesMax);
    parts.push(part);
  }
  return Buffer.concat(parts);
}

/** The lines of `input`, without the newlines; the last one needs none. */
export async function* lines(input: Input): AsyncGenerator<Uint8Array, void, undefined> {
  let parts: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of input) {
    let start = 0;
    for (let end = chunk.indexOf(10); end >= 0; end = chunk.indexOf(10, start)) {
      const rest = chunk.subarray(start, end);
      yield parts.length === 0 ? rest : Buffer.concat([...parts, rest]);
      parts = [];
      size = 0;
      start = end + 1;
    }
    if (start === chunk.length) continue;
    parts.push(chunk.subarray(start));
    size += chunk.length - start;
    if (size > commandBytesMax) throw tooLarge('the line', commandBytesMax);
  }
  if (parts.length > 0) yield Buffer.concat(parts);
}

function tooLarge(name: string, bytesMax: number): CommandError {
  const limit = `more than ${bytesMax} bytes, the limit for one write`;
  return new CommandError(`${name} has ${limit}; split it`);
}
