/**
 * The method Watch. The watches of a connection share one listener and one timer, because a client
 * may have 100,000 watches.
 *
 * Invariant: each message but the first promises that all earlier revisions were sent.
 */

import type { Timer } from '../../../../core/base/clock.ts';
import type { ErrorInfo } from '../../../../core/base/errors.ts';
import type { Decoded } from '../../../../core/wire/protobuf.ts';
import type * as v1 from '../../../../proto/generated/quorate/v1/quorate.ts';
import type { WatchRow } from '../../../proto/client/client-messages.ts';
import type { ClientWatches, KeysRead, WatchListener } from '../../../serving/api.ts';
import { toRead } from '../../../state/commands/auth-commands.ts';
import { noKeys } from '../../../state/commands/built-commands.ts';
import type { Backend } from '../../common/api.ts';
import { type Call, isFull } from '../../grpc/methods.ts';
import {
  grpcError,
  type Methods,
  oneOf,
  orFail,
  perConnection,
  queuedBytesMax,
  whileServing,
} from '../calls.ts';
import { keyValueOf, rangeOf } from './operations.ts';

/** The shortest time between two progress reports, milliseconds: `least`, plus `each` for every
 * watch of the connection. */
const progressMillis = { least: 5, each: 0.01 };

type Changes = Parameters<WatchListener['reported']>[1];

/** An open call of Watch. */
interface Watch {
  readonly call: Call<v1.WatchResponse>;
  readonly progressMillis: number;
  /** The client has been sent all changes up to this revision. */
  revision: number;
  /** True if the client has been sent only a part of a revision. No progress report may follow
   * then, because a message without `more` would seem to complete that revision. */
  isWithinRevision: boolean;
}

/** The handler of the method Watch. */
export function watchMethod(backend: Backend): Methods['watch'] {
  const watchesOf = perConnection(() => new ConnectionWatches(backend));
  return {
    rule: (request) => [toRead(rangeOf(request))],
    handle: (request, call) => {
      const watch = {
        ...rangeOf(request),
        only: request.only === '' ? null : oneOf('only', request.only, ['put', 'delete']),
      };
      const begin = (revision: number): void => {
        if (!call.isClosed) watchesOf(call).begin({ ...watch, revision }, request, call);
      };
      if (request.fromRevision > 0) return begin(request.fromRevision);
      // The start revision comes from a linearizable read. Otherwise a server that is behind would
      // report changes from before the call.
      const fromNext = orFail(call, ({ revision }: KeysRead) => begin(revision + 1));
      backend.replica.readKeys(noKeys, 'linearizable', fromNext);
    },
  };
}

/** The response for each list of changes. Watches with the same changes get the same object, which
 * a Batch stream encodes and sends only once. */
const responses = new WeakMap<readonly WatchRow[], v1.WatchResponse>();

class ConnectionWatches implements WatchListener {
  readonly #backend: Backend;
  readonly #watches: ClientWatches;
  readonly #byId = new Map<number, Watch>();
  #lastId = 0;
  #timer: Timer | null = null;
  /** The shortest time between progress reports that an open watch has asked for, milliseconds.
   * Infinity: no watch wants reports. */
  #progressMillis = Number.POSITIVE_INFINITY;

  constructor(backend: Backend) {
    this.#backend = backend;
    this.#watches = backend.replica.watches(this);
  }

  begin(
    what: Omit<Parameters<ClientWatches['watch']>[1], 'previous'>,
    { previous, progressMillis }: Decoded<v1.WatchRequest>,
    call: Call<v1.WatchResponse>,
  ): void {
    const id = ++this.#lastId;
    const error = this.#watches.watch(id, { ...what, previous });
    if (error !== null) return call.fail(grpcError(error));
    const revision = what.revision - 1;
    this.#byId.set(id, {
      call,
      progressMillis,
      revision,
      isWithinRevision: false,
    });
    call.onDrained(() => this.#watches.resume(id));
    whileServing(this.#backend, call, () => this.#forget(id));
    if (progressMillis > 0 && progressMillis < this.#progressMillis) {
      this.#reportProgressIn(progressMillis);
    }
    call.send({ revision });
  }

  mayReport(id: number): boolean {
    const call = this.#byId.get(id)?.call;
    return call === undefined || !isFull(call, queuedBytesMax);
  }

  reported(id: number, changes: Changes): void {
    const watch = this.#byId.get(id);
    if (watch === undefined) return;
    const { revision, more } = changes;
    watch.isWithinRevision = more;
    if (!more) watch.revision = revision;
    watch.call.send(sharedResponse(changes));
  }

  lost(id: number, error: ErrorInfo): void {
    this.#byId.get(id)?.call.fail(grpcError(error));
    this.#forget(id);
  }

  #forget(id: number): void {
    this.#byId.delete(id);
    this.#watches.cancel(id);
    if (this.#byId.size === 0) this.#reportProgressIn(Number.POSITIVE_INFINITY);
  }

  #reportProgressIn(millis: number): void {
    this.#timer?.cancel();
    this.#progressMillis = millis;
    if (millis === Number.POSITIVE_INFINITY) return;
    const least = progressMillis.least + progressMillis.each * this.#byId.size;
    this.#timer = this.#backend.clock.after(Math.max(millis, least), () => this.#reportProgress());
  }

  #reportProgress(): void {
    const { revision, behind } = this.#watches.progress();
    const [response, late] = [{ revision }, new Set(behind)];
    let millis = Number.POSITIVE_INFINITY;
    for (const [id, watch] of this.#byId) {
      if (watch.progressMillis === 0) continue;
      millis = Math.min(millis, watch.progressMillis);
      if (late.has(id) || watch.isWithinRevision || !this.mayReport(id)) continue;
      // This server may be behind the watch's start revision, and a progress report must not move
      // the client backwards.
      if (revision < watch.revision) continue;
      watch.revision = revision;
      watch.call.send(response);
    }
    this.#reportProgressIn(millis);
  }
}

function sharedResponse({ revision, rows, more }: Changes): v1.WatchResponse {
  const known = responses.get(rows);
  if (known?.revision === revision && known.more === more) return known;
  const response = { revision, changes: changesOf(rows), more };
  responses.set(rows, response);
  return response;
}

function changesOf(rows: readonly WatchRow[]): v1.Change[] {
  const changes: v1.Change[] = [];
  for (const { kind, pair } of rows) {
    const key = keyValueOf(pair);
    const last = kind === 'previous' ? changes.pop() : undefined;
    if (last !== undefined) changes.push({ ...last, previous: key });
    else if (kind !== 'previous') changes.push({ key, deleted: kind === 'delete', previous: null });
  }
  return changes;
}
