/**
 * The native front end: one connection object for each client stream. The transport decides who may
 * connect. Invariant: after `leave`, no request reaches the old replica.
 */

import type { Timer } from '../../base/clock.js';
import type { ErrorInfo } from '../../base/errors.js';
import { Meters, type RequestMeter } from '../../base/meters.js';
import type { Usage } from '../../base/usage.js';
import type { ReplicaApi } from '../../replica/api.js';
import type { ClientStream } from '../../transport/api/transport.js';
import { ClientLimit } from '../base/client-limit.js';
import type { Front } from '../base/front.js';
import { Redirects } from '../base/redirects.js';
import { NativeAccess } from './native-access.js';
import { type ClientLimits, NativeConnection, replyFrame } from './native-connection.js';
import {
  type NativeFrontDeps,
  type NativeFrontOptions,
  type NativeFrontSettings,
  nativeFrontDefaults,
} from './native-options.js';

/** How often to check whether clients should use other servers, milliseconds. */
const lookMillis = 100;

const stopping: ErrorInfo = { code: 'STOPPING', message: 'this server is stopping' };

/** A replica, and the object that sends its clients to other servers. */
interface Served {
  readonly replica: ReplicaApi;
  readonly redirects: Redirects;
  readonly stopChecks: () => void;
}

/** Serves client streams. */
export class NativeFront implements Front {
  readonly #settings: NativeFrontSettings;
  readonly #deps: NativeFrontDeps;
  readonly #limits: ClientLimits;
  readonly #meterOf: (method: string) => RequestMeter;
  /** The connections, with when each came, monotonic milliseconds. */
  readonly #connections = new Map<NativeConnection, number>();
  /** Null: no client is served now. */
  #served: Served | null = null;
  #look: Timer | null = null;

  constructor(options: NativeFrontOptions, deps: NativeFrontDeps) {
    this.#settings = { ...nativeFrontDefaults, ...options };
    this.#deps = deps;
    this.#meterOf = (deps.meters ?? new Meters(deps.clock)).protocol('native');
    const { inflightRequestsMax, followsMax, watchesMax } = this.#settings;
    this.#limits = {
      requests: new ClientLimit('client-requests', inflightRequestsMax),
      follows: new ClientLimit('client-follows', followsMax),
      watches: new ClientLimit('client-watches', watchesMax),
    };
  }

  get clients(): number {
    return this.#connections.size;
  }

  usages(): readonly Usage[] {
    const open = [...this.#connections.keys()].map((connection) => connection.open);
    const { requests, follows, watches } = this.#limits;
    return [
      requests.usage(open.map((each) => each.requests)),
      follows.usage(open.map((each) => each.follows)),
      watches.usage(open.map((each) => each.watches)),
    ];
  }

  serve(replica: ReplicaApi): void {
    const { leaderlessMillisMax } = this.#settings;
    const redirects = new Redirects({ ...this.#deps, replica, leaderlessMillisMax });
    const stopChecks = replica.onAuthChanged(() => {
      for (const connection of this.#connections.keys()) connection.authChanged();
    });
    this.#served = { replica, redirects, stopChecks };
  }

  /** Serves a stream until it ends. */
  accept(stream: ClientStream): void {
    const [served, gate] = [this.#served, this.#deps.gate()];
    if (served === null || gate === null) return stream.close();
    if (stream.proof?.rejection !== undefined) {
      const error: ErrorInfo = { code: 'UNAUTHENTICATED', message: stream.proof.rejection };
      stream.send([replyFrame({ type: 'refused', id: 0, error })]);
      return stream.close();
    }
    const { clock, log, consoleLink } = this.#deps;
    const access = new NativeAccess(gate, { ...stream.proof, isRoot: this.#deps.isRoot(stream) });
    const shared = { limits: this.#limits, meterOf: this.#meterOf };
    const deps = { clock, log, access, consoleLink, replica: served.replica, ...shared };
    const connection = new NativeConnection(stream, this.#settings, deps);
    this.#connections.set(connection, clock.monotonicMillis());
    connection.onEnd((reason) => {
      this.#connections.delete(connection);
      log.debug({ client: stream.remoteAddress, reason }, 'client gone');
    });
    log.debug({ client: stream.remoteAddress }, 'client connected');
    if (this.#look === null) this.#lookLater(served);
  }

  leave(): void {
    const addresses = this.#served?.replica.otherAddresses() ?? [];
    this.#served?.stopChecks();
    this.#served = null;
    this.#look?.cancel();
    this.#look = null;
    for (const connection of [...this.#connections.keys()]) {
      connection.goAway(stopping, addresses, true);
    }
    this.#connections.clear();
  }

  /** While there are clients, checks regularly whether this server can serve them. */
  #lookLater(served: Served): void {
    this.#look = this.#deps.clock.after(lookMillis, () => {
      this.#look = null;
      this.#freeSpace();
      served.redirects.check(this.#connections);
      if (this.#connections.size > 0) this.#lookLater(served);
    });
  }

  /** On a full server, closes connections that operators do not use. */
  #freeSpace(): void {
    const nowMillis = this.#deps.clock.monotonicMillis();
    for (const [connection, cameAtMillis] of this.#connections) {
      connection.freeSpace(nowMillis - cameAtMillis);
    }
  }
}
