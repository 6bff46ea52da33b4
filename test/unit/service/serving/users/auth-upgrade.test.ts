/**
 * Turning authentication on for older data, when reads and writes are slow or fail.
 * sim/scenarios/older-users.long.test.ts has whole clusters.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ErrorInfo } from '../../../../../src/core/base/errors.ts';
import type { BarrierOpened } from '../../../../../src/core/replica/consensus/reads.ts';
import { AuthUpgrade } from '../../../../../src/service/serving/users/auth-upgrade.ts';
import { decodeCommand } from '../../../../../src/service/state/commands/command-codec.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { Bench } from '../../../../support/state/fixtures.ts';
import { EventLog } from '../../../../support/storage/wal-fixture.ts';

/** A server with a secret, whose state has version 2 and a user. */
function olderServer() {
  const [clock, bench] = [new FakeClock(), new Bench()];
  const barriers: BarrierOpened[] = [];
  const refusals: ErrorInfo[] = [];
  bench.apply({ op: 'raiseVersion', version: 2 });
  bench.apply({ op: 'changeAuth', tag: null, change: { kind: 'addUser', user: 'ann', hash: '' } });
  const upgrade = new AuthUpgrade({
    clock,
    log: new EventLog(),
    core: { status: () => assert.unreachable() as never },
    machine: bench.machine,
    reads: { barrier: (opened) => barriers.push(opened) },
    newTokenKey: () => Uint8Array.of(1),
    execute: (command, answer) => {
      const error = refusals.shift();
      answer(
        error ? { ok: false, error } : { ok: true, value: bench.apply(decodeCommand(command)) },
      );
    },
  });
  const runForSeconds = (): void => {
    for (let tick = 0; tick < 100; tick++) {
      clock.pass(50);
      upgrade.ticked();
      barriers.shift()?.(null);
    }
  };
  const isOn = () => bench.machine.auth.state.tokenKey !== null;
  return { bench, upgrade, barriers, refusals, runForSeconds, isOn };
}

test('a server that applies its log again changes nothing for a state that it passes', () => {
  const { bench, upgrade, runForSeconds, isOn } = olderServer();
  upgrade.ticked();
  bench.apply({ op: 'raiseVersion', version: 3 });
  runForSeconds();
  assert.equal([isOn(), bench.machine.auth.state.users.size], [false, 1]);
});

test('one attempt runs at a time, and a failed one is repeated', () => {
  const { upgrade, barriers, refusals, runForSeconds, isOn } = olderServer();
  upgrade.ticked();
  upgrade.ticked();
  assert.is(barriers.length, 1);
  barriers.shift()?.({ code: 'NO_LEADER', message: '' });
  refusals.push({ code: 'DISK_FAILED', message: '' });
  runForSeconds();
  assert.equal([isOn(), upgrade.isDue, refusals], [true, false, []]);
});

test.run();
