/**
 * `whileLeading` and `whileLocked`: who runs when, and which errors end the call.
 */

import { once } from 'node:events';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { QuorateError } from '../../../../src/core/base/errors.ts';
import { error, world } from '../../../support/client/world.ts';

/** Waits as Node's functions do, which reject with an AbortError. */
const untilAborted = (signal: AbortSignal) => once(new EventTarget(), 'never', { signal });

test('after a loss the next one leads, and the first campaigns again', async () => {
  const { clock, cluster } = world();
  const events: string[] = [];
  const [ann, bob] = ['ann', 'bob'].map((name, at) => {
    const [client, stop] = [cluster.client({}, at + 1), new AbortController()];
    const onError = (thrown: unknown) => events.push(`${name}: ${(thrown as QuorateError).code}`);
    const lead = (_: unknown, signal: AbortSignal) => {
      events.push(`${name} leads`);
      return untilAborted(signal);
    };
    const run = () => client.whileLeading('e', name, lead, { signal: stop.signal, onError });
    return { client, stop, run };
  });
  const first = ann?.run();
  await clock.elapse(100);
  const second = bob?.run();
  await clock.elapse(100);
  await clock.until(cluster.client({}, 3).releaseLock('e', { kind: 'election' }));
  await clock.elapse(1000);
  assert.equal(events.splice(0).sort(), ['ann leads', 'ann: LEASE_NOT_FOUND', 'bob leads']);
  bob?.stop.abort();
  await clock.until(Promise.resolve(second));
  await clock.elapse(100);
  await clock.until(Promise.all([first, ann?.client.close()]));
  assert.equal(events, ['ann leads']);
});

test('a stop keeps the lock until the function has ended', async () => {
  const { clock, cluster } = world();
  const [client, stop] = [cluster.client(), new AbortController()];
  const work = () => new Promise<void>((resolve) => clock.after(5000, resolve));
  const running = client.whileLocked('l', work, { signal: stop.signal });
  const holders = async () => (await clock.until(client.lockStatus('l'))).holders.length;
  await clock.elapse(100);
  stop.abort();
  await clock.elapse(1000);
  assert.is(await holders(), 1);
  await clock.until(running);
  assert.is(await holders(), 0);
});

test('it outlasts an outage, but not a mistake of the program', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const tokens: number[] = [];
  cluster.fate = () => error('NO_LEADER');
  const running = client.whileLocked('l', ({ token }) => {
    if (tokens.push(token) === 3) throw new TypeError('a mistake');
  });
  const ended = running.catch(String);
  await clock.elapse(30_000);
  assert.equal(tokens, []);
  cluster.fate = () => 'done';
  assert.is(await clock.until(ended), 'TypeError: a mistake');
  assert.is(new Set(tokens).size, 3);
  assert.equal((await clock.until(client.lockStatus('l'))).holders, []);
});

test.run();
