/**
 * The minimal client of etcd: puts and ranges as unary calls, encoded by hand. Keys are made before
 * the load, so that a call is a copy of bytes and no more.
 */

import { randomInt } from 'node:crypto';
import { type ClientOptions, directoryKey, keys, type LoadClient } from '../load-client.ts';
import { decodeFields, encodeFields } from './protobuf.ts';
import { UnaryCalls } from './unary-calls.ts';

const putPath = '/etcdserverpb.KV/Put';
const rangePath = '/etcdserverpb.KV/Range';
const txnPath = '/etcdserverpb.KV/Txn';
const statusPath = '/etcdserverpb.Maintenance/Status';
const watchPath = '/etcdserverpb.Watch/Watch';

const directory = encodeFields([
  [1, '/directory/'],
  [2, '/directory0'],
]);

const names = Array.from({ length: keys }, (_, n) => encodeFields([[1, `key ${n}`]]));
const serializable = encodeFields([[7, 1]]);
const linearizableRanges = names;
const serializableRanges = names.map((name) => Buffer.concat([name, serializable]));

/** Connects to the first target. */
export async function connectEtcd(options: ClientOptions): Promise<LoadClient> {
  const calls = new UnaryCalls(options.targets[0] as string, options.closed, options);
  const closing = new AbortController();
  const putOf = (key: number, value: Uint8Array): Buffer =>
    Buffer.concat([names[key] as Uint8Array, encodeFields([[2, value]])]);
  const put = (key: number, value: Uint8Array): Promise<Buffer> =>
    called(calls, putPath, putOf(key, value));
  // A transaction without conditions: what it does if they hold are puts.
  const putAll = (puts: readonly Uint8Array[]): Promise<Buffer> =>
    called(calls, txnPath, encodeFields(puts.map((one) => [2, encodeFields([[2, one]])])));
  await called(calls, rangePath, serializableRanges[0] as Uint8Array);
  return {
    put,
    get: async (key, isLinearizable) => {
      const ranges = isLinearizable ? linearizableRanges : serializableRanges;
      return (await called(calls, rangePath, ranges[key] as Uint8Array)).length;
    },
    lock: () => keptAlive(calls, closing.signal),
    directory: {
      put: (key, value) => called(calls, putPath, directoryPut(key, value)),
      putAll: (all, value) => putAll(all.map((key) => directoryPut(key, value))),
      list: async () => (await called(calls, rangePath, directory)).length,
      watch: (changed) => watched(calls, changed),
    },
    close: async () => {
      closing.abort();
      calls.close();
    },
  };
}

/** Grants a lease of 10 s, and renews it three times as often, as etcd's own client does.
 * @returns a signal that is aborted when no renewal has been answered for that long */
async function keptAlive(calls: UnaryCalls, closing: AbortSignal): Promise<AbortSignal> {
  const [ttlMillis, id, lost] = [10_000, randomInt(1, 2 ** 30), new AbortController()];
  await called(
    calls,
    '/etcdserverpb.Lease/LeaseGrant',
    encodeFields([
      [1, ttlMillis / 1000],
      [2, id],
    ]),
  );
  const expiry = setTimeout(() => lost.abort(), ttlMillis);
  const renewed = (reply: Buffer) => decodeFields(reply).has(3) && expiry.refresh();
  const renewals = setInterval(() => {
    const request = encodeFields([[1, id]]);
    called(calls, '/etcdserverpb.Lease/LeaseKeepAlive', request).then(renewed, () => {});
  }, ttlMillis / 3);
  closing.addEventListener('abort', () => clearInterval(renewals));
  return lost.signal;
}

function directoryPut(key: number, value: Uint8Array): Uint8Array {
  return encodeFields([
    [1, directoryKey(key)],
    [2, value],
  ]);
}

/** How a server of etcd stands. */
export interface EtcdStatus {
  readonly self: bigint;
  /** 0: it knows none. */
  readonly leader: bigint;
  readonly raftIndex: number;
  readonly term: number;
  readonly appliedIndex: number;
}

/** Asks one server. */
export async function etcdStatus(address: string, ca?: string): Promise<EtcdStatus> {
  const reply = await callOnce({ address, ca }, statusPath, new Uint8Array(0));
  const fields = decodeFields(reply);
  const header = decodeFields(fields.get(1) as Uint8Array);
  const number = (value: Uint8Array | bigint | undefined): bigint =>
    typeof value === 'bigint' ? value : 0n;
  return {
    self: number(header.get(2)),
    leader: number(fields.get(4)),
    raftIndex: Number(number(fields.get(5))),
    term: Number(number(fields.get(6))),
    appliedIndex: Number(number(fields.get(7))),
  };
}

/** Makes a server a member, which is to be started next. @param peer its URL for other members. */
export async function etcdAddMember(address: string, peer: string): Promise<void> {
  await callOnce({ address }, '/etcdserverpb.Cluster/MemberAdd', encodeFields([[1, peer]]));
}

/** One call on a connection of its own. */
async function callOnce(
  { address, ca }: { readonly address: string; readonly ca?: string | undefined },
  path: string,
  message: Uint8Array,
): Promise<Buffer> {
  const calls = new UnaryCalls(address, () => {}, { ca });
  try {
    return await called(calls, path, message);
  } finally {
    calls.close();
  }
}

/** Watches the directory in a call of its own. The first message confirms the watch. */
function watched(calls: UnaryCalls, changed: () => void): Promise<void> {
  let isCreated = false;
  return new Promise((resolve, reject) => {
    const told = (error: Error | null): void => {
      if (error !== null) reject(error);
      else if (isCreated) changed();
      else resolve();
      isCreated = true;
    };
    calls.call(watchPath, encodeFields([[1, directory]]), told, true);
  });
}

/** One unary call. Rejects if it fails. */
export function called(calls: UnaryCalls, path: string, message: Uint8Array): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    calls.call(path, message, (error, reply) => {
      if (error === null) resolve(reply);
      else reject(error);
    });
  });
}
