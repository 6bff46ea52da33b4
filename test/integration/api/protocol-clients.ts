/**
 * A plain client for each protocol, all with the same calls. For admission.long.test.ts.
 */

import { connect as connectHttp2 } from 'node:http2';
import { createConnection } from 'node:net';
import { gzipSync } from 'node:zlib';
import { hostOf, portOf } from '../../../src/core/base/encoding/addresses.ts';
import { decode, encode } from '../../../src/core/wire/protobuf.ts';
import * as etcd from '../../../src/proto/generated/etcdserverpb/kv.ts';
import * as v1 from '../../../src/proto/generated/quorate/v1/quorate.ts';
import { u32 } from '../../support/api/http2-frames.ts';
import { ZkClient } from '../../support/zookeeper/zk-client.ts';

/** A user. Its password is `NAME's`. */
export interface Login {
  readonly name: string;
  readonly token: string;
}

/** One connection. Calls do not wait for each other. */
export interface ProtocolClient {
  /** Writes the new key `/KEY`. @returns whether that has succeeded */
  put(key: string, value: string): Promise<boolean>;
  /** @returns the length of the answer; 0: it has failed */
  get(key: string): Promise<number>;
  /** While it is paused, it reads no answers. */
  setPaused(isPaused: boolean): void;
  close(): void;
}

type Connect = (address: string, login: Login | null) => ProtocolClient | Promise<ProtocolClient>;

const keyOf = (key: string): Buffer => Buffer.from(`/${key}`);

function framed(message: Uint8Array, isPacked = false): Buffer {
  const bytes = isPacked ? gzipSync(message) : message;
  return Buffer.concat([Uint8Array.of(Number(isPacked), ...u32(bytes.length)), bytes]);
}

function http2(address: string, headers: object) {
  const session = connectHttp2(`http://${address}`, { maxSessionMemory: 1000 });
  session.on('error', () => undefined);
  const streams = new Set<{ pause(): unknown; resume(): unknown }>();
  let isPaused = false;
  const open = (path: string, onData: (bytes: Buffer) => void, more = {}) => {
    const stream = session.request({ ':method': 'POST', ':path': path, ...headers, ...more });
    streams.add(stream.on('error', () => undefined).on('data', onData));
    if (isPaused) stream.pause();
    return stream;
  };
  const call = (path: string, body: Buffer | string, more = {}) =>
    new Promise<number>((resolve) => {
      let [bytes, isOk] = [0, false];
      const stream = open(path, ({ length }) => (bytes += length), more);
      stream.on('response', (got) => {
        isOk = got[':status'] === 200 && got['content-type'] === 'application/json';
      });
      stream.on('trailers', (got) => {
        isOk = got['grpc-status'] === '0';
      });
      stream.on('close', () => resolve(isOk ? bytes : 0)).end(body);
    });
  const setPaused = (wanted: boolean): void => {
    isPaused = wanted;
    for (const stream of streams) wanted ? stream.pause() : stream.resume();
  };
  return { open, call, setPaused, close: () => session.destroy() };
}

const grpcType = { 'content-type': 'application/grpc', 'grpc-encoding': 'gzip' };
const authorization = (login: Login | null) => (login ? { authorization: login.token } : {});

const methods = {
  etcd: {
    put: ['/etcdserverpb.KV/Put', etcd.PutRequest],
    get: ['/etcdserverpb.KV/Range', etcd.RangeRequest],
  },
  v1: {
    put: ['/quorate.v1.Quorate/Put', v1.PutRequest],
    get: ['/quorate.v1.Quorate/Get', v1.GetRequest],
  },
} as const;

function grpc({ put, get }: (typeof methods)['etcd' | 'v1'], isPacked: boolean): Connect {
  return (address, login) => {
    const connection = http2(address, { ...grpcType, ...authorization(login) });
    const call = ([path, type]: typeof put | typeof get, request: object) =>
      connection.call(path, framed(encode(type as never, request as never), isPacked));
    return {
      ...connection,
      put: async (key, value) =>
        (await call(put, { key: keyOf(key), value: Buffer.from(value) })) > 0,
      get: (key) => call(get, { key: keyOf(key) }),
    };
  };
}

