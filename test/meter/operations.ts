/**
 * The operations that the meter measures. Each one checks its result, because an operation that
 * did nothing would be cheap.
 */

import * as assert from 'uvu/assert';
import type { EntityContext } from '../../src/addons/entities/entity-shapes.ts';
import type { Cluster } from './cluster.ts';

/** Makes one request. Requests that are outstanding together have different numbers. */
export type Request = (number: number) => Promise<void>;

/** Prepares a new cluster for its requests. */
export type Operation = (cluster: Cluster) => Promise<Request>;

/** As long as the values of the benchmarks. */
const value = new Uint8Array(256).fill(1);

/** How many entities take calls in turn. */
const entityCount = 20;

async function put(cluster: Cluster): Promise<Request> {
  const client = await cluster.connect('leader');
  return async (number) => {
    const { revision } = await client.put(`key${number}`, value);
    assert.ok(revision > number);
  };
}

async function append(cluster: Cluster): Promise<Request> {
  const client = await cluster.connect('leader');
  return async (number) => {
    const { seq } = await client.append(value);
    assert.ok(seq >= number);
  };
}

/** A linearizable read of a key. */
async function read(cluster: Cluster): Promise<Request> {
  const client = await cluster.connect('leader');
  await cluster.until(client.put('key', value));
  return async () => {
    assert.is((await client.get('key'))?.value.length, value.length);
  };
}

/** A broadcast, until a program at another server has it. */
async function message(cluster: Cluster): Promise<Request> {
  const sender = await cluster.connect('leader');
  const receiver = await cluster.connect('follower');
  const awaited = new Map<number, () => void>();
  receiver.handle<{ number: number }>('topic', ({ number }) => awaited.get(number)?.());
  await cluster.until(receiver.flush());
  return async (number) => {
    const { promise, resolve } = Promise.withResolvers<void>();
    awaited.set(number, resolve);
    await sender.broadcast('topic', { number, value });
    await promise;
  };
}

/** A call that writes to the storage of an entity, from a program at another server. */
async function entity(cluster: Cluster): Promise<Request> {
  const host = await cluster.connect('leader');
  const caller = await cluster.connect('follower');
  const methods = {
    keep(_state: object, number: number, { storage }: EntityContext): number {
      storage.put('value', value);
      return number;
    },
  };
  await cluster.until(host.entities('set', { load: () => ({}), methods }).ready());
  const set = caller.entities<object, typeof methods>('set');
  return async (number) => {
    assert.is(await set.get(`entity${number % entityCount}`).keep(number), number);
  };
}

/** The operations by name. */
export const operations = { put, append, read, message, entity };
