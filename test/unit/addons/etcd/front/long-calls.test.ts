/**
 * Calls that read the whole state: they wait for their clients, let the event loop run, and always
 * release the state.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Steps } from '../../../../../src/addons/etcd/front/etcd-context.ts';
import { LongCalls } from '../../../../../src/addons/etcd/front/long-calls.ts';
import type { Call } from '../../../../../src/service/api/grpc/methods.ts';
import type { GrpcError } from '../../../../../src/service/proto/grpc/grpc-status.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

/** A call of 100 parts of 100,000 bytes. Its client reads only when it is told to. */
function begin(calls: LongCalls, stepped: () => void = () => undefined) {
  const seen = { parts: 0, status: '', isFrozen: false };
  const client = { drained: () => {}, cancelled: () => {} };
  const call = {
    isClosed: false,
    queuedBytes: 0,
    onDrained: (then: () => void) => Object.assign(client, { drained: then }),
    onCancelled: (then: () => void) => Object.assign(client, { cancelled: then }),
    end: () => finish('ok'),
    fail: ({ message }: GrpcError) => finish(message),
  };
  const finish = (status: string): void => {
    call.isClosed = true;
    seen.status = status;
  };
  function* steps(): Steps<number> {
    seen.isFrozen = true;
    try {
      for (let part = 0; part < 100; part++) yield 100_000;
    } finally {
      seen.isFrozen = false;
    }
  }
  calls.run(call as unknown as Call<never>, steps(), (bytes) => {
    call.queuedBytes += bytes;
    seen.parts += 1;
    stepped();
  });
  const read = (): void => {
    call.queuedBytes = 0;
    client.drained();
  };
  const leave = (): void => {
    finish('cancelled');
    client.cancelled();
  };
  return { seen, read, leave };
}

test('a call goes on only as fast as its client reads', () => {
  const clock = new FakeClock();
  const { seen, read } = begin(new LongCalls(clock));
  clock.settle();
  assert.is(seen.parts, 6);
  for (let round = 0; round < 16; round++) {
    clock.pass(50_000);
    read();
    clock.settle();
  }
  assert.equal([seen, clock.waiting], [{ parts: 100, status: 'ok', isFrozen: false }, 0]);
});

test('a call lets the event loop run after a few milliseconds', () => {
  const clock = new FakeClock();
  const { seen } = begin(new LongCalls(clock), () => clock.block(1));
  assert.is(seen.parts, 2);
  clock.settle();
  assert.is(seen.parts, 6);
});

test('four calls run at once, and a client that leaves or stops reading frees its place', () => {
  const clock = new FakeClock();
  const calls = new LongCalls(clock);
  const [first, second] = [begin(calls), begin(calls), begin(calls), begin(calls)];
  assert.equal(begin(calls).seen, {
    parts: 0,
    status: 'etcdserver: too many requests',
    isFrozen: false,
  });
  first.leave();
  assert.equal([first.seen.isFrozen, second.seen.isFrozen], [false, true]);
  assert.is(begin(calls).seen.parts, 6);
  clock.pass(60_000);
  assert.equal(second.seen, {
    parts: 6,
    status: 'quorate: the client has stopped reading',
    isFrozen: false,
  });
  assert.is(begin(calls).seen.parts, 6);
});

test.run();
