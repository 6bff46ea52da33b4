/**
 * Sends every kind of request of every protocol, with each of its texts, bytes and lists in turn as
 * long as the protocol allows. The requests are those of the table of permissions, which is
 * complete. Most are rejected, but each must be answered.
 */

import * as http from 'node:http';
import { basename } from 'node:path';
import * as assert from 'uvu/assert';
import { batchRecordsMax, commandBytesMax, keyBytesMax } from '../../src/base/limits.js';
import { silentLog } from '../../src/base/log.js';
import { etcdApi } from '../../src/front/etcd/etcd-api.js';
import type { Api, Backend } from '../../src/front/grpc/api.js';
import { quorateApi } from '../../src/front/quorate/quorate-api.js';
import type { Method } from '../../src/grpc/methods.js';
import { nodeClock as clock } from '../../src/transport/api/node-clock.js';
import { WireError } from '../../src/wire/bytes/wire-error.js';
import { callGrpc, callNative, nativeStream } from '../access/callers.js';
import * as operations from '../access/operations.js';
import { EtcdClient } from '../etcd/etcd-client.js';
import { sample } from '../soak.js';
import { ZkClient } from '../zookeeper/zk-client.js';
import type { Request } from '../zookeeper/zk-codec.js';
import { within } from './servers.js';

/** A little below the limits of etcd's requests and of ZooKeeper's, bytes. */
const grpcBytes = 1_570_000;
const zooKeeperBytes = 1_048_000;

/** The limits of the fields of the native protocol. Its encoder enforces them. */
const nativeBytes = [commandBytesMax - 1024, keyBytesMax, 2 ** 16 - 1, 4096, 255, 128, 1];

/** These answer only when their name has data, so a later request shows that they were read. */
const waiting = ['Observe', 'Follow', 'awaitGroup', 'watch', 'follow', 'followPrefix'];

/** These fields say what a request is. */
const tags = ['op', 'type', 'kind', 'consistency', 'sortBy'];

/** Returns a value in which one text, or one array of bytes, has this length. */
type Variant<T = unknown> = (bytes: number) => T;

/** One variant for each part of a value that can be enlarged. */
function enlargementsOf(value: unknown): readonly Variant[] {
  if (value instanceof Uint8Array) return [(bytes) => Buffer.alloc(bytes, 'k')];
  if (typeof value === 'string') return [(bytes) => value.padEnd(bytes, 'k')];
  if (typeof value !== 'object' || value === null) return [];
  if (Array.isArray(value)) {
    const repeated = (bytes: number) => Array(Math.min(bytes, batchRecordsMax)).fill(value[0]);
    const ofItem = enlargementsOf(value.at(-1)).map((item) => (bytes: number) => [item(bytes)]);
    return value.length === 0 ? [] : [repeated, ...ofItem];
  }
  return Object.entries(value).flatMap(([name, field]) => {
    const ofField = tags.includes(name) ? [] : enlargementsOf(field);
    return ofField.map((enlarged) => (bytes: number) => ({ ...value, [name]: enlarged(bytes) }));
  });
}

/** The request itself, and its enlargements. The CI sends only the last of these. */
function variantsOf(request: object): readonly Variant<object>[] {
  const all = [() => request, ...(enlargementsOf(request) as Variant<object>[])];
  return sample(all.slice(-1), all);
}

function answered(name: string, call: Promise<unknown>): Promise<unknown> {
  return within(120_000, `an answer to ${name}`, call).catch((cause: Error) => {
    throw new Error(`${name}: ${cause.message}`, { cause });
  });
}

/** Sends JSON, or a GET without a body. It uses a new connection: on a busy machine, `fetch` reuses
 * one that the server is closing as idle. */
