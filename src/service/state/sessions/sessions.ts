/**
 * Client sessions: each command is applied once, in the client's order, however often it is sent. A
 * session expects one sequence number. The command with that number is applied, and its reply
 * stored. A command with an earlier number gets its stored reply. A command with a later number is
 * rejected and changes nothing. Replies are stored until the client acknowledges them. All of this
 * depends only on the log, so all replicas delete the same replies.
 * Source: Raft thesis 6.3. When there are too many sessions, the least recently used one is closed.
 * A user who takes a large share of a limit loses its own sessions first, so that this user cannot
 * displace all others.
 */

import { assert } from '../../../core/base/assert.ts';
import { decode, encode } from '../../../core/base/encoding/format.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import { numberKey } from '../../../core/base/store-keys.ts';
import { messageCharsMax } from '../../../core/machine/rejected.ts';
import { StateRowError } from '../../../core/machine/row-chunks.ts';
import type { Index } from '../../../core/raft/types.ts';
import type { KeyResult, KeyValue } from '../../model/data.ts';
import type { SessionTag } from '../../model/sessions/session-tag.ts';
import type { Caller, SessionCaller } from '../commands/auth-commands.ts';
import type { SessionCommand } from '../commands/cluster-commands.ts';
import type { ApplyMeta, Reply } from '../commands/commands.ts';
import { reply as replyFormat } from '../reply-format.ts';
import type { Rows } from '../rows/rows.ts';
import { table } from '../rows/tables.ts';
import type { RowsOf } from '../snapshots/state-rows.ts';
import type { FrozenPart, StatePart } from '../state-part.ts';

/** The most client sessions. Opening another closes the least recently used session. */
export const sessionsMax = 10_000;

/** The most replies that a session stores. At this limit, the client must acknowledge some replies
 * before it can send more commands. */
export const storedRepliesMax = 4096;

/** Most bytes of a session's stored replies, not counting the last one. */
const sessionBytesMax = 8 * 1024 * 1024;

/** The most bytes of stored replies in all sessions together. Above this limit, sessions that store
 * more than an equal share are closed, the least recently used first. */
export const repliesBytesMax = 64 * 1024 * 1024;

/** A reply with more than `max` bytes of keys and values goes to the disk store, because every
 * checkpoint encodes all replies on the heap again. While all replies together exceed `busyFrom`
 * bytes, the lower threshold `busyMax` applies. */
const heapReplyBytes = { max: 4096, busyMax: 256, busyFrom: 8 * 1024 * 1024 };

/** A user with more than this share of all sessions, or of all reply bytes, loses its own sessions
 * first when the limit is reached. */
const userShare = 1 / 4;

/** Estimated bytes in V8 of a reply, and of each result and key-value pair in its lists. */
const resultCost = 100;

/** No reply to a write that may share a log entry counts as more bytes: the largest is an error. */
const sharedReplyBytesMax = resultCost + messageCharsMax;

/** Delay after which a client that did not acknowledge may retry, milliseconds. */
const retryAfterMillis = 100;

/** What to do with a command: apply it, repeat its stored reply, or reject it. */
export type Admission =
  | { readonly kind: 'proceed' }
  | { readonly kind: 'repeat'; readonly reply: Reply }
  | { readonly kind: 'rejected'; readonly error: ErrorInfo };

const proceed: Admission = { kind: 'proceed' };

/** A stored reply: the reply itself, or only its estimated bytes if the reply is in the disk
 * store. */
type Kept = Reply | number;

interface Session {
  readonly id: number;
  /** The user whose permissions the session's commands need; null: the commands are not checked. */
  caller: SessionCaller | null;
  /** The value of `Sessions.#epoch` when this object was created. If the value is outdated, a
   * snapshot may share the object, so the object must be copied before a change. */
  readonly epoch: number;
  nextSequence: number;
  /** Sequence of the first stored reply; all earlier ones are deleted. */
  firstKept: number;
  /** The stored replies for the sequence numbers from `firstKept` to `nextSequence` − 1. */
  readonly replies: Kept[];
  /** Bytes of the stored replies (`replyBytes`). */
  bytes: number;
}

type Row = RowsOf<'sessions'>;

