/**
 * What the clients of one server do, for `quorate top`: exact counts for each open connection, a
 * sample of all requests, and the slowest ones. Source: docs/adr/0033.
 *
 * Invariants: apart from the open connections, its memory is fixed. The name in a request is only
 * looked for if that request is kept, and a busy server keeps few.
 */

import type { Clock } from '../clock.js';
import { Rng } from '../rng.js';

/** The length of a period, milliseconds. Rates are those of the last period and the present one. */
export const periodMillis = 5000;

/** Most requests in the sample of a period. A share of 10 % is then known to about 1 %. */
const sampleMax = 1024;

/** This many bytes make a request as likely to be kept as one more request would. */
const bytesPerWeight = 1024;

/** How many slow requests are kept, and for how long, milliseconds. */
const slowestMax = 20;
const slowMillisKept = 60_000;

/** Longer names are cut, bytes. */
export const nameBytesKept = 256;

/** Methods that wait for other clients or servers, or move much data. Their duration is no
 * latency. */
export const waitingMethods: ReadonlySet<string> = new Set([
  ...['Lock', 'Campaign', 'Receive', 'AwaitGroup', 'Backup', 'SaveBackup', 'Hash', 'HashKV'],
  ...['MoveLeader', 'Top', 'DisconnectClient', 'GetLoad', 'AwaitTurn', 'AwaitRelease'],
]);

/** A key, a stream or a znode, or the first of a range of them. */
export interface Target {
  /** @default keys */
  readonly space?: string;
  readonly key: Uint8Array;
}

/** A request that has ended. */
export interface EndedRequest {
  /** A `Principal` is one. */
  readonly sender: { readonly protocol: string; readonly caller: { readonly name: string } };
  readonly operation: string;
  readonly millis: number;
  /** Of the request and its response. */
  readonly bytes: number;
  readonly hasFailed: boolean;
  readonly target: () => Target | undefined;
}

/** What is kept of a request. */
export interface KeptRequest extends Omit<EndedRequest, 'sender' | 'target'> {
  readonly client: ClientMeter;
  readonly user: string;
  readonly target: Target | undefined;
  /** When it ended, monotonic milliseconds. */
  readonly at: number;
}

/** Sums, or their rates. */
export interface Counts {
  requests: number;
  errors: number;
  bytes: number;
}

/** A connection, as its front end describes it. */
export interface MeteredConnection {
  /** `host:port` */
  readonly address: string;
  readonly disconnect: () => void;
  /** @default it has none, so only the bytes of its requests and their responses count */
  readonly socket?: { readonly bytesRead?: number; readonly bytesWritten?: number };
}

/** The counts of one connection. */
export class ClientMeter {
  readonly activity: Activity;
  readonly address: string;
  /** Null after its end: a kept request must not keep the socket. */
  connection: MeteredConnection | null;
  /** How it sends its requests, unless that is plain gRPC or ZooKeeper's protocol. */
  transport: 'library' | 'json' | null = null;
  /** Those of its last request. */
  protocol = '';
  user = '';
  watches = 0;
  readonly #all: Counts = { requests: 0, errors: 0, bytes: 0 };
  /** The sums at the start of the last period, and of the present one. */
  #before: Counts = { ...this.#all };
  #atStart: Counts = this.#before;

  constructor(activity: Activity, connection: MeteredConnection) {
    this.activity = activity;
    this.address = connection.address;
    this.connection = connection;
  }

  /** The sums of the last period and the present one. */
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

  /** For `Activity`. */
  endPeriod(): void {
    this.#before = this.#atStart;
    this.#atStart = this.#sums();
  }

  /** Its connection has ended. */
  close(): void {
    this.connection = null;
    this.activity.clients.delete(this);
  }

  #sums(): Counts {
    const { bytesRead, bytesWritten = 0 } = this.connection?.socket ?? {};
    return { ...this.#all, ...(bytesRead !== undefined && { bytes: bytesRead + bytesWritten }) };
  }
}

/** A sample of the requests of one period, in which large ones are more likely. Source: Duffield,
 * Lund and Thorup, "Priority sampling for estimation of arbitrary subset sums", 2007. */
class Period {
  readonly beganAt: number;
  requests = 0;
  /** The sample has exactly the requests with a higher priority. */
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

/** The clients of one server. Its owner calls `endPeriod` after each `periodMillis`. */
export class Activity {
  readonly clock: Pick<Clock, 'monotonicMillis'>;
  /** The open connections. */
  readonly clients = new Set<ClientMeter>();
  /** The slowest first. Each connection has one for each operation at most, or else one batch
   * would fill the list. */
  slowest: KeptRequest[] = [];
  readonly #rng = new Rng(1);
  #last: Period;
  #present: Period;

  constructor(clock: Pick<Clock, 'monotonicMillis'>) {
    this.clock = clock;
    this.#last = new Period(clock.monotonicMillis());
    this.#present = new Period(this.#last.beganAt);
  }

  /** The time that the recent counts cover: at least a second, so that rates are finite. */
  get seconds(): number {
    return Math.max(1, (this.clock.monotonicMillis() - this.#last.beganAt) / 1000);
  }

  /** The number of recent requests, also of connections that have ended. */
  get requests(): number {
    return this.#last.requests + this.#present.requests;
  }

  /** Begins to count for a connection. Call `ClientMeter.close` at its end. */
  open(connection: MeteredConnection): ClientMeter {
    const client = new ClientMeter(this, connection);
    this.clients.add(client);
    return client;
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

  /** For `ClientMeter`. */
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
    // The copy lets go of the buffer that the request came in.
    const target = found && {
      space: found.space ?? 'keys',
      key: new Uint8Array(found.key.subarray(0, nameBytesKept)),
    };
    const at = this.clock.monotonicMillis();
    return { client, user: client.user, operation, millis, bytes, hasFailed, target, at };
  }
}
