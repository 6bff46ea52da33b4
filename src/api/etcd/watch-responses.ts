/**
 * Sends the responses of one call of Watch. Like etcd, it puts several revisions from the past into
 * one response. Some clients read only the first response of a watch.
 *
 * Invariants: no response passes an earlier one of its watch, and no progress report passes any.
 * Nothing comes between the fragments of a revision: Go's client has one buffer for them in each
 * call, and would drop events without an error. Source: `run` in etcd's file `client/v3/watch.go`.
 */

import type { Clock } from '../../base/clock.js';
import type { Event, WatchResponse } from '../../proto/generated/etcdserverpb/kv.js';
import type { Writable } from '../../proto/protobuf.js';
import type { Call } from '../grpc/methods.js';

type Response = Writable<WatchResponse>;

type Events = Writable<Event>[];

/** Most bytes of joined revisions. etcd joins 1,000, and so exceeds the limits of its clients. */
const joinedBytesMax = 512 * 1024;

/** The bytes that a key takes in a response besides its name and value, roughly. */
const keyBytes = 32;

/** The bytes that events take in a response, roughly. */
function bytesOf(events: Events): number {
  let bytes = 0;
  for (const pair of events.flatMap(({ kv, prev_kv }) => [kv, prev_kv])) {
    bytes += (pair?.key?.length ?? 0) + (pair?.value?.length ?? 0) + keyBytes;
  }
  return bytes;
}

/** Joins and sends the responses of one call of Watch, in order. */
export class WatchResponses {
  readonly #call: Call<WatchResponse>;
  readonly #clock: Clock;
  /** What is not sent yet, by the id of its watch. */
  readonly #joined = new Map<number, Response & { readonly events: Events }>();
  #joinedBytes = 0;
  /** The watch whose last response was a fragment, and the responses that wait for its rest. */
  #fragmentedId: number | undefined;
  readonly #deferred: Response[] = [];
  readonly #onLastFragment: () => void;

  /** @param onLastFragment called when all watches may send again */
  constructor(call: Call<WatchResponse>, clock: Clock, onLastFragment: () => void) {
    this.#call = call;
    this.#clock = clock;
    this.#onLastFragment = onLastFragment;
  }

  get deferredCount(): number {
    return this.#deferred.length;
  }

  /** Whether a response for this watch would have to wait for the fragments of another. */
  mustDefer(id: number | undefined): boolean {
    return this.#fragmentedId !== undefined && this.#fragmentedId !== id;
  }

  send(response: Response): void {
    const { watch_id: id, fragment = false } = response;
    if (this.mustDefer(id)) return void this.#deferred.push(response);
    if (this.#joined.size > 0) this.#flush();
    const endsFragments = this.#fragmentedId !== undefined && !fragment;
    this.#fragmentedId = fragment ? id : undefined;
    this.#call.send(response);
    if (!endsFragments) return;
    for (const deferred of this.#deferred.splice(0)) this.#call.send(deferred);
    this.#onLastFragment();
  }

  /** Sends the events of a revision at the end of this turn, with those that follow until then. */
  join(watch_id: number, header: NonNullable<Response['header']>, events: Events): void {
    if (this.#fragmentedId !== undefined) return this.send({ header, watch_id, events });
    const bytes = bytesOf(events);
    if (this.#joinedBytes + bytes > joinedBytesMax) this.#flush();
    if (this.#joined.size === 0) this.#clock.afterTurn(() => this.#flush());
    const all = this.#joined.get(watch_id)?.events ?? [];
    for (const event of events) all.push(event);
    this.#joined.set(watch_id, { header, watch_id, events: all });
    this.#joinedBytes += bytes;
  }

  #flush(): void {
    const responses = [...this.#joined.values()];
    this.#joined.clear();
    this.#joinedBytes = 0;
    for (const response of responses) this.#call.send(response);
  }
}
