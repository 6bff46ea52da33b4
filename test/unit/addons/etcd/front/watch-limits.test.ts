/**
 * The memory of etcd's watches is limited, and no watch misses an event because of that.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { EtcdContext } from '../../../../../src/addons/etcd/front/etcd-context.ts';
import { watchService } from '../../../../../src/addons/etcd/front/watch-service.ts';
import { mebibyte } from '../../../../../src/core/base/text/units.ts';
import {
  decode,
  encode,
  encodedPartsOf,
  type Writable,
} from '../../../../../src/core/wire/protobuf.ts';
import {
  WatchDefinition,
  WatchResponse,
} from '../../../../../src/proto/generated/etcdserverpb/kv.ts';
import {
  type Account,
  ClientMemory,
} from '../../../../../src/service/api/admission/client-memory.ts';
import type { Guard } from '../../../../../src/service/api/auth/checked-call.ts';
import { serviceOf } from '../../../../../src/service/api/auth/guarded-calls.ts';
import type { Call, StreamMethod } from '../../../../../src/service/api/grpc/methods.ts';
import type { GrpcError } from '../../../../../src/service/proto/grpc/grpc-status.ts';
import type { WatchListener } from '../../../../../src/service/serving/api.ts';
import { WatchStage } from '../../../../support/replica/watch-stage.ts';
import { put, txn } from '../../../../support/state/key-ops.ts';

type Response = Writable<WatchResponse>;

const nothing = (): void => undefined;

/** A server with real watches and a real store.
 * @param memoryBytes for watches, and as much again for events
 * @param createdAt the revision that it reports when a watch is created */
function server(memoryBytes: number, responseBytesMax = 64 * mebibyte, createdAt = 1) {
  const stage = new WatchStage();
  const context = {
    clock: stage.clock,
    options: { responseBytesMax },
    local: { isCurrent: true, hasCaughtUp: true },
    header: (revision: number) => ({ revision }),
    replica: {
      revision: createdAt,
      auth: null,
      watches: (listener: WatchListener) => stage.watches.of(listener),
      onAuthChanged: () => nothing,
    },
  };
  const authorizer = {
    ...context,
    knowsPermissions: true,
    admit: (_request: object, begin: (rejection: null) => void) => begin(null),
    decide: () => null,
    limits: { validateWatch: () => null },
  };
  const guard = { authorizer } as unknown as Guard;
  const unguarded = watchService({ ...context, authorizer } as unknown as EtcdContext);
  const [service] = Object.values(serviceOf(guard, WatchDefinition, unguarded));
  const method = service?.['Watch'] as StreamMethod;
  const memory = new ClientMemory(stage.clock, (memoryBytes * 16) / 7);
  return { stage, open: (isSlow = false) => open(method, memory.open(nothing), isSlow) };
}

