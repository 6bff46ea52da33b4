/**
 * Pipelined requests of HTTP/1 arrive in one turn of the event loop.
 */

import { IncomingMessage, ServerResponse } from 'node:http';
import { Socket } from 'node:net';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { ClientMemory } from '../../../../../src/service/api/admission/client-memory.ts';
import type { ClientPath } from '../../../../../src/service/api/grpc/methods.ts';
import { admit } from '../../../../../src/service/api/http/http-exchange.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

test('costly requests pause for the event loop, and those of lost clients are dropped', () => {
  const clock = new FakeClock();
  const served: number[] = [];
  clock.monotonicMillis = () => served.length * 4;
  const account = new ClientMemory(clock).open(() => assert.unreachable());
  const sockets = Array.from({ length: 6 }, () => new Socket());
  for (const [n, socket] of sockets.entries()) {
    const request = new IncomingMessage(socket);
    const response = new ServerResponse(request);
    admit({ request, response, account, client: {} as ClientPath }, { readAheadBytes: 0 }, () =>
      served.push(n),
    );
  }
  assert.equal(served, [0, 1, 2]);
  sockets[4]?.emit('close');
  clock.settle();
  assert.equal(served, [0, 1, 2, 3, 5]);
});

test('a small renewal of a client with a login overtakes the queue, and no other request', () => {
  const clock = new FakeClock();
  const memory = new ClientMemory(clock);
  const served: string[] = [];
  memory.open(() => undefined).pace(() => clock.block(50));
  const send = (name: string, bytes: number, hasPriority: boolean, hasLogin: boolean): void => {
    const account = memory.open(() => assert.unreachable());
    if (hasLogin) account.authenticate();
    const request = new IncomingMessage(new Socket());
    const exchange = { request, response: new ServerResponse(request), account };
    const admission = { readAheadBytes: bytes, hasPriority };
    admit({ ...exchange, client: {} as ClientPath }, admission, () => served.push(name));
  };
  send('put', 10, false, true);
  send('large', 10_000, true, true);
  send('stranger', 10, true, false);
  send('renewal', 10, true, true);
  clock.settle();
  assert.equal(served, ['renewal', 'put', 'large', 'stranger']);
});

test.run();
