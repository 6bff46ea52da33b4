/**
 * What the permissions `call` and `host` allow. A set of entities is made of keys, shards and
 * topics, so each of these permissions stands for some permissions on those.
 *
 * Invariant: a user without any permission `host` gets no right to write a key from here.
 */

import { byteText, textBytes, utf8Text } from '../../../core/base/text/byte-text.ts';
import {
  callMark,
  entitiesPrefix,
  inSet,
  methodOfSend,
  operatorMark,
} from '../../model/entity-names.ts';
import { type Access, methodMark, type Permission } from '../commands/auth-commands.ts';
import { prefixEnd } from '../commands/built-commands.ts';
import { isWithin, spanOf } from '../keys/key-span.ts';

/** Begins the keys of the shards of all sets. */
export const shardsOfEntities = `shards/${entitiesPrefix}`;

/** Adds the permissions for keys and topics that those for entities stand for. */
export function withImplied(all: readonly Permission[]): readonly Permission[] {
  return all.flatMap((one) => (one.space === 'entities' ? [one, ...impliedBy(one)] : one));
}

/** Whether this is the write of one send, which a host may make for each method that it may call.
 * A range of keys cannot say that, because the method is at the end of the key. */
export function isAllowedSend(all: readonly Permission[], wanted: Access): boolean {
  if (!('range' in wanted) || wanted.access !== 'write') return false;
  const { space, key, end } = wanted.range;
  const place = space === undefined && end === null ? inSet(byteText(key)) : null;
  const method = place && methodOfSend(place.rest);
  if (place === null || method === null) return false;
  const names = [place.set, place.set + methodMark + utf8Text(method)];
  return sendingBy(all).some((one) => names.some((name) => isWithin(name, spanOf(one))));
}

/** The keys among which `isAllowedSend` allows some. They count as stored bytes of the user. */
export function inboxesOf(all: readonly Permission[]): readonly Permission[] {
  return sendingBy(all).map((one) => ({
    access: 'write',
    ...below(entitiesPrefix, one, 'inbox/'),
  }));
}

function sendingBy(all: readonly Permission[]): readonly Permission[] {
  const isHost = all.some(({ access }) => access === 'host');
  return isHost ? all.filter(({ access }) => access === 'call') : [];
}

function impliedBy(permission: Permission): readonly Permission[] {
  const shards = below(shardsOfEntities, permission);
  const own = below(entitiesPrefix, permission);
  if (permission.access === 'host') {
    const topics = [own, below(operatorMark + entitiesPrefix, permission)];
    const ranges = [shards, own, ...topics.map((one) => ({ ...one, space: 'topics' }) as const)];
    return ranges.map((range) => ({ access: 'readWrite', ...range }));
  }
  if (permission.access !== 'call') return [];
  const ofMethod = permission.end === null && inSet(entitiesPrefix + byteText(permission.key));
  const topics = ofMethod
    ? { key: textBytes(`${byteText(own.key)}${callMark}${ofMethod.rest}`), end: null }
    : own;
  return [
    { access: 'read', ...shards },
    { access: 'write', space: 'topics', ...topics },
  ];
}

/** The names behind a prefix that belong to the sets of a permission.
 * @param part narrows them, if the permission is for one set */
function below(prefix: string, { key, end }: Permission, part = '') {
  const name = byteText(key);
  if (end === null) {
    const first = textBytes(`${prefix}${name.split(methodMark)[0]}//${part}`);
    return { key: first, end: prefixEnd(first) };
  }
  const last = end.length === 0 ? prefixEnd(textBytes(prefix)) : textBytes(prefix + byteText(end));
  return { key: textBytes(prefix + (name === '\0' ? '' : name)), end: last };
}
