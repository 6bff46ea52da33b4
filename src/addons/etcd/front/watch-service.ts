/**
 * etcd's Watch service: one gRPC stream carries many watches.
 *
 * Invariants: the revision in a header promises that all events up to that revision were sent,
 * because clients resume after it. The changes of one revision are never split over responses,
 * unless the client allows it (`fragment`). A watch gets no change that was made after its user
 * lost the permission. The memory of a watch counts against its client's limit. Source: etcd's file
 * `v3rpc/watch.go`.
 */

import type { Timer } from '../../../core/base/clock.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import { encode, type Writable, withEncoded } from '../../../core/wire/protobuf.ts';
import {
  type Event,
  type WatchCreateRequest,
  type WatchDefinition,
  type WatchRequest,
  WatchResponse,
} from '../../../proto/generated/etcdserverpb/kv.ts';
import { denialOf, type Handlers, principalOf } from '../../../service/api/auth/guarded-calls.ts';
import { type Call, isFull, type MessageReceiver } from '../../../service/api/grpc/methods.ts';
import type { KeyRange } from '../../../service/model/data.ts';
import { type WatchRow, watchedBytes } from '../../../service/proto/client/client-messages.ts';
import type { GrpcError } from '../../../service/proto/grpc/grpc-status.ts';
import type { ClientWatches, WatchListener } from '../../../service/serving/api.ts';
import { type Need, toRead } from '../../../service/state/commands/auth-commands.ts';
import type { EtcdContext } from './etcd-context.ts';
import { etcdError, etcdErrors } from './etcd-errors.ts';
import { counter, keyRange, keyValue } from './key-requests.ts';
import { WatchResponses } from './watch-responses.ts';

type Change = {
  -readonly [K in keyof Writable<Event>]: Writable<Event>[K];
};

/** The default of `EtcdOptions.watchBytesMax`: watches pause while this many bytes wait to be sent
 * to their client. */
const watchBytesDefault = 256 * 1024;

/** Estimated bytes in V8 of a watch without its range, and of an event without its keys. */
const watchCost = 600;
const eventCost = 400;

/** How many responses may wait for the last fragment of a revision, besides one for each watch.
 * With more, the next request fails the stream. */
const deferredMax = 1000;

/** Each progress request checks all watches of its stream. After this many checks, further progress
 * requests get one common answer at the end of the turn of the event loop. */
const checkedMax = 10_000;

/** The watch id in responses that concern no single watch. */
const noWatch = -1;

/** A watch as the client requested it. */
interface Watch {
  readonly request: Pick<WatchCreateRequest, 'fragment' | 'progress_notify'>;
  /** The lowest revision that a progress report for this watch may have: the highest of its start
   * revision, the revision at its creation, and the revision of its last event. */
  progressMin: number;
  readonly need: Need;
  /** The estimated memory of the watch, bytes. */
  readonly cost: number;
  /** The revision in the response that confirmed the creation of the watch. */
  readonly createdAt: number;
  /** The compacted revision when the watch was created. Events of that revision have no previous
   * values, because the compaction has dropped them. */
  readonly compactedAt: number;
  /** True if the client has filtered out both puts and deletes. The store can filter only one kind,
   * so the remaining events are dropped here. */
  readonly filtersAll: boolean;
  /** The events collected so far for a revision that the store has not reported completely yet;
   * null: there are none. */
  changes: Change[] | null;
  /** True while the current revision is being sent in fragments, because it is too large for one
   * response. */
  isSplit: boolean;
  /** True if the watch has had no event since the last periodic progress report. */
  isQuiet: boolean;
}

/** Creates the handler of etcd's Watch service. */
export function watchService(context: EtcdContext): Handlers<WatchDefinition> {
  const collectors = new Set<WatchCall>();
  return {
    watch: {
      rule: 'itself',
      open: (call) => new WatchCall(context, call, collectors),
    },
  };
}

