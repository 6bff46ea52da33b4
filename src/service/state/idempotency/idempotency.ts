/**
 * Idempotency keys: a write with such a key is applied once, even if another client or a restarted
 * program repeats it. The repeat gets the reply of the first write. A write that is rejected, or a
 * transaction that only reads, does not use up its key.
 *
 * Each user has its own keys, under a number, its *owner*. A new user with the name of a deleted
 * user gets another number. A writer who gets or loses its name keeps its keys (write-access.ts).
 * The rows, besides those of that file and of the deadlines:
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

import { decode, encode } from '../../../core/base/encoding/format.ts';
import { numberInKey, numberKey, rowsIn, withPrefix } from '../../../core/base/store-keys.ts';
import { type ByteText, byteText, utf8Text } from '../../../core/base/text/byte-text.ts';
import { rejected } from '../../../core/machine/rejected.ts';
import type { KeyResult } from '../../model/data.ts';
import { idempotencyKeyBytesMax, idempotencyMillisMax } from '../../model/limits.ts';
import { type AuthState, root } from '../commands/auth-commands.ts';
import type { ApplyMeta, Reply, WriteOnce } from '../commands/commands.ts';
import type { KeyTransactions } from '../keys/key-transaction.ts';
import { reply as replyFormat } from '../reply-format.ts';
import { addToCounter, counterAt } from '../rows/counters.ts';
import { noValue, type Rows } from '../rows/rows.ts';
import { StoredDeadlines } from '../rows/stored-deadlines.ts';
import { table } from '../rows/tables.ts';
import type { Sessions } from '../sessions/sessions.ts';
import type { StatePart, Timed, Weight } from '../state-part.ts';
import { WriteAccess } from './write-access.ts';

/** Estimated bytes of the three rows of an idempotency key, without the key's text and its
 * reply. */
const keyCost = 150;

/** Once a log entry has removed expired idempotency keys of this many bytes, it leaves the rest to
 * the next entry. That is at most about 5,000 keys. */
const removedBytesMax = 1024 * 1024;

/** The length of the user's number at the beginning of an idempotency key's id. */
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
  readonly sessions: Pick<Sessions, 'callerOf'>;
  readonly auth: { readonly state: AuthState };
  readonly version: { readonly version: number };
}

/** An idempotency key, and the user whose key it is; undefined: the writer has no name. */
interface UsersKey {
  readonly user: string | undefined;
  readonly key: ByteText;
}

/** The part of the state machine that stores idempotency keys with their replies. The id of a key
 * is the number of its user, followed by the key's text. */
export class Idempotency implements Timed, StatePart<WriteOnce> {
  readonly #parts: IdempotencyParts;
  readonly #rows: Rows;
  readonly #deadlines: StoredDeadlines;
  readonly #access: WriteAccess;
  /** Cached from the rows: the bytes of all idempotency keys, and whether keys of deleted users
   * wait for removal. */
  #bytes = 0;
  #hasDeletedUsers = false;

  constructor(parts: IdempotencyParts) {
    this.#parts = parts;
    this.#rows = parts.rows;
    this.#access = new WriteAccess(parts.rows);
    this.#deadlines = new StoredDeadlines(parts.rows, table.replyDeadlines);
  }

  /** Tells the leader when keys expire next. The keys of deleted users are due at once. */
  get deadlines(): Timed['deadlines'] {
    return this.#hasDeletedUsers ? { hasFresh: true, nextEndMillis: 0 } : this.#deadlines;
  }

