/**
 * What the clients of one server do, for `quorate top`: exact counts for each open connection, a
 * sample of all requests, and the slowest ones. Source: docs/adr/0033.
 *
 * Invariants: apart from the counts of open connections, the memory is fixed. The key or stream
 * that a request names is extracted only if the request is kept, and a busy server keeps few.
 */

import type { Clock } from '../clock.ts';
import { Rng } from '../rng.ts';

/** The length of a sampling period, milliseconds. Reported rates cover the previous period and the
 * current period. */
export const periodMillis = 5000;

/** Most requests in the sample of a period. With this many, a key's share of 10 % of the requests
 * is estimated to about 1 percentage point. */
const sampleMax = 1024;

/** A request's weight in the sample is 1, plus 1 for each this many bytes. So large requests are
 * more likely to be sampled. */
const bytesPerWeight = 1024;

/** The length of the list of the slowest requests. */
const slowestMax = 20;
/** How long a request stays in the list of the slowest requests, milliseconds. */
const slowMillisKept = 60_000;

/** The key or stream name of a sampled request is truncated to this many bytes. */
export const nameBytesKept = 256;

/** Methods that wait for other clients or servers, or move much data. They are slow by design, so
 * they are left out of the list of the slowest requests. */
export const waitingMethods: ReadonlySet<string> = new Set([
  ...['Lock', 'Campaign', 'Receive', 'AwaitGroup', 'Backup', 'SaveBackup', 'Hash', 'HashKV'],
  ...['MoveLeader', 'Top', 'DisconnectClient', 'GetLoad', 'AwaitTurn', 'AwaitRelease'],
]);

/** What a request operates on: a key, a stream or a znode. For a range, its first key. */
export interface Target {
  /** The kind of name that `key` is. @default 'keys' */
  readonly space?: string;
  readonly key: Uint8Array;
}

/** A request that has ended. */
export interface EndedRequest {
  /** The protocol and the user that sent the request. A `Principal` fits this type. */
  readonly sender: { readonly protocol: string; readonly caller: { readonly name: string } };
  readonly operation: string;
  readonly millis: number;
  /** The size of the request and its response together, bytes. */
  readonly bytes: number;
  readonly hasFailed: boolean;
  readonly target: () => Target | undefined;
}

/** A request that was copied into the sample, or into the list of the slowest requests. */
export interface KeptRequest extends Omit<EndedRequest, 'sender' | 'target'> {
  readonly client: ClientMeter;
  readonly user: string;
  readonly target: Target | undefined;
  /** When the request ended, monotonic milliseconds. */
  readonly at: number;
}

/** Numbers of requests, errors and bytes, either as totals or per second. */
export interface Counts {
  requests: number;
  errors: number;
  bytes: number;
}

/** A client's connection, as the server of its protocol (gRPC, ZooKeeper) describes it. */
export interface MeteredConnection {
  /** The client's address, as `host:port`. */
  readonly address: string;
  readonly disconnect: () => void;
  /** The socket, whose counters give the connection's traffic. @default none: only the bytes of
   * requests and responses are counted */
  readonly socket?: { readonly bytesRead?: number; readonly bytesWritten?: number };
  /** True if the connection carries gRPC, JSON or pages, and so counts in `Activity.httpTraffic`.
   * @default false */
  readonly isHttp?: true;
}

/** The bytes that were received and sent on connections. */
type Traffic = { readonly received: number; readonly sent: number };

/** The counts of one connection. */
export class ClientMeter {
  readonly activity: Activity;
  readonly address: string;
  /** Null once the connection has closed. Sampled requests refer to this meter, and would otherwise
   * keep the socket in memory. */
  connection: MeteredConnection | null;
  /** Whether the client uses Quorate's library or the JSON gateway; null: plain gRPC or ZooKeeper's
   * protocol. */
  transport: 'library' | 'json' | null = null;
  /** The protocol of the connection's last request. `user` is that request's user. */
  protocol = '';
  user = '';
  watches = 0;
  readonly #all: Counts = { requests: 0, errors: 0, bytes: 0 };
  /** The connection's totals at the start of the previous sampling period. */
  #before: Counts = { ...this.#all };
  /** The connection's totals at the start of the current sampling period. */
  #atStart: Counts = this.#before;

  constructor(activity: Activity, connection: MeteredConnection) {
    this.activity = activity;
    this.address = connection.address;
    this.connection = connection;
  }

  /** The connection's counts over the previous and the current sampling period. */
  get recent(): Counts {
    const [{ requests, errors, bytes }, before] = [this.#sums(), this.#before];
    return {
      requests: requests - before.requests,
      errors: errors - before.errors,
      bytes: Math.max(0, bytes - before.bytes),
    };
  }

  count(request: EndedRequest): void {
    this.protocol = request.sender.protocol;
    this.user = request.sender.caller.name;
    this.#all.requests += 1;
    this.#all.bytes += request.bytes;
    if (request.hasFailed) this.#all.errors += 1;
    this.activity.add(this, request);
  }

  /** Starts a new sampling period. Only `Activity.endPeriod` calls this method. */
  endPeriod(): void {
    this.#before = this.#atStart;
    this.#atStart = this.#sums();
  }

  /** Stops counting, because the connection has closed. */
  close(): void {
    this.activity.remove(this);
    this.connection = null;
  }

  #sums(): Counts {
    const { bytesRead, bytesWritten = 0 } = this.connection?.socket ?? {};
    return { ...this.#all, ...(bytesRead !== undefined && { bytes: bytesRead + bytesWritten }) };
  }
}

/** A sample of the requests of one period, in which large requests are more likely. Source:
 * Duffield, Lund and Thorup, "Priority sampling for estimation of arbitrary subset sums", 2007. */
class Period {
  readonly beganAt: number;
  requests = 0;
  /** The sample contains exactly the requests whose random priority is above this threshold. */
  threshold = 0;
  kept: { readonly request: KeptRequest; readonly priority: number }[] = [];

