/**
 * Tries every protocol of a server without credentials, as any client would.
 */

import { get } from 'node:http';
import { connect as connectSocket } from 'node:net';
import { hostOf, portOf } from '../../../src/core/base/encoding/addresses.ts';
import { RangeRequest, RangeResponse } from '../../../src/proto/generated/etcdserverpb/kv.ts';
import * as health from '../../../src/proto/generated/grpc/health/v1/health.ts';
import * as reflection from '../../../src/proto/generated/grpc/reflection/v1/reflection.ts';
import { connect } from '../../../src/service/client/connect.ts';
import { EtcdClient } from '../etcd/etcd-client.ts';
import { ZkClient } from '../zookeeper/zk-client.ts';

/** The status of a page, on a new connection. */
export function pageStatus(address: string, path: string): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    const request = get(`http://${address}${path}`, { agent: false }, (response) => {
      resolve(response.destroy().statusCode);
    });
    request.on('error', reject);
  });
}

/** Sends a four-letter word, and half-closes the connection at once, as ncat does. */
export function sendWord(address: string, word: string): Promise<string> {
  const pieces = connectSocket(portOf(address), hostOf(address)).end(word).toArray();
  return pieces.then((all) => all.join('')).catch(() => '');
}

async function post(address: string, path: string, body: object): Promise<boolean> {
  const headers = { 'content-type': 'application/json', connection: 'close' };
  const request = { method: 'POST', headers, body: JSON.stringify(body) };
  const response = await fetch(`http://${address}${path}`, request);
  await response.arrayBuffer();
  return response.ok;
}

async function grpc(address: string, call: (client: EtcdClient) => Promise<{ code: number }>) {
  const client = new EtcdClient(address);
  return (await call(client).finally(() => client.close())).code === 0;
}

const page = (path: string) => async (address: string) => (await pageStatus(address, path)) === 200;

const doors: Readonly<Record<string, (address: string) => Promise<boolean>>> = {
  json: (at) => post(at, '/v1/get', { key: 'YQ==' }),
  etcd: (at) =>
    grpc(at, (client) =>
      client.call('KV/Range', [RangeRequest, RangeResponse], { key: Uint8Array.of(1) }),
    ),
  etcdJson: (at) => post(at, '/v3/kv/range', { key: 'YQ==' }),
  health: (at) =>
    grpc(at, (client) => {
      const types = [health.HealthCheckRequest, health.HealthCheckResponse] as const;
      return client.call('Health/Check', types, {}, 'grpc.health.v1');
    }),
  reflection: (at) =>
    grpc(at, (client) => {
      const types = [reflection.ReflectionRequest, reflection.ReflectionResponse] as const;
      const method = 'ServerReflection/ServerReflectionInfo';
      return client.call(method, types, { list_services: '' }, 'grpc.reflection.v1');
    }),
  version: page('/version'),
  metrics: page('/metrics'),
  adminServer: page('/commands/stats'),
  word: async (at) => /^Connections dump/m.test(await sendWord(at, 'dump')),
  zookeeper: async (at) => {
    const client = await ZkClient.connect(at);
    const { error } = await client.call({ op: 'exists', path: '/', watch: false });
    client.close();
    return error === 0;
  },
};

/** The doors that every port for clients has. */
export const clientDoors: readonly string[] = Object.keys(doors);

/** The doors of `clientDoors` that serve this process at an address. */
export async function openDoors(address: string): Promise<string[]> {
  const open: string[] = [];
  for (const [name, serves] of Object.entries(doors)) if (await serves(address)) open.push(name);
  return open;
}

/** Whether the console shows data without a sign-in. */
export function consoleServes(address: string): Promise<boolean> {
  return post(address, '/console/Search', {});
}

/** Reads a key with the library. @returns `served`, or the message of the error */
export async function libraryResult(address: string, options: object = {}): Promise<string> {
  try {
    await using client = await connect({ targets: [address], timeoutMillis: 15_000, ...options });
    await client.get('a');
    return 'served';
  } catch (error) {
    return (error as Error).message;
  }
}
