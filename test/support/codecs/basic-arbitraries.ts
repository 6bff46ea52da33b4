/**
 * Random numbers, texts and bytes, of which the values that travel are made.
 */

import * as fc from 'fast-check';
import { type LeaseId, leaseIdOf } from '../../../src/service/model/lease-id.ts';

/** A counter, often at an edge of 32 or 53 bits. */
export const counter = fc.oneof(
  fc.nat(),
  fc.constantFrom(0, 1, 2 ** 32 - 1, 2 ** 32, 2 ** 53 - 1),
  fc.maxSafeNat(),
);
/** A counter from 1 on. */
export const positive = counter.map((value) => Math.max(1, value));
/** The id of a lease, or 0; often at an edge of 53 or 64 bits. */
export const leaseId = fc.oneof(
  counter,
  fc.constantFrom<LeaseId>(-1, 1 - 2 ** 53, 2n ** 53n, -(2n ** 53n), 2n ** 63n - 1n, -(2n ** 63n)),
  fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n).map((whole) => leaseIdOf(whole) as LeaseId),
);
/** Up to 300 bytes. */
export const bytes = fc.uint8Array({ maxLength: 300, size: 'max' });
/** A text on one line, of at most 40 characters of any plane. */
export const line = fc.string({ unit: 'grapheme', maxLength: 20 }).map((text) =>
  text
    .replace(/\p{Cc}|[\u2028\u2029]/gu, '')
    .slice(0, 20)
    .toWellFormed(),
);
/** A line that is not empty. */
export const label = line.map((text) => `n${text}`);
/** An id in hexadecimal digits. */
export const hexId = fc.uint8Array({ minLength: 8, maxLength: 32 }).map((value) => value.toHex());
/** Where someone may be dialled. */
export const addresses = fc.array(
  fc.tuple(fc.domain(), fc.nat(65_535)).map(([host, port]) => `${host}:${port}`),
  { maxLength: 4 },
);

/** Records of `fields`, half of them with the fields that were added to their format later. */
export function withAdded<Added, Fields>(
  added: { [Name in keyof Added]: fc.Arbitrary<Added[Name]> },
  fields: { [Name in keyof Fields]: fc.Arbitrary<Fields[Name]> },
): fc.Arbitrary<Fields> {
  return fc.oneof(fc.record(fields), fc.record({ ...added, ...fields } as typeof fields));
}

/** The field by which a trim or a retention disregards consumer groups. */
export const force = { force: fc.constant(true) };
