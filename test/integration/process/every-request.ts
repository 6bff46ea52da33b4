/**
 * Sends every kind of request of every protocol, with each of its texts, bytes and lists in turn as
 * long as the protocol allows. The requests are those of the table of permissions, which is
 * complete. Most are rejected, but each must be answered.
 */

import * as http from 'node:http';
import { basename } from 'node:path';
import * as assert from 'uvu/assert';
import { etcdApi } from '../../../src/addons/etcd/front/etcd-api.ts';
import { commandBytesMax } from '../../../src/core/base/limits.ts';
import { silentLog } from '../../../src/core/base/log.ts';
import { nodeClock as clock } from '../../../src/core/base/node-clock.ts';
import { decode } from '../../../src/core/wire/protobuf.ts';
import type { Api, Backend } from '../../../src/service/api/common/api.ts';
import type { Method } from '../../../src/service/api/grpc/methods.ts';
import { quorateApi } from '../../../src/service/api/quorate/quorate-api.ts';
import { batchRecordsMax, keyBytesMax } from '../../../src/service/model/limits.ts';
import { sample } from '../../soak.ts';
import {
  callBatch,
  callGrpc,
  jsonOf,
  openBatch,
  requestBytes,
} from '../../support/access/callers.ts';
import * as operations from '../../support/access/operations.ts';
import { call } from '../../support/api/batch-line.ts';
import { EtcdClient } from '../../support/etcd/etcd-client.ts';
import { within } from '../../support/process/servers.ts';
import { ZkClient } from '../../support/zookeeper/zk-client.ts';
import type { Request } from '../../support/zookeeper/zk-codec.ts';

/** A little below the limits of etcd's requests and of ZooKeeper's, bytes. */
const grpcBytes = 1_570_000;
const zooKeeperBytes = 1_048_000;

/** The limits of the fields in a batch: of commands, keys, the policy, and several names. */
const batchBytes = [commandBytesMax - 1024, 255, keyBytesMax, 4096, 128];

const backend = {
  authorizer: { logins: {} },
  replica: { onAuthChanged: () => {}, onMemberRequest: () => {} },
  clock,
} as unknown as Backend;

/** These answer only when their name has data, so a later request shows that they were read. */
const waiting = ['Observe', 'Follow', 'FollowPrefix', 'AwaitGroup'];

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
    // These fields say what a request of ZooKeeper is.
    const ofField = name === 'op' || name === 'type' ? [] : enlargementsOf(field);
    return ofField.map((enlarged) => (bytes: number) => ({ ...value, [name]: enlarged(bytes) }));
  });
}

/** The request itself, and its enlargements. Only a soak sends more than the last. */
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
  const headers = { 'content-type': 'application/json' };
  const options = { agent: false, ...(body && { method: 'POST', headers }) };
  return new Promise<http.IncomingMessage>((resolve, reject) => {
    const request = http.request(`http://${address}${path}`, options, resolve);
    request.on('error', reject).end(body && jsonOf(body));
  });
}

/** quorate.v1 in a batch, and its writes also in a session. */
export async function sendEveryBatchedRequest(address: string): Promise<void> {
  const service = quorateApi(backend, { log: silentLog }).services['quorate.v1.Quorate'] ?? {};
  const send = async (method: string, request: Uint8Array, isWrite: boolean): Promise<void> => {
    if (!waiting.includes(method)) {
      await callBatch(address, undefined, { method, request }, isWrite);
      return;
    }
    await using line = await openBatch(address, undefined);
    line.say({ id: 1, method, request, credit: 1000 });
    await line.ask(call(0, 'status'));
    line.say({ id: 1, cancel: true });
  };
  for (const [name, method] of Object.entries(service)) {
    const request = operations.quorateMethods[name]?.[1] ?? assert.unreachable(name) ?? {};
    for (const variant of 'handle' in method ? variantsOf(request) : []) {
      for (const bytes of sample(batchBytes.slice(0, 2), batchBytes)) {
        await answered(name, send(name, requestBytes(name, variant(bytes)), 'write' in method));
      }
    }
  }
}

/** etcd's API and quorate.v1, by gRPC and as JSON. @param others methods that the caller sends */
export async function sendEveryGrpcRequest(address: string, others: readonly string[]) {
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
    const isOwn = path.startsWith('quorate.');
    const message = isOwn
      ? (decode(method.request, requestBytes(basename(path), request)) as object)
      : request;
    if (waiting.includes(basename(path))) {
      const types = [method.request, method.response] as const;
      return client.open(rest, types, { name, isUnary: true }).send(message);
    }
    await answered(path, callGrpc(client, [path, method], message));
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
