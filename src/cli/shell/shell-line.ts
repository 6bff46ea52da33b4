/**
 * Splits a line into words, as system shells do: at spaces outside quotes. There are no variables,
 * patterns or pipes.
 */

import { UsageError } from '../base/error-text.js';

/** The contents of '…', of "…", an escaped character, plain text, spaces, an unclosed quote. */
const parts = /'([^']*)'|"((?:[^"\\]|\\.)*)"|\\(.)|([^\s'"\\]+)|(\s+)|(.)/gs;

/**
 * The words of a line. '…' is taken literally; in "…" only \" and \\ are escapes.
 * @throws UsageError for an unclosed quote
 */
export function splitLine(line: string): readonly string[] {
  const words: string[] = [];
  let isWithin = false;
  for (const [, single, double, escaped, plain, space, open] of line.matchAll(parts)) {
    if (open !== undefined) {
      throw new UsageError(`missing closing ${open}; for the character itself, write \\${open}`);
    }
    if (space !== undefined) {
      isWithin = false;
      continue;
    }
    const part = single ?? double?.replace(/\\(["\\])/g, '$1') ?? escaped ?? plain ?? '';
    if (isWithin) words.push(`${words.pop() ?? ''}${part}`);
    else words.push(part);
    isWithin = true;
  }
  return words;
}
