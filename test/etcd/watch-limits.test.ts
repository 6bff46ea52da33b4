/**
 * The memory of etcd's watches is limited, and no watch misses an event because of that.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { type Guard, serviceOf } from '../../src/api/base/guarded-calls.js';
import { type Account, ClientMemory } from '../../src/base/client-memory.js';
import { mebibyte } from '../../src/base/units.js';
import type { EtcdContext } from '../../src/compat/etcd/etcd-context.js';
import { watchService } from '../../src/compat/etcd/watch-service.js';
import { WatchDefinition, type WatchResponse } from '../../src/generated/etcdserverpb/kv.js';
import type { GrpcError } from '../../src/grpc/grpc-status.js';
import type { Call, StreamMethod } from '../../src/grpc/methods.js';
import type { Writable } from '../../src/grpc/protobuf.js';
import type { WatchListener } from '../../src/replica/api.js';
import { put, txn } from '../machine/key-ops.js';
import { WatchStage } from '../replica/watch-stage.js';

type Response = Writable<WatchResponse>;

const nothing = (): void => undefined;

/** A server with real watches and a real store.
 * @param memoryBytes for watches, and as much again for events */
function server(memoryBytes: number, responseBytesMax = 64 * mebibyte) {
  const stage = new WatchStage();
  const context = {
    clock: stage.clock,
    options: { responseBytesMax },
    local: { isCurrent: true, hasCaughtUp: true },
    header: (revision: number) => ({ revision }),
    replica: {
      revision: 1,
      auth: null,
      watches: (listener: WatchListener) => stage.watches.of(listener),
      onAuthChanged: () => nothing,
    },
  };
  const authorizer = {
    ...context,
    knowsPermissions: true,
    decide: () => null,
    limits: { validateWatch: () => null },
  };
  const guard = { authorizer } as unknown as Guard;
  const unguarded = watchService({ ...context, authorizer } as unknown as EtcdContext);
  const [service] = Object.values(serviceOf(guard, WatchDefinition, unguarded));
  const method = service?.['Watch'] as StreamMethod;
  const memory = new ClientMemory(stage.clock, (memoryBytes * 16) / 7);
  return { stage, open: () => open(method, memory.open(nothing)) };
}

function open(method: StreamMethod, account: Account) {
  account.authenticate();
  const sent: Response[] = [];
  const failures: number[] = [];
  const call = {
    client: {},
    account,
    queuedBytes: 0,
    onDrained: nothing,
    send: (response: Response) => sent.push(response),
    fail: ({ code }: GrpcError) => failures.push(code),
  };
  const receiver = method.open(call as unknown as Call<never>);
  /** Watches all keys from `key` on. @returns whether the server accepts that. */
  const watch = (key = 'k', prev_kv = false): boolean => {
    const range = { key: Buffer.from(key), range_end: Uint8Array.of(0) };
    const create_request = { ...range, start_revision: 2, watch_id: 0, filters: [], prev_kv };
    receiver.message({ create_request } as never);
    return sent.at(-1)?.canceled !== true;
  };
  const cancel = (watch_id: number) => receiver.message({ cancel_request: { watch_id } } as never);
  const eventCounts = () => sent.flatMap(({ events }) => events?.length ?? []);
  return { watch, cancel, eventCounts, sent, failures, leave: () => receiver.cancelled() };
}

/** Writes a revision of 3 MB, which takes three parts. */
function writeLarge(stage: WatchStage): void {
  const puts = Array.from({ length: 30 }, (_, n) => put(`k${n}`, 'x'.repeat(100_000)));
  stage.apply(txn([], puts));
  stage.clock.settle();
}

test('a server rejects watches above the share of a client, until others end', () => {
  const { open } = server(100_000);
  const [first, second, key] = [open(), open(), 'k'.repeat(10_000)];
  assert.equal([first.watch(key), first.watch(key), first.watch(key)], [true, true, false]);
  assert.equal([second.watch(key), second.watch(key)], [true, false]);
  first.cancel(0);
  assert.equal([first.watch(key.repeat(2)), first.watch()], [false, true]);
  first.leave();
  assert.equal([second.watch(key), second.watch(key)], [true, false]);
});

test('the watches of one call collect a large revision one after the other', () => {
  const { stage, open } = server(5_000_000);
  const [call, other] = [open(), open()];
  for (let count = 0; count < 5; count++) call.watch();
  other.watch();
  writeLarge(stage);
  assert.equal([call.eventCounts(), call.failures], [[30, 30, 30, 30, 30], []]);
  assert.equal([other.eventCounts(), other.failures], [[30], []]);
});

test('of too many calls that collect a large revision, at least one gets it', () => {
  const { stage, open } = server(100_000);
  const calls = [open(), open(), open()];
  for (const call of calls) call.watch();
  writeLarge(stage);
  const outcomes = calls.map(({ eventCounts, failures }) => [eventCounts(), failures]);
  const unavailable = [[], [14]];
  assert.equal(outcomes, [[[30], []], unavailable, unavailable]);
  const again = open();
  again.watch();
  stage.clock.settle();
  assert.equal(again.eventCounts(), [30]);
});

test('a revision that is too large for one response comes in fragments, the next not', () => {
  const { stage, open } = server(5_000_000, 1_000_000);
  const call = open();
  call.watch();
  writeLarge(stage);
  stage.apply(txn([], [put('k', 'next')]));
  stage.clock.settle();
  const [first = 0, second = 0, next] = call.eventCounts();
  assert.equal([first + second, next], [30, 1]);
  assert.equal(
    call.sent.slice(1).map(({ fragment }) => fragment),
    [true, false, false],
  );
});

test('a previous value counts towards that size, also if it is a part of its own', () => {
  const { stage, open } = server(50_000_000, 2 * mebibyte);
  const keys = Array.from({ length: 12 }, (_, n) => `k${n}`);
  for (const key of keys) stage.apply(txn([], [put(key, 'x'.repeat(mebibyte))]));
  const call = open();
  call.watch('k', true);
  stage.clock.settle();
  call.sent.length = 0;
  const overwrites = keys.map((key) => put(key, ''));
  stage.apply(txn([], overwrites));
  stage.clock.settle();
  const previous = call.sent.flatMap(({ events = [] }) => events.map((e) => e.prev_kv?.value));
  assert.equal(
    previous.map((value) => value?.length),
    keys.map(() => mebibyte),
  );
  assert.ok(Math.max(...call.eventCounts()) <= 3, `${call.eventCounts()}`);
});

test.run();
