/**
 * What a member remembers of the servers that wait for its secret.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Greeter, type GreeterDeps } from '../../../src/server/secret/greeter.ts';

test('waiting servers are listed up to a limit, until they get in or fall silent', () => {
  let now = 0;
  const keys = ['0123456789abcdef'];
  const deps = {
    clock: { monotonicMillis: () => now },
    secret: { isAutomatic: false, greeting: { keys, isOpen: false }, beforeCreating: () => {} },
  } as unknown as GreeterDeps;
  const greeter = new Greeter({ name: 'a', clusterName: 'c', way: 'alone', expect: null }, deps);
  greeter.creates();
  const hear = (own: string[]): void => {
    const greeting = { name: 'b', state: 'waiting', keys: own, isOpen: false } as const;
    greeter.heard({ address: '10.0.0.2:5555', greeting, isOnThisHost: false });
  };
  hear([]);
  assert.equal(greeter.waiting, [{ name: 'b', address: '10.0.0.2:5555' }]);
  hear(keys);
  assert.equal(greeter.waiting, []);
  for (let port = 1; port <= 1000; port++) greeter.knocked('x', `10.0.0.3:${port}`);
  assert.is(greeter.waiting.length, 16);
  now = 30_000;
  assert.equal(greeter.waiting, []);
});

test.run();
