/**
 * All streams of the method Batch at one replica: their limits, and the one timer that checks them.
 */

import type { Timer } from '../../../../core/base/clock.ts';
import type { ErrorInfo } from '../../../../core/base/errors.ts';
import type { Log } from '../../../../core/base/log.ts';
import type { Usage } from '../../../../core/base/metrics/usage.ts';
import { Pacer } from '../../../../core/base/pacer.ts';
import { isFit } from '../../../../core/wire/status/fit-members.ts';
import type { BatchResponse } from '../../../../proto/generated/quorate/v1/quorate.ts';
import { ClientLimit } from '../../admission/client-limit.ts';
import type { Backend } from '../../common/api.ts';
import { Redirects } from '../../common/redirects.ts';
import type { MessageTransport } from '../../grpc/methods.ts';
import { grpcError } from '../calls.ts';
import { BatchConnection, type BatchConnectionDeps } from './batch-connection.ts';
import type { BatchMethod } from './batch-methods.ts';

/** The limits for the clients of Batch. */
export interface BatchOptions {
  /** The most Batch streams. A few more are let in, and serve only operators. @default 10000 */
  readonly clientsMax?: number;
  /** How many streams beyond `clientsMax` are let in for operators. @default 32 */
  readonly operatorsMax?: number;
  /** The most open requests of one stream. Further requests get OVERLOADED. @default 8192 */
  readonly inflightRequestsMax?: number;
  /** The most reads of one Batch stream that the replica works on at once, by weight: a read of one
   * key or of the state of a record stream weighs 1, and any other read 8. Further reads wait in
   * order.
   * @default 64 */
  readonly readWeightMax?: number;
  /** The most follows and other waiting calls of one Batch stream. A server checks each followed
   * record stream whenever it has applied an entry.
   * @default 1000 */
  readonly followsMax?: number;
  /** The most watches of one Batch stream. @default 100000 */
  readonly watchesMax?: number;
  /** How long this server may have no leader before it sends its clients away, milliseconds.
   * @default 900 */
  readonly leaderlessMillisMax?: number;
}

/** The defaults of all limits for the clients of Batch. */
export const batchDefaults: Required<BatchOptions> = {
  clientsMax: 10_000,
  operatorsMax: 32,
  // This limit is well above what our own client has in flight: 1,024 commands, and their repeated
  // copies.
  inflightRequestsMax: 8192,
  readWeightMax: 64,
  followsMax: 1000,
  watchesMax: 100_000,
  leaderlessMillisMax: 900,
};

/** How often the Batch streams are checked for keepalives, time limits and redirects,
 * milliseconds. */
const checkMillis = 100;

/** How long a server that is about to stop serves the clients that it has asked to move,
 * milliseconds: a few handshakes on a busy machine. */
const moveMillisMax = 250;

const stopping: ErrorInfo = { code: 'STOPPING', message: 'this server is stopping' };

const needsProof: ErrorInfo = {
  code: 'UNAUTHENTICATED',
  message:
    'no user can log in here: use the secret (--secret-file) without TLS options, or a client certificate',
};

const tooMany: ErrorInfo = {
  code: 'OVERLOADED',
  message: 'this server has too many clients: use another server, or end some clients',
};

/** What the Batch streams use, besides their `Backend`. */
export interface BatchConnectionsDeps {
  readonly log: Log;
  readonly methods: ReadonlyMap<string, BatchMethod>;
}

/** Serves all streams of the method Batch at one replica. */
export class BatchConnections {
  readonly #settings: Required<BatchOptions>;
  readonly #deps: BatchConnectionDeps & BatchConnectionsDeps;
  readonly #redirects: Redirects;
  /** Spreads keepalives over several turns of the event loop, so that keepalives for thousands of
   * clients do not delay Raft's heartbeats. */
  readonly #keepalivePacer: Pacer;
  readonly #stopChecks: () => void;
  /** The open streams, each with the time at which it began, monotonic milliseconds. */
  readonly #open = new Map<BatchConnection, number>();
  #timer: Timer | null = null;
  #rejected = 0;
  /** Called when a stream has ended; set while clients move away before a stop. */
  #moved: (() => void) | null = null;

