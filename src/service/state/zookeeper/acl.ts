/**
 * ZooKeeper's access control lists (ACLs): which lists are valid, and what a list allows. An ACL
 * applies to one node only, not to its descendants. Source: ZooKeeper Programmer's Guide,
 * "ZooKeeper access control using ACLs".
 */

import type { AclEntry, Identity } from './znode-commands.ts';

/** The bits of `AclEntry.permissions`. */
export const permission = { read: 1, write: 2, create: 4, delete: 8, admin: 16, all: 31 } as const;

/** Limits of an ACL: the most entries, the longest id, and the most characters in all entries.
 * Every read of a znode may have to load and check its whole ACL. */
export const aclEntriesMax = 1000;
const idCharsMax = 1024;
const aclCharsMax = 64 * 1024;

/** The most identities that one connection may have, and the most characters in all of them. */
const identitiesMax = 32;
const identityCharsMax = 4096;

/** The most characters into which the ACL entries of the scheme `auth` in one request may expand.
 * That is enough for a `multi` of 1 MB with the usual identities. */
export const authCharsMax = 2_000_000;

/** The ACL schemes that identify a user. An entry of the scheme `auth` expands to the client's
 * identities of these schemes. */
const userSchemes: ReadonlySet<string> = new Set(['digest', 'sasl', 'x509']);

/** Caches the permissions that each long ACL gives to each list of identities. One `multi` may
 * repeat a check 50,000 times, for its writer and for each watcher. */
let checks = new WeakMap<readonly AclEntry[], WeakMap<readonly Identity[], number>>();
/** Counts the results added to the cache of ACL checks. The cache is emptied after every
 * `checksMax` results, to limit its memory. */
let checkCount = 0;
const checksMax = 65_536;
const shortEntriesMax = 4;

/** Whether an ACL gives a client with these identities at least one of the permissions. */
export function allows(
  acl: readonly AclEntry[],
  permissions: number,
  identities: readonly Identity[],
): boolean {
  if (acl.length <= shortEntriesMax) return (granted(acl, identities) & permissions) !== 0;
  let bits = checks.get(acl)?.get(identities);
  if (bits === undefined) {
    if (++checkCount % checksMax === 0) checks = new WeakMap();
    bits = granted(acl, identities);
    checks.set(acl, (checks.get(acl) ?? new WeakMap()).set(identities, bits));
  }
  return (bits & permissions) !== 0;
}

/** All permissions that an ACL gives a client with these identities. */
function granted(acl: readonly AclEntry[], identities: readonly Identity[]): number {
  let bits = 0;
  for (const entry of acl) {
    const applies = entry.scheme === 'world' || identities.some((one) => matches(entry, one));
    if (applies) bits |= entry.permissions & permission.all;
    if (bits === permission.all) return bits;
  }
  return identities.some(({ scheme }) => scheme === 'super') ? permission.all : bits;
}

/**
 * Validates the ACL that a client asks for, and returns the ACL to store: without duplicates, and
 * with `auth` entries expanded. Null: the ACL is not valid.
 * @param authChars the characters into which the request's `auth` entries may still expand; reduced
 */
export function storedAcl(
  asked: readonly AclEntry[],
  identities: readonly Identity[],
  authChars: { left: number },
): readonly AclEntry[] | null {
  if (asked.length === 0 || asked.length > aclEntriesMax) return null;
  const distinct = asked.length === 1 ? asked : new Map(asked.map((e) => [keyOf(e), e])).values();
  const stored: AclEntry[] = [];
  let charsLeft = identityCharsMax;
  for (const entry of distinct) {
    if (entry.scheme === 'auth') {
      const users = identities.filter(({ scheme }) => userSchemes.has(scheme));
      // The expansion of `auth` entries is limited. Otherwise a request of 16 KB could make an ACL
      // of 4 MB, in the memory of every server.
      const chars = charsOf(users);
      charsLeft -= chars;
      authChars.left -= chars;
      if (users.length === 0 || charsLeft < 0 || authChars.left < 0) return null;
      for (const { scheme, id } of users) {
        stored.push({ permissions: entry.permissions, scheme, id });
      }
    } else if (isValid(entry)) stored.push(entry);
    else return null;
  }
  return stored.length > aclEntriesMax || charsOf(stored) > aclCharsMax ? null : stored;
}

/** A text that is equal only for equal entries. */
function keyOf({ permissions, scheme, id }: AclEntry): string {
  return `${permissions} ${scheme.length} ${id.length} ${scheme}${id}`;
}

/** Adds identities to those of a connection. @returns null if there would be too many. */
export function withIdentities(
  known: readonly Identity[],
  added: readonly Identity[],
): readonly Identity[] | null {
  const all = [...known];
  for (const one of added) {
    if (!all.some(({ scheme, id }) => scheme === one.scheme && id === one.id)) all.push(one);
    if (all.length > identitiesMax) return null;
  }
  return charsOf(all) > identityCharsMax ? null : all;
}

/** The total length of the schemes and ids of these identities. */
export function charsOf(identities: readonly Identity[]): number {
  return identities.reduce((sum, { scheme, id }) => sum + scheme.length + id.length, 0);
}

function isValid({ scheme, id }: AclEntry): boolean {
  if (id.length > idCharsMax) return false;
  if (scheme === 'world') return id === 'anyone';
  if (scheme === 'ip') return networkOf(id) !== null;
  if (scheme === 'digest') return /^[^:]*:[^:]+:*$/.test(id);
  return scheme === 'sasl' || (scheme === 'x509' && id.includes('='));
}

function matches(entry: AclEntry, { scheme, id }: Identity): boolean {
  if (entry.scheme !== scheme) return false;
  if (scheme !== 'ip') return entry.id === id;
  const [network, host] = [networkOf(entry.id), networkOf(id)];
  if (network === null || host === null) return false;
  return network.bits === 0 || (network.address ^ host.address) >>> (32 - network.bits) === 0;
}

/** Parses an address such as `10.0.0.1` or `10.0.0.0/8`; null: invalid. As in ZooKeeper 3.8, only
 * IPv4 is supported. */
function networkOf(text: string): { readonly address: number; readonly bits: number } | null {
  const found = /^(\d+)\.(\d+)\.(\d+)\.(\d+)(?:\/(\d+))?$/.exec(text);
  if (found === null) return null;
  const parts = found.slice(1, 5).map(Number);
  const bits = Number(found[5] ?? 32);
  if (bits > 32 || parts.some((part) => part > 255)) return null;
  return { address: parts.reduce((address, part) => (address << 8) | part, 0), bits };
}
