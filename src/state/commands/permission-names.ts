/**
 * Permissions as people write them: `write` on the streams with the prefix `orders/`. The command
 * line and the console both translate here, so they show a permission alike.
 *
 * Locks, elections and shards are keys, machines are streams, and so are their permissions.
 */

import { joinBytes } from '../../base/encoding/join-bytes.ts';
import { byteText, textBytes } from '../../base/text/byte-text.ts';
import { decodeUtf8, utf8Bytes } from '../../base/text/utf8.ts';
import { actions, type NameRange, type Permission, spaces } from './auth-commands.ts';
import { prefixEnd } from './built-commands.ts';
import { compareBytes } from './byte-order.ts';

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
}

/** The start of the range that covers all names: the byte 0, because the range of a permission
 * cannot begin with an empty key. */
const firstName = Uint8Array.of(0);

/** Converts a name or a prefix to the range of keys that a permission stores. */
export function rangeOfNames({ on, name, isPrefix }: Names): NameRange {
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
  if (end === null) return { on, name: key, isPrefix: false };
  const name = end.length === 0 && compareBytes(key, firstName) === 0 ? new Uint8Array(0) : key;
  if (compareBytes(end, prefixEnd(name)) !== 0) return null;
  const text = byteText(key);
  const kind = composed.find(({ of, prefix }) => of === on && text.startsWith(prefix));
  if (kind === undefined) return { on, name, isPrefix: true };
  const [, rest = '', ending] = /^(.*?)(\/\/)?$/s.exec(text.slice(kind.prefix.length)) ?? [];
  return { on: kind.on, name: textBytes(rest), isPrefix: !ending };
}

/** The access that some request needs for each action. Source: the calls of `action`. */
const actionAccess = {
  alarms: ['write'],
  members: ['write'],
  metrics: ['read'],
  policy: ['write'],
  storage: ['read', 'write'],
} satisfies Record<(typeof actions)[number], readonly string[]>;

/** Which of `read` and `write` any request needs for a range of names. */
export function neededAccess({ space, key, end }: NameRange): readonly string[] {
  if (space !== 'actions') return space === 'groups' ? ['write'] : ['read', 'write'];
  const covered = actions.filter((action) => {
    const order = compareBytes(utf8Bytes(action), key);
    if (end === null) return order === 0;
    return order >= 0 && (end.length === 0 || compareBytes(utf8Bytes(action), end) < 0);
  });
  return [...new Set(covered.flatMap((action) => actionAccess[action]))];
}

/** Returns in one line why a permission would allow nothing; null: it allows something. */
export function validateAccess({ access, ...range }: Permission): string | null {
  const needed = neededAccess(range);
  if (needed.length === 0) return `the actions are ${actions.join(', ')}`;
  if (access === 'readWrite' || needed.includes(access)) return null;
  return `${access} allows nothing on these ${range.space}: grant ${needed[0]}`;
}

/** Returns in one line why a permission for a typed name or prefix is not granted; null: it is. An
 * empty prefix is usually a variable that is not set, so all names must be asked for otherwise. */
export function validateNames({ on, name, isPrefix }: Names): string | null {
  const text = decodeUtf8(name) ?? '';
  if (name.length === 0) return `the ${isPrefix ? 'prefix' : 'name'} is empty`;
  if (on === 'znodes' && !text.startsWith('/')) return 'the path of a znode begins with /';
  const isMeant = (action: string): boolean =>
    isPrefix ? action.startsWith(text) : action === text;
  return on !== 'actions' || actions.some(isMeant) ? null : `the actions are ${actions.join(', ')}`;
}