  get weight(): Weight {
    return { heap: 0, total: this.#bytes };
  }

  /** Executes a write, or returns the stored reply if its idempotency key is known.
   * @param user each user has separate keys, or a user could get another's replies. @default
   * none */
  apply(meta: ApplyMeta, command: WriteOnce, caller?: string): Reply {
    if (!isInRange(command)) return rejected(meta, 'BAD_REQUEST', outOfRange);
    const first = this.#replyOf(command, caller);
    if (first !== null) return decode(replyFormat, first);
    const reply = this.#parts.keys.write(meta, command.write);
    if (!hasWritten(reply)) return reply;
    const { user, key } = this.#usersKeyOf(command, caller);
    const owner = this.#ownerOf(user) || addToCounter(this.#rows, userKey(user), meta.index);
    const id = numberKey(owner) + key;
    const row = encode(replyFormat, reply);
    this.#rows.put(replies + id, row);
    this.#deadlines.set(id, command.ttlMillis);
    // While authentication is on, a writer without a name has the secret, and is root for good.
    const mayChangeName = this.#followsWriters && (user !== undefined || this.#isAuthOff);
    const accessBytes = mayChangeName ? this.#access.add(key, owner, command) : 0;
    this.#count(id, bytesOf(id, row) + accessBytes);
    return reply;
  }

  /** Whether `apply` would execute the write. */
  isNew(command: WriteOnce, user?: string): boolean {
    return isInRange(command) && this.#replyOf(command, user) === null;
  }

  /** The estimated bytes of a user's idempotency keys and their stored replies. */
  bytesOf(user: string): number {
    const owner = this.#ownerOf(user);
    return owner === 0 ? 0 : counterAt(this.#rows, sizes + numberKey(owner));
  }

  /** Drops the idempotency keys of a deleted user. Later log entries remove their rows in steps. */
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

  /** The number under which a user's idempotency keys are stored; 0: the user has never had a
   * key. */
  #ownerOf(user: string | undefined): number {
    return counterAt(this.#rows, userKey(user));
  }

  /** Whether writers keep their keys when their name changes. In version 1 they do not, and its
   * entries are applied again. */
  get #followsWriters(): boolean {
    return this.#parts.version.version >= 2;
  }

  get #isAuthOff(): boolean {
    return this.#parts.auth.state.tokenKey === null;
  }

  /** While authentication is off, a server of 0.2.0 puts the name of a login before the key, and
   * its entries are applied again. The key is stored as that user's, without the name. */
  #usersKeyOf({ key: bytes, tag }: WriteOnce, caller: string | undefined): UsersKey {
    const key = byteText(bytes);
    const login = tag && this.#followsWriters ? this.#parts.sessions.callerOf(tag.session) : null;
    const prefix = login && loginPrefix(login.name);
    if (!prefix || !key.startsWith(prefix)) return { user: caller, key };
    return { user: login.name, key: key.slice(prefix.length) };
  }

  #replyOf(command: WriteOnce, caller: string | undefined): Uint8Array | null {
    const { user, key } = this.#usersKeyOf(command, caller);
    const own = this.#replyAt(this.#ownerOf(user), key);
    if (own !== null || !this.#followsWriters) return own;
    if (user === undefined) {
      const named = this.#isAuthOff ? this.#access.ownerOf(key, command) : 0;
      return this.#replyAt(named || this.#ownerOf(root), key);
    }
    const nameless = this.#ownerOf(undefined);
    const isSame = user === root || this.#access.isSame(key, nameless, command);
    // Version 1 has stored the keys of checked logins with the name before them.
    return (
      (isSame ? this.#replyAt(nameless, key) : null) ??
      this.#replyAt(nameless, loginPrefix(user) + key)
    );
  }

  #replyAt(owner: number, key: ByteText): Uint8Array | null {
    return owner === 0 ? null : this.#rows.get(replies + numberKey(owner) + key);
  }

  #remove(id: ByteText, row: Uint8Array): void {
    this.#rows.delete(replies + id);
    this.#deadlines.delete(id);
    const accessBytes = this.#access.delete(id.slice(ownerChars), numberInKey(id, 0));
    this.#count(id, -bytesOf(id, row) - accessBytes);
  }

  #count(id: ByteText, bytes: number): void {
    addToCounter(this.#rows, sizes + id.slice(0, ownerChars), bytes);
    this.#bytes = addToCounter(this.#rows, sizes, bytes);
  }
}

/** The key of the row with a user's number. Writes without a user get the empty name, which no real
 * user can have. */
function userKey(user = ''): string {
  return users + utf8Text(user);
}

function loginPrefix(user: string): ByteText {
  return utf8Text(JSON.stringify(user));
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
