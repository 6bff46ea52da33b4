/**
 * Tables for people: no colours, no frame, columns two spaces apart, so that they can be piped too.
 */

import { printable } from '../../../core/base/text/one-line.ts';

/** Text in which each character takes one column of a terminal. */
const narrow = /^[ -~]*$/;

/** A table with headings. Control characters in its cells are escaped. */
export async function table(
  head: readonly string[],
  rows: readonly (readonly string[])[],
): Promise<string> {
  const { default: stringWidth } = await import('string-width');
  const last = rows.reduce((most, row) => Math.max(most, row.length), head.length) - 1;
  // `stringWidth` would take a minute for some hundred megabytes. Values are in the last column,
  // which needs no padding.
  const cellOf = (given: string, at: number) => {
    const isNarrow = narrow.test(given);
    const text = isNarrow ? given : printable(given);
    return { text, width: at === last ? 0 : isNarrow ? text.length : stringWidth(text) };
  };
  const lines = (head.length > 0 ? [head, ...rows] : rows).map((row) => row.map(cellOf));
  const widths: number[] = [];
  for (const cells of lines) {
    for (const [at, { width }] of cells.entries()) widths[at] = Math.max(widths[at] ?? 0, width);
  }
  return lines
    .map((cells) =>
      cells.map(({ text, width }, at) => text + ' '.repeat((widths[at] ?? 0) - width)),
    )
    .map((cells) => cells.join('  ').trimEnd())
    .join('\n');
}
