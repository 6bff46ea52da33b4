/**
 * Follows a stream, or all streams with a prefix, across connections and servers.
 *
 * Invariant: no record is skipped. After a loss, the follow continues
 * behind the last record received. It ends with TRIMMED if the server does not keep that place any
 * more, or if a cluster that replaced the former one has lost records that the follow received.
 * The follow of a stream ends with NOT_FOUND when that stream is deleted.
 */

import { QuorateError } from '../../base/errors.js';
import { callOf, type EncodedCall, methods, responseOf } from '../../proto/client/api.js';
import type {
  FollowOrigin,
  PrefixPosition,
  StreamRecord,
} from '../../proto/client/client-messages.js';
import type { ClusterMove } from '../connection/cluster-binding.js';
import type { LinkUserDeps } from '../connection/link.js';
import { leaderOf, recordOf } from '../support/messages.js';
import type { Leader, PrefixRecord, StreamFollow } from '../types/calls.js';
import { Reader, Readers } from './reader.js';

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

type Open = Follow | PrefixFollow | LeaderFollow | Wait;
type Ended = (gone: Open) => void;

/**
 * All follows of a client, and its long-running calls that wait for an event, such as a free lock.
 */
export class Follows extends Readers<Open> {
  readonly #deps: LinkUserDeps;
  readonly #inBackground = new Set<Open>();

  constructor(deps: LinkUserDeps) {
    super();
    this.#deps = deps;
  }

  /** Whether any follow or waiting call keeps the process alive. */
  get isAwaited(): boolean {
    return this.size > this.#inBackground.size;
  }

  start(plan: FollowPlan): StreamFollow {
    return this.#started(new Follow(plan, this.#deps, this.ended));
  }

  startPrefix(plan: PrefixPlan): StreamFollow<PrefixRecord> {
    return this.#started(new PrefixFollow(plan, this.#deps, this.ended));
  }

  /** Yields the leader of an election, now and whenever it or its value changes. */
  startLeader(name: string, signal: AbortSignal | undefined): AsyncIterable<Leader | null> {
    return this.#started(new LeaderFollow({ name, signal }, this.#deps, this.ended));
  }

  /**
   * Makes a call that may wait for a long time. Calls `then` once: after its response, or with an
   * error.
   * @param isInBackground the process may exit meanwhile
   * @returns a function that cancels the wait.
   */
  await(call: EncodedCall, then: (error?: unknown) => void, isInBackground = false): () => void {
    const wait = new Wait(call, this.#deps, (gone) => {
      this.#inBackground.delete(gone);
      this.ended(gone);
    });
    if (isInBackground) this.#inBackground.add(wait);
    this.#started(wait);
    wait.next().then(({ done }) => {
      wait.close();
      if (done !== true) then();
    }, then);
    return () => wait.close();
  }

  /** Tells all follows that the client has moved to another cluster. */
  moved(move: ClusterMove): void {
    for (const follow of this.open) follow.moved(move);
  }

  #started<Started extends Open>(reader: Started): Started {
    if (reader.isOpen) this.open.add(reader);
    reader.ask();
    return reader;
  }
}

class Follow extends Reader<StreamRecord> {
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

  constructor(plan: FollowPlan, deps: LinkUserDeps, ended: Ended) {
    super(deps, plan.signal, ended);
    this.#plan = plan;
    this.#nextSeq = plan.fromSeq;
    this.#streamId = plan.streamId;
  }

  /**
   * Called when the client has moved to another cluster. The next request lets that cluster check
   * whether it has the records that were already received.
   */
  moved({ reason, sharedIndex }: ClusterMove): void {
    if (sharedIndex === null) this.fail(new QuorateError('WRONG_CLUSTER', reason));
    else if (this.#nextSeq > 1) {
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

class PrefixFollow extends Reader<PrefixRecord> {
  readonly #prefix: string;
  #position: PrefixPosition;

  constructor({ prefix, after, signal }: PrefixPlan, deps: LinkUserDeps, ended: Ended) {
    super(deps, signal, ended);
    this.#prefix = prefix;
    this.#position = after ?? { index: 0, stream: '', seq: 0, beganAt: null };
  }

  /**
   * Called when the client has moved to another cluster. The follow continues only if both clusters
   * have the same log up to its position.
   */
  moved({ reason, sharedIndex }: ClusterMove): void {
    const { index, beganAt } = this.#position;
    if (sharedIndex === null) this.fail(new QuorateError('WRONG_CLUSTER', reason));
    else if (index > sharedIndex) {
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

class LeaderFollow extends Reader<Leader | null> {
  readonly #name: string;
  /** The revision of the server's last message; 0: there was none in this cluster. */
  #revision = 0;
  /**
   * The leader that the program got last, with a copy of its value; undefined: it has got none yet.
   */
  #given: Leader | null | undefined;

  constructor(
    plan: { readonly name: string; readonly signal: AbortSignal | undefined },
    deps: LinkUserDeps,
    ended: Ended,
  ) {
    super(deps, plan.signal, ended);
    this.#name = plan.name;
  }

  moved({ reason, sharedIndex }: ClusterMove): void {
    if (sharedIndex === null) this.fail(new QuorateError('WRONG_CLUSTER', reason));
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

/**
 * A long-running call that waits for an event. As a reader, it yields one item: when the response
 * arrives.
 */
class Wait extends Reader<true> {
  readonly #call: EncodedCall;

  constructor(call: EncodedCall, deps: LinkUserDeps, ended: Ended) {
    super(deps, undefined, ended);
    this.#call = call;
  }

  /**
   * Called when the client has switched to another cluster. Nothing is to do here: the code that
   * began this wait loses its lease in the switch, and then ends the wait itself.
   */
  moved(): void {}

  protected request(): EncodedCall {
    return this.#call;
  }

  protected take(): void {
    this.give(true, 0);
  }
}
