/**
 * A transaction of etcd whose ranges exceed one answer of the store returns all of them, or writes
 * nothing, also at a server that lags or compacts.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { EtcdContext } from '../../../../../src/addons/etcd/front/etcd-context.ts';
import { etcdErrors } from '../../../../../src/addons/etcd/front/etcd-errors.ts';
import { WholeRanges } from '../../../../../src/addons/etcd/front/whole-ranges.ts';
import type { ErrorInfo } from '../../../../../src/core/base/errors.ts';
import { mebibyte } from '../../../../../src/core/base/text/units.ts';
import { ClientMemory } from '../../../../../src/service/api/admission/client-memory.ts';
import { replyOf } from '../../../../../src/service/api/common/api.ts';
import { replyDropped } from '../../../../../src/service/api/grpc/methods.ts';
import type { KeyResult } from '../../../../../src/service/model/data.ts';
import { localReads } from '../../../../../src/service/serving/reads/local-reads.ts';
import type { ServedReplica } from '../../../../../src/service/serving/served-replica.ts';
import {
  decodeCommand,
  encodeCommand,
} from '../../../../../src/service/state/commands/command-codec.ts';
import type { TxnOp } from '../../../../../src/service/state/commands/key-commands.ts';
import { machineVersions } from '../../../../../src/service/state/versions.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { Bench } from '../../../../support/state/fixtures.ts';
import { put, range, remove, txn } from '../../../../support/state/key-ops.ts';

const large = 'v'.repeat(1_000_000);
const whole = { keysMax: 100, bytesMax: 1e8 };
const op = txn([], [put('x', 'new'), remove('a'), range('a..z', { whole })]);
const takeAll = txn([], [txn([], [range('a..z')]), remove('a..z')]);
const { tooManyKeys, timedOut } = etcdErrors;

/** A machine with the keys `a` to `g`, of which one answer has room for four. */
function filled(): Bench {
  const bench = new Bench();
  bench.apply({ op: 'raiseVersion', version: machineVersions.newest });
  for (const key of 'abcdefg') bench.put(key, large);
  return bench;
}

function keysOf(result: KeyResult): string {
  if (result.kind === 'txn') return result.results.map(keysOf).join('');
  return result.kind === 'range' ? Buffer.concat(result.keys.map(({ key }) => key)).toString() : '';
}

/** A server, and how its calls have ended: with the keys of their ranges, or with an error. */
class Server {
  readonly clock = new FakeClock();
  readonly ends: string[] = [];
  readonly cancels: (() => void)[] = [];
  readonly bench: Bench;
  readonly #ranges: WholeRanges;
  /** What happens at a read barrier, and before and after a proposed command is applied. */
  barrier = (): ErrorInfo | null => null;
  before = (): unknown => null;
  after = (): unknown => null;

  constructor(bench: Bench, responseBytesMax = 1e8) {
    const [{ machine }, { clock }] = [bench, this];
    const within = (_age: number, open: (error: ErrorInfo | null) => void) => open(this.barrier());
    const value = { machine, reads: { within }, stopped: null } as unknown as ServedReplica;
    const reads = localReads({ clock, serving: () => ({ ok: true, value }) });
    const replica = { ...reads, state: machine, revision: machine.revision };
    const execute: EtcdContext['execute'] = (untagged, _call, done, failed) => {
      const command = decodeCommand(encodeCommand({ ...(untagged as TxnOp), tag: null }));
      assert.ok(machineVersions.neededBy(command) <= machine.version);
      this.before();
      const reply = bench.apply(command);
      this.after();
      if (reply.kind === 'rejected') failed?.(reply.error);
      else done(reply);
    };
    this.bench = bench;
    this.#ranges = new WholeRanges({
      replica,
      clock,
      execute,
      options: { responseBytesMax },
    } as never);
  }

  /** Completes the result of a transaction that `leader` executes. */
  complete(each: TxnOp, leader = this.bench, account?: object): void {
    const result = replyOf(leader.apply({ ...each, tag: null }), 'txn');
    const executed = { result, revision: result.revision };
    this.#ranges.complete(each, executed, this.#call(account), this.#done);
  }

  /** @returns how the call has ended, and the number of keys that are left */
  write(each: TxnOp): readonly [string, number] {
    this.#ranges.write(each, this.#call(), this.#done);
    return [this.settled().join(), this.bench.machine.keyCount];
  }

  settled(): readonly string[] {
    this.clock.settle();
    return this.ends;
  }

  readonly #done = (result: KeyResult) => void this.ends.push(keysOf(result));

  #call(account?: object) {
    const fail = ({ message }: Error) => this.ends.push(message);
    return { account, fail, onCancelled: (then: never) => this.cancels.push(then) } as never;
  }
}

