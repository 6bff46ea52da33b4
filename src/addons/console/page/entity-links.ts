/**
 * The links to entities, and to the keys of their storage.
 */

import { utf8Text } from '../../../core/base/text/byte-text.ts';
import { entitiesPrefix } from './entity-keys.ts';
import { href } from './route.ts';

/** The URL fragment of a set, or of one of its entities. */
export function entityHref(set: string, id = ''): string {
  return href('fleet', { set: utf8Text(set), id: utf8Text(id) });
}

/** The URL fragment of a stored value of an entity in the view of keys. */
export function storageHref(set: string, id: string, key: string): string {
  const name = `${entitiesPrefix}${set}//data/${encodeURIComponent(id)}/${key}`;
  return href('keys', { key: utf8Text(name) });
}
