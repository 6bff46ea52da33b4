/**
 * A transaction that writes and reads more than one answer holds, at a server that gets the reply
 * of the leader before it has applied the entry.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { ClientMemory } from '../../../../src/api/admission/client-memory.ts';
import { replyOf } from '../../../../src/api/common/api.ts';
import type { EtcdContext } from '../../../../src/api/etcd/etcd-context.ts';
import { etcdError, etcdErrors } from '../../../../src/api/etcd/etcd-errors.ts';
import {
  WholeRanges,
  withWholeLimits,
  withWholeRanges,
} from '../../../../src/api/etcd/whole-ranges.ts';
import type { ErrorInfo } from '../../../../src/base/errors.ts';
import { mebibyte } from '../../../../src/base/text/units.ts';
import { localReads } from '../../../../src/replica/reads/local-reads.ts';
import type { Replica } from '../../../../src/replica/replica.ts';
import { decodeCommand, encodeCommand } from '../../../../src/state/commands/command-codec.ts';
import { machineVersions } from '../../../../src/state/versions.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { Bench, text } from '../../../support/state/fixtures.ts';
import { put, range, remove, txn } from '../../../support/state/key-ops.ts';

const op = txn([], [put('x', 'new'), remove('a'), range('a', { end: text('z') })]);

/** The keys of the range, or the error. @param barrier how the server's wait for the entry ends */
function answered(barrier: ErrorInfo | null): string {
  const [leader, follower, clock] = [new Bench(), new Bench(), new FakeClock()];
  for (const bench of [leader, follower]) {
    for (const key of 'abcdefg') bench.put(key, 'v'.repeat(1_000_000));
  }
  const within = (_age: number, open: (error: ErrorInfo | null) => void): void => {
    if (barrier === null) follower.apply({ ...op, tag: null });
    open(barrier);
  };
  const value = {
    machine: follower.machine,
    reads: { within },
    stopped: null,
  } as unknown as Replica;
  const replica = localReads({ clock, serving: () => ({ ok: true, value }) });
  const context = { replica, clock, options: { responseBytesMax: 1e8 } } as unknown as EtcdContext;
  const result = replyOf(leader.apply({ ...op, tag: null }), 'txn');
  let answer = 'none';
  withWholeRanges(context, { op, result, revision: result.revision }, (outcome) => {
    const results = outcome.ok ? outcome.value.results : [];
    const keys = results.flatMap((one) => (one.kind === 'range' ? one.keys : []));
    answer = outcome.ok ? Buffer.concat(keys.map(({ key }) => key)).toString() : outcome.error.code;
  });
  clock.settle();
  return answer;
}

test('a range shows the writes of its transaction', () => {
  assert.is(answered(null), 'bcdefgx');
});

test('if the range cannot be read, the outcome of the write is reported as unknown', () => {
  assert.is(answered({ code: 'NO_LEADER', message: 'no leader' }), 'TIMEOUT');
});

test('writes that wait for their turn count for their client, until they leave', () => {
  const [bench, clock] = [new Bench(), new FakeClock()];
  for (const key of 'abcdefg') bench.put(key, 'v'.repeat(1_000_000));
  const value = { machine: bench.machine, stopped: null } as unknown as Replica;
  const replica = localReads({ clock, serving: () => ({ ok: true, value }) });
  const ranges = new WholeRanges({ replica, clock, options: { responseBytesMax: 1e8 } } as never);
  const account = new ClientMemory(clock, 48 * mebibyte).open(() => assert.unreachable());
  account.authenticate();
  const [ends, cancels] = [[] as string[], [] as (() => void)[]];
  for (let n = 0; n < 5; n++) {
    const result = replyOf(bench.apply({ ...op, tag: null }), 'txn');
    const call = {
      account,
      fail: () => ends.push(`${n} failed`),
      onCancelled: (then: never) => cancels.push(then),
    };
    ranges.complete(
      { op, result, revision: result.revision },
      call as never,
      ({ results: [, , read] }) =>
        ends.push(`${n}: ${read?.kind === 'range' && read.keys.length} keys`),
    );
  }
  cancels[0]?.();
  clock.settle();
  assert.equal(ends, ['4 failed', '0: 7 keys', '1: 7 keys', '3: 7 keys']);
  assert.is(account.keptBytes, 0);
});

test('a range above the limits fails, also after a wait, and the error tells of a write', () => {
  const [bench, clock] = [new Bench(), new FakeClock()];
  for (const key of 'abcdefgh') bench.put(key, 'v'.repeat(1_000_000));
  const value = { machine: bench.machine, stopped: null } as unknown as Replica;
  const replica = localReads({ clock, serving: () => ({ ok: true, value }) });
  const ranges = new WholeRanges({ replica, clock, options: { responseBytesMax: 5e6 } } as never);
  const read = txn([], [range('a', { end: text('z') })]);
  const ends: string[] = [];
  // Two responses are completed at once, so the last read has to wait.
  for (const each of [op, read, read]) {
    const result = replyOf(bench.apply({ ...each, tag: null }), 'txn');
    const call = { fail: ({ message }: Error) => ends.push(message), onCancelled: () => {} };
    const executed = { op: each, result, revision: result.revision };
    ranges.complete(executed, call as never, () => ends.push('answered'));
  }
  clock.settle();
  const { message } = etcdErrors.tooManyKeys;
  assert.equal(ends, [etcdErrors.rangesLost.message, message, message]);
});

test('a write with ranges that its server could not complete changes nothing', () => {
  const all = range('a', { end: text('z') });
  const takeAll = txn([], [txn([], [all]), remove('a..z')]);
  const outcomes = [8e6, 6e6].map((responseBytesMax) => {
    const bench = new Bench();
    bench.apply({ op: 'raiseVersion', version: 3 });
    for (const key of 'abcdefg') bench.put(key, 'v'.repeat(1_000_000));
    const context = { replica: { state: bench.machine }, options: { responseBytesMax } };
    const command = { ...withWholeLimits(takeAll, context as never), tag: null };
    assert.is(machineVersions.neededBy(command), 3);
    const reply = bench.apply(decodeCommand(encodeCommand(command)));
    return [reply.kind === 'rejected' && etcdError(reply.error), bench.machine.keyCount];
  });
  assert.equal(outcomes, [
    [false, 0],
    [etcdErrors.tooManyKeys, 7],
  ]);
  const older = { replica: { state: { version: 2 } }, options: { responseBytesMax: 1 } };
  assert.is(
    machineVersions.neededBy({ ...withWholeLimits(takeAll, older as never), tag: null }),
    1,
  );
});

test.run();
