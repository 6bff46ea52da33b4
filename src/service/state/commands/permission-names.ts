/**
 * Permissions as people write them: `write` on the streams with the prefix `orders/`. The command
 * line and the console both translate here, so they show a permission alike.
 *
 * Locks, elections and shards are keys, machines are streams, and so are their permissions.
 */

import { compareBytes } from '../../../core/base/byte-order.ts';
import { joinBytes } from '../../../core/base/encoding/join-bytes.ts';
import { byteText, textBytes } from '../../../core/base/text/byte-text.ts';
import { isOneLine } from '../../../core/base/text/one-line.ts';
import { decodeUtf8, utf8Bytes } from '../../../core/base/text/utf8.ts';
import { callMark, prefixOfSet } from '../../model/entity-names.ts';
import { topicBytesMax } from '../../model/limits.ts';
import { actions, methodMark, type NameRange, type Permission, spaces } from './auth-commands.ts';
import { prefixEnd } from './built-commands.ts';

/** What a permission can be for. */
export const permissionKinds = [
  'keys',
  'locks',
  'elections',
  'shards',
  ...spaces,
  'machines',
] as const;

/** The kinds that are made of keys or streams. Those of one name begin with the kind's prefix, the
 * name and two slashes. */
const composed = [
  { on: 'locks', of: 'keys', prefix: 'lock/' },
  { on: 'elections', of: 'keys', prefix: 'election/' },
  { on: 'shards', of: 'keys', prefix: 'shards/' },
  { on: 'machines', of: 'streams', prefix: 'machine/' },
] as const;

/** What a permission covers, as people write it: one name, or all names with a prefix. */
export interface Names {
  readonly on: (typeof permissionKinds)[number];
  /** The name or the prefix. Only a prefix may be empty, which covers all names. */
  readonly name: Uint8Array;
  readonly isPrefix: boolean;
  /** Of one set of entities: the only method that is meant. @default all */
  readonly method?: string | undefined;
}

/** The start of the range that covers all names: the byte 0, because the range of a permission
 * cannot begin with an empty key. */
const firstName = Uint8Array.of(0);

/** Converts a name or a prefix to the range of keys that a permission stores. */
export function rangeOfNames({ on, name, isPrefix, method }: Names): NameRange {
  if (method !== undefined) {
    return { space: 'entities', key: joinBytes([name, utf8Bytes(methodMark + method)]), end: null };
  }
  const kind = composed.find((each) => each.on === on);
  if (kind !== undefined) {
    const key = joinBytes([utf8Bytes(kind.prefix), name, utf8Bytes(isPrefix ? '' : '//')]);
    return rangeOfNames({ on: kind.of, name: key, isPrefix: true });
  }
  const space = spaces.find((each) => each === on);
  const key = isPrefix && name.length === 0 ? firstName : name;
  return { key, end: isPrefix ? prefixEnd(name) : null, ...(space && { space }) };
}

/** Converts the range of a permission back to a name or a prefix. Null: the range is neither, which
 * is possible with etcdctl. */
export function namesOfRange({ space, key, end }: NameRange): Names | null {
  const on = space ?? 'keys';
  const mark = on === 'entities' && end === null ? byteText(key).indexOf(methodMark) : -1;
  if (mark >= 0) {
    const method = decodeUtf8(key.subarray(mark + methodMark.length)) ?? '';
    return { on, name: key.subarray(0, mark), isPrefix: false, method };
  }
  if (end === null) return { on, name: key, isPrefix: false };
  const name = end.length === 0 && compareBytes(key, firstName) === 0 ? new Uint8Array(0) : key;
  if (compareBytes(end, prefixEnd(name)) !== 0) return null;
  const text = byteText(key);
  const kind = composed.find(({ of, prefix }) => of === on && text.startsWith(prefix));
  if (kind === undefined) return { on, name, isPrefix: true };
  const [, rest = '', ending] = /^(.*?)(\/\/)?$/s.exec(text.slice(kind.prefix.length)) ?? [];
  return { on: kind.on, name: textBytes(rest), isPrefix: !ending };
}

/** Whether the range of a permission includes a name. */
export function includesName({ key, end }: NameRange, name: Uint8Array): boolean {
  const order = compareBytes(name, key);
  if (end === null) return order === 0;
  return order >= 0 && (end.length === 0 || compareBytes(name, end) < 0);
}

/** The access that some request needs for each action. Source: the calls of `action`. */
const actionAccess = {
  alarms: ['write'],
  members: ['write'],
  metrics: ['read'],
  policy: ['write'],
  storage: ['read', 'write'],
} satisfies Record<(typeof actions)[number], readonly string[]>;

/** Which accesses any request needs for a range of names. */
export function neededAccess({ space, key, end }: NameRange): readonly string[] {
  if (space === 'entities') return byteText(key).includes(methodMark) ? ['call'] : ['call', 'host'];
  if (space !== 'actions') return space === 'groups' ? ['write'] : ['read', 'write'];
  const covered = actions.filter((action) => includesName({ key, end }, utf8Bytes(action)));
  return [...new Set(covered.flatMap((action) => actionAccess[action]))];
}

/** Returns in one line why a permission would allow nothing; null: it allows something. */
export function validateAccess({ access, ...range }: Permission): string | null {
  const needed = neededAccess(range);
  if (needed.length === 0) return `the actions are ${actions.join(', ')}`;
  if (range.space === 'entities') return validateOfEntities({ access, ...range });
  if (access === 'call' || access === 'host') return `${access} is only for entities`;
  if (access === 'readWrite' || needed.includes(access)) return null;
  return `${access} allows nothing on these ${range.space}: grant ${needed[0]}`;
}

function validateOfEntities({ access, ...range }: Permission): string | null {
  if (access !== 'call' && access !== 'host') return 'for entities, grant call or host';
  if (range.end !== null) {
    const isOfSets = [range.key, range.end].every((key) => !byteText(key).includes(methodMark));
    return isOfSets ? null : 'a prefix of sets has no // in it';
  }
  const { name, method } = namesOfRange(range) as Names;
  const set = decodeUtf8(name) ?? '';
  if (set === '' || set.endsWith('/')) return 'the name of a set is text without a / at its end';
  if (method === undefined) return null;
  if (access === 'host') return 'a host runs all methods: only call can be limited to some';
  const topic = prefixOfSet(set) + callMark + method;
  if (method === '' || !isOneLine(method)) return 'the name of a method is one line of text';
  const excess = utf8Bytes(topic).length - topicBytesMax;
  return excess > 0 ? `the names of the set and the method are ${excess} bytes too long` : null;
}

/** Returns in one line why a permission for a typed name or prefix is not granted; null: it is. An
 * empty prefix is usually a variable that is not set, so all names must be asked for otherwise. */
export function validateNames({ on, name, isPrefix }: Names): string | null {
  const text = decodeUtf8(name) ?? '';
  if (name.length === 0) return `the ${isPrefix ? 'prefix' : 'name'} is empty`;
  if (on === 'znodes' && !text.startsWith('/')) return 'the path of a znode begins with /';
  if (on === 'entities' && text.includes(methodMark)) return 'the name of a set has no // in it';
  const isMeant = (action: string): boolean =>
    isPrefix ? action.startsWith(text) : action === text;
  return on !== 'actions' || actions.some(isMeant) ? null : `the actions are ${actions.join(', ')}`;
}
