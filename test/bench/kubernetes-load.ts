/**
 * A load like that of Kubernetes' API server, through etcd's API, on a million keys that `fill` has
 * put. An update reads a random object, and replaces it by 1 to 10 KB if it is unchanged. Beside
 * the updates run 100 watches that cover all objects, paged lists, events with leases, and a
 * compaction.
 */

import { randomFillSync } from 'node:crypto';
import { setTimeout } from 'node:timers/promises';
import { within } from '../support/process/servers.ts';
import { directoryKey } from './load-client.ts';
import { OpenLoop, type Operate } from './loops.ts';
import { called } from './peers/etcd-client.ts';
import { decodeFields, encodeFields, type Field, fieldsOf } from './peers/protobuf.ts';
import { UnaryCalls } from './peers/unary-calls.ts';

const objects = 1_000_000;
const watches = 100;

/** A list reads a namespace of this many objects, in two pages. */
const listedObjects = 1000;

const perSecond = { lists: 2, events: 20 };

/** So many events share a lease, which lasts so many seconds. */
const eventsPerLease = 20;
const leaseSeconds = 10;

/** The history is compacted this long after the start, up to the start. Milliseconds. */
const compactAfterMillis = 10_000;

const bytes = randomFillSync(new Uint8Array(10 * 1024));

type Fields = ReturnType<typeof decodeFields>;

const inner = (fields: Fields, number: number): Fields =>
  decodeFields(fields.get(number) as Uint8Array);
const revisionOf = (response: Fields): number => Number(inner(response, 1).get(3));
const random = (count: number): number => Math.floor(Math.random() * count);

/** One run of the load, with a connection to each server. */
export class KubernetesLoad {
  readonly #connections: readonly UnaryCalls[];
  #stop = (): void => {};
  #beside: Promise<unknown> = Promise.resolve();
  #turn = 0;
  #events = 0;
  #lease = 0;
  /** Updates that have succeeded, minus the events that the watches got. */
  #unseen = 0;
  #seenAll = (): void => {};
  #failure: unknown = null;

  constructor(targets: readonly string[]) {
    this.#connections = targets.map((target) => new UnaryCalls(target, () => {}));
  }

  /** Starts all but the updates. */
  async start(): Promise<void> {
    await Promise.all(Array.from({ length: watches }, (_, at) => this.#watch(at)));
    const revision = revisionOf(await this.#call('KV/Range', [[1, 'none']]));
    const stopped = new Promise<void>((resolve) => {
      this.#stop = resolve;
    });
    const regularly = (operate: Operate, rate: number): Promise<void> =>
      new OpenLoop([operate], rate).during(stopped, null);
    const all = Promise.all([
      regularly(() => this.#list(), perSecond.lists),
      regularly(() => this.#event(), perSecond.events),
      setTimeout(compactAfterMillis).then(() => this.#call('KV/Compact', [[1, revision]])),
    ]);
    this.#beside = all.catch((error) => (this.#failure ??= error));
  }

  readonly update: Operate = async () => {
    const key = directoryKey(random(objects));
    const modRevision = Number(inner(await this.#call('KV/Range', [[1, key]]), 2).get(3));
    const value = bytes.subarray(random(9 * 1024));
    const response = await this.#call('KV/Txn', [
      [1, message([2, 2], [3, key], [6, modRevision])],
      [2, message([2, message([1, key], [2, value])])],
      [3, message([1, message([1, key])])],
    ]);
    if (response.has(2)) this.#unseen += 1;
  };

  /** @throws Error if a call has failed, or the watches got too few or too many events */
  async end(): Promise<void> {
    this.#stop();
    await this.#beside;
    const seenAll = new Promise<void>((resolve) => {
      this.#seenAll = resolve;
    });
    if (this.#unseen !== 0) await within(10_000, `${this.#unseen} more events`, seenAll);
    if (this.#failure !== null) throw this.#failure;
    for (const connection of this.#connections) connection.close();
  }

  get #next(): UnaryCalls {
    return this.#connections[this.#turn++ % this.#connections.length] as UnaryCalls;
  }

  async #call(method: string, fields: readonly Field[]): Promise<Fields> {
    return decodeFields(await called(this.#next, `/etcdserverpb.${method}`, encodeFields(fields)));
  }

  /** Watches a hundredth of the objects, with their previous values. */
  #watch(at: number): Promise<void> {
    const [from, end] = [at, at + 1].map((n) => directoryKey((n * objects) / watches));
    const request = message([1, message([1, from as string], [2, end as string], [6, 1])]);
    return new Promise((created, failed) => {
      const told = (error: Error | null, response: Uint8Array): void => {
        if (error !== null) return failed(error);
        created();
        for (const [number] of fieldsOf(response)) if (number === 11) this.#unseen -= 1;
        if (this.#unseen === 0) this.#seenAll();
      };
      this.#next.call('/etcdserverpb.Watch/Watch', request, told, true);
    });
  }

  async #list(): Promise<void> {
    const [first, limit] = [listedObjects * random(objects / listedObjects), listedObjects / 2];
    const page = (from: number, revision: number): Promise<Fields> =>
      this.#call('KV/Range', [
        [1, directoryKey(from)],
        [2, directoryKey(first + listedObjects)],
        [3, limit],
        [4, revision],
      ]);
    const last = await page(first + limit, revisionOf(await page(first, 0)));
    if (Number(last.get(4)) !== limit) throw new Error(`a last page of ${last.get(4)} objects`);
  }

  async #event(): Promise<void> {
    const number = this.#events++;
    if (number % eventsPerLease === 0) {
      const id = Date.now();
      await this.#call('Lease/LeaseGrant', [
        [1, leaseSeconds],
        [2, id],
      ]);
      this.#lease = id;
    }
    await this.#call('KV/Put', [
      [1, `/events/${this.#lease}/${number}`],
      [2, bytes.subarray(0, 1024)],
      [3, this.#lease],
    ]);
  }
}

function message(...fields: readonly Field[]): Uint8Array {
  return encodeFields(fields);
}
