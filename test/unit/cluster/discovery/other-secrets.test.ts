/**
 * What a member remembers of the servers that wait for its secret.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { silentLog } from '../../../../src/base/log.ts';
import { Strangers } from '../../../../src/cluster/discovery/strangers.ts';

test('waiting servers are listed up to a limit, until they get in or fall silent', () => {
  let now = 0;
  const own = { keys: ['0123456789abcdef'], isOpen: false };
  const strangers = new Strangers({ clock: { monotonicMillis: () => now }, log: silentLog });
  const hear = (address: string, keys: string[] = []): void => {
    const greeting = { name: 'b', state: 'waiting', keys, isOpen: false } as const;
    strangers.heard({ address, greeting, isOnThisHost: false }, own);
  };
  hear('10.0.0.2:5555');
  assert.equal(strangers.waiting, [{ name: 'b', address: '10.0.0.2:5555' }]);
  hear('10.0.0.2:5555', own.keys);
  assert.equal(strangers.waiting, []);
  for (let port = 1; port <= 1000; port++) hear(`10.0.0.3:${port}`);
  assert.is(strangers.waiting.length, 16);
  now = 30_000;
  assert.equal(strangers.waiting, []);
});

test.run();