/** The response that all watches of a change share. */
interface SharedResponse {
  /** The response to the first watch. */
  readonly first: Writable<WatchResponse>;
  /** The response to the last watch. The next watch, on another stream, often has the same id. */
  last: Writable<WatchResponse>;
  /** The encoded fields other than the id, once a watch with another id needs them. */
  parts: readonly Uint8Array[] | null;
}

/** The response for each change, keyed by the change's array of rows. All watches of a change get
 * the same array, so its events are built and encoded only once. */
const sharedResponses = new WeakMap<readonly WatchRow[], SharedResponse>();

class WatchCall implements MessageReceiver<WatchRequest>, WatchListener {
  readonly #context: EtcdContext;
  readonly #call: Call<WatchResponse>;
  /** The streams of this server that are collecting the events of a large revision in memory, to
   * send them in one response. */
  readonly #collectors: Set<WatchCall>;
  readonly #responses: WatchResponses;
  readonly #watches: ClientWatches;
  readonly #byId = new Map<number, Watch>();
  readonly #stopChecks: () => void;
  /** The ids of watches that a compaction has ended. As in etcd, these ids stay in use until the
   * client cancels them. */
  readonly #compactedIds = new Set<number>();
  /** The watch that is collecting the events of a large revision, and the bytes collected so far;
   * null if there is none. The other watches of the stream wait meanwhile. */
  #collecting: { readonly id: number; bytes: number } | null = null;
  #nextId = 0;
  #isProgressDeferred = false;
  /** The number of watches that progress requests have checked since the last deferred progress
   * report. Limited by `checkedMax`. */
  #checked = 0;
  #progressTimer: Timer | null = null;

  constructor(context: EtcdContext, call: Call<WatchResponse>, collectors: Set<WatchCall>) {
    this.#context = context;
    this.#call = call;
    this.#collectors = collectors;
    this.#responses = new WatchResponses(call, context.clock, () => this.#watches.drained());
    this.#watches = context.replica.watches(this);
    call.onDrained(() => this.#watches.drained());
    this.#stopChecks = context.replica.onAuthChanged(() => this.#recheckPermissions());
  }

  message(request: WatchRequest): void {
    if (this.#responses.deferredCount > this.#byId.size + deferredMax) {
      return this.#failCall(etcdErrors.tooManyEvents);
    }
    if (request.create_request !== undefined) this.#createWhenCurrent(request.create_request);
    else if (request.cancel_request !== undefined) this.#cancel(request.cancel_request.watch_id);
    else if (request.progress_request !== undefined) this.#progress();
  }

  /** Called when the client has stopped sending. The stream stays open, because the client still
   * receives events. */
  ended(): void {}

  cancelled(): void {
    this.#progressTimer?.cancel();
    this.#watches.stop();
    this.#stopChecks();
    for (const id of [...this.#byId.keys(), ...this.#compactedIds]) this.#forget(id);
  }

  /** Frees the id and the memory of a watch. @returns false if the id was not in use. */
  #forget(id: number): boolean {
    const watch = this.#byId.get(id);
    if (!this.#byId.delete(id) && !this.#compactedIds.delete(id)) return false;
    if (watch !== undefined) this.#countWatches(-1);
    this.#call.account?.releaseKept(watch?.cost ?? watchCost);
    this.#collected(id);
    return true;
  }

  #countWatches(change: 1 | -1): void {
    const { meter } = this.#call.client;
    if (meter !== undefined) meter.watches += change;
  }

  #recheckPermissions(): void {
    for (const [id, { need }] of this.#byId) {
      const denial = denialOf(this.#call, need);
      if (denial === null) continue;
      this.#forget(id);
      this.#watches.cancel(id);
      // The header has no revision: the watch may have been behind, and a client that resumed after
      // the current revision would miss events.
      const header = this.#context.header(0);
      this.#responses.send({
        header,
        watch_id: id,
        canceled: true,
        cancel_reason: reasonOf(denial),
      });
    }
  }

