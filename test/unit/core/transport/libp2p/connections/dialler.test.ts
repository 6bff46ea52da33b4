/**
 * Dialling again: the pause doubles to a limit, a link ends it, and a short link earns no new
 * start.
 */

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Backoff } from '../../../../../../src/core/base/backoff.ts';
import { Rng } from '../../../../../../src/core/base/rng.ts';
import { Dialler } from '../../../../../../src/core/transport/libp2p/connections/dialler.ts';
import { FakeClock } from '../../../../../support/fake-clock.ts';

const test = suite('dialler');

/** Runs the timers up to this time. */
async function runUntil(clock: FakeClock, endMillis: number): Promise<void> {
  await clock.elapse(endMillis - clock.monotonicMillis());
}

function world(self = 'a') {
  const clock = new FakeClock();
  const dials: { at: number; addresses: readonly string[] }[] = [];
  const state = { connected: false, works: false };
  const dialler = new Dialler({
    clock,
    rng: new Rng(3),
    self,
    backoff: new Backoff(100, 5000),
    isConnected: () => state.connected,
    isFullyConnected: () => state.connected,
    dial: async (_peer, addresses) => {
      dials.push({ at: clock.monotonicMillis(), addresses });
      if (!state.works) throw new Error('nobody there');
      state.connected = true;
    },
    failed: () => undefined,
  });
  return { clock, dials, state, dialler };
}

test('pauses double from 100 ms to 5 s, between half and all of it', async () => {
  const { clock, dials, dialler } = world();
  dialler.keep('b', ['x:1']);
  await runUntil(clock, 60_000);
  const pauses = dials.slice(1).map((dial, i) => dial.at - (dials[i]?.at ?? 0));
  const full = pauses.map((_, i) => Math.min(100 * 2 ** i, 5000));
  assert.ok(pauses.length > 14, `only ${pauses.length} dials`);
  for (const [i, pause] of pauses.entries()) {
    const most = full[i] as number;
    assert.ok(pause >= most / 2 && pause <= most + 1, `pause ${i} of ${pause} ms, most ${most}`);
  }
  assert.ok(new Set(pauses.slice(7)).size > 3, 'no jitter');
});

test('a link ends the dialling, its loss begins it again at once', async () => {
  const { clock, dials, state, dialler } = world();
  state.works = true;
  dialler.keep('b', ['x:1']);
  await runUntil(clock, 50);
  assert.is(dials.length, 1);
  dialler.linked('b');
  await runUntil(clock, 20_000);
  assert.is(dials.length, 1);
  state.connected = false;
  dialler.lost('b');
  await runUntil(clock, 20_060);
  assert.is(dials.length, 2);
});

test('the side with the higher id lets the other dial first', async () => {
  const { clock, dials, state, dialler } = world('z');
  state.works = true;
  dialler.keep('b', ['x:1']);
  await runUntil(clock, 50);
  dialler.linked('b');
  await runUntil(clock, 5000);
  state.connected = false;
  dialler.lost('b');
  await runUntil(clock, 5049);
  assert.is(dials.length, 1);
  await runUntil(clock, 5110);
  assert.is(dials.length, 2);
});

test('a link that is lost as soon as it is up is not dialled in a tight loop', async () => {
  const { clock, dials, state, dialler } = world();
  state.works = true;
  dialler.keep('b', ['x:1']);
  for (let at = 10; at < 10_000; at += 10) {
    await runUntil(clock, at);
    if (!state.connected) continue;
    dialler.linked('b');
    state.connected = false;
    dialler.lost('b');
  }
  assert.ok(dials.length < 12, `${dials.length} dials in ten seconds`);
});

test('release and stop end the dialling; other addresses are tried at once', async () => {
  const { clock, dials, dialler } = world();
  dialler.keep('b', ['x:1']);
  await runUntil(clock, 10_000);
  const before = dials.length;
  dialler.keep('b', ['x:1']);
  dialler.keep('b', ['y:1']);
  await runUntil(clock, 10_001);
  assert.equal(
    dials.slice(before).map((dial) => dial.addresses),
    [['y:1']],
  );
  dialler.release('b');
  await runUntil(clock, 30_000);
  assert.is(dials.length, before + 1);
  dialler.keep('c', ['z:1']);
  dialler.stop();
  await runUntil(clock, 60_000);
  assert.is(dials.length, before + 1);
});

test.run();
