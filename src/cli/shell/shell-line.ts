/**
 * Splits a line into arguments, as system shells do: at spaces outside quotes. There are no
 * variables, patterns or pipes.
 */

import { UsageError } from '../common/error-text.js';

/** The contents of '…', of "…", an escaped character, plain text, spaces, an unclosed quote. */
const parts = /'([^']*)'|"((?:[^"\\]|\\.)*)"|\\(.)|([^\s'"\\]+)|(\s+)|(.)/gs;

/**
 * The arguments of a line. '…' is taken literally; in "…" only \" and \\ are escapes.
 * @throws UsageError for an unclosed quote
 */
export function splitLine(line: string): readonly string[] {
  const args: string[] = [];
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
    if (isWithin) args.push(`${args.pop() ?? ''}${part}`);
    else args.push(part);
    isWithin = true;
  }
  return args;
}