  constructor(backend: Backend, options: BatchOptions, deps: BatchConnectionsDeps) {
    const settings = { ...batchDefaults, ...options };
    this.#settings = settings;
    this.#deps = {
      ...backend,
      ...deps,
      readWeightMax: settings.readWeightMax,
      limits: {
        requests: new ClientLimit('client-requests', settings.inflightRequestsMax),
        follows: new ClientLimit('client-follows', settings.followsMax),
        watches: new ClientLimit('client-watches', settings.watchesMax),
      },
      ended: (connection) => {
        this.#open.delete(connection);
        this.#moved?.();
      },
    };
    const { replica, clock } = backend;
    const { leaderlessMillisMax } = settings;
    this.#keepalivePacer = new Pacer(clock);
    this.#redirects = new Redirects({ replica, clock, log: deps.log, leaderlessMillisMax });
    // This listener must run before the listeners of single calls, which would fail each watch for
    // good. A client whose stream ends logs in again, and resumes its watches.
    this.#stopChecks = replica.onAuthChanged(() => {
      for (const connection of [...this.#open.keys()]) connection.authChanged();
    });
  }

  /** Serves a new stream of the method Batch, or fails it if the client cannot be let in. */
  open(transport: MessageTransport<BatchResponse>): BatchConnection {
    const { clientsMax, operatorsMax } = this.#settings;
    const { size } = this.#open;
    if (transport.client.needsLogin && !this.#deps.authorizer.mayHaveUsers)
      transport.fail(grpcError(needsProof));
    else if (size >= clientsMax + operatorsMax) {
      this.#deps.log.warn({ streams: size }, 'client rejected: too many client connections');
      this.#rejected += 1;
      transport.fail(grpcError(tooMany));
    }
    const connection = new BatchConnection(
      transport,
      this.#deps,
      size >= clientsMax ? clientsMax : null,
    );
    if (transport.isClosed) return connection;
    this.#open.set(connection, this.#deps.clock.monotonicMillis());
    if (this.#timer === null) this.#checkLater();
    return connection;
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

  /** Asks the clients to connect elsewhere while this server still serves them, so that none of
   * their calls waits for a handshake. Resolves when they have moved, or are too slow. */
  askToLeave(): Promise<void> {
    const { replica, clock } = this.#deps;
    const { members, self } = replica.status();
    const hasOthers = members.some((one) => one.memberId !== self.memberId && isFit(one));
    const asked = [...this.#open.keys()].filter(({ usesData }) => usesData && hasOthers);
    for (const connection of asked) connection.askToLeave(true);
    const { promise, resolve } = Promise.withResolvers<void>();
    const late = clock.after(moveMillisMax, resolve);
    this.#moved = () => {
      while (asked.length > 0 && !this.#open.has(asked.at(-1) as BatchConnection)) asked.pop();
      if (asked.length === 0) resolve();
    };
    this.#moved();
    return promise.finally(() => late.cancel());
  }

  /** Sends all clients to other servers. */
  leave(): void {
    const addresses = this.#deps.replica.otherAddresses();
    this.#stopChecks();
    this.#timer?.cancel();
    for (const connection of [...this.#open.keys()]) connection.goAway(stopping, addresses, true);
  }

  #checkLater(): void {
    const { clock } = this.#deps;
    this.#timer = clock.after(checkMillis, () => {
      this.#timer = null;
      const nowMillis = clock.monotonicMillis();
      for (const [connection, cameAt] of this.#open) {
        if (connection.needsKeepalive(nowMillis))
          this.#keepalivePacer.run(() => connection.keepAlive());
        connection.check(nowMillis - cameAt);
      }
      this.#redirects.check(this.#open);
      if (this.#open.size > 0) this.#checkLater();
    });
  }
}
