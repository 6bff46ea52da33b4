/**
 * All calls of Batch at one replica: their limits, and the one timer that checks them.
 */

import type { Timer } from '../../base/clock.js';
import type { ErrorInfo } from '../../base/errors.js';
import type { Log } from '../../base/log.js';
import { Meters } from '../../base/metrics/meters.js';
import type { Usage } from '../../base/metrics/usage.js';
import { Pacer } from '../../base/pacer.js';
import type { BatchResponse } from '../../proto/generated/quorate/v1/quorate.js';
import { ClientLimit } from '../admission/client-limit.js';
import type { Backend } from '../common/api.js';
import { Redirects } from '../common/redirects.js';
import type { Call, Service } from '../grpc/methods.js';
import type { BatchMethod } from './batched-call.js';
import { grpcError } from './calls.js';
import { Multiplexer, type MultiplexerDeps } from './multiplexer.js';

/** The limits for the clients of Batch. */
export interface BatchOptions {
  /** Streams. A few more are let in, and serve only operators. @default 10000 */
  readonly clientsMax?: number;
  /** How many more. @default 32 */
  readonly operatorsMax?: number;
  /** Calls of one stream without a result; further ones get OVERLOADED. @default 8192 */
  readonly inflightRequestsMax?: number;
  /** Reads of one stream that the replica works on at once, by weight: a read of one key or of the
   * state of a stream weighs 1, all others 8. Further reads wait in order. @default 64 */
  readonly readWeightMax?: number;
  /** Follows and other waiting calls of one stream. A server checks each followed stream whenever
   * it has applied an entry. @default 1000 */
  readonly followsMax?: number;
  /** Watches of one stream. @default 100000 */
  readonly watchesMax?: number;
  /** How long this server may have no leader before it sends its clients away, milliseconds.
   * @default 900 */
  readonly leaderlessMillisMax?: number;
}

/** Every default. */
export const batchDefaults: Required<BatchOptions> = {
  clientsMax: 10_000,
  operatorsMax: 32,
  // Well above what our own client has in flight: 1,024 commands, with repeated copies.
  inflightRequestsMax: 8192,
  readWeightMax: 64,
  followsMax: 1000,
  watchesMax: 100_000,
  leaderlessMillisMax: 900,
};

/** How often the streams are checked, milliseconds. */
const checkMillis = 100;

const stopping: ErrorInfo = { code: 'STOPPING', message: 'this server is stopping' };

const needsProof: ErrorInfo = {
  code: 'UNAUTHENTICATED',
  message:
    'authentication is off: use the secret (--secret-file) without TLS options, or a client certificate',
};

const tooMany: ErrorInfo = {
  code: 'OVERLOADED',
  message: 'this server has too many clients: use another server, or end some clients',
};

/** What the multiplexers work with, besides their backend. */
export interface MultiplexersDeps {
  readonly log: Log;
  /** @default nobody reads the counts */
  readonly meters?: Meters | undefined;
}

/** Serves the streams of one replica. */
export class Multiplexers {
  readonly #settings: Required<BatchOptions>;
  readonly #deps: MultiplexerDeps & MultiplexersDeps;
  readonly #methods = new Map<string, BatchMethod>();
  readonly #redirects: Redirects;
  /** Keepalives for thousands of clients must not delay heartbeats. */
  readonly #keepalivePacer: Pacer;
  readonly #stopChecks: () => void;
  /** With when each came, monotonic milliseconds. */
  readonly #open = new Map<Multiplexer, number>();
  #timer: Timer | null = null;
  #rejected = 0;

  constructor(backend: Backend, options: BatchOptions, deps: MultiplexersDeps) {
    const settings = { ...batchDefaults, ...options };
    this.#settings = settings;
    this.#deps = {
      ...backend,
      ...deps,
      methods: this.#methods,
      readWeightMax: settings.readWeightMax,
      limits: {
        requests: new ClientLimit('client-requests', settings.inflightRequestsMax),
        follows: new ClientLimit('client-follows', settings.followsMax),
        watches: new ClientLimit('client-watches', settings.watchesMax),
      },
      ended: (multiplexer) => this.#open.delete(multiplexer),
    };
    const { replica, clock } = backend;
    const { leaderlessMillisMax } = settings;
    this.#keepalivePacer = new Pacer(clock);
    this.#redirects = new Redirects({ replica, clock, log: deps.log, leaderlessMillisMax });
    // This listener must run before those of single calls, which would fail each watch for good.
    // A client whose stream ends logs in again, and resumes its watches.
    this.#stopChecks = replica.onAuthChanged(() => {
      for (const multiplexer of [...this.#open.keys()]) multiplexer.authChanged();
    });
  }

  /** Lets the streams carry the methods with one request. */
  carry(service: Service): void {
    const meterOf = (this.#deps.meters ?? new Meters(this.#deps.clock)).protocol('batch');
    for (const [name, method] of Object.entries(service)) {
      if (!('handle' in method)) continue;
      this.#methods.set(name, {
        ...method,
        // A method has metrics only after its first call.
        get meter() {
          return meterOf(name);
        },
      });
    }
  }

  /** Serves a stream until it ends. */
  open(call: Call<BatchResponse>): Multiplexer {
    const { clientsMax, operatorsMax } = this.#settings;
    const { size } = this.#open;
    if (call.client.needsLogin && !this.#deps.authorizer.mayHaveUsers)
      call.fail(grpcError(needsProof));
    else if (size >= clientsMax + operatorsMax) {
      this.#deps.log.warn({ streams: size }, 'client rejected: too many client connections');
      this.#rejected += 1;
      call.fail(grpcError(tooMany));
    }
    const multiplexer = new Multiplexer(call, this.#deps, size >= clientsMax ? clientsMax : null);
    if (call.isClosed) return multiplexer;
    this.#open.set(multiplexer, this.#deps.clock.monotonicMillis());
    if (this.#timer === null) this.#checkLater();
    return multiplexer;
  }

  usages(): readonly Usage[] {
    const all = [...this.#open.keys()];
    const [used, limit] = [all.length, this.#settings.clientsMax];
    return [
      { name: 'client-streams', unit: 'items', used, limit, overflows: this.#rejected },
      ...(['requests', 'follows', 'watches'] as const).map((kind) =>
        this.#deps.limits[kind].usage(all.map(({ open }) => open[kind])),
      ),
    ];
  }

  /** Sends all clients to other servers. */
  leave(): void {
    const addresses = this.#deps.replica.otherAddresses();
    this.#stopChecks();
    this.#timer?.cancel();
    for (const multiplexer of [...this.#open.keys()]) multiplexer.goAway(stopping, addresses, true);
  }

  #checkLater(): void {
    const { clock } = this.#deps;
    this.#timer = clock.after(checkMillis, () => {
      this.#timer = null;
      const nowMillis = clock.monotonicMillis();
      for (const [multiplexer, cameAt] of this.#open) {
        if (multiplexer.needsKeepalive(nowMillis))
          this.#keepalivePacer.run(() => multiplexer.keepAlive());
        multiplexer.check(nowMillis - cameAt);
      }
      this.#redirects.check(this.#open);
      if (this.#open.size > 0) this.#checkLater();
    });
  }
}
