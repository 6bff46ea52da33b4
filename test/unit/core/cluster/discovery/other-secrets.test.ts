/**
 * What a member remembers of the servers that wait for its secret, or have another one.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { silentLog } from '../../../../../src/core/base/log.ts';
import { Strangers } from '../../../../../src/core/cluster/discovery/strangers.ts';

function strangersAt(monotonicMillis: () => number): Strangers {
  const isInOtherCluster = (name: string): boolean => name === 'other';
  return new Strangers({ clock: { monotonicMillis }, log: silentLog, isInOtherCluster });
}

test('waiting servers are listed up to a limit, until they get in or fall silent', () => {
  let now = 0;
  const own = { keys: ['0123456789abcdef'], isOpen: false };
  const strangers = strangersAt(() => now);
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

test('a cluster with another secret is listed until it falls silent, or shares the secret', () => {
  let now = 0;
  const own = { keys: ['0123456789abcdef'], isOpen: false };
  const strangers = strangersAt(() => now);
  const hear = (name: string, keys = ['fedcba9876543210']): void => {
    const greeting = { name, state: 'member', keys, isOpen: false } as const;
    strangers.heard({ address: `${name}:5555`, greeting, isOnThisHost: false }, own);
  };
  hear('a');
  hear('b');
  now = 1000;
  const last = { server: 'b', addresses: ['b:5555'], seenMillis: 1000 };
  assert.equal(strangers.clusters('shop'), [
    { cluster: 'shop', clusterId: '', servers: 2, ...last },
  ]);
  assert.equal(strangers.waiting, []);
  hear('b', own.keys);
  assert.is(strangers.clusters('shop')[0]?.server, 'a');
  now = 30_000;
  assert.equal(strangers.clusters('shop'), []);
});

test('only the knock of a member of another cluster says that this server is missed', () => {
  const own = { keys: ['0123456789abcdef'], isOpen: false };
  const foreign = ['fedcba9876543210'];
  const rows = [
    [true, 'a', 'member', foreign, true],
    [true, 'other', 'member', own.keys, true],
    [false, 'a', 'member', own.keys, true],
    [false, 'a', 'waiting', foreign, true],
    [false, 'a', 'member', foreign, false],
  ] as const;
  for (const [isMissed, name, state, keys, hasKnocked] of rows) {
    const strangers = strangersAt(() => 0);
    const greeting = { name, state, keys: [...keys], isOpen: false };
    strangers.heard({ address: '10.0.0.2:5555', greeting, isOnThisHost: false, hasKnocked }, own);
    assert.is(strangers.isMissed, isMissed, JSON.stringify([greeting, hasKnocked]));
  }
});

test.run();
