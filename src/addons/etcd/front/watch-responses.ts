/**
 * Sends the responses of one Watch stream. As in etcd, several past revisions are joined into one
 * response, because some clients read only the first response of a watch.
 *
 * Invariants: no response overtakes an earlier response of its watch, and a progress report
 * overtakes no response at all. Nothing comes between the fragments of a revision: Go's client has
 * one buffer for fragments in each stream, and would drop events without an error. Source: `run` in
 * etcd's file `client/v3/watch.go`.
 */

import type { Clock } from '../../../core/base/clock.ts';
import { TurnBatcher } from '../../../core/base/turn-batcher.ts';
import type { Writable } from '../../../core/wire/protobuf.ts';
import type { Event, WatchResponse } from '../../../proto/generated/etcdserverpb/kv.ts';
import type { Call } from '../../../service/api/grpc/methods.ts';

type Response = Writable<WatchResponse>;

type Events = Writable<Event>[];

/** A response with the events of past revisions. */
type PastEvents = Response & { readonly events: Events };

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
  /** The past revisions that wait to be joined; null: there are none. */
  #past: TurnBatcher<PastEvents> | null = null;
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
    this.#past?.flush();
    this.#past = null;
    const endsFragments = this.#fragmentedId !== undefined && !fragment;
    this.#fragmentedId = fragment ? id : undefined;
    this.#call.send(response);
    if (!endsFragments) return;
    for (const deferred of this.#deferred.splice(0)) this.#call.send(deferred);
    this.#onLastFragment();
  }

  /** Queues the events of a past revision. All events that are queued for a watch until the end of
   * this turn of the event loop are sent as one response. */
  join(response: PastEvents): void {
    if (this.#fragmentedId !== undefined) return this.send(response);
    this.#past ??= new TurnBatcher(this.#clock, joinedBytesMax, (all) => this.#sendJoined(all));
    this.#past.add(response, bytesOf(response.events));
  }

  /** Sends one response for each watch, with the header of its last revision. */
  #sendJoined(revisions: readonly PastEvents[]): void {
    const byWatch = new Map<Response['watch_id'], PastEvents>();
    for (const revision of revisions) {
      const events = byWatch.get(revision.watch_id)?.events ?? [];
      for (const event of revision.events) events.push(event);
      byWatch.set(revision.watch_id, { ...revision, events });
    }
    for (const response of byWatch.values()) this.#call.send(response);
  }
}
