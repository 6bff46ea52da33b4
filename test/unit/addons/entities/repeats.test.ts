/**
 * A caller repeats a call while it waits. If nothing fails, the method still runs once, even if it
 * ends just when a repeat is on its way, and stores nothing by which the host could know it.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  largeArgumentBytes,
  type Reply,
  type Request,
} from '../../../../src/addons/entities/protocol.ts';
import { add, counters, never, type Script } from './counters.ts';

const large = 'x'.repeat(2 * largeArgumentBytes);

/** The script `mail` ends when its call is sent for the second time, and before that arrives. */
async function crossing(end: () => unknown, name = 'mail') {
  const repeated = Promise.withResolvers<void>();
  const runs = { mail: 0, quick: 0 };
  const mail: Script = () => {
    runs.mail += 1;
    return repeated.promise.then(end);
  };
  const world = await counters({
    [name]: mail,
    quick: () => ++runs.quick,
    nested: (_, __, all) => all.get('y').run(name),
    alone: (_, __, all) => all.get('y').run(name, { commitAlone: true }),
  });
  world.stage.way = ({ method, hiddenMethod }) => {
    if (runs.mail > 0 && (hiddenMethod ?? method) === 'run') repeated.resolve();
    return { thereMillis: 20, backMillis: 20 };
  };
  return { ...world, runs };
}

function refuse(): never {
  throw new Error('no such address');
}

for (const script of ['mail', 'nested', 'alone']) {
  test(`a result that crosses a repeat counts: ${script}`, async () => {
    const { clock, x, runs } = await crossing(() => 'sent');
    assert.equal([await clock.until(x.run(script)), runs.mail], ['sent', 1]);
  });

  test(`an error that crosses a repeat counts: ${script}`, async () => {
    const { x, runs, fails } = await crossing(refuse);
    assert.match((await fails(x.run(script))).message, 'no such address');
    assert.is(runs.mail, 1);
  });
}

test('calls that travel together each get the outcome that crosses their repeat', async () => {
  const { clock, x, runs } = await crossing(() => 'sent');
  const results = await clock.until(Promise.all([x.run('mail'), x.run('quick'), x.run('quick')]));
  assert.equal([results, runs], [['sent', 1, 2], { mail: 1, quick: 2 }]);
});

test('a call keeps that outcome when the call before it was given up', async () => {
  const { clock, x, runs } = await crossing(() => 'sent', large);
  const stop = new AbortController();
  const ahead = x.run(large, { signal: stop.signal }).catch((reason) => reason);
  const behind = x.run('quick');
  clock.after(500, () => stop.abort('enough'));
  assert.equal(await clock.until(Promise.all([ahead, behind])), ['enough', 1]);
  assert.equal(runs, { mail: 1, quick: 1 });
});

test('a large result that holds back the next call waits for the repeat of its own', async () => {
  const { clock, x, runs } = await crossing(() => large);
  const results = await clock.until(Promise.all([x.run('quick'), x.run('mail'), x.run('quick')]));
  assert.equal([results, runs], [[1, large, 2], { mail: 1, quick: 2 }]);
});

test('a call whose request is lost still runs', async () => {
  const { clock, x, next } = await counters();
  next({ thereMillis: never });
  assert.equal(await clock.until(Promise.all([x.add(1), x.add(2)])), [1, 3]);
});

test('a call to a new owner drops the outcomes that the calls behind it have got', async () => {
  let isOpen = false;
  const pay: Script = (counter, context) =>
    isOpen ? sleep(5000).then(() => add(counter, 1, context)) : refuse();
  const look: Script = ({ sum }) => (isOpen ? sleep(50).then(() => sum) : sum);
  const { clock, a, host, x, next, sleep } = await counters({ pay, look });
  // The first owner answers a receipt, and dies. Its reply comes while the next owner runs `pay`.
  next({ backMillis: 7000 }, {}, { thereMillis: never });
  const results = Promise.all([x.run('pay'), x.run('look')]);
  await clock.elapse(1100);
  a.kill();
  isOpen = true;
  host('b');
  assert.equal(await clock.until(results), [1, 1]);
});

test('a host whose replies are those of 0.3.0 gets a repeat as no question', async () => {
  const { stage, clock, a, x } = await counters();
  for (const [topic, handler] of a.handlers) {
    a.handlers.set(topic, async (...message) => {
      const { more: _, ...reply } = (await handler(...message)) as Reply;
      return reply;
    });
  }
  await clock.until(x.read());
  const sent: Request[] = [];
  stage.way = (request) =>
    request.method === 'add' && sent.push(request) === 1 ? { backMillis: never } : {};
  assert.is(await clock.until(x.add(1)), 1);
  assert.equal(
    sent.map(({ isQuestion }) => isQuestion),
    [undefined, undefined],
  );
});

test.run();
