/**
 * Follows a stream, or all streams with a prefix, across connections and servers.
 *
 * Invariant: no record is skipped. After a loss, the follow continues
 * behind the last record received. It ends with TRIMMED if the server does not keep that place any
 * more, or if a cluster that replaced the former one has lost records that the follow received.
 * The follow of a stream ends with NOT_FOUND when that stream is deleted.
 */

import { QuorateError } from '../../../core/base/errors.ts';
import { callOf, type EncodedCall, methods, responseOf } from '../../proto/client/api.ts';
import type {
  FollowOrigin,
  PrefixPosition,
  StreamRecord,
} from '../../proto/client/client-messages.ts';
import { leaderOf, recordOf } from '../support/messages.ts';
import type { Leader, PrefixRecord } from '../types/calls.ts';
import { Reader, type ReaderDeps } from './reader.ts';

/** The estimated memory of a received record besides its data, bytes. */
const recordBytes = 128;

/** A follow as the program requested it. */
interface FollowPlan {
  readonly stream: string;
  /** The sequence number of the first record to read; 0: the first record that the stream keeps. */
  readonly fromSeq: number;
  readonly streamId: number | undefined;
  readonly key: string | undefined;
  readonly signal: AbortSignal | undefined;
}

/** A follow of all streams with a prefix, as the program requested it. */
interface PrefixPlan {
  readonly prefix: string;
  readonly after: PrefixPosition | undefined;
  readonly signal: AbortSignal | undefined;
}

/** Yields the records of one stream. */
export class Follow extends Reader<StreamRecord> {
  readonly #plan: FollowPlan;
  /**
   * The sequence number of the next record to receive. 0: the follow begins at the first record
   * that is kept, and the server has not reported which that is.
   */
  #nextSeq: number;
  /** The id of the stream that `#nextSeq` belongs to; undefined: no stream was seen yet. */
  #streamId: number | undefined;
  /** The log index, term and time of the last record received. */
  #last: Omit<FollowOrigin, 'sharedIndex'> = { index: 0, term: 0, timeMillis: 0 };
  /**
   * After a move to a restored cluster: the last log index that it shares with the clusters from
   * which the received records came. Null: they came from the current cluster, as far as is known.
   */
  #sharedIndex: number | null = null;

  constructor(plan: FollowPlan, deps: ReaderDeps) {
    super(deps, plan.signal);
    this.#plan = plan;
    this.#nextSeq = plan.fromSeq;
    this.#streamId = plan.streamId;
    this.ask();
  }

