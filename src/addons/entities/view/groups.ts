/**
 * Lists the names under which keys are grouped, such as the ids of entities.
 *
 * Invariant: each read begins behind the whole group at which the last one has ended. So a group
 * costs at most one read, however many keys it has.
 */

import { endOfPrefix } from '../names.ts';
import type { Look } from './hosts.ts';

/** The keys of one read. A read costs about as much as this many keys do. */
const keysMax = 256;

const decoder = new TextDecoder();

/** Keys of the form `base + NAME + separator + …`. */
interface Groups {
  readonly base: string;
  /** Ends in a slash. */
  readonly separator: string;
  /** Only the keys with this prefix, which ends in a character of ASCII. */
  readonly prefix: string;
  /** Only the keys from this one on. */
  readonly from: string;
}

/** Yields each name once, in the order of the keys. Keys of another form are left out. */
export async function* groupsOfKeys(look: Look, groups: Groups): AsyncGenerator<string> {
  const { base, separator, prefix } = groups;
  const to = Buffer.from(endOfPrefix(prefix));
  let from = Buffer.from([groups.from, prefix].sort()[1] as string);
  for (let more = true; more && to.compare(from) > 0;) {
    const options = { ...look.limits(), limit: keysMax, keysOnly: true };
    // Unlike `range`, this does not count the keys behind the limit.
    const read = await Array.fromAsync(look.keys.rangeAll({ from, to }, options));
    for (const { key } of read) {
      if (Buffer.compare(key, from) < 0) continue;
      const bytes = Buffer.from(key);
      const end = bytes.indexOf(separator, Buffer.byteLength(base));
      if (end < 0) {
        from = Buffer.concat([bytes, Uint8Array.of(0)]);
        continue;
      }
      from = Buffer.concat([bytes.subarray(0, end), Buffer.from(endOfPrefix(separator))]);
      const name = decoder.decode(bytes.subarray(Buffer.byteLength(base), end));
      if (name !== '') yield name;
    }
    more = read.length === keysMax;
  }
}