  constructor(beganAt: number) {
    this.beganAt = beganAt;
  }

  keep(request: KeptRequest, priority: number): void {
    if (this.kept.push({ request, priority }) < sampleMax) return;
    this.kept.sort((a, b) => b.priority - a.priority);
    this.threshold = this.kept[sampleMax / 2]?.priority as number;
    this.kept.length = sampleMax / 2;
  }
}

function weightOf({ bytes }: { readonly bytes: number }): number {
  return 1 + bytes / bytesPerWeight;
}

/** Adds the bytes of a client's socket to `total`, if the client is connected by HTTP. */
function plusHttpTraffic(total: Traffic, { connection }: ClientMeter): Traffic {
  const { bytesRead = 0, bytesWritten = 0 } = (connection?.isHttp && connection.socket) || {};
  return { received: total.received + bytesRead, sent: total.sent + bytesWritten };
}

/** Tracks what the clients of one server do. The owner must call `endPeriod` every
 * `periodMillis`. */
export class Activity {
  readonly clock: Pick<Clock, 'monotonicMillis'>;
  /** The open connections. */
  readonly clients = new Set<ClientMeter>();
  /** The slowest recent requests, the slowest first. The list has at most one request for each
   * connection and operation. Otherwise one slow batch of calls would fill it. */
  slowest: KeptRequest[] = [];
  readonly #rng = new Rng(1);
  #last: Period;
  #present: Period;
  #closedHttpTraffic: Traffic = { received: 0, sent: 0 };

  constructor(clock: Pick<Clock, 'monotonicMillis'>) {
    this.clock = clock;
    this.#last = new Period(clock.monotonicMillis());
    this.#present = new Period(this.#last.beganAt);
  }

  /** The time that the previous and the current sampling period cover, seconds. It is at least 1,
   * so that rates are finite. */
  get seconds(): number {
    return Math.max(1, (this.clock.monotonicMillis() - this.#last.beganAt) / 1000);
  }

  /** The number of recent requests, also of connections that have ended. */
  get requests(): number {
    return this.#last.requests + this.#present.requests;
  }

  /** The bytes of all gRPC and HTTP connections since the server's start, for the metrics. */
  get httpTraffic(): Traffic {
    return [...this.clients].reduce(plusHttpTraffic, this.#closedHttpTraffic);
  }

  /** Begins to count for a connection. Call `ClientMeter.close` at its end. */
  open(connection: MeteredConnection): ClientMeter {
    const client = new ClientMeter(this, connection);
    this.clients.add(client);
    return client;
  }

  /** Forgets a connection, except for its traffic. Only `ClientMeter.close` calls this method. */
  remove(client: ClientMeter): void {
    this.clients.delete(client);
    this.#closedHttpTraffic = plusHttpTraffic(this.#closedHttpTraffic, client);
  }

  /** The sample of the recent requests, each with the number of requests that it stands for. */
  *sample(): Generator<readonly [KeptRequest, number]> {
    for (const { kept, threshold } of [this.#last, this.#present]) {
      for (const { request } of kept) yield [request, Math.max(1, threshold / weightOf(request))];
    }
  }

  endPeriod(): void {
    const now = this.clock.monotonicMillis();
    this.#last = this.#present;
    this.#present = new Period(now);
    this.slowest = this.slowest.filter(({ at }) => now - at < slowMillisKept);
    for (const client of this.clients) client.endPeriod();
  }

  /** Considers a finished request for the sample, and for the list of the slowest requests. Only
   * `ClientMeter.count` calls this method. */
  add(client: ClientMeter, request: EndedRequest): void {
    const period = this.#present;
    period.requests += 1;
    const priority = (weightOf(request) * 2 ** 32) / (this.#rng.uint32() + 1);
    if (priority > period.threshold) period.keep(this.#copy(client, request), priority);
    if (request.millis > (this.slowest[slowestMax - 1]?.millis ?? 0)) this.#slow(client, request);
  }

  #slow(client: ClientMeter, request: EndedRequest): void {
    const { operation, millis } = request;
    const own = this.slowest.find((one) => one.client === client && one.operation === operation);
    if (millis <= (own?.millis ?? 0) || waitingMethods.has(operation)) return;
    const others = this.slowest.filter((one) => one !== own).slice(0, slowestMax - 1);
    this.slowest = [...others, this.#copy(client, request)].sort((a, b) => b.millis - a.millis);
  }

  #copy(client: ClientMeter, request: EndedRequest): KeptRequest {
    const { operation, millis, bytes, hasFailed } = request;
    const found = request.target();
    // The key is copied, because a view would keep the request's whole buffer in memory.
    const target = found && {
      space: found.space ?? 'keys',
      key: new Uint8Array(found.key.subarray(0, nameBytesKept)),
    };
    const at = this.clock.monotonicMillis();
    return { client, user: client.user, operation, millis, bytes, hasFailed, target, at };
  }
}