/** The client sessions, which detect repeated commands and answer them with stored replies. */
export class Sessions implements StatePart<SessionCommand, Row> {
  readonly #rows: Rows;
  /** The sessions by id, in the order of their last use, the least recent first. */
  readonly #byId = new Map<number, Session>();
  #newest = 0;
  /** Counts the calls of `freeze`. A session from an earlier epoch may be shared with a
   * snapshot. */
  #epoch = 0;
  /** Bytes of all stored replies. */
  #bytes = 0;

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  get size(): number {
    return this.#byId.size;
  }

  apply({ index, term }: ApplyMeta, command: SessionCommand): Reply {
    if (command.op !== 'closeSession') {
      this.register(index, command.op === 'registerCaller' ? command.caller : null);
      return { kind: 'session', session: index, index, term };
    }
    this.close(command.session);
    return { kind: 'closed', index, term };
  }

  /** Opens a session. @param id the index of the entry that registers it. */
  register(id: Index, caller: SessionCaller | null = null): void {
    assert(!this.#byId.has(id), 'a session is registered once');
    if (this.#byId.size >= sessionsMax) {
      const own = this.#sessionsOf(caller);
      const [oldest] = own.length > userShare * sessionsMax ? own : this.#byId.values();
      this.close((oldest as Session).id);
    }
    const epoch = this.#epoch;
    const kept = { firstKept: 1, replies: [], bytes: 0 };
    this.#byId.set(id, { id, caller, epoch, nextSequence: 1, ...kept });
    this.#newest = id;
  }

  /** The user whose permissions a session's commands need; null: the commands are not checked. */
  callerOf(id: number): SessionCaller | null {
    return this.#byId.get(id)?.caller ?? null;
  }

  /** Closes a session. No effect if it does not exist. */
  close(id: number): void {
    const session = this.#byId.get(id);
    if (session === undefined) return;
    this.#deleteRows(session, session.nextSequence);
    this.#bytes -= session.bytes;
    this.#byId.delete(id);
  }

  /** Decides by a command's session and sequence number whether to apply the command, repeat its
   * stored reply, or reject it. After `proceed` the caller must call `store`. The other outcomes
   * use up no sequence number. Nor does a command that never reached the log: a client may give its
   * number to a new command, if it is certain that no later command has reached the log either. */
  admit(tag: SessionTag): Admission {
    const { session: id, sequence, acknowledgedBelow } = tag;
    const session = this.#byId.get(id);
    if (session === undefined) {
      return rejected(
        'SESSION_EXPIRED',
        `session ${id} does not exist or has expired: open a new one`,
      );
    }
    if (sequence < 1 || acknowledgedBelow > sequence) {
      return rejected('BAD_REQUEST', 'a sequence is 1 or more and not acknowledged beforehand');
    }
    const expected = session.nextSequence;
    if (sequence > expected) {
      const message = `session ${id} awaits sequence ${expected}, not ${sequence}`;
      return { kind: 'rejected', error: { code: 'OUT_OF_ORDER', message, expected } };
    }
    if (sequence < expected) return this.#repeat(session, sequence);
    if (sequence - Math.max(session.firstKept, acknowledgedBelow) >= storedRepliesMax) {
      const message = `session ${id} has ${storedRepliesMax} replies that nobody acknowledged`;
      return { kind: 'rejected', error: { code: 'OVERLOADED', message, retryAfterMillis } };
    }
    if (
      session.bytes > sessionBytesMax &&
      bytesFrom(session, acknowledgedBelow) > sessionBytesMax
    ) {
      const message = `session ${id} keeps ${session.bytes} bytes that nobody acknowledged`;
      return { kind: 'rejected', error: { code: 'OVERLOADED', message, retryAfterMillis } };
    }
    return proceed;
  }

  /** Whether `admit` would let the command proceed. The check changes nothing. */
  isNext(tag: SessionTag): boolean {
    return (
      tag.sequence === this.#byId.get(tag.session)?.nextSequence && this.admit(tag) === proceed
    );
  }

  /** Whether the stored reply for this tag is larger than any reply to a write that may share a log
   * entry. */
  hasLargeReply({ session: id, sequence }: SessionTag): boolean {
    const session = this.#byId.get(id);
    if (session === undefined || sequence < session.firstKept) return false;
    const reply = session.replies[sequence - session.firstKept];
    return reply !== undefined && replyBytes(reply) > sharedReplyBytesMax;
  }

  /** Stores the reply of the command that was just admitted, and deletes the acknowledged ones. */
  store(tag: SessionTag, reply: Reply): void {
    const known = this.#byId.get(tag.session);
    assert(known !== undefined, 'a reply is stored in the session that admitted the command');
    const session = this.#writable(known);
    assert(tag.sequence === session.nextSequence, 'a session moves by one sequence at a time');
    const kept = this.#keep(tag, reply);
    session.replies.push(kept);
    session.nextSequence++;
    const before = session.bytes;
    session.bytes += replyBytes(kept);
    this.#deleteRows(session, tag.acknowledgedBelow);
    forget(session, tag.acknowledgedBelow);
    this.#markUsed(session);
    this.#bytes += session.bytes - before;
    if (this.#bytes > repliesBytesMax) this.#makeSpace(session.caller);
  }

  /** Returns the rows for a snapshot. Only the list of sessions is copied now; each session is
   * copied before its next change. */
  freeze(): FrozenPart {
    this.#epoch += 1;
    return { rows: rowsOf([...this.#byId.values()]) };
  }

  /** Restores the next snapshot row. Sessions come with the least recently used first, each
   * followed by its replies. */
  restore(row: Row): void {
    if (row.kind === 'caller') return this.#restoreCaller(row.caller);
    if (row.kind === 'reply') return this.#restoreReply(row.reply);
    if (row.kind === 'longReply') return this.#restoreReply(row.bytes);
    this.restored();
    const { id, nextSequence, firstKept } = row;
    const count = nextSequence - firstKept;
    if (this.#byId.has(id) || this.#byId.size >= sessionsMax) {
      throw new StateRowError('a session that is there already, or one too many');
    }
    if (id < 1 || firstKept < 1 || count < 0 || count > storedRepliesMax) {
      throw new StateRowError('a session that keeps no possible replies');
    }
    const epoch = this.#epoch;
    const kept = { firstKept, replies: [], bytes: 0 };
    this.#byId.set(id, { id, caller: null, epoch, nextSequence, ...kept });
    this.#newest = id;
  }

  #restoreCaller(caller: SessionCaller): void {
    const session = this.#byId.get(this.#newest);
    if (session?.caller !== null) throw new StateRowError('a caller of no session');
    session.caller = caller;
  }

  #restoreReply(reply: Kept): void {
    const session = this.#byId.get(this.#newest);
    if (session === undefined || missingReplies(session) === 0) {
      throw new StateRowError('a reply of no session');
    }
    session.replies.push(reply);
    const bytes = replyBytes(reply);
    session.bytes += bytes;
    this.#bytes += bytes;
  }

  restored(): void {
    const session = this.#byId.get(this.#newest);
    if (session !== undefined && missingReplies(session) > 0) {
      throw new StateRowError('a session without all its replies');
    }
  }

  #repeat(session: Session, sequence: number): Admission {
    if (sequence < session.firstKept) {
      const message = `the reply of sequence ${sequence} was acknowledged and is forgotten`;
      return rejected('REPLY_FORGOTTEN', message);
    }
    this.#markUsed(session);
    const reply = session.replies[sequence - session.firstKept];
    assert(reply !== undefined, 'an unacknowledged reply is kept');
    if (typeof reply !== 'number') return { kind: 'repeat', reply };
    const row = this.#rows.get(rowKey(session.id, sequence));
    if (row === null) throw new StateRowError(`a reply of session ${session.id} is missing`);
    return { kind: 'repeat', reply: decode(replyFormat, row) };
  }

  /** Returns what the session keeps for a reply: the reply itself, or for a long reply only its
   * size, after writing the reply to the disk store. */
  #keep({ session, sequence }: SessionTag, reply: Reply): Kept {
    if (reply.kind !== 'put' && reply.kind !== 'deleted' && reply.kind !== 'txn') return reply;
    const { max, busyMax, busyFrom } = heapReplyBytes;
    if (resultBytes(reply) <= (this.#bytes > busyFrom ? busyMax : max)) return reply;
    this.#rows.put(rowKey(session, sequence), encode(replyFormat, reply));
    return replyBytes(reply);
  }

  /** Deletes from the disk store a session's long replies with sequence numbers below `below`. */
  #deleteRows({ id, replies, firstKept }: Session, below: number): void {
    for (let sequence = firstKept; sequence < below; sequence++) {
      const isRow = typeof replies[sequence - firstKept] === 'number';
      if (isRow) this.#rows.delete(rowKey(id, sequence));
    }
  }

  /** Closes sessions until all stored replies fit into `repliesBytesMax`. */
  #makeSpace(caller: Caller | null): void {
    const own = this.#sessionsOf(caller);
    const ownBytes = own.reduce((sum, { bytes }) => sum + bytes, 0);
    const first = ownBytes > userShare * repliesBytesMax ? own : [];
    for (const session of [...first, ...this.#byId.values()]) {
      if (session.bytes > repliesBytesMax / sessionsMax) this.close(session.id);
      if (this.#bytes <= repliesBytesMax) return;
    }
  }

  /** The sessions of a user, the least recently used first. This scans all sessions, and is only
   * called when a limit is reached. */
  #sessionsOf(caller: Caller | null): readonly Session[] {
    if (caller === null) return [];
    return [...this.#byId.values()].filter((session) => session.caller?.name === caller.name);
  }

  /** Returns a session that may be modified. If a snapshot may share the session, a copy replaces
   * it. */
  #writable(session: Session): Session {
    if (session.epoch === this.#epoch) return session;
    const copy = { ...session, epoch: this.#epoch, replies: [...session.replies] };
    // Setting an existing key keeps its position in a Map, so the order of last use is unchanged.
    this.#byId.set(session.id, copy);
    return copy;
  }

  /** Makes this session the most recently used one: a Map keeps the order of insertion. */
  #markUsed(session: Session): void {
    if (session.id === this.#newest) return;
    this.#byId.delete(session.id);
    this.#byId.set(session.id, session);
    this.#newest = session.id;
  }
}

function* rowsOf(sessions: readonly Session[]): Generator<Row> {
  for (const { id, caller, nextSequence, firstKept, replies } of sessions) {
    yield { kind: 'session', id, nextSequence, firstKept };
    if (caller !== null) yield { kind: 'caller', caller };
    for (const reply of replies) {
      yield typeof reply === 'number'
        ? { kind: 'longReply', bytes: reply }
        : { kind: 'reply', reply };
    }
  }
}

function rowKey(session: number, sequence: number): string {
  return table.sessionReplies + numberKey(session) + numberKey(sequence);
}

function missingReplies({ nextSequence, firstKept, replies }: Session): number {
  return nextSequence - firstKept - replies.length;
}

/** Bytes of the stored replies from a sequence on. */
function bytesFrom({ replies, firstKept }: Session, sequence: number): number {
  return totalBytes(replies.slice(Math.max(0, sequence - firstKept)));
}

function forget(session: Session, below: number): void {
  if (below <= session.firstKept) return;
  session.bytes -= totalBytes(session.replies.splice(0, below - session.firstKept));
  session.firstKept = below;
}

function totalBytes(replies: readonly Kept[]): number {
  return replies.reduce((sum: number, reply) => sum + replyBytes(reply), 0);
}

function rejected(code: ErrorInfo['code'], message: string): Admission {
  return { kind: 'rejected', error: { code, message } };
}

/** Estimated bytes of a reply. Short replies count too: there can be millions of them. */
function replyBytes(reply: Kept): number {
  return typeof reply === 'number' ? reply : resultCost + contentBytes(reply);
}

function contentBytes(reply: Reply): number {
  switch (reply.kind) {
    case 'rejected':
      // An error counts with a fixed size. The length of its message may differ between versions of
      // the program, so replicas would close different sessions.
      return messageCharsMax;
    case 'streamChanged':
      return resultCost * (2 + reply.state.views.length);
    case 'put':
    case 'deleted':
    case 'txn':
      return resultBytes(reply);
    case 'putEach':
      return 64 * reply.replies.length;
    case 'delivered':
      return 8 * reply.seqs.length;
    default:
      return 0;
  }
}

function resultBytes(result: KeyResult): number {
  switch (result.kind) {
    case 'put':
      return result.prevKv === null ? 0 : pairBytes(result.prevKv);
    case 'deleted':
      return result.prevKvs.reduce((sum, pair) => sum + resultCost + pairBytes(pair), 0);
    case 'range':
      return result.keys.reduce((sum, pair) => sum + resultCost + pairBytes(pair), 0);
    case 'txn':
      return result.results.reduce((sum, each) => sum + resultCost + resultBytes(each), 0);
    default:
      return 0;
  }
}

function pairBytes({ key, value }: KeyValue): number {
  return key.length + value.length;
}
