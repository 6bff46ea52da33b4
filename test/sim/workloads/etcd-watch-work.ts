/**
 * The watches of an etcd client. Like Go's `clientv3`, it has them on one stream, creates one at a
 * time, and resumes each behind the revision in its last header. So a header that promises too much
 * shows as a gap, and one that goes back as a repeat (watch-checker.ts). Sometimes it stops
 * reading.
 *
 * After the end of all faults, each watch must learn the newest revision by a progress request.
 * Kubernetes' caches depend on that.
 */

import type {
  Event,
  WatchRequest,
  WatchResponse,
} from '../../../src/proto/generated/etcdserverpb/kv.ts';
import type { KeyEvent } from '../../../src/service/client/types/key-shapes.ts';
import { text } from '../../support/state/fixtures.ts';
import { KeyWorld } from '../../support/state/key-world.ts';
import type { HeaderCheck } from '../checkers/etcd-checker.ts';
import { demand } from '../checkers/violation.ts';
import { WatchChecker, type Watched } from '../checkers/watch-checker.ts';
import type { EtcdClient, EtcdStream } from './etcd-client.ts';
import { pairOf, rangeWords, rpcs } from './etcd-translation.ts';

const watchesMax = 4;

/** Longest pause before a lost stream is opened again, milliseconds. */
const backoffMillisMax = 200;

/** Longest time in which the client does not read, milliseconds. */
const stallMillisMax = 4000;

/** The id of responses for all watches of a stream. */
const allWatches = -1;

type Response = WatchResponse;

interface Watch {
  /** Its `revision` is where the present stream begins it; 0: from now on. */
  watched: Watched;
  /** The revision behind that of its last header; 0: it has had none, and no start revision. */
  next: number;
  /** Null until its start is known. */
  checker: WatchChecker | null;
  /** For the responses on the present stream. */
  header: HeaderCheck | null;
  /** The revision in the response that created it there. */
  createdAt: number;
}

export class EtcdWatchWork {
  readonly #client: EtcdClient;
  readonly #keys: KeyWorld;
  #stream: EtcdStream<WatchRequest> | null = null;
  /** The watches that the present stream does not have yet. The first one was requested. */
  readonly #waiting: Watch[] = [];
  readonly #byId = new Map<number, Watch>();
  /** The ids of cancelled watches, until the server confirms it. */
  readonly #cancelled = new Set<number>();

  constructor(client: EtcdClient) {
    this.#client = client;
    this.#keys = new KeyWorld(client.rng);
  }