/** As the library, it sends its calls right behind its password. */
function batch(isPacked: boolean): Connect {
  return (address, login) => {
    const connection = http2(address, grpcType);
    const waiting = new Map<number, (bytes: number) => void>();
    let rest = Buffer.alloc(0);
    const stream = connection.open('/quorate.v1.Quorate/Batch', (bytes) => {
      rest = Buffer.concat([rest, bytes]);
      while (rest.length >= 5 && rest.length >= 5 + rest.readUInt32BE(1)) {
        const end = 5 + rest.readUInt32BE(1);
        const { results } = decode(v1.BatchResponse, rest.subarray(5, end));
        for (const { id, otherIds, error, response } of results) {
          for (const one of [id, ...otherIds]) waiting.get(one)?.(error ? 0 : response.length);
        }
        rest = rest.subarray(end);
      }
    });
    const closed = new Promise<number>((resolve) => stream.on('close', () => resolve(0)));
    const user = { name: login?.name, password: `${login?.name}'s` };
    if (login)
      stream.write(framed(encode(v1.BatchRequest, { login: { $case: 'user', value: user } })));
    const call = (method: string, request: Uint8Array): Promise<number> => {
      const id = waiting.size + 1;
      stream.write(framed(encode(v1.BatchRequest, { calls: [{ id, method, request }] }), isPacked));
      return Promise.race([closed, new Promise<number>((resolve) => waiting.set(id, resolve))]);
    };
    return {
      ...connection,
      put: async (key, value) =>
        (await call('Put', encode(v1.PutRequest, { key: keyOf(key), value: Buffer.from(value) }))) >
        0,
      get: (key) => call('Get', encode(v1.GetRequest, { key: keyOf(key) })),
    };
  };
}

/** Sends its requests one behind the other, without waiting. */
function http1(address: string, headers: object) {
  const socket = createConnection(portOf(address), hostOf(address)).on('error', () => undefined);
  const waiting: ((bytes: number) => void)[] = [];
  let [head, missing, result] = ['', 0, 0];
  socket.on('data', (bytes: Buffer) => {
    for (let at = 0; at < bytes.length;) {
      if (missing > 0) {
        const taken = Math.min(missing, bytes.length - at);
        [at, missing] = [at + taken, missing - taken];
        if (missing === 0) waiting.shift()?.(result);
        continue;
      }
      head += String.fromCharCode(bytes[at++] as number);
      if (!head.endsWith('\r\n\r\n')) continue;
      missing = Number(/content-length: (\d+)/.exec(head)?.[1] ?? Number.POSITIVE_INFINITY);
      [result, head] = [head.startsWith('HTTP/1.1 200') ? missing : 0, ''];
    }
  });
  const closed = new Promise<number>((resolve) => socket.on('close', () => resolve(0)));
  const call = (path: string, body: string, more = {}): Promise<number> => {
    const all = Object.entries({ host: 'localhost', ...headers, ...more });
    const lines = all.map(([name, value]) => `${name}: ${value}\r\n`).join('');
    socket.write(`POST ${path} HTTP/1.1\r\n${lines}\r\n${body}`);
    return Promise.race([closed, new Promise<number>((resolve) => waiting.push(resolve))]);
  };
  const setPaused = (isPaused: boolean): void => void (isPaused ? socket.pause() : socket.resume());
  return { call, setPaused, close: () => void socket.destroy() };
}

type JsonRequest = readonly [path: string, body: object];

const gateway = {
  put: (key: string, value: string): JsonRequest => ['/v1/put?text', { key, value }],
  get: (key: string): JsonRequest => ['/v1/get?text', { key }],
};

const page: typeof gateway = {
  put: (key, value) => ['/console/Txn?text', { success: [{ put: { key, value } }] }],
  get: (key) => ['/console/Get?text', { key }],
};

function json(http: typeof http1 | typeof http2, { put, get }: typeof gateway): Connect {
  return (address, login) => {
    const connection = http(address, {
      'content-type': 'application/json',
      ...authorization(login),
    });
    const call = ([path, request]: JsonRequest): Promise<number> => {
      const body = JSON.stringify(request);
      return connection.call(path, body, { 'content-length': Buffer.byteLength(body) });
    };
    return {
      ...connection,
      put: async (key, value) => (await call(put(`/${key}`, value))) > 0,
      get: (key) => call(get(`/${key}`)),
    };
  };
}

const zooKeeper: Connect = async (address, login) => {
  const socket = createConnection(portOf(address), hostOf(address));
  const client = await ZkClient.connect(socket);
  if (login)
    void client.call({ op: 'auth', scheme: 'digest', data: `${login.name}:${login.name}'s` });
  return {
    put: async (key, data) =>
      (await client.call({ op: 'create', path: `/${key}`, data })).error === 0,
    get: async (key) => (await client.call({ op: 'getData', path: `/${key}` })).data?.length ?? 0,
    setPaused: (isPaused) => void (isPaused ? socket.pause() : socket.resume()),
    close: () => client.close(),
  };
};

/** By name. A new protocol needs a row. */
export const protocols: Readonly<Record<string, Connect>> = {
  etcd: grpc(methods.etcd, false),
  'etcd, packed': grpc(methods.etcd, true),
  'quorate.v1': grpc(methods.v1, false),
  Batch: batch(false),
  'Batch, packed': batch(true),
  'JSON over HTTP/1.1': json(http1, gateway),
  'JSON over HTTP/2': json(http2, gateway),
  console: json(http2, page),
  ZooKeeper: zooKeeper,
};
