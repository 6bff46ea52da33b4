/**
 * Tags: a few names and values by which a member describes itself to the others. A server's travel
 * in its signed record, so they are small.
 */

import { isPlain } from '../../base/arguments.ts';
import { invalidInput } from '../../base/errors.ts';
import { isOneLine, oneLine } from '../../base/text/one-line.ts';
import { utf8Length } from '../../base/text/utf8.ts';

/** The tags of a member: at most 32 names with their values, and 1024 bytes in all. */
export type Tags = Readonly<Record<string, string>>;

/** The limits of one server's tags. A member record has at most 4 KiB, and the other fields need
 * most of that. */
const tagsMax = 32;
const tagBytesMax = 1024;

/** A name begins with a letter or a digit, which also keeps out `__proto__`. */
const tagName = /^[a-z\d][\w./-]{0,63}$/i;

/** Why these names and values are no valid tags, in one line; null: they are. @internal */
export function whyNoTags(tags: Readonly<Record<string, unknown>>): string | null {
  const entries = Object.entries(tags);
  if (entries.length > tagsMax) return `there are ${entries.length} tags, at most ${tagsMax}`;
  let bytes = 0;
  for (const [name, value] of entries) {
    if (!tagName.test(name)) {
      const rule = 'a letter or digit, then up to 63 of these or _ . / -';
      return `"${oneLine(name, 64)}" is not the name of a tag (${rule})`;
    }
    if (typeof value !== 'string') return `the tag ${name} must be text: put it in quotes`;
    if (!isOneLine(value)) return `the tag ${name} is no line of text`;
    bytes += name.length + utf8Length(value);
  }
  return bytes > tagBytesMax ? `the tags have ${bytes} bytes, at most ${tagBytesMax}` : null;
}

/** The tags after a program's changes, in which null removes a tag.
 * @throws QuorateError BAD_REQUEST @internal */
export function changedTags(tags: Tags, changes: unknown): Tags {
  if (!isPlain(changes)) throw invalidInput('tags must be an object of names and texts');
  const merged = Object.entries({ ...tags, ...changes });
  const changed = Object.fromEntries(merged.filter(([, value]) => value !== null));
  const error = whyNoTags(changed);
  if (error !== null) throw invalidInput(error);
  return changed;
}

/** Tags as the setting takes them, `a=1,b=2`, in the order of their names. @internal */
export function tagsText(tags: Tags, separator = ','): string {
  return Object.keys(tags)
    .sort()
    .map((name) => `${name}=${tags[name]}`)
    .join(separator);
}