/** @param isSlow after each fragment the call is full, until `read` */
function open(method: StreamMethod, account: Account, isSlow: boolean) {
  account.authenticate();
  const sent: Response[] = [];
  const failures: number[] = [];
  let drained = nothing;
  const call = {
    client: {},
    account,
    queuedBytes: 0,
    onDrained: (then: () => void) => {
      drained = then;
    },
    send: (response: Response) => {
      const isEncoded = encodedPartsOf(response) !== undefined;
      sent.push(isEncoded ? decode(WatchResponse, encode(WatchResponse, response)) : response);
      if (response.fragment === true && isSlow) call.queuedBytes = mebibyte;
    },
    fail: ({ code }: GrpcError) => failures.push(code),
  };
  const receiver = method.open(call as unknown as Call<never>);
  /** Watches all keys from `key` on. @returns whether the server accepts that. */
  const watch = (key = 'k', options = {}): boolean => {
    const range = { key: Buffer.from(key), range_end: Uint8Array.of(0) };
    const create_request = { ...range, start_revision: 2, watch_id: 0, filters: [], ...options };
    receiver.message({ create_request } as never);
    return sent.at(-1)?.canceled !== true;
  };
  const cancel = (watch_id: number) => receiver.message({ cancel_request: { watch_id } } as never);
  const eventCounts = () => sent.flatMap(({ events }) => events?.length ?? []);
  const read = (): void => {
    call.queuedBytes = 0;
    drained();
  };
  const askProgress = () => receiver.message({ progress_request: {} } as never);
  const leave = () => receiver.cancelled();
  return { watch, cancel, askProgress, read, eventCounts, sent, failures, leave };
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
  call.watch('k', { prev_kv: true });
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

/** As `0 created`, and `0 fragment`. */
function kindsOf(responses: readonly Response[]): string[] {
  const kinds = ['fragment', 'canceled', 'created', 'events'] as const;
  return responses.map((one) => `${one.watch_id} ${kinds.find((kind) => one[kind]) ?? 'progress'}`);
}

test('the watches of one call get their fragments one after the other', () => {
  // The revision is new for the watches, or in their past.
  for (const createdAt of [1, 2]) {
    const { stage, open } = server(50_000_000, 64 * mebibyte, createdAt);
    const call = open();
    for (const key of ['k', 'k', 'k9']) call.watch(key, { fragment: true });
    writeLarge(stage);
    const split = (id: number) => [`${id} fragment`, `${id} fragment`, `${id} events`];
    assert.equal(kindsOf(call.sent.slice(3)), [...split(0), ...split(1), '2 events']);
  }
});

/** A call with the watches 0 and 1, which has not read the first fragment for 0 yet. */
function withinFragments() {
  const { stage, open } = server(50_000_000);
  const call = open(true);
  for (const key of ['k', 'k9']) call.watch(key, { fragment: true });
  writeLarge(stage);
  assert.equal(kindsOf(call.sent.splice(0)), ['0 created', '1 created', '0 fragment']);
  const read = (): string[] => {
    call.read();
    stage.clock.settle();
    return kindsOf(call.sent.splice(0));
  };
  return { call, read };
}

test('the answers to requests wait for the last fragment', () => {
  const { call, read } = withinFragments();
  call.cancel(1);
  call.watch('k9');
  call.askProgress();
  assert.equal(read(), ['0 fragment']);
  assert.equal(read(), ['0 events', '1 canceled', '2 created', '2 events']);
});

test('if a watch is cancelled between its fragments, the others go on', () => {
  const { call, read } = withinFragments();
  call.watch('z');
  call.cancel(0);
  assert.equal(read(), ['0 canceled', '2 created', '1 events']);
});

test('a client that reads no fragment cannot pile up answers', () => {
  const { call } = withinFragments();
  for (let count = 0; count < 2000 && call.failures.length === 0; count++) {
    call.watch('k', { start_revision: -1 });
  }
  assert.equal(call.failures, [14]);
});

test('a progress report is never older than an event that a watch has got', () => {
  const { stage, open } = server(50_000_000);
  const call = open();
  for (let count = 0; count < 100; count++) call.watch();
  stage.put('k');
  stage.clock.settle();
  call.sent.length = 0;
  // The time slice ends when some of the watches have revision 3.
  stage.clock.stepMillis = 5;
  stage.put('k');
  stage.clock.afterTurn(call.askProgress);
  stage.clock.settle();
  call.askProgress();
  assert.equal([...new Set(call.sent.map(({ header }) => header?.revision))], [3]);
  assert.is(kindsOf(call.sent).at(-1), '-1 progress');
});

test('a flood of progress requests does not check all watches for each', () => {
  const { stage, open } = server(16 * mebibyte);
  const call = open();
  for (let n = 0; n < 1000; n++) call.watch('k', { start_revision: 0 });
  stage.clock.settle();
  for (const _turn of [1, 2]) {
    call.sent.length = 0;
    for (let n = 0; n < 100; n++) call.askProgress();
    assert.is(call.sent.length, 10);
    stage.clock.settle();
    assert.is(call.sent.length, 11);
  }
});

test('a fragment has its previous values, and the server holds no event back', () => {
  const { stage, open } = server(50_000_000);
  const call = open(true);
  call.watch('k', { start_revision: 3, prev_kv: true, fragment: true });
  for (const letter of 'xy') {
    stage.apply(txn([], [put('k1', letter.repeat(600_000)), put('k2', letter.repeat(600_000))]));
  }
  const previousBytes = () => {
    stage.clock.settle();
    return call.sent.flatMap(({ events = [] }) => events.map((one) => one.prev_kv?.value?.length));
  };
  assert.equal(previousBytes(), [600_000]);
  call.read();
  assert.equal(previousBytes(), [600_000, 600_000]);
});

test.run();
