/**
 * Builds commands that the client library and the servers' protocol handlers both need: writes with
 * a fence, a condition or an idempotency key, ranges that take several answers, and the permissions
 * that all these need. So these commands mean the same in every protocol.
 */

import { joinBytes } from '../../../core/base/encoding/join-bytes.ts';
import { invalidInput, QuorateError } from '../../../core/base/errors.ts';
import { utf8Bytes } from '../../../core/base/text/utf8.ts';
import type {
  AddResult,
  DeleteRangeResult,
  GroupName,
  KeyRange,
  KeyResult,
  PutResult,
  RangeResult,
} from '../../model/data.ts';
import { keyBytesMax } from '../../model/limits.ts';
import type { SessionTag } from '../../model/sessions/session-tag.ts';
import {
  type Access,
  action,
  type NameRange,
  type Need,
  named,
  type Space,
  toRead,
  toUseLease,
  toWrite,
} from './auth-commands.ts';
import type { Command, Reply } from './commands.ts';
import type {
  Claim,
  DeleteRangeOp,
  KeyOp,
  PutOp,
  RangeOp,
  TxnOp,
  WriteOp,
} from './key-commands.ts';

/** A command that belongs to a session. */
type Tagged = Extract<Command, { readonly tag: SessionTag | null }>;

/** A command without its session tag. */
export type UntaggedCommand = Tagged extends infer Each
  ? Each extends Tagged
    ? Omit<Each, 'tag'>
    : never
  : never;

/** Placeholder for the tag that a command gets when it is sent. */
const placeholder: SessionTag = { session: 0, sequence: 0, acknowledgedBelow: 0 };

/** Adds to a command its session tag: the client session and the sequence number.
 * @param tag @default a placeholder, to be replaced when the command is sent */
export function withTag(command: UntaggedCommand, tag = placeholder): Tagged {
  // The tag must come first. With the tag after the spread, V8 takes ten times as long to build the
  // object: longer than the encoding of a put.
  return { tag, ...command };
}

/** The checked options that make a write idempotent. */
interface Once {
  readonly idempotencyKey: string | undefined;
  readonly idempotencyMillis: number;
}

/**
 * Wraps a write in a `writeOnce` command if the options have an idempotency key.
 * @param call the kind of write, and `target` its stream or key. An idempotency key only matches
 * among writes with equal `call` and `target`, so the stored reply always fits the call.
 */
export function once(
  write: WriteOp,
  { idempotencyKey, idempotencyMillis: ttlMillis }: Once,
  call: string,
  target: string | Uint8Array,
): UntaggedCommand {
  if (idempotencyKey === undefined) return write;
  const head = utf8Bytes(`${call}\n${idempotencyKey}\n`);
  const tail = typeof target === 'string' ? utf8Bytes(target) : target;
  return { op: 'writeOnce', key: joinBytes([head, tail]), ttlMillis, write };
}

/** Wraps a write in a transaction that executes it only if the key has the `expected` mod revision.
 * Without `expected`, returns the write unchanged. */
export function conditional(
  op: PutOp | DeleteRangeOp,
  expected: number | null | undefined,
): PutOp | DeleteRangeOp | TxnOp {
  if (expected == null) return op;
  if (op.op === 'deleteRange' && op.end !== null) {
    const message =
      'an expected mod revision is for a single key; a transaction has conditions for more';
    throw invalidInput(message);
  }
  const target = { of: 'mod', number: expected } as const;
  const compare = { key: op.key, end: null, relation: '=', target } as const;
  const actual = { ...wholeRange({ key: op.key, end: null }), keysOnly: true };
  return { op: 'txn', compares: [compare], success: [op], failure: [actual] };
}

/** Wraps a write in a transaction that executes it only while the lock key in `fence` still exists
 * as it was created. Without `fence`, returns the write unchanged. */
export function fenced<Op extends WriteOp>(op: Op, fence: Claim | undefined): Op | TxnOp {
  if (fence === undefined) return op;
  const { key, createRevision: number } = fence;
  const compare = { key, end: null, relation: '=', target: { of: 'create', number } } as const;
  return { op: 'txn', compares: [compare], success: [op], failure: [] };
}

/** The error for a write that was refused because the writer has lost its lock or leadership. */
export function fenceLost(): QuorateError {
  const message = 'the lock or leadership that protects this write is lost: nothing was written';
  return new QuorateError('FENCED', message);
}

/** Extracts the result of a write from its reply, also if `conditional` or `fenced` has wrapped the
 * write. Returns an error if a condition did not hold, and null for a reply of another kind. */
export function resultOf<Result extends PutResult | AddResult | DeleteRangeResult>(
  reply: Reply | KeyResult,
  kind: Result['kind'],
): Result | QuorateError | null {
  if (reply.kind === kind) return reply as Result;
  if (reply.kind !== 'txn') return null;
  const [first] = reply.results;
  // Only the failure branch of `fenced` is empty, so a failed transaction without results means
  // that the lock was lost.
  if (first === undefined) return reply.succeeded ? null : fenceLost();
  if (first.kind !== 'range') return resultOf(first, kind);
  if (reply.succeeded) return null;
  const expected = first.keys[0]?.modRevision ?? 0;
  const stands = expected === 0 ? 'the key does not exist' : `the key is at revision ${expected}`;
  return new QuorateError('CONFLICT', `${stands}: the condition does not hold`, { expected });
}

/** Builds the operation that reads all current keys of a range, in ascending order. */
export function wholeRange({ key, end }: KeyRange): RangeOp {
  return {
    op: 'range',
    key,
    end,
    revision: 0,
    limit: 0,
    sortBy: 'key',
    descending: false,
    keysOnly: false,
    countOnly: false,
    minModRevision: 0,
    maxModRevision: 0,
    minCreateRevision: 0,
    maxCreateRevision: 0,
  };
}