test('a write returns all of its ranges, or changes nothing', () => {
  const write = (each: TxnOp, bytesMax: number) => new Server(filled(), bytesMax).write(each);
  assert.equal(write(takeAll, 8e6), ['abcdefg', 0]);
  assert.equal(write(takeAll, 6e6), [tooManyKeys.message, 7]);
  assert.equal(write(txn([], [remove('a..c'), range('a..z')]), 6e6), ['cdefg', 5]);
  assert.equal(write(txn([], [remove('a..z'), range('a..z')]), 6e6), ['', 0]);
  // The deletion moves the limit from six small keys to the large ones.
  const server = new Server(filled(), 6e6);
  for (const key of '123456') server.bench.put(key, '');
  const shifted = txn([], [remove('1..7'), range('1..z', { limit: 6 })]);
  assert.equal(server.write(shifted), [tooManyKeys.message, 13]);
});

test('a range that grows on its way to the log is refused', () => {
  const server = new Server(filled(), 8e6);
  server.before = () => server.bench.put('h', large + large);
  assert.equal(server.write(takeAll), [tooManyKeys.message, 8]);
});

test('deleted keys are returned, although they are compacted before the reply arrives', () => {
  const server = new Server(filled());
  const { bench } = server;
  server.after = () => {
    bench.put('z', '');
    bench.apply({ op: 'compactKeys', revision: bench.machine.revision, tag: null });
    while (bench.machine.sweep());
  };
  assert.equal(server.write(takeAll), ['abcdefg', 1]);
  while (bench.machine.sweep());
  assert.is(bench.machine.keyChanges.heldBytes, 0);
});

test('a range shows the writes of its transaction, at a server that has not applied it yet', () => {
  const server = new Server(filled());
  server.barrier = () => {
    server.bench.apply({ ...op, tag: null });
    return null;
  };
  server.complete(op, filled());
  assert.equal(server.settled(), ['bcdefgx']);
});

test('if the range cannot be read, the outcome of the write is reported as unknown', () => {
  const server = new Server(filled());
  server.barrier = () => ({ code: 'NO_LEADER', message: 'no leader' });
  server.complete(op, filled());
  assert.equal(server.settled(), [timedOut.message]);
});

test('writes that wait for their turn count for their client, until they leave', () => {
  const server = new Server(filled());
  const account = new ClientMemory(server.clock, 48 * mebibyte).open(() => assert.unreachable());
  account.authenticate();
  for (let n = 0; n < 5; n++) server.complete(op, server.bench, account);
  server.cancels[0]?.();
  assert.equal(server.settled(), [replyDropped.message, 'bcdefgx', 'bcdefgx', 'bcdefgx']);
  assert.is(account.keptBytes, 0);
});

test('reads wait for their turn without the keys that they read again', () => {
  const server = new Server(filled());
  const account = new ClientMemory(server.clock, 48 * mebibyte).open(() => assert.unreachable());
  account.authenticate();
  for (let n = 0; n < 8; n++) server.complete(txn([], [range('a..z')]), server.bench, account);
  assert.is(account.keptBytes, 0);
  assert.equal(server.settled(), Array(8).fill('abcdefg'));
});

test('a read above the limits fails, also after a wait', () => {
  const server = new Server(filled(), 5e6);
  for (let n = 0; n < 3; n++) server.complete(txn([], [range('a..z')]));
  assert.equal(server.settled(), Array(3).fill(tooManyKeys.message));
});

test.run();