  mayReport(id: number): boolean {
    return this.#collecting ? this.#collecting.id === id : this.#hasRoom(id);
  }

  #hasRoom(id: number): boolean {
    if (this.#responses.mustDefer(id)) return false;
    return !isFull(this.#call, this.#context.options.watchBytesMax ?? watchBytesDefault);
  }

  reported(id: number, { revision, rows, more }: Parameters<WatchListener['reported']>[1]): void {
    const watch = this.#byId.get(id);
    if (watch === undefined || watch.filtersAll) return;
    watch.isQuiet = false;
    watch.progressMin = Math.max(watch.progressMin, revision);
    const isFirst = revision === watch.compactedAt;
    if (!more && watch.changes === null && !isFirst && revision > watch.createdAt) {
      watch.isSplit = false;
      return this.#responses.send(this.#sharedResponse(id, revision, rows));
    }
    watch.changes ??= [];
    const known = watch.changes.length;
    addChanges(watch.changes, isFirst ? rows.filter(({ kind }) => kind !== 'previous') : rows);
    // A revision that is too large is sent in fragments even if the client has not asked for them.
    // Go's client joins fragments in any case.
    const isTooLarge = (this.#collecting?.bytes ?? 0) > this.#context.options.responseBytesMax;
    watch.isSplit = more && (watch.isSplit || watch.request.fragment || isTooLarge);
    if (more && !watch.isSplit) return this.#collect(id, rows, watch.changes.length - known);
    this.#collected(id);
    const events = watch.changes;
    watch.changes = null;
    const header = this.#context.header(revision);
    if (revision <= watch.createdAt && !more)
      this.#responses.join({ header, watch_id: id, events });
    else this.#responses.send({ header, watch_id: id, events, fragment: more });
  }

  /** Builds the response for a whole revision. Watches of different streams share its events, and
   * share the whole response if their ids are equal. */
  #sharedResponse(watch_id: number, revision: number, rows: readonly WatchRow[]) {
    const shared = sharedResponses.get(rows);
    if (shared === undefined) {
      const header = this.#context.header(revision);
      const first = { header, watch_id, events: addChanges([], rows), fragment: false };
      sharedResponses.set(rows, { first, last: first, parts: null });
      return first;
    }
    if (shared.last.watch_id === watch_id) return shared.last;
    shared.parts ??= [encode(WatchResponse, { ...shared.first, watch_id: 0 })];
    shared.last = withEncoded({ watch_id }, shared.parts);
    return shared.last;
  }

  /** Reserves memory for the rows and events that wait for the rest of their revision. If the
   * memory for clients is used up, the stream fails, and the client must try again later. A stream
   * that collects alone may exceed the limit, or it would never get its revision. */
  #collect(id: number, rows: readonly WatchRow[], events: number): void {
    const bytes = rows.reduce((sum, row) => sum + watchedBytes(row), events * eventCost);
    this.#collecting ??= { id, bytes: 0 };
    this.#collecting.bytes += bytes;
    const { account } = this.#call;
    const fits = this.#collectors.add(this).size === 1 || account?.hasUrgentRoom(bytes) !== false;
    account?.reserve(bytes);
    if (!fits) this.#failCall(etcdErrors.tooManyEvents);
  }

  /** If this watch was collecting a large revision, releases that memory and lets the other watches
   * of the stream continue. */
  #collected(id: number): void {
    if (this.#collecting?.id !== id) return;
    this.#call.account?.release(this.#collecting.bytes);
    this.#collectors.delete(this);
    this.#collecting = null;
    this.#watches.drained();
  }

