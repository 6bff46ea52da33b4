/**
 * The bytes of command-line arguments. Node decodes arguments as UTF-8 and replaces every other
 * byte by U+FFFD, so that different keys would become one key. Linux keeps the original bytes.
 * Within the command line, a byte that is not UTF-8 is one lone surrogate (U+DC80 to U+DCFF), which
 * no valid text contains; `argumentBytes` turns it back into the byte.
 * Source: Python's PEP 383.
 */

import { readFileSync } from 'node:fs';
import { unlessThrown } from '../../../core/base/errors.ts';
import { decodeUtf8 } from '../../../core/base/text/utf8.ts';
import { UsageError } from '../common/error-text.ts';

const surrogateBase = 0xdc00;

/**
 * Returns the arguments with their original bytes, where Node has replaced bytes that are not
 * UTF-8.
 * @param args the last arguments of this process, as Node decoded them
 * @param commandLine reads the raw arguments, each ended by a zero byte
 * @throws UsageError when bytes were replaced that cannot be read again
 */
export function originalArguments(
  args: readonly string[],
  commandLine: () => Uint8Array = () => readFileSync('/proc/self/cmdline'),
): readonly string[] {
  if (!args.some(mayBeReplaced)) return args;
  const kept = keptArguments(commandLine).slice(-args.length);
  return args.map((argument, at) => {
    if (!mayBeReplaced(argument)) return argument;
    const bytes = Buffer.from(kept[at] ?? '', 'latin1');
    if (isDecodedAs(argument, bytes)) return textOfBytes(bytes);
    throw new UsageError(
      `argument ${at + 1} is not UTF-8, and its bytes cannot be read on this system: ` +
        'write a key as base64:…, and pass data on standard input',
    );
  });
}

function mayBeReplaced(argument: string): boolean {
  return argument.includes('\ufffd');
}

function keptArguments(commandLine: () => Uint8Array): readonly string[] {
  // If the system is not Linux, or has no /proc, the original bytes cannot be read.
  const bytes = unlessThrown(commandLine) ?? [];
  return Buffer.from(bytes).toString('latin1').split('\0').slice(0, -1);
}

/**
 * Whether Node may have decoded `bytes` as `argument`. Repeated U+FFFD count as one, because
 * decoders differ in how many replacement characters they write for the same bytes.
 */
function isDecodedAs(argument: string, bytes: Buffer): boolean {
  const shortened = (text: string): string => text.replace(/\ufffd+/g, '\ufffd');
  return shortened(bytes.toString()) === shortened(argument);
}

/** Bytes as text in which each byte that is not UTF-8 is a lone surrogate. */
export function textOfBytes(bytes: Uint8Array): string {
  const whole = decodeUtf8(bytes);
  if (whole !== null) return whole;
  let text = '';
  for (let at = 0; at < bytes.length;) {
    // The shortest length that decodes is that of the next character: no part of a character is
    // valid.
    const length = [1, 2, 3, 4].find((size) => decodeUtf8(bytes, at, at + size) !== null);
    text +=
      length === undefined
        ? String.fromCharCode(surrogateBase + (bytes[at] as number))
        : decodeUtf8(bytes, at, at + length);
    at += length ?? 1;
  }
  return text;
}

/** The original bytes of an argument. Each lone surrogate becomes the byte that it stands for. */
export function argumentBytes(argument: string): Uint8Array {
  if (argument.isWellFormed()) return Buffer.from(argument);
  const bytesOf = (character: string): Uint8Array =>
    character.isWellFormed()
      ? Buffer.from(character)
      : Uint8Array.of(character.charCodeAt(0) - surrogateBase);
  return Buffer.concat(Array.from(argument, bytesOf));
}
