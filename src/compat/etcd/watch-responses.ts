/**
 * Sends the responses of one call of Watch. Like etcd, it puts several revisions from the past into
 * one response. Some clients read only the first response of a watch.
 *
 * Invariant: no response passes an earlier one of its watch, and no progress report passes any.
 */

import type { Clock } from '../../base/clock.js';
import type { Event, WatchResponse } from '../../generated/etcdserverpb/kv.js';
import type { Call } from '../../grpc/methods.js';
import type { Writable } from '../../grpc/protobuf.js';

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

  constructor(call: Call<WatchResponse>, clock: Clock) {
    this.#call = call;
    this.#clock = clock;
  }

  send(response: Response): void {
    if (this.#joined.size > 0) this.#flush();
    this.#call.send(response);
  }

  /** Sends the events of a revision at the end of this turn, with those that follow until then. */
  join(watch_id: number, header: NonNullable<Response['header']>, events: Events): void {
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
