/**
 * Ids of leases. As in etcd, an id is any signed 64-bit number except 0, which means "no lease".
 *
 * Invariants: each id has one representation, either number or bigint, so `===` and the keys of a
 * Map compare ids correctly. Ids are always printed in one notation, and input that could mean two
 * ids is rejected (docs/adr/0034).
 */

/** The id of a lease: a number within ±(2⁵³−1), else a bigint. Quorate itself chooses numbers; only
 * leases that come from etcd or its clients can have a bigint. */
export type LeaseId = number | bigint;

/** Converts a bigint to a `LeaseId`, which is a number where that is exact; undefined: the value
 * does not fit into 64 bits. */
export function leaseIdOf(whole: bigint): LeaseId | undefined {
  const number = Number(whole);
  if (Number.isSafeInteger(number)) return number;
  return BigInt.asIntN(64, whole) === whole ? whole : undefined;
}

/** Converts a 64-bit field of a protobuf message to a `LeaseId`, which is a number where that is
 * exact. */
export function leaseIdOf64(field: bigint | string): LeaseId {
  const number = Number(field);
  return Number.isSafeInteger(number) ? number : BigInt(field);
}

/** Matches text that could be a decimal number. Text with a leading zero does not match, because no
 * program prints decimal ids that way. */
const decimal = /^-?[1-9]\d*$/;

/**
 * An id as `etcdctl` writes and reads it: 16 hexadecimal digits. If the digits look like a decimal
 * number, an extra leading zero marks them as hexadecimal.
 */
export function formatLeaseId(id: LeaseId): string {
  const sign = id < 0 ? '-' : '';
  const digits = (id < 0 ? -id : id).toString(16).padStart(16 - sign.length, '0');
  return `${sign}${decimal.test(digits) ? '0' : ''}${digits}`;
}

/**
 * All ids that a text could mean; the caller must reject the text unless there is exactly one. The
 * text can come from `formatLeaseId` or `etcdctl` (hexadecimal), from a JSON gateway or the library
 * (decimal), or from ZooKeeper's tools (`0x` and 64 bits without a sign).
 */
export function leaseIdsMeantBy(text: string): readonly LeaseId[] {
  const readings: bigint[] = [];
  if (/^0x[\da-f]{1,16}$/i.test(text)) readings.push(BigInt.asIntN(64, BigInt(text)));
  const [, minus, digits] = /^(-?)([\da-f]+)$/i.exec(text) ?? [];
  if (digits !== undefined) readings.push(BigInt(`0x${digits}`) * (minus ? -1n : 1n));
  if (decimal.test(text)) readings.push(BigInt(text));
  return [...new Set(readings)].flatMap((whole) => leaseIdOf(whole) ?? []);
}

/** Formats an id as ZooKeeper prints session ids and zxids: `0x`, then unsigned hexadecimal. */
export function formatZooKeeperId(id: LeaseId): string {
  return `0x${BigInt.asUintN(64, BigInt(id)).toString(16)}`;
}

/** The error for a lease that does not exist. */
export function leaseNotFound(id: LeaseId): { code: 'LEASE_NOT_FOUND'; message: string } {
  const message = `lease ${formatLeaseId(id)} does not exist or has expired`;
  return { code: 'LEASE_NOT_FOUND', message };
}
