/**
 * Formats lines for a terminal of the usual width.
 */

/** Maximum length of a line, characters. */
const columnsMax = 80;

/** Column at which the text after a label begins. */
const labelColumns = 13;

/** A label and its text. A long text continues on the next lines. */
export function folded(label: string, text: string): string {
  const indent = ' '.repeat(labelColumns);
  const lines = [label.padEnd(labelColumns - 1)];
  for (const word of text.split(' ')) {
    const line = `${lines.at(-1)} ${word}`;
    const isFirst = lines.at(-1)?.length === labelColumns - 1;
    if (line.length <= columnsMax || isFirst) lines[lines.length - 1] = line;
    else lines.push(`${indent}${word}`);
  }
  return lines.join('\n');
}

/** A line, cut off with a mark if it is too long. */
export function cut(line: string): string {
  return line.length <= columnsMax ? line : `${line.slice(0, columnsMax - 1)}…`;
}

/** Lines that begin at a column, with a label before the first. */
export function labelled(
  label: string,
  lines: readonly string[],
  columns = labelColumns,
): readonly string[] {
  return lines.map((line, at) => `${(at === 0 ? label : '').padEnd(columns)}${line}`);
}

/** A number with its noun, such as `2 keys`. */
export function counted(count: number, what: string): string {
  return `${count} ${what}${count === 1 ? '' : 's'}`;
}