/**
 * Builds the request for the next page of a range, after an answer that had only the keys `found`.
 * @returns null if nothing is left.
 */
export function restOf(op: RangeOp, page: Pick<RangeResult, 'keys' | 'encoded'>): RangeOp | null {
  const last = page.encoded?.count ? page.encoded.lastKey : page.keys.at(-1)?.key;
  const limit = op.limit === 0 ? 0 : op.limit - keyCountOf(page);
  if (last === undefined || (op.limit > 0 && limit <= 0)) return null;
  if (op.sortBy !== 'key') {
    const message = 'keys that are not sorted by key must fit one reply: give a limit';
    throw new QuorateError('TOO_LARGE', message);
  }
  if (op.descending) return { ...op, limit, end: last, page: 'next' };
  const next = keyAfter(last);
  return next === null ? null : { ...op, limit, key: next, page: 'next' };
}

/** The number of keys in the result of a read, whether they are encoded or not. */
export function keyCountOf({ keys, encoded }: Pick<RangeResult, 'keys' | 'encoded'>): number {
  return encoded?.count ?? keys.length;
}

/** The first possible key after `key`; null if there is none. */
export function keyAfter(key: Uint8Array): Uint8Array | null {
  if (key.length < keyBytesMax) return joinBytes([key, Uint8Array.of(0)]);
  const next = prefixEnd(key);
  return next.length === 0 ? null : next;
}

/** The first key after all keys that begin with `prefix`. The result is empty, which means "no
 * upper end", for an empty prefix and for a prefix of only 0xff bytes. */
export function prefixEnd(prefix: Uint8Array): Uint8Array {
  for (let at = prefix.length - 1; at >= 0; at--) {
    const byte = prefix[at] as number;
    if (byte === 0xff) continue;
    // Copied, because `slice` of a Buffer shares its memory and would change the caller's prefix.
    const end = new Uint8Array(prefix.subarray(0, at + 1));
    end[at] = byte + 1;
    return end;
  }
  return new Uint8Array(0);
}

/** The range of all names with a prefix. */
export function prefixed(space: Space, prefix: string): NameRange {
  const key = utf8Bytes(prefix);
  return { space, key, end: prefixEnd(key) };
}

/** The access that a request needs to consume from a group, or to pause, resume or delete it. */
export function toConsume({ stream, group }: GroupName): readonly Access[] {
  return [toRead(named('streams', stream)), toWrite(named('groups', group))];
}

/** The permissions that a command or a read needs, for all branches of a transaction. Commands
 * without a rule here need the role root. */
export function needOf(op: Command | UntaggedCommand | KeyOp): Need {
  const all: Access[] = [];
  return addAccess(op, all) ? all : 'root';
}

/** Adds to `all` the access that an operation needs. @returns false if the operation needs root */
function addAccess(op: Command | UntaggedCommand | KeyOp, all: Access[]): boolean {
  switch (op.op) {
    case 'range':
      all.push(toRead(op));
      return true;
    case 'put': {
      const range = { key: op.key, end: op.sequential ? prefixEnd(op.key) : null };
      all.push(toWrite(range));
      if (op.prevKv) all.push(toRead(range));
      if (op.lease) all.push(toUseLease(op.lease));
      return true;
    }
    case 'deleteRange':
      all.push(toWrite(op));
      if (op.prevKv) all.push(toRead(op));
      return true;
    case 'txn':
      for (const compare of op.compares) all.push(toRead(compare));
      return [...op.success, ...op.failure].every((inner) => addAccess(inner, all));
    case 'writeOnce':
      return addAccess(op.write, all);
    case 'revokeLease':
      all.push(toUseLease(op.lease));
      return true;
    default: {
      const others = otherAccess(op);
      all.push(...(others ?? []));
      return others !== null;
    }
  }
}

/** The access needed by the operations that `addAccess` does not handle itself; null: the operation
 * needs root. */
function otherAccess(op: Command | UntaggedCommand | KeyOp): readonly Access[] | null {
  switch (op.op) {
    case 'grantLease':
      return [];
    case 'add':
      return [toRead, toWrite].map((access) => access({ key: op.key, end: null }));
    case 'append': {
      const { key, isZnode } = op.conditions?.claim ?? {};
      const fence = key ? [toRead({ key, end: null, ...(isZnode && { space: 'znodes' }) })] : [];
      return [toWrite(named('streams', op.stream)), ...fence];
    }
    case 'changeStream':
    case 'deleteStream':
      return [toWrite(named('streams', op.stream))];
    case 'consume':
      return [
        ...toConsume(op),
        ...(op.trims ? [toWrite(named('streams', op.stream))] : []),
        // Receiving records needs permission for the lease. Otherwise a user could attach records
        // to another user's lease, whose owner could then no longer renew it.
        ...(op.limit > 0 ? [toUseLease(op.lease)] : []),
      ];
    case 'acknowledge':
    case 'pauseGroup':
    case 'resumeGroup':
    case 'deleteGroup':
      return toConsume(op);
    case 'compactKeys':
      return [toWrite(action('storage'))];
    case 'setAlarm':
      return [toWrite(action('alarms'))];
    case 'setListings':
      return [toWrite(action('members'))];
    default:
      return null;
  }
}

/** An empty transaction. A linearizable read with it returns no data, and only waits until the
 * server has applied all committed entries. */
export const noKeys = { op: 'txn', compares: [], success: [], failure: [] } as const;