  /** What a watch still has to receive, one line; null: nothing. */
  get owed(): string | null {
    if (this.#waiting.length > 0) return 'a watch was not created';
    const { revision } = this.#client.world.validate.store;
    const watches = [...this.#byId.values()];
    // Like etcd, a server reports no progress while a watch of the stream has not begun.
    const haveBegun = watches.every(({ watched }) => watched.revision <= revision);
    for (const { checker, next } of watches) {
      const owed = checker?.owed ?? null;
      if (owed !== null) return `a watch was not notified of revision ${owed}`;
      if (haveBegun && next <= revision) return `a watch got no progress beyond ${next - 1}`;
    }
    return null;
  }

  /** Does something at random, or nothing. */
  ask(): void {
    const { rng } = this.#client;
    const kind = rng.below(24);
    if (kind < 3) this.#add();
    else if (kind < 9) this.requestProgress();
    else if (kind < 10) this.#stream?.stall(rng.below(stallMillisMax));
  }

  requestProgress(): void {
    this.#stream?.send({ progress_request: {} });
  }

  /** Begins a watch. If there are too many, it cancels the oldest one instead. */
  #add(): void {
    const { rng, world } = this.#client;
    if (this.#byId.size + this.#waiting.length >= watchesMax) {
      const [oldest] = this.#byId.keys();
      if (oldest === undefined) return;
      this.#byId.delete(oldest);
      this.#cancelled.add(oldest);
      this.#stream?.send({ cancel_request: { watch_id: oldest } });
      return;
    }
    const range = this.#keys.range();
    const isEmpty = range.end?.length && Buffer.compare(range.end, range.key) <= 0;
    const pastOrFuture = Math.max(1, world.validate.store.revision + 4 - rng.below(30));
    this.#begin({
      ...(isEmpty || rng.below(2) === 0 ? { key: Uint8Array.of(0), end: text('') } : range),
      revision: rng.below(2) === 0 ? 0 : pastOrFuture,
      only: ([null, null, null, null, 'put', 'delete'] as const)[rng.below(6)] ?? null,
      previous: rng.below(2) === 0,
    });
  }

  #begin(watched: Watched): void {
    const next = watched.revision;
    const checker = next === 0 ? null : this.#checkerOf(watched);
    this.#waiting.push({ watched, next, checker, header: null, createdAt: 0 });
    if (this.#waiting.length === 1) this.#requestFirst();
  }

  #checkerOf(watched: Watched): WatchChecker {
    return new WatchChecker(this.#client.world.validate.store, watched, 0);
  }

  #requestFirst(): void {
    const [watch] = this.#waiting;
    if (watch === undefined) return;
    this.#stream ??= this.#client.stream(rpcs.watch, {
      message: (response) => this.#received(response),
      ended: () => this.#lost(),
    });
    watch.watched = { ...watch.watched, revision: watch.next };
    const { only, previous } = watch.watched;
    const create_request = {
      ...rangeWords(watch.watched),
      start_revision: watch.next,
      filters: only === null ? [] : ([only === 'put' ? 1 : 0] as const),
      prev_kv: previous,
      progress_notify: this.#client.rng.below(3) === 0,
    };
    watch.header = this.#stream.send({ create_request });
  }

  #lost(): void {
    const { process, rng } = this.#client;
    this.#stream = null;
    this.#waiting.push(...this.#byId.values());
    this.#byId.clear();
    this.#cancelled.clear();
    if (this.#waiting.length > 0) {
      process.after(rng.below(backoffMillisMax), () => this.#requestFirst());
    }
  }

  #received(response: Response): void {
    const { watch_id: id } = response;
    const watch = this.#byId.get(id);
    if (response.created) this.#created(response);
    else if (id === allWatches) for (const each of this.#byId.values()) this.#told(each, response);
    else if (watch === undefined) {
      demand(this.#cancelled.has(id), () => `a response for watch ${id}, which does not exist`);
      // A compaction may end the watch first. As in etcd, the cancel is still confirmed.
      if (response.canceled && response.compact_revision === 0) this.#cancelled.delete(id);
    } else if (response.canceled) {
      watch.checker?.compacted(response.compact_revision);
      this.#client.world.marks.hit('etcd watch overtaken by a compaction');
      this.#byId.delete(id);
      this.#begin({ ...watch.watched, revision: response.compact_revision });
    } else this.#told(watch, response);
  }

  #created({ header, watch_id: id, canceled, cancel_reason }: Response): void {
    const watch = this.#waiting.shift();
    demand(watch !== undefined && !canceled, () => `a watch was rejected: ${cancel_reason}`);
    demand(!this.#byId.has(id), () => `two watches have id ${id}`);
    if (watch.createdAt > 0) this.#client.world.marks.hit('etcd watch resumed');
    watch.createdAt = (watch.header as HeaderCheck)(header, true);
    watch.next ||= watch.createdAt + 1;
    watch.checker ??= this.#checkerOf({ ...watch.watched, revision: watch.next });
    this.#byId.set(id, watch);
    this.#requestFirst();
  }

  /** A watch has received events, or a progress report. */
  #told(watch: Watch, { header, events }: Response): void {
    const checker = watch.checker as WatchChecker;
    const promised = (watch.header as HeaderCheck)(header, false);
    demand(
      events.length > 0 || promised >= watch.createdAt,
      () => `progress to revision ${promised} for a watch that was created at ${watch.createdAt}`,
    );
    const all = events.map(eventOf);
    for (const revision of new Set(all.map(({ modRevision }) => modRevision))) {
      checker.reported({ revision, events: all.filter((one) => one.modRevision === revision) });
    }
    checker.reported({ revision: promised, events: [] });
    watch.next = promised + 1;
  }
}

function eventOf({ type, kv, prev_kv }: Event): KeyEvent {
  demand(kv !== undefined, () => 'an event has no key');
  const previous = prev_kv === undefined ? {} : { previous: pairOf(prev_kv) };
  return { type: type === 0 ? 'put' : 'delete', ...pairOf(kv), ...previous };
}
