/**
 * Sends the responses of one Watch stream. As in etcd, several past revisions are joined into one
 * response, because some clients read only the first response of a watch.
 *
 * Invariants: no response overtakes an earlier response of its watch, and a progress report
 * overtakes no response at all. Nothing comes between the fragments of a revision: Go's client has
 * one buffer for fragments in each stream, and would drop events without an error. Source: `run` in
 * etcd's file `client/v3/watch.go`.
 */

import type { Clock } from '../../base/clock.js';
import type { Event, WatchResponse } from '../../proto/generated/etcdserverpb/kv.js';
import type { Writable } from '../../proto/protobuf.js';
import type { Call } from '../grpc/methods.js';

type Response = Writable<WatchResponse>;

type Events = Writable<Event>[];

/** The maximum size of the past revisions that are joined into one response, bytes. etcd joins
 * 1,000 revisions whatever their size, and so can exceed the limits of its clients. */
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
  /** The joined responses that are not sent yet, by watch id. */
  readonly #joined = new Map<number, Response & { readonly events: Events }>();
  #joinedBytes = 0;
  /** The id of the watch that is in the middle of a fragmented revision; undefined if there is
   * none. Responses of other watches wait in `#deferred` until the last fragment is sent. */
  #fragmentedId: number | undefined;
  readonly #deferred: Response[] = [];
  readonly #onLastFragment: () => void;

  /** @param onLastFragment called after the last fragment of a revision, when all watches may send
   * again */
  constructor(call: Call<WatchResponse>, clock: Clock, onLastFragment: () => void) {
    this.#call = call;
    this.#clock = clock;
    this.#onLastFragment = onLastFragment;
  }

  get deferredCount(): number {
    return this.#deferred.length;
  }

  /** Whether a response for this watch would have to wait until another watch has sent its last
   * fragment. */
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

  /** Queues the events of a past revision. All events that are queued for a watch until the end of
   * this turn of the event loop are sent as one response. */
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
