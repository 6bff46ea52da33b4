/**
 * A front end behind real TLS, whose method `Batch` only counts the values of the puts that it
 * gets. It sends one empty message at the start, and throws for a put with a key.
 */

import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { connect as connectTls, createServer as listenTls } from 'node:tls';
import * as assert from 'uvu/assert';
import { silentLog } from '../../../src/core/base/log.ts';
import { nodeClock } from '../../../src/core/base/node-clock.ts';
import { clientTls, offerOf } from '../../../src/core/transport/network/client-encryption.ts';
import { PutRequest } from '../../../src/proto/generated/etcdserverpb/kv.ts';
import { ClientMemory } from '../../../src/service/api/admission/client-memory.ts';
import type { Call, ClientPath, Method } from '../../../src/service/api/grpc/methods.ts';
import { GrpcFront } from '../../../src/service/api/http/grpc-front.ts';
import { nodeLogins } from '../../../src/service/server/auth/node-logins.ts';
import type { ReplicaApi } from '../../../src/service/serving/api.ts';

/** Connects to such a front. @param protocol for ALPN */
export async function streamFront(protocol: string, client: Partial<ClientPath> = {}) {
  const seen = { call: null as Call<PutRequest> | null, bytes: 0, isFlood: false, cancels: 0 };
  const Batch: Method = {
    request: PutRequest,
    response: PutRequest,
    login: { isValid: () => true, check: () => undefined },
    open: (call) => {
      seen.call = call as Call<PutRequest>;
      call.send({} as never);
      return {
        message: ({ key, value }: PutRequest) => {
          assert.is(key.length, 0, 'an error in our code');
          seen.bytes += value.length;
        },
        ended: () => call.end(),
        cancelled: () => {
          seen.cancels += 1;
        },
      };
    },
  };
  const shared = { clock: nodeClock, log: silentLog };
  const memory = new ClientMemory(nodeClock);
  const front = new GrpcFront({
    ...{ ...shared, memory, hostNames: [] },
    logins: nodeLogins({ tokenTtl: 1, bcryptCost: 4 }, shared),
    apis: () => [{ services: { 'quorate.v1.Quorate': { Batch } }, jsonPaths: {}, isStrict: false }],
  });
  front.serve({ readKeys: () => undefined, leaderless: () => null } as unknown as ReplicaApi);
  const [tls, offer] = [{ ...clientTls, ALPNProtocols: [protocol] }, offerOf(null)];
  const listener = listenTls({ ...tls, pskCallback: () => offer.psk }, (socket) => {
    socket.on('flood', () => Object.assign(seen, { isFlood: true }));
    front.accept(socket, { isOnThisHost: true, usesTls: true, ...client });
    listener.close();
  }).listen(0, '127.0.0.1');
  await once(listener, 'listening');
  const { port } = listener.address() as AddressInfo;
  const own = { pskCallback: () => offer, checkServerIdentity: () => undefined };
  const socket = connectTls({ host: '127.0.0.1', port, ...tls, ...own });
  await once(socket, 'secureConnect');
  assert.is(socket.alpnProtocol, protocol);
  return { front, memory, socket, seen };
}
