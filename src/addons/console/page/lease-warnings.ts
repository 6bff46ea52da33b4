/**
 * Tells what an operator must know before they change keys that programs depend on: those with a
 * lease, and those of entities.
 */

import { isEntityKey } from './entity-keys.ts';
import { counted, shownName } from './text.ts';

/** A key or a znode with its lease in decimal; `0`: none. */
type Leased = Readonly<Record<'key' | 'lease', string>>;

/** Whether a key holds or waits for a lock, an election or a shard. The keys of etcd's clients end
 * in their lease, and ZooKeeper's recipes use ephemeral znodes that end in a sequence number. */
function isClaim(space: string, { key, lease }: Leased): boolean {
  if (space === 'znodes') return lease !== '0' && /\d{10}$/.test(key);
  if (/^(?:lock|election|shards)\/.+\/\//s.test(key)) return true;
  return lease !== '0' && key.endsWith(`/${BigInt(lease).toString(16)}`);
}

/** Names the keys that have a lease, such as `2 keys with a lease`. */
export function leasedText(space: string, count: number): string {
  return space === 'keys'
    ? `${counted(count, 'key')} with a lease`
    : counted(count, 'ephemeral znode');
}

/** The sentence for any dialog that writes or deletes these keys, if some belong to entities. */
export function entityWarnings(space: string, keys: readonly string[]): readonly string[] {
  const [first, ...others] = space === 'keys' ? keys.filter(isEntityKey) : [];
  if (first === undefined) return [];
  const which = others.length > 0 ? `and ${counted(others.length, 'other')} belong` : 'belongs';
  return [
    `${shownName(first)} ${which} to a set of entities. A loaded entity does not see this ` +
      'change, and may write over it. A wrong or missing key can make it fail, or lose an alarm ' +
      'or a send. Prefer its methods, or its actions in Fleet.',
  ];
}

/** The sentences for the dialog of an export or a deletion. */
export function leaseWarnings(space: string, job: 'Export' | 'Delete', pairs: readonly Leased[]) {
  const leased = pairs.filter(({ lease }) => lease !== '0').length;
  const claims = pairs.filter((pair) => isClaim(space, pair));
  const [first] = claims;
  const way = job === 'Export' ? 'an import skips them' : 'no import or restore writes them again';
  const which =
    claims.length > 1
      ? `and ${counted(claims.length - 1, 'other')} hold or wait`
      : 'holds or waits';
  const effect =
    job === 'Export'
      ? 'A file cannot give that back to its program.'
      : 'Its program loses that at once, and may still be working when the next one gets it.';
  const warnings = [
    leased > 0 &&
      `This includes ${leasedText(space, leased)}. Such ${space} will not come back: ${way}.`,
    first && `${shownName(first.key)} ${which} for a lock, an election or a shard. ${effect}`,
  ];
  return warnings.filter((text) => typeof text === 'string');
}