  /** Cancels a watch because the revisions that it still needs were compacted, and tells the
   * client. */
  lost(id: number, error: ErrorInfo): void {
    const cost = this.#byId.get(id)?.cost ?? watchCost;
    this.#call.account?.releaseKept(cost - watchCost);
    if (this.#byId.delete(id)) this.#countWatches(-1);
    this.#collected(id);
    this.#compactedIds.add(id);
    // The header has no revision, because a revision would promise that all events up to it were
    // sent.
    const header = this.#context.header(0);
    const compact_revision = error.expected ?? 0;
    this.#responses.send({ header, watch_id: id, canceled: true, compact_revision });
  }

  /** Creates a watch, after this server has caught up if necessary. A watch without a start
   * revision must begin after all writes that its client has made through this server. And only
   * the newest permissions may reject a watch, because clients do not retry a rejected watch. */
  #createWhenCurrent(request: WatchCreateRequest): void {
    const { local } = this.#context;
    const isAllowed = () => denialOf(this.#call, [toRead(watchedRange(request))]) === null;
    const isCurrent = local.isCurrent && !principalOf(this.#call).isCutOff;
    if (isCurrent && isAllowed()) return this.#create(request);
    this.#call.setPaused(true);
    local.catchUp((error) => {
      if (error !== null) return this.#failCall();
      if (!this.#call.isClosed) this.#create(request);
      this.#call.setPaused(false);
    });
  }

  /** Fails the whole stream. Clients give up a watch that is rejected, but repeat a failed stream
   * at another server. */
  #failCall(error: GrpcError = etcdErrors.stopped): void {
    this.cancelled();
    this.#call.fail(error);
  }

  #create(request: WatchCreateRequest): void {
    const { revision } = this.#context.replica;
    const header = this.#context.header(revision);
    const reject = (cancel_reason: string): void => {
      const outcome = { created: true, canceled: true, cancel_reason };
      this.#responses.send({ header, watch_id: noWatch, ...outcome });
    };
    if (request.start_revision < 0) {
      reject(etcdErrors.compacted.message);
      return;
    }
    const cost = watchCost + 2 * (request.key.length + request.range_end.length);
    if (this.#call.account?.hasKeptRoom(cost) === false) {
      reject('quorate: this server has too many watches: cancel some, or use another server');
      return;
    }
    const range = watchedRange(request);
    const need = [toRead(range)];
    const denial = denialOf(this.#call, need);
    const [{ authorizer }, principal] = [this.#context, principalOf(this.#call)];
    if (denial !== null) return reject(reasonOf(authorizer.reject(principal, 'Watch', denial)));
    const excess = authorizer.limits.validateWatch(principal, this.#watches);
    if (excess !== null) return reject(`quorate: ${excess.message}`);
    const startRevision = counter(request.start_revision) || revision + 1;
    const [noPuts, noDeletes] = [request.filters.includes(0), request.filters.includes(1)];
    if (range.end === range.key) {
      reject('mvcc: watcher range is empty');
      return;
    }
    if (this.#isInUse(request.watch_id) && request.watch_id !== 0) {
      reject('mvcc: duplicate watch ID provided on the WatchStream');
      return;
    }
    const id = request.watch_id === 0 ? this.#freeId() : request.watch_id;
    const error = this.#watches.watch(id, {
      ...range,
      revision: startRevision,
      only: noPuts ? 'delete' : noDeletes ? 'put' : null,
      previous: request.prev_kv,
    });
    // The request is valid, and only this server cannot serve it now. Failing the stream makes the
    // client try again, whereas a rejected watch would be given up.
    if (error !== null) return this.#failCall();
    const compactedAt = this.#context.replica.state?.keyChanges.compactedRevision ?? 0;
    const { fragment, progress_notify } = request;
    this.#call.account?.tryReserveKept(cost);
    this.#countWatches(1);
    this.#byId.set(id, {
      request: { fragment, progress_notify },
      progressMin: Math.max(counter(request.start_revision), revision),
      need,
      cost,
      createdAt: revision,
      compactedAt,
      filtersAll: noPuts && noDeletes,
      changes: null,
      isSplit: false,
      isQuiet: true,
    });
    this.#responses.send({ header, watch_id: id, created: true });
    if (request.progress_notify && this.#progressTimer === null) this.#reportLater();
  }

  #isInUse(id: number): boolean {
    return this.#byId.has(id) || this.#compactedIds.has(id);
  }

