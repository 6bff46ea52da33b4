/**
 * Where servers reached one another: what may be said of it, and whose word counts.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Handshake, LinkPath } from '../../src/network/transport.js';
import { ObservedAddresses } from '../../src/replica/peers.js';

const handshake: Handshake = {
  protocol: 1,
  clusterName: 'main',
  clusterId: 'c1',
  memberId: 2,
  incarnation: 'life2',
  name: 's2',
  version: '0',
  addresses: ['172.17.0.2:5'],
};

const dialled = (remoteAddress: string): LinkPath => {
  return { remoteAddress, isDialledHere: true, isOnThisHost: false };
};
const arrived = (remoteAddress: string): LinkPath => {
  return { ...dialled(remoteAddress), isDialledHere: false };
};

test('a peer is told where it was dialled, for as long as it comes from there', () => {
  const observedAddresses = new ObservedAddresses();
  // Before it has completed the handshake: this is in the first handshake to it.
  assert.is(observedAddresses.reachedAt('p', dialled('10.0.0.2:15')), '10.0.0.2:15');
  assert.is(observedAddresses.reachedAt('p', arrived('10.0.0.2:4000')), null);
  observedAddresses.met('p', handshake, dialled('10.0.0.2:15'));
  observedAddresses.met('p', handshake, arrived('10.0.0.2:4000'));
  assert.is(observedAddresses.reachedAt('p', arrived('10.0.0.2:4001')), '10.0.0.2:15');
  assert.is(observedAddresses.reachedAt('p', arrived('10.0.0.9:4001')), null, 'it has moved');
  observedAddresses.forget('p');
  assert.is(observedAddresses.reachedAt('p', arrived('10.0.0.2:4001')), null);
});

test('of this server members tell, that which most of them say first; unknown peers do not', () => {
  const observedAddresses = new ObservedAddresses();
  const said: [string, string][] = [
    ['p1', '10.0.0.9:5'],
    ['p2', '10.0.0.1:15'],
    ['p3', '10.0.0.1:15'],
    ['unknownPeer', '10.0.0.66:6'],
    // These lead whoever learns of them to himself, or nowhere.
    ['p4', '127.0.0.1:15'],
    ['p5', '0.0.0.0:15'],
    ['p6', '10.0.0.1:0'],
    ['p7', 'nonsense'],
  ];
  for (const [peer, reachedYouAt] of said) {
    observedAddresses.met(peer, { ...handshake, reachedYouAt }, arrived('10.0.0.2:4000'));
  }
  const members = new Set(['p1', 'p2', 'p3', 'p4', 'p5', 'p6', 'p7']);
  assert.equal(observedAddresses.reachedUsAt(members), ['10.0.0.1:15', '10.0.0.9:5']);
  // Who says nothing of it now has not taken it back.
  observedAddresses.met('p3', handshake, arrived('10.0.0.2:4000'));
  assert.equal(observedAddresses.reachedUsAt(new Set(['p3'])), ['10.0.0.1:15']);
});

test('a peer whose address is translated on its way may have its port published there', () => {
  // What it reports about itself, where it reached this server, how it came, and what is worth a
  // try.
  const rows: [string[], string | undefined, LinkPath, string[]][] = [
    [['172.17.0.2:5'], undefined, arrived('10.0.0.2:4000'), ['10.0.0.2:5']],
    [['172.17.0.2:5'], '10.0.0.1:5', arrived('10.0.0.2:4000'), ['10.0.0.2:5']],
    [['172.17.0.2:5'], '10.0.0.1:15', arrived('10.0.0.2:4000'), ['10.0.0.2:5', '10.0.0.2:15']],
    [['[2001:db8::2]:5'], undefined, arrived('[2001:db8::9]:4000'), ['[2001:db8::9]:5']],
    [['172.17.0.2:5', '10.0.0.2:5'], undefined, arrived('10.0.0.2:4000'), []],
    [['172.17.0.2:5'], undefined, dialled('10.0.0.2:15'), []],
    [['172.17.0.2:5'], undefined, { ...arrived('10.0.0.2:4000'), isOnThisHost: true }, []],
    [['172.17.0.2:5'], undefined, arrived(''), []],
    [[], undefined, arrived('10.0.0.2:4000'), []],
  ];
  for (const [addresses, reachedYouAt, path, expected] of rows) {
    const observedAddresses = new ObservedAddresses();
    const reported = reachedYouAt === undefined ? {} : { reachedYouAt };
    observedAddresses.met('p', { ...handshake, addresses, ...reported }, path);
    assert.equal(
      observedAddresses.untried('p'),
      expected,
      `${addresses} from ${path.remoteAddress}`,
    );
  }
  assert.equal(new ObservedAddresses().untried('p'), []);
});

test.run();
