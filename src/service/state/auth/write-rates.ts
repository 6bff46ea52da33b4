/**
 * Limits how fast a user with a limit for stored bytes adds to the history of keys. The history is
 * compacted only as a whole, so a user could not free its share, and must not be blocked for that
 * share. Instead each user has a leaky bucket: one row, with its bytes and the time of its last
 * write.
 * Source: docs/adr/0029.
 *
 * Invariant: the time is that of the log entries. A clock that jumps can only empty a bucket.
 */

import { decode, encode, record, u64 } from '../../../core/base/encoding/format.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import { utf8Text } from '../../../core/base/text/byte-text.ts';
import { type Command, operationsOf } from '../commands/commands.ts';
import { addsKey } from '../commands/op-traits.ts';
import { table } from '../rows/tables.ts';
import type { LimitParts } from './lease-holders.ts';

/** The time in which a user's full leaky bucket drains. A bucket holds as many bytes as the user's
 * limit of stored bytes. */
const periodMillis = 60_000;

/** The smallest capacity of a user's leaky bucket. It allows 100 KB a second, or 150 puts of 256
 * bytes. */
const bucketBytesMin = 6_000_000;

/** How long a client should wait after exceeding its write rate. A rejected write takes space in
 * the log too, so it should not be repeated often. */
const retryAfterMillis = 500;

const bucket = record({ bytes: u64, atMillis: u64 });

/** Limits the write rate of users with a limit of stored bytes, by one leaky bucket for each
 * user. */
export class WriteRates {
  readonly #parts: LimitParts;

  constructor(parts: LimitParts) {
    this.#parts = parts;
  }

  /** Returns OVERLOADED if a user writes keys too fast; otherwise null. Deletions are never
   * rejected. */
  validate(user: string, command: Command, nowMillis: number): ErrorInfo | null {
    const bytesMax = this.#bytesMaxOf(user);
    if (bytesMax === 0 || !putsKeys(command) || this.#bytesOf(user, nowMillis) < bytesMax)
      return null;
    const todo = 'write more slowly, or raise its stored bytes with quorate user limit';
    const message = `this user may write ${bytesMax} bytes of keys in a minute: ${todo}`;
    return { code: 'OVERLOADED', message, retryAfterMillis };
  }

  /** Counts what a command of a user has added to the keys and their history. */
  add(user: string, bytes: number, atMillis: number): void {
    if (bytes === 0 || this.#bytesMaxOf(user) === 0) return;
    const row = encode(bucket, { bytes: this.#bytesOf(user, atMillis) + bytes, atMillis });
    this.#parts.rows.put(keyOf(user), row);
  }

  /** Deletes the leaky bucket of a user who was deleted. */
  forget(user: string): void {
    this.#parts.rows.delete(keyOf(user));
  }

  /** The capacity of a user's leaky bucket, in bytes; 0: the user has no limit. */
  #bytesMaxOf(user: string): number {
    const limit = this.#parts.auth.state.limits.get(user)?.storedBytes ?? 0;
    return limit === 0 ? 0 : Math.max(limit, bucketBytesMin);
  }

  #bytesOf(user: string, nowMillis: number): number {
    const row = this.#parts.rows.get(keyOf(user));
    if (row === null) return 0;
    const { bytes, atMillis } = decode(bucket, row);
    const periods = Math.abs(nowMillis - atMillis) / periodMillis;
    return Math.max(0, bytes - Math.floor(periods * this.#bytesMaxOf(user)));
  }
}

function putsKeys(command: Command): boolean {
  // `putEach` is no operation of a transaction. If it escaped the rate here, applying an old log
  // again would perform puts that were rejected.
  return command.op === 'putEach' || operationsOf(command).some(addsKey);
}

function keyOf(user: string): string {
  return table.writeRates + utf8Text(user);
}
