/**
 * Recognises the keys in which the library keeps entities.
 * src/addons/entities/names.ts has the layout of the keys.
 */

import { textOf } from './text.ts';

/** The keys of a set of entities begin with this prefix, and so does the name of its shards. */
export const entitiesPrefix = 'entities/';

/** Matches a key with an encoded value. The groups are the set and the encoded id. */
const encodedKey = /^entities\/(.+?)\/\/(?:data|result|inbox\/\d+\/\d+)\/([^/]+)\//s;

/** Whether a key belongs to a set of entities. */
export function isEntityKey(key: string): boolean {
  return /^entities\/.+\/\//s.test(key);
}

/** The entity whose encoded value a key has; null: it has no such value. */
export function entityOf(key: string): { readonly set: string; readonly id: string } | null {
  const [, set, id] = encodedKey.exec(key) ?? [];
  if (set === undefined || id === undefined) return null;
  try {
    return { set: textOf(set) ?? '', id: decodeURIComponent(id) };
  } catch {
    return null;
  }
}