  #freeId(): number {
    while (this.#isInUse(this.#nextId)) this.#nextId += 1;
    return this.#nextId++;
  }

  #cancel(id: number): void {
    if (!this.#forget(id)) return;
    this.#watches.cancel(id);
    this.#responses.send({ header: this.#context.header(), watch_id: id, canceled: true });
  }

  /** Handles a progress request. The request is answered only if all watches are up to date;
   * otherwise the client has to ask again. */
  #progress(): void {
    if (this.#byId.size === 0) return;
    this.#checked += this.#byId.size;
    if ((this.#checked <= checkedMax && this.#sendProgress()) || this.#isProgressDeferred) return;
    // Check again at the end of this turn of the event loop. A new watch is up to date only then,
    // whereas in etcd it is up to date at once.
    this.#isProgressDeferred = true;
    this.#context.clock.afterTurn(() => {
      this.#isProgressDeferred = false;
      this.#checked = 0;
      if (!this.#call.isClosed) this.#sendProgress();
    });
  }

  /** Sends a progress report for the whole stream.
   * @returns false if nothing was sent, because there is no watch or a watch is not up to date */
  #sendProgress(): boolean {
    const { revision, isUpToDate } = this.#position();
    if (this.#byId.size === 0 || ![...this.#byId].every(isUpToDate)) return false;
    this.#responses.send({ header: this.#context.header(revision), watch_id: noWatch });
    return true;
  }

  /** Starts the periodic progress reports for watches that have asked for them. A watch that got
   * events during the period gets no report. */
  #reportLater(): void {
    const { clock, options } = this.#context;
    this.#progressTimer = clock.after(options.progressMillis, () => {
      const { revision, isUpToDate } = this.#position();
      const header = this.#context.header(revision);
      const mayReport = this.#hasRoom(noWatch);
      for (const [id, watch] of this.#byId) {
        const isDue = watch.request.progress_notify && watch.isQuiet && mayReport;
        if (isDue && isUpToDate([id, watch])) this.#responses.send({ header, watch_id: id });
        watch.isQuiet = true;
      }
      if (!this.#call.isClosed) this.#reportLater();
    });
  }

  /** Returns the revision up to which events were sent, and a test of whether a watch may get a
   * progress report with that revision. */
  #position(): { revision: number; isUpToDate: (watch: [number, Watch]) => boolean } {
    const progress = this.#watches.progress();
    const { revision } = progress;
    const behind = new Set(progress.behind);
    return {
      revision,
      isUpToDate: ([id, { progressMin }]) => !behind.has(id) && revision >= progressMin,
    };
  }
}

/** Formats a denied permission as Go prints a gRPC status, for `cancel_reason`. Clients compare the
 * text. */
function reasonOf(denial: ErrorInfo): string {
  const names = { UNAUTHENTICATED: 'InvalidArgument', LOGIN_EXPIRED: 'Unauthenticated' };
  const name = names[denial.code as keyof typeof names] ?? 'PermissionDenied';
  return `rpc error: code = ${name} desc = ${etcdError(denial).message}`;
}

/** Appends the events for these rows of the store to `changes`. @returns `changes` */
function addChanges(changes: Change[], rows: readonly WatchRow[]): Change[] {
  for (const { kind, pair } of rows) {
    const last = changes.at(-1);
    if (kind === 'put') changes.push({ kv: keyValue(pair) });
    else if (kind === 'previous') {
      if (last !== undefined) last.prev_kv = keyValue(pair);
    } else changes.push({ type: 1, kv: { key: pair.key, mod_revision: pair.modRevision } });
  }
  return changes;
}

function watchedRange({ key, range_end }: WatchCreateRequest): KeyRange {
  // An empty key becomes one zero byte, the lowest possible key. The bytes are copied so that the
  // watch does not keep the request's buffer in memory.
  return keyRange(Uint8Array.from(key.length === 0 ? [0] : key), Uint8Array.from(range_end));
}
