/**
 * Recognises the keys in which the library keeps entities, and links to entities.
 * src/client/entities/names.ts has the layout of the keys.
 */

import { utf8Text } from '../../base/text/byte-text.ts';
import { href } from './route.ts';
import { textOf } from './text.ts';

/** The keys of a set of entities begin with this prefix, and so does the name of its shards. */
export const entitiesPrefix = 'entities/';

/** Matches a key with an encoded value. The groups are the set and the encoded id. */
const encodedKey = /^entities\/(.+?)\/\/(?:data|result|inbox\/\d+\/\d+)\/([^/]+)\//s;

/** The URL fragment of a set, or of one of its entities. */
export function entityHref(set: string, id = ''): string {
  return href('fleet', { set: utf8Text(set), id: utf8Text(id) });
}

/** The URL fragment of a stored value of an entity in the view of keys. */
export function storageHref(set: string, id: string, key: string): string {
  const name = `${entitiesPrefix}${set}//data/${encodeURIComponent(id)}/${key}`;
  return href('keys', { key: utf8Text(name) });
}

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
