/**
 * Idempotency keys: a write with such a key is applied once, even if another client or a restarted
 * program repeats it. The repeat gets the reply of the first write. A write that is rejected, or a
 * transaction that only reads, does not use up its key.
 *
 * Each user has its own keys, under a number, its *owner*. A new user with the name of a deleted
 * one gets another. The rows, besides those of the deadlines:
 *
 *     table · "k" · owner · key → the reply
 *     table · "u" · user        → its owner
 *     table · "b" · owner       → the bytes of its keys; without an owner: of all
 *     table · "x" · owner       → nothing: its user was deleted, and its keys are being removed
 *
 * Invariant: a key is kept for its whole duration, unless its user is deleted. If space is short,
 * new writes are rejected; no key is dropped early.
 * Source: docs/adr/0017 and 0029.
 */

import type { KeyResult } from '../../base/data.js';
import { decode, encode } from '../../base/encoding/format.js';
import { idempotencyKeyBytesMax, idempotencyMillisMax } from '../../base/limits.js';
import { type ByteText, byteText, utf8Text } from '../../base/text/byte-text.js';
import type { ApplyMeta, Reply, WriteOnce } from '../commands/commands.js';
import { rejected } from '../commands/rejected.js';
import type { KeyTransactions } from '../keys/key-transaction.js';
import { reply as replyFormat } from '../reply-format.js';
import { addToCounter, counterAt } from '../rows/counters.js';
import { noValue, type Rows, rowsIn } from '../rows/rows.js';
import { StoredDeadlines } from '../rows/stored-deadlines.js';
import { numberKey, table, withPrefix } from '../rows/tables.js';
import type { StatePart, Timed, Weight } from '../state-part.js';

/** Estimated bytes of the three rows of a key, without its text and its reply. */
const keyCost = 150;

/** One time checkpoint removes no further key after this many bytes: at most about 5,000 keys. */
const removedBytesMax = 1024 * 1024;

/** The length of an owner in a key. */
const ownerChars = 8;

const replies = `${table.replies}k`;
const users = `${table.replies}u`;
const sizes = `${table.replies}b`;
const deleted = `${table.replies}x`;

const outOfRange =
  `an idempotency key has at most ${idempotencyKeyBytesMax} bytes, and lasts from 1 to ` +
  `${idempotencyMillisMax} ms: use a shorter one`;

/** The parts of the machine that execute writes, and keep the rows. */
interface IdempotencyParts {
  readonly rows: Rows;
  readonly keys: Pick<KeyTransactions, 'write'>;
}

/** The idempotency keys of a machine. The id of one is its owner and its text. */
export class Idempotency implements Timed, StatePart<WriteOnce> {
  readonly #parts: IdempotencyParts;
  readonly #rows: Rows;
  readonly #deadlines: StoredDeadlines;
  /** What the rows say, for frequent readers. */
  #bytes = 0;
  #hasDeletedUsers = false;

  constructor(parts: IdempotencyParts) {
    this.#parts = parts;
    this.#rows = parts.rows;
    this.#deadlines = new StoredDeadlines(parts.rows, table.replyDeadlines);
  }

  /** The keys of deleted users are due at once. */
  get deadlines(): Timed['deadlines'] {
    return this.#hasDeletedUsers ? { hasFresh: true, nextEndMillis: 0 } : this.#deadlines;
  }

  get weight(): Weight {
    return { heap: 0, total: this.#bytes };
  }

  /** @param user each has its own keys, or one could get the replies of another. @default none */
  apply(meta: ApplyMeta, command: WriteOnce, user?: string): Reply {
    if (!isInRange(command)) return rejected(meta, 'BAD_REQUEST', outOfRange);
    const first = this.#replyOf(command, user);
    if (first !== null) return decode(replyFormat, first);
    const reply = this.#parts.keys.write(meta, command.write);
    if (!hasWritten(reply)) return reply;
    const owner = this.#ownerOf(user) || addToCounter(this.#rows, userKey(user), meta.index);
    const id = numberKey(owner) + byteText(command.key);
    const row = encode(replyFormat, reply);
    this.#rows.put(replies + id, row);
    this.#deadlines.set(id, command.ttlMillis);
    this.#count(id, bytesOf(id, row));
    return reply;
  }

  /** Whether `apply` would execute the write. */
  isNew(command: WriteOnce, user?: string): boolean {
    return isInRange(command) && this.#replyOf(command, user) === null;
  }

  /** The bytes of a user's keys and their replies. */
  bytesOf(user: string): number {
    const owner = this.#ownerOf(user);
    return owner === 0 ? 0 : counterAt(this.#rows, sizes + numberKey(owner));
  }

  /** A user is deleted. The next time checkpoints remove its keys. */
  forget(user: string): void {
    const owner = this.#ownerOf(user);
    if (owner === 0) return;
    this.#rows.delete(userKey(user));
    this.#rows.put(deleted + numberKey(owner), noValue);
    this.#hasDeletedUsers = true;
  }

  expire(uptimeMillis: number): void {
    const bytesAfter = this.#bytes - removedBytesMax;
    for (const id of this.#deadlines.expire(uptimeMillis)) {
      this.#remove(id, this.#rows.get(replies + id) as Uint8Array);
      if (this.#bytes <= bytesAfter) return;
    }
    if (!this.#hasDeletedUsers) return;
    for (const [mark] of rowsIn(this.#rows, withPrefix(deleted))) {
      const own = withPrefix(replies + mark.slice(deleted.length));
      for (const [key, row] of rowsIn(this.#rows, own)) {
        this.#remove(key.slice(replies.length), row);
        if (this.#bytes <= bytesAfter) return;
      }
      this.#rows.delete(mark);
    }
    this.#hasDeletedUsers = false;
  }

  restored(): void {
    this.#bytes = counterAt(this.#rows, sizes);
    this.#hasDeletedUsers = !rowsIn(this.#rows, withPrefix(deleted)).next().done;
  }

  /** 0: the user has never had a key. */
  #ownerOf(user: string | undefined): number {
    return counterAt(this.#rows, userKey(user));
  }

  #replyOf({ key }: WriteOnce, user: string | undefined): Uint8Array | null {
    return this.#rows.get(replies + numberKey(this.#ownerOf(user)) + byteText(key));
  }

  #remove(id: ByteText, row: Uint8Array): void {
    this.#rows.delete(replies + id);
    this.#deadlines.delete(id);
    this.#count(id, -bytesOf(id, row));
  }

  #count(id: ByteText, bytes: number): void {
    addToCounter(this.#rows, sizes + id.slice(0, ownerChars), bytes);
    this.#bytes = addToCounter(this.#rows, sizes, bytes);
  }
}

/** No user has an empty name. */
function userKey(user = ''): string {
  return users + utf8Text(user);
}

function isInRange({ key, ttlMillis }: WriteOnce): boolean {
  return (
    key.length <= idempotencyKeyBytesMax && ttlMillis >= 1 && ttlMillis <= idempotencyMillisMax
  );
}

function hasWritten(result: Reply | KeyResult): boolean {
  if (result.kind === 'txn') return result.results.some(hasWritten);
  return result.kind !== 'rejected' && result.kind !== 'range';
}

function bytesOf(id: ByteText, reply: Uint8Array): number {
  return keyCost + 3 * id.length + reply.length;
}
