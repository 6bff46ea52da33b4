/**
 * Idempotency keys: a write with such a key is applied once, even if another client or a restarted
 * program repeats it. The repeat gets the reply of the first write. A write that is refused, or a
 * transaction that only reads, does not use up its key.
 *
 * Invariant: a key is kept for its whole duration. If memory is short, new writes are refused; no
 * key is dropped early.
 * Source: docs/adr/0066-idempotency-keys-last-for-a-time.md.
 */

import { idempotencyKeyBytesMax, leaseTtlMillisMax } from '../../base/limits.js';
import { utf8Bytes } from '../../base/utf8.js';
import { byteText, textBytes } from '../commands/byte-text.js';
import type { ApplyMeta, Reply, WriteOnce } from '../commands/commands.js';
import type { KeyResult, WriteOp } from '../commands/key-commands.js';
import { refused } from '../commands/refused.js';
import { type Deadline, Deadlines, type Timed } from '../deadlines.js';
import { replyBytes } from '../sessions/sessions.js';
import { type IdempotencyRow, StateRowError } from '../snapshot/state-rows.js';
import type { FrozenPart, StatePart, Weight } from '../state-part.js';

/** Estimated bytes of an idempotency key in V8, without its text and the values in its reply. */
const keyCost = 450;

interface UsedKey extends Deadline<string> {
  readonly reply: Reply;
}

/** The part of the machine that executes writes. */
interface IdempotencyParts {
  readonly keys: {
    write(meta: ApplyMeta, op: WriteOp): Reply;
  };
}

/** The idempotency keys of a machine. */
export class Idempotency implements Timed, StatePart<WriteOnce, IdempotencyRow> {
  readonly deadlines = new Deadlines<UsedKey>();
  readonly #parts: IdempotencyParts;
  #bytes = 0;

  constructor(parts: IdempotencyParts) {
    this.#parts = parts;
  }

  /** @param user each has its own keys, or one could get the replies of another. @default none */
  apply(meta: ApplyMeta, command: WriteOnce, user?: string): Reply {
    const { ttlMillis, write } = command;
    const id = idOf(command, user);
    if (id === null) {
      return refused(meta, 'BAD_REQUEST', 'an idempotency key or its duration is out of range');
    }
    const first = this.deadlines.get(id);
    if (first !== undefined) return first.reply;
    const reply = this.#parts.keys.write(meta, write);
    if (!hasWritten(reply)) return reply;
    const used = { id, ttlMillis, endMillis: null, reply };
    this.deadlines.set(used);
    this.#bytes += bytesOf(used);
    return reply;
  }

  /** Whether `apply` would execute the write. */
  isNew(command: WriteOnce, user?: string): boolean {
    const id = idOf(command, user);
    return id !== null && this.deadlines.get(id) === undefined;
  }

  get weight(): Weight {
    return { heap: this.#bytes, total: this.#bytes };
  }

  expire(uptimeMillis: number): void {
    for (const used of this.deadlines.expire(uptimeMillis)) {
      this.deadlines.delete(used.id);
      this.#bytes -= bytesOf(used);
    }
  }

  freeze(): FrozenPart {
    return { rows: rowsOf(this.deadlines.freeze()) };
  }

  restore({ key, ttlMillis, endMillis, reply }: IdempotencyRow): void {
    const used = { id: byteText(key), ttlMillis, endMillis, reply };
    if (!this.deadlines.restore(used)) throw new StateRowError('an idempotency key out of order');
    this.#bytes += bytesOf(used);
  }

  restored(): void {}
}

/** Null: the key or its duration is out of range. */
function idOf({ key, ttlMillis }: WriteOnce, user: string | undefined): string | null {
  if (key.length > idempotencyKeyBytesMax || ttlMillis < 1 || ttlMillis > leaseTtlMillisMax) {
    return null;
  }
  const owner = user === undefined ? '' : byteText(utf8Bytes(`\0${user.length} ${user}`));
  return owner + byteText(key);
}

function hasWritten(result: Reply | KeyResult): boolean {
  if (result.kind === 'txn') return result.results.some(hasWritten);
  return result.kind !== 'refused' && result.kind !== 'range';
}

function bytesOf({ id, reply }: UsedKey): number {
  return keyCost + id.length + replyBytes(reply);
}

function* rowsOf(keys: Iterable<UsedKey>): Generator<IdempotencyRow> {
  for (const { id, ttlMillis, endMillis, reply } of keys) {
    yield { kind: 'idempotencyKey', key: textBytes(id), ttlMillis, endMillis, reply };
  }
}
