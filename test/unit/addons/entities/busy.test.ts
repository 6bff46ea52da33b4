/**
 * What a caller learns when its call has waited for a busy entity in vain. In virtual time.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { namesOf } from '../../../../src/addons/entities/names.ts';
import type { Request } from '../../../../src/addons/entities/protocol.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import { counters, type Script } from './counters.ts';

const hang = () => new Promise(() => {});
const ignore = () => {};

test('a call behind a hung method learns of that method, whatever its time limit', async () => {
  const { stage, clock, x, a, all, fails } = await counters({ hang });
  a.all.get('x').run('hang').catch(ignore);
  await clock.elapse(100);
  for (const millis of [1, 7, 40]) {
    stage.way = () => ({ thereMillis: millis, backMillis: millis });
    // The owner answers by the caller's last reading of its clock, which depends on the network.
    await clock.until(all.get('y').read());
    for (const timeoutMillis of [900, 5000, 30_000]) {
      const { message } = await fails(x.add(1, { timeoutMillis }));
      assert.match(message, /is busy: the method "run" has run for .*"quorate entities show"/);
    }
  }
});

test('so does a call behind one that its own caller has given up', async () => {
  let end = ignore;
  const slow = () => new Promise<void>((done) => (end = done));
  const { clock, x, fails } = await counters({ slow });
  assert.match((await fails(x.run('slow'))).message, 'the method may still be running; see');
  assert.match((await fails(x.add(1))).message, 'is busy: the method "run" has run for');
  const later = x.add(10);
  await clock.elapse(100);
  end();
  assert.equal([await clock.until(later), await clock.until(x.read())], [10, 10]);
});

test('a call behind a hung call of its own caller names that method', async () => {
  const { clock, all, fails } = await counters({ hang });
  const named = /an earlier call of "run" .* may still be running; see "quorate entities show"/;
  const [queued, together] = [all.get('queued'), all.get('together')];
  queued.run('hang').catch(ignore);
  await clock.elapse(100);
  assert.match((await fails(queued.add(1, { timeoutMillis: 500 }))).message, named);
  together.run('hang', { timeoutMillis: 500 }).catch(ignore);
  assert.match((await fails(together.add(1, { timeoutMillis: 500 }))).message, named);
});

test('a run of 30 seconds is reported once, though nobody waits, and keeps its limit', async () => {
  const { clock, x, seen } = await counters({ hang }, { runMillisMax: 100_000 });
  const call = x.run('hang', { timeoutMillis: 200_000 });
  await clock.elapse(29_000);
  assert.is(seen.errors.length, 0);
  await clock.elapse(2000);
  assert.match(seen.errors[0]?.message ?? '', /"run" of "x" .* has run for 30000 ms/);
  await clock.elapse(68_000);
  assert.match((await errorOf(clock.until(call, 2000))).message, 'not ended within 100000 ms');
  assert.is(seen.errors.length, 1);
});

test('a caller that may call only some methods learns no other', async () => {
  const { clock, x, a, fails } = await counters({ hang });
  a.all.get('x').run('hang').catch(ignore);
  await clock.elapse(100);
  const { topic } = namesOf('counters');
  const handler = a.handlers.get(topic);
  a.handlers.set(topic, (data, ...rest) =>
    handler?.({ ...(data as Request), isLimited: true }, ...rest),
  );
  assert.match((await fails(x.add(1))).message, '(the entity is busy; see');
});

test('a hold lasts if nobody waits, and else ends after the first call has failed', async () => {
  let runs = 0;
  const outer: Script = async (_, __, all) => {
    await Promise.all([all.get('wanted').add(1), all.get('alone').add(1)]);
    if (++runs === 1) await sleep(70_000);
  };
  const { clock, client, x, all, sleep, fails } = await counters({ outer });
  const result = x.run('outer', { timeoutMillis: 100_000 });
  await clock.elapse(100);
  const { code, message } = await fails(all.get('wanted').add(10));
  assert.is(code, 'TIMEOUT');
  assert.match(message, /is busy: another entity's transaction has held it for 30 s; see/);
  assert.is(await clock.until(all.get('wanted').add(10), 3500), 10);
  await clock.elapse(30_000);
  const { activity } = await clock.until(client.showEntity('counters', 'alone'));
  assert.ok((activity?.heldMillis ?? 0) > 60_000);
  assert.is(runs, 1);
  await clock.until(result);
  assert.equal([runs, await clock.until(all.get('wanted').read())], [2, 11]);
});

test.run();
