/**
 * The names of a set of entities that the library writes, and that servers read to check
 * permissions. addons/entities/names.ts has the other keys.
 *
 *     entities/SET//               the prefix of its keys, and the topic of its hosts
 *     entities/SET//call/METHOD    the topic for callers that may call only some methods
 *     operate/entities/SET//       the topic for an operator's requests
 *     entities/SET//inbox/SHARD/TIME/ID/SENDER/ORDER:METHOD     the key of a send
 *
 * The name of a set has no `//` in it and no `/` at its end, so the first `//` ends it.
 */

import { unlessThrown } from '../../core/base/errors.ts';

/** Begins the keys and the topics of all sets, and the names of their shards. */
export const entitiesPrefix = 'entities/';

/** In a topic, stands between the prefix of a set and a method. */
export const callMark = 'call/';

/** Stands before the prefix of a set in the topic of an operator's requests. */
export const operatorMark = 'operate/';

const sendLayout = /^inbox\/\d{1,3}\/\d{16}\/([^/]+)\/[^/]+\/[\d-]+:([^/]*)$/;

/** The prefix of a set's keys, which is also the topic of its hosts. */
export function prefixOfSet(set: string): string {
  return `${entitiesPrefix}${set}//`;
}

/** Divides a key or a topic at the end of its set's prefix. Null: it belongs to no set. */
export function inSet(name: string): { readonly set: string; readonly rest: string } | null {
  if (!name.startsWith(entitiesPrefix)) return null;
  const end = name.indexOf('//', entitiesPrefix.length);
  if (end <= entitiesPrefix.length) return null;
  return { set: name.slice(entitiesPrefix.length, end), rest: name.slice(end + 2) };
}

/** The method in a topic; null: it names none. @param rest what follows the prefix of the set */
export function methodOfTopic(rest: string): string | null {
  return rest.startsWith(callMark) ? rest.slice(callMark.length) : null;
}

/** The method in the key of a send; null: no host could read this key as a send.
 * @param rest what follows the prefix of the set */
export function methodOfSend(rest: string): string | null {
  const [, id, method] = sendLayout.exec(rest) ?? [];
  if (id === undefined || method === undefined) return null;
  const decoded = unlessThrown(() => [id, method].map(decodeURIComponent));
  return decoded?.[1] ?? null;
}
