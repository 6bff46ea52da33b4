/**
 * Ids of leases. As in etcd, an id is any signed 64-bit number except 0, which means "no lease".
 *
 * Invariant: each id has one form, so `===` and the keys of a Map compare ids correctly.
 */

/** The id of a lease: a number within ±(2⁵³−1), else a bigint. Quorate itself chooses numbers; only
 * leases that come from etcd or its clients can have a bigint. */
export type LeaseId = number | bigint;

/** Converts a whole number to the form of an id; undefined: it does not fit into 64 bits. */
export function leaseIdOf(whole: bigint): LeaseId | undefined {
  const number = Number(whole);
  if (Number.isSafeInteger(number)) return number;
  return BigInt.asIntN(64, whole) === whole ? whole : undefined;
}
