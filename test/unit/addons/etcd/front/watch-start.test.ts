/**
 * A watch at a server that is behind, and cannot catch up.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { EtcdContext } from '../../../../../src/addons/etcd/front/etcd-context.ts';
import { watchService } from '../../../../../src/addons/etcd/front/watch-service.ts';
import type { Call, StreamMethod } from '../../../../../src/service/api/grpc/methods.ts';

const nothing = (): void => undefined;

test('a server that cannot catch up begins no watch, and sends the client to another', () => {
  const context = {
    replica: { watches: () => ({ stop: nothing }), onAuthChanged: () => nothing },
    local: {
      isCurrent: false,
      catchUp: (answer: (error: object) => void) => answer({ code: 'NO_LEADER' }),
    },
  };
  const sent: object[] = [];
  const send = (response: object): number => sent.push(response);
  const call = { send, fail: send, onDrained: nothing, setPaused: nothing };
  const method = watchService(context as unknown as EtcdContext).watch as unknown as StreamMethod;
  method.open(call as unknown as Call<never>).message({ create_request: {} } as never);
  // After `no leader`, Go's client would give up its watches.
  assert.equal(sent, [{ code: 14, message: 'etcdserver: server stopped' }]);
});

test.run();
