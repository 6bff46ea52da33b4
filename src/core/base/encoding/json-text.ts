/**
 * What `JSON.parse` lacks for the text of others: a limit that is checked before parsing, whole
 * numbers of 64 bits, and several objects in a row.
 */

/**
 * Whether a JSON text has more than `itemsMax` objects, lists and commas. Each takes up to a
 * hundred bytes when it is parsed, so a limit on the length of the text is not enough.
 */
export function hasMoreItems(text: string, itemsMax: number): boolean {
  if (text.length <= itemsMax) return false;
  const tokens = /[{[,"]/g;
  let items = 0;
  for (let found = tokens.exec(text); found !== null; found = tokens.exec(text)) {
    if (found[0] === '"') tokens.lastIndex = endOfString(text, tokens.lastIndex);
    else if (++items > itemsMax) return true;
  }
  return false;
}

/**
 * Parses a text with one or more JSON objects in a row. Long whole numbers become strings, because
 * `JSON.parse` would round them, and etcd's clients send ids of 64 bits as numbers.
 * @throws SyntaxError, also for more than `valuesMax` objects
 */
export function jsonValues(text: string, valuesMax: number): readonly unknown[] {
  const values: unknown[] = [];
  const tokens = /[{}"]|-?\d[\d.eE+-]*/g;
  let [part, copied, depth] = ['', 0, 0];
  for (let found = tokens.exec(text); found !== null; found = tokens.exec(text)) {
    const [token] = found;
    if (token === '"') tokens.lastIndex = endOfString(text, tokens.lastIndex);
    else if (token === '{') depth += 1;
    else if (token === '}' && --depth === 0) {
      values.push(JSON.parse(part + text.slice(copied, tokens.lastIndex)));
      [part, copied] = ['', tokens.lastIndex];
      if (values.length > valuesMax) throw new SyntaxError(`more than ${valuesMax} requests`);
    } else if (/^-?[1-9]\d{15,19}$/.test(token)) {
      part += `${text.slice(copied, found.index)}"${token}"`;
      copied = tokens.lastIndex;
    }
  }
  const rest = part + text.slice(copied);
  return values.length > 0 && rest.trim() === '' ? values : [...values, JSON.parse(rest)];
}

/** The position after the closing quote of the JSON string whose characters begin at `from`. */
function endOfString(text: string, from: number): number {
  for (let at = text.indexOf('"', from); at >= 0; at = text.indexOf('"', at + 1)) {
    let escapes = 0;
    while (text[at - 1 - escapes] === '\\') escapes += 1;
    if (escapes % 2 === 0) return at + 1;
  }
  return text.length;
}
