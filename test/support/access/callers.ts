/**
 * Makes one call on each interface, and tells whether the server has allowed it. A call that fails
 * for another reason than its user was allowed.
 */

import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { nodeClock } from '../../../src/core/base/node-clock.ts';
import type { Method } from '../../../src/service/api/grpc/methods.ts';
import { bytesOf } from '../../../src/service/api/http/json-messages.ts';
import { createClientDialer } from '../../../src/service/client/connection/client-dialer.ts';
import { descriptors } from '../../../src/service/proto/descriptors.ts';
import { BatchLine, call as batched } from '../api/batch-line.ts';
import type { EtcdClient } from '../etcd/etcd-client.ts';
import type { ZkClient } from '../zookeeper/zk-client.ts';
import type { Request } from '../zookeeper/zk-codec.ts';

/** The errors of all interfaces for a missing login or permission. */
const denial =
  /UNAUTHENTICATED|LOGIN_EXPIRED|PERMISSION_DENIED|user name is empty|invalid auth token|permission denied/;

/** JSON with bytes as base64. */
export function jsonOf(request: object): string {
  return JSON.stringify(request, function (this: Record<string, unknown>, name, part: unknown) {
    const given = this[name];
    return given instanceof Uint8Array ? given.toBase64() : part;
  });
}

/** Encodes a request of `quorate.v1` that has the form of its JSON. */
export function requestBytes(name: string, request: object): Uint8Array {
  const all = descriptors().getService('quorate.v1.Quorate')?.methods;
  const type = all?.find((method) => method.name === name)?.input;
  return bytesOf(type as never, JSON.parse(jsonOf(request)), { bytesAs: 'base64', isStrict: true });
}

/** A batch of a client without the secret. It is closed at the end of a block. */
export async function openBatch(address: string, token: string | undefined) {
  const dialer = createClientDialer({}, { clock: nodeClock });
  const line = new BatchLine(await dialer.dial(address, AbortSignal.timeout(60_000)));
  if (token !== undefined) line.post({ login: { $case: 'token', value: token } });
  return Object.assign(line, { [Symbol.asyncDispose]: () => dialer.stop() });
}

/** A call in a batch. @param inSession a client that may not open one guesses its number */
export async function callBatch(
  address: string,
  token: string | undefined,
  one: { readonly method: string; readonly request: Uint8Array },
  inSession = false,
) {
  await using line = await openBatch(address, token);
  const opened = inSession ? await line.ask(batched(0, 'openSession')) : null;
  const session = opened === null ? 0 : (opened.response?.session ?? 1);
  const tag = { session, sequence: 1, acknowledgedBelow: 1 };
  const { id, error } = await line.ask({ ...one, ...tag, credit: 1 });
  line.say({ id, cancel: true });
  return !denial.test(error?.code ?? '');
}

/** @param path such as `etcdserverpb.KV/Put` */
export async function callGrpc(
  client: EtcdClient,
  [path, method]: readonly [string, Method],
  request: object,
) {
  const [, name = '', rest = ''] = /^(.*)\.([^.]*)$/.exec(path) ?? [];
  const call = client.open(rest, [method.request, method.response], {
    name,
    isUnary: 'handle' in method,
  });
  call.send(request);
  const first = await call.next();
  call.close();
  // A watch of etcd is rejected in a message.
  if (first !== null)
    return !denial.test(String((first as { cancel_reason?: string }).cancel_reason));
  const { code, error } = await call.answer;
  return code !== 7 && code !== 16 && !denial.test(error);
}

/** A request by HTTP. @param body undefined: it is a GET */
export async function callHttp(url: string, authorization: string | undefined, body?: object) {
  const headers = { 'content-type': 'application/json', ...(authorization && { authorization }) };
  const response = await fetch(url, {
    headers,
    ...(body && { method: 'POST', body: jsonOf(body) }),
  });
  const input = Readable.fromWeb(response.body as never);
  const { value: line = '' } = await createInterface({ input })[Symbol.asyncIterator]().next();
  input.destroy();
  return response.status !== 401 && response.status !== 403 && !denial.test(line);
}

/** A request of ZooKeeper. */
export async function callZooKeeper(client: ZkClient, request: Request): Promise<boolean> {
  const { error, parts = [] } = await client.call(request);
  if (error === -4) throw new Error(`${request.op}: the connection is lost`);
  // These have no error. They only send no event for the change that the client has missed.
  if (request.op.startsWith('setWatches')) return client.events.splice(0).length > 0;
  // NoAuth and ReconfigDisabled.
  return ![{ error }, ...parts].some((part) => part.error === -102 || part.error === -123);
}
