/**
 * Makes one call on each interface, and tells whether the server has allowed it. A call that fails
 * for another reason than its user was allowed.
 */

import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import type { Method } from '../../src/grpc/methods.js';
import type { Command, Reply } from '../../src/machine/commands/commands.js';
import { nodeClock } from '../../src/transport/api/node-clock.js';
import { createClientDialer } from '../../src/transport/clients/client-dialer.js';
import { decodeReply, encodeRequest } from '../../src/wire/client/client-codec.js';
import type { ClientReply, ClientRequest } from '../../src/wire/client/client-messages.js';
import { encodeCommand } from '../../src/wire/log/command-codec.js';
import type { EtcdClient } from '../etcd/etcd-client.js';
import type { ZkClient } from '../zookeeper/zk-client.js';
import type { Request } from '../zookeeper/zk-codec.js';

/** The errors of all interfaces for a missing login or permission. */
const denial =
  /UNAUTHENTICATED|LOGIN_EXPIRED|PERMISSION_DENIED|can send this|cannot send this|user name is empty|invalid auth token|permission denied/;

/** A stream of the native protocol, without the secret. It is closed at the end of a block. */
export async function nativeStream(address: string, token: string | undefined) {
  const dialer = createClientDialer({}, { clock: nodeClock });
  const stream = await dialer.dial(address, AbortSignal.timeout(60_000));
  const waiting = new Map<number, (reply: ClientReply) => void>();
  stream.onFrames((frames) => {
    for (const reply of frames.map(decodeReply)) waiting.get(reply.id)?.(reply);
  });
  const closed = new Promise<string>((resolve) => stream.onClose(resolve));
  const post = (request: ClientRequest): void => void stream.send([encodeRequest(request)]);
  if (token !== undefined) post({ type: 'login', id: 0, login: { token } });
  const ask = (request: object): Promise<ClientReply> =>
    new Promise((resolve, reject) => {
      const id = waiting.size + 1;
      waiting.set(id, resolve);
      void closed.then((reason) => reject(new Error(reason)));
      post({ ...request, id } as ClientRequest);
    });
  /** @returns the reply of the machine, or that of the server if it has refused the command */
  const execute = async (command: Command): Promise<Reply | ClientReply> => {
    const reply = await ask({ type: 'command', command: encodeCommand(command) });
    return reply.type === 'commandReply' ? reply.reply : reply;
  };
  return { post, ask, execute, closed, [Symbol.asyncDispose]: () => dialer.stop() };
}

/** @param request a request without its id, or a command without its tag */
export async function callNative(address: string, token: string | undefined, request: object) {
  await using stream = await nativeStream(address, token);
  let reply: object;
  if ('op' in request && typeof request.op === 'string') {
    const opened = await stream.execute({ op: 'registerSession' });
    const session = 'session' in opened ? opened.session : 1;
    const tag = { session, sequence: 1, acknowledgedBelow: 1 };
    reply = await stream.execute({ ...request, tag, session } as unknown as Command);
  } else reply = await stream.ask(request);
  return !denial.test(JSON.stringify(reply, (_, part) => (typeof part === 'bigint' ? 0 : part)));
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
  // A watch of etcd is refused in a message.
  if (first !== null)
    return !denial.test(String((first as { cancel_reason?: string }).cancel_reason));
  const { code, error } = await call.answer;
  return code !== 7 && code !== 16 && !denial.test(error);
}

/** A request by HTTP. @param body undefined: it is a GET */
export async function callHttp(url: string, authorization: string | undefined, body?: object) {
  const toJson = (_: string, part: unknown) =>
    part instanceof Uint8Array ? Buffer.from(part).toString('base64') : part;
  const headers = { 'content-type': 'application/json', ...(authorization && { authorization }) };
  const response = await fetch(url, {
    headers,
    ...(body && { method: 'POST', body: JSON.stringify(body, toJson) }),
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