export function sendHttp(address: string, path: string, body?: object) {
  const inBase64 = function (this: Record<string, unknown>, name: string, part: unknown) {
    const given = this[name];
    return given instanceof Uint8Array ? Buffer.from(given).toString('base64') : part;
  };
  const headers = { 'content-type': 'application/json' };
  const options = { agent: false, ...(body && { method: 'POST', headers }) };
  return new Promise<http.IncomingMessage>((resolve, reject) => {
    const request = http.request(`http://${address}${path}`, options, resolve);
    request.on('error', reject).end(body && JSON.stringify(body, inBase64));
  });
}

/** The native protocol. */
export async function sendEveryNativeRequest(address: string): Promise<void> {
  await using stream = await nativeStream(address, undefined);
  const send = (name: string, request: object): Promise<unknown> => {
    if (!waiting.includes(name)) return callNative(address, undefined, request);
    stream.post({ ...request, id: ++lastId } as never);
    return stream.ask({ type: 'progress' });
  };
  // Above those of `ask`.
  let lastId = 1000;
  const tables = { type: operations.nativeRequests, op: operations.nativeCommands };
  for (const [field, table] of Object.entries(tables)) {
    for (const [name, [, request]] of Object.entries(table)) {
      for (const variant of variantsOf({ ...request, [field]: name })) {
        await answered(
          name,
          sendLargest(variant, (largest) => send(name, largest)),
        );
      }
    }
  }
}

async function sendLargest(variant: Variant<object>, send: (request: object) => Promise<unknown>) {
  for (const bytes of nativeBytes) {
    try {
      return await send(variant(bytes));
    } catch (error) {
      if (!(error instanceof WireError) || bytes === 1) throw error;
    }
  }
  return null;
}

/** etcd's API and quorate.v1, by gRPC and as JSON. @param others methods that the caller sends */
export async function sendEveryGrpcRequest(address: string, others: readonly string[]) {
  const backend = {
    gate: { logins: {} },
    replica: { onAuthChanged: () => {} },
    clock,
  } as unknown as Backend;
  const apis: readonly (readonly [Api, typeof operations.etcdMethods])[] = [
    [quorateApi(backend, { log: silentLog }), operations.quorateMethods],
    [etcdApi(backend, {} as never), operations.etcdMethods],
  ];
  const client = new EtcdClient(address);
  using _ = { [Symbol.dispose]: () => client.close() };
  const send = async (
    [path, method]: [string, Method],
    json: string | undefined,
    request: object,
  ) => {
    const [, name = '', rest = ''] = /^(.*)\.([^.]*)$/.exec(path) ?? [];
    if (waiting.includes(basename(path))) {
      const types = [method.request, method.response] as const;
      return client.open(rest, types, { name, isUnary: true }).send(request);
    }
    await answered(path, callGrpc(client, [path, method], request));
    if (json)
      await answered(
        json,
        sendHttp(address, json, request).then((it) => it.destroy()),
      );
  };
  for (const [{ services, jsonPaths }, rows] of apis) {
    for (const [service, methods] of Object.entries(services)) {
      for (const [name, method] of Object.entries(methods)) {
        if (others.includes(name)) continue;
        const path = `${service}/${name}`;
        const json = Object.keys(jsonPaths).find((one) => jsonPaths[one] === path);
        const request = service.startsWith('grpc.') ? {} : rows[name]?.[1];
        assert.ok(request !== undefined, `${path} has no request`);
        for (const variant of variantsOf(request).map((each) => each(grpcBytes))) {
          await send([path, method], json, variant);
        }
      }
    }
  }
}

/** ZooKeeper's protocol. A server may answer by closing the connection. */
export async function sendEveryZooKeeperRequest(address: string): Promise<void> {
  for (const [op, [, request]] of Object.entries(operations.zooKeeperRequests)) {
    for (const variant of variantsOf({ data: '', ...request })) {
      const client = await ZkClient.connect(address, { timeoutMillis: 4000 });
      assert.ok(client.session !== null, `a session for ${op}`);
      await answered(op, client.call({ ...variant(zooKeeperBytes), op } as Request));
      client.close();
    }
  }
}
