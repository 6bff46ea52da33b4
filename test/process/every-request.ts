/**
 * Sends every kind of request of every protocol, with each of its texts and bytes in turn as long
 * as the protocol allows. The requests are those of the table of permissions, which is complete.
 * Most are rejected, but each must be answered.
 */

import * as assert from 'uvu/assert';
import { keyBytesMax } from '../../src/base/limits.js';
import { etcdApi } from '../../src/front/etcd/etcd-api.js';
import type { Api, Backend } from '../../src/front/grpc/api.js';
import { quorateApi } from '../../src/front/quorate/quorate-api.js';
import { nodeClock as clock } from '../../src/transport/api/node-clock.js';
import { callGrpc, callHttp, callNative } from '../access/callers.js';
import * as operations from '../access/operations.js';
import { EtcdClient } from '../etcd/etcd-client.js';
import { text } from '../machine/fixtures.js';
import { ZkClient } from '../zookeeper/zk-client.js';
import type { Request } from '../zookeeper/zk-codec.js';
import { within } from './servers.js';

/** A little below the limits of etcd's requests and of ZooKeeper's, bytes. */
const grpcBytes = 1_570_000;
const zooKeeperBytes = 1_048_000;

/** These answer only when their name has data, and no name of that length has any. */
const waiting = ['Observe', 'Follow', 'awaitGroup', 'watch'];

/** The request itself, and one for each of its fields that can be enlarged. */
function variantsOf(request: object, bytes: number, texts: boolean): readonly object[] {
  const enlarged = Object.entries(request).flatMap(([name, value]): object[] => {
    if (value instanceof Uint8Array) return [{ ...request, [name]: text('k'.repeat(bytes)) }];
    if (typeof value !== 'string' || !texts) return [];
    return [{ ...request, [name]: value.padEnd(bytes, 'k') }];
  });
  return [request, ...enlarged];
}

function answered(name: string, call: Promise<unknown>): Promise<unknown> {
  return within(120_000, `an answer to ${name}`, call);
}

/** The native protocol. Its texts have short limits, which the encoder enforces. */
export async function sendEveryNativeRequest(address: string): Promise<void> {
  const tables = { type: operations.nativeRequests, op: operations.nativeCommands };
  for (const [field, table] of Object.entries(tables)) {
    for (const [name, [, request]] of Object.entries(table)) {
      if (waiting.includes(name)) continue;
      for (const variant of variantsOf(request, keyBytesMax, false)) {
        await answered(name, callNative(address, undefined, { ...variant, [field]: name }));
      }
    }
  }
}

/** etcd's API and quorate.v1, by gRPC and as JSON. @param others methods that the caller sends */
export async function sendEveryGrpcRequest(address: string, others: readonly string[]) {
  const backend = { gate: {}, clock } as Backend;
  const apis: readonly (readonly [Api, typeof operations.etcdMethods])[] = [
    [quorateApi(backend, 1), operations.quorateMethods],
    [etcdApi(backend, {} as never), operations.etcdMethods],
  ];
  const client = new EtcdClient(address);
  using _ = { [Symbol.dispose]: () => client.close() };
  for (const [{ services, jsonPaths }, rows] of apis) {
    for (const [service, methods] of Object.entries(services)) {
      for (const [name, method] of Object.entries(methods)) {
        if (waiting.includes(name) || others.includes(name)) continue;
        const path = `${service}/${name}`;
        const json = Object.keys(jsonPaths).find((one) => jsonPaths[one] === path);
        const request = service.startsWith('grpc.') ? {} : rows[name]?.[1];
        assert.ok(request !== undefined, `${path} has no request`);
        for (const variant of variantsOf(request, grpcBytes, true)) {
          await answered(name, callGrpc(client, [path, method], variant));
          if (json) await answered(json, callHttp(`http://${address}${json}`, undefined, variant));
        }
      }
    }
  }
}

/** ZooKeeper's protocol. A server may answer by closing the connection. */
export async function sendEveryZooKeeperRequest(address: string): Promise<void> {
  for (const [op, [, request]] of Object.entries(operations.zooKeeperRequests)) {
    for (const variant of variantsOf({ data: '', ...request }, zooKeeperBytes, true)) {
      const client = await ZkClient.connect(address, { timeoutMillis: 4000 });
      assert.ok(client.session !== null, `a session for ${op}`);
      await answered(op, client.call({ ...variant, op } as Request));
      client.close();
    }
  }
}