  /** The next request lets the restored cluster check that it has the records already received. */
  protected override restored(sharedIndex: number): void {
    if (this.#nextSeq > 1) {
      this.#sharedIndex = Math.min(sharedIndex, this.#sharedIndex ?? sharedIndex);
    } else if ((this.#streamId ?? 0) > sharedIndex) this.#streamId = undefined;
  }

  protected request(): EncodedCall {
    const { stream, key } = this.#plan;
    const sharedIndex = this.#sharedIndex;
    const origin = sharedIndex === null ? null : { ...this.#last, sharedIndex };
    const position = { fromSeq: this.#nextSeq, streamId: this.#streamId, origin };
    return callOf(methods.follow, { stream, key, ...position });
  }

  protected take(response: Uint8Array): void {
    const reply = responseOf(methods.follow.responseType, response);
    const { records } = reply;
    this.#sharedIndex = null;
    if (reply.streamId !== 0) this.#streamId = reply.streamId;
    // Drops duplicates: an answer may arrive after the request was repeated.
    const fresh = records.filter(({ seq }) => seq >= this.#nextSeq);
    const last = records.at(-1);
    // An answer without records still reports where the follow continues.
    this.#nextSeq = Math.max(this.#nextSeq, last === undefined ? reply.nextSeq : last.seq + 1);
    if (last !== undefined) {
      const { index, term, timeMillis } = last;
      this.#last = { index, term, timeMillis };
    }
    for (const record of fresh) this.give(recordOf(record), recordBytes + record.data.length);
  }
}

/** Yields the records of all streams with a prefix. */
export class PrefixFollow extends Reader<PrefixRecord> {
  readonly #prefix: string;
  #position: PrefixPosition;

  constructor({ prefix, after, signal }: PrefixPlan, deps: ReaderDeps) {
    super(deps, signal);
    this.#prefix = prefix;
    this.#position = after ?? { index: 0, stream: '', seq: 0, beganAt: null };
    this.ask();
  }

  /** The follow continues only if both clusters have the same log up to its position. */
  protected override restored(sharedIndex: number, reason: string): void {
    const { index, beganAt } = this.#position;
    if (index > sharedIndex) {
      const message = `${reason}; records after log entry ${sharedIndex} are lost: discard them`;
      this.fail(new QuorateError('TRIMMED', message));
    } else if (beganAt !== null) {
      this.#position = { ...this.#position, beganAt: Math.min(beganAt, sharedIndex) };
    }
  }

  protected request(): EncodedCall {
    return callOf(methods.followPrefix, { prefix: this.#prefix, after: this.#position });
  }

  protected take(response: Uint8Array): void {
    const { records, beganAt } = responseOf(methods.followPrefix.responseType, response);
    const { index, stream, seq } = records.at(-1) ?? this.#position;
    this.#position = { index, stream, seq, beganAt };
    for (const record of records) {
      const position = `${record.index}:${record.seq}:${beganAt}:${record.stream}`;
      const item = { ...recordOf(record), stream: record.stream, position };
      this.give(item, recordBytes + record.data.length);
    }
  }
}

/** Yields the leader of an election, now and whenever the leader or its value changes. */
export class LeaderFollow extends Reader<Leader | null> {
  readonly #name: string;
  /** The revision of the server's last message; 0: there was none in this cluster. */
  #revision = 0;
  /**
   * The leader that the program got last, with a copy of its value; undefined: it has got none yet.
   */
  #given: Leader | null | undefined;

  constructor(name: string, signal: AbortSignal | undefined, deps: ReaderDeps) {
    super(deps, signal);
    this.#name = name;
    this.ask();
  }

  protected override restored(): void {
    this.#revision = 0;
  }

  protected request(): EncodedCall {
    return callOf(methods.observe, { name: this.#name, revision: this.#revision });
  }

  protected take(response: Uint8Array): void {
    const message = responseOf(methods.observe.responseType, response);
    const leader = leaderOf(message);
    this.#revision = message.revision;
    if (isSame(leader, this.#given)) return;
    this.#given = leader && { ...leader, value: leader.value.slice() };
    this.give(leader, recordBytes + response.length);
  }
}

function isSame(now: Leader | null, before: Leader | null | undefined): boolean {
  if (now === null || !before) return now === before;
  return now.token === before.token && Buffer.compare(now.value, before.value) === 0;
}

interface WaitOptions {
  /** Ends the wait with the signal's reason as its error. */
  readonly signal?: AbortSignal;
  /** The process may exit during the wait. */
  readonly isInBackground?: boolean;
}

/**
 * Makes a call that may wait for a long time, such as for a free lock. Calls `then` once: after its
 * response, or with an error.
 * @returns a function that cancels the wait.
 */
export function awaitCall(
  deps: ReaderDeps,
  call: EncodedCall,
  then: (error?: unknown) => void,
  { signal, isInBackground = false }: WaitOptions = {},
): () => void {
  const wait = new Wait(call, signal, deps);
  wait.isAwaited = !isInBackground;
  wait.next().then(({ done }) => {
    wait.close();
    if (done !== true) then();
  }, then);
  return () => wait.close();
}

/**
 * A long-running call that waits for an event. As a reader, it yields one item: when the response
 * arrives.
 */
class Wait extends Reader<true> {
  readonly #call: EncodedCall;

  constructor(call: EncodedCall, signal: AbortSignal | undefined, deps: ReaderDeps) {
    super(deps, signal);
    this.#call = call;
    this.ask();
  }

  /**
   * Called when the client has switched to another cluster. Nothing is to do here: the code that
   * began this wait loses its lease in the switch, and then ends the wait itself.
   */
  override moved(): void {}

  protected request(): EncodedCall {
    return this.#call;
  }

  protected take(): void {
    this.give(true, 0);
  }
}
